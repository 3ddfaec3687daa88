//! The channel that carries the MED counter from membership to BGP, and its copy on disk.
//!
//! Other members normally supply the counter. The file covers a speaker that restarts while they are all dead: with a
//! higher MED than their stale routes, it would get no traffic. It holds the number in decimal.

use std::path::{Path, PathBuf};
use std::{fs, io};

use speaker_core::view::{MedCounter, MedState};
use tokio::sync::watch;
use tokio::task::{self, JoinSet};

const FILE: &str = "med-counter";

/// The writing end of the channel.
#[derive(Debug, Clone)]
pub(crate) struct SharedCounter(watch::Sender<MedState>);

impl SharedCounter {
    pub(crate) fn new(saved: MedCounter) -> Self {
        Self(watch::Sender::new(MedState::Learning(saved)))
    }

    /// Starts with the saved counter, and saves each higher one.
    pub(crate) fn start(tasks: &mut JoinSet<()>, directory: &Path) -> Self {
        let path = directory.join(FILE);
        let saved = read(&path);
        let shared = Self::new(saved);
        tasks.spawn(save(path, saved, shared.subscribe()));
        shared
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<MedState> {
        self.0.subscribe()
    }

    pub(crate) fn counter(&self) -> MedCounter {
        self.0.borrow().counter()
    }

    /// See [`MedState::merge`].
    pub(crate) fn merge(&self, other: MedState) {
        self.0.send_if_modified(|state| std::mem::replace(state, state.merge(other)) != *state);
    }

    /// Lets BGP proceed with the present value, because membership cannot run.
    pub(crate) fn stop_learning(&self) {
        self.merge(MedState::Known(MedCounter::default()));
    }
}

/// A missing or damaged file counts as 0.
fn read(path: &Path) -> MedCounter {
    MedCounter(fs::read_to_string(path).ok().and_then(|text| text.trim().parse().ok()).unwrap_or_default())
}

async fn save(path: PathBuf, mut saved: MedCounter, mut states: watch::Receiver<MedState>) {
    while let Ok(counter) = states.wait_for(|state| state.counter() > saved).await.map(|state| state.counter()) {
        saved = counter;
        tracing::info!(counter = counter.0, "lowering the MED, so that routers prefer the live nodes");
        let target = path.clone();
        if let Ok(Err(error)) = task::spawn_blocking(move || write(&target, counter)).await {
            tracing::warn!(%error, path = %path.display(), "cannot save the MED counter");
        }
    }
}

fn write(path: &Path, counter: MedCounter) -> io::Result<()> {
    let temporary = path.with_extension("new");
    fs::write(&temporary, format!("{}\n", counter.0))?;
    fs::rename(temporary, path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn restarted_speaker_continues_with_the_highest_counter() {
        let directory = std::env::temp_dir().join(format!("lbstack-med-counter-{}", std::process::id()));
        fs::create_dir_all(&directory).unwrap();
        fs::write(directory.join(FILE), "damaged").unwrap();
        let mut tasks = JoinSet::new();
        let first = SharedCounter::start(&mut tasks, &directory);
        assert_eq!(first.counter(), MedCounter(0));
        first.merge(MedState::Known(MedCounter(7)));
        first.merge(MedState::Learning(MedCounter(3)));
        assert_eq!(*first.subscribe().borrow(), MedState::Known(MedCounter(7)));
        drop(first);
        tasks.join_next().await.unwrap().unwrap();

        let second = SharedCounter::start(&mut tasks, &directory);
        assert_eq!(*second.subscribe().borrow(), MedState::Learning(MedCounter(7)));
        fs::remove_dir_all(&directory).unwrap();
    }
}
