//! The loss and delay of the virtual network.

/// SplitMix64 (Steele and others, 2014).
#[derive(Debug, Clone, Copy)]
pub(crate) struct Random(pub(crate) u64);

impl Random {
    pub(crate) fn draw(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        mix(self.0)
    }
}

pub(crate) fn mix(mut bits: u64) -> u64 {
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

/// The quality of every link. A datagram takes 0.15 to 0.35 ms, and two in a thousand take 20 ms more.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Link {
    /// The independent loss probability of each datagram.
    pub(crate) loss_permille: u64,
    /// A node's link drops everything for `.1` ms, in about one of `.0` such periods.
    pub(crate) outages: Option<(u64, u64)>,
    /// Overrides the delay spikes: how many datagrams per thousand, and by how many ms.
    pub(crate) spikes: Option<(u64, u64)>,
    /// Two nodes that cannot reach each other.
    pub(crate) cut: Option<(usize, usize)>,
}

impl Link {
    /// How long the datagram takes, in nanoseconds; `None` when it is lost.
    pub(crate) fn carry(&self, (from, to): (usize, usize), now: u64, random: &mut Random) -> Option<u64> {
        let draw = random.draw();
        if draw % 1000 < self.loss_permille || self.is_out(from, now) || self.is_out(to, now) {
            return None;
        }
        if self.cut == Some((from, to)) || self.cut == Some((to, from)) {
            return None;
        }
        let (permille, millis) = self.spikes.unwrap_or((2, 20));
        let spike = if (draw >> 20) % 1000 < permille { millis * 1_000_000 } else { 0 };
        Some(150_000 + (draw >> 40) % 200_000 + spike)
    }

    /// Whether a node's link is down. Time is divided into slots of an outage's length, and some slots are outages.
    fn is_out(&self, node: usize, now: u64) -> bool {
        let Some((one_in, millis)) = self.outages else { return false };
        let node = node as u64;
        let slot = (now / 1_000_000 + mix(node) % millis) / millis;
        let begins = |slot: u64| mix(slot ^ mix(node ^ 0x6f75_7467)).is_multiple_of(one_in);
        // Outages are never adjacent, because they would merge into a longer one.
        begins(slot) && !begins(slot.saturating_sub(1))
    }
}
