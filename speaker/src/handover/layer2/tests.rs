use super::*;
use crate::testing::{PREVIOUS_RELEASE, fixtures};
use std::net::Ipv4Addr;

/// A port that is unique to this test, because abstract socket names are shared by all processes.
fn port(number: u16) -> SocketAddr {
    SocketAddr::new(Ipv4Addr::from(std::process::id()).into(), number)
}

fn history() -> NodeHistory {
    let stored = concat!(
        r#"{"heard":["b","c"],"lives":{"c":{"state":{"Dead":{"is_confirmed":true}},"boot":7,"death":"Down","#,
        r#""failure":["Dead",{"secs":4,"nanos":0}],"pods":["10.0.3.5"],"awaitedFor":null,"reconnectsFor":null}}}"#,
    );
    let history = serde_json::from_str(stored).unwrap();
    assert_eq!(serde_json::to_string(&history).unwrap(), stored);
    history
}

#[tokio::test]
async fn new_speaker_receives_the_state_and_the_old_one_sees_it_exit() {
    let mut listener = Listener::bind(port(1)).unwrap();
    let keys = [7, 8].map(|byte| KeyId([byte; 8]));
    let new_speaker = tokio::spawn(async move { Connection::take_over(port(1), &keys).await });
    let (mut connection, named) = listener.accept().await;
    assert_eq!(named, keys);
    drop(listener);
    let present = HandoverState {
        incarnation: Incarnation(41),
        answered: ["192.0.2.7", "2001:db8::7"].map(|it| it.parse().unwrap()).into(),
        med_counter: MedCounter(3),
        history: history(),
    };
    connection.hand_over(&present).await;
    let Answer::Accepted(state, new_speaker) = new_speaker.await.unwrap() else {
        panic!("the handover was not accepted")
    };
    assert_eq!(state, present);
    let closed = connection.closed();
    tokio::pin!(closed);
    assert!(time::timeout(Duration::from_millis(50), &mut closed).await.is_err(), "the new speaker still runs");
    let _open_for_the_next = Listener::bind(port(1)).unwrap();
    drop(new_speaker);
    closed.await;
}

#[tokio::test]
async fn first_speaker_finds_nobody_to_take_over_from() {
    assert!(matches!(Connection::take_over(port(2), &[]).await, Answer::NoSpeaker));
    let _listener = Listener::bind(port(2)).unwrap();
    assert!(Listener::bind(port(2)).is_err(), "only one speaker listens");
}

#[tokio::test]
async fn silent_connection_blocks_nobody_and_a_refused_speaker_may_retry() {
    let mut listener = Listener::bind(port(3)).unwrap();
    let _silent = socket::connect(&name(port(3))).unwrap();
    // The silent connection has timed out by then.
    time::timeout(TIMEOUT * 2, listener.accept()).await.map(drop).unwrap_err();
    for _ in 0..2 {
        let new_speaker = tokio::spawn(Connection::take_over(port(3), &[]));
        let (connection, _) = listener.accept().await;
        connection.refuse();
        assert!(matches!(new_speaker.await.unwrap(), Answer::Refused));
    }
}

#[tokio::test]
async fn captured_answer_of_the_previous_release_is_read_whole() {
    let answer = std::fs::read(fixtures(PREVIOUS_RELEASE).join("handover-layer2.bin")).unwrap();
    let (mut old, mut new) = UnixStream::pair().unwrap();
    old.write_all(&answer[1..]).await.unwrap();

    // The captured history has no failed node, so only the names that the speaker has heard carry over.
    let expected = HandoverState {
        incarnation: Incarnation(0x6b42_97d2),
        answered: Arc::default(),
        med_counter: MedCounter::default(),
        history: serde_json::from_str(r#"{"heard": ["a", "c"]}"#).unwrap(),
    };
    assert_ne!(expected.history, NodeHistory::default());
    assert_eq!(read_state(&mut new).await.unwrap(), expected);
}
