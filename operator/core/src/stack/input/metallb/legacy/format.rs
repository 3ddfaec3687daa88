//! Refuses the documents that MetalLB refuses, for the operator and for `lbstack convert`.
//!
//! A misspelt or misshapen entry would otherwise look like a deletion, and change the routes.

use super::name_of;
use crate::json::items;
use redaction::cause;
use serde_json::Value;
use std::collections::BTreeSet;

/// What is wrong with a document.
#[derive(Debug)]
pub struct Refusal {
    /// The path of the field. A typo can turn a password into a key, so messages show only its position.
    pub path: String,
    /// The cause and the fix.
    pub why: String,
}

/// The keys of a map.
struct Shape {
    /// The keys whose values the validation of each entry checks, separated by spaces.
    plain: &'static str,
    /// The keys that hold a map with any keys.
    maps: &'static [&'static str],
    /// The keys that hold a list of maps.
    lists: &'static [(&'static str, Self)],
}

const fn plain(keys: &'static str) -> Shape {
    Shape { plain: keys, maps: &[], lists: &[] }
}

const SELECTOR: Shape =
    Shape { plain: "", maps: &["match-labels"], lists: &[("match-expressions", plain("key operator values"))] };
const PEER: Shape = Shape {
    lists: &[("node-selectors", SELECTOR)],
    ..plain(
        "bfd-profile ebgp-multihop hold-time keepalive-time my-asn password peer-address peer-asn peer-port router-id \
         source-address",
    )
};
const POOL: Shape = Shape {
    lists: &[("bgp-advertisements", plain("aggregation-length aggregation-length-v6 communities localpref"))],
    ..plain("addresses auto-assign avoid-buggy-ips name protocol")
};
const BFD_PROFILE: Shape =
    plain("detect-multiplier echo-interval echo-mode minimum-ttl name passive-mode receive-interval transmit-interval");
const DOCUMENT: Shape = Shape {
    plain: "",
    maps: &["bgp-communities"],
    lists: &[("address-pools", POOL), ("peers", PEER), ("bfd-profiles", BFD_PROFILE)],
};

/// Checks the keys, the nesting, the names and the protocols of a document.
///
/// # Errors
/// The first thing for which MetalLB 0.12 would refuse it.
pub fn check(document: &Value) -> Result<(), Refusal> {
    if !document.is_null() {
        DOCUMENT.check(document, "")?;
    }
    check_names(document, "address-pools")?;
    check_names(document, "bfd-profiles")?;

    for (index, pool) in items(&document["address-pools"]).enumerate() {
        let path = |key| format!("address-pools[{index}].{key}");
        match pool["protocol"].as_str() {
            Some("layer2") if items(&pool["bgp-advertisements"]).next().is_some() => {
                return refuse(path("bgp-advertisements"), "a layer2 pool has no bgp-advertisements; remove them");
            }
            Some("layer2" | "bgp") => {}
            Some(_) | None => return refuse(path("protocol"), "protocol is missing or unknown; write layer2 or bgp"),
        }
    }
    Ok(())
}

impl Shape {
    fn check(&self, value: &Value, path: &str) -> Result<(), Refusal> {
        let lists = self.lists.iter().map(|(key, _)| *key);
        let known = Vec::from_iter(lists.chain(self.maps.iter().copied()).chain(self.plain.split_whitespace()));
        let Some(fields) = value.as_object() else {
            return refuse(path.to_owned(), &format!("must be a map with the keys {}", known.join(", ")));
        };

        for (key, value) in fields {
            let path = if path.is_empty() { key.clone() } else { format!("{path}.{key}") };
            if !known.contains(&key.as_str()) {
                let fix = cause::fix_of_key(key, &known);
                return refuse(path, &format!("unknown field, or a wrong indentation; {fix}"));
            }
            if value.is_null() {
                continue;
            }

            if self.maps.contains(&key.as_str()) && !value.is_object() {
                return refuse(path, &format!("{key} must be a map; check the indentation"));
            }
            if let Some((_, shape)) = self.lists.iter().find(|(list, _)| list == key) {
                let Some(entries) = value.as_array() else {
                    return refuse(path, &format!("{key} must be a list; begin each entry with a dash"));
                };
                for (index, entry) in entries.iter().enumerate() {
                    shape.check(entry, &format!("{path}[{index}]"))?;
                }
            }
        }
        Ok(())
    }
}

fn check_names(document: &Value, section: &str) -> Result<(), Refusal> {
    let mut names = BTreeSet::new();
    for (index, entry) in items(&document[section]).enumerate() {
        let path = format!("{section}[{index}].name");
        match name_of(entry) {
            None => return refuse(path, &format!("an entry of {section} has no name; give it one")),
            Some(name) if names.contains(&name) => {
                return refuse(path, &format!("an earlier entry of {section} has this name too; rename one of them"));
            }
            Some(name) => names.insert(name),
        };
    }
    Ok(())
}

fn refuse(path: String, why: &str) -> Result<(), Refusal> {
    Err(Refusal { path, why: why.to_owned() })
}
