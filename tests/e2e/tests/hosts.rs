//! Speakers on a distribution's kernel, with the cards, bonds and VLANs of servers. All setups share the same checks.

use crds::announcement::AnnouncementReason::{RelayBlocked, RelayUnsupported};
use e2e::harness::{Suite, Test};
use e2e::hosts::Cable::{Bridge, Loop};
use e2e::hosts::{Architecture, NATIVE, Setup};
use e2e::lab::LabOptions;
use e2e::large;
use e2e::network::BRIDGE;
use serde_json::json;

use checks::{Stack, check, without_relay};

mod checks;

pub(crate) const SUITE: Suite = Suite {
    name: "hosts",
    areas: &[("setups @alone", TESTS)],
    lab: || LabOptions { tool_sets: &["routers", "guests=amd64"], ..large::lab_options() },
};

pub(crate) const ARM64_SUITE: Suite = Suite {
    name: "arm64",
    areas: &[("guest @alone", ARM64_TESTS)],
    lab: || LabOptions { tool_sets: &["routers", "guests=amd64", "guests=arm64"], ..large::lab_options() },
};

const TESTS: &[(&str, Test)] = &[
    ("long::vlan", |lab| check(lab, &VLAN, Stack::Layer2)),
    ("long::active_backup_under_a_bridge", |lab| check(lab, &BRIDGED_BOND, Stack::Pattern("^(eth|bond|br)[0-9]$"))),
    ("long::lacp", |lab| check(lab, &LACP, Stack::Layer2)),
    ("long::balance_alb", |lab| check(lab, &BALANCE_ALB, Stack::Layer2)),
    ("long::e1000", |lab| check(lab, &Setup { card: "e1000", ..PLAIN }, Stack::Layer2)),
    ("long::ipvs", |lab| check(lab, &Setup { proxy_mode: "ipvs", ..PLAIN }, Stack::Layer2)),
    ("long::vrf", |lab| check(lab, &VRF, Stack::WithPeer(json!({"vrf": "red", "defaultGateway": "IPv4"})))),
    ("long::kernel_without_dup_keeps_connections_with_tee", |lab| check(lab, &WITHOUT_DUP, Stack::Layer2)),
    ("long::kernel_without_log_still_tests_its_relay", |lab| without_relay(lab, &BLOCKED_WITHOUT_LOG, RelayBlocked)),
    ("long::kernel_without_dup_and_tee_gets_a_note", |lab| without_relay(lab, &WITHOUT_DUP_AND_TEE, RelayUnsupported)),
    ("long::fq_with_chrony_turns_the_relay_off", |lab| without_relay(lab, &FQ_WITH_CHRONY, RelayBlocked)),
];

const ARM64_TESTS: &[(&str, Test)] = &[("long::speaker_works_beside_amd64_speakers", |lab| {
    let setup = Setup { architecture: Architecture::Arm64, ..PLAIN };
    check(lab, &setup, Stack::WithPeer(json!({"peerAddress": "192.168.33.2"})))
})];

const PLAIN: Setup = Setup {
    architecture: Architecture::Amd64,
    // 802.3ad uses no port whose speed is unknown.
    card: "virtio-net-pci,speed=1000,duplex=full",
    cables: &[Bridge(BRIDGE)],
    script: "untagged eth0",
    proxy_mode: "nftables",
};

const VLAN: Setup = Setup {
    cables: &[Loop(0), Loop(0), Bridge(NATIVE), Bridge(BRIDGE)],
    script: "switch eth1 eth2 eth3; trunk eth1 eth2 eth3; tagged eth0",
    ..PLAIN
};

const BRIDGED_BOND: Setup = Setup {
    cables: &[Bridge(BRIDGE), Bridge(BRIDGE)],
    script: "bond active-backup; ip link add br0 type bridge; ip link set bond0 master br0; untagged br0",
    ..PLAIN
};

const BALANCE_ALB: Setup = Setup { script: "bond balance-alb; untagged bond0", ..BRIDGED_BOND };

const LACP: Setup = Setup {
    cables: &[Loop(0), Loop(1), Loop(0), Loop(1), Bridge(NATIVE), Bridge(BRIDGE)],
    script: "bond 802.3ad
        switch eth2 eth3 eth4 eth5
        ip -n switch link add channel up type bond mode 802.3ad miimon 100 lacp_rate fast xmit_hash_policy layer3+4
        for port in eth2 eth3; do ip -n switch link set $port master channel; done
        trunk channel eth4 eth5
        tagged bond0
        until grep -q 'Number of ports: 2' /proc/net/bonding/bond0; do sleep 1; done",
    ..PLAIN
};

/// The pods are in the main table, so routes lead there from the VRF, and rules lead their replies back.
const VRF: Setup = Setup {
    script: "switch eth1 eth2 eth3; trunk eth1 eth2 eth3
        ip link add red up type vrf table 10
        tagged eth0 master red
        ip route add default via 192.168.33.2 vrf red
        ip -6 route add default via fd00:33::2 vrf red
        ip route add 10.244.0.0/16 via 10.99.100.1 dev eth0 vrf red
        ip route add fd00:10:244::/48 via fd00:99:100::1 dev eth0 vrf red
        ip rule add from 10.244.0.0/16 lookup 10
        ip -6 rule add from fd00:10:244::/48 lookup 10
        grep -qx 0 /proc/sys/net/ipv4/udp_l3mdev_accept",
    ..VLAN
};

const WITHOUT_DUP: Setup =
    Setup { script: "rm /lib/modules/*/kernel/net/ipv?/netfilter/nft_dup_*; untagged eth0", ..PLAIN };

const WITHOUT_DUP_AND_TEE: Setup =
    Setup { script: "rm /lib/modules/*/kernel/net/ipv?/netfilter/nf*_dup_*; untagged eth0", ..PLAIN };

/// An outbound firewall drops the relay's copies, which only the self-test can find.
const BLOCKED_WITHOUT_LOG: Setup = Setup {
    script: "rm /lib/modules/*/kernel/net/netfilter/nft_log*; untagged eth0
        nft 'table inet firewall { chain output { type filter hook output priority 0; \
            meta l4proto tcp ct state untracked drop; }; }'",
    ..PLAIN
};

/// chrony makes the kernel stamp each packet with its arrival time, and `fq` takes that for the departure time of a copy.
/// The guest has no time server, so `allow` gives chrony a socket.
const FQ_WITH_CHRONY: Setup = Setup {
    script: "untagged eth0
        tc qdisc add dev eth0 root fq
        echo root:x:0:0::/: >> /etc/passwd
        chronyd -x -u root 'allow 127.0.0.1' 'cmdport 0' 'pidfile /run/chronyd.pid'",
    ..PLAIN
};
