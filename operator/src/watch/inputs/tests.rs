use super::*;

use crate::leader::Fence;
use crate::stub;
use operator_core::stack::object::Kind;
use std::time::Duration;
use tokio::time::sleep;

/// An object that the API server accepts, and that the client library's types would refuse.
fn unreadable() -> Value {
    let metadata = json!({"name": "odd", "namespace": "lb", "managedFields": [{"time": "10000-01-01T00:00:00Z"}]});
    let status = json!({"conditions": [{"type": "Foreign", "lastTransitionTime": null}], "bgp": {"sessions": [7]}});
    let nested = (0..200).fold(json!({}), |inner, _| json!({"nodeAffinity": inner}));
    json!({"metadata": metadata, "spec": {"addresses": 7, "speakers": {"affinity": nested}}, "status": status})
}

#[tokio::test(start_paused = true)]
async fn unreadable_objects_fail_no_list() {
    let client = stub::quiet_client(|_, _, _| stub::list(&[unreadable()]));
    let (context, stores) = (stub::context(client.clone(), Fence::new()), Stores::default());
    let (mut watches, mut inputs) = Watches::start(&context);
    let wanted =
        [Watched::Stacks, Watched::Definitions, Watched::Objects(Kind::Service), Watched::Objects(Kind::IPAddressPool)];
    wanted.into_iter().for_each(|watched| watches.add(watched));
    tokio::select! {
        never = stores.clone().run(client, "lb".to_owned()) => never,
        () = sleep(Duration::from_secs(1)) => {}
    }

    let (mut listed, mut services) = (BTreeMap::new(), 0);
    while let Ok(input) = inputs.try_recv() {
        if let Input::Watched(watched, WatchEvent::Listed(all)) = &input {
            listed.insert(*watched, all.len());
        }
        services += usize::from(matches!(input, Input::Service(ListEvent::Applied(_))));
    }
    assert_eq!((listed, services), (wanted.map(|watched| (watched, 1)).into(), 1));
    assert_eq!(stores.nodes.snapshots().next().await.unwrap().len(), 1);
    assert_eq!(stores.speakers.snapshots().next().await.unwrap().len(), 1);
}
