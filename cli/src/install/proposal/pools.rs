//! Chooses a few free addresses in a subnet.
//!
//! A subnet is divided into numbered blocks, counted down from its end, because Docker and most DHCP servers count up
//! from its start. The position of a block depends only on the subnet and the number. Clusters that cannot see each
//! other's addresses therefore never overlap as long as their numbers differ.

use std::net::IpAddr;

use anyhow::{Context as _, ensure};
use crds::speaker::AddressGroup;
use operator_core::address::is_buggy;
use resolved::{AddressRange, bits};

use super::survey::Used;
use crate::output::list;

const BLOCK_SIZE: u128 = 10;
/// Routers and switches often take the last addresses of a subnet. In a /24, block 0 is .240 to .249.
const END_MARGIN: u128 = 6;
/// A subnet of up to this size cannot spare the margin.
const SMALL_SUBNET: u128 = 16;
/// Only the start of an IPv6 subnet is used, where addresses are short. Its end is reserved for anycast (RFC 2526).
const IPV6_SPAN: u128 = 1 << 16;

#[derive(Debug)]
pub(super) struct Block {
    offset: u8,
    free: Vec<IpAddr>,
    /// The users of the block's other addresses.
    skipped: Vec<String>,
}

/// The block with this offset, or else the first block that has a free address.
pub(super) fn choose(subnet: AddressRange, offset: Option<u8>, used: &[Used]) -> anyhow::Result<Block> {
    let Some(offset) = offset else {
        let mut blocks = (0..=u8::MAX).map_while(|offset| Block::of(subnet, offset, used));
        let block = blocks.find(|block| !block.free.is_empty());
        return block.with_context(|| format!("subnet {subnet} has no free address; name another with --subnet"));
    };
    let block = Block::of(subnet, offset, used)
        .with_context(|| format!("--offset {offset} is outside subnet {subnet}; use a lower offset"))?;
    ensure!(
        !block.free.is_empty(),
        "--offset {offset} has no free address in subnet {subnet}, because of {}; use another offset",
        list(&block.skipped)
    );
    Ok(block)
}

impl Block {
    /// `None` if the subnet has fewer blocks.
    fn of(subnet: AddressRange, offset: u8, used: &[Used]) -> Option<Self> {
        let size = if subnet.first().is_ipv4() { subnet.size() } else { subnet.size().min(IPV6_SPAN) };
        let margin = if size > SMALL_SUBNET { END_MARGIN } else { 0 };
        let end = size.checked_sub(margin + BLOCK_SIZE * u128::from(offset)).filter(|end| *end > 0)?;
        let mut block = Self { offset, free: Vec::new(), skipped: Vec::new() };
        for index in end.saturating_sub(BLOCK_SIZE)..end {
            let address = subnet.family().address(bits(subnet.first()) + index)?;
            let user = used.iter().find(|used| used.range.contains(address)).map(|used| used.by.as_str());
            match user.or_else(|| reserved_for(subnet, index, address)) {
                Some(user) if block.skipped.iter().any(|skipped| skipped == user) => {}
                Some(user) => block.skipped.push(user.to_owned()),
                None => block.free.push(address),
            }
        }
        Some(block)
    }

    /// The free addresses, as entries of a pool.
    pub(super) fn ranges(&self) -> Vec<String> {
        AddressGroup::format(&self.free).split(',').map(str::to_owned).collect()
    }

    pub(super) fn comments(&self) -> Vec<String> {
        let (offset, next) = (self.offset, u16::from(self.offset) + 1);
        let mut comments = vec![
            format!("Block {offset} from its end. For another cluster on this network, use --offset {next}."),
            "These addresses must be unused and outside your DHCP range.".to_owned(),
        ];
        if !self.skipped.is_empty() {
            comments.push(format!("Addresses are left out for {}.", list(&self.skipped)));
        }
        comments
    }
}

/// The use that an address has by convention. No API object names the gateway before a speaker runs.
fn reserved_for(subnet: AddressRange, index: u128, address: IpAddr) -> Option<&'static str> {
    // Some clients take an address that ends in .0 or .255 for a broadcast, even inside a larger subnet.
    let looks_like_broadcast = is_buggy(address);
    match index.min(subnet.size() - 1 - index) {
        1 => Some("a possible gateway"),
        distance if distance == 0 || looks_like_broadcast => Some("network and broadcast addresses"),
        _ => None,
    }
}
