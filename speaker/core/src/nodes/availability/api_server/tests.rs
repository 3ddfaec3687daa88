use std::sync::Arc;

use super::*;
use crate::testing::epoch;
use crate::view::{EXCLUDE_LABEL, Liveness, Member, MemberRecord, Node};

const SECOND: Duration = Duration::from_secs(1);

/// The view of node `a` in a cluster with `b` and `c`. The given nodes report that they reach the API server.
fn view(connected: &[&str]) -> View {
    let member = |node: &str| {
        let record = MemberRecord { reaches_api_server: connected.contains(&node), ..MemberRecord::default() };
        (node.into(), Member::alive(record))
    };
    View {
        node: "a".into(),
        nodes: ["a", "b", "c"].map(|node| (node.into(), Node::default())).into(),
        members: ["a", "b", "c"].map(member).into(),
        ..View::default()
    }
}

/// A node that has just stepped down.
fn stepped_down() -> (StepDown, Instant) {
    let (mut node, start) = (StepDown::default(), epoch());
    assert!(!node.handle_view(ApiServer::Unreachable, &view(&["b"]), start));
    assert_eq!(node.poll_timeout(), Some(start + STEP_DOWN_TIMEOUT));
    assert!(!node.handle_view(ApiServer::Unreachable, &view(&["b"]), start + STEP_DOWN_TIMEOUT - SECOND));
    assert!(node.handle_view(ApiServer::Unreachable, &view(&["b"]), start + STEP_DOWN_TIMEOUT));
    (node, start + STEP_DOWN_TIMEOUT)
}

#[test]
fn the_only_cut_off_node_steps_down_until_it_has_reconnected_and_served_a_hold_down() {
    let (mut node, now) = stepped_down();
    assert!(node.is_active());
    assert_eq!(node.poll_timeout(), None, "time changes nothing");
    assert!(
        !node.handle_view(ApiServer::Unreachable, &view(&[]), now + SECOND),
        "the others have lost it as well: two moves are worse than one"
    );
    let back = now + SECOND * 2;
    assert!(!node.handle_view(ApiServer::Reachable, &view(&["b"]), back));
    let free = node.poll_timeout().unwrap();
    assert!(free > back && node.is_active());
    assert!(node.handle_view(ApiServer::Reachable, &view(&["b"]), free));
    assert!(!node.is_active());
    assert_eq!(node.poll_timeout(), None);
}

#[test]
fn no_node_steps_down_when_all_are_cut_off() {
    let (mut node, start) = (StepDown::default(), epoch());
    // The other nodes notice the outage 90 s later than this one, and its end 90 s earlier.
    for second in 0..3_600 {
        let others: &[&str] = if (90..3_000).contains(&second) { &[] } else { &["b", "c"] };
        let now = start + SECOND * second;
        let api_server = if second >= 3_090 { ApiServer::Reachable } else { ApiServer::Unreachable };
        assert!(!node.handle_view(api_server, &view(others), now), "after {second} s");
    }
    assert!(!node.is_active());
}

#[test]
fn the_node_itself_and_dead_members_are_not_successors() {
    let (mut node, start) = (StepDown::default(), epoch());
    let mut no_successor = view(&["a", "b", "c"]);
    for other in ["b", "c"] {
        no_successor.members.get_mut(other).unwrap().liveness = Liveness::Dead;
    }
    node.handle_view(ApiServer::Unreachable, &no_successor, start);
    assert!(!node.handle_view(ApiServer::Unreachable, &no_successor, start + STEP_DOWN_TIMEOUT * 2));
}

#[test]
fn a_member_that_can_take_no_address_is_not_a_successor() {
    let excluded = Node { labels: [(EXCLUDE_LABEL, "")].into_iter().collect(), ..Node::default() };
    for (node, ignored, steps_down) in
        [(None, false, false), (Some(excluded.clone()), false, false), (Some(excluded), true, true)]
    {
        let (mut step_down, mut view) = (StepDown::default(), view(&["b"]));
        view.nodes.remove("b");
        view.nodes.extend(node.map(|node| ("b".into(), node)));
        Arc::make_mut(&mut view.configuration).settings.ignore_exclude_label = ignored;
        step_down.handle_view(ApiServer::Unreachable, &view, epoch());
        assert_eq!(step_down.handle_view(ApiServer::Unreachable, &view, epoch() + STEP_DOWN_TIMEOUT * 2), steps_down);
    }
}

#[test]
fn a_node_that_starts_cut_off_steps_down_while_another_is_connected() {
    let (mut node, start) = (StepDown::default(), epoch());
    assert!(!node.handle_view(ApiServer::NeverReached, &view(&[]), start), "the API server is down");
    assert!(node.handle_view(ApiServer::NeverReached, &view(&["b"]), start + SECOND));
    assert!(node.is_active());
    assert!(node.handle_view(ApiServer::NeverReached, &view(&[]), start + SECOND * 2));
    assert!(!node.is_active(), "the API server itself is down");
}

#[test]
fn repeated_outages_double_the_hold_down() {
    let (mut node, mut now) = stepped_down();
    let waits: Vec<Duration> = (0..3)
        .map(|_| {
            node.handle_view(ApiServer::Reachable, &view(&["b"]), now);
            let free = node.poll_timeout().unwrap();
            let wait = free - now;
            node.handle_view(ApiServer::Reachable, &view(&["b"]), free);
            node.handle_view(ApiServer::Unreachable, &view(&["b"]), free);
            now = free + STEP_DOWN_TIMEOUT;
            assert!(node.handle_view(ApiServer::Unreachable, &view(&["b"]), now));
            wait
        })
        .collect();
    assert!(waits.is_sorted_by(|one, next| *next >= *one * 2), "{waits:?}");
}
