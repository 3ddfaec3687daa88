//! Reads the gossip keys from the Secret that the kubelet mounts.
//!
//! An unusable key is logged and skipped as long as another remains, so one bad manual edit does not stop gossip. No
//! message or error contains key material.

use std::fs;
use std::path::{Path, PathBuf};

use speaker_core::membership::crypto::{Key, KeyError, Keyring, KeyringError};

/// The prefix of the Secret's key entries.
const PREFIX: &str = crds::names::object::MEMBERSHIP_KEY;

/// Why a key is unusable.
#[derive(Debug, thiserror::Error)]
pub(crate) enum KeysError {
    /// A file or the directory cannot be read.
    #[error("{}: {source}", path.display())]
    Read { path: PathBuf, source: std::io::Error },
    /// A key has the wrong length.
    #[error("{}: {source}", path.display())]
    Malformed { path: PathBuf, source: KeyError },
    /// The keys do not form a keyring.
    #[error("{}, entries starting with {PREFIX}: {source}", directory.display())]
    Invalid { directory: PathBuf, source: KeyringError },
}

/// Returns the usable keys in name order, and the errors of the others. Fails if no key is usable.
pub(crate) fn read(directory: &Path) -> Result<(Keyring, Vec<KeysError>), KeysError> {
    let failed = |path: &Path| {
        let path = path.to_owned();
        move |source| KeysError::Read { path, source }
    };
    let entries = fs::read_dir(directory).map_err(failed(directory))?;
    let mut names: Vec<_> = entries.flatten().map(|entry| entry.file_name()).collect();
    names.retain(|name| name.to_str().is_some_and(|name| name.starts_with(PREFIX)));
    names.sort();
    let read = names.iter().map(|name| {
        let path = directory.join(name);
        let bytes = fs::read(&path).map_err(failed(&path))?;
        Key::parse(&bytes).map_err(|source| KeysError::Malformed { path, source })
    });
    let (mut keys, mut errors) = (Vec::new(), Vec::new());
    read.for_each(|key| match key {
        Ok(key) => keys.push(key),
        Err(error) => errors.push(error),
    });
    if keys.is_empty() && !errors.is_empty() {
        return Err(errors.swap_remove(0));
    }
    let invalid = |source| KeysError::Invalid { directory: directory.to_owned(), source };
    Ok((Keyring::new(keys).map_err(invalid)?, errors))
}

/// Logs key errors once, and only after two reads in a row: a file may be missing while the kubelet replaces it.
#[derive(Debug, Default)]
pub(super) struct ErrorLog {
    last: String,
    logged: bool,
}

impl ErrorLog {
    /// Records the errors of the latest read.
    pub(super) fn update(&mut self, errors: &[KeysError]) {
        let now = errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ");
        if now != self.last {
            *self = Self { last: now, logged: false };
        } else if !self.logged && !now.is_empty() {
            self.logged = true;
            tracing::warn!(error = now, "cannot use a gossip key; continuing with the remaining keys");
        }
    }
}
