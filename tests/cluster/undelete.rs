//! `raftsman topics undelete`, with brokers that are killed, down, or have lost the files.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use raftsman_client::{
    Consumer, ConsumerOptions, Producer, ProducerOptions, ProducerRecord, StartAt, TransactionOptions,
    TransactionalProducer,
};
use raftsman_testkit::{ClusterOptions, ProcessCluster, Tools, wait_until};
use raftsman_types::TopicPartition;

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// Writes records of this size, each with its number at the start.
pub(super) fn write(tools: &Tools, topic: &str, numbers: std::ops::Range<i64>, bytes: usize) {
    let written = tools.ask(async |client| {
        let (producer, mut deliveries) = (Producer::new(client.clone(), ProducerOptions::default()), Vec::new());
        for number in numbers {
            let mut value = number.to_string().into_bytes();
            value.resize(bytes, b' ');
            let record = ProducerRecord { topic: topic.into(), value: Some(value.into()), ..Default::default() };
            deliveries.push(producer.send(record).await?);
        }
        for delivery in deliveries {
            delivery.await?;
        }
        Ok(())
    });
    written.expect("all records are acknowledged");
}

/// Checks that the first records of a topic are those of [`write`], each at its number.
pub(super) fn check(tools: &Tools, topic: &str, count: i64) {
    assert_eq!(read(tools, topic, count), (0..count).map(|n| (n, n.to_string())).collect::<Vec<_>>());
}

/// The offsets and values of at least `count` committed records, if they arrive in time.
fn read(tools: &Tools, topic: &str, count: i64) -> Vec<(i64, String)> {
    let read = tools.ask(async |client| {
        let mut consumer =
            Consumer::new(client.clone(), ConsumerOptions { read_committed: true, ..Default::default() });
        consumer.assign(vec![(TopicPartition { topic: topic.into(), partition: 0 }, StartAt::Earliest)]).await?;
        let (mut found, deadline) = (Vec::new(), tokio::time::Instant::now() + WAIT_TIMEOUT);
        while found.len() < count as usize && tokio::time::Instant::now() < deadline {
            for record in consumer.poll(Duration::from_secs(1)).await? {
                let value = String::from_utf8_lossy(&record.value.unwrap_or_default()).trim_end().to_owned();
                found.push((record.offset, value));
            }
        }
        Ok(found)
    });
    read.expect("the topic can be read")
}

/// Deletes a topic, and waits until every running broker knows that it can be brought back.
fn delete(cluster: &mut ProcessCluster, topic: &str, running: &[i32]) {
    cluster.tools().delete_topic(topic);
    for id in running {
        let data = cluster.node(*id).data();
        wait_until("the folder is renamed", WAIT_TIMEOUT, || !data.join(format!("{topic}-0")).exists());
    }
    wait_until("the topic is listed", WAIT_TIMEOUT, || deleted(&cluster.tools()).contains(topic));
}

pub(super) fn deleted(tools: &Tools) -> String {
    tools.run("topics", &["deleted"]).unwrap_or_else(|error| error)
}

fn kept(data: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(data).expect("the log directory is there").map(|entry| entry.expect("an entry"));
    entries.filter(|entry| entry.file_name().to_string_lossy().starts_with("kept_")).map(|entry| entry.path()).collect()
}

fn remove_kept(cluster: &mut ProcessCluster, id: i32) {
    let directories = kept(&cluster.node(id).data());
    assert_eq!(directories.len(), 1);
    std::fs::remove_dir_all(&directories[0]).expect("the folder can be removed");
}

#[test]
fn a_topic_comes_back_after_kills_beside_a_new_one_of_its_name() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(3, &[]));
    let tools = cluster.tools();
    let create = "--create --topic orders --partitions 1 --replication-factor 3 --config retention.ms=123456789";
    tools.run("kafka-topics", &create.split(' ').collect::<Vec<_>>()).expect("the topic is created");
    write(&tools, "orders", 0..100, 10);
    cluster.kill_and_wait_until_missed(3, "orders");
    write(&tools, "orders", 100..200, 10);
    delete(&mut cluster, "orders", &[1, 2]);
    let listed = deleted(&tools);
    assert!(listed.contains("complete"), "{listed}");

    [1, 2].into_iter().for_each(|id| cluster.node(id).kill());
    cluster.start_nodes();
    tools.create_topic("orders", 1, 3);
    write(&tools, "orders", 0..5, 10);
    let rejected = tools.run("topics", &["undelete", "orders"]).expect_err("the name is in use");
    assert!(rejected.contains("--as"), "{rejected}");
    assert_eq!(kept(&cluster.node(3).data()).len(), 1, "the broker that was down keeps its files, too");
    tools.run("topics", &["undelete", "orders", "--as", "old"]).expect("the topic comes back");

    cluster.kill_all_at_once();
    cluster.start_nodes();
    tools.wait_until_in_sync("old", 3);
    write(&tools, "old", 200..210, 10);
    check(&tools, "old", 210);
    check(&tools, "orders", 5);
    let described = tools.run("kafka-topics", &["--describe", "--topic", "old"]).expect("it exists");
    let id = listed.lines().last().and_then(|row| row.split_whitespace().nth(1)).expect("the row has an id");
    assert!(described.contains(id) && described.contains("retention.ms=123456789"), "{described}");
    assert!(deleted(&tools).contains("no deleted topic"));
}

