//! The lab's cluster and network: the assumptions of all other tests, including that a powered-off node is really dead.

mod sandbox;
mod workload;

use anyhow::{Result, ensure};
use e2e::cluster::node::NodeOptions;
use e2e::faults::status;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::served::HUNDRED_A_SECOND;
use e2e::wait::{DEFAULT_TIMEOUT, until};
use nix::sys::signal::Signal;
use serde_json::Value;

use workload::{ADDRESSES, Workload};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::every_node_is_ready_in_both_families", every_node_is_ready_in_both_families),
    ("long::service_answers_on_every_range_from_pods_on_all_nodes", service_answers_from_all_nodes),
    ("long::powered_off_node_answers_nothing_until_it_is_powered_on", power_cut),
    ("long::partition_blocks_traffic_but_keeps_the_link_up", partition_keeps_link_up),
    ("long::api_server_keeps_its_data_across_a_restart", api_server_restart),
    ("long::tainted_node_joins_on_request", tainted_node_joins_on_request),
    ("long::dump_contains_objects_events_and_logs_but_no_secret", dump_omits_secrets),
    ("long::second_lab_runs_beside_the_first", sandbox::second_lab_runs_beside_the_first),
    ("long::nothing_is_left_when_any_process_of_a_lab_is_killed", sandbox::nothing_is_left_when_any_process_is_killed),
    ("long::next_lab_removes_a_lab_whose_guard_was_killed_too", sandbox::next_lab_removes_orphan),
    ("long::kubelet_cannot_reach_the_sysctls_of_the_host", sandbox::host_sysctls_are_hidden),
    ("long::interrupt_removes_the_lab", sandbox::interrupt_removes_the_lab),
];

fn every_node_is_ready_in_both_families(lab: &Lab) -> Result<()> {
    for node in lab.all_nodes() {
        let object = lab.get_json(&["node", node.name()])?;
        let addresses: Vec<&str> = texts(&object["status"]["addresses"], "address");
        for wanted in [node.host().ipv4().to_string(), node.host().ipv6().to_string()] {
            ensure!(addresses.contains(&wanted.as_str()), "node {} has {addresses:?}, not {wanted}", node.name());
        }
        let ranges = object["spec"]["podCIDRs"].as_array().map_or(0, Vec::len);
        ensure!(ranges == 2, "node {} has {ranges} pod ranges", node.name());
    }
    let service = lab.get_json(&["service", "kubernetes"])?;
    ensure!(service["spec"]["clusterIP"] == "10.96.0.1", "the API server's Service is {service}");
    Ok(())
}

/// The test sets the addresses and the client's neighbor entries itself, because lbstack is not installed.
fn service_answers_from_all_nodes(lab: &Lab) -> Result<()> {
    let workload = Workload::deploy(lab)?;
    workload.point_at("a")?;
    for address in ADDRESSES {
        workload.wait_for_answers_from(address, &["a", "b", "c"])?;
    }
    sandbox::every_process_is_in_a_cgroup_of(lab, "podinfo")?;
    no_connection_lingers_in_a_pod(lab, &workload)?;
    stopped_pod_becomes_unready(lab, &workload)?;
    Ok(())
}

/// A socket in TIME_WAIT can block a later connection and fail a test that allows no outage.
fn no_connection_lingers_in_a_pod(lab: &Lab, workload: &Workload<'_>) -> Result<()> {
    let probe = lab.client().probe(&format!("http://{}/", ADDRESSES[0]), HUNDRED_A_SECOND)?;
    until("enough requests to reach every pod", DEFAULT_TIMEOUT, || {
        ensure!(probe.answered() >= 50, "{} so far", probe.answered());
        Ok(())
    })?;
    probe.stop()?;
    for process in lab.pod_processes("default", &workload.pod_on("b")?, "podinfo")? {
        let sockets = std::fs::read_to_string(format!("/proc/{}/net/sockstat", process.pid))?;
        ensure!(sockets.contains(" tw 0 "), "the pod has sockets in TIME_WAIT:\n{sockets}");
    }
    Ok(())
}

fn stopped_pod_becomes_unready(lab: &Lab, workload: &Workload<'_>) -> Result<()> {
    let pod = workload.pod_on("b")?;
    let process = lab.pod_processes("default", &pod, "podinfo")?.remove(0);
    ensure!(process.memory()?.0 > 1 << 20, "podinfo in less than 1 MiB: {process:?}");
    process.signal(Signal::SIGSTOP)?;
    until("endpoints without the stopped pod", DEFAULT_TIMEOUT, || {
        let ready = lab.kubectl(&["get", "pod", &pod, "-o", "jsonpath={.status.containerStatuses[0].ready}"])?;
        ensure!(ready == "false", "the pod's readiness is {ready}");
        Ok(())
    })?;
    process.signal(Signal::SIGCONT)?;
    workload.wait_for_answers_from(ADDRESSES[0], &["a", "b", "c"])
}

