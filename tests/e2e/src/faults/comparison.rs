//! Compares what a client gets from each Service with what its conditions `Announced` and `Reachable` say.
//!
//! The client is new, so it has no cached neighbor. It connects from the segment if a host answers for the address
//! there, and from every router that has a route to it.

use std::collections::BTreeMap;
use std::io::{ErrorKind, Read, Write};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use crds::names::object::API_SERVER;
use serde_json::Value;

use crate::lab::Lab;
use crate::network::netns::Netns;
use crate::network::{Host, ROUTER_NUMBERS};
use crate::platform::condition;
use crate::platform::service::{ANNOUNCED, REACHABLE};

/// How many Services are compared. Tests with more create them alike.
const MAX_SERVICES: usize = 16;
/// How many connections are tried at once. The pods and routes of a dead node get their share until Kubernetes or the
/// router drops them.
const CONNECTIONS: usize = 16;
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// What shows that a connection works.
#[derive(Clone, Copy)]
enum Proof {
    Handshake,
    /// The pod must also respond to a request. The kernel of a node whose processes hang still completes handshakes.
    /// A test's own listener that accepts no connection looks the same.
    Response,
}

/// What a client gets from a port, from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Reply {
    /// No host answers for the address, and no router has a route.
    NoPath,
    Timeout,
    /// A node has the address, and the Service has no ready endpoint.
    Refused,
    /// Some connections succeed.
    Connected,
    AlwaysConnected,
}

/// What a client sees of one address.
#[derive(Debug)]
struct Seen {
    address: IpAddr,
    /// The MACs that answer for it on the segment.
    responders: Vec<String>,
    reply: Reply,
}

/// Marks an error about `Reachable`, which follows a change more slowly than `Announced`.
#[derive(Debug)]
pub(super) struct ProbesDisagree;

impl std::fmt::Display for ProbesDisagree {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("the probes and the client disagree")
    }
}

/// Marks an error about an address that has a path, but no answer. If the fault lies behind a node that announces the
/// address, `Announced` is right, and only `Reachable` can show that fault.
#[derive(Debug)]
pub(super) struct PathTimesOut;

impl std::fmt::Display for PathTimesOut {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("an announced address does not answer")
    }
}

/// Compares once, and returns the number of Services that were compared.
///
/// # Errors
/// A condition contradicts the client, or the Services cannot be read.
pub(super) fn compare(lab: &Lab) -> Result<usize> {
    let services = lab.get_json(&["services", "-A"]).context("the API server does not answer")?;
    let services = services["items"].as_array().into_iter().flatten();
    let services: Vec<_> = services.filter(|it| !condition(it, ANNOUNCED).0.is_empty()).take(MAX_SERVICES).collect();
    let routers = ROUTER_NUMBERS.filter_map(|number| Netns::open(&Host::router(number).ok()?.name).ok());
    let routers = &routers.collect::<Vec<_>>();
    thread::scope(|scope| {
        let threads: Vec<_> =
            services.iter().map(|it| scope.spawn(move || compare_service(lab, routers, it))).collect();
        threads.into_iter().try_for_each(|thread| thread.join().map_err(|_| anyhow!("a comparison panicked"))?)
    })?;
    Ok(services.len())
}

fn compare_service(lab: &Lab, routers: &[Netns], service: &Value) -> Result<()> {
    let (metadata, spec) = (&service["metadata"], &service["spec"]);
    let mut ports = spec["ports"].as_array().into_iter().flatten();
    let port = ports.find(|port| port["protocol"] == "TCP").and_then(|port| u16::try_from(port["port"].as_u64()?).ok());
    // Endpoints that a test writes itself have no pod behind them.
    let port = port.filter(|_| !spec["selector"].is_null() || metadata["name"] == API_SERVER);
    let (status, reason, message) = condition(service, ANNOUNCED);
    let entries = service["status"]["loadBalancer"]["ingress"].as_array().into_iter().flatten();
    let addresses = entries.filter_map(|entry| entry["ip"].as_str()?.parse().ok());
    // A test's routers vanish when it ends, which the speakers notice only after the hold time.
    let is_visible = |address: &IpAddr| {
        !routers.is_empty() || (!message.contains("protocol bgp") && route(lab.client().netns(), *address).is_some())
    };
    let proof = if status == "True" { Proof::Handshake } else { Proof::Response };
    let seen = addresses.filter(is_visible).map(|address| look(lab, routers, address, port, proof));
    let seen = seen.collect::<Result<Vec<_>>>()?;
    let macs = lab.all_nodes().iter().map(|node| (node.name().to_owned(), node.host().mac().to_lowercase())).collect();
    let (reachable, _, probes) = condition(service, REACHABLE);
    // An address can be announced and still not answer, if the Service says so.
    let has_paths = status == "True" && seen.iter().all(|seen| seen.reply > Reply::NoPath);
    let is_reported = has_paths && reachable == "False";
    if !is_reported && !agrees((&status, &reason, &message), &seen, &macs) {
        let error = anyhow!(
            "Service {}/{} says Announced={status} ({reason}: {message}) and Reachable={reachable}, but a client sees {seen:?}",
            metadata["namespace"].as_str().unwrap_or_default(),
            metadata["name"].as_str().unwrap_or_default(),
        );
        let times_out = has_paths && seen.iter().any(|seen| seen.reply == Reply::Timeout);
        return Err(if times_out { error.context(PathTimesOut) } else { error });
    }

    // The client tries only one port, and a warning names a fault that lies before the node.
    let is_comparable = port.is_some() && spec["ports"][1].is_null() && reason == "Announced";
    if is_comparable && !probes_agree(&reachable, &seen) {
        let name = &metadata["name"];
        return Err(anyhow!("Service {name} says Reachable={reachable} ({probes}), but a client sees {seen:?}")
            .context(ProbesDisagree));
    }
    Ok(())
}

