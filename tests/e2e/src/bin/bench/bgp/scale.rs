//! 10,000 prefixes from one speaker: how fast FRR has them, beside BIRD sending the same, and the memory for 16 peers.
//!
//! A small API server needs a quarter of an hour to create 10,000 Services. So 1,000 Services get addresses 512 apart,
//! and ten advertisements with different aggregation lengths turn each into ten prefixes. `bench many` measures the
//! memory that 10,000 Services need.

use std::net::Ipv4Addr;
use std::ops::RangeInclusive;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use crds::names::annotation;
use e2e::network::router::{Bird, Frr, Router};
use e2e::platform::plain::{plain, typed};
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE as SYSTEM, Platform, workload};
use e2e::wait::until;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use jiff::civil::DateTime;
use k8s_openapi::api::core::v1::Service;
use kube::Api;
use kube::api::PostParams;
use serde_json::{Value, json};

use super::PAUSE;
use crate::report::Report;

const NAMESPACE: &str = "scale";
const SERVICES: u32 = 1_000;
const LENGTHS: RangeInclusive<u8> = 23..=32;
const PREFIXES: u32 = 10_000;
/// The two senders: the speaker of node `a`, and BIRD on router 3.
const SPEAKER: &str = "192.168.33.21";
const BIRD: &str = "192.168.33.3";
/// The routers that receive the prefixes while memory is measured.
const RECEIVERS: RangeInclusive<u8> = 4..=19;

/// FRR keeps the routes out of the kernel and sends none back, so that it only receives.
const FRR: &str = "log timestamp precision 6
    bgp no-rib
    route-map NONE deny 10
    router bgp 64501
    bgp log-neighbor-changes
    no bgp ebgp-requires-policy
    neighbor senders peer-group
    neighbor senders remote-as 64500
    neighbor senders passive
    neighbor 192.168.33.21 peer-group senders
    neighbor 192.168.33.3 peer-group senders
    neighbor 192.168.33.3 shutdown
    address-family ipv4 unicast
    neighbor senders route-map NONE out\n";

pub(super) fn ten_thousand(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    let lab = platform.lab;
    lab.remove_namespace(super::NAMESPACE)?;
    let frr = Router::<Frr>::start(lab, 2, FRR)?;
    platform.replace_spec_and_wait(&spec(2..=2))?;
    lab.log(format_args!("creating {SERVICES} Services"));
    create_services(platform)?;
    lab.log("waiting for their prefixes");
    wait_prefixes(&frr.daemon, SPEAKER, PREFIXES)?;
    lab.log("FRR has all prefixes; waiting until the cluster is quiet");
    platform.wait_idle_within(Duration::from_secs(11), DEFAULT_TIMEOUT)?;
    lab.observers().without_solicitations(|| beside_bird(platform, &frr.daemon, rounds, report))?;
    memory(platform, rounds, report)
}

/// Node `a` peers with these routers.
fn spec(routers: RangeInclusive<u8>) -> Value {
    let peer = |number| {
        json!({
            "name": format!("router-{number}"), "myASN": 64500, "peerASN": 64501, "connectTime": "1s",
            "peerAddress": format!("192.168.33.{number}"), "nodeSelectors": [{"matchLabels": {"kubernetes.io/hostname": "a"}}],
        })
    };
    let advertisement = |length| json!({"name": format!("length-{length}"), "aggregationLength": length});
    json!({
        "pools": [{"name": "scale", "addresses": ["172.16.0.0/13"]}],
        // The Services have no pods, so their failed probes would cause writes for minutes.
        "reachabilityProbes": false,
        "bgpPeers": routers.map(peer).collect::<Vec<_>>(),
        "bgpAdvertisements": LENGTHS.map(advertisement).collect::<Vec<_>>(),
    })
}

fn addresses() -> impl Iterator<Item = Ipv4Addr> {
    (1..=SERVICES).map(|number| Ipv4Addr::from_bits(Ipv4Addr::new(172, 16, 0, 0).to_bits() + number * 512))
}

fn create_services(platform: &Platform<'_>) -> Result<()> {
    platform.lab.apply(&workload::namespace(NAMESPACE).to_string())?;
    let api: Api<Service> = Api::namespaced(platform.lab.kube(), NAMESPACE);
    let create = async |address: Ipv4Addr| {
        let service = plain(json!({"loadBalancerIP": address}), &[(annotation::ALWAYS_ANNOUNCE, "true")]);
        let service = typed(&service, NAMESPACE, &format!("web-{}", address.to_bits()))?;
        api.create(&PostParams::default(), &service).await.map(drop).context("creating a Service")
    };
    platform.lab.block_on(stream::iter(addresses().map(create)).buffer_unordered(16).try_collect())
}

