//! One whole speaker: joins all decisions of this crate, from observations to announcements and rules.
//!
//! The product and the simulation both run this type. An [`Input`] only updates what the speaker knows, and puts the
//! affected [stages](Stage) on the agenda. [`Speaker::advance`] then runs one stage at a time, the most urgent first. The
//! caller carries out the [`Output`]s and passes new inputs between two stages, so a takeover waits for no later stage.
//!
//! Heartbeats, ARP replies, and BGP and BFD sessions have deadlines of their own. Their machines therefore run beside
//! the speaker, which gives them their desired state and takes their results.

use std::collections::VecDeque;
use std::iter;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::layer2::announcer::{self, Announcer, TICK};
use crate::node_rules::relay::{self, self_test::SelfTest};
use crate::nodes::lives::FailedNodes;
use crate::nodes::{self, Nodes, OwnFacts, Table};

mod agenda;
pub mod health;
mod input;
mod knowledge;
mod output;
pub mod probing;
pub mod resets;
mod routing;
pub mod rules;

use agenda::Agenda;
pub use agenda::Stage;
use health::HealthMonitor;
pub use input::{Inheritance, Input, Setup};
use knowledge::{Elected, Knowledge};
pub use knowledge::{Host, Observed};
pub use output::Output;
use probing::Probing;
use resets::Resets;
pub use routing::PeerRoutes;
use routing::Routing;
use rules::RuleKeeper;

/// All decisions of one node.
#[derive(Debug)]
pub struct Speaker {
    /// The latest inputs, and the results that later stages read.
    known: Knowledge,
    /// Decides whether this node is fit, and which endpoints are too new for their service proxies.
    health: HealthMonitor,
    /// Lists the members, and decides which nodes have failed and whether this speaker's view is current.
    nodes: Nodes,
    /// Elects the owner of each layer-2 address.
    announcer: Announcer,
    /// Selects the routes of each BGP peer.
    routing: Routing,
    /// Computes the nftables rules: the relay, the choice of pods, and those for wrong ports and pings.
    rules: RuleKeeper,
    /// Proves that the relay's copies reach another node.
    self_test: SelfTest,
    /// Ends the connections that hang since a node failed.
    resets: Resets,
    /// Probes the Services through other nodes.
    probing: Probing,

    agenda: Agenda,
    next_tick: Instant,
    outputs: VecDeque<Output>,
}

impl Speaker {
    /// A speaker that has observed nothing yet.
    pub fn new(setup: Setup, now: Instant) -> Self {
        Self {
            known: Knowledge::default(),
            health: HealthMonitor::new(setup.boot, setup.has_predecessor, setup.node_rules.is_some(), now),
            nodes: Nodes::new(setup.node, setup.boot),
            announcer: Announcer::new(now),
            routing: Routing::default(),
            rules: RuleKeeper::new(setup.node_rules),
            self_test: SelfTest::new(setup.seed),
            resets: Resets::default(),
            probing: Probing::new(now),
            agenda: Agenda::default(),
            next_tick: now,
            outputs: VecDeque::new(),
        }
    }

