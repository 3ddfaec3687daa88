//! TCP MD5 passwords of BGP peers.

use crds::bgp_peer::SecretReference;
use crds::names::object::{BGP_PASSWORDS, PASSWORD_REVISION_KEY};
use k8s_openapi::ByteString;
use serde::Deserialize as _;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt;

/// The type that a Secret named by `passwordSecret` must have, as in MetalLB.
pub const SECRET_TYPE: &str = "kubernetes.io/basic-auth";
/// The key of that Secret that holds the password.
pub const SECRET_KEY: &str = "password";
/// The longest password that Linux accepts, in bytes (`TCP_MD5SIG_MAXKEYLEN`).
pub(crate) const MAX_LENGTH: usize = 80;

/// Passwords, by the name of a peer or of a Secret.
pub type Passwords = BTreeMap<String, Password>;

/// A password. It has no `Display` or `Serialize`, and `Debug` hides it.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Password(Vec<u8>);

impl Password {
    /// Decodes a value of a Secret's `data`.
    #[must_use]
    pub fn decode(data: &Value) -> Option<Self> {
        ByteString::deserialize(data).ok().map(|bytes| Self(bytes.0))
    }

    /// Encodes the password as a value of a Secret's `data`.
    pub(crate) fn encode(&self) -> Value {
        json!(ByteString(self.0.clone()))
    }

    /// Why the router probably has another password, with the fix.
    #[must_use]
    pub fn warning(&self) -> Option<&'static str> {
        let space = self.0.ends_with(b" ").then_some("ends in a space, which the router's probably lacks; remove it");
        resolved::Password::new(&*self.0).ends_in_line_break().then_some(resolved::Password::LINE_BREAK).or(space)
    }

    /// Whether a TCP socket accepts the password.
    pub(crate) fn is_usable(&self) -> bool {
        (1..=MAX_LENGTH).contains(&self.0.len())
    }
}

impl From<&str> for Password {
    fn from(text: &str) -> Self {
        Self(text.as_bytes().to_vec())
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("<password>")
    }
}

/// Reads the Secrets that peers may name, by name. A Secret without the key gives an empty password.
#[must_use]
pub fn of_secrets<'a>(secrets: impl IntoIterator<Item = &'a Value>) -> Passwords {
    let read = |secret: &Value| {
        let name = secret["metadata"]["name"].as_str()?.to_owned();
        Some((name, Password::decode(&secret["data"][SECRET_KEY]).unwrap_or_default()))
    };
    secrets.into_iter().filter(|secret| secret["type"] == SECRET_TYPE).filter_map(read).collect()
}

/// Reads the Secret in which the operator collects the passwords, by peer name.
#[must_use]
pub fn of_collected(secret: Option<&Value>) -> Passwords {
    let entries = secret.and_then(|secret| secret["data"].as_object()).into_iter().flatten();
    entries.filter_map(|(peer, data)| Some((peer.clone(), Password::decode(data)?))).collect()
}

/// The revision of the `wanted` passwords, given the content of that Secret and the revision of the active
/// configuration. The Secret is written first, so it is ahead if the previous operator stopped in between.
#[must_use]
pub fn revision(collected: &Passwords, active: u64, wanted: &Passwords) -> u64 {
    let stored = collected.get(PASSWORD_REVISION_KEY).and_then(|it| str::from_utf8(&it.0).ok()?.parse::<u32>().ok());
    active.max(stored.unwrap_or_default().into()) + u64::from(changed(collected, wanted).next().is_some())
}

/// The peers that have a password, and get another.
pub fn changed<'a>(collected: &Passwords, wanted: &'a Passwords) -> impl Iterator<Item = &'a String> {
    wanted.iter().filter(|(peer, new)| collected.get(*peer).is_some_and(|old| old != *new)).map(|(peer, _)| peer)
}

/// A reference to that Secret.
pub(crate) fn reference() -> SecretReference {
    SecretReference { name: Some(BGP_PASSWORDS.to_owned()), namespace: None }
}
