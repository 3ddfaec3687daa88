use std::sync::Arc;

use super::*;
use crate::view::{KubeProxy, Member, NodeFault};

#[test]
fn worst_fact_about_a_node_decides_its_rank() {
    fn member(view: &mut View) -> &mut Member {
        view.members.entry("b".into()).or_insert_with(|| Member::alive(MemberRecord::default()))
    }
    type Change = fn(&mut View);
    let steps: [(Change, Rank); 11] = [
        (|_| {}, Rank::Dead(Death::NoSpeaker)),
        (|view| _ = member(view), Rank::Serving),
        (|view| member(view).availability = Availability::HoldDown, Rank::HoldDown),
        (|view| member(view).availability = Availability::Draining, Rank::Draining),
        (|view| view.nodes.entry("b".into()).or_default().network_unavailable = true, Rank::Broken(Cause::Network)),
        (|view| view.nodes.entry("b".into()).or_default().network_unavailable = false, Rank::Draining),
        (
            |view| Arc::make_mut(member(view).record.as_mut().unwrap()).fault = Some(NodeFault::Booting),
            Rank::Broken(Cause::Network),
        ),
        (
            |view| Arc::make_mut(member(view).record.as_mut().unwrap()).kube_proxy = KubeProxy::Unhealthy,
            Rank::Broken(Cause::ServiceProxy),
        ),
        (
            |view| view.taken_out = Arc::new([("b".into(), resolved::OwnPods::Failing)].into()),
            Rank::Broken(Cause::NotForwarding),
        ),
        (|view| member(view).liveness = Liveness::Lost, Rank::Dead(Death::Lost)),
        (|view| member(view).liveness = Liveness::Dead, Rank::Dead(Death::Down)),
    ];
    let mut view = View::default();
    for (change, rank) in steps {
        change(&mut view);
        assert_eq!(view.node_state(&"b".into()).rank, rank);
    }
}