    /// Runs the most urgent stage that is due, and returns it. Each stage requests those that read its result.
    pub fn advance(&mut self, now: Instant) -> Option<Stage> {
        self.detect_stall(now);
        let stage = self.agenda.take_due(now)?;
        match stage {
            Stage::Health => {
                if self.assess_health(now) {
                    self.agenda.request(Stage::Election, self.throttled_until());
                    self.agenda.request_all([Stage::Nodes, Stage::Routes], now);
                }
                self.agenda.request(Stage::Health, self.health.poll_timeout());
            }
            Stage::Nodes => {
                if let Some(table) = self.assess_nodes(now) {
                    self.publish_nodes(table, now);
                    self.agenda.request(Stage::Nodes, self.nodes.poll_timeout());
                }
            }
            Stage::Election => {
                self.elect(now);
                self.agenda.request(Stage::Rules, now);
                self.agenda.request(Stage::Probes, now + probing::REPLAN_DELAY);
            }
            Stage::Routes => {
                let routes = self.routing.select(&self.known, now);
                self.outputs.extend(routes.map(Output::Routes));
                self.agenda.request(Stage::Routes, self.routing.poll_timeout());
            }
            Stage::Rules => {
                if let Some(update) = self.rules.update(&self.known, now) {
                    self.write_rules(update);
                    self.agenda.request(Stage::Rules, self.rules.poll_timeout());
                }
                self.agenda.request(Stage::Resets, now);
            }
            Stage::Resets => {
                if self.rules.is_privileged() {
                    let request = self.resets.start_round(&self.known, &self.rules.lists, now);
                    self.outputs.extend(request.map(Output::Resets));
                    self.agenda.request(Stage::Resets, self.resets.poll_timeout());
                }
            }
            Stage::Probes => self.probing.plan(&self.known, now),
        }
        Some(stage)
    }

    /// Takes an input. Call [`Speaker::advance`] afterwards.
    pub fn handle_input(&mut self, input: Input, now: Instant) {
        match input {
            Input::Cluster(observed) => {
                if self.known.observed.replace(*observed).is_none() {
                    self.start(now);
                }
                self.agenda.request_all([Stage::Health, Stage::Nodes, Stage::Election, Stage::Routes], now);
            }
            Input::Health(answer) => {
                self.health.handle_answer(answer, now);
                self.agenda.request(Stage::Health, now);
            }
            Input::ApiServer(server) => {
                self.known.api_server = server;
                self.agenda.request_all([Stage::Nodes, Stage::Election, Stage::Routes], now);
            }

            Input::Membership(state) => {
                self.known.membership = state;
                self.agenda.request_all([Stage::Nodes, Stage::Election, Stage::Routes], now);
            }
            Input::Inherited(Inheritance { addresses, history }) => {
                self.nodes.handle_inherited(history, now);
                self.announcer.handle_inherited(addresses);
                self.agenda.request(Stage::Nodes, now);
            }
            Input::Responder(interface, event) => self.announcer.handle_event(&interface, &event, now),

            Input::Med(state) => {
                self.routing.med = state;
                self.agenda.request(Stage::Routes, now);
            }
            Input::Sessions { any_is_established } => {
                self.routing.has_session = any_is_established;
                self.agenda.request(Stage::Routes, now);
            }
            Input::Routed(decisions) => {
                self.rules.routed = decisions;
                self.agenda.request(Stage::Rules, now);
            }

            Input::Kubelet(check, answer) => {
                self.nodes.handle_check(&check, answer, now);
                self.agenda.request(Stage::Nodes, now);
            }
            Input::RulesApplied(plan) => {
                self.agenda.release(Stage::Rules);
                self.self_test.handle_plan(plan, now);
                if self.known.health.is_none() {
                    self.start_health(now);
                }
            }
            Input::SelfTest(packet, sender) => self.self_test.handle_packet(&packet, sender, now),
            Input::Resets(answer) => {
                self.outputs.extend(self.resets.handle_answer(answer, now).map(Output::Resets));
                self.agenda.request(Stage::Resets, now);
            }
            Input::Probe(answer) => self.probing.handle_answer(answer, now),

            Input::Ready => self.known.is_ready = true,
            Input::Leave => {
                self.known.is_leaving = true;
                self.announcer.handle_leave();
                self.agenda.request_all([Stage::Nodes, Stage::Election, Stage::Routes], now);
            }
            Input::Layer2Stopped => self.known.has_stopped_layer2 = true,
        }
        self.collect_outputs(now);
    }

