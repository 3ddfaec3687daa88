//! Submits invalid objects of every kind while a client uses a Service. Each must be rejected by the schema or report
//! its error in a condition, and no new address may be announced.
//!
//! The schema cases come from `crds/tests/cases`. This test submits them without a dry run to the operator's namespace,
//! and applies the stack cases as edits of the active stack. `operator/core/tests/operator/invalid.rs` covers stacks
//! that pass the schema and then stall.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use crds::cases::{self, Case, Expected};
use crds::condition::{Reason, WaitingReason};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network;
use e2e::observers::recorder::solicitor::Solicitor;
use e2e::platform::plain::plain;
use e2e::platform::served::Served;
use e2e::platform::service::ALLOCATED;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE as SYSTEM, Platform, TOLERATED_OUTAGE, condition, workload};
use e2e::wait::until;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::allocation::schema;

/// The namespace of the invalid Services.
const NAMESPACE: &str = "bad";
/// The minimum number of cases, which shows that the tables were read.
const MIN_CASES: usize = 60;

pub(crate) const TESTS: &[(&str, Test)] = &[("long::invalid_objects_change_no_announcement @shared", change_nothing)];

fn change_nothing(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let served = Served::shared(&platform)?;
    lab.apply(&workload::namespace(NAMESPACE).to_string())?;
    let (before, allowed, since) =
        (platform.active_configuration()?, lab.observers().allocations().history().held_now(), Timestamp::now());
    let probe = served.probe()?;
    let solicitor = Solicitor::start_every(Duration::from_millis(20), network::BRIDGE, segment)?;
    let (refused, objects, services) =
        (refused(lab)?, check_object_errors(&platform)?, check_service_errors(&platform)?);
    let tried = refused + objects + services;
    lab.log(format_args!(
        "{refused} rejected by the schema; {objects} objects and {services} Services report their error"
    ));
    ensure!(tried >= MIN_CASES && objects > 10 && services > 10, "{tried} bad objects: the tables were not read");
    drop(solicitor);
    platform.lab.remove_namespace(NAMESPACE)?;
    let report = probe.stop()?;
    lab.log(format_args!("with {tried} invalid objects: {report}"));
    ensure!(report.longest_outage() < TOLERATED_OUTAGE, "the client saw an outage: {report}");
    no_new_address_announced(&platform, since, &allowed)?;
    served.ensure_addresses_unchanged()?;
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    ensure!(platform.active_configuration()?.digest == before.digest, "the active configuration has changed");
    Ok(())
}

/// Every address on the segment that an invalid object could cause to be announced.
fn segment() -> BTreeSet<IpAddr> {
    (200..=254).map(|last| IpAddr::from(Ipv4Addr::new(192, 168, 33, last))).collect()
}

/// Checks that every address of [`segment`] that was claimed after `since` is in `allowed`.
fn no_new_address_announced(platform: &Platform<'_>, since: Timestamp, allowed: &BTreeSet<IpAddr>) -> Result<()> {
    let candidates = segment();
    let captures = platform.lab.observers().recorder().captures(since, Timestamp::now());
    let claimed: BTreeSet<IpAddr> =
        captures.iter().filter_map(|capture| Some(capture.parsed.claim()?.address)).collect();
    let on_segment: BTreeSet<IpAddr> = claimed.intersection(&candidates).copied().collect();
    ensure!(!on_segment.is_empty(), "no claim of the served address was recorded, so the check is inconclusive");
    let new: Vec<_> = on_segment.difference(allowed).collect();
    ensure!(new.is_empty(), "newly announced: {new:?}");
    Ok(())
}

