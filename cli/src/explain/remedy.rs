//! Adds the wrong value and one fix to the problem of a Service. `status` and `why` both use it.

use std::collections::BTreeSet;

use crds::announcement::AnnouncementReason;
use crds::condition::WaitingReason;
use crds::configuration::Content;
use crds::reachability::ReachableReason;
use operator_core::address::input::view::ServiceView;
use operator_core::address::status::allocation::for_people;
use operator_core::reach::Reach;

use crate::output::{first_of, list};

/// The number of a full pool's holders that a fix names.
const NAMED_HOLDERS: usize = 5;

pub(super) struct Remedy {
    pub(super) message: String,
    /// `None` if the message has the fix.
    pub(super) fix: Option<String>,
}

/// What the fix for a full pool depends on.
pub(super) struct Holders {
    /// Each pool with the Services that hold its addresses.
    pools: Vec<(String, BTreeSet<String>)>,
}

impl Holders {
    pub(super) fn new(content: &Content, services: &[ServiceView]) -> Self {
        let reach = Reach::new(content);
        let mut pools = Vec::from_iter(content.pools.iter().map(|pool| (pool.name.clone(), BTreeSet::new())));
        for service in services {
            for pool in service.observed_status().addresses.into_iter().filter_map(|address| reach.pool(address)) {
                if let Some((_, holders)) = pools.iter_mut().find(|(name, _)| *name == pool.name) {
                    holders.insert(service.key().to_string());
                }
            }
        }
        Self { pools }
    }

    /// The holders in the pools that the allocator's message names.
    fn of_pools_in(&self, message: &str) -> String {
        // A name can have spaces, so `pool Home LAN has` does not name the pool `Home`.
        let longest_at = |text: &str| {
            let names = self.pools.iter().map(|(name, _)| name);
            names.filter(|name| text.starts_with(&format!("{name} "))).max_by_key(|name| name.len())
        };
        let mentions = message.match_indices("pool ").map(|(at, word)| &message[at + word.len()..]);
        let named = Vec::from_iter(mentions.filter_map(longest_at));
        let is_named = |name: &String| named.contains(&name);
        let names_any = self.pools.iter().any(|(name, _)| is_named(name));
        let pools = self.pools.iter().filter(|(name, _)| !names_any || is_named(name));
        first_of(BTreeSet::from_iter(pools.flat_map(|(_, holders)| holders)), NAMED_HOLDERS)
    }
}

/// `reason` and `message` are those of one of the Service's conditions.
pub(super) fn find(service: &ServiceView, reason: &str, message: &str, holders: &Holders) -> Remedy {
    let message = for_people(message).to_owned();
    let waiting = WaitingReason::parse(reason);
    let fix = match waiting {
        Some(WaitingReason::NoFreeAddress | WaitingReason::PoolExhausted) => {
            let holders = Some(holders.of_pools_in(&message)).filter(|names| !names.is_empty());
            let free = holders.map(|names| format!(", or delete one of the Services that hold them: {names}"));
            Some(format!("add addresses to a pool that the Service may use{}", free.unwrap_or_default()))
        }
        Some(WaitingReason::InvalidRequest) => Some("correct that value in the Service, or remove it".to_owned()),
        Some(WaitingReason::PoolNotFound) => {
            Some(format!("add the pool, or request one of {}", list(holders.pools.iter().map(|(name, _)| name))))
        }
        Some(_) => None,
        None if reason == ReachableReason::Refused.as_str() => return refused(service, &message),
        None if reason == AnnouncementReason::NoEndpoints.as_str() && !service.selector().is_empty() => {
            return without_pods(service);
        }
        None => {
            let of_probes = || ReachableReason::parse(reason)?.fix();
            let fix = AnnouncementReason::parse(reason).and_then(AnnouncementReason::fix).or_else(of_probes);
            fix.filter(|fix| !message.contains(fix)).map(str::to_owned)
        }
    };
    Remedy { message, fix }
}

/// The Service's selector, as kubectl takes it.
pub(super) fn selector(service: &ServiceView) -> String {
    Vec::from_iter(service.selector().iter().map(|(key, value)| format!("{key}={value}"))).join(",")
}

/// Only `why` reads the pods themselves.
pub(super) fn unready(service: &ServiceView) -> Remedy {
    let fix = format!("repair the pod that `lbstack why {}` names", service.key());
    Remedy { message: ReachableReason::NoReadyEndpoints.meaning().to_owned(), fix: Some(fix) }
}

fn without_pods(service: &ServiceView) -> Remedy {
    let fix = format!("compare spec.selector with `kubectl get pods -n {} --show-labels`", service.key().namespace());
    Remedy { message: format!("no ready pod matches the selector {}", selector(service)), fix: Some(fix) }
}

/// Only a Service with several probed ports can have one that is meant to be unused.
pub(super) fn refused(service: &ServiceView, message: &str) -> Remedy {
    let probed = service.probed_ports();
    let targets = service.target_ports().filter(|(port, _)| probed.contains(port));
    let targets = list(targets.map(|(port, target)| format!("port {} has targetPort {target}", port.number)));
    let fix = match probed.len() {
        1 => Some("set targetPort to a port on which the pods listen, and not only on localhost"),
        _ => ReachableReason::Refused.fix(),
    };
    let message = if targets.is_empty() { message.to_owned() } else { format!("{message}; {targets}") };
    Remedy { message, fix: fix.map(str::to_owned) }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    fn service(name: &str, address: &str, ports: &Value) -> ServiceView {
        let spec = json!({"type": "LoadBalancer", "selector": {"app": "wbe"}, "ports": ports});
        let status = json!({"loadBalancer": {"ingress": [{"ip": address}]}});
        from_value(json!({"metadata": {"namespace": "shop", "name": name}, "spec": spec, "status": status})).unwrap()
    }

    fn remedy(reason: &str, message: &str) -> (String, String) {
        let pool = |name, range| json!({"name": name, "origin": "Stack", "spec": {"addresses": [range]}});
        let content = from_value(json!({"pools": [pool("lan", "192.0.2.0/30"), pool("dmz", "192.0.2.4/30")]})).unwrap();
        let ports = json!([{"port": 80, "targetPort": 81}]);
        let all = [service("web", "192.0.2.1", &ports), service("mail", "192.0.2.5", &ports)];
        let Remedy { message, fix } = find(&all[0], reason, message, &Holders::new(&content, &all));
        (message, fix.unwrap_or_default())
    }

    #[test]
    fn full_pool_names_only_its_own_holders() {
        assert!(remedy("PoolExhausted", "pool dmz has no free address").1.ends_with("hold them: shop/mail"));
        assert!(remedy("NoFreeAddress", "all pools are full").1.ends_with("hold them: shop/mail, shop/web"));
    }

    #[test]
    fn wrong_value_is_named() {
        assert!(remedy("Refused", "refused").0.ends_with("port 80 has targetPort 81"));
        assert!(remedy("NoEndpoints", "none").0.ends_with("selector app=wbe"));
        assert!(remedy("PoolNotFound", "there is no pool lna").1.ends_with("lan, dmz"));
    }

    #[test]
    fn fix_that_the_message_has_is_not_repeated() {
        let reason = AnnouncementReason::NoInterface;
        assert_eq!(remedy(reason.as_str(), reason.message()).1, "");
        assert_eq!(remedy(reason.as_str(), reason.meaning()).1, reason.fix().unwrap());
    }
}
