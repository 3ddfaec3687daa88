//! The checks of every setup. Each one covers IPv4 and IPv6.

use std::net::{IpAddr, TcpStream};
use std::time::Duration;
use std::{io, thread};

use anyhow::{Context, Result, ensure};
use crds::announcement::{AnnouncementReason, Severity};
use crds::names::label::EXCLUDE_FROM_LOAD_BALANCERS;
use e2e::hosts::{Guest, Hosts, NATIVE, Setup};
use e2e::lab::Lab;
use e2e::network::Plug;
use e2e::network::netns::Netns;
use e2e::network::router::{Frr, Router};
use e2e::observers::checker::Span;
use e2e::observers::connections::{Connections, State};
use e2e::observers::recorder::frame::Mac;
use e2e::observers::recorder::solicitor::{Solicitor, solicit_once};
use e2e::observers::recorder::{Capture, Recorder};
use e2e::platform::{NAMESPACE, condition};
use e2e::system::site;
use e2e::wait::until;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use crate::node_rules::cluster::FRR;

const TIMEOUT: Duration = Duration::from_secs(30);
/// Without gossip on the segment, a takeover needs more than 5 s.
const MAX_TAKEOVER: SignedDuration = SignedDuration::from_secs(3);
/// How long a second reply may take after the first.
const LATE_REPLY: Duration = Duration::from_millis(200);
/// An e1000 receives nothing for a second when it first joins an address's group, so each guest may be declared dead
/// once. This time covers both joins, and also the move after the hold-down.
const FIRST_JOINS: Duration = Duration::from_secs(3);
const PER_ADDRESS: usize = 10;
/// The names of the pools, and of their Services.
const ON_LINK: &str = "on-link";
const ROUTED: &str = "routed";