    /// Takes the time that a stage and its outputs have cost, and delays its next run in proportion.
    pub fn handle_cost(&mut self, stage: Stage, cost: Duration, now: Instant) {
        match stage {
            Stage::Election => self.announcer.handle_cost(cost, now),
            Stage::Routes => self.agenda.pause(stage, now + routing::THROTTLE.after(cost)),
            Stage::Rules => self.agenda.pause(stage, now + rules::THROTTLE.after(cost)),
            Stage::Health | Stage::Nodes | Stage::Resets | Stage::Probes => {}
        }
    }

    /// The time before which the caller should pass no new snapshot of the cluster. All other inputs cannot wait.
    pub fn throttled_until(&self) -> Instant {
        self.announcer.throttled_until()
    }

    /// Whether an election is about to run. The caller should pass a waiting snapshot first, despite the throttle.
    pub fn is_election_due(&self, now: Instant) -> bool {
        self.agenda.is_due(Stage::Election, now)
    }

    /// Runs the timers that are due. Call [`Speaker::advance`] afterwards.
    pub fn handle_timeout(&mut self, now: Instant) {
        let is_due = |timeout: Option<Instant>| timeout.is_some_and(|timeout| timeout <= now);

        if self.next_tick <= now {
            self.detect_stall(now);
            self.next_tick = now + TICK;
            self.outputs.push_back(Output::Tick(self.nodes.history(now)));
            self.announcer.handle_timeout(now);
        } else if is_due(self.election_timeout()) {
            self.announcer.handle_timeout(now);
        }
        if is_due(self.self_test.poll_timeout()) {
            self.self_test.handle_timeout(now);
        }
        if is_due(self.probing.poll_timeout()) {
            self.probing.handle_timeout(now);
        }
        self.collect_outputs(now);
    }

    /// When to call [`Speaker::handle_timeout`]. The time has passed already while a stage is due.
    pub fn poll_timeout(&self) -> Instant {
        let timeouts = [
            self.agenda.poll_timeout(),
            self.election_timeout(),
            self.self_test.poll_timeout(),
            self.probing.poll_timeout(),
        ];
        timeouts.into_iter().flatten().fold(self.next_tick, Instant::min)
    }

    /// The next effect. Drain to `None` after each other call.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// A process that has missed a whole tick has stalled, unless it is still waiting for its first observation.
    fn detect_stall(&mut self, now: Instant) {
        if self.known.elected.is_some() && self.next_tick + TICK <= now {
            self.next_tick = now;
            self.nodes.handle_stall(now);
            self.agenda.request(Stage::Nodes, now);
        }
    }

    /// Acts on the first observation. A node relays open connections before it announces anything.
    fn start(&mut self, now: Instant) {
        let Some(observed) = &self.known.observed else { return };
        if let Some(update) = self.rules.before_joining(observed, now) {
            self.write_rules(update);
            self.start_health(now + rules::RELAY_TIMEOUT);
        } else {
            self.start_health(now);
        }
    }

    fn start_health(&mut self, time: Instant) {
        self.health.start_by(time);
        self.agenda.request(Stage::Health, time);
    }

    /// Returns whether the assessment has changed.
    fn assess_health(&mut self, now: Instant) -> bool {
        let Some(observed) = &self.known.observed else { return false };
        let assessment = self.health.assess(observed, now);
        self.collect_outputs(now);

        let has_changed = assessment != self.known.health;
        self.known.health = assessment;
        has_changed
    }

    /// Returns `None` before the first assessment of this node. Nothing is announced until then.
    fn assess_nodes(&mut self, now: Instant) -> Option<Table> {
        let known = &self.known;
        let observed = known.observed.as_ref()?;
        let observation = nodes::Observation {
            objects: &observed.objects,
            speakers: &observed.speakers,
            membership: &known.membership,
            links: &observed.host.links,
            health: known.health.as_ref()?,
            own: OwnFacts {
                is_ready: known.is_ready,
                is_leaving: known.is_leaving,
                is_cordoned: observed.is_drained && !observed.has_drain_mark,
                relays: known.has_passed_self_test && observed.speakers.published.len() <= relay::CAPACITY,
                api_server_not_ready: known.is_api_server_failing(),
                has_node_rules: self.rules.is_privileged(),
            },
        };
        let table = self.nodes.handle_observation(&observation, now);
        self.outputs.extend(self.nodes.poll_checks(now).into_iter().map(Output::Kubelet));
        Some(table)
    }