fn power_cut(lab: &Lab) -> Result<()> {
    let workload = Workload::deploy(lab)?;
    workload.point_at("a")?;
    workload.wait_for_answers_from(ADDRESSES[0], &["a", "b", "c"])?;
    let node = lab.node("a")?;
    let address = node.host().ipv4().into();
    node.power_off()?;
    // Nothing takes over here, so every attempt must fail, not only the first.
    for attempt in 1..=5 {
        ensure!(workload.ask(ADDRESSES[0]).is_err(), "attempt {attempt} was answered after the power cut");
    }
    ensure!(lab.client().arping(address)?.is_empty(), "{address} answers after the power cut");
    lab.wait_node("a", false, DEFAULT_TIMEOUT)?;
    node.power_on()?;
    lab.wait_node("a", true, DEFAULT_TIMEOUT)?;
    workload.wait_for_answers_from(ADDRESSES[0], &["a", "b", "c"])?;
    Ok(())
}

fn partition_keeps_link_up(lab: &Lab) -> Result<()> {
    let node = lab.node("b")?;
    let answers = || Ok::<_, anyhow::Error>(!lab.client().arping(node.host().ipv4().into())?.is_empty());
    ensure!(answers()?, "node b does not answer before the partition");
    node.partition()?;
    ensure!(!answers()?, "node b answers across the partition");
    let link = node.netns()?.run("ip", &["link", "show", "eth0"])?;
    ensure!(link.contains("LOWER_UP"), "the node's link went down: {link}");
    node.heal()?;
    ensure!(answers()?, "node b does not answer after the partition");
    lab.wait_node("b", true, DEFAULT_TIMEOUT)
}

fn api_server_restart(lab: &Lab) -> Result<()> {
    let count = || Ok::<_, anyhow::Error>(lab.kubectl(&["get", "nodes", "-o", "name"])?.lines().count());
    let before = count()?;
    let unknown = status::unknown("the API server is down");
    lab.control_plane().api_server().stop()?;
    ensure!(lab.kubectl(&["get", "nodes", "--request-timeout=1s"]).is_err(), "a stopped API server answers");
    lab.control_plane().api_server().start_again(lab.site())?;
    drop(unknown);
    ensure!(count()? == before, "nodes were lost");
    lab.all_nodes()
        .iter()
        .filter(|node| node.is_on())
        .try_for_each(|node| lab.wait_node(node.name(), true, DEFAULT_TIMEOUT))
}

fn tainted_node_joins_on_request(lab: &Lab) -> Result<()> {
    let node = lab.add_node(&NodeOptions::control_plane("d").label("zone", "north"))?;
    let object = lab.get_json(&["node", "d"])?;
    ensure!(object["metadata"]["labels"]["zone"] == "north", "its label is missing: {object}");
    ensure!(texts(&object["spec"]["taints"], "effect").contains(&"NoSchedule"), "its taint is missing: {object}");
    ensure!(node.host().ipv4().to_string() == "192.168.33.24", "its address is {}", node.host().ipv4());
    lab.remove_node("d")
}

fn dump_omits_secrets(lab: &Lab) -> Result<()> {
    lab.kubectl(&["create", "secret", "generic", "hidden", "--from-literal=word=dumped-by-mistake"])?;
    let directory = lab.site().directory.join("tmp/dump");
    lab.dump(&directory, lab.observers().begin()?)?;
    let read = |file: &str| std::fs::read_to_string(directory.join(file));
    ensure!(read("objects.yaml")?.contains("name: kubernetes"), "the Service `kubernetes` is not among the objects");
    ensure!(read("events.txt")?.contains("RegisteredNode"), "no event of a node");
    ensure!(!read("log/audit.log")?.is_empty() && !read("nodes/a/kubelet.log")?.is_empty(), "an empty log");
    let found = lab
        .site()
        .command("grep")
        .args(["-rl", "ZHVtcGVkLWJ5LW1pc3Rha2U=\\|dumped-by-mistake"])
        .arg(&directory)
        .output()?;
    ensure!(found.stdout.is_empty(), "the Secret is in {}", String::from_utf8_lossy(&found.stdout));
    Ok(())
}

/// Returns the strings under `key` in a list of objects.
fn texts<'value>(list: &'value Value, key: &str) -> Vec<&'value str> {
    list.as_array().into_iter().flatten().filter_map(|item| item[key].as_str()).collect()
}
