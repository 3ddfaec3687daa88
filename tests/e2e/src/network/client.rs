//! A client host on the segment, with `curl`, `arping`, neighbor solicitations, a neighbor table and HTTP probes.
//!
//! Everything runs inside the client's network namespace. A client never uses the Kubernetes API.

#[cfg(test)]
mod tests;

use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result};
use jiff::Timestamp;
use serde::Deserialize;

use crate::network::netns::Netns;
use crate::observers::probe::Probe;
use crate::observers::probe::report::Answer;
use crate::observers::recorder::Recorder;
use crate::observers::recorder::solicitor::Solicitor;
use crate::wait::until;

/// The interface of every host of the lab.
const INTERFACE: &str = "eth0";

/// How long the client repeats its request while it waits for the first reply.
const FIRST_REPLY_TIMEOUT: Duration = Duration::from_secs(1);
const REQUEST_INTERVAL: Duration = Duration::from_millis(50);
/// How long the client waits for replies from other hosts after the first one.
const LATE_REPLY_WINDOW: Duration = Duration::from_millis(200);

/// A client host.
#[derive(Clone, Debug)]
pub struct Client {
    netns: Netns,
}

/// An entry of the neighbor table.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub struct Neighbor {
    /// The address.
    #[serde(rename = "dst")]
    pub address: IpAddr,
    /// The MAC, when one is known.
    #[serde(rename = "lladdr")]
    pub mac: Option<String>,
    /// `REACHABLE`, `STALE`, `DELAY`, `PROBE`, `INCOMPLETE`, `FAILED`, `PERMANENT`, …
    #[serde(default)]
    pub state: Vec<String>,
}

impl Client {
    /// Wraps a namespace whose `eth0` is connected to the segment.
    #[must_use]
    pub fn new(netns: Netns) -> Self {
        Client { netns }
    }

    /// Its network namespace.
    #[must_use]
    pub fn netns(&self) -> &Netns {
        &self.netns
    }

    /// Runs a program on the client and returns its standard output.
    ///
    /// # Errors
    /// As [`Netns::run`].
    pub fn run(&self, program: &str, arguments: &[&str]) -> Result<String> {
        self.netns.run(program, arguments)
    }

    /// Fetches a page with `curl` over a new connection.
    ///
    /// # Errors
    /// No response with a status below 400 arrives within five seconds.
    pub fn curl(&self, url: &str) -> Result<String> {
        // `--noproxy`: the machine's proxy is unreachable from the lab's namespaces.
        self.run("curl", &["--silent", "--show-error", "--fail", "--noproxy", "*", "--max-time", "5", url])
    }

    /// Fetches a page with `curl` and returns the pod that served it.
    ///
    /// # Errors
    /// As [`Client::curl`], or the page is not podinfo's.
    pub fn pod_behind(&self, url: &str) -> Result<Answer> {
        let page = self.curl(url)?;
        let value: serde_json::Value =
            serde_json::from_str(&page).with_context(|| format!("{url} did not return a podinfo page: {page}"))?;
        let field = |name: &str| value.get(name).and_then(|field| field.as_str()).unwrap_or_default().to_owned();
        Ok(Answer { pod: field("hostname"), message: field("message") })
    }

    /// Sends ARP requests or neighbor solicitations for an address, and returns the distinct MACs that reply, in order.
    /// It waits for one second, or until shortly after the first reply.
    ///
    /// # Errors
    /// The request cannot be sent. No reply is not an error.
    pub fn responders(&self, address: IpAddr) -> Result<Vec<String>> {
        self.netns.within(move || resolve(address))
    }

    /// Runs `arping` for one second and returns the distinct MACs that reply, in order.
    ///
    /// # Errors
    /// `arping` is missing or fails. No reply is not an error.
    pub fn arping(&self, address: IpAddr) -> Result<Vec<String>> {
        // `-b` keeps broadcasting, so that a second host replies too. `-c` would stop at the first reply.
        let mut command = self.netns.command("arping");
        command.args(["-b", "-w", "1", "-I", INTERFACE, &address.to_string()]);
        let output = command.output().context("starting arping")?;
        let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        // Exit code 1 means no reply, and 2 means an error.
        anyhow::ensure!(output.status.code().is_some_and(|code| code < 2), "arping {address}: {stdout}{stderr}");
        Ok(arping_answers(&stdout))
    }

    /// Returns the kernel's neighbor entry for an address.
    ///
    /// # Errors
    /// `ip` fails.
    pub fn neighbor(&self, address: IpAddr) -> Result<Option<Neighbor>> {
        let table = self.run("ip", &["--json", "neigh", "show", "to", &address.to_string(), "dev", INTERFACE])?;
        let mut entries: Vec<Neighbor> =
            serde_json::from_str(table.trim()).with_context(|| format!("neighbor table {table}"))?;
        Ok(entries.pop())
    }

    /// Flushes the neighbor table, so that the next packet triggers address resolution. An incomplete entry stays,
    /// because the kernel would drop the packets that wait for it.
    ///
    /// # Errors
    /// `ip` fails.
    pub fn flush_neighbors(&self) -> Result<()> {
        let states = ["reachable", "stale", "delay", "probe", "failed"].map(|state| ["nud", state]);
        self.run("ip", &[&["neigh", "flush", "dev", INTERFACE], states.as_flattened()].concat()).map(drop)
    }

    /// Starts a [`Probe`] of a URL from this client.
    ///
    /// # Errors
    /// As [`Probe::start`].
    pub fn probe(&self, url: &str, every: Duration) -> Result<Probe> {
        Probe::start(&self.netns, url, every)
    }
}

/// Resolves an address in the network namespace of the calling thread.
fn resolve(address: IpAddr) -> Result<Vec<String>> {
    let began = Timestamp::now();
    let recorder = Recorder::start(INTERFACE)?;
    let solicitor = Solicitor::start_every(REQUEST_INTERVAL, INTERFACE, move || [address].into())?;
    let first = until("an answer", FIRST_REPLY_TIMEOUT, || {
        replies(&recorder, began, address).into_iter().next().context("none")
    });
    if first.is_err() {
        return Ok(Vec::new());
    }
    std::thread::sleep(LATE_REPLY_WINDOW);
    drop(solicitor);
    Ok(replies(&recorder, began, address))
}

/// Returns the distinct MACs that have replied since `since`, in order.
fn replies(recorder: &Recorder, since: Timestamp, address: IpAddr) -> Vec<String> {
    let mut macs = Vec::new();
    for claim in recorder.captures(since, Timestamp::now()).iter().filter_map(|capture| capture.parsed.claim()) {
        let mac = claim.mac.to_string();
        if claim.address == address && !claim.gratuitous && !macs.contains(&mac) {
            macs.push(mac);
        }
    }
    macs
}

/// Extracts the MACs from lines such as `Unicast reply from 192.168.33.50 [02:33:00:00:00:15]  0.7ms`.
fn arping_answers(output: &str) -> Vec<String> {
    let mut macs = Vec::new();
    for line in output.lines().filter(|line| line.contains("reply from")) {
        let bracketed = line.split_once('[').and_then(|(_, rest)| rest.split_once(']'));
        if let Some((mac, _)) = bracketed {
            let mac = mac.to_lowercase();
            if !macs.contains(&mac) {
                macs.push(mac);
            }
        }
    }
    macs
}
