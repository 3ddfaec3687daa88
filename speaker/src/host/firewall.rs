//! Reads the facts about the host's nftables that could explain a failed probe. Without `NET_ADMIN`, there are none.
//!
//! It asks for chains by name, because kube-proxy can have tens of thousands. The constants have their names from
//! `linux/netfilter/nf_tables.h`.

use std::collections::BTreeSet;
use std::ffi::CStr;
use std::io;

use crds::reachability::FirewallSuspect;

use super::netlink::{NLM_F_ACK, NLM_F_DUMP, NLM_F_REQUEST, Writer, find, query};

/// `NFT_MSG_GETTABLE` and `NFT_MSG_GETCHAIN` of `NFNL_SUBSYS_NFTABLES`.
const GETTABLE: u16 = 10 << 8 | 1;
const GETCHAIN: u16 = 10 << 8 | 4;
const NFTA_TABLE_NAME: u16 = 1;
const NFTA_CHAIN_TABLE: u16 = 1;
const NFTA_CHAIN_NAME: u16 = 3;
const NFTA_CHAIN_POLICY: u16 = 5;
const NF_DROP: &[u8] = &[0; 4];

/// The name of the forward chain in iptables, which ufw and Docker use, and in the examples of nftables.
const FORWARD_CHAINS: [&str; 2] = ["FORWARD", "forward"];

#[derive(Debug, Default)]
pub(super) struct Firewall {
    has_seen_proxy_rules: bool,
}

impl Firewall {
    pub(super) fn suspects(&mut self) -> BTreeSet<FirewallSuspect> {
        let mut suspects = BTreeSet::new();
        let Ok(tables) = Table::all() else { return suspects };

        if tables.iter().any(Table::has_proxy_rules) {
            self.has_seen_proxy_rules = true;
        } else if self.has_seen_proxy_rules {
            suspects.insert(FirewallSuspect::ProxyRulesGone);
        }

        if tables.iter().any(Table::drops_forwarded) {
            suspects.insert(FirewallSuspect::DropsForwarded);
        }
        suspects
    }
}

struct Table {
    family: u8,
    name: String,
}

impl Table {
    fn all() -> io::Result<Vec<Self>> {
        let mut request = Writer::default();
        request.message((GETTABLE, NLM_F_REQUEST | NLM_F_DUMP), (0, 0), |_| {});

        let mut tables = Vec::new();
        query(request, |family, table| {
            let name = find(table, &[NFTA_TABLE_NAME]).and_then(|bytes| CStr::from_bytes_until_nul(bytes).ok());
            tables.extend(name.map(|name| Self { family, name: name.to_string_lossy().into_owned() }));
            Ok(())
        })?;
        Ok(tables)
    }

    fn has_proxy_rules(&self) -> bool {
        self.name == "kube-proxy" || (self.name == "nat" && self.chain("KUBE-SERVICES").is_some())
    }

    /// firewalld's chain has the policy `accept`, but ends with a rule that rejects.
    fn drops_forwarded(&self) -> bool {
        let mut chains = FORWARD_CHAINS.into_iter().filter_map(|name| self.chain(name));
        self.name == "firewalld" || chains.any(|chain| find(&chain, &[NFTA_CHAIN_POLICY]) == Some(NF_DROP))
    }

    /// The attributes of a chain.
    fn chain(&self, name: &str) -> Option<Vec<u8>> {
        let mut request = Writer::default();
        request.message((GETCHAIN, NLM_F_REQUEST | NLM_F_ACK), (self.family, 0), |message| {
            message.text(NFTA_CHAIN_TABLE, &self.name).text(NFTA_CHAIN_NAME, name);
        });

        let mut attributes = Vec::new();
        let found = query(request, |_, chain| {
            attributes.extend(chain);
            Ok(())
        });
        found.is_ok().then_some(attributes)
    }
}
