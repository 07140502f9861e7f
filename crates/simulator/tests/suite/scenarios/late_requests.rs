//! A client gives up a request, repeats it on a new connection, and carries on. Then the first copy arrives.

use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_client::{
    Assignor, Client, ElectionType, GroupOptions, GroupProtocol, Membership, Transaction, TransactionalProducer,
};
use raftsman_env::time::{sleep, timeout};
use raftsman_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use raftsman_sim_env::{Process, for_each_seed, millis, network, uptime};
use raftsman_types::TopicPartition;

use super::coordinators::SMALL_INTERNAL_TOPICS;
use crate::cluster::{Cluster, Layout, NodeId, broker_address};
use crate::workloads::{Library, LibraryConnection, Topic, Transactions, client};

const TOPIC: Topic = Topic { name: "orders", partitions: 1 };
const OFFSETS_TOPIC: &str = "__consumer_offsets";
const TRANSACTIONS_TOPIC: &str = "__transaction_state";
/// The last version with topic names.
const OFFSET_COMMIT_VERSION: i16 = 9;

/// What the scenario's open connections send to a broker, until it arrives.
struct Delay {
    until: Duration,
}

impl Delay {
    fn begin(broker: NodeId) -> Delay {
        let (duration, host) = (millis(4000..5000), Process::current().host());
        network::stall(duration, |local, peer| local.ip() == host && peer == broker_address(broker));
        Delay { until: uptime() + duration }
    }

    /// Waits until the late request has been handled.
    async fn end(self) {
        assert!(uptime() < self.until, "the request has arrived before the later ones");
        sleep(self.until - uptime() + Duration::from_millis(200)).await;
    }
}

async fn start() -> Cluster {
    let cluster = Cluster::start(Layout::THREE, &SMALL_INTERNAL_TOPICS).await;
    Transactions::use_version_1(&cluster).await;
    cluster.create_topic(TOPIC.name, TOPIC.partitions, &[]).await;
    cluster
}

fn short_timeout_client(cluster: &Cluster) -> Client {
    client(cluster, "impatient", millis(200..400))
}

/// Moves each coordinator of the topic to another broker and back, so that it forgets its clients' connections.
async fn reload_coordinators(cluster: &Cluster, topic: &str) {
    let admin = cluster.admin();
    let metadata = admin.describe_topics(Some(&[topic])).await.unwrap();
    for partition in &metadata.topics[topic].partitions {
        let at = TopicPartition { topic: topic.into(), partition: partition.index };
        for shift in [1, 0] {
            let mut replicas = partition.replicas.clone();
            replicas.sort_by_key(|id| Some(*id) != partition.leader);
            replicas.rotate_left(shift);
            admin.alter_reassignments(&[(at.clone(), Some(replicas))]).await.unwrap();
            let elected = admin.elect_leaders(ElectionType::Preferred, Some(std::slice::from_ref(&at))).await.unwrap();
            elected[&at].as_ref().unwrap();
            sleep(millis(50..100)).await;
        }
    }
}

fn offset(offset: i64) -> BTreeMap<TopicPartition, i64> {
    BTreeMap::from([(TOPIC.partition(0), offset)])
}

async fn expect_offset(cluster: &Cluster, group: &str, expected: i64) {
    let offsets = cluster.admin().offsets_with_metadata(group, true).await.unwrap();
    assert_eq!(offsets[&TOPIC.partition(0)].0.offset, expected, "a late commit has set {group} back");
}

#[test]
#[ignore = "slow"]
fn a_late_offset_commit_does_not_undo_a_later_one() {
    for_each_seed(0..1, async || {
        let cluster = start().await;
        for (group, protocol) in
            [("classic", GroupProtocol::Classic(Assignor::Range)), ("kip-848", GroupProtocol::Consumer(None))]
        {
            let client = short_timeout_client(&cluster);
            client.topic(TOPIC.name).await.unwrap();
            let options = GroupOptions { group_id: group.to_owned(), protocol, ..GroupOptions::default() };
            let mut member = Membership::new(client.clone(), options);
            member.join(&[TOPIC.name.into()]).await.unwrap();
            for (first, reloads) in [(100, false), (200, true)] {
                // After this commit the member has an open connection.
                assert!(member.commit_offsets(&offset(first - 1)).await.unwrap());
                let delay = Delay::begin(client.group_coordinator(group).await.unwrap());
                for next in [first, first + 1] {
                    assert!(member.commit_offsets(&offset(next)).await.unwrap());
                }
                if reloads {
                    reload_coordinators(&cluster, OFFSETS_TOPIC).await;
                }
                delay.end().await;
                expect_offset(&cluster, group, first + 1).await;
            }
        }
    });
}

