//! The main loop, with the machines, the faults and the phases of a run.

mod bucket;
mod changelog;
mod controller_faults;
mod controllers;
mod corruption;
mod final_outage;
mod impairments;
mod lasting;
mod membership;
mod nemesis;
mod node;
mod old_data;
mod settling;
mod shares;
mod slow_nodes;
mod transactions;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_replica::Acks;

use self::final_outage::FinalOutage;
use self::lasting::LastingRun;
use self::node::SimNode;
use self::old_data::OldData;
use super::broker::BucketSettings;
use super::client::{
    Admin, Client, ClientContext, Consumer, Deleter, Keys, Member, MemberSetup, Producer, ProducerSetup,
};
use super::controller::ControllerProcess;
use super::environment::Environment;
use super::environment::event::{ClientTimer, ConnectionId, EndEvent, Endpoint, Event, NemesisEvent, NodeTimer};
use super::environment::time::SimTime;
use super::environment::trace::Trace;
use super::history::RunHistory;
use super::invariants::{BUCKET_RULES, Checked, OFFSETS_TOPIC, ONE_LEADER, Observer, Violation};
use super::scenario::topics::{Cleanup, Tiering, TopicPlan};
use super::scenario::{Fault, Scenario};

/// How long the cluster may take to settle after the last fault.
const MAX_SETTLE: Duration = Duration::from_secs(60);
/// The interval between checks of whether it has settled.
const SETTLE_CHECK: Duration = Duration::from_millis(250);

/// A cluster, its clients, and what happens to them.
pub(crate) struct World {
    pub scenario: Scenario,
    pub env: Environment,
    pub nodes: BTreeMap<i32, SimNode>,
    /// The controllers that have machines of their own.
    pub dedicated: BTreeMap<i32, ControllerProcess>,
    pub clients: BTreeMap<i32, Client>,
    pub observer: Observer,
    pub history: RunHistory,
    /// Whether the faults are over.
    pub faults_over: bool,
    /// The nodes that are short of CPU.
    pub starved: std::collections::BTreeSet<i32>,
    /// The nodes whose maintenance was ever requested, and whether it should still go on.
    pub maintenance: BTreeMap<i32, bool>,
    pub lasting: Option<LastingRun>,
    pub final_outage: FinalOutage,
    pub faults_struck: u32,
    /// Nodes that lost power so far.
    pub power_cuts: BTreeSet<i32>,
    /// How many times all nodes have lost power together.
    pub total_power_cuts: u32,
    /// The registrations that the controllers were asked to end, with the time of the request.
    pub unregistering: BTreeMap<i32, (raftsman_types::BrokerEpoch, SimTime)>,
    /// Nodes whose log disk fails or is about to, with the `life` of their process. An entry stays
    /// until the node has recovered.
    pub failing_disks: BTreeMap<i32, u64>,
    /// Nodes that have lost data, and that had not recovered at the last check.
    pub wiped: BTreeSet<i32>,
    pub old_data: OldData,
    /// How many segments each process has repaired, by node and `life`.
    pub repairs: BTreeMap<(i32, u64), u64>,
    /// Set if the brokers have a bucket.
    pub bucket_settings: Option<BucketSettings>,
}

impl World {
    pub fn new(scenario: Scenario, shows: bool) -> World {
        let mut env = Environment::new(scenario.seed, Trace::new(shows));
        env.network.max_delay_us = 2000;
        let mut world = World {
            env,
            nodes: BTreeMap::new(),
            dedicated: BTreeMap::new(),
            maintenance: BTreeMap::new(),
            lasting: None,
            clients: BTreeMap::new(),
            observer: Observer::default(),
            history: RunHistory::default(),
            faults_over: false,
            starved: Default::default(),
            final_outage: FinalOutage::default(),
            faults_struck: 0,
            power_cuts: BTreeSet::new(),
            total_power_cuts: 0,
            unregistering: BTreeMap::new(),
            failing_disks: BTreeMap::new(),
            wiped: BTreeSet::new(),
            old_data: OldData::default(),
            repairs: BTreeMap::new(),
            bucket_settings: None,
            scenario,
        };
        world.add_bucket();
        for id in 1..=world.scenario.brokers {
            world.add_node(id, world.scenario.voters().contains(&id));
            let wait = world.env.millis(0, 300);
            world.later(wait, NemesisEvent::Start { node: id, life: 1 });
        }
        world.start_dedicated_controllers();
        world.add_clients();
        world.later(Duration::from_millis(1500), NemesisEvent::Strike);
        world.reshape_later();
        world
    }

