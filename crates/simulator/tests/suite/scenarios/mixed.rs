//! A seed draws the workloads, the settings, the operator's actions and the faults. Features that work alone can fail
//! together, so this is the scenario to run with many seeds.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use raftsman_client::{Assignor, GroupProtocol, ResourceKind};
use raftsman_env::task::spawn_local;
use raftsman_env::time::sleep;
use raftsman_sim_env::{assert_replays, choose, for_each_seed, millis, one_in};

use super::coordinators::{SHORT_SESSIONS, SMALL_INTERNAL_TOPICS};
use crate::accidents::Accident;
use crate::cluster::object_store::{Availability, ObjectStore};
use crate::cluster::{Cluster, Layout, NodeId, RECOVERY_LIMIT, rack_of};
use crate::faults::Fault;
use crate::workloads::{
    ChangingTopic, Group, Operation, Operator, PREFERRED_RACKS, Progress, Queue, Records, RemoteLogs, StoredLog, Topic,
    TopicChange, Transactions,
};

const TIERED_TOPIC: &str = "events";
const REMOTE_DELETE_DELAY: Duration = Duration::from_secs(3);

const NODE: [(&str, &str); 5] = [
    // Every topic overrides these two, so a replica that ever applies a default loses records.
    ("log.cleanup.policy", "compact,delete"),
    ("log.retention.ms", "1"),
    ("log.cleaner.backoff.ms", "500"),
    ("log.retention.check.interval.ms", "500"),
    ("log.segment.delete.delay.ms", "100"),
];