/// Submits the cases that the schema must reject, and returns their number.
fn refused(lab: &Lab) -> Result<usize> {
    let refused = |case: &&Case| case.before.is_none() && matches!(case.expected, Expected::Refused { .. });
    let cases = cases::all();
    let cases: Vec<&Case> = cases.iter().filter(refused).collect();
    for case in &cases {
        let answer = if case.object["kind"] == "LoadBalancerStack" {
            let path = format!("{}/lbstack", schema::collection(&case.object, SYSTEM)?);
            let edit = json!([{"op": "replace", "path": "/spec", "value": case.object["spec"]}]);
            schema::send(lab, "PATCH", &path, ("application/json-patch+json", ""), &edit)
        } else {
            let path = schema::collection(&case.object, SYSTEM)?;
            schema::send(lab, "POST", &path, ("application/json", ""), &case.object)
        };
        schema::compare(case, &answer).with_context(|| case.name.clone())?;
    }
    Ok(cases.len())
}

/// Objects that pass the schema but not the operator: kind, spec, reason of `Ready=False`, and part of the message.
fn objects() -> Vec<(&'static str, Value, Reason, &'static str)> {
    let pool = |addresses: Value| json!({"addresses": addresses});
    let reserved = |reservations: Value| json!({"addresses": ["192.168.33.245"], "reservations": reservations});
    let (overlap, missing) = (Reason::PoolsOverlap, Reason::ReferenceNotFound);
    vec![
        ("IPAddressPool", pool(json!(["192.168.33.210"])), overlap, "production"),
        ("IPAddressPool", pool(json!(["192.168.33.239-192.168.33.245"])), overlap, "192.168.33.239"),
        ("IPAddressPool", pool(json!(["192.168.33.190-192.168.33.200"])), overlap, "192.168.33.200"),
        ("IPAddressPool", pool(json!(["192.168.33.0/24"])), overlap, "production"),
        ("IPAddressPool", pool(json!(["192.168.0.0/16"])), overlap, "production"),
        ("IPAddressPool", pool(json!(["192.168.33.250", "192.168.33.222/32"])), overlap, "192.168.33.222"),
        ("IPAddressPool", pool(json!(["192.168.33.245", "192.168.33.240-192.168.33.246"])), overlap, "twice"),
        ("IPAddressPool", pool(json!(["fd00:33::9:0/112", "fd00:33::9:8"])), overlap, "twice"),
        (
            "IPAddressPool",
            reserved(json!([{"service": "bad/web", "addresses": ["192.168.33.246"]}])),
            Reason::InvalidValue,
            "does not contain it",
        ),
        (
            "IPAddressPool",
            reserved(json!([{"service": "bad/web", "addresses": ["fd00:33::9"]}])),
            Reason::InvalidValue,
            "does not contain it",
        ),
        (
            "IPAddressPool",
            reserved(json!([
                {"service": "bad/one", "addresses": ["192.168.33.245"]},
                {"service": "bad/two", "addresses": ["192.168.33.245"]},
            ])),
            Reason::InvalidValue,
            "reserved for bad/one",
        ),
        ("L2Advertisement", json!({"ipAddressPools": ["nowhere"]}), missing, "nowhere"),
        ("L2Advertisement", json!({"ipAddressPools": ["production", "nowhere"]}), missing, "nowhere"),
        ("L2Advertisement", json!({"ipAddressPools": ["bad", "production"]}), missing, "bad"),
        ("BGPAdvertisement", json!({"ipAddressPools": ["nowhere"]}), missing, "nowhere"),
        (
            "BGPPeer",
            json!({"myASN": 64500, "peerASN": 64501, "peerAddress": "192.168.33.250", "bfdProfile": "nowhere"}),
            missing,
            "nowhere",
        ),
    ]
}

fn check_object_errors(platform: &Platform<'_>) -> Result<usize> {
    let rows = objects();
    for (kind, spec, reason, words) in &rows {
        let object = json!({
            "apiVersion": "lbstack.dev/v1alpha1", "kind": kind,
            "metadata": {"name": "bad", "namespace": SYSTEM}, "spec": spec,
        });
        platform.lab.apply(&object.to_string()).with_context(|| format!("{kind} {spec}"))?;
        until(&format!("{kind} {spec} to report {reason}"), DEFAULT_TIMEOUT, || {
            let now = platform.lab.get_json(&[kind, "-n", SYSTEM, "bad"])?;
            let (status, why, message) = condition(&now, "Ready");
            ensure!(
                status == "False" && why == reason.as_str() && message.contains(words),
                "{status} {why}: {message}"
            );
            Ok(())
        })?;
        platform.lab.kubectl(&["delete", kind, "-n", SYSTEM, "bad", "--timeout=60s"])?;
    }
    Ok(rows.len())
}

