use std::net::IpAddr;
use std::time::Duration;

use speaker_core::eligibility::Withheld;
use speaker_core::layer2::election::AddressDecision;
use speaker_core::layer2::{DropReason, FrameKind};
use speaker_core::membership::message::{Incarnation, NodeId};
use speaker_core::membership::{Liveness, MembershipSnapshot, RemoteMember};
use speaker_core::view::ServiceName;

use super::*;

#[path = "../../../tests/docs/metrics.rs"]
mod docs;

#[test]
fn generated_docs_list_every_metric() {
    let mut process = runtime::metrics::Metrics::new("speaker");
    let metrics = Metrics::new(process.registry(), "a");
    let address: IpAddr = "192.0.2.1".parse().unwrap();
    let mut decision = Decision::nothing("a".into());
    let announced = Outcome::Announce { interfaces: ["eth0".into()].into(), off_subnet: false };
    for (address, outcome) in [(address, announced), ([192, 0, 2, 2].into(), Outcome::Withheld(Withheld::NoEndpoints))]
    {
        let services = [ServiceName::new("web", "shop")].into();
        decision.insert(address, AddressDecision { services, owner: None, outcome });
    }
    let decisions = watch::channel(Arc::new(decision)).1;
    register_announcements(process.registry(), decisions, watch::channel(None).1, ServiceNames::Shown);
    metrics.watch.failed("Service");
    metrics.watch.updates("Service").inc();
    metrics.layer2.sent(address, FrameKind::Reply, true);
    metrics.membership.dropped("Truncated");
    metrics.membership.count_event("Dead");
    metrics.bgp.add_session_with_bfd();
    docs::check("speaker", &process);
}

#[test]
fn frames_are_counted_by_address_until_it_is_withdrawn() {
    let world = World::new();
    let address: IpAddr = "192.0.2.1".parse().unwrap();
    world.metrics.layer2.sent(address, FrameKind::Reply, true);
    world.metrics.layer2.sent(address, FrameKind::Reply, false);
    world.metrics.layer2.sent(address, FrameKind::Gratuitous, true);
    world.metrics.layer2.sent(address, FrameKind::Probe, true);
    world.expect("layer2_requests_received_total{ip=\"192.0.2.1\"} 2");
    world.expect("layer2_responses_sent_total{ip=\"192.0.2.1\"} 1");
    world.expect("layer2_gratuitous_sent_total{ip=\"192.0.2.1\"} 1");
    world.expect("layer2_send_errors_total 1");
    world.metrics.layer2.forget([address].iter());
    assert!(!world.text().contains("192.0.2.1"), "{}", world.text());
}

#[test]
fn every_reason_to_drop_a_frame_has_its_counter_from_the_start() {
    let world = World::new();
    world.metrics.layer2.dropped(DropReason::VlanTagged);
    for reason in DropReason::ALL {
        let count = u8::from(reason == DropReason::VlanTagged);
        world.expect(&format!("layer2_dropped_total{{reason=\"{}\"}} {count}", reason.as_str()));
    }
}

/// A node that announces one address of two Services, and withholds another.
fn announcing(names: ServiceNames) -> World {
    let world = World::with(names);
    let mut decision = Decision::nothing("a".into());
    let entry = |outcome| AddressDecision {
        services: [ServiceName::new("web", "shop"), ServiceName::new("web", "cart")].into(),
        owner: None,
        outcome,
    };
    let on = Outcome::Announce { interfaces: ["eth0".into()].into(), off_subnet: false };
    decision.insert("192.0.2.1".parse().unwrap(), entry(on));
    let off = Outcome::Withheld(Withheld::NoEndpoints);
    decision.insert("192.0.2.2".parse().unwrap(), entry(off));
    world.decisions.send_replace(Arc::new(decision));
    world
}

#[test]
fn without_tls_a_shared_address_has_one_series_and_no_service_is_named() {
    let world = announcing(ServiceNames::Hidden);
    world.expect("speaker_announced{protocol=\"layer2\",node=\"a\",ip=\"192.0.2.1\"} 1");
    let text = world.text();
    assert_eq!(text.matches("speaker_announced{").count(), 1, "{text}");
    assert!(["web", "shop", "cart"].iter().all(|name| !text.contains(name)), "{text}");
}

#[test]
fn announced_addresses_are_shown_per_service_and_withheld_ones_per_reason() {
    let world = announcing(ServiceNames::Shown);
    for service in ["web/shop", "web/cart"] {
        let labels = format!("service=\"{service}\",protocol=\"layer2\",node=\"a\",ip=\"192.0.2.1\"");
        world.expect(&format!("speaker_announced{{{labels}}} 1"));
    }
    world.expect("speaker_withheld{reason=\"NoEndpoints\"} 1");
}

#[test]
fn a_takeover_is_a_histogram_in_seconds() {
    let world = World::new();
    world.metrics.layer2.took_over(Duration::from_millis(3));
    world.expect("layer2_takeover_seconds_bucket{le=\"0.002\"} 0");
    world.expect("layer2_takeover_seconds_bucket{le=\"0.005\"} 1");
}

#[test]
fn members_are_counted_by_liveness() {
    let world = World::new();
    let member =
        |liveness| RemoteMember { liveness, incarnation: Incarnation(1), facts: Arc::default(), holding: None };
    let alive = || member(Liveness::Alive { cut: [].into() });
    let members = [("b".into(), alive()), ("c".into(), alive()), ("d".into(), member(Liveness::Dead))].into();
    world.expect("membership_members{liveness=\"Alive\"} 0");
    world.metrics.membership.set_snapshot(&MembershipSnapshot {
        members,
        gone: [NodeId(7)].into(),
        ..MembershipSnapshot::default()
    });
    for (liveness, count) in [("Alive", 2), ("Unheard", 0), ("Lost", 0), ("Dead", 2)] {
        world.expect(&format!("membership_members{{liveness=\"{liveness}\"}} {count}"));
    }
    world.metrics.membership.heard_after(Duration::from_millis(90));
    world.expect("membership_heartbeat_gap_seconds_bucket{le=\"0.08\"} 0");
    world.expect("membership_heartbeat_gap_seconds_bucket{le=\"0.1\"} 1");
}

#[test]
fn the_state_of_the_watches_is_shown_with_metallbs_names() {
    let world = World::new();
    world.metrics.watch.failed("Service");
    world.metrics.watch.updates("Node").inc();
    world.metrics.watch.configuration(true, false);
    world.expect("k8s_client_update_errors_total{kind=\"Service\"} 1");
    world.expect("k8s_client_updates_total{kind=\"Node\"} 1");
    world.expect("k8s_client_config_loaded_bool 1");
    world.expect("k8s_client_config_stale_bool 0");
}

struct World {
    registry: Registry,
    metrics: Metrics,
    decisions: watch::Sender<Arc<Decision>>,
}

impl World {
    fn new() -> Self {
        Self::with(ServiceNames::Hidden)
    }

    fn with(names: ServiceNames) -> Self {
        let mut registry = Registry::default();
        let (decisions, decided) = watch::channel(Arc::new(Decision::nothing("a".into())));
        let metrics = Metrics::new(&mut registry, "a");
        register_announcements(&mut registry, decided, watch::channel(None).1, names);
        Self { registry, metrics, decisions }
    }

    fn text(&self) -> String {
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &self.registry).unwrap();
        text
    }

    fn expect(&self, line: &str) {
        let text = self.text();
        assert!(text.lines().any(|found| found == line), "no line {line:?} in\n{text}");
    }
}
