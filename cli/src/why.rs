//! `lbstack why`: follows an address from its pool to the nodes and peers that announce it, and on to the pods.

use std::net::IpAddr;
use std::path::PathBuf;

use anyhow::{anyhow, bail};
use crds::LoadBalancerStackStatus;
use crds::condition::ConditionType;
use gitops::substitute::Vars;
use kube::ResourceExt as _;
use operator_core::address::input::view::ServiceView;
use serde::Deserialize as _;

use self::blame::Blamer;
use self::chain::{Chain, Facts, Link, State};
use crate::cluster::ClusterArgs;
use crate::leader::Leadership;
use crate::live::Installation;
use crate::output::{Format, Tone, list, safe};
use crate::platform;
use crate::vars::VarArgs;

mod blame;
mod chain;
mod connect;
mod nodes;
mod pods;
mod trace;
mod warnings;

const EXAMPLES: &str = "\
Examples:
  lbstack why web -n shop
  lbstack why shop/web --connect
  lbstack why 192.0.2.240 --path clusters/prod

Inside a clone of the cluster's repository, each rule is shown with its file, line, commit and author.";

#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// A Service, as NAME or NAMESPACE/NAME, or an IP address
    #[arg(value_name = "SERVICE|ADDRESS")]
    subject: String,
    /// Also open one TCP connection from this machine to each port of the Service's addresses
    #[arg(long)]
    connect: bool,
    /// The directory that holds the manifests of the cluster
    #[arg(long, value_name = "DIR", default_value = ".")]
    path: PathBuf,
    /// The output format
    #[arg(short, long, value_enum, default_value_t, value_name = "FORMAT")]
    output: Format,
    #[command(flatten)]
    vars: VarArgs,
    #[command(flatten)]
    cluster: ClusterArgs,
}

/// The Service or address to explain.
pub(crate) struct Question<'a> {
    pub(crate) subject: &'a str,
    pub(crate) namespace: Option<&'a str>,
    pub(crate) default_namespace: &'a str,
    pub(crate) connect: bool,
}

/// A directory that may hold the cluster's manifests.
pub(crate) struct Checkout {
    pub(crate) path: PathBuf,
    pub(crate) vars: Vars,
}

impl Checkout {
    /// Whether it is in a clone, and has the manifests of at most one cluster.
    pub(crate) fn is_usable(&self) -> bool {
        Blamer::open(&self.path, &self.vars).is_some()
    }
}

pub(crate) fn run(args: &Args) -> anyhow::Result<()> {
    let cluster = args.cluster.connect()?;
    let live = Installation::existing(&cluster, None)?;
    let question = Question {
        subject: &args.subject,
        namespace: args.cluster.namespace.as_deref(),
        default_namespace: cluster.client.default_namespace(),
        connect: args.connect,
    };
    let checkout = Checkout { path: args.path.clone(), vars: args.vars.load()? };
    args.output.print(&explain(&live, &question, Some(&checkout))?, text)
}

