//! The task that asks the health ports of service proxies, as the speaker requests.

use std::net::{IpAddr, SocketAddr};

use futures::StreamExt as _;
use futures::future::{OptionFuture, join};
use futures::stream::FuturesUnordered;
use speaker_core::fitness::{AgentPorts, Check};
use speaker_core::speaker::Input;
use speaker_core::speaker::health::{Answer, Request};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

use crate::args::Args;
use crate::cluster::snapshot::Snapshots;
use crate::host::links::{Links, has_cilium};

mod checks;
mod health_ports;
#[cfg(test)]
mod tests;

use health_ports::HealthPorts;

pub(crate) fn start(
    tasks: &mut JoinSet<()>,
    args: &Args,
    snapshots: Snapshots,
    links: watch::Receiver<Links>,
    answers: mpsc::Sender<Input>,
) -> mpsc::UnboundedSender<Request> {
    let (sender, requests) = mpsc::unbounded_channel();
    let task = Task { proxy: args.kube_proxy_healthz, host: args.host_ip, snapshots, links, answers };
    tasks.spawn(task.run(requests));
    sender
}

struct Task {
    proxy: SocketAddr,
    host: Option<IpAddr>,
    snapshots: Snapshots,
    links: watch::Receiver<Links>,
    answers: mpsc::Sender<Input>,
}

impl Task {
    async fn run(self, mut requests: mpsc::UnboundedReceiver<Request>) {
        let mut own_checks = FuturesUnordered::new();
        let mut service_ports = HealthPorts::default();
        let mut logged_pod = None;
        loop {
            tokio::select! {
                request = requests.recv() => match request {
                    Some(Request::OwnNode { compared_nodes, pods }) => {
                        let pods = OptionFuture::from(pods.map(checks::missing_pod));
                        own_checks.push(join(self.ask_own_ports(compared_nodes), pods));
                    }
                    Some(Request::ServicePorts(wanted)) => {
                        if let Some(snapshot) = &*self.snapshots.borrow() {
                            service_ports.set(wanted, snapshot);
                        }
                    }
                    None => return,
                },
                Some(((proxy, agents), missing_pod)) = own_checks.next() => {
                    if let Some(Some(pod)) = missing_pod && logged_pod.replace(pod) != Some(pod) {
                        tracing::info!(%pod, "a listed pod of this node does not answer; it may predate a boot");
                    }
                    let all_pods_exist = missing_pod.map(|missing| missing.is_none());
                    self.send(Answer::OwnNode { proxy, agents, all_pods_exist }).await;
                }
                Some((check, health)) = service_ports.next() => self.send(Answer::ServicePort(check, health)).await,
            }
        }
    }

    async fn ask_own_ports(&self, compared_nodes: Option<Vec<IpAddr>>) -> (Check, AgentPorts) {
        let has_interface = has_cilium(&self.links.borrow());
        let agents = match self.host.zip(compared_nodes) {
            Some((own, nodes)) => checks::agents(own, &nodes, checks::CILIUM_PORT, has_interface).await,
            None => AgentPorts::default(),
        };
        (checks::proxy(self.proxy).await, agents)
    }

    async fn send(&self, answer: Answer) {
        let _exiting = self.answers.send(Input::Health(answer)).await;
    }
}
