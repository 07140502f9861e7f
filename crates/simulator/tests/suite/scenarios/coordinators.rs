//! Consumer groups, transactions and queues, while their coordinators and leaders fail.

use std::time::Duration;

use raftsman_client::{Assignor, ConfigChange, ConfigResource, GroupProtocol, ResourceKind};
use raftsman_env::time::{sleep, timeout};
use raftsman_log::sim::Survival;
use raftsman_sim_env::{choose, for_each_seed, millis};

use crate::cluster::{Cluster, Layout, RECOVERY_LIMIT};
use crate::faults::Fault;
use crate::workloads::{Group, Progress, Queue, Records, Topic, Transactions};

/// The default of 50 partitions each would take most of the CPU time.
pub const SMALL_INTERNAL_TOPICS: [(&str, &str); 3] = [
    ("offsets.topic.num.partitions", "3"),
    ("transaction.state.log.num.partitions", "3"),
    ("share.coordinator.state.topic.num.partitions", "3"),
];

pub const SHORT_SESSIONS: [(&str, &str); 4] = [
    ("group.consumer.min.session.timeout.ms", "6000"),
    ("group.consumer.session.timeout.ms", "6000"),
    ("group.consumer.min.heartbeat.interval.ms", "1000"),
    ("group.consumer.heartbeat.interval.ms", "1000"),
];

async fn start(layout: Layout, settings: &[(&str, &str)]) -> (Cluster, Progress) {
    (Cluster::start(layout, &[&SMALL_INTERNAL_TOPICS, settings].concat()).await, Progress::default())
}

fn request_timeout() -> Duration {
    millis(500..choose(&[3000, 10_000]))
}

#[test]
#[ignore = "slow"]
fn groups_keep_their_commits_and_process_every_record() {
    for_each_seed(0..2, async || {
        let (mut cluster, progress) = start(Layout::random(), &SHORT_SESSIONS).await;
        let topic = Topic { name: "orders", partitions: cluster.brokers().len() as i32 };
        let records = Records::start(&mut cluster, &progress, topic.name, &[], request_timeout()).await;
        let groups = [("classic", GroupProtocol::Classic(Assignor::Range)), ("kip-848", GroupProtocol::Consumer(None))]
            .map(|(id, protocol)| Group::start(&mut cluster, &progress, id, protocol, topic, request_timeout()));
        progress.expect_within(Duration::from_secs(15)).await;
        cluster.inject_random_faults(&Fault::ALL, 4).await;
        progress.expect_within(RECOVERY_LIMIT).await;
        records.finish(&cluster).await;
        for group in groups {
            group.finish(&cluster).await;
        }
    });
}

async fn transactions_under_random_faults(uses_version_1: bool) {
    let (mut cluster, progress) = start(Layout::random(), &[("log.durability", choose(&["flushed", "written"]))]).await;
    if uses_version_1 {
        Transactions::use_version_1(&cluster).await;
    }
    let transactions = Transactions::start(&mut cluster, &progress, request_timeout()).await;
    progress.expect_within(Duration::from_secs(15)).await;
    cluster.inject_random_faults(&Fault::ALL, 4).await;
    progress.expect_within(RECOVERY_LIMIT).await;
    transactions.finish(&cluster).await;
}

#[test]
#[ignore = "slow"]
fn transactions_of_version_1_are_atomic() {
    for_each_seed(0..1, || transactions_under_random_faults(true));
}

#[test]
#[ignore = "slow"]
fn transactions_of_version_2_are_atomic() {
    for_each_seed(1..2, || transactions_under_random_faults(false));
}

#[test]
#[ignore = "slow"]
fn transactions_survive_power_cuts_with_durability_written() {
    for_each_seed(0..2, async || {
        let (mut cluster, progress) = start(Layout::THREE, &[("log.durability", "written")]).await;
        if choose(&[true, false]) {
            Transactions::use_version_1(&cluster).await;
        }
        let transactions = Transactions::start(&mut cluster, &progress, millis(1000..2000)).await;
        for _ in 0..4 {
            progress.expect_within(RECOVERY_LIMIT).await;
            timeout(RECOVERY_LIMIT, transactions.next_commit()).await.unwrap();
            for id in cluster.ids() {
                // A random loss would mostly leave a complete replica.
                cluster.node(id).disk.files.crash_with(|_| Survival::Lost);
                cluster.inject(Fault::PowerCut, id);
            }
            cluster.repair().await;
            cluster.expect_recovery().await;
        }
        progress.expect_within(RECOVERY_LIMIT).await;
        transactions.finish(&cluster).await;
    });
}

