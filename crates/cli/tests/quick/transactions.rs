//! Transactions of our own client on a real node, in both protocols (KIP-890).

use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_client::{
    Client, ClientError, ClientOptions, FeatureUpdate, FeatureUpgrade, GroupMetadata, ProducerRecord,
    TransactionOptions, TransactionalProducer,
};
use raftsman_testkit::{ClusterOptions, ProcessCluster, read_committed_log};
use raftsman_types::TopicPartition;
use tokio::runtime::Runtime;

const TOPIC: &str = "orders";
const GROUP: &str = "readers";

async fn start(client: &Client, transactional_id: &str) -> TransactionalProducer {
    let options = TransactionOptions { transactional_id: transactional_id.to_owned(), ..TransactionOptions::default() };
    TransactionalProducer::start(client.clone(), options).await.expect("a producer starts")
}

/// Writes a record to each of two partitions, and the group's offset for the first.
async fn transact(
    producer: &mut TransactionalProducer,
    name: &str,
    offset: i64,
    commits: bool,
) -> Result<(), ClientError> {
    let mut transaction = producer.begin().await?;
    for partition in 0..2 {
        let value = Some(format!("{name}{partition}").into());
        let record = ProducerRecord { topic: TOPIC.into(), partition: Some(partition), value, ..Default::default() };
        transaction.send(record).await?;
    }
    let group =
        GroupMetadata { group_id: GROUP.to_owned(), generation_id: -1, member_id: String::new(), instance_id: None };
    let offsets = BTreeMap::from([(TopicPartition { topic: TOPIC.into(), partition: 0 }, offset)]);
    transaction.send_offsets(&group, &offsets).await?;
    if commits { transaction.commit().await } else { transaction.abort().await }
}

async fn committed_offset(client: &Client) -> Option<i64> {
    let offsets = client.committed_offsets(GROUP).await.expect("offsets can be read");
    offsets.values().next().map(|committed| committed.offset)
}

/// Reads until the last transaction is visible: its markers are written after the response.
async fn read(bootstrap: &str, last: &str) -> Vec<String> {
    loop {
        let log =
            read_committed_log(bootstrap, TOPIC, 2, Duration::from_secs(30)).await.expect("the topic can be read");
        let names: Vec<String> = log.into_iter().map(|record| record.name).collect();
        if (0..2).all(|partition| names.contains(&format!("{last}{partition}"))) {
            return names;
        }
    }
}

#[test]
fn a_transaction_counts_as_a_whole_in_both_protocols() {
    let cluster = ProcessCluster::start(&ClusterOptions { nodes: 1, ..ClusterOptions::default() });
    cluster.tools().create_topic(TOPIC, 2, 1);
    let bootstrap = cluster.bootstrap_servers();
    Runtime::new().expect("a runtime can be made").block_on(async {
        let client = Client::connect(&bootstrap, ClientOptions::default()).await.expect("the node answers");
        let mut expected = [Vec::new(), Vec::new()];
        for (level, offset) in [(2, 10), (1, 20)] {
            let name = "transaction.version".to_owned();
            let update = FeatureUpdate { name, level, upgrade: FeatureUpgrade::SafeDowngrade };
            client.update_features(&[update], false).await.expect("the protocol can be chosen");
            let mut producer = start(&client, "writer").await;
            let named = |name: &str| format!("{level}{name}-");
            transact(&mut producer, &named("committed"), offset, true).await.expect("it is committed");
            transact(&mut producer, &named("aborted"), offset + 1, false).await.expect("it is aborted");
            transact(&mut producer, &named("next"), offset + 2, true).await.expect("the next one is committed");
            let mut successor = start(&client, "writer").await;
            let late = transact(&mut producer, &named("late"), offset + 3, true).await.expect_err("it was replaced");
            assert!(late.is_fenced(), "{late}");
            transact(&mut successor, &named("last"), offset + 4, true).await.expect("the successor commits");
            for (partition, expected) in expected.iter_mut().enumerate() {
                expected.extend(["committed", "next", "last"].map(|name| format!("{}{partition}", named(name))));
            }
            assert_eq!(read(&bootstrap, &named("last")).await, expected.concat());
            while committed_offset(&client).await != Some(offset + 4) {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        }
    });
}

#[test]
fn the_performance_test_commits_what_it_sends_in_transactions() {
    let cluster = ProcessCluster::start(&ClusterOptions { nodes: 1, ..ClusterOptions::default() });
    let tools = cluster.tools();
    tools.create_topic(TOPIC, 1, 1);
    let sending = ["--num-records", "500", "--record-size", "10", "--throughput", "2000"];
    let arguments = [&["--topic", TOPIC, "--transaction-duration-ms", "1"], &sending[..]].concat();
    let printed = tools.run("kafka-producer-perf-test", &arguments).expect("records are sent");
    assert!(printed.contains("500 records sent"), "{printed}");
    let offsets = tools.run("kafka-get-offsets", &["--topic", TOPIC]).expect("offsets can be read");
    let end: i32 = offsets.trim().rsplit(':').next().and_then(|end| end.parse().ok()).expect("an offset");
    assert!(end >= 502, "sending takes 250 ms, and each transaction of 1 ms has a marker: {offsets}");
    let transactions = tools.run("kafka-transactions", &["list"]).expect("transactions can be listed");
    assert!(transactions.contains("performance-producer-"), "{transactions}");
}
