//! Follows a source under transactions, compaction and DeleteRecords while nodes are killed, and
//! compares both clusters after the promotion.

use std::collections::BTreeMap;
use std::net::TcpStream;
use std::path::Path;
use std::sync::mpsc::{self, Sender};
use std::time::{Duration, Instant};

use raftsman_client::{ConsumerOptions, ConsumerRecord, GroupConsumer, GroupOptions, OffsetAt, OffsetReset};
use raftsman_testkit::{
    ClusterOptions, ENDS_WITH_PARENT, NEWEST_KAFKA, Need, ProcessCluster, ProcessNode, WAIT_TIMEOUT,
    apache_kafka_release, require, wait_until,
};

use super::rig::{COMPACTED, End, GROUP, SETTINGS, Side, at};

const PARTITIONS: i32 = 3;

#[test]
#[ignore = "needs Java"]
fn kafka_4_4_one_node() {
    migrate(prepare_kafka(NEWEST_KAFKA, 1));
}

#[test]
#[ignore = "long: restarts three nodes of Kafka"]
fn kafka_4_4_three_nodes() {
    migrate(prepare_kafka(NEWEST_KAFKA, 3));
}

#[test]
#[ignore = "long: restarts three nodes of Kafka"]
fn kafka_3_9_with_zookeeper() {
    let mut source = prepare_kafka("3.9.1", 3);
    let directory = tempfile::tempdir().unwrap();
    let zookeeper = start_zookeeper(&source.nodes[0], directory.path());
    for node in &mut source.nodes {
        node.unset("controller.quorum.voters");
        node.set("listeners", &format!("PLAINTEXT://{}", node.client_address));
        node.set("zookeeper.connect", &zookeeper.client_address.to_string());
        node.set("zookeeper.session.timeout.ms", "9000");
        node.set("zookeeper.connection.timeout.ms", "120000");
        node.write_settings_file();
    }
    source.start_nodes();
    // Only the controller accepts these requests. Each round begins at the next broker.
    for first in 0..source.nodes.len() {
        let name = format!("deleted-{first}");
        source.tools().create_topic(&name, 1, 1);
        Side(source.access())
            .call(async |client| {
                for _ in 0..first {
                    client.any_connection().await?;
                }
                client.delete_topic(&name).await
            })
            .expect("the client finds the controller");
    }
    migrate(source);
}

#[test]
#[ignore = "long: restarts six nodes"]
fn raftsman_three_nodes() {
    migrate(ProcessCluster::prepare(&ClusterOptions::new(3, &SETTINGS)));
}

pub fn prepare_kafka(release: &str, nodes: usize) -> ProcessCluster {
    require(&[Need::Jdk]);
    let program = apache_kafka_release(release).expect("Kafka can be installed");
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::for_java_clients(nodes, Some(&program)));
    for node in &mut cluster.nodes {
        node.set("log.cleaner.backoff.ms", "200");
        node.set("log.cleaner.dedupe.buffer.size", "2097152");
        node.set_environment("KAFKA_JVM_PERFORMANCE_OPTS", "-XX:+UseSerialGC -XX:TieredStopAtLevel=1");
    }
    cluster
}

/// Runs the ZooKeeper server that is among a broker's jars.
fn start_zookeeper(broker: &ProcessNode, directory: &Path) -> ProcessNode {
    let address = broker.free_address();
    let mut node = ProcessNode::new(0, address, directory.to_owned(), Vec::new());
    node.set("dataDir", &directory.display().to_string());
    node.set("clientPortAddress", &address.ip().to_string());
    node.set("clientPort", &address.port().to_string());
    node.set("admin.enableServer", "false");
    node.write_settings_file();
    node.launch_through(&ENDS_WITH_PARENT);
    node.run_program(Some("java".into()));
    let jars = broker.program().expect("the broker is Kafka").with_file_name("*").display().to_string();
    node.start_command(&[
        "-XX:TieredStopAtLevel=1",
        "-Xmx128m",
        "-cp",
        &jars,
        "org.apache.zookeeper.server.ZooKeeperServerMain",
    ]);
    wait_until("ZooKeeper to listen", WAIT_TIMEOUT, || TcpStream::connect(address).is_ok());
    node
}

