//! Produces every reason for which a Service waits, and checks that the condition and a Warning event have the same
//! message.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use crds::condition::WaitingReason;
use e2e::lab::Lab;
use e2e::platform::service::ALLOCATED;
use e2e::platform::spec::usual_pool;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, condition, workload};
use e2e::wait::until;
use serde_json::{Value, json};

use super::plain;

/// A Service that waits while the holders exist, and the strings that its message must contain.
struct Requests(fn() -> Value, &'static [&'static str]);

const ROWS: &[(WaitingReason, Requests)] = &[
    (WaitingReason::NoFreeAddress, Requests(|| plain(json!({"ipFamilies": ["IPv6"]}), &[]), &["six", "IPv6"])),
    (WaitingReason::PoolExhausted, Requests(|| requests_pool("single"), &["pool single", "IPv4"])),
    (WaitingReason::PoolNotFound, Requests(|| requests_pool("nowhere"), &["no pool nowhere"])),
    (WaitingReason::PoolNotAllowed, Requests(|| requests_pool("fenced"), &["pool fenced", "namespace reasons"])),
    (WaitingReason::PoolPaused, Requests(|| requests_pool("halted"), &["pool halted is paused"])),
    (WaitingReason::PoolDraining, Requests(|| requests_pool("leaving"), &["pool leaving", "drained"])),
    (
        WaitingReason::NoPoolOfFamily,
        Requests(
            || plain(json!({"ipFamilies": ["IPv6"]}), &[("lbstack.dev/address-pool", "single")]),
            &["pool single has no IPv6"],
        ),
    ),
    (WaitingReason::InvalidRequest, Requests(|| requests_address("ten"), &["loadBalancerIPs", "\"ten\""])),
    (
        WaitingReason::AddressNotInPool,
        Requests(|| plain(json!({"loadBalancerIP": "203.0.113.9"}), &[]), &["203.0.113.9 is in no pool"]),
    ),
    (WaitingReason::AddressHeld, Requests(|| requests_address("10.8.0.1"), &["10.8.0.1", "reasons/holds-single"])),
    (WaitingReason::AddressBlocked, Requests(|| requests_address("192.168.33.21"), &["192.168.33.21", "node "])),
    (WaitingReason::AddressReserved, Requests(|| requests_address("10.8.3.5"), &["10.8.3.5", "elsewhere/thing"])),
    (WaitingReason::FamilyMismatch, Requests(|| requests_address("fd00:32::9"), &["fd00:32::9", "spec.ipFamilies"])),
    (
        WaitingReason::DualStackNotSupported,
        Requests(
            || plain(json!({"ipFamilyPolicy": "RequireDualStack"}), &[("lbstack.dev/address-pool", "kept")]),
            &["RequireDualStack", "pool kept has no IPv6"],
        ),
    ),
    (
        WaitingReason::QuotaExceeded,
        Requests(|| requests_pool("rationed"), &["pool rationed", "quota", "namespace reasons"]),
    ),
];

/// The namespace of this area's Services.
const NAMESPACE: &str = "reasons";

pub(super) fn every_reason_is_reported(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    lab.apply(&workload::namespace(NAMESPACE).to_string())?;
    platform.replace_spec_and_wait(&json!({"pools": pools(true)}))?;
    let holders = [
        ("holds-single", requests_pool("single")),
        ("holds-six", plain(json!({"ipFamilies": ["IPv6"]}), &[])),
        ("holds-leaving", requests_pool("leaving")),
        ("holds-rationed", requests_pool("rationed")),
    ];
    apply(lab, &holders)?;
    for (name, _) in &holders {
        platform.wait_address(NAMESPACE, name, DEFAULT_TIMEOUT)?;
    }
    platform.replace_spec_and_wait(&json!({"pools": pools(false)}))?;
    let requesting: Vec<_> = ROWS.iter().map(|(reason, Requests(service, _))| (name(*reason), service())).collect();
    let named: Vec<_> = requesting.iter().map(|(name, service)| (name.as_str(), service.clone())).collect();
    apply(lab, &named)?;
    let reported = until("every Service to wait for its reason", DEFAULT_TIMEOUT, || reported(&platform))?;
    until("a Warning event for each", DEFAULT_TIMEOUT, || {
        reported.iter().try_for_each(|(name, (reason, message))| {
            let warnings = platform.service_warnings(NAMESPACE, name)?;
            ensure!(warnings.contains(&(reason.clone(), message.clone())), "{name}: {warnings:?}, not {message}");
            Ok(())
        })
    })?;
    Ok(())
}

/// Checks each requesting Service against its row, and returns the reasons and messages.
fn reported(platform: &Platform<'_>) -> Result<BTreeMap<String, (String, String)>> {
    let list = platform.lab.get_json(&["services", "-n", NAMESPACE])?;
    let services = list["items"].as_array().context("a list")?;
    let mut reported = BTreeMap::new();
    for (reason, Requests(_, words)) in ROWS {
        let name = name(*reason);
        let service = services.iter().find(|service| service["metadata"]["name"] == name.as_str());
        let service = service.with_context(|| format!("no Service {name}"))?;
        let (status, now, message) = condition(service, ALLOCATED);
        ensure!(status == "False" && now == reason.as_str(), "{name} has {status} {now}: {message}");
        for word in *words {
            ensure!(message.contains(word), "{name}: {message:?} does not contain {word:?}");
        }
        let ingress = &service["status"]["loadBalancer"]["ingress"];
        ensure!(ingress.is_null(), "{name} waits and has {ingress}");
        reported.insert(name, (now, message));
    }
    Ok(reported)
}

fn pools(with_leaving: bool) -> Vec<Value> {
    let mut pools = vec![
        usual_pool(),
        json!({"name": "single", "addresses": ["10.8.0.1"], "autoAssign": false}),
        json!({
            "name": "fenced", "addresses": ["10.8.1.0/28"], "autoAssign": false,
            "serviceAllocation": {"namespaces": ["elsewhere"]},
        }),
        json!({"name": "halted", "addresses": ["10.8.2.0/28"], "autoAssign": false, "paused": true}),
        json!({
            "name": "kept", "addresses": ["10.8.3.0/28"], "autoAssign": false,
            "reservations": [{"service": "elsewhere/thing", "addresses": ["10.8.3.5"]}],
        }),
        json!({
            "name": "rationed", "addresses": ["10.8.5.0/28"], "autoAssign": false,
            "serviceAllocation": {"quota": 1},
        }),
        json!({"name": "nodes", "addresses": ["192.168.33.21-192.168.33.22"], "autoAssign": false}),
        json!({"name": "six", "addresses": ["fd00:32::1"]}),
    ];
    if with_leaving {
        pools.push(json!({"name": "leaving", "addresses": ["10.8.4.0/28"], "autoAssign": false}));
    }
    pools
}

fn requests_pool(pool: &str) -> Value {
    plain(json!({}), &[("metallb.io/address-pool", pool)])
}

fn requests_address(address: &str) -> Value {
    plain(json!({}), &[("lbstack.dev/loadBalancerIPs", address)])
}

fn name(reason: WaitingReason) -> String {
    reason.as_str().to_lowercase()
}

fn apply(lab: &Lab, services: &[(&str, Value)]) -> Result<()> {
    let named = services.iter().map(|(name, service)| {
        let mut service = service.clone();
        service["metadata"]["name"] = json!(name);
        service["metadata"]["namespace"] = json!(NAMESPACE);
        service
    });
    let objects: Vec<Value> = named.collect();
    lab.apply(&workload::manifest(&objects)).map(drop)
}
