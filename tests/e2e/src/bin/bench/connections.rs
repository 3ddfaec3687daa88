//! `bench connections`: what the relay costs an upload that it passes on.
//!
//! One thread drives both ends of one connection. A write carries its packets all the way to the pod, so the throughput
//! reflects the CPU time of the path, and the other core is left to the cluster.

use std::io::{Read as _, Write as _};
use std::net::{IpAddr, TcpListener, TcpStream};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use e2e::lab::{Lab, LabOptions};
use e2e::network::netns::Netns;
use e2e::observers::connections::HANG_TIMEOUT;
use e2e::platform::served::{NAMESPACE, Served};
use e2e::platform::{DEFAULT_TIMEOUT, Platform};
use e2e::wait::until;
use serde_json::json;
use socket2::SockRef;

use crate::options::{Area, Part};
use crate::report::Report;
use crate::results::quantile;

pub(crate) const AREA: Area = Area { name: "connections", parts: PARTS, lab: LabOptions::default, tools: &[] };

const PARTS: &[Part] = &[Part { name: "uploads", what: "a direct upload and a relayed one", measure: uploads }];

const PORT: u16 = 9000;
/// This fits into the sockets' buffers, so a write never waits for the reader.
const BLOCK: usize = 32 * 1024;
/// A sample is the median of this many slices, so that a short burst of another process does not change it.
const SLICES: usize = 75;
const SLICE: Duration = Duration::from_millis(20);
/// The time in which the cluster finishes its reaction to a change.
const PAUSE: Duration = Duration::from_millis(500);

/// Takes two samples in each round. The connection belongs to node `c`, and node `b` relays it during a drain.
fn uploads(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    let mut spec = crate::usual_spec();
    spec["nodeRules"] = json!(true);
    // The listeners would take a probe for the client.
    spec["reachabilityProbes"] = json!(false);
    platform.permit_node_rules(true)?;
    platform.replace_spec_and_wait(&spec)?;
    platform.wait_node_rules(true)?;
    let served = Served::dual_stack(platform)?;
    let upload = Upload::connect(platform.lab, served.address().parse()?)?;
    let through = |owner: &str| {
        platform.lab.set_draining("c", owner != "c")?;
        served.wait_owner_is(owner, DEFAULT_TIMEOUT)?;
        platform.wait_relaying(owner, served.addresses())?;
        upload.megabits_per_second()
    };
    for _ in 0..2 * rounds {
        platform.wait_relaying("b", served.addresses())?;
        report.sample("relayed_throughput_mbit", through("b")?);
        report.sample("direct_throughput_mbit", through("c")?);
    }
    Ok(())
}

/// Both ends of a connection through the Service.
struct Upload {
    client: TcpStream,
    pod: TcpStream,
}

impl Upload {
    fn connect(lab: &Lab, address: IpAddr) -> Result<Self> {
        let listen = |pod: &Netns| pod.within(|| Ok(TcpListener::bind(("::", PORT))?));
        let servers = lab.workload_netns(NAMESPACE)?.iter().map(listen).collect::<Result<Vec<_>>>()?;
        servers.iter().try_for_each(|server| server.set_nonblocking(true))?;
        // Under its old name, the port would lead to podinfo until the EndpointSlices have followed.
        let patch = json!({"spec": {"ports": [{"name": "upload", "port": PORT}]}}).to_string();
        lab.kubectl(&["patch", "service", "-n", NAMESPACE, "web", "--type=merge", "--patch", &patch])?;
        // With segmentation offload, a whole block would pass the rule as one packet.
        lab.client().run("ip", &["link", "set", "eth0", "gso_max_segs", "1"])?;
        let client = until("a connection to the new port", DEFAULT_TIMEOUT, || {
            lab.client().netns().within(move || Ok(TcpStream::connect_timeout(&(address, PORT).into(), HANG_TIMEOUT)?))
        })?;
        let accept = || servers.iter().find_map(|server| server.accept().ok()).context("no pod has it");
        let (pod, _) = until("a pod to accept the connection", HANG_TIMEOUT, accept)?;
        // The machine's default may be BBR, whose pacing would limit the throughput.
        SockRef::from(&client).set_tcp_congestion(b"reno")?;
        client.set_nodelay(true)?;
        client.set_write_timeout(Some(HANG_TIMEOUT))?;
        pod.set_read_timeout(Some(HANG_TIMEOUT))?;
        Ok(Self { client, pod })
    }

    fn megabits_per_second(&self) -> Result<f64> {
        sleep(PAUSE);
        let (mut block, mut rates) = (vec![0; BLOCK], Vec::new());
        for _ in 0..SLICES {
            let (began, mut bytes) = (Instant::now(), 0);
            while began.elapsed() < SLICE {
                (&self.client).write_all(&block).context("sending")?;
                (&self.pod).read_exact(&mut block).context("receiving")?;
                bytes += BLOCK;
            }
            rates.push(bytes as f64 * 8e-6 / began.elapsed().as_secs_f64());
        }
        quantile(&rates, 0.5).context("no slice was measured")
    }
}