fn migrate(mut source: ProcessCluster) {
    source.start_nodes();
    let mut destination = ProcessCluster::start(&ClusterOptions::new(source.nodes.len(), &SETTINGS));
    let (old, new) = (Side(source.access()), Side(destination.access()));
    old.create_topic("orders", PARTITIONS, &[("compression.type", "lz4")]);
    old.create_topic("state", 1, &COMPACTED);
    old.create_topic("events", 1, &[("message.timestamp.type", "LogAppendTime")]);
    old.write("events", "a b c");
    old.delete_records("events", 2);
    old.compact("state");
    old.transact(PARTITIONS, "first second", End::Commit).expect("the source is up");
    let mut consumed = consume(&old, 3);
    new.follow(&old, "");

    std::thread::scope(|scope| {
        let (sender, rounds) = mpsc::channel();
        let old = &old;
        scope.spawn(move || write_rounds(old, &sender));
        let wait_for_writes = || {
            rounds.try_iter().for_each(drop);
            for _ in 0..3 {
                rounds.recv_timeout(2 * WAIT_TIMEOUT).expect("the source accepts writes");
            }
        };
        let nodes = source.nodes.len();
        for id in 1..=nodes as i32 {
            wait_for_writes();
            destination.node(id).kill();
            if nodes > 1 {
                source.kill_and_wait_until_missed(id, "orders");
            }
            wait_for_writes();
            for cluster in [&mut destination, &mut source] {
                cluster.start_nodes();
                for topic in ["orders", "state", "events", "__consumer_offsets"] {
                    cluster.tools().wait_until_in_sync(topic, nodes);
                }
            }
            // Deleting records that have not been copied would fail the link.
            new.wait_for_row("events 0 following");
            old.delete_records("events", (new.offset(&at("events", 0), OffsetAt::Latest) - 1).max(2));
        }
    });
    old.transact(PARTITIONS, "last", End::Commit).expect("the source is up");
    consumed.extend(consume(&old, 4));
    new.promote("");

    let committed = compare(&old, &new);
    consumed.extend(consume(&new, committed.len() - consumed.len()));
    consumed.sort_by_key(|record| record.partition);
    assert_eq!(consumed, committed, "the group reads every committed record once, in order");
    new.transact(PARTITIONS, "after", End::Commit).expect("the promoted topic is writable");
}

/// Writes to all topics until the receiver is dropped, and reports each successful round.
fn write_rounds(source: &Side, rounds: &Sender<()>) {
    let mut last_success = Instant::now();
    for (round, end) in [End::Commit, End::Abort, End::Commit, End::LeaveOpen].into_iter().cycle().enumerate() {
        let values = format!("a{round} b{round}");
        let written = source
            .transact(PARTITIONS, &values, end)
            .and_then(|()| source.try_write("state", &values))
            .and_then(|()| source.try_write("events", &values));
        match written {
            Ok(()) if rounds.send(()).is_err() => return,
            Ok(()) => last_success = Instant::now(),
            Err(error) => assert!(last_success.elapsed() < 2 * WAIT_TIMEOUT, "{error}"),
        }
        std::thread::sleep(Duration::from_millis(200));
    }
}

/// Reads the group's next committed records, and commits their offsets.
fn consume(side: &Side, count: usize) -> Vec<ConsumerRecord> {
    let group = GroupOptions { group_id: GROUP.to_owned(), ..GroupOptions::default() };
    let options = ConsumerOptions { read_committed: true, offset_reset: OffsetReset::Earliest, ..Default::default() };
    let consumed = side.call(async |client| {
        let mut consumer = GroupConsumer::new(client, vec!["orders".into()], group, options);
        let mut consumed = Vec::new();
        while consumed.len() < count {
            let records = consumer.poll(WAIT_TIMEOUT).await?;
            assert!(!records.is_empty(), "the group received {} of {count} records", consumed.len());
            for record in records.into_iter().take(count - consumed.len()) {
                consumer.processed(&record);
                consumed.push(ConsumerRecord { leader_epoch: 0, ..record });
            }
        }
        consumer.commit().await?;
        consumer.close().await?;
        Ok(consumed)
    });
    consumed.expect("the group can consume")
}

/// Returns the committed records of `orders`.
fn compare(old: &Side, new: &Side) -> Vec<ConsumerRecord> {
    let mut committed = Vec::new();
    for at in (0..PARTITIONS).map(|partition| at("orders", partition)) {
        let [all, visible] = [false, true].map(|read_committed| old.records(&at, read_committed));
        assert!(visible.len() < all.len(), "some transactions were aborted");
        assert_eq!(new.records(&at, false), all);
        assert_eq!(new.records(&at, true), visible);
        assert_eq!(new.offset(&at, OffsetAt::Latest), old.offset(&at, OffsetAt::Latest));
        let [original, copied] = [old, new].map(|side| {
            let producers = side.call(async |client| {
                client.describe_producers(vec![at.clone()], None).await.remove(&at).expect("a result")
            });
            producers
                .expect("the leader responds")
                .iter()
                .map(|one| (one.producer_id, one.producer_epoch))
                .collect::<BTreeMap<_, _>>()
        });
        assert_eq!(copied, original);
        committed.extend(visible);
    }
    assert_eq!(new.records(&at("events", 0), false), old.records(&at("events", 0), false));

    // Each cluster compacts on its own schedule.
    let [original, copied] = [old, new].map(|side| side.records(&at("state", 0), false));
    for record in &copied {
        assert!(original.iter().all(|other| other.offset != record.offset || other == record), "{record:?}");
    }
    let latest = |records: Vec<ConsumerRecord>| {
        records.into_iter().map(|record| (record.key.clone(), record)).collect::<BTreeMap<_, _>>()
    };
    assert_eq!(latest(copied), latest(original));
    committed
}