    fn add_clients(&mut self) {
        let (brokers, count) = (self.scenario.brokers, self.scenario.topics);
        let least = self.scenario.min_insync_least();
        let plan = |n| {
            let min_insync = if self.env.one_in(4) && self.scenario.lasting.is_none() { least } else { 2 };
            let plan = TopicPlan::new(format!("t{n}"), self.scenario.partitions, min_insync);
            if self.scenario.reconfigures && n == 0 {
                return plan.living(Cleanup::Keys, &mut self.env);
            }
            if self.scenario.tiered && n == 0 {
                let cleanup = if self.env.one_in(3) { Cleanup::Newest } else { Cleanup::All };
                let switches = self.scenario.administers && self.env.one_in(2);
                let tiering = if switches { Tiering::Switched } else { Tiering::Always };
                return TopicPlan { cleanup, ..plan }.tiered(tiering, &mut self.env);
            }
            if !self.scenario.living {
                return plan;
            }
            let kinds = [Cleanup::All, Cleanup::Newest, Cleanup::Keys];
            let cleanup = self.env.choose(&kinds).copied().unwrap_or(Cleanup::All);
            plan.living(cleanup, &mut self.env)
        };
        let mut topics: Vec<TopicPlan> = (0..count).map(plan).collect();
        let mut next = 1;
        let queues = self.topics_of_share_groups();
        let mut kept =
            [self.topics_of_groups(), self.topics_of_transactions(), queues.clone(), self.changelog_topic()].concat();
        self.scenario.draw_topic_settings(topics.iter_mut().chain(&mut kept));
        self.observer.expect_topics(topics.iter().chain(&kept));
        self.observer.is_only_slow = self.scenario.is_only_slow();
        let admin = Admin::new(next, topics.clone(), kept.clone(), &self.scenario);
        self.clients.insert(next, Client::Admin(admin));
        for _ in 0..self.scenario.producers {
            next += 1;
            let setup = self.producer_setup(next, &topics);
            self.history.producer(next, setup.idempotent);
            self.clients.insert(next, Client::Producer(Producer::new(setup)));
        }
        for n in 0..self.scenario.consumers {
            next += 1;
            let topic = Arc::clone(&topics[n % topics.len()].name);
            self.clients.insert(next, Client::Consumer(Consumer::new(next, brokers, topic)));
        }
        if self.scenario.living {
            next += 1;
            self.clients.insert(next, Client::Deleter(Deleter::new(next, brokers, &topics)));
        }
        if self.scenario.tiered {
            next += 1;
            let consumer = Consumer::new(next, brokers, Arc::clone(&topics[0].name)).rewinding();
            self.clients.insert(next, Client::Consumer(consumer));
            next += 1;
            self.add_producer_of(next, &topics[..1]);
        }
        next = self.add_progress_producers(next, &topics);
        next = self.add_groups(next, &kept);
        next = self.add_transactional(next);
        next = self.add_share_groups(next, &queues);
        next = self.add_changelog_clients(next, &kept);
        for client in 1..=next {
            let wait = self.env.millis(200, 900);
            self.env.after(wait, Event::Client { client, what: ClientTimer::Work });
        }
    }