/// The broker cannot tell such a commit from a deliberate reset until the close arrives.
#[test]
#[ignore = "slow"]
fn a_late_commit_from_outside_the_group_waits_for_the_close_that_follows_it() {
    for_each_seed(0..1, async || {
        let (cluster, group) = (start().await, "assigned");
        cluster.admin().alter_offsets(group, &offset(1)).await.unwrap();
        let coordinator = cluster.admin().group_coordinator(group).await.unwrap();
        // A client would first look up the coordinator, possibly on the delayed connection.
        let old = LibraryConnection::open(Library::Librdkafka, coordinator).await.unwrap();
        let partitions = vec![OffsetCommitRequestPartition { committed_offset: 2, ..Default::default() }];
        let topics = vec![OffsetCommitRequestTopic { name: TOPIC.name.into(), partitions, ..Default::default() }];
        let commit = OffsetCommitRequest { group_id: group.into(), topics, ..Default::default() };
        let delay = Delay::begin(coordinator);
        timeout(millis(200..400), old.ask(&commit, OFFSET_COMMIT_VERSION)).await.unwrap_err();
        cluster.admin().alter_offsets(group, &offset(3)).await.unwrap();
        sleep(delay.until - uptime() + millis(20..200)).await;
        drop(old);
        sleep(Duration::from_secs(1)).await;
        expect_offset(&cluster, group, 3).await;
    });
}

async fn begin_with<'a>(producer: &'a mut TransactionalProducer, name: &str) -> Transaction<'a> {
    let mut transaction = producer.begin().await.unwrap();
    transaction.send(TOPIC.record(0, name)).await.unwrap().await.unwrap();
    transaction
}

async fn end(transaction: Transaction<'_>, commits: bool) {
    if commits { transaction.commit().await } else { transaction.abort().await }.unwrap();
}

#[test]
#[ignore = "slow"]
fn a_late_end_does_not_end_the_next_transaction() {
    for_each_seed(0..1, async || {
        let (cluster, id) = (start().await, "writer");
        let (client, mut expected) = (short_timeout_client(&cluster), Vec::new());
        let mut producer = Transactions::producer(&client, id).await;
        for (commits, reloads) in [(true, false), (false, false), (true, true)] {
            let [first, second] = ["first", "second"].map(|name| format!("{name} of {}", expected.len()));
            let transaction = begin_with(&mut producer, &first).await;
            let delay = Delay::begin(client.transaction_coordinator(id).await.unwrap());
            end(transaction, commits).await;
            let transaction = begin_with(&mut producer, &second).await;
            if reloads {
                reload_coordinators(&cluster, TRANSACTIONS_TOPIC).await;
            }
            delay.end().await;
            end(transaction, !commits).await;
            expected.push(if commits { first } else { second });
            sleep(Duration::from_millis(500)).await;
            let visible = Vec::from_iter(TOPIC.read(&cluster).await.into_iter().map(|record| record.name));
            assert_eq!(visible, expected, "a late EndTxn has ended the next transaction");
        }
    });
}

#[test]
#[ignore = "slow"]
fn late_requests_neither_fence_a_producer_nor_lower_its_offsets() {
    for_each_seed(0..1, async || {
        let (cluster, id) = (start().await, "writer");
        let client = short_timeout_client(&cluster);
        Transactions::producer(&client, id).await;
        let coordinator = client.transaction_coordinator(id).await.unwrap();
        let delay = Delay::begin(coordinator);
        let mut producer = Transactions::producer(&client, id).await;
        let transaction = begin_with(&mut producer, "first").await;
        delay.end().await;
        transaction.commit().await.expect("a late InitProducerId does not fence the producer");

        // With one coordinator for both, AddOffsetsToTxn would be the late request.
        let mut group = "g".to_owned();
        while client.group_coordinator(&group).await.unwrap() == coordinator {
            group.push('g');
        }
        let consumer = Transactions::outside_of(&group);
        let mut transaction = producer.begin().await.unwrap();
        transaction.send_offsets(&consumer, &offset(1)).await.unwrap();
        let delay = Delay::begin(client.group_coordinator(&group).await.unwrap());
        transaction.send_offsets(&consumer, &offset(2)).await.unwrap();
        transaction.commit().await.unwrap();
        let mut transaction = producer.begin().await.unwrap();
        transaction.send_offsets(&consumer, &offset(3)).await.unwrap();
        delay.end().await;
        transaction.commit().await.unwrap();
        expect_offset(&cluster, &group, 3).await;
    });
}
