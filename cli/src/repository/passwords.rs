//! Keeps BGP passwords out of a stack that a command prints or writes. The user puts each one into a Secret.

use std::collections::BTreeSet;

use gitops::yaml::field::items;
use operator_core::stack::input::password::{SECRET_KEY, SECRET_TYPE};
use serde_json::{Value, json};

use crate::output::list;

/// The name of a new Secret, which is followed by the peer's AS number. It depends on no password.
const SECRET_PREFIX: &str = "bgp-password";

/// A Secret for the peers that have one password.
struct Secret {
    name: String,
    password: Value,
    peers: Vec<String>,
}

/// Replaces each peer's `password` by a `passwordSecret`, and returns how to create each Secret.
///
/// Ciphertext and a `${VAR}` count as passwords too, because Flux would put their values into the stack.
pub(crate) fn move_to_secrets(spec: &mut Value, namespace: &str) -> Vec<String> {
    let named = items(&spec["bgpPeers"]).filter_map(|peer| peer["passwordSecret"]["name"].as_str());
    let mut taken: BTreeSet<_> = named.map(str::to_owned).collect();
    let mut secrets = Vec::<Secret>::new();
    for peer in spec.get_mut("bgpPeers").and_then(Value::as_array_mut).into_iter().flatten() {
        let Some(password) = peer.as_object_mut().and_then(|fields| fields.remove("password")) else { continue };
        let has_secret = peer["passwordSecret"]["name"].as_str().is_some_and(|name| !name.is_empty());
        if password.is_null() || password == "" || has_secret {
            continue;
        }

        let position = secrets.iter().position(|secret| secret.password == password).unwrap_or(secrets.len());
        if position == secrets.len() {
            secrets.push(Secret { name: new_name(peer, &mut taken), password, peers: Vec::new() });
        }
        let secret = &mut secrets[position];
        secret.peers.push(peer["name"].as_str().unwrap_or_default().to_owned());
        peer["passwordSecret"] = json!({"name": secret.name});
    }

    let advice = |Secret { name, peers, .. }: &Secret| {
        let noun = if peers.len() == 1 { "peer" } else { "peers" };
        format!("the password of {noun} {} is left out; {}", list(peers), how_to_create(name, namespace))
    };
    secrets.iter().map(advice).collect()
}

fn new_name(peer: &Value, taken: &mut BTreeSet<String>) -> String {
    let base = peer["peerASN"].as_i64().map_or(SECRET_PREFIX.to_owned(), |asn| format!("{SECRET_PREFIX}-{asn}"));
    let (mut name, mut count) = (base.clone(), 1);
    while !taken.insert(name.clone()) {
        count += 1;
        name = format!("{base}-{count}");
    }
    name
}

/// The command reads the password from the terminal, so that neither the shell's history nor a list of processes has it.
pub(crate) fn how_to_create(name: &str, namespace: &str) -> String {
    // The name may come from the input, and the user pastes the command into a shell.
    let is_plain = name.chars().all(|letter| letter.is_ascii_alphanumeric() || ".-".contains(letter));
    let argument = if is_plain { name } else { "NAME" };
    format!(
        "create Secret {name} with this command, and type the password: IFS= read -rs PASSWORD && printf %s \"$PASSWORD\" | \
         kubectl create secret generic {argument} -n {namespace} --type {SECRET_TYPE} --from-file {SECRET_KEY}=/dev/stdin"
    )
}

/// The first word of a key. Without a space after its colon, `password:secret` is one key.
pub(crate) fn first_word(key: &str) -> &str {
    key.split([':', '=', ' ']).next().unwrap_or_default()
}
