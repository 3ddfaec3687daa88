//! The identity rule: a node's session stays the same one if its peer's name or its router stays.

use crate::PeerConfig;

impl PeerConfig {
    /// Whether both connect to the same router.
    pub fn has_same_router(&self, other: &Self) -> bool {
        self.target == other.target
    }
}

/// For each `new` peer of one node, the position of the `old` peer whose session it continues.
///
/// The closest match wins, so peers that exchange their names keep their connections.
pub fn continued(old: &[&PeerConfig], new: &[&PeerConfig]) -> Vec<Option<usize>> {
    let rules: [fn(&PeerConfig, &PeerConfig) -> bool; 4] = [
        |old, new| old.name == new.name && old.has_same_endpoints(new),
        PeerConfig::has_same_endpoints,
        |old, new| old.name == new.name,
        PeerConfig::has_same_router,
    ];
    let mut found = vec![None; new.len()];
    for is_same in rules {
        for (index, new) in new.iter().enumerate() {
            let is_match = |at: &usize| is_same(old[*at], new) && !found.contains(&Some(*at));
            found[index] = found[index].or_else(|| (0..old.len()).find(is_match));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{PeerAsn, Target};

    fn peer(name: &str, router: u8) -> PeerConfig {
        PeerConfig::new(name, 1, PeerAsn::External, Target::Address([192, 0, 2, router].into()))
    }

    #[test]
    fn session_follows_its_router_or_else_its_name() {
        let old = [&peer("left", 1), &peer("right", 2)];
        assert_eq!(continued(&old, &[&peer("left", 2), &peer("right", 1)]), [Some(1), Some(0)]);
        assert_eq!(continued(&old, &[&peer("new", 3), &peer("right", 4)]), [None, Some(1)]);
        let other_port = PeerConfig { port: 1179, ..peer("new", 1) };
        assert_eq!(continued(&old, &[&other_port]), [Some(0)]);
        assert_eq!(continued(&old, &[&other_port, old[0]]), [None, Some(0)]);
    }
}
