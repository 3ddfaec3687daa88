//! The conditions of a Service. The API server does not validate them, so any field may be missing or out of range.

use crds::condition::ConditionType;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use serde::{Deserialize, Deserializer};

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Unchecked {
    r#type: String,
    status: String,
    reason: String,
    message: String,
    observed_generation: Option<i64>,
    last_transition_time: Option<String>,
}

/// Reads lbstack's conditions and skips all others. A time that cannot be read becomes the Unix epoch.
pub(super) fn ours<'de, D: Deserializer<'de>>(conditions: D) -> Result<Vec<Condition>, D::Error> {
    let types = [ConditionType::ServiceAllocated, ConditionType::ServiceAnnounced, ConditionType::ServiceReachable]
        .map(ConditionType::as_str);
    let all = Vec::<Unchecked>::deserialize(conditions)?;
    let ours = all.into_iter().filter(|read| types.contains(&read.r#type.as_str())).map(|read| Condition {
        type_: read.r#type,
        status: read.status,
        reason: read.reason,
        message: read.message,
        observed_generation: read.observed_generation,
        last_transition_time: Time(read.last_transition_time.and_then(|time| time.parse().ok()).unwrap_or_default()),
    });
    Ok(ours.collect())
}