fn wait_prefixes(frr: &Frr, sender: &str, wanted: u32) -> Result<()> {
    until(&format!("{wanted} prefixes from {sender}"), DEFAULT_TIMEOUT, || {
        sleep(PAUSE);
        let received = frr.show("bgp ipv4 unicast summary")?["peers"][sender]["pfxRcd"].take();
        ensure!(received == wanted, "FRR has {received}");
        Ok(())
    })
}

/// The two senders take turns, and only one has a session at a time.
fn beside_bird(platform: &Platform<'_>, frr: &Frr, rounds: usize, report: &mut Report) -> Result<()> {
    let routes =
        addresses().flat_map(|address| LENGTHS.map(move |length| format!("route {address}/{length} blackhole;\n")));
    let configuration = format!(
        "router id {BIRD};
        protocol device {{}}
        protocol static {{ ipv4; {} }}
        protocol bgp {{
          local as 64500; neighbor 192.168.33.2 as 64501; connect delay time 1; connect retry time 1; error wait time 1, 1;
          ipv4 {{ import none; export all; }};
        }}",
        routes.collect::<String>()
    );
    let _bird = Router::<Bird>::start(platform.lab, 3, &configuration)?;
    shut_down(frr, SPEAKER)?;
    for _ in 0..rounds {
        let (ours, birds) = (time_transfer(frr, SPEAKER)?, time_transfer(frr, BIRD)?);
        platform.lab.log(format_args!("session up to End-of-RIB: speaker {ours:.1} ms, BIRD {birds:.1} ms"));
        report.sample("announce_10k_ms", ours);
        report.sample("announce_10k_bird_ms", birds);
    }
    Ok(())
}

fn shut_down(frr: &Frr, sender: &str) -> Result<()> {
    frr.configure(&format!("router bgp 64501\nneighbor {sender} shutdown\n"))?;
    wait_prefixes(frr, sender, 0)
}

/// Lets a sender in; returns the milliseconds between "Up" and End-of-RIB in FRR's log.
fn time_transfer(frr: &Frr, sender: &str) -> Result<f64> {
    let start = frr.log()?.len();
    frr.configure(&format!("router bgp 64501\nno neighbor {sender} shutdown\n"))?;
    let took = until(&format!("End-of-RIB from {sender}"), DEFAULT_TIMEOUT, || {
        let log = frr.log()?;
        let time_of = |words: &str| {
            let line = log[start..].lines().find(|line| line.contains(words) && line.contains(sender));
            let (time, _) = line.and_then(|line| line.split_once(" BGP:")).with_context(|| format!("no {words:?}"))?;
            DateTime::strptime("%Y/%m/%d %H:%M:%S%.f", time).context("the time of a log line")
        };
        Ok(time_of("rcvd End-of-RIB")?.duration_since(time_of(" Up")?))
    })?;
    wait_prefixes(frr, sender, PREFIXES)?;
    shut_down(frr, sender)?;
    Ok(took.as_secs_f64() * 1e3)
}

/// Takes a sample each time that all routers have started a new session and received all prefixes.
fn memory(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    let start = |number| {
        let configuration = format!(
            "router id 192.168.33.{number};
            protocol device {{}}
            protocol bgp {{ local as 64501; neighbor {SPEAKER} as 64500; passive on; ipv4 {{ import all; export none; }}; }}"
        );
        Router::<Bird>::start(platform.lab, number, &configuration)
    };
    let routers = RECEIVERS.map(start).collect::<Result<Vec<_>>>()?;
    platform.replace_spec_and_wait(&spec(RECEIVERS))?;
    let wait_all = |are_wanted: bool| {
        routers.iter().try_for_each(|router| {
            until(&format!("the prefixes of {} to change", router.host().name), DEFAULT_TIMEOUT, || {
                let counted = router.daemon.run("show route count")?;
                ensure!(counted.contains(&format!("for {PREFIXES} networks")) == are_wanted, "{counted}");
                Ok(())
            })
        })
    };
    for _ in 0..rounds {
        for (command, are_wanted) in [("disable bgp1", false), ("enable bgp1", true)] {
            routers.iter().try_for_each(|router| router.daemon.run(command).map(drop))?;
            wait_all(are_wanted)?;
        }
        let speaker = platform.lab.pod_processes(SYSTEM, &platform.speaker_pod("a")?, "lbstack")?;
        let (resident, peak) = speaker.first().context("the speaker has no process")?.memory()?;
        for (series, bytes) in [("bgp_speaker_mib", resident), ("bgp_speaker_peak_mib", peak)] {
            report.sample(series, bytes as f64 / f64::from(1 << 20));
        }
    }
    Ok(())
}
