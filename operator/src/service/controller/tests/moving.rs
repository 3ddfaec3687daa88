//! Tests for Services that move to another address or are recreated.

use super::*;

/// A Service with the first address, which node-b announces.
async fn announced() -> World {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    world.sync();
    world.run().await;
    world.speak("node-b", &["192.0.2.0"]);
    world.run().await;
    world
}

fn is_announced(world: &World) -> (String, String) {
    let server = world.server();
    let conditions = server.services["a"]["status"]["conditions"].as_array().unwrap();
    let condition = conditions.iter().find(|condition| condition["type"] == "lbstack.dev/Announced").unwrap();
    let text = |field: &str| condition[field].as_str().unwrap().to_owned();
    (text("status"), text("reason"))
}

#[tokio::test(start_paused = true)]
async fn a_moved_service_is_not_announced_until_a_speaker_reports_it() {
    let mut world = announced().await;
    assert_eq!(is_announced(&world), ("True".into(), "Announced".into()));
    world.server().patches.clear();
    world.server().edit("a", |service| service["spec"]["loadBalancerIP"] = "192.0.2.5".into());
    world.see_service("a");
    world.run().await;
    assert_eq!(world.addresses("a"), ["192.0.2.5"]);
    assert_eq!(is_announced(&world), ("False".into(), "NotYetAnnounced".into()));
    assert_eq!(world.writes(), ["a"]);
}

#[tokio::test(start_paused = true)]
async fn deleted_service_gets_only_one_write() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    world.sync();
    world.server().services.remove("a");
    timeout(Duration::from_secs(60), world.run()).await.expect("no write is in flight");
    assert_eq!(world.server().missed, 1);
}

#[tokio::test(start_paused = true)]
async fn a_late_deletion_event_does_not_affect_the_recreated_service() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    let former = world.view("a");
    world.sync();
    // The Service is recreated before our write arrives, so the conflict reveals it before the watch does.
    world.create("a", "");
    world.server().edit("a", |service| service["metadata"]["uid"] = "successor".into());
    world.run().await;
    assert_eq!(world.addresses("a"), ["192.0.2.0"]);
    world.controller.handle_event(WatchEvent::Service(Box::new(Event::Delete(former.clone()))));
    world.controller.handle_event(WatchEvent::Service(Box::new(Event::Apply(former))));
    world.create("b", "");
    world.see_service("b");
    world.run().await;
    assert_eq!(world.addresses("b"), ["192.0.2.1"]);
    assert_eq!(world.controller.records[&world.view("a").key()].uid, "successor");
}

#[tokio::test(start_paused = true)]
async fn a_shared_address_that_a_speaker_reports_in_an_address_group_is_announced() {
    let mut world = World::start(Fence::held_for_tests());
    for (name, port) in [("a", 80), ("partner", 443)] {
        world.create(name, "");
        world.server().edit(name, |service| {
            service["metadata"]["annotations"] = json!({"lbstack.dev/allow-shared-ip": "k"});
            service["spec"]["ports"] = json!([{"port": port, "protocol": "TCP"}]);
        });
    }
    world.create("b", "");
    world.sync();
    world.run().await;
    assert_eq!(
        (world.addresses("partner"), world.addresses("b")),
        (vec!["192.0.2.0".into()], vec!["192.0.2.1".into()])
    );
    // The list has no room for the first.
    world.speak_cut("node-b", &["192.0.2.1"], &["192.0.2.0"]);
    world.run().await;
    assert_eq!(is_announced(&world), ("True".into(), "Announced".into()));
}