    /// The offsets topic and one topic for each group. Empty without groups.
    fn topics_of_groups(&mut self) -> Vec<TopicPlan> {
        let groups = self.scenario.groups as i32;
        if groups == 0 && self.scenario.copiers == 0 {
            return Vec::new();
        }
        let mut offsets = TopicPlan::new(OFFSETS_TOPIC, self.env.between(1, 3) as i32, 2);
        let own = (0..groups).map(|n| TopicPlan::new(format!("g{n}"), self.env.between(1, 4) as i32, 2));
        let mut own: Vec<TopicPlan> = own.collect();
        own = own.into_iter().map(|plan| self.perhaps_tiered(plan)).collect();
        if self.scenario.living {
            offsets = offsets.living(Cleanup::Keys, &mut self.env);
        }
        own.into_iter().chain([offsets]).collect()
    }

    /// Adds a producer that writes to one partition of a topic.
    pub(crate) fn add_producer_of(&mut self, client: i32, topic: &[TopicPlan]) {
        let partition = self.env.between(0, topic[0].partitions as u64) as i32;
        let setup = ProducerSetup { partition, ..self.producer_setup(client, topic) };
        self.history.producer(client, setup.idempotent);
        self.clients.insert(client, Client::Producer(Producer::new(setup)));
    }

    /// Adds the members of the groups, and a producer for each group's topic. Returns the last
    /// client's id.
    fn add_groups(&mut self, mut next: i32, topics: &[TopicPlan]) -> i32 {
        for n in 0..self.scenario.groups {
            let topic = &topics[n..=n];
            let group = Str::from(format!("group-{n}"));
            self.history.groups.group(group.clone(), Arc::clone(&topic[0].name));
            next += 1;
            self.add_producer_of(next, topic);
            for _ in 0..self.scenario.members {
                next += 1;
                let has_epochs = (n + self.scenario.members).is_multiple_of(2);
                let setup = self.member_setup(next, group.clone(), Arc::clone(&topic[0].name), has_epochs);
                self.clients.insert(next, Client::Member(Box::new(Member::new(setup))));
            }
        }
        next
    }

    fn member_setup(&mut self, id: i32, group: Str, topic: Arc<str>, has_epochs: bool) -> MemberSetup {
        let env = &mut self.env;
        MemberSetup {
            id,
            brokers: self.scenario.brokers,
            group,
            topic,
            has_epochs,
            session_timeout: env.millis(400, 2500),
            rebalance_timeout: env.millis(500, 2500),
            commit_interval: env.millis(20, 500),
            stays: env.between(30, 400) as u32,
        }
    }

    pub(crate) fn producer_setup(&mut self, id: i32, topics: &[TopicPlan]) -> ProducerSetup {
        let env = &mut self.env;
        let plan = env.choose(topics);
        let topic = plan.map_or_else(|| "t0".into(), |plan| Arc::clone(&plan.name));
        let keyed = plan.is_some_and(|plan| plan.has_keys || plan.cleanup == Cleanup::Keys);
        let acks = match env.between(0, 8) {
            0 => Acks::None,
            1 => Acks::Leader,
            _ => Acks::All,
        };
        ProducerSetup {
            id,
            brokers: self.scenario.brokers,
            topic,
            keys: if keyed { Keys::Fixed } else { Keys::None },
            partition: env.between(0, self.scenario.partitions as u64) as i32,
            acks,
            idempotent: acks == Acks::All && !env.one_in(4),
            // Immediate retries throughout a long fault would take most of the run's time.
            backs_off: self.scenario.faults.iter().any(|fault| Fault::IMPAIRMENTS.contains(fault)),
            refreshes_when_disconnected: false,
            max_in_flight: env.between(1, 6) as usize,
            request_timeout: env.millis(400, 3000),
            delivery_timeout: if env.one_in(3) { env.millis(500, 3000) } else { Duration::from_secs(30) },
            max_pause_ms: env.between(8, 120),
        }
    }