#[test]
fn groups_and_queues_get_their_offsets_back() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    let tools = cluster.tools();
    let at = |topic: &str| TopicPartition { topic: topic.into(), partition: 0 };
    let committed = || {
        let offsets = tools.ask(async |client| client.committed_offsets("readers").await).expect("the offsets");
        Vec::from_iter(offsets.into_iter().map(|(at, committed)| (at, committed.offset)))
    };
    let shared = || tools.ask(async |client| client.share_offsets("workers").await).expect("the share offsets");
    tools.create_topic("orders", 1, 1);
    write(&tools, "orders", 0..100, 10);
    let stored = tools.ask(async |client| {
        client.alter_offsets("readers", &BTreeMap::from([(at("orders"), 40)])).await?;
        client.alter_share_offsets("workers", &BTreeMap::from([(at("orders"), 60)])).await
    });
    stored.expect("the offsets are stored");
    delete(&mut cluster, "orders", &[1]);
    assert_eq!(committed(), []);
    assert!(shared().is_empty());
    tools.create_topic("orders", 1, 1);
    assert_eq!(committed(), [(at("orders"), 0)]);

    cluster.kill_all_at_once();
    cluster.start_nodes();
    tools.run("topics", &["undelete", "orders", "--as", "old"]).expect("the topic comes back");
    assert_eq!(committed(), [(at("old"), 40), (at("orders"), 0)]);
    assert_eq!(Vec::from_iter(shared().into_iter().map(|(at, offset)| (at, offset.start))), [(at("old"), Some(60))]);
}

#[test]
fn a_group_can_be_deleted_after_its_only_topic() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    let tools = cluster.tools();
    tools.create_topic("orders", 1, 1);
    let offsets = BTreeMap::from([(TopicPartition { topic: "orders".into(), partition: 0 }, 0)]);
    tools.ask(async |client| client.alter_offsets("readers", &offsets).await).expect("the offset is stored");
    let committed = || tools.ask(async |client| client.committed_offsets("readers").await).expect("the offsets");
    delete(&mut cluster, "orders", &[1]);
    assert!(committed().is_empty());
    tools.run("groups", &["delete", "readers"]).expect("the group is deleted");
    let repeated = tools.run("groups", &["delete", "readers"]).expect_err("the group is gone");
    assert!(repeated.contains("there is no group readers"), "{repeated}");
    tools.create_topic("orders", 1, 1);
    assert!(committed().is_empty());
}

/// Writes one record in a transaction, and calls `meanwhile` before the transaction ends.
fn transact(tools: &Tools, id: &str, topic: &str, commits: bool, meanwhile: impl FnOnce() + Send) {
    let ended = tools.ask(async |client| {
        let options = TransactionOptions { transactional_id: id.into(), ..Default::default() };
        let mut producer = TransactionalProducer::start(client.clone(), options).await?;
        let mut transaction = producer.begin().await?;
        let value = Some(format!("{id} {}", if commits { "committed" } else { "aborted" }).into());
        transaction.send(ProducerRecord { topic: topic.into(), value, ..Default::default() }).await?.await?;
        // The tools start runtimes of their own, which cannot be nested.
        std::thread::scope(|scope| drop(scope.spawn(meanwhile)));
        if commits { transaction.commit().await } else { transaction.abort().await }
    });
    ended.expect("the transaction ends");
}

#[test]
fn transactions_that_end_while_the_topic_is_deleted_keep_their_outcomes() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(3, &[("transaction.state.log.num.partitions", "3")]));
    let tools = cluster.tools();
    tools.create_topic("orders", 1, 3);
    let replace = || {
        tools.delete_topic("orders");
        tools.create_topic("orders", 1, 3);
    };
    transact(&tools, "a", "orders", true, || {
        transact(&tools, "b", "orders", false, || transact(&tools, "c", "orders", true, replace));
    });
    cluster.kill_all_at_once();
    cluster.start_nodes();
    tools.run("topics", &["undelete", "orders", "--as", "old"]).expect("the topic comes back");
    transact(&tools, "a", "old", false, || ());
    transact(&tools, "b", "old", true, || ());
    let values: Vec<_> = read(&tools, "old", 3).into_iter().map(|(_, value)| value).collect();
    assert_eq!(values, ["a committed", "c committed", "b committed"]);
}

