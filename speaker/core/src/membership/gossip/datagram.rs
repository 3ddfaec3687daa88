//! Parses a foca datagram so that it can be filtered before foca sees it.
//!
//! foca does not limit its members, mistakes other identities of its own node for another member, and accepts
//! broadcasts before it has checked their sender. This module therefore removes unwanted updates and all broadcasts,
//! and leaves a valid foca datagram.
//!
//! It relies on foca 2.0's layout (`payload.rs`): the header; then, except in `Broadcast` messages, an optional
//! two-byte count and that many updates; then broadcasts, each with a two-byte length.

use foca::{Codec, Header, Member, PostcardCodec};

use super::identity::Identity;
use super::output::DropReason;
use super::wire::{self, Entry};

/// A parsed foca datagram.
pub(super) struct Datagram<'a> {
    pub(super) header: Header<Identity>,
    encoded_header: &'a [u8],
    /// The member updates and their encodings; `None` if the datagram has no count of updates.
    updates: Option<Vec<Update<'a>>>,
    pub(super) broadcasts: Vec<Entry>,
}

type Update<'a> = (Member<Identity>, &'a [u8]);

impl<'a> Datagram<'a> {
    /// Parses a datagram.
    pub(super) fn read(bytes: &'a [u8]) -> Result<Self, DropReason> {
        let mut rest = bytes;
        let header: Header<Identity> = PostcardCodec.decode_header(&mut rest).map_err(|_| DropReason::Malformed)?;
        let encoded_header = &bytes[..bytes.len() - rest.len()];
        let has_updates = !rest.is_empty() && header.message != foca::Message::Broadcast;
        let updates = if has_updates { Some(take_updates(&mut rest)?) } else { None };
        let mut broadcasts = Vec::new();
        while !rest.is_empty() {
            let length = take_length(&mut rest)?;
            broadcasts.push(Entry::read(rest.split_off(..length).ok_or(DropReason::Malformed)?)?);
        }
        Ok(Self { header, encoded_header, updates, broadcasts })
    }

    pub(super) fn updates(&self) -> impl Iterator<Item = &Member<Identity>> {
        self.updates.iter().flatten().map(|(update, _)| update)
    }

    /// The datagram for foca: no broadcasts, and only the updates that `keep` accepts.
    pub(super) fn for_foca(&self, mut keep: impl FnMut(&Member<Identity>) -> bool) -> Vec<u8> {
        let mut bytes = self.encoded_header.to_vec();
        if let Some(updates) = &self.updates {
            let kept: Vec<&[u8]> = updates.iter().filter(|(update, _)| keep(update)).map(|(_, bytes)| *bytes).collect();
            bytes.extend(wire::length(&kept).to_be_bytes());
            bytes.extend(kept.concat());
        }
        bytes
    }
}

fn take_updates<'a>(rest: &mut &'a [u8]) -> Result<Vec<Update<'a>>, DropReason> {
    let mut updates = Vec::new();
    for _ in 0..take_length(rest)? {
        let before: &'a [u8] = rest;
        let member = PostcardCodec.decode_member(&mut *rest).map_err(|_| DropReason::Malformed)?;
        updates.push((member, &before[..before.len() - rest.len()]));
    }
    Ok(updates)
}

fn take_length(bytes: &mut &[u8]) -> Result<usize, DropReason> {
    let (length, rest) = bytes.split_first_chunk().ok_or(DropReason::Malformed)?;
    *bytes = rest;
    Ok(usize::from(u16::from_be_bytes(*length)))
}

#[cfg(test)]
mod tests;
