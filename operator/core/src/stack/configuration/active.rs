//! The number and digest of the active configuration, and the check that its ConfigMap is intact.
//!
//! The number increases by one whenever the content changes. It never decreases, even if the ConfigMap is edited or
//! deleted, because the stack's status records it too.

use crate::address::input::notation::remove_leading_zeros;
use crate::digest::digest_of;
use crds::Configuration;
use crds::configuration::Content;
use crds::names::object;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The state of the ConfigMap.
#[derive(Clone, Debug, PartialEq)]
pub enum Stored {
    /// There is no ConfigMap.
    Absent,
    /// Its digest matches its content.
    Intact(Box<Configuration>),
    /// It was edited. The variant holds the number, or 0 if that is unreadable.
    Damaged(u64),
}

impl Stored {
    /// Reads the ConfigMap.
    #[must_use]
    pub fn read(config_map: Option<&Value>) -> Self {
        let Some(config_map) = config_map else { return Self::Absent };
        let text = config_map["data"][object::CONFIGURATION_KEY].as_str().unwrap_or_default();
        match serde_json::from_str::<Configuration>(text) {
            Ok(mut read) if written_digest(text).as_deref() == Some(&read.digest) => {
                // 0.1.0 stored a CIDR as it was written.
                read.content.pools.iter_mut().for_each(|pool| drop(remove_leading_zeros(&mut pool.spec)));
                read_below_start(config_map, &mut read.content);
                let sources = config_map["data"][object::METALLB_KEY].as_str();
                read.content.metallb = sources.map(|text| serde_json::from_str(text).unwrap_or_default());
                Self::Intact(Box::new(read))
            }
            Ok(read) => Self::Damaged(read.number),
            Err(_) => Self::Damaged(written_number(text).unwrap_or_default()),
        }
    }

    /// The configuration, if it is intact.
    #[must_use]
    pub fn intact(self) -> Option<Configuration> {
        if let Self::Intact(configuration) = self { Some(*configuration) } else { None }
    }

    /// The number that the next configuration must exceed.
    #[must_use]
    pub fn number(&self) -> u64 {
        match self {
            Self::Absent => 0,
            Self::Intact(configuration) => configuration.number,
            Self::Damaged(number) => *number,
        }
    }
}

/// The digest of `content`.
#[must_use]
pub fn digest(content: &Content) -> String {
    // This cannot fail, because the type has only string keys.
    digest_of(&serde_json::to_value(content).unwrap_or_default())
}

/// The bytes that `content` takes in its ConfigMap, without its number and digest.
pub(crate) fn stored_bytes(content: &Content) -> usize {
    let json = [serde_json::to_string(content), serde_json::to_string(&content.metallb)];
    json.into_iter().flatten().chain(write_below_start(content)).map(|text| text.len()).sum()
}

/// The value of [`object::BELOW_START_KEY`], or `None` if no pool has a CIDR with host bits.
pub(crate) fn write_below_start(content: &Content) -> Option<String> {
    let pools = content.pools.iter().filter(|pool| !pool.below_start.is_empty());
    let by_pool: BTreeMap<_, _> = pools.map(|pool| (&pool.name, &pool.below_start)).collect();
    (!by_pool.is_empty()).then(|| json!(by_pool).to_string())
}

fn read_below_start(config_map: &Value, content: &mut Content) {
    let text = config_map["data"][object::BELOW_START_KEY].as_str().unwrap_or_default();
    let mut by_pool: BTreeMap<String, Vec<String>> = serde_json::from_str(text).unwrap_or_default();
    for pool in &mut content.pools {
        pool.below_start = by_pool.remove(&pool.name).unwrap_or_default();
    }
}

/// The configuration for `content`. It keeps the present number if the digest is unchanged.
#[must_use]
pub fn next(present: Option<&Configuration>, least_number: u64, content: Content) -> Configuration {
    let digest = digest(&content);
    match present {
        Some(present) if present.digest == digest => Configuration { number: present.number, digest, content },
        Some(present) => Configuration { number: present.number.max(least_number) + 1, digest, content },
        None => Configuration { number: least_number + 1, digest, content },
    }
}

/// The digest of the stored JSON without `number` and `digest`. It covers fields that this release does not know.
fn written_digest(text: &str) -> Option<String> {
    let mut value: Value = serde_json::from_str(text).ok()?;
    let fields = value.as_object_mut()?;
    fields.remove("number");
    fields.remove("digest");
    Some(digest_of(&value))
}

fn written_number(text: &str) -> Option<u64> {
    let tail = text.split_once("\"number\"")?.1.trim_start().strip_prefix(':')?.trim_start();
    let end = tail.find(|c: char| !c.is_ascii_digit()).unwrap_or(tail.len());
    tail[..end].parse().ok()
}

#[cfg(test)]
mod tests;
