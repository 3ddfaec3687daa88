//! Joins the shipped operator and speakers with the models, and jumps from one timeout to the next.

pub(super) mod defect;
mod flux;
pub(super) mod kubernetes;
pub(super) mod network;
mod sessions;
mod speaker;
mod watches;

use std::time::{Duration, Instant};

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use operator_core::memory::{Leader, Store};
use operator_core::operator::{Setup, Target};
use operator_core::time::Now;

use super::report;
use super::shape::Shape;
use super::step::{Device, Fault, OWN_OBJECTS};
use crate::layout::NAMESPACE;
use network::{Experience, Network, Packet};
use speaker::Process;
use watches::Watches;

/// The time of one request to the API server, and of a watch event.
const REQUEST_TIME: Duration = Duration::from_millis(3);
const LEASE_DURATION: Duration = Duration::from_secs(10);
/// A cluster has settled when nobody has written for this long. The operator gives a change 30 s to work.
const QUIET: Duration = Duration::from_secs(32);
const LONGEST_SETTLING: Duration = Duration::from_mins(15);
/// A machine whose timeout stays in the past would otherwise hang the simulation.
const MAX_EVENTS_AT_ONCE: u32 = 10_000;
const FIRST_DAY: SignedDuration = SignedDuration::from_hours(24 * 20_000);

pub(super) struct World {
    pub(super) store: Store,
    network: Network,
    watches: Watches,
    /// By node.
    pods: Vec<Pod>,
    /// The UID of the DaemonSet that owns the pods.
    pod_owner: serde_json::Value,

    /// `None` until the Lease is free.
    leader: Option<Leader>,
    leader_wakes_at: Instant,
    /// The last renewal of the Lease by a leader that has died.
    unwatched_since: Option<Timestamp>,
    writes_until_death: Option<u32>,
    last_write: Instant,
}

/// The speaker's pod on a node.
enum Pod {
    None,
    Starting { runs_at: Instant },
    Running(Box<Process>),
}

/// Prints an event of a replay.
macro_rules! trace {
    ($network:expr, $($message:tt)*) => {
        if $network.is_traced {
            println!("{:9.3} {}", ($network.now - $network.epoch).as_secs_f64(), format_args!($($message)*));
        }
    };
}
use trace;

impl World {
    /// A cluster in which lbstack's operator has just been installed.
    pub(super) fn new(shape: &Shape, is_traced: bool) -> Self {
        // Some decisions subtract from the time, which must not pass the start of this machine's clock.
        let now = Instant::now() + Duration::from_hours(24);
        let mut store = Store::installed(NAMESPACE, Timestamp::UNIX_EPOCH + FIRST_DAY);
        kubernetes::install(&mut store, shape);

        let mut world = Self {
            store,
            network: Network::new(shape, now, is_traced),
            watches: Watches::default(),
            pods: (0..shape.nodes).map(|_| Pod::None).collect(),
            pod_owner: serde_json::Value::Null,
            leader: None,
            leader_wakes_at: now,
            unwatched_since: None,
            writes_until_death: None,
            last_write: now,
        };
        world.run_for(Duration::from_secs(2));
        world
    }

    pub(super) fn now(&self) -> Now {
        let Network { now, epoch, .. } = self.network;
        Now { instant: now, wall: Timestamp::UNIX_EPOCH + FIRST_DAY + (now - epoch) }
    }

    pub(super) fn kill_leader_after(&mut self, writes: Option<u32>) {
        self.writes_until_death = writes;
        if writes == Some(0) {
            self.kill_leader();
        }
    }

    pub(super) fn inject(&mut self, fault: Fault) {
        self.network.shape.defect.inspect(|defect| defect.handle_fault(&mut self.store));
        match fault {
            Fault::Down(device, length) => {
                self.switch(device, false);
                if let Some(length) = length {
                    self.run_for(length);
                    self.switch(device, true);
                }
            }
            Fault::Delete(position) => {
                let (_, kind, name) = OWN_OBJECTS[position];
                let own = kubernetes::own_objects(&self.store, kind);
                let found = own.map(Target::of).find(|target| name.is_none_or(|name| target.name == name));
                found.inspect(|target| self.store.delete(target));
            }
        }
    }

    /// Runs until nothing changes any more. Returns false if that takes too long.
    pub(super) fn settle(&mut self) -> bool {
        let began = self.network.now;
        self.last_write = began;
        while self.network.now < began + LONGEST_SETTLING {
            self.run_for(QUIET - (self.network.now - self.last_write));
            if self.network.now < self.last_write + QUIET {
                continue;
            }

            if self.writes_until_death.is_some() {
                self.kill_leader();
            } else if !report::is_renumbering(&self.store) {
                return true;
            }
            self.last_write = self.network.now;
        }
        false
    }

    /// Lets each client try each Service.
    pub(super) fn ask_clients(&mut self) -> Experience {
        self.network.ask_for_addresses();
        self.run_for(2 * network::LATENCY);

        let mut processes = self.pods.iter().filter_map(Pod::process).peekable();
        let are_speakers_sound = processes.peek().is_some() && processes.all(Process::is_sound);
        self.network.experience(are_speakers_sound)
    }

