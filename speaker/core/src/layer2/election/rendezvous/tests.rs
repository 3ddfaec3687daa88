use proptest::prelude::*;

use super::*;

/// From an implementation of the header's formula in another language.
#[test]
fn the_scores_of_rule_one_never_change() {
    let golden = [
        ("node-a", "192.0.2.10", 0xb5e3_b83d_be14_7aad),
        ("node-b", "192.0.2.10", 0x2b63_c860_4711_06d2),
        ("node-a", "192.0.2.11", 0x9504_c68f_1eab_f4e7),
        ("node-a", "2001:db8::1", 0x8c7c_817d_6a9d_2699),
        ("", "0.0.0.0", 0x1d85_d55c_9dd6_4d78),
    ];
    for (node, address, expected) in golden {
        let score = Ticket::of_node(&node.into()).score(Ticket::of_address(address.parse().unwrap()));
        assert_eq!(score, expected, "{node} for {address}: {score:#018x}");
    }
}

#[test]
fn the_owners_of_rule_one_never_change() {
    let nodes = names(5);
    let owners: Vec<_> = (0..16).map(|last| &owner(&nodes, address(last))["node-00".len()..]).collect();
    assert_eq!(owners.concat(), "2440214012224232");
}

#[test]
fn a_higher_weight_wins_whatever_the_score() {
    let nodes = names(20);
    let tickets = tickets(&nodes);
    for preferred in 0..20 {
        let mut weights = vec![10; 20];
        weights[preferred] = 11;
        assert_eq!(winner(address(7), &tickets, &weights), Some(preferred));
    }
}

#[test]
fn among_equal_weights_the_score_decides() {
    let nodes = names(20);
    let weights: Vec<_> = (0..20).map(|node| u32::from(node % 2 == 0) * 5).collect();
    let even: Vec<_> = nodes.iter().step_by(2).cloned().collect();
    for last in 0..50 {
        let elected = winner(address(last), &tickets(&nodes), &weights).unwrap();
        assert_eq!(nodes[elected].as_str(), owner(&even, address(last)));
    }
}

/// By Pearson's statistic, the sum over the nodes of (share - fair)² / fair. For a perfect hash its mean is the number of nodes less
/// one, its variance twice that.
#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn a_thousand_sets_of_addresses_are_spread_no_less_evenly_than_by_a_perfect_hash() {
    const SETS: u32 = 1_000;
    const SIZE: u32 = 256;
    for count in [2, 3, 5, 10, 50] {
        let nodes = names(count);
        let (tickets, weights) = (tickets(&nodes), vec![0; count]);
        let fair = f64::from(SIZE) / f64::from(u32::try_from(count).unwrap());
        let uneven = |set: u32| -> f64 {
            let mut shares = vec![0_u32; count];
            let addresses = (0..SIZE).map(|index| address(set * SIZE + index));
            addresses.for_each(|address| shares[winner(address, &tickets, &weights).unwrap()] += 1);
            shares.iter().map(|share| (f64::from(*share) - fair).powi(2) / fair).sum()
        };
        let mean = (0..SETS).map(uneven).sum::<f64>() / f64::from(SETS);
        let expected = f64::from(u32::try_from(count - 1).unwrap());
        // Three standard errors of the mean of so many sets.
        let bound = expected + 3.0 * (2.0 * expected / f64::from(SETS)).sqrt();
        assert!(mean < bound, "{count} nodes: {mean}, a perfect hash has {expected} and hardly ever {bound}");
    }
}

#[test]
fn neighbouring_addresses_are_spread_over_three_nodes() {
    // As in a small cluster with one pool of sixteen.
    let nodes = names(3);
    let owners: std::collections::BTreeSet<_> = (0..16).map(|last| owner(&nodes, address(last))).collect();
    assert_eq!(owners.len(), 3);
}

proptest! {
    #[test]
    fn removing_a_node_moves_only_its_addresses(count in 2..40_usize, gone in any::<prop::sample::Index>(), base in any::<u32>()) {
        let nodes = names(count);
        let mut left = nodes.clone();
        let gone = left.remove(gone.index(count));
        for address in (0..50).map(|offset| address(base.wrapping_add(offset))) {
            let before = owner(&nodes, address);
            if before != gone.as_str() {
                prop_assert_eq!(owner(&left, address), before);
            }
        }
    }

    #[test]
    fn adding_a_node_moves_addresses_only_to_it(count in 1..40_usize, base in any::<u32>()) {
        let nodes = names(count);
        let mut more = nodes.clone();
        more.push("the-new-one".into());
        more.sort();
        for address in (0..50).map(|offset| address(base.wrapping_add(offset))) {
            let after = owner(&more, address);
            if after != "the-new-one" {
                prop_assert_eq!(after, owner(&nodes, address));
            }
        }
    }
}

fn names(count: usize) -> Vec<NodeName> {
    let mut names: Vec<_> = (0..count).map(|index| NodeName::from(format!("node-{index:03}"))).collect();
    names.sort();
    names
}

fn tickets(nodes: &[NodeName]) -> Vec<Ticket> {
    nodes.iter().map(Ticket::of_node).collect()
}

fn winner(address: IpAddr, tickets: &[Ticket], weights: &[u32]) -> Option<usize> {
    (0..tickets.len()).max_by_key(|node| Bid::new(weights[*node], tickets[*node], Ticket::of_address(address)))
}

fn owner(nodes: &[NodeName], address: IpAddr) -> &str {
    nodes[winner(address, &tickets(nodes), &vec![0; nodes.len()]).unwrap()].as_str()
}

fn address(index: u32) -> IpAddr {
    std::net::Ipv4Addr::from(0x0a00_0000_u32.wrapping_add(index)).into()
}