fn probes_agree(status: &str, seen: &[Seen]) -> bool {
    match (status, seen.iter().map(|seen| seen.reply).min()) {
        ("True", Some(worst)) => worst >= Reply::Connected,
        ("False", Some(worst)) => worst < Reply::AlwaysConnected,
        _ => true,
    }
}

/// `macs` has the MAC of each node.
fn agrees((status, reason, message): (&str, &str, &str), seen: &[Seen], macs: &BTreeMap<String, String>) -> bool {
    if status != "True" {
        return seen.is_empty() || seen.iter().any(|seen| seen.reply < Reply::Connected);
    }
    let names_the_responder = |seen: &Seen| {
        let is_named =
            |node: &str| message.contains(&format!("{} from node {node} with protocol layer2", seen.address));
        macs.iter().all(|(node, mac)| !is_named(node) || seen.responders.contains(mac))
    };
    // Another reason warns that the address may not work.
    reason != "Announced" || seen.iter().all(|seen| seen.reply >= Reply::Refused && names_the_responder(seen))
}

/// Without a `port`, a path counts as a refusal, which contradicts neither status.
fn look(lab: &Lab, routers: &[Netns], address: IpAddr, port: Option<u16>, proof: Proof) -> Result<Seen> {
    let client = lab.client();
    let is_routed = |router: &&Netns| route(router, address).is_some_and(|route| route.contains(" via "));
    let responders = client.responders(address)?;
    let on_segment = Some(client.netns()).filter(|netns| !responders.is_empty() && route(netns, address).is_some());
    let mut reply = Reply::NoPath;
    for netns in routers.iter().filter(is_routed).chain(on_segment) {
        let Some(port) = port else { return Ok(Seen { address, responders, reply: Reply::Refused }) };
        reply = reply.max(netns.within(move || Ok(connect((address, port).into(), proof)))?);
    }
    Ok(Seen { address, responders, reply })
}

fn route(netns: &Netns, address: IpAddr) -> Option<String> {
    netns.run("ip", &["route", "get", &address.to_string()]).ok()
}

/// The best reply to any connection.
fn connect(target: SocketAddr, proof: Proof) -> Reply {
    let attempt = || match TcpStream::connect_timeout(&target, CONNECT_TIMEOUT) {
        Ok(stream) if matches!(proof, Proof::Response) && is_silent(&stream) => Reply::Timeout,
        Ok(_) => Reply::Connected,
        Err(error) if error.kind() == ErrorKind::ConnectionRefused => Reply::Refused,
        Err(_) => Reply::Timeout,
    };
    // A new thread is in the network namespace of its parent.
    thread::scope(|scope| {
        let attempts: Vec<_> = (0..CONNECTIONS).map(|_| scope.spawn(attempt)).collect();
        let replies: Vec<_> = attempts.into_iter().filter_map(|attempt| attempt.join().ok()).collect();
        let all = replies.iter().all(|reply| *reply == Reply::Connected).then_some(Reply::AlwaysConnected);
        all.or(replies.into_iter().max()).unwrap_or(Reply::Timeout)
    })
}

/// Whether a request gets neither data nor a close. A server of another protocol refuses it, which is a response.
fn is_silent(mut stream: &TcpStream) -> bool {
    let sent =
        stream.set_read_timeout(Some(RESPONSE_TIMEOUT)).and_then(|()| stream.write_all(b"GET / HTTP/1.0\r\n\r\n"));
    sent.and_then(|()| stream.read(&mut [0])).is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn handshake_without_a_process_is_no_response() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let target = listener.local_addr().unwrap();
        thread::scope(|scope| {
            scope.spawn(|| {
                listener.incoming().take(CONNECTIONS).for_each(|it| it.unwrap().write_all(b"hello").unwrap())
            });
            assert_eq!(connect(target, Proof::Response), Reply::AlwaysConnected);
        });
        assert_eq!(connect(target, Proof::Handshake), Reply::AlwaysConnected);
        assert_eq!(connect(target, Proof::Response), Reply::Timeout);
    }

    #[test]
    fn condition_must_match_the_reply_and_the_answering_node() {
        let macs = [("a".to_owned(), "mac-a".to_owned()), ("c".to_owned(), "mac-c".to_owned())].into();
        let announced = ("True", "Announced", "announcing 192.0.2.1 from node c with protocol layer2");
        let (warned, withheld) = (("True", "KernelAnswers", announced.2), ("False", "NoEndpoints", ""));
        for (condition, responder, reply, expected) in [
            (announced, Some("mac-c"), Reply::Connected, true),
            (announced, Some("mac-a"), Reply::Connected, false),
            (announced, Some("mac-c"), Reply::Timeout, false),
            (announced, None, Reply::NoPath, false),
            (warned, None, Reply::NoPath, true),
            (withheld, Some("mac-c"), Reply::Refused, true),
            (withheld, Some("mac-c"), Reply::Connected, false),
        ] {
            let responders = responder.into_iter().map(str::to_owned).collect();
            let seen = [Seen { address: [192, 0, 2, 1].into(), responders, reply }];
            assert_eq!(agrees(condition, &seen, &macs), expected, "{condition:?} {seen:?}");
        }
    }
}