/// Services whose requests cannot be met, each with the expected reason.
fn services(served: &str) -> Vec<(Value, WaitingReason)> {
    use WaitingReason::{
        AddressHeld, AddressNotInPool, DualStackNotSupported, FamilyMismatch, InvalidRequest, PoolNotFound,
    };
    let ips = |value: &str| plain(json!({}), &[("lbstack.dev/loadBalancerIPs", value)]);
    let pool = |prefix: &str, name: &str| plain(json!({}), &[(&format!("{prefix}/address-pool"), name)]);
    vec![
        (ips("ten"), InvalidRequest),
        (ips("192.168.33.300"), InvalidRequest),
        (ips("192.168.33.245/32"), InvalidRequest),
        (ips("192.168.33.210-192.168.33.211"), InvalidRequest),
        (ips("192.168.33.210;192.168.33.211"), InvalidRequest),
        (ips(&Vec::from_iter((210..219).map(|host| format!("192.168.33.{host}"))).join(",")), InvalidRequest),
        (ips("192.168.33.210 192.168.33.211"), InvalidRequest),
        (ips("lb.example.org"), InvalidRequest),
        (ips("192.168.033.210"), InvalidRequest),
        (plain(json!({}), &[("metallb.io/loadBalancerIPs", "{}")]), InvalidRequest),
        (plain(json!({}), &[("metallb.universe.tf/loadBalancerIPs", "null")]), InvalidRequest),
        (
            plain(json!({"loadBalancerIP": "192.168.33.210"}), &[("metallb.io/loadBalancerIPs", "192.168.33.211")]),
            InvalidRequest,
        ),
        (ips("203.0.113.9"), AddressNotInPool),
        (ips("0.0.0.0"), AddressNotInPool),
        (ips("127.0.0.1"), AddressNotInPool),
        (ips("224.0.0.1"), AddressNotInPool),
        (ips("255.255.255.255"), AddressNotInPool),
        (ips("::ffff:192.168.33.250"), AddressNotInPool),
        (ips("fd00:33::9"), FamilyMismatch),
        (ips("::1"), FamilyMismatch),
        (ips(served), AddressHeld),
        (
            plain(json!({"loadBalancerIP": served}), &[("lbstack.dev/allow-shared-ip", "with-nobody-who-agrees")]),
            AddressHeld,
        ),
        (pool("lbstack.dev", "nowhere"), PoolNotFound),
        (pool("metallb.io", "production,other"), PoolNotFound),
        (pool("metallb.universe.tf", "PRODUCTION"), PoolNotFound),
        (
            plain(json!({"ipFamilyPolicy": "RequireDualStack"}), &[("lbstack.dev/address-pool", "production")]),
            DualStackNotSupported,
        ),
    ]
}

fn check_service_errors(platform: &Platform<'_>) -> Result<usize> {
    let served = platform.addresses(e2e::platform::served::NAMESPACE, "web")?;
    let rows = services(served.first().context("the served Service has no address")?);
    for (number, (service, reason)) in rows.iter().enumerate() {
        let (name, mut service) = (format!("bad-{number}"), service.clone());
        service["metadata"]["name"] = json!(name);
        service["metadata"]["namespace"] = json!(NAMESPACE);
        platform.lab.apply(&service.to_string()).with_context(|| format!("{service}"))?;
        let (status, message) = platform
            .wait_reason((NAMESPACE, &name), ALLOCATED, reason.as_str())
            .with_context(|| format!("{service}"))?;
        ensure!(status == "False" && !message.is_empty(), "{status}: {message:?} of {service}");
        ensure!(platform.addresses(NAMESPACE, &name)?.is_empty(), "it has an address: {service}");
    }
    Ok(rows.len())
}
