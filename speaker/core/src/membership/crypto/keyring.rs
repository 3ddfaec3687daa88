//! The keys that a speaker decrypts with, and the primary key that it encrypts with.
//!
//! Keys rotate without a gap. When a key is added, each speaker advertises it in its record, and makes it primary once
//! all live members advertise it. The old key can then be removed. Kubelets deliver a Secret minutes apart, so a
//! removed key still decrypts for [`KEY_RETENTION`].
//!
//! There is always a primary key, and it is one of the decryption keys. Key material is never printed.

use super::{NONCE, TAG, nonce};
use chacha20poly1305::{AeadInOut, KeyInit, XChaCha20Poly1305};
use std::fmt;
use std::time::{Duration, Instant};

/// The most keys that a speaker holds. A rotation needs two, and a record lists them all.
pub const MAX_KEYS: usize = 8;
/// How long a key that left the Secret still decrypts: a little over twice the time that a kubelet may need to deliver
/// the next one. It is no longer because the key may have been stolen.
pub const KEY_RETENTION: Duration = Duration::from_secs(300);
/// How long a key still decrypts after the record stops advertising it. Others use it until the new record reaches
/// them.
const KEY_GRACE: Duration = Duration::from_secs(10);
/// The time after this speaker changes its primary key by which all others have too: many times a record's propagation
/// time.
const KEY_PROPAGATION: Duration = Duration::from_secs(3);
/// The length of a key in bytes.
const LENGTH: usize = 32;

/// The public id of a key: 64 bits of its key stream at nonce zero, which no datagram uses because no boot id is zero.
/// Forging a key with a given id takes 2⁶⁴ tries and gains nothing, since the id only selects the key to try.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KeyId(pub [u8; 8]);

impl fmt::Debug for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", u64::from_be_bytes(self.0))
    }
}

/// A key shared by all speakers of the cluster.
#[derive(Clone)]
pub struct Key {
    id: KeyId,
    cipher: XChaCha20Poly1305,
}

/// A key has the wrong length.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("key is {length} bytes long; it must be 32 random bytes")]
pub struct KeyError {
    length: usize,
}

impl Key {
    /// Creates a key.
    ///
    /// # Errors
    /// If `bytes` is not 32 bytes long.
    pub fn parse(bytes: &[u8]) -> Result<Self, KeyError> {
        let secret: [u8; LENGTH] = bytes.try_into().map_err(|_| KeyError { length: bytes.len() })?;
        let cipher = XChaCha20Poly1305::new(&secret.into());
        let mut id = [0; 8];
        // The cipher cannot refuse so short an input.
        let _tag = cipher.encrypt_inout_detached(&nonce([0; 3]).into(), &[], id.as_mut_slice().into());
        Ok(Self { id: KeyId(id), cipher })
    }

    /// The key's public id.
    #[must_use]
    pub fn id(&self) -> KeyId {
        self.id
    }

    /// Encrypts in place; `None` if the cipher refuses the length.
    pub(super) fn encrypt(&self, nonce: &[u8; NONCE], associated: &[u8], content: &mut [u8]) -> Option<[u8; TAG]> {
        let tag = self.cipher.encrypt_inout_detached(nonce.into(), associated, content.into()).ok()?;
        Some(tag.into())
    }

    /// Decrypts in place; `None` if authentication fails.
    pub(super) fn decrypt(
        &self,
        nonce: &[u8; NONCE],
        associated: &[u8],
        content: &mut [u8],
        tag: &[u8; TAG],
    ) -> Option<()> {
        self.cipher.decrypt_inout_detached(nonce.into(), associated, content.into(), tag.into()).ok()
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Key").field(&self.id).finish()
    }
}

/// The decryption keys and the primary key.
#[derive(Debug, Clone)]
pub struct Keyring {
    /// The keys that have left the Secret.
    retired: Vec<Retired>,
    /// The keys in the Secret, oldest first.
    keys: Vec<Key>,
    primary: Key,
    /// When the primary key last changed.
    changed: Option<Instant>,
}

/// A key that has left the Secret.
#[derive(Debug, Clone)]
struct Retired {
    key: Key,
    /// The record still lists the key.
    advertised: bool,
    until: Instant,
}

/// Why a list of keys is unusable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum KeyringError {
    /// The list is empty.
    #[error("no key found; speakers need one to gossip")]
    Empty,
    /// The list is longer than [`MAX_KEYS`].
    #[error("found {count} keys; the limit is {MAX_KEYS}")]
    TooMany {
        /// The number of keys.
        count: usize,
    },
    /// A key is listed twice.
    #[error("key {id:?} is listed twice")]
    Twice {
        /// The duplicate.
        id: KeyId,
    },
}