/// While a broker is down, one partition has no leader, and the other one too few in-sync replicas.
#[test]
#[ignore = "slow"]
fn a_commit_waits_for_partitions_that_cannot_take_its_marker() {
    for_each_seed(0..1, async || {
        let (mut cluster, _) = start(Layout::THREE, &[]).await;
        let (client, victim) = (cluster.admin(), choose(&cluster.brokers()));
        let topics @ [single, strict] = ["single", "strict"].map(|name| Topic { name, partitions: 1 });
        cluster.create_topic(single.name, 1, &[("min.insync.replicas", "1")]).await;
        cluster.create_topic(strict.name, 1, &[("min.insync.replicas", "3")]).await;
        client.alter_reassignments(&[(single.partition(0), Some(vec![victim]))]).await.unwrap();
        let mut producer = Transactions::producer(&client, "writer").await;
        let mut transaction = producer.begin().await.unwrap();
        for topic in topics {
            transaction.send(topic.record(0, "record")).await.unwrap().await.unwrap();
        }
        cluster.inject(Fault::Kill, victim);
        sleep(millis(3000..4000)).await;
        transaction.commit().await.unwrap();
        sleep(millis(500..2000)).await;
        cluster.expect_recovery().await;
        // A new producer waits until the coordinator has completed the transaction.
        Transactions::producer(&client, "writer").await;
        for topic in topics {
            assert_eq!(topic.read(&cluster).await.len(), 1, "the transaction is still open in {}", topic.name);
        }
    });
}

#[test]
#[ignore = "slow"]
fn a_queue_does_every_job_in_the_order_of_its_key() {
    for_each_seed(0..2, async || {
        let ((mut cluster, progress), has_delay) = (start(Layout::random(), &[]).await, choose(&[true, false]));
        let queue = Queue::start(&mut cluster, &progress, has_delay, request_timeout()).await;
        progress.expect_within(Duration::from_secs(15)).await;
        // The broker's clock decides when a job is due.
        let faults = Vec::from_iter(Fault::ALL.into_iter().filter(|fault| !has_delay || *fault != Fault::ClockJump));
        cluster.inject_random_faults(&faults, 4).await;
        progress.expect_within(RECOVERY_LIMIT).await;
        queue.finish(&cluster).await;
    });
}

#[test]
#[ignore = "slow"]
fn retention_removes_only_the_finished_jobs_of_a_queue() {
    for_each_seed(0..2, async || {
        let eager = [("log.roll.ms", "300"), ("log.retention.check.interval.ms", "300")];
        let (mut cluster, progress) = start(Layout::random(), &eager).await;
        let queue = Queue::start(&mut cluster, &progress, choose(&[true, false]), request_timeout()).await;
        progress.expect_within(Duration::from_secs(15)).await;
        // Only now do the group's offsets tell the brokers which topic it reads.
        let brokers = ConfigResource { kind: ResourceKind::Broker, name: String::new() };
        let retention = ConfigChange::Set("log.retention.ms".to_owned(), "1".to_owned());
        cluster.admin().alter_configs(&brokers, &[retention]).await.unwrap();
        let faults = Vec::from_iter(Fault::ALL.into_iter().filter(|fault| *fault != Fault::ClockJump));
        cluster.inject_random_faults(&faults, 3).await;
        progress.expect_within(RECOVERY_LIMIT).await;
        queue.finish(&cluster).await;
        queue.expect_expiry(&cluster).await;
    });
}

/// The leader still serves the workers for a moment, but none of their acknowledgements gets stored.
#[test]
#[ignore = "slow"]
fn a_queue_survives_leaders_that_cannot_store_its_state() {
    for_each_seed(0..3, async || {
        let (mut cluster, progress) = start(Layout::THREE, &[]).await;
        let queue = Queue::start(&mut cluster, &progress, true, millis(1000..2000)).await;
        for partition in 0..Queue::TOPIC.partitions {
            progress.expect_within(RECOVERY_LIMIT).await;
            sleep(millis(1000..2000)).await;
            let metadata = cluster.admin().topic(Queue::TOPIC.name).await.unwrap();
            let leader = metadata.partition(Queue::TOPIC.name, partition).unwrap().leader.unwrap();
            cluster.inject(Fault::Partition, leader);
            sleep(millis(1000..2000)).await;
            cluster.node(leader).lose_power();
            cluster.repair().await;
            cluster.expect_recovery().await;
        }
        progress.expect_within(RECOVERY_LIMIT).await;
        queue.finish(&cluster).await;
    });
}
