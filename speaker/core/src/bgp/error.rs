//! Why a session failed or sends less than it should, in the words that status and log show.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use super::message::{self, Notification};
use super::{Family, Password, PeerAsn, PeerConfig};

/// Why a session is down.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The TCP connection was not opened.
    #[error("{0}")]
    Connect(String),
    /// The router closed the connection before the session was established.
    #[error(
        "the router closed the connection before the session was established: it may have no neighbor for this \
         node's address, or already have a session with another BGP daemon on this node"
    )]
    ClosedEarly,
    /// The router turned the connection down, and another process on this node is connected to it.
    #[error(
        "another BGP speaker on this node holds the session, and the router accepts only one; stop that speaker, or set a \
         different sourceAddress"
    )]
    HeldLocally,
    /// An established connection ended without a NOTIFICATION.
    #[error("the connection was lost: {0}")]
    Lost(String),
    /// The router's AS number is not the configured one.
    #[error("bad peer AS: the router is in AS {actual}, but {}", expectation(*.expected, *.local))]
    PeerAsn {
        /// The number in the router's OPEN.
        actual: u32,
        /// The configured number.
        expected: PeerAsn,
        /// Our own number.
        local: u32,
    },
    /// The router does not accept our AS number.
    #[error(
        "bad peer AS: the router{} rejected this node's AS {local}; correct myASN or the router's remote AS",
        detail("AS", *.router)
    )]
    LocalAsnRejected {
        /// Our own number.
        local: u32,
        /// The router's number, if known.
        router: Option<u32>,
    },
    /// The router does not accept our identifier.
    #[error(
        "bad BGP identifier: the router{} rejected this node's ID {local}; set a routerID that no other speaker uses",
        detail("ID", *.router)
    )]
    LocalIdRejected {
        /// Our identifier.
        local: Ipv4Addr,
        /// The router's identifier, if it sent an OPEN.
        router: Option<Ipv4Addr>,
    },
    /// The router does not accept our hold time.
    #[error("the router refused the hold time of {offered} s; {}", hold_time_fix(*.next))]
    HoldTimeRejected {
        /// The seconds in our OPEN.
        offered: u16,
        /// The seconds in the next OPEN, if they differ.
        next: Option<u16>,
    },
    /// The router's identifier is zero, or equals ours within one AS (RFC 6286 §2.2).
    #[error("bad BGP identifier: the router has ID {router} and this node {local}; both must be unique and not zero")]
    RouterId {
        /// Our identifier.
        local: Ipv4Addr,
        /// The router's identifier.
        router: Ipv4Addr,
    },
    /// The router turned the connection down.
    #[error(
        "the router sent {0}: it may have no neighbor for this node's address, or already have a session with another \
         BGP daemon on this node; a different sourceAddress allows a second session"
    )]
    Rejected(Notification),
    /// The router has enabled none of the families that the session offers.
    #[error(
        "the router has not enabled {families} unicast for this neighbor and sent {notification}; activate the neighbor \
         in that address family"
    )]
    NoCommonFamily {
        /// The offered families, in words.
        families: String,
        /// The router's message.
        notification: Notification,
    },
    /// The router insists on a capability that the session does not offer.
    #[error(
        "the router sent {0}: it requires a capability that this session does not offer; set dualStackAddressFamily or \
         enableGracefulRestart if it requires those, or make the capability optional on the router"
    )]
    MissingCapability(Notification),
    /// The router sent another NOTIFICATION.
    #[error("the router sent {0}")]
    Notified(Notification),
    /// The router broke the protocol.
    #[error("the router sent an invalid message; closed the session with {0}")]
    Protocol(Notification),
    /// The router was silent for the hold time.
    #[error("hold timer expired: no message from the router for {} s", .0.as_secs())]
    HoldTimer(Duration),
    /// The router is silent, and the connection stays open for it.
    #[error(
        "no message from the router for the hold time of {} s; the connection stays open for up to {} s, in case the \
         router has only paused",
        .hold_time.as_secs(), .limit.as_secs()
    )]
    Silent {
        /// The negotiated hold time.
        hold_time: Duration,
        /// The silence after which the connection ends.
        limit: Duration,
    },
    /// The router was silent for the hold time, and so was its TCP.
    #[error("hold timer expired: no message from the router for {} s, and its TCP does not answer", .0.as_secs())]
    Unanswered(Duration),
    /// The router stopped reading (RFC 9687).
    #[error("send hold timer expired: the router read nothing for {} s", .0.as_secs())]
    SendHoldTimer(Duration),
    /// BFD lost the router.
    #[error("BFD went down")]
    BfdDown,
}

impl Error {
    /// Whether the router may simply be out of reach. With every other error its BGP daemon has answered.
    pub(super) fn is_path_failure(&self) -> bool {
        matches!(self, Self::Connect(_) | Self::HoldTimer(_) | Self::Unanswered(_) | Self::BfdDown)
    }

    /// The error in words, with the causes that only these settings allow. `source` is this node's address.
    pub fn describe(&self, config: &PeerConfig, source: Option<IpAddr>) -> String {
        if matches!(self, Self::ClosedEarly | Self::Rejected(_)) {
            let mut text = self.to_string();
            if let Some(source) = source {
                text += &format!("; the router needs {source} as a neighbor");
            }
            if config.bfd.is_some() && !config.bfd_strict {
                text += "; if it accepts BGP only once BFD is up (strict mode), set bfdStrictMode: true";
            }
            return text;
        }
        if config.bfd.is_none() && matches!(self, Self::Notified(it) if it.code == message::BFD_DOWN) {
            return format!("{self}, but this peer has no bfdProfile; set one, or remove BFD from the router");
        }
        self.to_string()
    }

