//! The recorder on a real bridge, in network namespaces of its own.

use super::*;
use std::net::IpAddr;

#[path = "../../../../support/user_namespace.rs"]
mod user_namespace;

#[test]
fn forwarded_unicast_answers_are_seen_once_and_other_traffic_is_not() {
    if let Err(error) = Command::new("ip").arg("-Version").output() {
        return user_namespace::skip::skip(&format!("iproute2's `ip` cannot be started: {error}"));
    }
    user_namespace::in_own_network(|| {
        let hosts = ["lbrec-a", "lbrec-b"].map(Host::new);
        ip("link add br0 type bridge");
        ip("link set br0 up");
        for (index, host) in hosts.iter().enumerate() {
            host.join("br0", index + 1);
        }
        let start = Timestamp::now();
        let recorder = Recorder::start("br0").unwrap();
        for target in ["10.99.0.2", "fd99::2"] {
            hosts[0].send_datagram_to(target);
        }
        std::thread::sleep(READ_TIMEOUT);
        let captures = recorder.captures(start, Timestamp::now());
        let claims_of = |address: &str| {
            let address: IpAddr = address.parse().unwrap();
            captures
                .iter()
                .filter_map(|capture| capture.parsed.claim())
                .filter(|claim| claim.address == address && !claim.gratuitous)
                .count()
        };
        // The bridge only forwards the replies between two ports. The second host may also resolve the first one, at
        // most once in this short time.
        assert!((1..=2).contains(&claims_of("10.99.0.2")), "{captures:?}");
        assert!((1..=2).contains(&claims_of("fd99::2")), "{captures:?}");
        let frames = recorder.frames(start, Timestamp::now());
        assert!(frames.iter().all(|frame| matches!(frame.bytes[12..14], [8, 6] | [0x86, 0xdd])));
        let mut instants: Vec<_> = frames.iter().map(|frame| (frame.at, frame.bytes.clone())).collect();
        instants.dedup();
        assert_eq!(instants.len(), frames.len(), "a frame was recorded twice");
        assert_eq!(recorder.lost(), 0);
    });
}

#[test]
fn error_names_a_missing_interface() {
    let error = Recorder::start("nosuchbridge0").err().unwrap();
    assert!(format!("{error:#}").contains("nosuchbridge0"), "{error:#}");
}

/// A host with a network namespace of its own, held by a sleeping process.
struct Host {
    holder: std::process::Child,
    name: &'static str,
}

impl Host {
    fn new(name: &'static str) -> Self {
        let holder = Command::new("unshare").args(["--net", "sleep", "60"]).spawn().unwrap();
        let namespace = |pid: &str| std::fs::read_link(format!("/proc/{pid}/ns/net")).unwrap();
        while namespace(&holder.id().to_string()) == namespace("thread-self") {
            std::thread::sleep(Duration::from_millis(5));
        }
        Host { holder, name }
    }

    fn join(&self, bridge: &str, number: usize) {
        let (name, pid) = (self.name, self.holder.id());
        ip(&format!("link add {name} type veth peer name eth0 netns {pid}"));
        ip(&format!("link set {name} master {bridge}"));
        ip(&format!("link set {name} up"));
        self.run("ip link set lo up");
        self.run("ip link set eth0 up");
        self.run(&format!("ip addr add 10.99.0.{number}/24 dev eth0"));
        self.run(&format!("ip addr add fd99::{number}/64 dev eth0 nodad"));
    }

    /// Sends a datagram to a closed port, which makes the kernel resolve the address.
    fn send_datagram_to(&self, address: &str) {
        self.run(&format!("timeout 5 bash -c echo>/dev/udp/{address}/9"));
    }

    fn run(&self, command: &str) {
        let target = self.holder.id().to_string();
        let status = Command::new("nsenter").args(["--net", "--target", &target]).args(command.split(' ')).output();
        let output = status.unwrap();
        assert!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.holder.kill().unwrap();
        self.holder.wait().unwrap();
    }
}

fn ip(arguments: &str) {
    let output = Command::new("ip").args(arguments.split(' ')).output().unwrap();
    assert!(output.status.success(), "ip {arguments}: {}", String::from_utf8_lossy(&output.stderr));
}
