//! Batches messages into encrypted datagrams, and manages the sessions that they need.
//!
//! A datagram is encrypted for the receiver's current boot. While that is unknown, messages wait and an empty handshake
//! datagram goes out. First contact therefore costs one round trip, and no message that could be a replay is ever acted
//! on. Consecutive messages to one address share a datagram, so a returning node gets its death notice and its join ack
//! together or not at all.
//!
//! Queues are bounded by the constants below, and the reply to an unknown sender is never longer than its datagram.

use super::codec::{Batch, DecodeError};
use super::crypto::{BootId, DecryptError, Decrypted, Decryptor, Encryptor, Envelope, Keyring, Sender, Session};
use super::message::{Incarnation, Message, NodeId};
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// The most datagrams that wait for one handshake.
const MAX_WAITING: usize = 4;
/// How long they wait. An older message has been repeated or is obsolete.
const WAIT_TIMEOUT: Duration = Duration::from_secs(1);
/// Time between handshakes with one address. A suspicion lasts 48 ms, and must reach a new member in that time even
/// under packet loss.
const HANDSHAKE_INTERVAL: Duration = Duration::from_millis(10);

/// The most concurrent handshakes with unknown addresses. An attacker could replay a datagram from many addresses.
const MAX_UNKNOWN_ADDRESSES: usize = 64;

/// An encrypted datagram and its destination.
pub(super) type Datagram = (SocketAddr, Vec<u8>);

/// The transport of one boot of a speaker.
#[derive(Debug)]
pub(super) struct Transport {
    node: NodeId,
    encryptor: Encryptor,
    decryptor: Decryptor,
    pub(super) keyring: Keyring,
    /// The session and last source address of each node that has addressed this boot.
    sessions: BTreeMap<NodeId, (Session, SocketAddr)>,
    /// The node at each address, according to seeds and gossip.
    pub(super) nodes: BTreeMap<SocketAddr, NodeId>,
    waiting: BTreeMap<SocketAddr, Waiting>,
    /// The batch being filled, and its destination.
    pending: Option<(SocketAddr, Batch)>,
    ready: VecDeque<Datagram>,
}

#[derive(Debug)]
struct Waiting {
    since: Instant,
    batches: VecDeque<Batch>,
}

/// Why a message was dropped, as a metric label value.
pub(super) type Reason = &'static str;

impl Transport {
    pub(super) fn new(node: NodeId, boot: BootId, keyring: Keyring) -> Self {
        Self {
            node,
            encryptor: Encryptor::new(boot),
            decryptor: Decryptor::new(boot),
            keyring,
            sessions: BTreeMap::new(),
            nodes: BTreeMap::new(),
            waiting: BTreeMap::new(),
            pending: None,
            ready: VecDeque::new(),
        }
    }

    /// The address that a node last sent from.
    pub(super) fn heard_from(&self, node: NodeId) -> Option<SocketAddr> {
        self.sessions.get(&node).map(|(_, from)| *from)
    }

    /// The next datagram to send.
    pub(super) fn pop(&mut self) -> Option<Datagram> {
        self.ready.pop_front()
    }

    /// Decrypts a datagram. An unknown sender gets a handshake reply, and its messages are ignored.
    pub(super) fn receive(
        &mut self,
        from: SocketAddr,
        bytes: &mut [u8],
        (incarnation, now): (Incarnation, Instant),
    ) -> Result<(Sender, Vec<Result<Message, Reason>>), Reason> {
        match self.decryptor.decrypt(&self.keyring, bytes) {
            Ok(decrypted @ Decrypted { sender, is_direct: true, .. }) => {
                let messages = decrypted.messages().map(|read| read.map_err(DecodeError::as_str)).collect();
                self.establish(&sender, from, incarnation);
                Ok((sender, messages))
            }
            Ok(Decrypted { sender, is_direct: false, .. }) => {
                self.push(from, Some(sender.session), incarnation, &Batch::default());
                Ok((sender, Vec::new()))
            }
            Err(error) => {
                if matches!(error, DecryptError::NotForThisBoot | DecryptError::NotForThisEpoch) {
                    self.handshake(from, (incarnation, now));
                }
                Err(error.as_str())
            }
        }
    }

