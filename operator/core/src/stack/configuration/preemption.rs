//! Keeps the preference for pods from the speakers of release 0.8.0 during an upgrade.
//!
//! Such a speaker does not record itself as the owner of the addresses that it took while preemption was on. With the
//! preference, it would stop reporting them, and its replacement would move them to their pods and break open connections.

use crate::cluster::SpeakerSummary;
use crds::configuration::Content;

/// Leaves new preferences out of `wanted` until each of the `live` speakers is of this release.
pub fn defer_preferences<'a>(
    wanted: &mut Content,
    active: &Content,
    mut live: impl Iterator<Item = &'a SpeakerSummary>,
) {
    if !active.speakers.returns_to_preferred && live.any(|speaker| speaker.is_previous_release) {
        wanted.speakers.returns_to_preferred = false;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crds::speaker::{MemberRecord, SpeakerStatus};

    const OLD: Option<&str> = None;
    const NEW: Option<&str> = Some("1");

    fn content(addresses_stay: bool, returns_to_preferred: bool) -> Content {
        let mut content = Content::default();
        content.speakers.addresses_stay = addresses_stay;
        content.speakers.returns_to_preferred = returns_to_preferred;
        content
    }

    /// The default settings as they become active after `active`, with speakers that publish these boots.
    fn after(active: &Content, boots: &[Option<&str>]) -> Content {
        let speaker = |boot: &Option<&str>| {
            let member = MemberRecord { boot: boot.map(str::to_owned), ..MemberRecord::default() };
            SpeakerSummary::of(&SpeakerStatus { member: Some(member), ..SpeakerStatus::default() })
        };
        let mut wanted = content(true, true);
        defer_preferences(&mut wanted, active, Vec::from_iter(boots.iter().map(speaker)).iter());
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
    fn first_install_and_active_preferences_do_not_wait() {
        assert_eq!(after(&content(false, false), &[]), content(true, true));
        assert_eq!(after(&content(true, true), &[OLD]), content(true, true));
    }
}
