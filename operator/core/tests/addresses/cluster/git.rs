//! The pools in Git, and the accepted configuration, which also has the draining addresses of removed ranges.

use super::super::convert::{configuration, number};
use super::super::operation::{PoolEdit, within};
use super::super::plain::{Address, Git, NAMESPACES, POOLS, Pin, Pool, Removal, UNKNOWN_POOL, family};
use super::Cluster;

/// The initial pool of each block, and an empty configuration.
pub(super) fn first() -> (Vec<(Pool, bool)>, Git) {
    let four = |block| (within(block, 0), within(block, 3));
    let six = |block| (within(block, 4), within(block, 5));
    let blocks = vec![
        (Pool::new(POOLS[0], vec![four(0), six(0)]), true),
        (Pool::new(POOLS[1], vec![four(1)]), true),
        (Pool::new(POOLS[2], vec![six(2)]), true),
        (Pool::new(POOLS[3], vec![six(3), four(3)]), false),
    ];
    let git = Git { class: "", removal: Removal::Drain, drain_for: 300, pools: Vec::new() };
    (blocks, git)
}

impl Cluster {
    /// Activates the configuration in Git. With `forget_previous`, the previous configuration counts as lost.
    pub(super) fn accept(&mut self, forget_previous: bool) {
        let mut pools: Vec<Pool> =
            self.blocks.iter().filter(|(_, is_in_git)| *is_in_git).map(|(pool, _)| pool.clone()).collect();
        if self.reversed {
            pools.reverse();
        }
        let former = Git { pools, ..self.accepted.clone() };
        let former = std::mem::replace(&mut self.accepted, former);
        if !forget_previous && self.accepted.removal != Removal::Release {
            self.keep_draining(&former);
        }
        self.number += 1;
        self.allocator.configure(&configuration(self.number, &self.accepted));
        if let Some(model) = &mut self.model {
            model.git = self.accepted.clone();
        }
        self.exempt_removed();
    }

    /// Marks each held address that no pool lists as draining, in its previous pool if that is known.
    fn keep_draining(&mut self, former: &Git) {
        let is_listed = |pool: &Pool, address| pool.addresses().contains(&address) && pool.exclude != Some(address);
        let holdings = self.allocator.holdings();
        for held in holdings.by_address.keys().map(|held| number(*held)) {
            if self.accepted.pools.iter().any(|pool| is_listed(pool, held)) {
                continue;
            }
            let of = |pool: &&Pool| pool.addresses().contains(&held) || pool.draining.contains(&held);
            let reported = holdings.forgotten.get(&super::ip(held)).map(String::as_str);
            match former.pools.iter().find(of) {
                Some(pool) => self.drain(pool, held),
                None => {
                    let name = POOLS.into_iter().find(|name| reported == Some(*name)).unwrap_or(UNKNOWN_POOL);
                    self.drain(&Pool::new(name, Vec::new()), held);
                }
            }
        }
    }

    fn drain(&mut self, former: &Pool, held: Address) {
        if !self.accepted.pools.iter().any(|pool| pool.name == former.name) {
            let left = Pool { ranges: vec![], exclude: None, reserved: vec![], draining: vec![], ..former.clone() };
            self.accepted.pools.push(left);
        }
        let pools = self.accepted.pools.iter_mut().filter(|pool| pool.name == former.name);
        pools.for_each(|pool| pool.draining.push(held));
    }

    pub(super) fn edit_pool(&mut self, block: u8, edit: &PoolEdit) {
        if let PoolEdit::Rename(to) = edit {
            self.rename(block, POOLS[usize::from(*to)]);
        }
        let (pool, is_in_git) = &mut self.blocks[usize::from(block)];
        match edit {
            PoolEdit::Ranges(ranges) => {
                let range = |(first, length): &(u8, u8)| {
                    let end = if *first < 4 { 3 } else { 5 };
                    (within(block, *first), within(block, (first + length).min(end)))
                };
                pool.ranges = ranges.iter().map(range).collect();
            }
            PoolEdit::Remove => *is_in_git = false,
            PoolEdit::Add => {
                *is_in_git = true;
                pool.ranges = vec![(within(block, 0), within(block, 3)), (within(block, 4), within(block, 5))];
            }
            PoolEdit::Rename(_) => {}
            PoolEdit::Exclude(address) => pool.exclude = address.map(|number| within(block, number)),
            PoolEdit::AvoidBuggy(on) => pool.avoids_buggy = *on,
            PoolEdit::AutoAssign(on) => pool.auto_assign = *on,
            PoolEdit::Paused(on) => pool.paused = *on,
            PoolEdit::Pin(pin) => pool.pin = pin.map(read_pin),
            PoolEdit::Quota(quota) => pool.pin = Some(Pin { quota: Some(*quota), ..Pin::default() }),
            PoolEdit::Reserve(Some((service, number))) => {
                let (of, address) = (super::apply::service_name(*service), within(block, *number));
                pool.reserved.retain(|(name, at)| *at != address && (*name != of || family(*at) != family(address)));
                pool.reserved.push((of, address));
            }
            PoolEdit::Reserve(None) => pool.reserved.clear(),
        }
    }

    /// Renames the pool of a block. If another pool has that name, the two swap names.
    fn rename(&mut self, block: u8, to: &'static str) {
        let from = self.blocks[usize::from(block)].0.name;
        for (pool, _) in &mut self.blocks {
            if pool.name == to {
                pool.name = from;
            }
        }
        self.blocks[usize::from(block)].0.name = to;
    }

    /// Removes all restrictions and adds enough addresses for every Service.
    pub(crate) fn make_room(&mut self) {
        self.nodes.keys().for_each(|node| self.allocator.unblock(|of| *of == super::Blocker::Node(node.to_string())));
        self.nodes.clear();
        self.model.iter_mut().for_each(|model| model.nodes.clear());
        for (number, (pool, is_in_git)) in self.blocks.iter_mut().enumerate() {
            let more = Address::try_from(number).unwrap_or(0) * 20;
            *is_in_git = true;
            *pool = Pool::new(pool.name, pool.ranges.clone());
            pool.ranges.extend([(100 + more, 119 + more), (1_100 + more, 1_119 + more)]);
        }
        self.accept(false);
    }
}

fn read_pin((priority, namespaces, namespace_label, label, quota): (u8, u8, u8, u8, u8)) -> Pin {
    let some = |label: u8| (label > 0).then_some(label);
    let named = NAMESPACES.into_iter().enumerate().filter(|(bit, _)| namespaces & (1 << bit) != 0);
    Pin {
        priority: (priority < 3).then(|| priority.into()),
        // With all three bits set, the pool is pinned only by Service labels or priority.
        namespaces: named.map(|(_, name)| name).filter(|_| namespaces != 7).collect(),
        namespace_label: some(namespace_label).filter(|_| namespaces != 7),
        label: some(label).filter(|_| namespaces % 2 == 0),
        quota: some(quota).map(|quota| quota.min(3)),
    }
}
