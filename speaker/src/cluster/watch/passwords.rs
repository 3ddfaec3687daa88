//! Watches the one Secret in which the operator collects the peers' TCP MD5 passwords.
//!
//! Passwords bypass the snapshot, because the snapshot is written to disk.

use std::collections::BTreeMap;
use std::fmt;
use std::future::ready;

use crds::names::object::BGP_PASSWORDS;
use futures::StreamExt;
use futures::stream::BoxStream;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::runtime::watcher::Event;
use kube::{Api, Client, Resource};
use ring::hmac;
use serde::Deserialize;
use speaker_core::bgp::Password;

use super::{config, events};
use crate::cluster::object::lean;

/// Passwords by peer name.
pub(crate) type Passwords = BTreeMap<String, Password>;

/// All passwords after each change, or why the watch failed. Dropping the stream ends the watch.
pub(crate) type Updates = BoxStream<'static, Result<Passwords, String>>;

#[derive(Clone, Deserialize, Resource)]
#[resource(inherit = Secret)]
struct SecretObject {
    #[serde(deserialize_with = "lean")]
    metadata: ObjectMeta,
    #[serde(default)]
    data: BTreeMap<String, ByteString>,
}

impl fmt::Debug for SecretObject {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("SecretObject").finish_non_exhaustive()
    }
}

impl SecretObject {
    /// An empty value is left out: to the kernel, it would mean a connection without MD5.
    ///
    /// The digests are keyed with the Secret's UID: it is random, both speakers of a rollout have it, and the API server
    /// shows it only to those who may read the passwords anyway.
    fn passwords(self) -> Passwords {
        let key = hmac::Key::new(hmac::HMAC_SHA256, self.metadata.uid.unwrap_or_default().as_bytes());
        let set = self.data.into_iter().filter(|(_, value)| !value.0.is_empty());
        let digested = set.map(|(peer, value)| {
            // The name hides that two peers have the same password.
            let tag = hmac::sign(&key, &[peer.as_bytes(), b" ", &value.0].concat());
            let digest = std::array::from_fn(|index| tag.as_ref()[index]);
            (peer, Password::new(value.0).with_digest(digest))
        });
        digested.collect()
    }
}

/// Starts a watch. RBAC allows it only with the field selector on the Secret's name.
pub(crate) fn watch(client: Client, namespace: &str) -> Updates {
    let config = config().fields(&format!("metadata.name={BGP_PASSWORDS}"));
    let mut listed = Passwords::new();
    let events = events::<SecretObject>(Api::namespaced(client, namespace), config);
    let updates = events.filter_map(move |event| {
        ready(match event {
            Ok(Event::Init) => {
                listed.clear();
                None
            }
            Ok(Event::InitApply(secret)) => {
                listed = secret.passwords();
                None
            }
            Ok(Event::InitDone) => Some(Ok(std::mem::take(&mut listed))),
            Ok(Event::Apply(secret)) => Some(Ok(secret.passwords())),
            Ok(Event::Delete(_)) => Some(Ok(Passwords::new())),
            Err(error) => Some(Err(api_client::error::chain(&error))),
        })
    });
    updates.boxed()
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use speaker_core::bgp::{Peer, PeerConfig, RouteTable, Session};

    use super::*;
    use crate::cluster::observe;
    use crate::testing::{PREVIOUS_RELEASE, fixture};

    #[test]
    fn digest_depends_on_the_uid_of_the_secret_and_on_the_password() {
        let digest = |uid: &str, password: &str| {
            let secret = json!({"metadata": {"uid": uid}, "data": {"tor": ByteString(password.into())}});
            serde_json::from_value::<SecretObject>(secret).unwrap().passwords()["tor"].digest()
        };
        // Releases must agree on it, or a rollout resets the sessions.
        assert_eq!(digest("one", "secret")[..4], [245, 127, 79, 29]);
        assert_ne!(digest("one", "secret"), digest("two", "secret"));
        assert_ne!(digest("one", "secret"), digest("one", "other"));
    }

    #[test]
    fn session_of_the_previous_release_continues_with_its_stored_secret_and_no_other_password() {
        let stored = fixture(PREVIOUS_RELEASE, "configuration.json");
        let accepted = observe::configuration(stored["data"]["configuration.json"].as_str().unwrap()).unwrap();
        let continues = |password: Password| {
            let config = PeerConfig { password: Some(password), ..accepted.facts.peers[0].config.clone() };
            let snapshot = fixture(PREVIOUS_RELEASE, "handover-bgp.json")["bgpSessions"][0]["connection"].take();
            let (peer, snapshot) = (
                Peer { stage: Default::default(), config, routes: RouteTable::default() },
                serde_json::from_value(snapshot).unwrap(),
            );
            Session::resume(peer, snapshot, 1, std::time::Instant::now()).state()
                == speaker_core::bgp::State::Established
        };
        let secret: SecretObject = serde_json::from_value(fixture(PREVIOUS_RELEASE, "passwords.json")).unwrap();
        assert!(continues(secret.passwords()["router"].clone()));
        assert!(!continues(Password::new(b"other".to_vec())));
    }
}