/// What the stack has besides node rules.
pub(super) enum Stack {
    Layer2,
    /// Layer 2 on the interfaces that match this pattern.
    Pattern(&'static str),
    /// Layer 2, and a second pool for a peer with BFD and these fields.
    WithPeer(Value),
}

impl Stack {
    fn spec(self) -> Value {
        let on_link = json!({"name": ON_LINK, "addresses": ["192.168.33.200/32", "fd00:33::200/128"]});
        let mut spec =
            json!({"pools": [on_link], "l2Advertisements": [{"name": ON_LINK, "ipAddressPools": [ON_LINK]}]});
        // The checks move the addresses back to the first guest.
        spec["speakers"] = json!({"preempt": true});
        match self {
            Self::Layer2 => {}
            Self::Pattern(pattern) => spec["l2Advertisements"][0]["interfacePatterns"] = json!([pattern]),
            Self::WithPeer(fields) => {
                let guests =
                    json!({"matchExpressions": [{"key": EXCLUDE_FROM_LOAD_BALANCERS, "operator": "DoesNotExist"}]});
                let mut peer = json!({
                    "name": "router", "myASN": 64500, "peerASN": 64501, "dualStackAddressFamily": true,
                    "bfdProfile": "default", "nodeSelectors": [guests],
                });
                fields.as_object().into_iter().flatten().for_each(|(name, value)| peer[name] = value.clone());
                spec["pools"] =
                    json!([on_link, {"name": ROUTED, "addresses": ["192.168.32.10/32", "fd00:32::10/128"]}]);
                spec["bgpAdvertisements"] = json!([{"name": ROUTED, "ipAddressPools": [ROUTED]}]);
                spec["bfdProfiles"] = json!([{"name": "default"}]);
                spec["bgpPeers"] = json!([peer]);
            }
        }
        spec
    }
}

pub(super) fn check(lab: &Lab, setup: &Setup, stack: Stack) -> Result<()> {
    let start_router = || Router::<Frr>::start(lab, 2, &format!("{FRR}neighbor nodes bfd\n"));
    let mut router = matches!(stack, Stack::WithPeer(_)).then(start_router).transpose()?;
    let spec = stack.spec();
    // With `defaultGateway`, the configuration does not show a VRF's subnet to the probers.
    let is_probed = spec["bgpPeers"][0]["defaultGateway"].is_null();
    let hosts = Hosts::start(lab, setup, spec)?;
    let run = || {
        hosts.cluster.wait_ready()?;
        wait_members(lab, &hosts)?;
        router.iter_mut().try_for_each(|router| bgp(&hosts, router, is_probed)).context("BGP")?;
        layer2(&hosts, setup).context("layer 2")
    };
    with_dump(&hosts, run)
}

/// Checks that the guests name this reason, keep their other rules, and reset the connections that move.
pub(super) fn without_relay(lab: &Lab, setup: &Setup, reason: AnnouncementReason) -> Result<()> {
    let hosts = Hosts::start(lab, setup, Stack::Layer2.spec())?;
    with_dump(&hosts, || {
        wait_members(lab, &hosts)?;
        let addresses = hosts.create_service(ON_LINK)?;
        wait_reachable(&hosts, ON_LINK, addresses)?;
        for name in ["a", "b"] {
            lab.log(until(&format!("node {name} to report {reason}"), TIMEOUT, || {
                let warnings = speaker_status(lab, name)?["warnings"].to_string();
                ensure!(warnings.contains(reason.as_str()), "its warnings are {warnings}");
                Ok(warnings)
            })?);
        }
        let (mut held, (first, second)) = (served(lab.client().netns(), addresses)?, owner_and_standby(&hosts)?);
        lab.set_draining(&first.host.name, true)?;
        Segment { lab, addresses, asker: lab.add_client("asker", 1)? }.only_answer_from(second)?;
        expect(lab, "drain", &mut held, State::Reset)?;
        until("Degraded to follow the reason's severity", TIMEOUT, || {
            // Node c has no kube-proxy, which is a warning of its own.
            let (.., message) = condition(&lab.get_json(&["lbs", "-n", NAMESPACE, "lbstack"])?, "Degraded");
            let is_named = message.contains(reason.as_str()) || message.contains("NodeRulesNotApplied");
            ensure!(is_named != (reason.severity() == Severity::Info), "it says {message}");
            Ok(())
        })
    })
}

fn owner_and_standby<'h>(hosts: &'h Hosts<'_>) -> Result<(&'h Guest, &'h Guest)> {
    let [a, b] = &hosts.guests;
    Ok(if speaker_status(hosts.cluster.lab, "a")?["announcingCount"] == 2 { (a, b) } else { (b, a) })
}

/// Adds the guests' network state to the logs if the checks fail.
fn with_dump(hosts: &Hosts<'_>, checks: impl FnOnce() -> Result<()>) -> Result<()> {
    const SCRIPT: &str =
        "ip -d address; ip route show table all; ip neigh; nft list ruleset; cat /proc/net/nf_conntrack";
    checks().or_else(|error| {
        for guest in &hosts.guests {
            let state = guest.run(SCRIPT).unwrap_or_else(|error| format!("{error:#}"));
            site::write(&hosts.cluster.lab.site().log(&format!("{}-network", guest.host.name)), state)?;
        }
        Err(error)
    })
}

/// Waits until both guests can take addresses.
fn wait_members(lab: &Lab, hosts: &Hosts<'_>) -> Result<()> {
    for guest in &hosts.guests {
        let name = &guest.host.name;
        until(&format!("node {name} to be available"), TIMEOUT, || {
            let member = &speaker_status(lab, name)?["member"];
            let forwards = member["kubeProxy"] == "Healthy" && member["fault"].is_null();
            ensure!(forwards && member["draining"] != true, "its record is {member}");
            let holding =
                guest.run("sleep 0.3; wget -qO- http://127.0.0.1:7947/metrics | grep ^lbstack_membership_holding")?;
            ensure!(holding.trim_end().ends_with(" 0"), "it is in its hold-down");
            Ok(())
        })?;
    }
    lab.log("both guests are available");
    Ok(())
}