    /// The NOTIFICATION that tells the router about this error.
    pub(super) fn notification(&self) -> Option<Notification> {
        let code = match self {
            Self::Protocol(notification) => return Some(notification.clone()),
            Self::PeerAsn { .. } => message::BAD_PEER_AS,
            Self::RouterId { .. } => message::BAD_IDENTIFIER,
            Self::HoldTimer(_) => message::HOLD_TIMER_EXPIRED,
            Self::SendHoldTimer(_) => message::SEND_HOLD_TIMER_EXPIRED,
            Self::BfdDown => message::BFD_DOWN,
            Self::Connect(_)
            | Self::ClosedEarly
            | Self::HeldLocally
            | Self::Lost(_)
            | Self::Silent { .. }
            | Self::Unanswered(_)
            | Self::LocalAsnRejected { .. }
            | Self::LocalIdRejected { .. }
            | Self::HoldTimeRejected { .. }
            | Self::Rejected(_)
            | Self::NoCommonFamily { .. }
            | Self::MissingCapability(_)
            | Self::Notified(_) => return None,
        };
        Some(Notification::new(code))
    }
}

fn expectation(expected: PeerAsn, local: u32) -> String {
    match expected {
        PeerAsn::Exactly(asn) => format!("peerASN is {asn}"),
        PeerAsn::Internal => format!("dynamicASN internal requires this node's AS {local}"),
        PeerAsn::External => format!("dynamicASN external excludes this node's AS {local}"),
    }
}

fn hold_time_fix(next: Option<u16>) -> String {
    match next {
        Some(seconds) => format!("the next attempt offers {seconds} s"),
        None => "set holdTime to the router's minimum or more".to_owned(),
    }
}

fn detail(label: &str, value: Option<impl std::fmt::Display>) -> String {
    value.map(|value| format!(" ({label} {value})")).unwrap_or_default()
}

/// Why the TCP connection was not opened.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConnectFailure {
    /// The router answered with a reset.
    Refused,
    /// The router did not answer.
    TimedOut {
        /// Whether it is in a subnet of this node.
        on_link: bool,
    },
    /// The kernel or a router on the way reported that there is no path.
    Unreachable {
        /// Whether the router is in a subnet of this node.
        on_link: bool,
    },
    /// Another peer of this node connects the same two addresses.
    Duplicate {
        /// The name of that peer.
        other: String,
    },
    /// A problem on this node, in words.
    Local(String),
}

impl ConnectFailure {
    /// The failure with the settings that could cause it. A wrong password or TTL produces no answer at all, so the
    /// speaker can only name the candidates.
    pub(super) fn explain(self, config: &PeerConfig) -> Error {
        let port = config.port;
        Error::Connect(match self {
            Self::Local(text) => text,
            Self::Duplicate { other } => format!(
                "peer {other} already connects this node to the same router, which allows only one session; remove one \
                 of the two, or give them different nodeSelectors or sourceAddresses"
            ),
            Self::Refused => format!("connection refused: the router does not accept BGP on port {port}"),
            Self::Unreachable { on_link } => format!("the router is unreachable{}", hop_hint(config, on_link)),
            Self::TimedOut { .. } if config.password.as_ref().is_some_and(Password::ends_in_line_break) => {
                format!("the TCP MD5 password {}; the connection to port {port} timed out", Password::LINE_BREAK)
            }
            Self::TimedOut { on_link } => {
                let md5 = match config.password {
                    Some(_) => "check that the router has the same TCP MD5 password",
                    None => "check whether the router requires a TCP MD5 password",
                };
                let ttl = match config.ttl_security {
                    Some(hops) => format!("; with ttlSecurity {hops} the router must send with TTL 255"),
                    None if config.ttl() == 1 => "; set ttlSecurity if the router uses TTL security".to_owned(),
                    None => String::new(),
                };
                format!("connection to port {port} timed out{}; {md5}{ttl}", hop_hint(config, on_link))
            }
        })
    }
}

fn hop_hint(config: &PeerConfig, on_link: bool) -> &'static str {
    if on_link || config.ttl() > 1 { "" } else { "; it is in no subnet of this node, so set ebgpMultiHop" }
}

/// Why an established session does not send some of its routes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Limitation {
    /// The router did not offer the family.
    #[error("{0} routes are not sent: the router has not enabled {0} unicast for this neighbor")]
    FamilyNotNegotiated(Family),
    /// The node has no address to use as the next hop.
    #[error(
        "{0} routes are not sent: the session's interface has no {0} address to use as the next hop{other}",
        other = alternative(*.0)
    )]
    NoNextHop(Family),
    /// The attributes alone fill an UPDATE.
    #[error("{0} routes are not sent: their communities do not fit into one UPDATE")]
    Oversized(usize),
}

fn alternative(family: Family) -> &'static str {
    match family {
        Family::V4 => ", and the router has not enabled extended next hops (RFC 8950)",
        Family::V6 => "",
    }
}
