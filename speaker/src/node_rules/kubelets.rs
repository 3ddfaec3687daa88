//! The task that connects to the kubelets of the nodes whose speakers are down.

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use speaker_core::nodes::KUBELET_PORT;
use speaker_core::nodes::failures::KubeletCheck;
use speaker_core::speaker::Input;
use tokio::sync::mpsc;

pub(super) async fn run(mut requests: mpsc::UnboundedReceiver<KubeletCheck>, answers: mpsc::Sender<Input>) {
    let mut running = FuturesUnordered::new();
    loop {
        tokio::select! {
            Some(check) = requests.recv() => running.push(connect(check)),
            Some(answer) = running.next() => drop(answers.send(answer).await),
            else => return,
        }
    }
}

async fn connect(check: KubeletCheck) -> Input {
    let connected = runtime::tcp::connect((check.address, KUBELET_PORT).into(), check.timeout).await;
    Input::Kubelet(check, connected.is_ok())
}