fn layer2(hosts: &Hosts<'_>, setup: &Setup) -> Result<()> {
    let (lab, began, mut earlier) = (hosts.cluster.lab, Timestamp::now(), disturbances(hosts)?);
    let (client, native) = (lab.client(), Recorder::start(NATIVE)?);
    let addresses = hosts.create_service(ON_LINK)?;
    let _requests = Solicitor::start(NATIVE, move || addresses.into())?;
    let segment = Segment { lab, addresses, asker: lab.add_client("asker", 1)? };
    wait_reachable(hosts, ON_LINK, addresses)?;
    if setup.card == "e1000" {
        thread::sleep(FIRST_JOINS);
        // A card that only sends is a one-way partition: its node cannot hear that another has taken over.
        lab.observers().declare(|declared| declared.partitions.push(Span { from: began, to: Timestamp::now() }));
        wait_members(lab, hosts)?;
        thread::sleep(FIRST_JOINS);
        let all = disturbances(hosts)?;
        ensure!(all.len() - earlier.len() <= hosts.guests.len(), "the first joins caused:\n{}", all.join("\n"));
        earlier = all;
    }
    let (first, second) = owner_and_standby(hosts)?;
    segment.only_answer_from(first)?;
    let mut through_first = served(client.netns(), addresses)?;

    lab.set_draining(&first.host.name, true)?;
    segment.only_answer_from(second)?;
    segment.client_uses(second)?;
    expect(lab, "drain", &mut through_first, State::Working)?;
    until("the drained node to count its connections", TIMEOUT, || {
        let count = &speaker_status(lab, &first.host.name)?["openConnections"];
        ensure!(*count == through_first.iter().count(), "it reports {count}");
        Ok(())
    })?;
    let mut through_second = served(client.netns(), addresses)?;

    lab.set_draining(&first.host.name, false)?;
    segment.only_answer_from(first)?;
    segment.client_uses(first)?;
    expect(lab, "return, own connections", &mut through_first, State::Working)?;
    expect(lab, "return, relayed connections", &mut through_second, State::Working)?;
    wait_reachable(hosts, ON_LINK, addresses)?;
    let new = Vec::from_iter(disturbances(hosts)?.into_iter().filter(|line| !earlier.contains(line)));
    ensure!(new.is_empty(), "the moves disturbed a speaker:\n{}", new.join("\n"));

    segment.fail_over(first, second)?;
    wait_avoiding(lab, second, setup.proxy_mode != "ipvs")?;
    expect(lab, "power cut, the survivor's connections", &mut through_second, State::Working)?;
    expect(lab, "power cut, the dead node's connections", &mut through_first, State::Reset)?;
    served(client.netns(), addresses)?;
    for address in addresses {
        let strays = claims(&native, began, address);
        ensure!(strays.is_empty(), "{address} was announced in the wrong VLAN: {strays:?}");
    }
    Ok(())
}

/// Waits until the guest avoids the dead node's endpoint, or says why it does not.
fn wait_avoiding(lab: &Lab, survivor: &Guest, is_possible: bool) -> Result<()> {
    until("the rule for the dead node's endpoint, or a note", TIMEOUT, || {
        let rules = survivor.run("nft list ruleset inet")?;
        let warnings = speaker_status(lab, &survivor.host.name)?["warnings"].to_string();
        ensure!(rules.contains("chain pods_") == is_possible, "the node has {rules}");
        ensure!(warnings.contains("PodsNotAvoided") != is_possible, "its warnings are {warnings}");
        Ok(())
    })
}