    /// Emits the parts of the table that have changed, and requests the stages that read them.
    fn publish_nodes(&mut self, table: Table, now: Instant) {
        let earlier = self.known.nodes.take();
        let earlier = earlier.as_ref();

        if earlier.is_none_or(|earlier| earlier.membership != table.membership) {
            self.outputs.push_back(Output::Membership(Arc::clone(&table.membership)));
        }
        if earlier.and_then(|earlier| earlier.deferral) != table.deferral {
            self.outputs.push_back(Output::Deferral(table.deferral));
        }
        if earlier.is_none_or(|earlier| table.concerns_election(earlier)) {
            self.agenda.request_all([Stage::Election, Stage::Routes], now);
        }

        if let Some(earlier) = earlier
            && (earlier.outages != table.outages || earlier.view.awaited != table.view.awaited)
        {
            // Clients wait for the rules that avoid a failed node. A successor may take over before the next tick.
            self.agenda.pause(Stage::Rules, now);
            self.agenda.request_all([Stage::Routes, Stage::Rules, Stage::Resets], now);
            self.next_tick = self.next_tick.min(now);
        }
        if earlier.map_or(&FailedNodes::new(), |earlier| &earlier.outages.reported) != &table.outages.reported {
            self.outputs.push_back(Output::FailedNodes(table.outages.reported.clone()));
        }
        self.known.nodes = Some(table);
    }

    fn elect(&mut self, now: Instant) {
        let known = &self.known;
        let (Some(observed), Some(health), Some(nodes)) = (&known.observed, &known.health, &known.nodes) else {
            return;
        };
        if known.has_stopped_layer2 {
            return;
        }

        let observation =
            announcer::Observation { nodes, health, membership: &known.membership, links: &observed.host.links };
        self.announcer.handle_observation(&observation, now);
        self.collect_outputs(now);
    }

    /// One update is under way at a time. The kernel can take seconds, and only the latest rules count by then.
    fn write_rules(&mut self, update: rules::Update) {
        self.agenda.hold(Stage::Rules);
        self.outputs.push_back(Output::Rules(Box::new(update)));
    }

    fn election_timeout(&self) -> Option<Instant> {
        if self.known.has_stopped_layer2 { None } else { self.announcer.poll_timeout() }
    }

    fn collect_outputs(&mut self, now: Instant) {
        while let Some(output) = self.announcer.poll_output() {
            if let announcer::Output::Report(report) = &output {
                self.known.elected =
                    Some(Elected { view: Arc::clone(&report.view), announcements: report.announcements.clone() });
                if self.routing.probes != report.route_probes {
                    self.routing.probes = report.route_probes.clone();
                    self.agenda.request(Stage::Routes, now);
                }
            }

            if matches!(output, announcer::Output::ObservationNeeded) {
                self.agenda.request(Stage::Election, now);
            } else {
                self.outputs.push_back(Output::Layer2(output));
            }
        }

        while let Some((hop, segment)) = self.self_test.poll_output() {
            self.outputs.push_back(Output::SelfTest(hop, segment));
        }
        if self.known.has_passed_self_test != self.self_test.has_passed() {
            self.known.has_passed_self_test = self.self_test.has_passed();
            self.agenda.request(Stage::Nodes, now);
        }
        let relay_faults = self.self_test.faults();
        if relay_faults != self.rules.relay_faults {
            self.rules.relay_faults = relay_faults;
            self.agenda.request(Stage::Rules, now);
        }

        self.outputs.extend(self.health.requests.drain(..).map(Output::Health));
        self.outputs.extend(iter::from_fn(|| self.probing.poll_request()).map(Output::Probe));
    }
}