    /// Runs until the faults are over and the cluster has settled.
    ///
    /// # Errors
    /// The first rule that is broken.
    pub fn run(&mut self) -> Checked {
        let stormy_until = SimTime::default() + self.scenario.stormy;
        // With order by key, a share group's backlog takes one round trip for each record of a key.
        let is_ordered = self.scenario.share_groups > 0 && self.delivery_rules().is_ordered;
        let mut calm_until = stormy_until + if is_ordered { 5 * MAX_SETTLE } else { MAX_SETTLE };
        let mut rest_check = stormy_until;
        while let Some(event) = self.env.next() {
            let now = self.env.now();
            self.check_lasting_fault()?;
            if !self.faults_over && now >= stormy_until {
                self.end_faults();
            }
            if self.faults_over && now >= rest_check {
                rest_check = now + SETTLE_CHECK;
                if self.check_final_outage()? || self.unsettled().is_none() && self.begin_final_outage() {
                    calm_until = now + MAX_SETTLE;
                } else if self.unsettled().is_none() {
                    return self.judge();
                } else if now >= calm_until {
                    let why = self.unsettled().unwrap_or_default();
                    return Err(Violation::new("liveness: everything comes to rest", why));
                }
            }
            self.dispatch(event).or_else(|violation| self.excuse(violation))?;
        }
        Err(Violation::new("liveness: everything comes to rest", "nothing is left to happen"))
    }

    /// With unclean elections, ignores every violation but those of a replaced leader that goes on
    /// serving, and of the bucket's objects.
    fn excuse(&self, violation: Violation) -> Checked {
        let always_holds = violation.rule == ONE_LEADER || BUCKET_RULES.contains(&violation.rule);
        if self.scenario.unclean && !always_holds { Ok(()) } else { Err(violation) }
    }

    /// Ends the phase with faults, and repairs everything.
    fn end_faults(&mut self) {
        self.faults_over = true;
        self.env.trace.say(self.env.now(), || "calm".to_owned());
        self.env.network.blocked.clear();
        self.env.network.cuts.mend_all();
        self.end_impairments();
        self.network_well();
        self.resume_controllers();
        self.mend_bucket();
        let nodes: Vec<i32> = self.nodes.keys().copied().collect();
        for node in nodes {
            self.stall(node, false);
            self.slow_down_disk(node, Duration::ZERO);
            self.resume(node);
            self.set_drift(node, 0);
        }
    }

    /// Adds the final state to the trace's hash: the metadata, every replica, and every byte of its
    /// log.
    pub fn seal(&mut self) {
        use std::fmt::Write;
        let image = self.observer.image();
        let trace = &mut self.env.trace;
        // Writing to a trace cannot fail.
        let _ = write!(trace, "{image:?}");
        for (id, node) in &self.nodes {
            let Some(process) = &node.process else { continue };
            let replicas = process.broker.replicas();
            for topic in image.topics.values() {
                for partition in topic.partitions.keys() {
                    let at = raftsman_types::TopicIdPartition { topic_id: topic.id, partition: *partition };
                    let Some(replica) = replicas.inspect(at) else { continue };
                    let _ = write!(trace, "{id} {at} {replica:?}");
                    match replicas.inspect_log(at, replica.log_start_offset, usize::MAX) {
                        Ok(batches) => batches.iter().for_each(|batch| trace.bytes(batch)),
                        Err(error) => drop(write!(trace, "{error}")),
                    }
                }
            }
        }
    }