fn bgp(hosts: &Hosts<'_>, router: &mut Router<'_, Frr>, is_probed: bool) -> Result<()> {
    let (lab, client, [a, b]) = (hosts.cluster.lab, router.add_client()?, &hosts.guests);
    let addresses = hosts.create_service(ROUTED)?;
    let wait_routes = |guests: &[&Guest]| {
        addresses.iter().try_for_each(|address| {
            until(&format!("the routes to {address}"), TIMEOUT, || {
                let hops = Vec::from_iter(router.next_hops(&address.to_string())?.iter().map(|hop| hop.address));
                let is_used = |Guest { host, .. }: &&Guest| {
                    hops.iter().any(|hop| *hop == host.ipv4() || *hop == host.ipv6() || *hop == host.link_local())
                };
                ensure!(hops.len() == guests.len() && guests.iter().all(is_used), "they lead to {hops:?}");
                Ok(())
            })
        })
    };
    wait_routes(&[a, b])?;
    for name in ["a", "b"] {
        until(&format!("BFD on node {name}"), TIMEOUT, || {
            let session = &speaker_status(lab, name)?["bgp"]["sessions"][0];
            ensure!(session["bfd"] == "Up" && session["address"] == "192.168.33.2", "its session is {session}");
            Ok(())
        })?;
    }
    if is_probed {
        wait_reachable(hosts, ROUTED, addresses)?;
    } else {
        wait_probe_result(lab, ROUTED, |status, reason| status == "Unknown" && reason == "NoProber")?;
        wait_proxies(hosts, addresses)?;
    }
    let mut held = served(client.netns(), addresses)?;
    for (drained, other) in [(a, b), (b, a)] {
        lab.set_draining(&drained.host.name, true)?;
        wait_routes(&[other])?;
        expect(lab, "drain with BGP", &mut held, State::Working)?;
        lab.set_draining(&drained.host.name, false)?;
        wait_routes(&[a, b])?;
    }
    Ok(())
}

/// The layer-2 addresses, as the hosts on the segment see them.
struct Segment<'lab> {
    lab: &'lab Lab,
    addresses: [IpAddr; 2],
    /// A host whose kernel sends no requests of its own.
    asker: Plug,
}

impl Segment<'_> {
    /// Waits until the guest replies to the lab's regular requests. A broadcast and a unicast request must then get
    /// exactly one reply each.
    fn only_answer_from(&self, owner: &Guest) -> Result<()> {
        let since = Timestamp::now();
        for address in self.addresses {
            until(&format!("node {} to answer for {address}", owner.host.name), TIMEOUT, || {
                let all = claims(self.lab.observers().recorder(), since, address);
                let replies = all.iter().rev().filter(|(capture, _)| !capture.parsed.destination.is_group());
                let last = Vec::from_iter(replies.take(3).map(|(_, mac)| mac));
                ensure!(last.len() == 3 && last.iter().all(|mac| owner.macs.contains(mac)), "{last:?} replied last");
                Ok(())
            })?;
        }
        for address in self.addresses {
            let mac = self.ask(owner, address, None)?;
            self.ask(owner, address, Some(mac))?;
        }
        Ok(())
    }

    fn ask(&self, owner: &Guest, address: IpAddr, destination: Option<Mac>) -> Result<Mac> {
        let (since, asker) = (Timestamp::now(), self.asker.host().mac());
        let replies = || {
            let all = claims(self.lab.observers().recorder(), since, address).into_iter();
            Vec::from_iter(all.filter(|(capture, _)| capture.parsed.destination.to_string() == asker).map(|it| it.1))
        };
        self.asker.netns().within(move || solicit_once("eth0", address, destination))?;
        let what = format!("the request for {address} to {}", destination.map_or("all".into(), |mac| mac.to_string()));
        let mac = until(&what, Duration::from_secs(3), || replies().pop().context("it has no reply"))?;
        thread::sleep(LATE_REPLY);
        ensure!(replies() == [mac] && owner.macs.contains(&mac), "{what} has the replies {:?}", replies());
        Ok(mac)
    }

    /// Proves that the announcements have reached the client, so that its older connections need the relay.
    fn client_uses(&self, owner: &Guest) -> Result<()> {
        for address in self.addresses {
            let used = self.lab.client().neighbor(address)?.and_then(|it| it.mac).unwrap_or_default();
            ensure!(owner.macs.iter().any(|mac| mac.to_string() == used), "the client has {address} at {used}");
        }
        Ok(())
    }

    fn fail_over(&self, owner: &Guest, survivor: &Guest) -> Result<()> {
        let cut = Timestamp::now();
        owner.power_off()?;
        self.only_answer_from(survivor)?;
        for address in self.addresses {
            let all = claims(self.lab.observers().recorder(), cut, address);
            let (first, _) = all.iter().find(|(_, mac)| survivor.macs.contains(mac)).context("no takeover")?;
            let delay = first.at.duration_since(cut);
            self.lab.log(format_args!("takeover of {address} after {} ms", delay.as_millis()));
            ensure!(delay <= MAX_TAKEOVER, "the takeover of {address} took {delay:#}");
        }
        self.client_uses(survivor)
    }
}

