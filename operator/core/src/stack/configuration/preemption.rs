//! Keeps the preference for pods from the speakers of release 0.8.0 during an upgrade.
//!
//! Such a speaker does not record itself as the owner of the addresses that it took while preemption was on. With the
//! preference, it would stop reporting them, and its replacement would move them to their pods and break open connections.

use crate::cluster::SpeakerSummary;
use crate::stack::rollout::Participant;
use crds::configuration::Content;
use std::collections::BTreeMap;

/// Leaves new preferences out of `wanted` until every live speaker is of this release.
pub fn defer_preferences(
    wanted: &mut Content,
    active: &Content,
    nodes: &[Participant],
    speakers: &BTreeMap<String, SpeakerSummary>,
) {
    let mut live = nodes.iter().filter(|it| it.is_live).filter_map(|it| speakers.get(&it.node));
    if !active.speakers.returns_to_preferred && live.any(|speaker| speaker.is_previous_release) {
        wanted.speakers.returns_to_preferred = false;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crds::speaker::{MemberRecord, SpeakerStatus};

    /// The boot that a speaker publishes, and whether the speaker is live.
    type Speaker = (Option<&'static str>, bool);

    const OLD: Speaker = (None, true);
    const OLD_AND_DOWN: Speaker = (None, false);
    const NEW: Speaker = (Some("1"), true);

    fn content(addresses_stay: bool, returns_to_preferred: bool) -> Content {
        let mut content = Content::default();
        content.speakers.addresses_stay = addresses_stay;
        content.speakers.returns_to_preferred = returns_to_preferred;
        content
    }

    /// The default settings as they become active after `active`, with these speakers.
    fn after(active: &Content, speakers: &[Speaker]) -> Content {
        let (mut nodes, mut summaries) = (Vec::new(), BTreeMap::new());
        for (index, &(boot, is_live)) in speakers.iter().enumerate() {
            let node = index.to_string();
            let member = MemberRecord { boot: boot.map(str::to_owned), ..MemberRecord::default() };
            let status = SpeakerStatus { member: Some(member), ..SpeakerStatus::default() };
            summaries.insert(node.clone(), SpeakerSummary::of(&status));
            nodes.push(Participant { node, is_live, is_counted: true, configuration: 1, sessions: BTreeMap::new() });
        }

        let mut wanted = content(true, true);
        defer_preferences(&mut wanted, active, &nodes, &summaries);
        wanted
    }

    #[test]
    fn preferences_wait_until_every_live_speaker_is_upgraded() {
        assert_eq!(after(&content(false, false), &[OLD, OLD]), content(true, false));
        assert_eq!(after(&content(true, false), &[NEW, OLD]), content(true, false));
        assert_eq!(after(&content(true, false), &[NEW, NEW]), content(true, true));
        assert_eq!(after(&content(false, false), &[NEW, NEW]), content(true, true));
    }

    #[test]
    fn speaker_that_is_not_live_delays_nothing() {
        assert_eq!(after(&content(true, false), &[NEW, OLD_AND_DOWN]), content(true, true));
    }

    #[test]
    fn first_install_and_active_preferences_do_not_wait() {
        assert_eq!(after(&content(false, false), &[]), content(true, true));
        assert_eq!(after(&content(true, true), &[OLD]), content(true, true));
    }
}