    fn dispatch(&mut self, event: Event) -> Checked {
        match event {
            Event::Dial(connection) => self.dialled(connection),
            Event::Arrival { connection, from_dialler } => {
                if let Some((at, life, what)) = self.env.arrive(connection, from_dialler) {
                    return self.end_event(at, life, connection, what);
                }
            }
            Event::End { at, life, connection, what } => return self.end_event(at, life, connection, what),
            Event::KeepAlive(one, other) => self.env.keep_alive(one, other),
            Event::Raft { to, .. } => {
                return self.set_aside(to, event).map_or(Ok(()), |event| self.controller_event(to, event));
            }
            Event::Timer { node, life, what } => return self.timer(node, life, what),
            Event::Client { client, what } => {
                if let Some(mut of_it) = self.clients.remove(&client) {
                    of_it.timer(what, &mut self.client_context());
                    self.clients.insert(client, of_it);
                }
            }
            Event::Bucket(event) => return self.bucket_event(event),
            Event::Nemesis(event) => {
                self.nemesis(event);
                let nodes: Vec<i32> = self.nodes.keys().copied().collect();
                return nodes.into_iter().try_for_each(|node| {
                    self.check_controller(node)?;
                    self.check_broker(node)
                });
            }
        }
        Ok(())
    }

    fn client_context(&mut self) -> ClientContext<'_> {
        ClientContext {
            env: &mut self.env,
            history: &mut self.history,
            observer: &self.observer,
            faults_over: self.faults_over,
            writes_on: matches!(self.final_outage, FinalOutage::Runs { .. }),
        }
    }

    /// Holds an event back if its process is paused. Returns it otherwise.
    fn set_aside(&mut self, node: i32, event: Event) -> Option<Event> {
        match self.nodes.get_mut(&node).and_then(|node| node.backlog.as_mut()) {
            Some(backlog) => {
                backlog.push(event);
                None
            }
            None => Some(event),
        }
    }

    fn end_event(&mut self, at: Endpoint, life: u64, connection: ConnectionId, what: EndEvent) -> Checked {
        if let Endpoint::Client(client) = at {
            let Some(mut of_it) = self.clients.remove(&client) else { return Ok(()) };
            let checked = of_it.end_event(connection, what, &mut self.client_context());
            self.clients.insert(client, of_it);
            return checked;
        }
        let id = at.host();
        let Some(Event::End { what, .. }) = self.set_aside(id, Event::End { at, life, connection, what }) else {
            return Ok(());
        };
        if matches!(at, Endpoint::Controller(_)) {
            return self.controller_event(id, Event::End { at, life, connection, what });
        }
        let Some(node) = self.nodes.get_mut(&id).filter(|node| node.life == life) else { return Ok(()) };
        let Some(process) = &mut node.process else { return Ok(()) };
        process.broker.end_event(connection, what, &mut self.env);
        self.env.trace.note(self.env.now(), "end", &[id.into(), connection.0 as i64]);
        self.check_broker(id)
    }

    fn timer(&mut self, id: i32, life: u64, what: NodeTimer) -> Checked {
        let Some(event) = self.set_aside(id, Event::Timer { node: id, life, what }) else { return Ok(()) };
        if what.is_controllers() {
            return self.controller_event(id, event);
        }
        let Some(node) = self.nodes.get_mut(&id).filter(|node| node.life == life) else { return Ok(()) };
        node.log_disk.set_now(raftsman_replica::Clock::wall(&*node.clock));
        let Some(process) = &mut node.process else { return Ok(()) };
        process.broker.timer(what, &mut self.env);
        self.check_broker(id)
    }

    /// Checks the invariants on a node's broker after a step.
    fn check_broker(&mut self, id: i32) -> Checked {
        let Some(process) = self.nodes.get_mut(&id).and_then(|node| node.process.as_mut()) else { return Ok(()) };
        let news = process.broker.take_deletion_events();
        for news in &news {
            self.observer.deletion_begun(news);
        }
        self.observer.broker_stepped(id, process.broker.replicas(), process.broker.published(), self.env.now())?;
        for news in &news {
            self.observer.deletion_done(news)?;
        }
        for news in process.broker.take_share_events() {
            self.env.trace.say(self.env.now(), || format!("broker {id}: {news:?}"));
            self.history.shares.happened(news)?;
        }
        let broker = &process.broker;
        self.observer.coordinators_stepped(
            id,
            broker.coordinator(),
            broker.transaction_coordinator(),
            broker.share_coordinator(),
        )
    }
}