/// The frames that claim an address, each with the MAC address that it names.
fn claims(recorder: &Recorder, since: Timestamp, address: IpAddr) -> Vec<(Capture, Mac)> {
    let claim = |capture: Capture| Some((capture, capture.parsed.claim().filter(|it| it.address == address)?.mac));
    recorder.captures(since, Timestamp::now()).into_iter().filter_map(claim).collect()
}

/// Checks pages, `ping` and a port that the Service lacks. Returns the connections of the pages.
fn served(client: &Netns, addresses: [IpAddr; 2]) -> Result<Connections> {
    let connections = Connections::open(client, &addresses, PER_ADDRESS)?;
    for address in addresses {
        client.run("busybox", &["ping", "-c", "1", "-W", "3", &address.to_string()])?;
        let connect = move || Ok(TcpStream::connect_timeout(&(address, 81).into(), Duration::from_secs(3)));
        let error = client.within(connect)?.err().map(|error| error.kind());
        ensure!(error == Some(io::ErrorKind::ConnectionRefused), "port 81 of {address} gives the error {error:?}");
    }
    Ok(connections)
}

/// Also waits for both kube-proxies, because the condition does not need a result for each node and family.
fn wait_reachable(hosts: &Hosts<'_>, service: &str, addresses: [IpAddr; 2]) -> Result<()> {
    wait_probe_result(hosts.cluster.lab, service, |status, _| status == "True")?;
    wait_proxies(hosts, addresses)
}

fn wait_probe_result(lab: &Lab, service: &str, is_expected: fn(&str, &str) -> bool) -> Result<()> {
    until(&format!("the condition Reachable of Service {service}"), TIMEOUT, || {
        let (status, reason, message) = condition(&lab.get_json(&["service", service])?, "lbstack.dev/Reachable");
        ensure!(is_expected(&status, &reason), "it is {status}, {reason}: {message}");
        Ok(())
    })
}

fn wait_proxies(hosts: &Hosts<'_>, addresses: [IpAddr; 2]) -> Result<()> {
    let script = "for family in ip ip6; do nft list map $family kube-proxy service-ips || ipset list; done";
    hosts.guests.iter().filter(|guest| guest.has_kube_proxy()).try_for_each(|guest| {
        until(&format!("kube-proxy on node {}", guest.host.name), TIMEOUT, || {
            let known = guest.run(script)?;
            ensure!(addresses.iter().all(|address| known.contains(&address.to_string())), "it has {known}");
            Ok(())
        })
    })
}

/// The guests' log lines about their own death or a foreign host.
fn disturbances(hosts: &Hosts<'_>) -> Result<Vec<String>> {
    let logs = hosts.guests.iter().map(|guest| hosts.speaker_log(guest)).collect::<Result<String>>()?;
    let lines = logs.lines().filter(|line| line.contains("was declared dead;") || line.contains("address conflict"));
    Ok(lines.map(str::to_owned).collect())
}

fn expect(lab: &Lab, what: &str, connections: &mut Connections, state: State) -> Result<()> {
    let counts = connections.check();
    lab.log(format_args!("{what}: {counts}"));
    counts
        .ensure_all(state)
        .with_context(|| format!("{what} (IPv4: {})", connections.counts(|it| it.address.is_ipv4())))
}

fn speaker_status(lab: &Lab, node: &str) -> Result<Value> {
    Ok(lab.get_json(&["speaker", "-n", NAMESPACE, node])?["status"].take())
}