pub(crate) fn explain(
    live: &Installation<'_>,
    question: &Question<'_>,
    checkout: Option<&Checkout>,
) -> anyhow::Result<Chain> {
    let &Question { subject, namespace, default_namespace, connect } = question;
    let services = live.cluster.services()?;
    let speakers = live.speakers()?;
    let announcements = &live.announcements(&speakers)?;
    let speakers = speakers.into_iter().map(|speaker| {
        let node = speaker.name_any();
        let status = speaker.status.filter(|_| announcements.liveness().is_live(&node));
        (node, status)
    });
    let content = live.configuration.clone().unwrap_or_default().content;
    let stack = live.stack.as_ref().and_then(|stack| LoadBalancerStackStatus::deserialize(&stack["status"]).ok());
    let mut slow_failover = stack.unwrap_or_default().conditions;
    let slow = [ConditionType::MembershipPartial, ConditionType::FastFailoverUnavailable].map(ConditionType::as_str);
    slow_failover.retain(|found| slow.contains(&found.type_.as_str()));
    let facts =
        Facts { content: &content, speakers: speakers.collect(), announcements, ledger: live.ledger()?, slow_failover };
    let (mut chain, holders) = if let Ok(address) = subject.parse::<IpAddr>() {
        let holders = Vec::from_iter(services.iter().filter(|it| it.observed_status().addresses.contains(&address)));
        (trace::address(&facts, address, &holders), holders)
    } else {
        let service = find(&services, subject, namespace, default_namespace)?;
        (trace::service(&facts, service), vec![service])
    };
    let holders = holders.into_iter().filter(|_| !chain.targets.is_empty());
    let behind_node: Vec<_> = holders.flat_map(|holder| pods::links(live.cluster, holder)).collect();
    chain.fails_behind_node = behind_node.iter().any(|link| link.state == State::Broken);
    chain.links.extend(behind_node);
    match live.cluster.leadership(&live.namespace) {
        Leadership::Leads => {}
        Leadership::Vacant(message) => chain.links.insert(0, Link::new("Operator", State::Warning, message)),
        Leadership::Unknown(message) => chain.links.push(Link::new("Operator", State::Info, message)),
    }
    if connect {
        connect::check(&facts, &mut chain);
    }
    if let Some(blamer) = checkout.and_then(|checkout| Blamer::open(&checkout.path, &checkout.vars)) {
        chain.links.iter_mut().for_each(|link| link.source = link.rule.as_ref().and_then(|rule| blamer.source(rule)));
    }
    let addresses: Vec<_> = chain.targets.iter().map(|target| target.address).collect();
    chain.links.extend(platform::check(live, Some(&addresses))?.into_iter().map(warnings::of_platform));
    Ok(chain)
}

/// Finds a Service as kubectl does. If no namespace is given and the context's has none, a unique name is enough.
fn find<'a>(
    all: &'a [ServiceView],
    subject: &str,
    flag: Option<&str>,
    default: &str,
) -> anyhow::Result<&'a ServiceView> {
    let (namespace, name) = match subject.split_once('/') {
        Some(("svc" | "service" | "services", name)) => (flag, name),
        Some((namespace, name)) => (Some(namespace), name),
        None => (flag, subject),
    };
    let named: Vec<_> = all.iter().filter(|service| service.key().name() == name).collect();
    let wanted = namespace.unwrap_or(default);
    let exact = named.iter().find(|service| service.key().namespace() == wanted);
    match (exact, &named[..]) {
        (Some(service), _) => Ok(service),
        (None, [only]) if namespace.is_none() => Ok(only),
        (None, []) => bail!("no Service is named {name}, and it is not an IP address; `kubectl get svc -A` lists them"),
        (None, others) => {
            let others = list(others.iter().map(|service| service.key()));
            Err(anyhow!("namespace {wanted} has no Service {name}; name one of {others}"))
        }
    }
}

fn text(chain: &Chain) -> String {
    let has_warning = chain.links.iter().any(|link| link.state == State::Warning);
    let state = match (chain.announced, chain.reachable) {
        (false, _) => Tone::Bad.paint("is not announced"),
        (true, Some(false)) => Tone::Bad.paint("is announced, but this machine cannot connect"),
        (true, _) if chain.fails_behind_node => Tone::Bad.paint("is announced, but does not answer"),
        (true, _) if has_warning => Tone::Warning.paint("is announced, with warnings"),
        (true, _) => Tone::Good.paint("is announced"),
    };
    format!("{} {state}\n\n{}", safe(&chain.subject), chain.links.iter().map(link_text).collect::<String>())
}

fn link_text(link: &Link) -> String {
    let mark = match link.state {
        State::Ok => Tone::Good.paint("✔"),
        State::Info => "·".to_owned(),
        State::Warning => Tone::Warning.paint("!"),
        State::Broken => Tone::Bad.paint("✗"),
    };
    let mut text = format!("{mark} {:<15}{}\n", link.step, safe(&link.message));
    let indent = " ".repeat(17);
    text.extend(link.source.iter().map(|source| format!("{indent}{}\n", safe(&source.to_string()))));
    text.extend(link.fix.iter().map(|fix| format!("{indent}{} {}\n", Tone::Warning.paint("Fix:"), safe(fix))));
    text
}
