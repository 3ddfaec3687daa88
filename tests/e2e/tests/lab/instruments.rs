//! The lab's observers and tools on a real network and cluster. Each must report what happens and detect violations.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use e2e::faults::api_proxy::{Fault, FaultProxy, is_write};
use e2e::gitops::flux::{Delivery, KUSTOMIZE_CONTROLLER};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network;
use e2e::observers::checker::{HOLDER_GRACE, Span, Violation};
use e2e::observers::recorder::frame::Message;
use e2e::wait::{DEFAULT_TIMEOUT, until};
use jiff::Timestamp;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::flux_applies_a_push_prunes_a_deletion_and_applies_its_revert", flux_delivery),
    ("long::checker_detects_two_responders_and_an_unallocated_address", checker_detects_bad_replies),
    ("long::checker_detects_an_undeclared_address_change", checker_detects_changed_address),
    ("long::arping_and_the_neighbor_table_identify_the_responder", arping_and_neighbor_table),
    ("long::probe_measures_an_outage_from_start_to_end", probe_measures_outage),
    ("long::fault_proxy_stops_an_api_client_between_two_writes", fault_proxy_stops_writes),
];

fn flux_delivery(lab: &Lab) -> Result<()> {
    let (gitops, observers) = (lab.gitops()?, lab.observers());
    let mark = observers.begin()?;
    let file = "instruments/settings.yaml";
    let map = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: pushed, namespace: default}\ndata: {colour: green}\n";
    let push = gitops.deliver(
        "Add settings",
        &[(file, Some(map))],
        &Delivery::new("instruments", "./instruments"),
        DEFAULT_TIMEOUT,
    )?;
    let colour = || lab.kubectl(&["get", "configmap", "pushed", "-o", "jsonpath={.data.colour}"]);
    ensure!(colour()? == "green", "{:?}", colour());
    ensure!(push.ready > push.pushed, "{push:?}");
    let writes = observers.audit().writes_since(mark.audit, |user| user == KUSTOMIZE_CONTROLLER)?;
    let written =
        writes.iter().any(|write| (write.resource.as_str(), write.object.as_str()) == ("configmaps", "default/pushed"));
    ensure!(written, "the audit log has no write of the ConfigMap by Flux: {writes:?}");

    let deletion = gitops.git().commit("Remove settings", &[(file, None), ("instruments/.keep", Some(""))])?;
    gitops.wait_for(&deletion, "instruments", DEFAULT_TIMEOUT)?;
    ensure!(colour().is_err(), "Flux did not prune");
    let revert = gitops.git().revert(&deletion)?;
    gitops.wait_for(&revert, "instruments", DEFAULT_TIMEOUT)?;
    ensure!(colour()? == "green", "the revert did not restore the ConfigMap");
    gitops.flux().reconcile("instruments", DEFAULT_TIMEOUT)?;
    let warnings = gitops.flux().warnings()?;
    ensure!(warnings.is_empty(), "Flux warned about a valid delivery: {warnings:?}");

    let unknown = "apiVersion: example.org/v1\nkind: Unknown\nmetadata: {name: x, namespace: default}\n";
    let broken = gitops.git().commit("Add an unknown kind", &[("instruments/unknown.yaml", Some(unknown))])?;
    gitops.flux().reconcile_source(&broken, DEFAULT_TIMEOUT)?;
    gitops.flux().wait_message("instruments", "no matches for kind", DEFAULT_TIMEOUT)?;
    until("Flux to warn of the unknown kind", DEFAULT_TIMEOUT, || {
        ensure!(!gitops.flux().warnings()?.is_empty(), "there is no warning");
        Ok(())
    })?;
    lab.kubectl(&["delete", "kustomization", "instruments", "--namespace", "flux-system"])?;
    gitops.flux().wait_gone("instruments", DEFAULT_TIMEOUT)?;
    gitops.git().commit("Remove the directory", &[("instruments", None)]).map(drop)
}

