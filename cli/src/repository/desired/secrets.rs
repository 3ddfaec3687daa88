//! Stands in for the passwords that cannot be read: those that SOPS has encrypted, and those outside the repository.
//!
//! An encrypted password becomes its digest, which has a valid length and changes whenever the ciphertext does.

use gitops::yaml::{Document, field};
use k8s_openapi::ByteString;
use operator_core::digest::digest_of;
use serde_json::{Value, json};

const TYPE: &str = "kubernetes.io/basic-auth";

/// A password Secret as the API server stores it. `source` is its manifest, if the repository has one.
pub(super) fn stored(name: &str, source: Option<&Document>) -> Value {
    let encode = |text: &str| json!(ByteString(text.into()));
    let (type_, password) = match source.map(|source| (&source.value, source.is_encrypted())) {
        None => (json!(TYPE), encode("unknown")),
        Some((secret, true)) => (json!(TYPE), encode(&digest_of(&json!([secret["data"], secret["stringData"]])))),
        Some((secret, false)) => {
            let password = secret["stringData"]["password"].as_str().map(encode);
            (secret["type"].clone(), password.unwrap_or_else(|| secret["data"]["password"].clone()))
        }
    };
    json!({"kind": "Secret", "metadata": {"name": name}, "type": type_, "data": {"password": password}})
}

/// Replaces the encrypted passwords, and returns the other encrypted fields.
pub(super) fn replace_encrypted(object: &mut Value) -> Vec<String> {
    let mut others = Vec::new();
    field::for_each_string(object, "", &mut |path, value| {
        let is_encrypted = value.as_str().is_some_and(|text| text.starts_with("ENC["));
        if is_encrypted && path.ends_with(".password") {
            *value = digest_of(value).into();
        } else if is_encrypted {
            others.push(path.to_owned());
        }
    });
    others
}