#[test]
fn a_leader_that_has_lost_its_files_unnoticed_does_not_lead() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(3, &[]));
    let tools = cluster.tools();
    tools.create_topic("orders", 1, 3);
    write(&tools, "orders", 0..100, 10);
    let leader = tools.leader("orders", 0);
    delete(&mut cluster, "orders", &[1, 2, 3]);
    remove_kept(&mut cluster, leader);
    remove_kept(&mut cluster, leader % 3 + 1);
    tools.run("topics", &["undelete", "orders"]).expect("one broker has the files");
    check(&tools, "orders", 100);
    tools.wait_until_in_sync("orders", 3);
}

#[test]
fn the_tool_says_so_when_the_files_are_gone() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    let tools = cluster.tools();
    tools.create_topic("orders", 1, 1);
    write(&tools, "orders", 0..10, 10);
    delete(&mut cluster, "orders", &[1]);
    cluster.node(1).kill();
    remove_kept(&mut cluster, 1);
    cluster.start_nodes();
    wait_until("the loss is known", WAIT_TIMEOUT, || deleted(&tools).contains("gone in 1 of 1 partitions"));
    let rejected = tools.run("topics", &["undelete", "orders"]).expect_err("nobody has the files");
    assert!(rejected.contains("no broker has all records"), "{rejected}");
    assert_eq!(tools.run("kafka-topics", &["--list"]).expect("topics are listed").trim(), "");

    tools.create_topic("orders", 1, 1);
    delete(&mut cluster, "orders", &[1]);
    let rejected = tools.run("topics", &["undelete", "orders"]).expect_err("there are two");
    assert!(rejected.contains("--topic-id"), "{rejected}");
}

#[test]
fn the_files_go_when_the_time_is_over() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[("deleted.topic.retention.ms", "500")]));
    let (tools, data) = (cluster.tools(), cluster.node(1).data());
    tools.create_topic("orders", 1, 1);
    write(&tools, "orders", 0..10, 10);
    tools.delete_topic("orders");
    assert!(!data.join("orders-0").exists());
    wait_until("the files are gone", WAIT_TIMEOUT, || kept(&data).is_empty());
    let rejected = tools.run("topics", &["undelete", "orders"]).expect_err("its time is over");
    assert!(rejected.contains("deleted.topic.retention.ms"), "{rejected}");
}

#[test]
fn a_tiered_topic_comes_back_and_its_objects_go_once_it_cannot() {
    let bucket = tempfile::tempdir().expect("a temporary folder can be made");
    let url = format!("file://{}", bucket.path().display());
    let settings = [
        ("remote.log.storage.system.enable", "true"),
        ("remote.storage.url", url.as_str()),
        ("remote.log.manager.task.interval.ms", "100"),
        ("log.retention.check.interval.ms", "100"),
        ("remote.delete.delay.ms", "0"),
    ];
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &settings));
    let (tools, data) = (cluster.tools(), cluster.node(1).data());
    let create = "--create --topic orders --config remote.storage.enable=true --config segment.bytes=1048576 \
                  --config local.retention.bytes=1";
    tools.run("kafka-topics", &create.split(' ').collect::<Vec<_>>()).expect("the topic is created");
    write(&tools, "orders", 0..30, 100_000);
    let first_segment = data.join("orders-0/00000000000000000000.log");
    wait_until("the first records are only in the bucket", WAIT_TIMEOUT, || !first_segment.exists());
    delete(&mut cluster, "orders", &[1]);
    cluster.node(1).kill();
    cluster.node(1).set("deleted.topic.retention.ms", "0");
    cluster.start_nodes();
    tools.run("topics", &["undelete", "orders", "--as", "old"]).expect("the topic comes back");
    check(&tools, "old", 30);

    assert!(has_files(bucket.path()));
    tools.delete_topic("old");
    wait_until("the bucket is empty", WAIT_TIMEOUT, || !has_files(bucket.path()));
    cluster.node(1).wait_for_line(&["removed a deleted topic from object storage"]);
}

fn has_files(path: &Path) -> bool {
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    entries.map(|entry| entry.path()).any(|path| path.is_file() || has_files(&path))
}
