//! The reset rule: which changes of a peer end its session.

use crate::{Password, PeerAsn, PeerConfig, Target};

const HOLD_TIME: &str = "holdTime";

impl PeerConfig {
    /// The settings that cannot change while a connection is open, except the password, as field name and value.
    ///
    /// Speakers of different releases compare a hash of the values in a handover. A change of their order or text
    /// therefore resets every session in the next rollout, and a new setting must add nothing while it has its default.
    pub fn fixed_settings(&self) -> [(&'static str, String); 12] {
        // No `..`: a new field does not compile until it is listed as fixed or as free to change.
        let Self {
            local_asn,
            peer_asn,
            target,
            port,
            source_address,
            router_id,
            hold_time,
            graceful_restart,
            multihop,
            ttl_security,
            vrf,
            dual_stack,
            // `resetting_changes` compares these.
            password: _,
            first_hold_time: _,
            // These change on a running session.
            name: _,
            keepalive_time: _,
            connect_time: _,
            bfd: _,
            bfd_multihop: _,
            bfd_strict: _,
        } = self;
        [
            ("myASN", local_asn.to_string()),
            match peer_asn {
                PeerAsn::Exactly(asn) => ("peerASN", asn.to_string()),
                PeerAsn::Internal => ("dynamicASN", "internal".to_owned()),
                PeerAsn::External => ("dynamicASN", "external".to_owned()),
            },
            match target {
                Target::Address(address) => ("peerAddress", address.to_string()),
                Target::LinkLocal { address, interface } => ("peerAddress", format!("{address}%{interface}")),
                Target::Unnumbered { interface } => ("interface", format!("%{interface}")),
                Target::DefaultGateway(family) => ("defaultGateway", family.to_string()),
            },
            ("peerPort", port.to_string()),
            ("sourceAddress", text(source_address.as_ref())),
            ("routerID", text(router_id.as_ref())),
            (HOLD_TIME, hold_time.as_secs().to_string()),
            ("enableGracefulRestart", graceful_restart.to_string()),
            ("ebgpMultiHop", multihop.to_string()),
            ("ttlSecurity", text(ttl_security.as_ref())),
            ("vrf", text(vrf.as_ref())),
            ("dualStackAddressFamily", dual_stack.to_string()),
        ]
    }

    /// The fields whose change makes the speaker reset the connection. A peer without timers has two possible hold times,
    /// and `holdTime` is listed if the change excludes one of them.
    pub fn resetting_changes(&self, new: &Self) -> Vec<&'static str> {
        let pairs = self.fixed_settings().into_iter().zip(new.fixed_settings());
        let changed = pairs
            .filter(|(before, after)| if after.0 == HOLD_TIME { !self.keeps_hold_time(new) } else { before != after })
            .map(|(_, (field, _))| field);
        let [old, new] = [self, new].map(|config| config.password.as_ref().map(Password::expose));
        changed.chain((old != new).then_some("password")).collect()
    }

    /// Whether the change may end a running BFD session. The speaker sends AdminDown, which is no failure (RFC 5882
    /// §3.2), but FRR before 10.7 and BIRD before 2.14 reset BGP all the same.
    pub fn may_stop_bfd(&self, new: &Self) -> bool {
        let changes_mode = |on_link| self.bfd_is_multihop(on_link) != new.bfd_is_multihop(on_link);
        self.bfd.is_some() && (new.bfd.is_none() || changes_mode(true) || changes_mode(false))
    }
}

fn text(value: Option<&impl ToString>) -> String {
    value.map(ToString::to_string).unwrap_or_default()
}