    /// Stores the sender's session and sends the messages that waited for it.
    fn establish(&mut self, sender: &Sender, from: SocketAddr, incarnation: Incarnation) {
        let before = self.sessions.insert(sender.node, (sender.session, from));
        if before.is_none_or(|(session, _)| session != sender.session) {
            // The sender may not have a session for this boot yet; this reply gives it one.
            self.push(from, Some(sender.session), incarnation, &Batch::default());
        }
        // The reply may come from another of the node's addresses than the handshake went to.
        let its_own = |to: &SocketAddr| *to == from || self.nodes.get(to) == Some(&sender.node);
        let addresses: Vec<_> = self.waiting.keys().filter(|to| its_own(to)).copied().collect();
        for to in addresses {
            let waiting = self.waiting.remove(&to);
            for batch in waiting.iter().flat_map(|waiting| &waiting.batches) {
                self.push(to, Some(sender.session), incarnation, batch);
            }
        }
    }

    /// Adds a message to the pending batch, flushing that first if it is full or for another address.
    ///
    /// # Errors
    /// If the message is too long for any datagram.
    pub(super) fn send(&mut self, to: SocketAddr, message: &Message, at: (Incarnation, Instant)) -> Result<(), Reason> {
        let pending = self.pending.as_mut().filter(|(address, _)| *address == to);
        if pending.is_some_and(|(_, batch)| batch.push(message).is_ok()) {
            return Ok(());
        }
        let mut batch = Batch::default();
        batch.push(message).map_err(|_| "Overlong")?;
        self.flush(at);
        self.pending = Some((to, batch));
        Ok(())
    }

    /// Sends the pending batch, or queues it behind a handshake.
    pub(super) fn flush(&mut self, (incarnation, now): (Incarnation, Instant)) {
        let Some((to, batch)) = self.pending.take() else { return };
        let session = self.nodes.get(&to).and_then(|node| self.sessions.get(node)).map(|(session, _)| *session);
        if session.is_some() {
            self.push(to, session, incarnation, &batch);
            return;
        }
        self.handshake(to, (incarnation, now));
        if let Some(waiting) = self.waiting.get_mut(&to) {
            waiting.batches.push_back(batch);
            if waiting.batches.len() > MAX_WAITING {
                waiting.batches.pop_front();
            }
        }
    }

    /// Sends a handshake, unless one went to this address just now.
    fn handshake(&mut self, to: SocketAddr, (incarnation, now): (Incarnation, Instant)) {
        let age = |waiting: &Waiting| now.saturating_duration_since(waiting.since);
        self.waiting.retain(|_, waiting| age(waiting) < WAIT_TIMEOUT);
        let is_recent = self.waiting.get(&to).is_some_and(|waiting| age(waiting) < HANDSHAKE_INTERVAL);
        let is_one_too_many = || {
            let is_unknown = |address: &&SocketAddr| !self.nodes.contains_key(address);
            is_unknown(&&to) && self.waiting.keys().filter(is_unknown).count() >= MAX_UNKNOWN_ADDRESSES
        };
        if is_recent || is_one_too_many() {
            return;
        }
        self.waiting.entry(to).or_insert_with(|| Waiting { since: now, batches: VecDeque::new() }).since = now;
        self.push(to, None, incarnation, &Batch::default());
    }

    fn push(&mut self, to: SocketAddr, session: Option<Session>, incarnation: Incarnation, batch: &Batch) {
        let envelope = Envelope { node: self.node, incarnation, epoch: self.decryptor.epoch(), to: session };
        let datagram = self.encryptor.encrypt(&self.keyring, &envelope, batch);
        if !datagram.is_empty() {
            self.ready.push_back((to, datagram));
        }
    }
}