impl Keyring {
    /// Creates a keyring from keys listed oldest first. The oldest, which every speaker has, is primary until
    /// [`Self::choose`] picks another.
    pub fn new(keys: Vec<Key>) -> Result<Self, KeyringError> {
        let primary = keys.first().ok_or(KeyringError::Empty)?.clone();
        if keys.len() > MAX_KEYS {
            return Err(KeyringError::TooMany { count: keys.len() });
        }
        let twice =
            keys.iter().enumerate().find(|(index, key)| keys.iter().take(*index).any(|other| other.id == key.id));
        match twice {
            Some((_, key)) => Err(KeyringError::Twice { id: key.id }),
            None => Ok(Self { retired: Vec::new(), keys, primary, changed: None }),
        }
    }

    /// Adopts the keys of `next` and retires the others for [`KEY_RETENTION`]. The primary key stays.
    pub fn replace(&mut self, next: Self, now: Instant) {
        let gone = std::mem::replace(&mut self.keys, next.keys);
        self.retired.extend(gone.into_iter().map(|key| Retired { key, advertised: true, until: now + KEY_RETENTION }));
        self.retired.retain(|retired| self.keys.iter().all(|key| key.id != retired.key.id));
        let surplus = (self.retired.len() + self.keys.len()).saturating_sub(MAX_KEYS);
        self.retired.drain(..surplus);
        self.ensure_primary();
    }

    /// Expires retired keys, first from the record and then from the keyring. Returns whether anything changed.
    pub fn forget(&mut self, now: Instant) -> bool {
        let mut changed = false;
        self.retired.retain_mut(|retired| {
            if now < retired.until {
                return true;
            }
            changed = true;
            retired.until = now + KEY_GRACE;
            std::mem::take(&mut retired.advertised)
        });
        self.ensure_primary();
        changed
    }

    /// When to call [`Self::forget`] next.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        self.retired.iter().map(|retired| retired.until).min()
    }

    /// Makes the newest key that all `live` members advertise the primary key.
    ///
    /// If no key is common to all, it picks the most widely held one, so that one speaker that cannot read the Secret
    /// does not block a rotation. With no other members, it picks the oldest key in the Secret.
    pub fn choose<'a>(&mut self, live: impl Iterator<Item = &'a [KeyId]>, now: Instant) {
        let mut readers: Vec<_> = self.advertised().map(|key| (key, 0_usize)).collect();
        let mut no_members = true;
        for ids in live {
            no_members = false;
            for (key, readers) in &mut readers {
                *readers += usize::from(ids.contains(&key.id));
            }
        }
        // On a tie, `max_by_key` returns the last key, which is the newest.
        let most = readers.into_iter().max_by_key(|(_, readers)| *readers).map(|(key, _)| key);
        let chosen = if no_members { self.keys.first() } else { most };
        if let Some(key) = chosen.filter(|key| key.id != self.primary.id).cloned() {
            self.primary = key;
            self.changed = Some(now);
        }
    }

    /// Whether a speaker that holds only `keys` can talk to the cluster, because all members encrypt with one of them.
    #[must_use]
    pub fn accepts(&self, keys: &[KeyId], now: Instant) -> bool {
        keys.contains(&self.primary.id)
            && self.changed.is_none_or(|changed| now.saturating_duration_since(changed) >= KEY_PROPAGATION)
    }

    /// The key ids to advertise in the record, oldest first.
    pub fn ids(&self) -> impl Iterator<Item = KeyId> + Clone {
        self.advertised().map(Key::id)
    }

    /// The key that encrypts.
    #[must_use]
    pub fn primary(&self) -> &Key {
        &self.primary
    }

    pub(super) fn get(&self, id: KeyId) -> Option<&Key> {
        self.retired.iter().map(|retired| &retired.key).chain(&self.keys).find(|key| key.id == id)
    }

    fn advertised(&self) -> impl Iterator<Item = &Key> + Clone {
        self.retired.iter().filter(|retired| retired.advertised).map(|retired| &retired.key).chain(&self.keys)
    }

    /// Replaces the primary key if it has expired.
    fn ensure_primary(&mut self) {
        if self.get(self.primary.id).is_none()
            && let Some(oldest) = self.keys.first()
        {
            self.primary = oldest.clone();
        }
    }
}

#[cfg(test)]
mod tests;