fn checker_detects_bad_replies(lab: &Lab) -> Result<()> {
    let started = Timestamp::now();
    let observers = lab.observers();
    let client = lab.client();
    let address = "192.168.33.77";
    let service = HeldService::create(lab, "held", address)?;
    wait_held(lab, address, true)?;
    let mark = observers.begin()?;
    node_answers(lab, "a", "add", address)?;
    client.arping(address.parse()?)?;
    observers.verify(mark).context("one responder for an allocated address")?;
    until("a reply to the lab's own ARP request", DEFAULT_TIMEOUT, || {
        let lab_address = IpAddr::from(network::api_address());
        let captures = observers.recorder().captures(started, Timestamp::now());
        let answered = captures.iter().any(|capture| {
            matches!(capture.parsed.message, Message::ArpReply(arp)
                if IpAddr::from(arp.target) == lab_address && arp.sender.to_string() == address)
        });
        ensure!(answered, "{} frames", captures.len());
        Ok(())
    })?;

    // Node b answers too, during the two or three seconds of the client's requests.
    node_answers(lab, "b", "add", address)?;
    for _ in 0..3 {
        let responders = client.arping(address.parse()?)?;
        ensure!(responders.len() == 2, "{responders:?}");
    }
    let found = observers.violations(mark);
    ensure!(found.iter().any(|violation| matches!(violation, Violation::DuplicateOwner { .. })), "{found:?}");

    node_answers(lab, "b", "del", address)?;
    service.delete()?;
    wait_held(lab, address, false)?;
    std::thread::sleep(HOLDER_GRACE.unsigned_abs() * 2);
    let mark = observers.begin()?;
    client.arping(address.parse()?)?;
    let found = observers.violations(mark);
    let [Violation::UnallocatedClaim { address: claimed, .. }] = found.as_slice() else { bail!("{found:?}") };
    ensure!(claimed.to_string() == address, "{found:?}");
    node_answers(lab, "a", "del", address)?;
    let mark = observers.begin()?;
    ensure!(client.arping(address.parse()?)?.is_empty(), "a host still answers for {address}");
    observers.verify(mark)?;
    // Declare these deliberate violations, so that the harness's final check ignores them.
    let whole_test = Span { from: started, to: Timestamp::now() };
    observers.declare(|declared| {
        declared.partitions.push(whole_test);
        declared.api_outages.push(whole_test);
    });
    Ok(())
}

/// Waits until the lab's watch reflects whether an address is held. It can lag on a busy machine.
fn wait_held(lab: &Lab, address: &str, wanted: bool) -> Result<()> {
    let address: IpAddr = address.parse()?;
    until("the lab's watch to record the address", DEFAULT_TIMEOUT, || {
        let held = lab.observers().allocations().history().held_now();
        ensure!(held.contains(&address) == wanted, "held are {held:?}");
        Ok(())
    })
}

fn checker_detects_changed_address(lab: &Lab) -> Result<()> {
    let observers = lab.observers();
    let service = HeldService::create(lab, "moving", "192.168.33.78")?;
    let history_has = |address: &str| {
        until("the change to be seen", DEFAULT_TIMEOUT, || {
            let history = observers.allocations().history();
            let seen =
                history.changes().iter().any(|change| change.addresses.iter().any(|held| held.to_string() == address));
            ensure!(seen, "{:?}", history.changes());
            Ok(())
        })
    };
    history_has("192.168.33.78")?;
    let mark = observers.begin()?;
    service.hold("192.168.33.79")?;
    history_has("192.168.33.79")?;
    let found = observers.violations(mark);
    ensure!(
        matches!(found.as_slice(), [Violation::AddressLost { service, .. }] if service == "default/moving"),
        "{found:?}"
    );
    observers.declare(|declared| _ = declared.changes.insert("default/moving".to_owned()));
    observers.verify(mark)?;
    service.delete()
}

fn arping_and_neighbor_table(lab: &Lab) -> Result<()> {
    let client = lab.client();
    let node = lab.node("a")?;
    let address = node.host().ipv4().into();
    let mac = node.host().mac();
    ensure!(client.arping(address)? == [mac.clone()], "{:?}", client.arping(address));
    client.flush_neighbors()?;
    // Nothing listens on this port, but the kernel still has to resolve the neighbor.
    ensure!(client.curl(&format!("http://{address}:9/")).is_err(), "port 9 answered");
    let known = client.neighbor(address)?.context("the kernel knows no such neighbor")?;
    ensure!(known.mac.as_deref() == Some(mac.as_str()), "{known:?}");
    ensure!(client.arping("192.168.33.250".parse()?)?.is_empty(), "an unused address got a reply");
    Ok(())
}

