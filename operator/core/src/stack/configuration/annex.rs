//! What the configuration's ConfigMap stores beside the configuration, so that the next leader continues from there.
//!
//! None of it is part of the digest. Each part has its own key, and a missing or malformed one counts as empty.

use super::guard::HeldChange;
use crds::configuration::Turns;
use crds::names::object::{HELD_KEY, SPEAKERS_KEY, TURNS_KEY};
use crds::stack::SpeakersSpec;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The state beside a configuration.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Annex {
    /// The turns of a staged rollout.
    pub turns: Turns,
    /// The change that the guard holds back.
    pub held: Option<HeldChange>,
    /// The speakers that belong to the configuration.
    pub speakers: Option<AcceptedSpeakers>,
}

/// The speakers of the stack that was last accepted. They keep running while a later version is held or invalid.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AcceptedSpeakers {
    /// The UID of that stack. An uninstall leaves the ConfigMap behind, and the next stack must not inherit speakers.
    pub stack: String,
    /// Their settings.
    pub settings: SpeakersSpec,
}

impl Annex {
    /// Reads the ConfigMap.
    #[must_use]
    pub fn read(config_map: Option<&Value>) -> Self {
        let text = |key: &str| config_map.and_then(|stored| stored["data"][key].as_str());
        Self {
            turns: Turns::read(text(TURNS_KEY)),
            held: text(HELD_KEY).and_then(|text| serde_json::from_str(text).ok()),
            speakers: text(SPEAKERS_KEY).and_then(|text| serde_json::from_str(text).ok()),
        }
    }

    /// Adds the keys to the ConfigMap's `data`.
    pub(crate) fn write(&self, data: &mut Value) {
        if !self.turns.nodes.is_empty() {
            data[TURNS_KEY] = json!(self.turns).to_string().into();
        }
        if let Some(held) = &self.held {
            data[HELD_KEY] = json!(held).to_string().into();
        }
        if let Some(speakers) = &self.speakers {
            data[SPEAKERS_KEY] = json!(speakers).to_string().into();
        }
    }
}