    fn switch(&mut self, device: Device, is_up: bool) {
        self.network.switch(device, is_up);
        for process in self.pods.iter_mut().filter_map(Pod::process_mut) {
            process.handle_device(device, is_up, &mut self.network);
        }
        self.watches.deliver_at = Some(self.network.now);
    }

    fn kill_leader(&mut self) {
        trace!(self.network, "the leader dies");
        self.network.shape.defect.inspect(|defect| defect.handle_leader_death(&mut self.store));
        (self.leader, self.writes_until_death) = (None, None);
        self.unwatched_since = Some(self.now().wall);
        self.leader_wakes_at = self.network.now + LEASE_DURATION;
    }

    fn run_for(&mut self, time: Duration) {
        let until = self.network.now + time;
        let mut events_at_once = 0;
        loop {
            self.follow_store();
            let next = self.next_event();
            events_at_once = if next <= self.network.now { events_at_once + 1 } else { 0 };
            assert!(events_at_once < MAX_EVENTS_AT_ONCE, "a speaker or the operator spins");

            self.network.now = self.network.now.max(next.min(until));
            self.store.set_time(self.now().wall);
            if until < next {
                return;
            }
            self.run_due_events();
        }
    }

    fn next_event(&self) -> Instant {
        let of_pods = self.pods.iter().filter_map(|pod| match pod {
            Pod::None => None,
            Pod::Starting { runs_at } => Some(*runs_at),
            Pod::Running(process) => Some(process.poll_timeout(&self.network)),
        });
        of_pods
            .chain(self.network.next_arrival())
            .chain(self.watches.deliver_at)
            .fold(self.leader_wakes_at, Instant::min)
    }

    fn run_due_events(&mut self) {
        let now = self.network.now;
        while let Some(packet) = self.network.receive() {
            self.deliver(packet);
        }

        let has_events = self.watches.deliver_at.take_if(|time| *time <= now).is_some();
        let mut has_changed_pod = false;
        for node in 0..self.pods.len() {
            has_changed_pod |= self.run_pod(node, has_events);
            self.follow_store();
        }
        if has_changed_pod {
            self.run_daemon_set();
        }

        if self.leader_wakes_at <= now {
            self.run_leader();
        }
    }

    fn deliver(&mut self, packet: Packet) {
        match packet {
            Packet::Arp(subnet, frame) => {
                self.network.hear(subnet, &frame);
                for process in self.pods.iter_mut().filter_map(Pod::process_mut) {
                    process.handle_frame(subnet, &frame, &mut self.network);
                }
            }
            Packet::Gossip { from, to, mut bytes } => {
                if let Some(process) = self.pods[to].process_mut() {
                    process.handle_datagram(from, &mut bytes, &mut self.network);
                }
            }
        }
    }

    /// Returns whether the pod's state has changed.
    fn run_pod(&mut self, node: usize, has_events: bool) -> bool {
        let pod = &mut self.pods[node];
        match pod {
            Pod::Starting { runs_at } if *runs_at <= self.network.now => {
                trace!(self.network, "a speaker starts on {}", crate::model::node::name(node));
                *pod = Pod::Running(Box::new(Process::start(node, &self.network)));
                self.watches.deliver_at = Some(self.network.now);
                true
            }
            Pod::None | Pod::Starting { .. } => false,
            Pod::Running(process) => {
                if process.exits(&mut self.network) {
                    *pod = Pod::None;
                    return true;
                }
                if has_events {
                    process.handle_watches(&self.watches, &mut self.network);
                }
                process.handle_timeouts(&mut self.network);
                process.write_status(&mut self.store, &self.network);
                process.becomes_ready(&mut self.network)
            }
        }
    }

    fn run_leader(&mut self) {
        let now = self.now();
        let setup = || Setup { unwatched_since: self.unwatched_since, ..Setup::new(NAMESPACE) };
        let leader = self.leader.get_or_insert_with(|| Leader::start(setup(), now));
        let version = self.store.version();
        let is_busy = leader.step(&mut self.store, now);
        self.leader_wakes_at = if is_busy { now.instant + REQUEST_TIME } else { leader.poll_timeout() };

        if self.store.version() != version {
            self.network.shape.defect.inspect(|defect| defect.handle_write(&mut self.store));
            self.kill_leader_after(self.writes_until_death.map(|writes| writes - 1));
        }
    }

    /// Passes new writes to the watches, to kube-proxy and to Kubernetes' controllers.
    fn follow_store(&mut self) {
        while self.watches.read_version < self.store.version() {
            self.last_write = self.network.now;
            if self.leader.is_some() {
                self.leader_wakes_at = self.leader_wakes_at.min(self.network.now + REQUEST_TIME);
            }

            let changes = self.watches.read(&self.store, &self.network);
            if changes.has_backend {
                self.network.backends = kubernetes::backends(&self.store);
            }
            if changes.concerns_speaker_pods {
                self.run_daemon_set();
            }
        }
    }
}

impl Pod {
    fn process(&self) -> Option<&Process> {
        if let Self::Running(process) = self { Some(process) } else { None }
    }

    fn process_mut(&mut self) -> Option<&mut Process> {
        if let Self::Running(process) = self { Some(process) } else { None }
    }
}
