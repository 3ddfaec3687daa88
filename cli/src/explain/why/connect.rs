//! `why --connect`: opens one TCP connection to each port, and names the likely causes of a failure.
//!
//! This checks what no speaker can see, such as a router that accepts a session and discards its routes.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::time::Duration;

use crds::speaker::Protocol;
use operator_core::address::{Protocol as Transport, ServicePort};

use super::chain::{Chain, Facts, Link, State, Target};

/// Long enough for one retransmission of the SYN, which follows after 1 s (RFC 6298 §2.1).
const TIMEOUT: Duration = Duration::from_millis(2_500);
/// How many connections are attempted at once.
const PARALLEL: usize = 32;
const STEP: &str = "Connect";

/// Adds one link for each port of each address, and sets [`Chain::reachable`].
pub(super) fn check(facts: &Facts<'_>, chain: &mut Chain) {
    let mut links = Vec::new();
    for target in &chain.targets {
        let (tcp, others): (Vec<ServicePort>, Vec<_>) =
            target.ports.iter().partition(|port| port.protocol == Transport::Tcp);
        let sockets: Vec<_> = tcp.iter().map(|port| SocketAddr::new(target.address, port.number)).collect();
        for (socket, result) in sockets.chunks(PARALLEL).flat_map(connect_all) {
            let mut link = link(facts, target, socket, result);
            if chain.fails_behind_node && link.state == State::Broken {
                link.fix = Some("fix the links above first".to_owned());
            }
            links.push(link);
        }
        links.extend(others.iter().map(|port| {
            let socket = SocketAddr::new(target.address, port.number);
            Link::new(STEP, State::Info, format!("{socket} is not a TCP port, so it was not checked"))
        }));
    }
    if chain.targets.is_empty() {
        links.push(Link::new(STEP, State::Info, "no Service address to connect to"));
    }
    let checked = || links.iter().filter(|link| link.state != State::Info);
    chain.reachable = checked().next().map(|_| checked().all(|link| link.state == State::Ok));
    chain.links.extend(links);
}

/// Returns the local address of each connection, which is closed at once.
fn connect_all(sockets: &[SocketAddr]) -> Vec<(SocketAddr, io::Result<IpAddr>)> {
    let connect = |socket: SocketAddr| Ok(TcpStream::connect_timeout(&socket, TIMEOUT)?.local_addr()?.ip());
    std::thread::scope(|scope| {
        let threads: Vec<_> = sockets.iter().map(|&socket| scope.spawn(move || (socket, connect(socket)))).collect();
        threads
            .into_iter()
            .map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    })
}

fn link(facts: &Facts<'_>, target: &Target, socket: SocketAddr, result: io::Result<IpAddr>) -> Link {
    match result.map(|local| facts.node_with(local)) {
        Ok(Some(node)) => {
            let message = format!("{socket} is open, but this machine is node {node}, so the network was not checked");
            Link::new(STEP, State::Info, message)
        }
        Ok(None) => Link::new(STEP, State::Ok, format!("{socket} accepted a connection from this machine")),
        Err(error) => {
            let fix = likely_causes(error.kind(), &target.protocols);
            Link::broken(STEP, format!("{socket} from this machine: {error}"), Some(&fix))
        }
    }
}

fn likely_causes(error: ErrorKind, protocols: &BTreeSet<Protocol>) -> String {
    if protocols.is_empty() {
        return "no node announces the address; fix the links above first".to_owned();
    }
    if error == ErrorKind::ConnectionRefused {
        return "check that the Service has a ready pod that listens on its targetPort, and that no firewall or other \
                host answers for the address"
            .to_owned();
    }
    if error == ErrorKind::NetworkUnreachable {
        return "check that this machine and its gateway have a route to the address; with BGP, the router may have \
                discarded the route (FRR shows `(Policy)` in `show bgp summary` until it has an inbound policy)"
            .to_owned();
    }
    let of_protocol = protocols.iter().map(|protocol| match protocol {
        Protocol::Layer2 => {
            "this machine is on the announcing interface's segment or has a route to it, and no switch or hypervisor \
             filters the node's ARP and NDP replies"
        }
        Protocol::Bgp => {
            "the router has accepted the route (FRR shows `(Policy)` in `show bgp summary` until it has an inbound \
             policy), and this machine's traffic passes that router"
        }
    });
    let general =
        "the nodes have a route back, and no firewall, NetworkPolicy or loadBalancerSourceRanges drops the packets";
    format!("check that {}", of_protocol.chain([general]).collect::<Vec<_>>().join("; that "))
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use crds::configuration::Content;
    use operator_core::address::Ledger;
    use serde_json::json;

    use super::*;

    /// Connects to these ports of 127.0.0.1. `speaker` is the status of node `a`.
    fn checked(ports: &[(Transport, u16)], speaker: serde_json::Value) -> Chain {
        let speakers = [("a".to_owned(), serde_json::from_value(speaker).unwrap())].into();
        let facts = Facts {
            announcements: &operator_core::address::Announcements::default(),
            content: &Content::default(),
            speakers,
            ledger: Ledger::default(),
            slow_failover: Vec::new(),
        };
        let ports = ports.iter().map(|&(protocol, number)| ServicePort { protocol, number }).collect();
        let target = Target { address: [127, 0, 0, 1].into(), ports, protocols: [Protocol::Bgp].into() };
        let mut chain = Chain::new("test".to_owned(), Vec::new(), vec![target]);
        check(&facts, &mut chain);
        chain
    }

    #[test]
    fn open_port_is_reachable_and_udp_is_not_checked() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let chain = checked(&[(Transport::Tcp, port), (Transport::Udp, port)], json!({}));
        assert_eq!(chain.links.iter().map(|link| link.state).collect::<Vec<_>>(), [State::Ok, State::Info]);
        assert_eq!(chain.reachable, Some(true));
        assert_eq!(checked(&[(Transport::Udp, port)], json!({})).reachable, None);
    }

    #[test]
    fn connection_from_a_node_proves_nothing() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let own = json!({"nodeAddresses": [{"address": "127.0.0.1", "interface": "eth0", "role": "Interface"}]});
        let chain = checked(&[(Transport::Tcp, listener.local_addr().unwrap().port())], own);
        assert!(chain.reachable.is_none() && chain.links[0].message.contains("is node a"), "{chain:?}");
    }

    #[test]
    fn causes_depend_on_the_error_and_the_protocol() {
        let causes = |error, protocol| likely_causes(error, &[protocol].into());
        let (bgp, layer2) = (causes(ErrorKind::TimedOut, Protocol::Bgp), causes(ErrorKind::TimedOut, Protocol::Layer2));
        assert!(bgp.contains("inbound policy") && !bgp.contains("ARP"), "{bgp}");
        assert!(layer2.contains("ARP") && !layer2.contains("inbound policy"), "{layer2}");
        assert!(causes(ErrorKind::ConnectionRefused, Protocol::Bgp).contains("targetPort"));
    }
}
