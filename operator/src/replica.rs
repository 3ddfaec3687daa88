//! One replica of the operator. It stands for election, leads for a term, and stands again if it loses the Lease.
//!
//! Each term has its own identity, fence and controllers, as a new process would. A task that outlives its term can
//! therefore never write, and the next term waits until the former Lease has expired.

use crate::context::{Context, FastFailover};
use crate::events::Recorder;
use crate::leader::{Fence, Leader};
use crate::watch::Stores;
use crate::{connect, dead_pods, event_loop, preconditions, shutdown, spread};
use anyhow::anyhow;
use api_client::error::chain;
use k8s_openapi::jiff::Timestamp;
use operator_core::operator::Setup;
use runtime::health::Part;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

/// The state that lasts across terms.
struct Replica {
    /// The context outside a term. Its fence never opens.
    context: Context,
    instance: String,
    stores: Stores,
    fast_failover: FastFailover,
}

/// Runs until `stop` is cancelled, a precondition does not hold, or a controller fails.
pub(crate) async fn run(
    context: Context,
    instance: String,
    started: &Part,
    stop: &CancellationToken,
) -> anyhow::Result<()> {
    let (client, namespace) = (context.client.clone(), context.namespace.clone());
    let preconditions = async {
        preconditions::check(&client, &namespace).await?;
        preconditions::stack_crd(&client).await;
        anyhow::Ok(())
    };
    let Some(checked) = stop.run_until_cancelled(preconditions).await else { return Ok(()) };
    checked?;
    let (stores, fast_failover) = (Stores::default(), FastFailover::default());
    // These are tasks of their own, so that they never delay a renewal of the Lease.
    let watches = AbortOnDropHandle::new(tokio::spawn(stores.clone().run(client, namespace)));
    let dead_pods = dead_pods::run(context.clone(), stores.clone(), fast_failover.clone());
    let dead_pods = AbortOnDropHandle::new(tokio::spawn(dead_pods));
    // A waiting replica is ready too. Otherwise a rollout would wait for it forever.
    started.set();
    let replica = Replica { context, instance, stores, fast_failover };
    let terms = async {
        while !stop.is_cancelled() {
            replica.term(stop).await?;
        }
        Ok(())
    };
    tokio::select! {
        outcome = terms => outcome,
        Err(panic) = watches => Err(panic.into()),
        ended = dead_pods => Err(ended.unwrap_or_else(Into::into)),
    }
}

impl Replica {
    /// Waits for the Lease, and runs the controllers until it is lost or `stop` is cancelled.
    async fn term(&self, stop: &CancellationToken) -> anyhow::Result<()> {
        let context = self.term_context();
        let identity = format!("{}_{:016x}", self.instance, rand::random::<u64>());
        let mut leader = Leader::new(context.client.clone(), &context.namespace, identity, context.fence.clone());
        tracing::info!("waiting to lead");
        if let Err(error) = leader.acquire(stop).await {
            return if stop.is_cancelled() { Ok(()) } else { Err(error) };
        }
        tracing::info!("leading");
        context.metrics.leading.set(1);
        let mut controllers = self.spawn_controllers(&context, leader.previous_renewal);
        let outcome = tokio::select! {
            kept = leader.keep(stop) => Ok(kept),
            ended = controllers.join_next() => Err(match ended {
                Some(Ok(Err(error))) => error,
                Some(Err(panic)) => panic.into(),
                Some(Ok(Ok(()))) | None => anyhow!("a controller stopped unexpectedly"),
            }),
        };
        let have_writes_ended = shutdown::stop_controllers(&context, controllers).await;
        context.metrics.end_term();
        match outcome? {
            // Releasing the Lease while a write may still take effect would let two replicas write.
            Ok(()) if have_writes_ended => leader.release().await,
            Ok(()) => {}
            Err(error) => tracing::warn!(error = chain(error.as_ref()), "lost the lease; standing for election again"),
        }
        Ok(())
    }

    fn term_context(&self) -> Context {
        let fence = Fence::with_times(self.context.fence.times);
        let client = connect::throttled(self.context.client.clone(), fence.clone());
        let dropped = self.context.metrics.events_dropped.clone();
        let recorder = Recorder::start(client.clone(), self.instance.clone(), Some(fence.clone()), dropped);
        Context { client, fence, recorder, shutdown: CancellationToken::new(), ..self.context.clone() }
    }

    fn spawn_controllers(&self, context: &Context, previous_renewal: Option<Timestamp>) -> JoinSet<anyhow::Result<()>> {
        self.stores.relist();
        let setup = Setup {
            namespace: context.namespace.clone(),
            pod_name: context.pod_name.clone(),
            load_balancer_class: context.load_balancer_class.clone(),
            adoption: context.adoption,
            unwatched_since: previous_renewal,
            jitter: rand::random(),
            prediction: None,
        };
        let mut controllers = JoinSet::new();
        controllers.spawn(event_loop::run(context.clone(), setup, self.stores.clone(), self.fast_failover.clone()));
        controllers.spawn(spread::run(context.clone(), self.stores.clone()));
        controllers
    }
}
