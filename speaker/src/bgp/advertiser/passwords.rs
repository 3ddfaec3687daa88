//! Adds passwords to peers, and keeps a peer whose password is missing from connecting without it.

use std::collections::BTreeMap;
use std::future::pending;
use std::time::Duration;

use crds::names::object::{BGP_PASSWORDS, PASSWORD_REVISION_KEY};
use crds::speaker::SessionState;
use futures::StreamExt;
use runtime::deadline::sleep_until;
use speaker_core::bgp::routes::ConfiguredPeer;
use speaker_core::bgp::{Peer, PeerConfig, RouteTable, continued};
use tokio::time::Instant;

use crate::bgp::report::SessionReport;
use crate::cluster::watch::passwords::{Passwords, Updates};

/// How long a starting speaker waits for the Secret before it goes on with the peers that need no password.
/// In a rollout, `successor` has already waited for the passwords that the previous speaker has.
const FIRST_READ: Duration = Duration::from_secs(5);

/// Watches the Secret while a peer of this node needs it.
pub(crate) struct PasswordGate {
    start_watch: Box<dyn Fn() -> Updates + Send>,
    watch: Option<Watch>,
}

struct Watch {
    updates: Updates,
    /// The last passwords that were read. A failure of the watch leaves them in use.
    passwords: Option<Passwords>,
    /// Why the watch fails now.
    failure: Option<String>,
    /// The end of the wait for the first read, until that read or that time.
    first_read_by: Option<Instant>,
}

/// The peers that the driver may have.
#[derive(Default)]
pub(super) struct Admitted {
    pub(super) peers: Vec<Peer>,
    /// The problem with each missing password, by peer name.
    pub(super) problems: BTreeMap<String, MissingPassword>,
}

#[derive(Clone, PartialEq)]
pub(super) struct MissingPassword {
    pub(super) keeps_session: bool,
    pub(super) message: String,
}

impl PasswordGate {
    pub(crate) fn new(start_watch: impl Fn() -> Updates + Send + 'static) -> Self {
        Self { start_watch: Box::new(start_watch), watch: None }
    }

    /// Resolves when [`PasswordGate::admit`] may give another result. Cancel-safe.
    pub(crate) async fn changed(&mut self) {
        let Some(watch) = &mut self.watch else { return pending().await };
        tokio::select! {
            Some(update) = watch.updates.next() => match update {
                Ok(passwords) => (watch.passwords, watch.failure, watch.first_read_by) = (Some(passwords), None, None),
                Err(failure) => watch.failure = Some(failure),
            },
            () = sleep_until(watch.first_read_by) => watch.first_read_by = None,
        }
    }

    /// Gives each peer its password. `previous` is the last desired state. Returns `None` while the first one waits for
    /// the Secret.
    pub(super) fn admit(
        &mut self,
        wanted: Vec<(ConfiguredPeer, RouteTable)>,
        previous: Option<&[Peer]>,
        sessions: &[SessionReport],
    ) -> Option<Admitted> {
        self.set_needed(wanted.iter().any(|(peer, _)| peer.needs_password));
        if previous.is_none() && self.watch.as_ref().is_some_and(|watch| watch.first_read_by.is_some()) {
            return None;
        }
        let mut admitted = Admitted::default();
        let previous = Vec::from_iter(previous.into_iter().flatten().map(|peer| &peer.config));
        let positions = continued(&previous, &Vec::from_iter(wanted.iter().map(|(peer, _)| &peer.config)));
        for ((peer, routes), position) in wanted.into_iter().zip(positions) {
            let name = &peer.config.name;
            let config = self.with_password(&peer).or_else(|| {
                let kept = position.and_then(|position| kept(name, previous[position], sessions));
                admitted.problems.insert(name.clone(), self.problem(name, kept.is_some()));
                kept
            });
            admitted.peers.extend(config.map(|config| Peer { stage: Default::default(), config, routes }));
        }
        Some(admitted)
    }

    /// Why the password of this peer is missing, if it is. Starts the watch if the peer needs it.
    pub(crate) fn why_missing(&mut self, peer: &ConfiguredPeer) -> Option<String> {
        self.with_password(peer).is_none().then(|| {
            self.set_needed(true);
            self.cause(&peer.config.name)
        })
    }

    /// Whether the Secret has the passwords of this revision, or no peer of this node needs it.
    pub(super) fn has_revision(&self, revision: u64) -> bool {
        self.watch.as_ref().is_none_or(|watch| {
            let stored = watch.passwords.as_ref().and_then(|secret| secret.get(PASSWORD_REVISION_KEY));
            stored.map_or(&b"0"[..], |stored| stored.expose()) == revision.to_string().as_bytes()
        })
    }

    fn set_needed(&mut self, is_needed: bool) {
        if !is_needed {
            self.watch = None;
        } else if self.watch.is_none() {
            let first_read_by = Some(Instant::now() + FIRST_READ);
            self.watch = Some(Watch { updates: (self.start_watch)(), passwords: None, failure: None, first_read_by });
        }
    }

    /// The peer's settings; `None` if it needs a password that is missing.
    fn with_password(&self, peer: &ConfiguredPeer) -> Option<PeerConfig> {
        if !peer.needs_password {
            return Some(peer.config.clone());
        }
        let password = self.watch.as_ref()?.passwords.as_ref()?.get(&peer.config.name)?;
        Some(PeerConfig { password: Some(password.clone()), ..peer.config.clone() })
    }

    fn problem(&self, peer: &str, is_kept: bool) -> MissingPassword {
        let effect = if is_kept { "the session keeps its previous settings" } else { "not connecting" };
        MissingPassword { keeps_session: is_kept, message: format!("no MD5 password, {effect}: {}", self.cause(peer)) }
    }

    fn cause(&self, peer: &str) -> String {
        let cause = match &self.watch {
            Some(Watch { failure: Some(failure), .. }) => format!("cannot be read ({failure})"),
            Some(Watch { passwords: Some(_), .. }) => format!("has no key {peer}; check that the operator is running"),
            Some(_) | None => "has not been read yet".to_owned(),
        };
        format!("Secret {BGP_PASSWORDS} {cause}")
    }
}

/// The previous settings of a peer whose password is missing. Settings without a password last only as long as their
/// session is established.
fn kept(name: &str, config: &PeerConfig, sessions: &[SessionReport]) -> Option<PeerConfig> {
    let session = sessions.iter().find(|session| session.status.peer == config.name);
    let is_up = session.is_some_and(|session| session.is_silent || session.status.state == SessionState::Established);
    (config.password.is_some() || is_up).then(|| PeerConfig { name: name.to_owned(), ..config.clone() })
}
