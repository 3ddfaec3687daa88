use super::*;

fn node(status: &str, heartbeat: &str) -> Node {
    serde_json::from_value(json!({
        "metadata": {"name": "a"},
        "status": {"conditions": [
            {"type": "MemoryPressure", "status": "True", "lastHeartbeatTime": "2026-01-01T00:00:59Z"},
            {"type": "Ready", "status": status, "lastHeartbeatTime": heartbeat},
        ]},
    }))
    .unwrap()
}

#[test]
fn heartbeat_from_before_the_power_cut_does_not_count() {
    let since = Some("2026-01-01T00:00:10.5Z".parse().unwrap());
    let wanted = Wanted { ready: true, since };
    assert!(!meets(&node("True", "2026-01-01T00:00:09Z"), wanted));
    assert!(meets(&node("True", "2026-01-01T00:00:10Z"), wanted), "heartbeats are in whole seconds");
    assert!(!meets(&node("Unknown", "2026-01-01T00:00:11Z"), wanted));
}

#[test]
fn any_other_status_or_none_counts_as_not_ready() {
    let wanted = Wanted { ready: false, since: None };
    assert!(meets(&node("Unknown", "2026-01-01T00:00:00Z"), wanted));
    assert!(meets(&node("False", "2026-01-01T00:00:00Z"), wanted));
    assert!(meets(&Node::default(), wanted));
    assert!(!meets(&node("True", "2026-01-01T00:00:00Z"), wanted));
}
