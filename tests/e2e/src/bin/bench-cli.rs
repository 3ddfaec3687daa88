//! `make bench AREA=cli`: the time of `lbstack plan` for a commit that renumbers a tenth of all Services.
//!
//! The argument is the binary to measure. It reads two commits and a list of Services as kubectl prints it.

use std::fmt::Write as _;
use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use e2e::system::command;
use e2e::system::tools::repository;
use report::Report;

#[expect(dead_code, reason = "every bench includes this file and uses a part of it")]
#[path = "../../../benches/report.rs"]
mod report;

/// Each figure is the median of this many runs.
const RUNS: usize = 3;
const SIZES: [(u32, &str); 2] = [(10_000, "plan_10k_s"), (100_000, "plan_100k_s")];
const FIRST: u32 = Ipv4Addr::new(10, 0, 0, 0).to_bits();

fn main() -> Result<()> {
    let binary = std::env::args().nth(1).context("usage: bench-cli PATH-OF-LBSTACK")?;
    let binary = fs::canonicalize(&binary).with_context(|| format!("find {binary}"))?;
    let directory = repository().join("target/bench/cli");
    let mut report = Report::begin("cli");
    for (size, figure) in SIZES {
        prepare(&directory, size)?;
        for _ in 0..RUNS {
            report.sample(figure, plan(&binary, &directory, size)?);
        }
        report.quantile(figure, figure, 0.5);
    }
    fs::remove_dir_all(&directory)?;
    let heading = "lbstack plan (targets: 2 s, and about ten times the first figure)";
    Ok(report.finish(heading, &[("binary", binary.display().to_string())])?)
}

/// Runs the plan, checks its result and returns the seconds that it took.
fn plan(binary: &Path, directory: &Path, size: u32) -> Result<f64> {
    let began = Instant::now();
    let arguments = ["plan", "HEAD~1..HEAD", "--services", "services.yaml"];
    let output = Command::new(binary).args(arguments).current_dir(directory).output()?;
    let seconds = began.elapsed().as_secs_f64();
    let (text, errors) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    let expected = format!("{} Services move, {} Services keep", size / 10, size - size / 10);
    ensure!(output.status.code() == Some(3) && text.contains(&expected), "the plan is wrong:\n{text}{errors}");
    Ok(seconds)
}

fn prepare(directory: &Path, size: u32) -> Result<()> {
    _ = fs::remove_dir_all(directory);
    fs::create_dir_all(directory)?;
    let git = |line: &str| {
        let identity = ["-c", "user.name=bench", "-c", "user.email=bench@example.com", "-c", "commit.gpgsign=false"];
        command::output(Command::new("git").args(identity).args(line.split(' ')).current_dir(directory))
    };
    git("init --quiet")?;
    for skipped in [0, size / 10] {
        fs::write(directory.join("stack.yaml"), stack(Ipv4Addr::from_bits(FIRST + skipped)))?;
        git("add stack.yaml")?;
        git("commit --quiet --message=pool")?;
    }
    let mut services = "apiVersion: v1\nitems:\n".to_owned();
    (0..size).try_for_each(|number| write_service(&mut services, number))?;
    Ok(fs::write(directory.join("services.yaml"), services + "kind: List\n")?)
}

fn stack(first: Ipv4Addr) -> String {
    format!(
        "apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata: {{name: lbstack, namespace: lbstack-system}}
spec:
  onRemoval: Renumber
  pools:
    - {{name: main, addresses: [{first}-10.3.255.255]}}
"
    )
}

fn write_service(text: &mut String, number: u32) -> std::fmt::Result {
    let (address, cluster_ip) = (Ipv4Addr::from_bits(FIRST + number), Ipv4Addr::from_bits(FIRST + (96 << 16) + number));
    let team = number % 200;
    write!(
        text,
        "- apiVersion: v1
  kind: Service
  metadata:
    creationTimestamp: \"2026-01-01T00:00:00Z\"
    labels:
      app.kubernetes.io/name: web-{number}
    name: web-{number}
    namespace: team-{team}
    resourceVersion: \"{number}\"
    uid: 00000000-0000-4000-8000-{number:012}
  spec:
    allocateLoadBalancerNodePorts: false
    clusterIP: {cluster_ip}
    clusterIPs:
    - {cluster_ip}
    externalTrafficPolicy: Cluster
    internalTrafficPolicy: Cluster
    ipFamilies:
    - IPv4
    ipFamilyPolicy: SingleStack
    ports:
    - port: 80
      protocol: TCP
      targetPort: 8080
    selector:
      app.kubernetes.io/name: web-{number}
    sessionAffinity: None
    type: LoadBalancer
  status:
    conditions:
    - lastTransitionTime: \"2026-01-01T00:00:00Z\"
      message: {address} from pool main
      reason: Allocated
      status: \"True\"
      type: lbstack.dev/Allocated
    - lastTransitionTime: \"2026-01-01T00:00:00Z\"
      message: announcing {address} from node a with protocol layer2
      reason: Announced
      status: \"True\"
      type: lbstack.dev/Announced
    loadBalancer:
      ingress:
      - ip: {address}
        ipMode: VIP
"
    )
}
