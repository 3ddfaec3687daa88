//! A key is added, used and taken away while speakers talk.

use super::*;

struct Cluster(Vec<Speaker>);

impl Cluster {
    /// Each speaker picks its primary key and sends a datagram to every other.
    fn talk(&mut self) {
        let records: Vec<Vec<KeyId>> = self.0.iter().map(|speaker| speaker.keyring.ids().collect()).collect();
        for from in 0..self.0.len() {
            self.0[from].keyring.choose(records.iter().map(Vec::as_slice), crate::testing::epoch());
            for to in (0..self.0.len()).filter(|to| *to != from) {
                let session = self.0[to].session();
                let datagram = self.0[from].join_request(session);
                assert_eq!(self.0[to].hears(&datagram), Ok(Kind::Direct), "{from} to {to}");
            }
        }
    }

    fn primary(&self) -> Vec<KeyId> {
        self.0.iter().map(|speaker| speaker.keyring.primary().id()).collect()
    }
}

#[test]
fn key_rotation_loses_no_datagram() {
    let mut cluster = Cluster((1..=3).map(|number| Speaker::start(number, number)).collect());
    let (old, new) = (key(0), key(1));
    cluster.talk();
    // The Secret reaches the nodes one after the other.
    for number in 0..3 {
        assert_eq!(cluster.primary(), [old.id(); 3]);
        cluster.0[number]
            .keyring
            .replace(Keyring::new(vec![old.clone(), new.clone()]).unwrap(), crate::testing::epoch());
        cluster.talk();
    }
    assert_eq!(cluster.primary(), [new.id(); 3]);
    for number in 0..3 {
        cluster.0[number].keyring.replace(Keyring::new(vec![new.clone()]).unwrap(), crate::testing::epoch());
        cluster.talk();
    }
    assert_eq!(cluster.primary(), [new.id(); 3]);
}

#[test]
fn replay_is_rejected_after_a_key_change() {
    let (mut sender, mut receiver) = (Speaker::start(1, 10), Speaker::start(2, 20));
    let datagram = sender.join_request(receiver.session());
    assert_eq!(receiver.hears(&datagram), Ok(Kind::Direct));
    receiver.keyring.replace(Keyring::new(vec![key(0), key(1)]).unwrap(), crate::testing::epoch());
    assert_eq!(receiver.hears(&datagram), Err(DecryptError::Replayed));
}
