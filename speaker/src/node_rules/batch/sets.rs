//! The messages that create sets and change their elements.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::net::IpAddr;

use speaker_core::bgp::Family;
use speaker_core::incremental::SharedMap;
use speaker_core::node_rules::{Chain, PortSet, Set};
use speaker_core::view::{Few, Port};

use super::{Batch, NLM_F_CREATE};
use crate::host::netlink::Writer;
use crate::node_rules::expressions::{NFT_GOTO, NFTA_LIST_ELEM, address_bytes, port_key, value, verdict};

const NEWSET: (u16, u16) = (9, NLM_F_CREATE);
const DELSET: (u16, u16) = (11, 0);
const NEWSETELEM: (u16, u16) = (12, NLM_F_CREATE);
const DELSETELEM: (u16, u16) = (14, 0);

const NFTA_SET_NAME: u16 = 2;
const NFTA_SET_FLAGS: u16 = 3;
const NFTA_SET_KEY_TYPE: u16 = 4;
const NFTA_SET_KEY_LEN: u16 = 5;
const NFTA_SET_DATA_TYPE: u16 = 6;
const NFTA_SET_ID: u16 = 10;
const NFTA_SET_ELEM_LIST_SET: u16 = 2;
const NFTA_SET_ELEM_LIST_ELEMENTS: u16 = 3;
const NFTA_SET_ELEM_KEY: u16 = 1;
const NFTA_SET_ELEM_DATA: u16 = 2;

const NFT_SET_MAP: u32 = 8;
const NFT_DATA_VERDICT: u32 = 0xffff_ff00;

/// A part of a key: the type by which `nft list` prints it, and its length. The kernel only stores the type.
type KeyPart = (u32, u32);

const PROTOCOL: KeyPart = (12, 4);
const PORT: KeyPart = (13, 4);
/// The bits of each part in the type of a concatenated key.
const TYPE_BITS: u32 = 6;

/// An element takes up to 116 bytes, and the list of one message must stay below 64 KiB.
const ELEMENTS_PER_MESSAGE: usize = 500;

/// A kind of set that has some elements for each of its addresses.
pub(super) trait Encode: Copy + Ord + Display {
    /// What a table stores for one address.
    type Entry: PartialEq;

    /// Appends the attributes that describe its elements.
    fn declare(self, message: &mut Writer) -> &mut Writer;

    fn elements(self, address: IpAddr, entry: &Self::Entry) -> Elements;
}

/// Keys, each with the chain to which it leads in a verdict map.
type Elements = BTreeMap<Vec<u8>, Option<Chain>>;
type Sets<S> = BTreeMap<S, SharedMap<IpAddr, <S as Encode>::Entry>>;

impl Encode for Set {
    type Entry = ();

    fn declare(self, message: &mut Writer) -> &mut Writer {
        declare_key(message, &[address_part(self.family)])
    }

    fn elements(self, address: IpAddr, (): &()) -> Elements {
        [(address_bytes(address), None)].into()
    }
}

impl Encode for PortSet {
    type Entry = Few<Port>;

    fn declare(self, message: &mut Writer) -> &mut Writer {
        if matches!(self, Self::AvoidingPods(_)) {
            message.number(NFTA_SET_FLAGS, NFT_SET_MAP).number(NFTA_SET_DATA_TYPE, NFT_DATA_VERDICT);
        }
        declare_key(message, &[address_part(self.family()), PROTOCOL, PORT])
    }

    fn elements(self, address: IpAddr, ports: &Few<Port>) -> Elements {
        let is_map = matches!(self, Self::AvoidingPods(_));
        ports.iter().map(|&port| (port_key(address, port), is_map.then_some(Chain::Pods(address, port)))).collect()
    }
}

const fn address_part(family: Family) -> KeyPart {
    match family {
        Family::V4 => (7, 4),
        Family::V6 => (8, 16),
    }
}

fn declare_key<'a>(message: &'a mut Writer, parts: &[KeyPart]) -> &'a mut Writer {
    let key_type = parts.iter().fold(0, |earlier, (part_type, _)| earlier << TYPE_BITS | part_type);
    let length = parts.iter().map(|(_, length)| length).sum();
    message.number(NFTA_SET_KEY_TYPE, key_type).number(NFTA_SET_KEY_LEN, length)
}

impl Batch<'_> {
    pub(super) fn update_sets<S: Encode>(&mut self, present: &Sets<S>, wanted: &Sets<S>) {
        let empty = SharedMap::default();
        for (set, entries) in present.iter().filter(|(set, _)| !wanted.contains_key(set)) {
            // Before Linux 6.4, the elements of a deleted map hold on to their chains until the batch has ended.
            self.update_elements(*set, entries, &empty);
            self.add(DELSET, |message| message.text(NFTA_SET_NAME, &set.to_string()));
        }

        for ((set, entries), id) in wanted.iter().zip(1..) {
            if !present.contains_key(set) {
                self.add(NEWSET, |message| {
                    set.declare(message.text(NFTA_SET_NAME, &set.to_string()).number(NFTA_SET_ID, id))
                });
            }
            self.update_elements(*set, present.get(set).unwrap_or(&empty), entries);
        }
    }

    fn update_elements<S: Encode>(
        &mut self,
        set: S,
        present: &SharedMap<IpAddr, S::Entry>,
        wanted: &SharedMap<IpAddr, S::Entry>,
    ) {
        let mut removed = Vec::new();
        let mut added = Vec::new();
        for address in present.changed(wanted) {
            let [before, mut after] = [present, wanted]
                .map(|entries| entries.get(address).map(|entry| set.elements(*address, entry)).unwrap_or_default());
            for key in before.into_keys() {
                if after.remove(&key).is_none() {
                    removed.push((key, None));
                }
            }
            added.extend(after);
        }

        self.write_elements(DELSETELEM, &set.to_string(), &removed);
        self.write_elements(NEWSETELEM, &set.to_string(), &added);
    }

    fn write_elements(&mut self, kind: (u16, u16), set: &str, elements: &[(Vec<u8>, Option<Chain>)]) {
        for chunk in elements.chunks(ELEMENTS_PER_MESSAGE) {
            self.add(kind, |message| {
                message.text(NFTA_SET_ELEM_LIST_SET, set).nested(NFTA_SET_ELEM_LIST_ELEMENTS, |list| {
                    chunk.iter().for_each(|(key, chain)| write_element(list, key, chain.as_ref()));
                    list
                })
            });
        }
    }
}

fn write_element(list: &mut Writer, key: &[u8], chain: Option<&Chain>) {
    list.nested(NFTA_LIST_ELEM, |element| {
        if let Some(chain) = chain {
            verdict(element, NFTA_SET_ELEM_DATA, NFT_GOTO, Some(&chain.to_string()));
        }
        value(element, NFTA_SET_ELEM_KEY, key)
    });
}
