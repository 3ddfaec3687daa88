//! Writes the stack as YAML for a person to review and commit.

use serde::ser::{Serialize, Serializer};
use serde_json::Value;

/// These keys come first in a map, in this order. The others follow alphabetically.
const KEY_ORDER: [&str; 18] = [
    "apiVersion",
    "kind",
    "metadata",
    "name",
    "profile",
    "loadBalancerClass",
    "pools",
    "l2Advertisements",
    "bgpPeers",
    "bgpAdvertisements",
    "addresses",
    "ipAddressPools",
    "peerAddress",
    "interface",
    "defaultGateway",
    "peerASN",
    "myASN",
    "matchLabels",
];

pub(crate) fn yaml(stack: &Value) -> anyhow::Result<String> {
    // A folded string could split a `${VAR}`.
    let options = serde_yaml::ser_options! { prefer_block_scalars: false, compact_list_indent: false };
    Ok(serde_yaml::to_string_with_options(&Ordered(stack), options)?)
}

struct Ordered<'a>(&'a Value);

impl Serialize for Ordered<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            Value::Object(map) => {
                let mut entries: Vec<_> = map.iter().map(|(key, value)| (key, Ordered(value))).collect();
                entries.sort_by_key(|(key, _)| KEY_ORDER.iter().position(|first| first == key).unwrap_or(usize::MAX));
                serializer.collect_map(entries)
            }
            Value::Array(items) => serializer.collect_seq(items.iter().map(Ordered)),
            // Variables stay without quotes, so that they can become numbers.
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => self.0.serialize(serializer),
        }
    }
}
