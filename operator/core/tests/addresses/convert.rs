//! Converts between the model's plain types and the crate's types, as the operator's IO layer does.

use super::plain::{Address, Git, MISSPELT, Name, Policy, Pool, Removal, SIX, Shown, Spec, family};
use crds::Configuration;
use crds::configuration::{AcceptedPool, Content};
use crds::ip_address_pool::{IPAddressPoolSpec, Reservation, ServiceAllocation};
use crds::names::field_manager::OPERATOR_STATUS;
use crds::stack::OnRemoval;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use k8s_openapi::jiff::Timestamp;
use operator_core::address::{Family, FamilyPolicy, Protocol, ServiceFacts, ServiceKey, ServicePort, StatusFacts};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Instant;

const FIRST_FOUR: u32 = Ipv4Addr::new(198, 51, 100, 250).to_bits();
const FIRST_SIX: u128 = Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 0).to_bits();

pub(crate) fn ip(address: Address) -> IpAddr {
    match family(address) {
        4 => Ipv4Addr::from_bits(FIRST_FOUR + u32::from(address)).into(),
        _ => Ipv6Addr::from_bits(FIRST_SIX + u128::from(address - SIX)).into(),
    }
}

pub(crate) fn number(ip: IpAddr) -> Address {
    match ip {
        IpAddr::V4(four) => Address::try_from(four.to_bits() - FIRST_FOUR).expect("the address is in the test range"),
        IpAddr::V6(six) => {
            SIX + Address::try_from(six.to_bits() - FIRST_SIX).expect("the address is in the test range")
        }
    }
}

pub(crate) fn key(name: Name) -> ServiceKey {
    ServiceKey::new(name.0, name.1)
}

pub(crate) fn time(seconds: i64) -> Timestamp {
    Timestamp::from_second(seconds).expect("the time is in range")
}

/// The origin of the virtual clock. Only differences from it matter.
#[expect(clippy::disallowed_methods, reason = "an Instant cannot be made without the clock")]
pub(crate) fn epoch() -> Instant {
    Instant::now()
}

pub(crate) fn labels(label: u8) -> BTreeMap<String, String> {
    if label == 0 { BTreeMap::new() } else { [("l".to_owned(), label.to_string())].into() }
}

pub(crate) fn facts(name: Name, spec: &Spec, shown: &Shown) -> ServiceFacts {
    let text = |address: &Address| match *address {
        MISSPELT => "198.51.100.x".to_owned(),
        address => ip(address).to_string(),
    };
    let requested: Vec<String> = spec.addresses.iter().map(text).collect();
    let requested = (!requested.is_empty()).then(|| requested.join(","));
    // The model refuses several addresses of one family, as `spec.loadBalancerIP` does. The allocator's unit tests have
    // the property for such lists in an annotation.
    let count = |of| spec.addresses.iter().filter(|address| family(**address) == of).count();
    let in_field = spec.in_field || count(4) > 1 || count(6) > 1;
    let mut annotations = BTreeMap::new();
    if let (false, Some(requested)) = (in_field, &requested) {
        annotations.insert("metallb.io/loadBalancerIPs".to_owned(), requested.clone());
    }
    if let Some(pool) = spec.pool {
        annotations.insert("lbstack.dev/address-pool".to_owned(), pool.to_owned());
    }
    if !spec.key.is_empty() {
        annotations.insert("lbstack.dev/allow-shared-ip".to_owned(), spec.key.to_owned());
    }
    ServiceFacts {
        key: key(name),
        created: spec.created,
        deleting: spec.deleting,
        load_balancer: spec.load_balancer,
        class: (!spec.class.is_empty()).then(|| spec.class.to_owned()),
        labels: labels(spec.label),
        annotations,
        load_balancer_ip: requested.filter(|_| in_field),
        families: spec.families.iter().map(|of| if *of == 4 { Family::V4 } else { Family::V6 }).collect(),
        policy: match spec.policy {
            Policy::Single => FamilyPolicy::SingleStack,
            Policy::Prefer => FamilyPolicy::PreferDualStack,
            Policy::Require => FamilyPolicy::RequireDualStack,
        },
        external_ips: spec.external.into_iter().map(ip).collect(),
        ports: spec.ports.iter().map(|port| ServicePort { protocol: Protocol::Tcp, number: *port }).collect(),
        local: spec.local,
        selector: labels(spec.selector),
        status: StatusFacts {
            addresses: shown.addresses.iter().map(|address| ip(*address)).collect(),
            hostnames: false,
            writer: shown.by_us.then(|| OPERATOR_STATUS.to_owned()),
            allocated_message: shown.message.clone(),
            allocated_at: None,
        },
    }
}

pub(crate) fn configuration(number: u64, git: &Git) -> Configuration {
    let content = Content {
        load_balancer_class: git.class.to_owned(),
        on_removal: match git.removal {
            Removal::Drain => OnRemoval::Drain,
            Removal::Renumber => OnRemoval::Renumber,
            Removal::Release => OnRemoval::Release,
        },
        drain_for_seconds: u64::try_from(git.drain_for).ok(),
        pools: git.pools.iter().map(pool).collect(),
        ..Content::default()
    };
    Configuration { number, digest: String::new(), content }
}

fn pool(pool: &Pool) -> AcceptedPool {
    let range = |(first, last): &(Address, Address)| format!("{}-{}", ip(*first), ip(*last));
    let selector = |label: u8| LabelSelector { match_labels: Some(labels(label)), ..LabelSelector::default() };
    let reservation = |((namespace, name), address): &(Name, Address)| Reservation {
        service: format!("{namespace}/{name}"),
        addresses: vec![ip(*address).to_string()],
    };
    let spec = IPAddressPoolSpec {
        addresses: pool.ranges.iter().map(range).collect(),
        exclude: pool.exclude.iter().map(|address| ip(*address).to_string()).collect(),
        auto_assign: Some(pool.auto_assign),
        avoid_buggy_ips: Some(pool.avoids_buggy),
        paused: Some(pool.paused),
        service_allocation: pool.pin.as_ref().map(|pin| ServiceAllocation {
            priority: pin.priority,
            namespaces: pin.namespaces.iter().map(|name| (*name).to_owned()).collect(),
            namespace_selectors: pin.namespace_label.map(selector).into_iter().collect(),
            service_selectors: pin.label.map(selector).into_iter().collect(),
            quota: pin.quota.map(i32::from),
        }),
        reservations: pool.reserved.iter().map(reservation).collect(),
        ..IPAddressPoolSpec::default()
    };
    let draining = pool.draining.iter().map(|address| ip(*address).to_string()).collect();
    AcceptedPool { name: pool.name.to_owned(), spec, draining, ..AcceptedPool::default() }
}
