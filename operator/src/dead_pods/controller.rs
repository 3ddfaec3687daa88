//! Drives the [`Marker`]: feeds it the cluster, and runs its requests concurrently.

use super::watch::{self, Cache};
use super::{api, checks};
use crate::context::{Context, FastFailover};
use crate::watch::Stores;
use futures::future::{BoxFuture, join_all};
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use k8s_openapi::api::core::v1::{self as core};
use operator_core::dead_pods::{self, Checks, Cluster, Marker, Output, Pod, PodRef, REASON};
use operator_core::operator::{Event, EventType, Target};
use runtime::deadline::sleep_until;
use tokio::time::Instant;

/// The most watch events that are applied before one evaluation.
const BATCH: usize = 512;

/// The result of a request.
enum Response {
    Read(String, (Vec<Pod>, bool)),
    Marked(String, (Vec<Pod>, bool)),
    SlicesMarked(String, bool),
    Restored(PodRef, Option<Pod>),
    Checked(Checks),
}

struct Controller<'a> {
    context: &'a Context,
    marker: Marker,
    requests: FuturesUnordered<BoxFuture<'a, Response>>,
    checks: Checks,
    /// When the checks run next; `None` while they are running.
    check_at: Option<Instant>,
}

/// Runs until it is dropped. Fails only if the watches end.
pub(super) async fn run(context: &Context, stores: &Stores, condition: &FastFailover) -> anyhow::Error {
    let mut changes = watch::changes(context, stores).ready_chunks(BATCH);
    let mut cache = Cache::default();
    let mut controller = Controller {
        context,
        marker: Marker::default(),
        requests: FuturesUnordered::new(),
        checks: Checks::default(),
        check_at: Some(Instant::now()),
    };
    loop {
        let wake_at = cache.cluster().and_then(|_| controller.wake_at());
        let response = tokio::select! {
            batch = changes.next() => {
                let Some(batch) = batch else { return anyhow::anyhow!("the watches for fastFailover.pods ended") };
                batch.into_iter().for_each(|change| change(&mut cache));
                None
            }
            Some(response) = controller.requests.next() => Some(response),
            () = sleep_until(wake_at) => None,
        };
        let Some(cluster) = cache.cluster() else { continue };
        if let Some(response) = response {
            controller.handle_response(response, cluster);
        }
        controller.evaluate(cluster);
        super::publish(condition, dead_pods::condition(controller.checks, cluster));
    }
}

impl Controller<'_> {
    fn wake_at(&self) -> Option<Instant> {
        self.marker.poll_timeout().map(Instant::from_std).into_iter().chain(self.check_at).min()
    }

    fn handle_response(&mut self, response: Response, cluster: &Cluster) {
        let now = Instant::now().into_std();
        match response {
            Response::Read(node, pods) => self.marker.handle_pods(&node, pods, cluster, now),
            Response::Marked(node, pods) => self.marker.handle_marked(&node, pods, cluster),
            Response::SlicesMarked(node, has_failed) => self.marker.handle_slices_marked(&node, has_failed, now),
            Response::Restored(id, pod) => self.marker.handle_restored(&id, pod.as_ref(), now),
            Response::Checked(checks) => {
                self.checks = checks;
                self.check_at = Some(Instant::now() + self.checks.period());
            }
        }
    }

    fn evaluate(&mut self, cluster: &Cluster) {
        let (context, now) = (self.context, Instant::now());
        self.marker.handle_cluster(cluster, now.into_std());
        while let Some(output) = self.marker.poll_output() {
            self.handle_output(output);
        }
        if self.check_at.take_if(|at| *at <= now).is_some() {
            self.requests.push(checks::run(&context.client, self.checks).map(Response::Checked).boxed());
        }
    }

    fn handle_output(&mut self, output: Output) {
        let context = self.context;
        let request = match output {
            Output::Read(node, pods) => async move {
                let results = join_all(pods.iter().map(|pod| api::read(&context.client, pod))).await;
                Response::Read(node, successes(context, results))
            }
            .boxed(),
            Output::Mark(node, pods) => async move {
                let results = join_all(pods.into_iter().map(|pod| mark(context, pod))).await;
                Response::Marked(node, successes(context, results))
            }
            .boxed(),
            Output::MarkSlices(node, _) if self.checks.may_mark_slices == Some(false) => {
                async { Response::SlicesMarked(node, false) }.boxed()
            }
            Output::MarkSlices(node, marks) => async move {
                let results = join_all(marks.iter().map(|mark| api::mark_slice(&context.client, mark))).await;
                Response::SlicesMarked(node, successes(context, results).1)
            }
            .boxed(),
            Output::ReadRestored(id) => async move {
                let pod = api::read(&context.client, &id).await.ok();
                Response::Restored(id, pod)
            }
            .boxed(),
            Output::Skipped(node, reason) => {
                tracing::info!(node, reason = reason.as_str(), "speakers report a dead node; not marking its pods");
                return context.metrics.dead_pods.count_skip(reason);
            }
            Output::FalseAlarm(pod) => return report_false_alarm(context, &pod),
        };
        self.requests.push(request);
    }
}

async fn mark(context: &Context, pod: Pod) -> Result<Pod, api::Error> {
    api::mark(&context.client, &pod).await?;
    tracing::info!(pod = %pod.id, node = pod.node, "marked a pod of a dead node as not ready");
    context.metrics.dead_pods.marked.inc();
    context.recorder.publish(warning(&pod, REASON, api::message(&pod)));
    Ok(pod)
}

fn report_false_alarm(context: &Context, pod: &Pod) {
    tracing::warn!(pod = %pod.id, node = pod.node, "false alarm: the kubelet has restored a marked pod");
    context.metrics.dead_pods.false_alarms.inc();
    let message =
        format!("node {} was alive, and its kubelet has restored Ready; lbstack pauses marking there", pod.node);
    context.recorder.publish(warning(pod, "FalseAlarm", message));
}

/// The results of the requests that succeeded, and whether another attempt is needed.
fn successes<T>(context: &Context, results: Vec<Result<T, api::Error>>) -> (Vec<T>, bool) {
    let errors = || results.iter().filter_map(|result| result.as_ref().err());
    let must_retry = errors().any(|error| !matches!(error, api::Error::NotFound));
    let failures: Vec<_> =
        errors().filter(|error| !matches!(error, api::Error::NotFound | api::Error::Conflict)).collect();
    if let Some(error) = failures.first() {
        tracing::warn!(%error, requests = failures.len(), "cannot mark the pods of a dead node; retrying");
        context.metrics.dead_pods.errors.inc_by(failures.len() as u64);
    }
    (results.into_iter().flatten().collect(), must_retry)
}

fn warning(pod: &Pod, reason: &str, message: String) -> Event {
    let subject = Target::typed::<core::Pod>(&pod.id.namespace, &pod.id.name).reference(Some(&pod.uid));
    Event { subject, type_: EventType::Warning, reason: reason.to_owned(), action: "MarkNotReady", message }
}