fn probe_measures_outage(lab: &Lab) -> Result<()> {
    let node = lab.node("b")?;
    let mut podinfo = node.netns()?.command(&lab.site().tools.path("podinfo").display().to_string());
    podinfo.args(["--port=9898", "--port-metrics=0"]).env("PODINFO_UI_MESSAGE", "b");
    let podinfo = lab.spawn("podinfo-probed", &mut podinfo)?;
    let url = format!("http://{}:9898/", node.host().ipv4());
    until("podinfo to answer", DEFAULT_TIMEOUT, || lab.client().curl(&url))?;

    let probe = lab.client().probe(&url, Duration::from_millis(10))?;
    std::thread::sleep(Duration::from_secs(1));
    let cut = Instant::now();
    node.partition()?;
    std::thread::sleep(Duration::from_millis(1500));
    node.heal()?;
    let cut = cut.elapsed();
    std::thread::sleep(Duration::from_secs(2));
    let report = probe.stop()?;
    podinfo.stop(DEFAULT_TIMEOUT)?;
    let outages = report.outages();
    let [outage] = outages.as_slice() else { bail!("{report}: {outages:?}") };
    ensure!(outage.ended && outage.length() >= Duration::from_millis(1400), "{report}");
    ensure!(outage.length() < cut + Duration::from_secs(5), "the cut took {cut:?}: {report}");
    ensure!(outage.failed >= 50 && report.attempts().len() >= 200, "attempts stopped during the outage: {report}");
    let answer = report.attempts().iter().find_map(|attempt| attempt.outcome.as_ref().ok());
    ensure!(answer.is_some_and(|answer| answer.message == "b" && !answer.pod.is_empty()), "{answer:?}");
    Ok(())
}

fn fault_proxy_stops_writes(lab: &Lab) -> Result<()> {
    let address = (network::api_address(), 0).into();
    let proxy = FaultProxy::start(address, &lab.site().authority, &network::api_url())?;
    let server = format!("https://{}", proxy.address());
    lab.kubectl(&["create", "serviceaccount", "writer"])?;
    lab.kubectl(&[
        "create",
        "clusterrolebinding",
        "writer",
        "--clusterrole=cluster-admin",
        "--serviceaccount=default:writer",
    ])?;
    let token = lab.kubectl(&["create", "token", "writer"])?;
    let as_writer = ["--server", &server, "--token", token.trim(), "--request-timeout=5s"];
    let write = |name: &str| lab.kubectl(&[&as_writer[..], &["create", "configmap", name]].concat());

    // A watch never ends, so the proxy must stream it.
    let mut watch = lab.command("kubectl");
    watch.args(&as_writer[..4]).args(["get", "configmaps", "--watch", "--output=name"]);
    let watch = lab.spawn("watch-through-proxy", &mut watch)?;

    let mark = lab.observers().audit().mark()?;
    proxy.after(1, Fault::Refuse, is_write);
    write("first")?;
    let Err(error) = write("second") else { bail!("the second write passed") };
    ensure!(format!("{error:#}").contains("refused by the lab's fault proxy"), "{error:#}");
    proxy.wait_for_fault(DEFAULT_TIMEOUT)?;
    lab.kubectl(&[&as_writer[..], &["get", "configmap", "first"]].concat())?;
    proxy.after(0, Fault::LoseAnswer, is_write);
    ensure!(write("third").is_err(), "the lost answer arrived");
    proxy.clear();
    write("fourth")?;
    let writes = lab.observers().audit().writes_since(mark, |user| user == "system:serviceaccount:default:writer")?;
    let written: Vec<_> = writes.iter().map(|write| write.object.as_str()).collect();
    // Some clients retry a write whose response was lost, and then find that the object exists.
    ensure!(!written.contains(&"default/second") && written.contains(&"default/third"), "{writes:?}");

    until("the watch to report the fourth ConfigMap", DEFAULT_TIMEOUT, || {
        let output = std::fs::read_to_string(watch.log())?;
        ensure!(output.contains("configmap/fourth"), "{output}");
        Ok(())
    })?;
    watch.kill()?;
    Ok(())
}

/// A Service whose status the test writes directly.
struct HeldService<'a> {
    lab: &'a Lab,
    name: &'static str,
}

impl<'a> HeldService<'a> {
    fn create(lab: &'a Lab, name: &'static str, address: &str) -> Result<Self> {
        let manifest = format!(
            "apiVersion: v1\nkind: Service\nmetadata: {{name: {name}, namespace: default}}\n\
             spec: {{type: LoadBalancer, ports: [{{port: 80}}], selector: {{app: nobody}}}}\n"
        );
        lab.apply(&manifest)?;
        let service = HeldService { lab, name };
        service.hold(address)?;
        Ok(service)
    }

    fn hold(&self, address: &str) -> Result<()> {
        let patch = format!(r#"{{"status":{{"loadBalancer":{{"ingress":[{{"ip":"{address}"}}]}}}}}}"#);
        self.lab.kubectl(&[
            "patch",
            "service",
            self.name,
            "--subresource=status",
            "--type=merge",
            "--patch",
            &patch,
        ])?;
        Ok(())
    }

    fn delete(&self) -> Result<()> {
        self.lab.kubectl(&["delete", "service", self.name]).map(drop)
    }
}

/// A node's kernel answers for an address that is on its interface.
fn node_answers(lab: &Lab, node: &str, action: &str, address: &str) -> Result<()> {
    lab.node(node)?.netns()?.run("ip", &["addr", action, &format!("{address}/32"), "dev", "eth0"]).map(drop)
}
