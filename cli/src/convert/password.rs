//! TCP MD5 passwords of peers. Secrets are never read: only the user can put one into lbstack's namespace.

use serde_json::{Value, json};

use super::source::Field;
use crate::cluster::installation::DEFAULT_NAMESPACE;
use crate::repository::passwords::how_to_create;

/// Copies a password or its ciphertext into `peer`. [`Draft::finish`](super::Draft::finish) replaces it by a Secret's name.
pub(super) fn copy(password: &Field<'_>, peer: &mut Value) {
    peer["password"] = if password.is_encrypted() { password.take() } else { password.exact_text().into() };
}

/// Copies the name of a password's Secret into `peer`.
pub(super) fn copy_secret(name: &Field<'_>, peer: &mut Value) {
    let Some(text) = name.text() else { return };
    if !peer["password"].is_null() {
        name.warn("the peer also has a password of its own, which is left out; check which one the router has");
    }
    name.warn(&how_to_create(&text, DEFAULT_NAMESPACE));
    peer["passwordSecret"] = json!({"name": text});
}
