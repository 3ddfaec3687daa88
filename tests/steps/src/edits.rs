//! The commits of [`Operation::Commit`](crate::Operation::Commit) and [`Operation::Mistake`](crate::Operation::Mistake).

use std::fmt;
use std::time::Duration;

use serde_json::{Value, json};

/// The numbers below this select a [`common_mistake`]. The lab generates further ones from the stack's schema.
pub const COMMON_MISTAKES: u16 = 5;
/// How long a mistake stays in git. A stopped rollout shows within this time.
pub const UNNOTICED: Duration = Duration::from_secs(15);

/// A new value for one field of a stack.
#[derive(Debug)]
pub struct Edit {
    object: &'static str,
    field: &'static str,
    value: Value,
}

impl Edit {
    pub(crate) fn is_of_speakers(&self) -> bool {
        self.object == "/spec/speakers"
    }

    /// The edited stack. A stack without the edited object stays as it is.
    pub fn apply(&self, stack: &Value) -> Value {
        let mut edited = stack.clone();
        if let Some(object) = edited.pointer_mut(self.object) {
            object[self.field] = self.value.clone();
        }
        edited
    }
}

impl fmt::Display for Edit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{} = {}", self.object, self.field, self.value)
    }
}

/// By turns, an edit resets every session, replaces every route, or replaces every speaker.
pub fn correct(number: u16) -> Edit {
    let (object, field, value) = match number % 3 {
        0 => ("/spec/bgpPeers/0", "holdTime", json!(format!("{}s", 30 + number % 1000))),
        1 => ("/spec/bgpAdvertisements/0", "communities", json!([format!("64500:{number}")])),
        _ => ("/spec/speakers", "tolerations", json!([{"key": format!("taint-{number}"), "operator": "Exists"}])),
    };
    Edit { object, field, value }
}

/// An edit that would cut clients off.
pub fn common_mistake(number: u16) -> Option<Edit> {
    let no_node = json!([{"matchLabels": {"rack": "none"}}]);
    let (object, field, value) = match number {
        0 => ("/spec/bgpPeers/0", "peerASN", json!(64599)),
        1 => ("/spec/bgpPeers/0", "peerAddress", json!("192.168.33.9")),
        2 => ("/spec/bgpAdvertisements/0", "nodeSelectors", no_node),
        3 => ("/spec/l2Advertisements/0", "nodeSelectors", no_node),
        4 => ("/spec/l2Advertisements/0", "interfaces", json!(["eht0"])),
        COMMON_MISTAKES.. => return None,
    };
    Some(Edit { object, field, value })
}
