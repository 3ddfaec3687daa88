//! Rewrites a datagram as a later release might: with an unknown message, and extra bytes after each known one.
//!
//! Records with unknown sections are covered by `tests/golden`.

use chacha20poly1305::{AeadInOut, KeyInit, XChaCha20Poly1305};
use speaker_core::membership::crypto::MAX_DATAGRAM;

use super::site::KEY;

/// The sizes of the version and key ID, the nonce, the header before the messages, and the tag.
const ASSOCIATED: usize = 9;
const NONCE: usize = 24;
const HEAD: usize = 48;
const TAG: usize = 16;
/// An unknown message: its length, an unassigned tag and a body.
const UNKNOWN: [u8; 5] = [0, 3, 200, 1, 2];
const MORE: [u8; 2] = [0xff, 0xff];

/// The datagram that a later release would send instead, if there is room.
pub(super) fn rewrite(datagram: Vec<u8>) -> Vec<u8> {
    let cipher = XChaCha20Poly1305::new(&KEY.into());
    let (outside, encrypted) = datagram.split_at(ASSOCIATED + NONCE);
    let (associated, nonce) = outside.split_at(ASSOCIATED);
    let nonce: [u8; NONCE] = nonce.try_into().expect("the split has this length");
    let (content, tag) = encrypted.split_at(encrypted.len() - TAG);
    let (tag, mut content): ([u8; TAG], _) = (tag.try_into().expect("the split has this length"), content.to_vec());
    cipher
        .decrypt_inout_detached(&nonce.into(), associated, content.as_mut_slice().into(), &tag.into())
        .expect("it was encrypted with the shared key");
    let (head, mut messages) = content.split_at(HEAD);
    let mut written = head.to_vec();
    while let [high, low, rest @ ..] = messages {
        let (message, after) = rest.split_at(usize::from(u16::from_be_bytes([*high, *low])));
        let length = u16::try_from(message.len() + MORE.len()).expect("the message fits in a datagram");
        written.extend([&length.to_be_bytes(), message, &MORE].concat());
        messages = after;
    }
    written.extend(UNKNOWN);
    if outside.len() + written.len() + TAG > MAX_DATAGRAM {
        return datagram;
    }
    let tag = cipher
        .encrypt_inout_detached(&nonce.into(), associated, written.as_mut_slice().into())
        .expect("it is no longer than a datagram");
    [outside, &written, &tag].concat()
}
