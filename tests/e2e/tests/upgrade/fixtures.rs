//! Captures what a running release stores and sends. `tests/fixtures/releases/README.md` describes the files.

use std::collections::BTreeMap;
use std::io::{ErrorKind, Read, Write};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixStream};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use e2e::cluster::node::Node;
use e2e::lab::Lab;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform};
use e2e::system::site;
use e2e::system::tools::repository;
use serde_json::{Value, json};
use socket2::{Domain, Protocol, Socket, Type};

use crate::upgrade::{Release, SHOP};

const GOSSIP_PORT: u16 = 7945;
/// Long enough for a speaker to resume after a handover and to gossip its record.
const LISTEN: Duration = Duration::from_secs(10);

/// Writes the fixtures of the installed release, if `LBSTACK_WRITE_FIXTURES` is set.
pub(crate) fn write_if_requested(platform: &Platform<'_>, release: Release) -> Result<()> {
    if std::env::var_os("LBSTACK_WRITE_FIXTURES").is_none() {
        return Ok(());
    }
    let (lab, directory) = (platform.lab, repository().join("tests/fixtures/releases").join(release.version));
    platform.wait_idle(Duration::from_secs(3))?;
    std::fs::create_dir_all(&directory)?;
    let get = |file: &str, arguments: &[&str]| {
        let object: Value = serde_json::from_str(&lab.kubectl(&[&["get", "-o", "json"], arguments].concat())?)?;
        site::write(&directory.join(format!("{file}.json")), format!("{object}\n"))
    };
    get("configuration", &["configmap", "lbstack-configuration", "-n", NAMESPACE])?;
    get("ledger", &["configmap", "lbstack-ledger", "-n", NAMESPACE])?;
    get("history", &["configmap", "lbstack-history", "-n", NAMESPACE])?;
    get("stack", &["lbs", "lbstack", "-n", NAMESPACE])?;
    get("speakers", &["speakers", "-n", NAMESPACE])?;
    get("services", &["services", "-n", SHOP, "--show-managed-fields"])?;
    let root = speaker_root(lab, "a")?;
    site::write(&directory.join("view.json"), std::fs::read(root.join("var/lib/lbstack/view.json"))?)?;
    get("objects", &["ipaddresspools,bgppeers,bfdprofiles", "-n", NAMESPACE])?;
    get("passwords", &["secret", "lbstack-bgp-passwords", "-n", NAMESPACE])?;
    get("endpointslices", &["endpointslices", "-n", NAMESPACE])?;
    site::write(&directory.join("membership-key.bin"), std::fs::read(root.join("etc/lbstack/membership/key"))?)?;
    write_messages(lab, &directory)?;
    platform.wait_settled(DEFAULT_TIMEOUT).map(drop)
}

/// The root directory of a node's speaker.
fn speaker_root(lab: &Lab, node: &str) -> Result<PathBuf> {
    let on_node = format!("--field-selector=spec.nodeName={node}");
    let pods = lab.get_json(&["pods", "-n", NAMESPACE, "-l", "lbstack.dev/component=speaker", &on_node])?;
    let pod = pods["items"][0]["metadata"]["name"].as_str().context("the node has no speaker")?;
    let pid = lab.pod_processes(NAMESPACE, pod, "lbstack")?.iter().map(|process| process.pid).min();
    Ok(format!("/proc/{}/root", pid.context("no process")?).into())
}

/// Acts as a new speaker on node b that exits at once. The old one then resumes, and gossips its record to node a.
fn write_messages(lab: &Lab, directory: &Path) -> Result<()> {
    let gossip = lab.node("a")?.netns()?.thread(received_gossip)?;
    let node = lab.node("b")?;
    site::write(&directory.join("handover-bgp.json"), format!("{}\n", bgp_handover(&node)?))?;
    site::write(&directory.join("handover-layer2.bin"), layer2_handover(&node)?)?;
    site::write(&directory.join("gossip.bin"), gossip.join().ok().context("the capture panicked")??)
}

fn connect(node: &Node, name: String) -> Result<UnixStream> {
    let stream = node.netns()?.within(move || Ok(UnixStream::connect_addr(&SocketAddr::from_abstract_name(name)?)?))?;
    stream.set_read_timeout(Some(LISTEN))?;
    Ok(stream)
}

/// The answer to a request without keys, which the speaker sends in one write.
fn layer2_handover(node: &Node) -> Result<Vec<u8>> {
    let mut stream = connect(node, format!("lbstack-membership/[::]:{GOSSIP_PORT}"))?;
    stream.write_all(&[0])?;
    let mut answer = vec![0; 1024];
    let length = stream.read(&mut answer)?;
    answer.truncate(length);
    Ok(answer)
}

/// The three lists of handover version 1. They are never confirmed, so the speaker keeps its sessions.
fn bgp_handover(node: &Node) -> Result<Value> {
    let mut stream = connect(node, format!("lbstack-bgp/{NAMESPACE}"))?;
    stream.write_all(&[1])?;
    let mut list = || -> Result<Vec<Value>> {
        let count = u32::from_be_bytes(array(&mut stream)?);
        let state = |_| {
            // The first byte carries the socket, which a plain read closes.
            let [_, length @ ..] = array::<5>(&mut stream)?;
            Ok(serde_json::from_reader((&mut stream).take(u32::from_be_bytes(length).into()))?)
        };
        (0..count).map(state).collect()
    };
    Ok(json!({"bgpSessions": list()?, "bfdPorts": list()?, "bfdSessions": list()?}))
}

fn array<const N: usize>(stream: &mut UnixStream) -> Result<[u8; N]> {
    let mut bytes = [0; N];
    stream.read_exact(&mut bytes)?;
    Ok(bytes)
}

/// One gossip datagram of each length that arrives in this namespace. Most of the others are heartbeats.
fn received_gossip() -> Result<Vec<u8>> {
    const IP_HEADER: usize = 20;
    const UDP_HEADER: usize = 8;
    let mut socket = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::UDP))?;
    socket.set_read_timeout(Some(Duration::from_secs(1)))?;
    let (began, mut packet, mut by_length) = (Instant::now(), [0; 2048], BTreeMap::new());
    while began.elapsed() < LISTEN {
        let udp = match socket.read(&mut packet) {
            Ok(length) => &packet[IP_HEADER..length],
            Err(error) if error.kind() == ErrorKind::WouldBlock => continue,
            Err(error) => bail!("reading gossip: {error}"),
        };
        if udp[2..4] == GOSSIP_PORT.to_be_bytes() {
            by_length.insert(u16::try_from(udp.len() - UDP_HEADER)?, udp[UDP_HEADER..].to_vec());
        }
    }
    Ok(by_length.into_iter().flat_map(|(length, datagram)| length.to_be_bytes().into_iter().chain(datagram)).collect())
}