const TIERING: [(&str, &str); 4] = [
    ("remote.log.storage.system.enable", "true"),
    ("remote.storage.url", "file:///simulated/objects"),
    ("remote.log.manager.task.interval.ms", "300"),
    ("remote.delete.delay.ms", "3000"),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Feature {
    Groups,
    Transactions,
    Queue,
    Compaction,
    Retention,
    Tiering,
    /// Some topics have `durability=written`.
    Written,
    SecondDisks,
    NewBroker,
    /// A topic is expanded, recreated or undeleted under its groups.
    TopicChanges,
    /// Three racks, which fail and enter maintenance as a whole, and are preferred for leaders.
    Racks,
}

#[derive(Debug)]
struct Plan {
    features: Vec<Feature>,
    operations: Vec<Operation>,
    faults: Vec<Fault>,
    /// Empty if `min.insync.replicas` is 1.
    accidents: Vec<Accident>,
}

fn some_of<T: Copy>(all: &[T], chances: u32) -> Vec<T> {
    all.iter().copied().filter(|_| one_in(chances)).collect()
}

fn request_timeout() -> Duration {
    millis(500..choose(&[3000, 10_000]))
}

impl Plan {
    fn draw() -> Plan {
        use Feature::{
            Compaction, Groups, NewBroker, Queue, Retention, SecondDisks, Tiering, TopicChanges, Transactions, Written,
        };
        let all = [
            Groups,
            Transactions,
            Queue,
            Compaction,
            Retention,
            Tiering,
            Written,
            SecondDisks,
            NewBroker,
            TopicChanges,
        ];
        let mut features = some_of(&all, 3);
        features.extend(one_in(4).then_some(Feature::Racks));
        let accidents = if one_in(5) { Vec::new() } else { Accident::ALL.to_vec() };
        features.retain(|feature| *feature != Written || !accidents.is_empty());
        let all = [Operation::Reassign, Operation::Throttle, Operation::ElectPreferredLeaders, Operation::Maintenance];
        let mut operations = some_of(&all, 2);
        operations.extend(one_in(3).then_some(Operation::Balance));
        operations.extend(features.contains(&Feature::Racks).then_some(Operation::PreferRacks));
        operations.extend(features.contains(&NewBroker).then_some(Operation::Reassign));
        operations.extend(features.contains(&SecondDisks).then_some(Operation::MoveBetweenDirectories));
        operations.extend((features.contains(&Written) && one_in(2)).then_some(Operation::ChangeDurability));
        // With few kinds of fault, each one occurs often enough to overlap with itself.
        let mut faults = [some_of(&Fault::ALL, choose(&[1, 3])), vec![Fault::Kill, Fault::FullDisk]].concat();
        // These workloads compare the brokers' decisions with the true time, or need deleted topics not to expire.
        if [Queue, Retention, Tiering, TopicChanges].iter().any(|feature| features.contains(feature)) {
            faults.retain(|fault| *fault != Fault::ClockJump);
        }
        Plan { features, operations, faults, accidents }
    }

    fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    async fn start_cluster(&self) -> Cluster {
        let mut drawn = vec![("log.journal.bytes", choose(&["0", "1048576", "67108864"]))];
        let min_insync_replicas = if self.accidents.is_empty() { Some("1") } else { choose(&[None, Some("2")]) };
        drawn.extend(min_insync_replicas.map(|value| ("min.insync.replicas", value)));
        let tiering = if self.has(Feature::Tiering) { &TIERING[..] } else { &[] };
        let settings = [&NODE[..], &SMALL_INTERNAL_TOPICS, &SHORT_SESSIONS, &drawn, tiering].concat();
        let layout = if self.has(Feature::Racks) { Layout::ThreeRacks } else { Layout::random() };
        let mut cluster = Cluster::start(layout, &settings).await;
        let segment_ms = choose(&["1000", "5000"]);
        cluster.topic_settings = vec![("cleanup.policy", "delete"), ("retention.ms", "-1"), ("segment.ms", segment_ms)];
        // Small segments get recovery snapshots.
        cluster.topic_settings.extend((!one_in(3)).then_some(("internal.segment.bytes", "20000")));
        for id in cluster.brokers().into_iter().filter(|_| self.has(Feature::SecondDisks)) {
            cluster.add_log_directory(id).await;
        }
        cluster
    }

    /// Gives each topic its own durability, and lets the internal topics be compacted.
    async fn configure_topics(&self, cluster: &Cluster) {
        let operator = Operator::new(cluster).await;
        for topic in BTreeSet::from_iter(cluster.partitions().await.into_iter().map(|at| at.topic)) {
            let set = async |key, value| operator.configure(ResourceKind::Topic, &topic, &[key], Some(value)).await;
            if self.has(Feature::Written) && !one_in(3) {
                set("durability", "written").await.unwrap();
            }
            if topic.starts_with("__") && one_in(2) {
                set("segment.ms", "2000").await.unwrap();
            }
        }
    }

    /// Lets at most one broker lose data, while other faults and the operator's actions overlap. Then awaits recovery.
    async fn run_incident(&self, cluster: &mut Cluster) {
        let (operator, at) = (Operator::new(cluster).await, choose(&cluster.partitions().await));
        let metadata = cluster.admin().describe_topics(Some(&[&at.topic])).await.unwrap();
        let victim = choose(&metadata.partition(&at.topic, at.partition).unwrap().replicas);
        let mut accidents = self.accidents.clone();
        // `RemoteLogs` takes a missing segment for one that was deleted before its upload.
        accidents.retain(|accident| *accident != Accident::MissingSegments || *at.topic != *TIERED_TOPIC);
        if !accidents.is_empty() && !one_in(4) {
            cluster.cause(choose(&accidents), victim, &at).await;
        }
        for _ in 0..choose(&[1, 2]) {
            let operating = spawn_local(operator.clone().perform_some(self.operations.clone()));
            self.inject_faults(cluster, victim).await;
            ObjectStore::shared().set_availability(Availability::Up);
            cluster.repair().await;
            sleep(millis(0..choose(&[100, 3000]))).await;
            cluster.node(victim).repair_disks();
            operating.await.unwrap();
        }
        operator.restore().await;
        cluster.expect_recovery().await;
        cluster.expect_agreement(vec![at]).await;
    }

    async fn inject_faults(&self, cluster: &mut Cluster, victim: NodeId) {
        if self.has(Feature::Tiering) {
            let availability = choose(&[Availability::Up, Availability::Unreliable, Availability::Down]);
            ObjectStore::shared().set_availability(availability);
        }
        // With `durability=written`, a power cut loses data too.
        let may_lose_power = |id| id == victim || !self.has(Feature::Written);
        for _ in 0..choose(&[1, 2, 3, 4]) {
            if one_in(3) {
                cluster.start_all().await;
            }
            let (fault, id) = (choose(&self.faults), choose(&cluster.ids()));
            cluster.inject(fault, if fault != Fault::PowerCut || may_lose_power(id) { id } else { victim });
            if self.has(Feature::Racks) && fault != Fault::PowerCut && one_in(2) {
                let neighbors =
                    cluster.ids().into_iter().filter(|other| *other != id && rack_of(*other) == rack_of(id));
                neighbors.for_each(|other| cluster.inject(fault, other));
            }
            sleep(millis(0..choose(&[50, 1000, 4000]))).await;
        }
        if one_in(6) {
            for id in cluster.ids() {
                cluster.inject(if may_lose_power(id) { Fault::PowerCut } else { Fault::Kill }, id);
            }
        }
    }
}

struct Applications {
    progress: Progress,
    records: Records,
    groups: Vec<Rc<Group>>,
    transactions: Option<Transactions>,
    queue: Option<Rc<Queue>>,
    logs: Vec<StoredLog>,
    remote: Option<RemoteLogs>,
    changing: Option<Rc<ChangingTopic>>,
}

impl Applications {
    async fn start(plan: &Plan, cluster: &mut Cluster) -> Applications {
        let progress = Progress::default();
        let topic = Topic { name: "orders", partitions: cluster.brokers().len() as i32 };
        let records = Records::start(cluster, &progress, topic.name, &[], request_timeout()).await;
        let (mut groups, mut transactions, mut queue, mut logs, mut remote) = (vec![], None, None, vec![], None);
        if one_in(3) {
            Transactions::use_version_1(cluster).await;
        }
        if plan.has(Feature::Groups) {
            let protocol = choose(&[GroupProtocol::Classic(Assignor::Range), GroupProtocol::Consumer(None)]);
            groups.push(Group::start(cluster, &progress, "readers", protocol, topic, request_timeout()));
        }
        if plan.has(Feature::Transactions) {
            transactions = Some(Transactions::start(cluster, &progress, request_timeout()).await);
        }
        if plan.has(Feature::Queue) {
            queue = Some(Queue::start(cluster, &progress, one_in(2), request_timeout()).await);
        }
        if plan.has(Feature::Compaction) {
            let ratio = ("min.cleanable.dirty.ratio", choose(&["0.01", "0.4"]));
            let settings = [("cleanup.policy", "compact"), ("delete.retention.ms", "1000"), ratio];
            logs.push(StoredLog::start(cluster, "state", &settings).await);
        }
        if plan.has(Feature::Retention) {
            let mut log = StoredLog::start(cluster, "recent", &[("retention.ms", "8000")]).await;
            log.keep_deleting(cluster);
            logs.push(log);
        }
        if plan.has(Feature::Tiering) {
            let retention = ("retention.ms", choose(&["10000", "86400000"]));
            let settings = [("remote.storage.enable", "true"), ("local.retention.ms", "300"), retention];
            let mut log = StoredLog::start(cluster, TIERED_TOPIC, &settings).await;
            remote = Some(RemoteLogs::observe(cluster, &log.partitions(), REMOTE_DELETE_DELAY));
            if one_in(2) {
                log.keep_deleting(cluster);
            }
            logs.push(log);
        }
        let mut changing = None;
        if plan.has(Feature::TopicChanges) {
            changing = Some(ChangingTopic::start(cluster, request_timeout()).await);
        }
        Applications { progress, records, groups, transactions, queue, logs, remote, changing }
    }

    async fn expect_progress(&self) {
        self.progress.expect_within(RECOVERY_LIMIT).await;
        for log in &self.logs {
            log.expect_commits().await;
        }
    }

    async fn finish(mut self, cluster: &Cluster) {
        if let Some(remote) = &self.remote {
            remote.expect_uploads().await;
        }
        for log in &mut self.logs {
            log.stop().await;
        }
        self.records.finish(cluster).await;
        if let Some(transactions) = self.transactions {
            transactions.finish(cluster).await;
        }
        if let Some(queue) = self.queue {
            queue.finish(cluster).await;
        }
        for group in self.groups {
            group.finish(cluster).await;
        }
        if let Some(topic) = &self.changing {
            topic.finish(cluster).await;
        }
        cluster.expect_agreement(cluster.partitions().await).await;
        // Each replica cleans its own log, so each one is read.
        for log in &self.logs {
            for id in cluster.brokers() {
                cluster.move_leaders(&log.partitions(), id).await;
                log.verify(cluster).await;
            }
        }
        if let Some(remote) = &self.remote {
            remote.expect_no_orphans().await;
        }
    }
}

async fn mixed(incidents: usize) {
    let plan = Plan::draw();
    tracing::info!("{plan:?}");
    let mut cluster = plan.start_cluster().await;
    let applications = Applications::start(&plan, &mut cluster).await;
    applications.expect_progress().await;
    plan.configure_topics(&cluster).await;
    sleep(millis(0..3000)).await;
    for incident in 0..incidents {
        if plan.has(Feature::NewBroker) && incident == 1 {
            cluster.add_broker();
            cluster.expect_recovery().await;
        }
        if let Some(topic) = &applications.changing {
            topic.change(&cluster, choose(&TopicChange::ALL)).await;
            cluster.expect_recovery().await;
        }
        plan.run_incident(&mut cluster).await;
        applications.expect_progress().await;
    }
    if plan.has(Feature::Racks) {
        cluster.expect_preferred_leaders().await;
        Operator::new(&cluster).await.configure(ResourceKind::Broker, "", &[PREFERRED_RACKS], None).await.unwrap();
    }
    applications.finish(&cluster).await;
}

#[test]
#[ignore = "slow"]
fn any_workloads_survive_any_faults() {
    for_each_seed(0..3, || mixed(4));
}

#[test]
#[ignore = "slow"]
fn a_seed_gives_the_same_trace_twice() {
    assert_replays(0..2, || mixed(1));
}
