//! `make lab`: starts the lab, delivers lbstack and a sample shop through git, and opens a shell. Leaving the shell
//! removes the lab.
//!
//! If a program is given, it runs instead of the shell, in an empty cluster. Called from inside the shell, this binary
//! runs the commands of [`console`].

use std::io::IsTerminal;
use std::os::fd::AsRawFd;
use std::path::Path;
use std::process::{Command, ExitCode, Stdio};

use anyhow::{Context, Result};
use e2e::gitops::flux::Delivery;
use e2e::lab::console;
use e2e::lab::{Lab, LabOptions};
use e2e::network::router;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, STACK, workload};
use e2e::system::{sandbox, syscalls};

fn main() -> ExitCode {
    match run() {
        Ok(code) => code,
        Err(error) => {
            eprintln!("lab: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run() -> Result<ExitCode> {
    sandbox::run_as_node_if_requested();
    if let Some(socket) = std::env::var_os(console::SOCKET) {
        let words: Vec<String> = std::env::args().skip(1).collect();
        println!("{}", console::run(Path::new(&socket), &words.iter().map(String::as_str).collect::<Vec<_>>())?);
        return Ok(ExitCode::SUCCESS);
    }
    let (mut options, words) = arguments()?;
    // The routers come from packages. Without apt, the lab runs without them.
    if Path::new("/usr/bin/apt-get").exists() {
        options.tool_sets = router::TOOLS;
    }
    let lab = Lab::start(sandbox::enter(options.tool_sets)?, &options)?;
    let shell = std::env::var("SHELL").unwrap_or_else(|_| "/bin/bash".to_owned());
    let mut command = match words.split_first() {
        Some((program, arguments)) => {
            let mut command = lab.command(program);
            command.args(arguments);
            command
        }
        None => {
            install_sample(&lab)?;
            print_help(&lab)?;
            lab.command(&shell)
        }
    };
    let status = console::serve(&lab, |socket| run_interactive(command.env(console::SOCKET, socket)))?;
    let status = status.with_context(|| format!("start {}", command.get_program().display()))?;
    Ok(ExitCode::from(u8::try_from(status.code().unwrap_or(1)).unwrap_or(1)))
}

/// Parses `lab [--nodes N] [PROGRAM ARGUMENT…]`.
fn arguments() -> Result<(LabOptions, Vec<String>)> {
    let mut words: Vec<String> = std::env::args().skip(1).collect();
    if words.first().is_none_or(|word| word != "--nodes") {
        return Ok((LabOptions::default(), words));
    }
    let count = words.get(1).context("--nodes needs a number")?.parse().context("--nodes needs a number")?;
    Ok((LabOptions::with_nodes(count), words.split_off(2)))
}

/// Runs a program on the user's terminal, if there is one.
fn run_interactive(command: &mut Command) -> std::io::Result<std::process::ExitStatus> {
    let terminal = std::io::stdin();
    if terminal.is_terminal() {
        syscalls::own_terminal(command, terminal.as_raw_fd());
    }
    command.env("PS1", "lab# ").stdin(Stdio::inherit()).status()
}

/// Installs lbstack and the demo's shop.
fn install_sample(lab: &Lab) -> Result<()> {
    let platform = Platform::new(lab)?;
    let shop = workload::manifest(&[
        workload::namespace("shop"),
        workload::deployment("shop", "web", 3),
        workload::service("shop", "web"),
    ]);
    let delivery = Delivery { wait: false, ..Delivery::new("shop", "./apps/shop") };
    platform.gitops()?.deliver("Open the shop", &[("apps/shop/web.yaml", Some(&shop))], &delivery, DEFAULT_TIMEOUT)?;
    platform.install(STACK)?;
    let address = platform.wait_address("shop", "web", DEFAULT_TIMEOUT)?;
    lab.log(format_args!("lbstack Ready; Service shop/web has {address}"));
    Ok(())
}

fn print_help(lab: &Lab) -> Result<()> {
    let clone = lab.gitops()?.git().clone_directory().display();
    let (id, directory) = (&lab.site().id, lab.site().directory.display());
    eprintln!(
        "
This shell is inside the lab {id}: KUBECONFIG is set, and nothing here is seen outside. `exit` removes it all.

  kubectl get nodes -o wide                     the cluster
  kubectl get ks -A                             what Flux applied; your clone of its repository is {clone}
  kubectl get lbs,lbspeaker -n lbstack-system   the stack and what each node announces
  kubectl get svc -n shop                       a Service with its address
  ip netns list                                 nodes and client, as network namespaces
  ip netns exec client curl -s http://ADDRESS   be the client on the segment
  ip netns exec client ip neigh                 whose MAC answers for an address
  tcpdump -ni segment arp or icmp6              the segment
  cd {clone}   commit and push here, then let Flux fetch it (by itself it looks once an hour):
  kubectl annotate gitrepository/flux-system -n flux-system --overwrite reconcile.fluxcd.io/requestedAt=\"$(date +%s)\"
  ls {directory}/log   logs; those of a node are in ../nodes/NAME/log
{}
",
        console::USAGE
    );
    Ok(())
}
