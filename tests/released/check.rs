//! Opens the data of three released nodes with the tested program.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use raftsman_client::{
    Client, ClientError, ClientOptions, Consumer, ConsumerOptions, ConsumerRecord, GroupConsumer, GroupOptions,
    OffsetReset, StartAt, TransactionOptions, TransactionalProducer,
};
use raftsman_testkit::{ProcessCluster, Tools, WAIT_TIMEOUT, execute};
use raftsman_types::TopicPartition;
use tokio::runtime::Runtime;

use super::content::{
    CONSUMER_GROUP, Content, GROUPS, KEYS, SHARE_GROUP, SHORTENED, STREAMS_GROUP, TOPICS, TRANSACTIONS,
    cluster_options, record,
};
use super::write::plain;
use crate::compat::log_files::{copy, files};

const NEWER_TOPICS: [&str; 5] = ["txn", "queue", "moved", "__transaction_state", "__share_group_state"];

/// Every record, setting and committed offset must be there, and the cluster must take new ones.
pub fn opens_whole(archive: &Path, content: Content) {
    println!("{}", archive.display());
    let mut cluster = ProcessCluster::prepare(&cluster_options());
    unpack(archive, &cluster);
    cluster.start_nodes();
    let tools = cluster.tools();
    for (topic, _) in TOPICS {
        tools.wait_until_in_sync(topic, if topic == "two" { 2 } else { 3 });
    }
    let runtime = Runtime::new().expect("a runtime can be made");
    let client = Client::unconnected(&cluster.bootstrap_servers(), ClientOptions::default()).expect("valid addresses");
    runtime.block_on(check_content(&client, content)).expect("the cluster answers");
    if content.has_newer_state {
        runtime.block_on(check_coordinators(&client, content)).expect("the coordinators answer");
        check_with_tools(&tools);
    }
    tools.create_topic("later", 3, 3);
    let load = cluster.load("later", 3);
    load.wait_for_acks(300, WAIT_TIMEOUT);
    load.stop_and_check();
    for node in &mut cluster.nodes {
        assert!(node.stop(WAIT_TIMEOUT).is_some_and(|status| status.success()), "a clean stop");
        for trouble in ["is renamed", "damaged", "corrupt", " ERROR "] {
            assert!(!node.output().contains(trouble), "{}", node.output());
        }
    }
    replicas_are_alike(&cluster);
}

/// Extracts the data of each node into the directory of a node of the cluster.
fn unpack(archive: &Path, cluster: &ProcessCluster) {
    let dir = tempfile::tempdir().expect("a temporary folder can be made");
    execute(Command::new("tar").arg("-xf").arg(archive).current_dir(dir.path())).expect("the archive unpacks");
    for node in &cluster.nodes {
        copy(&dir.path().join(format!("node-{}/data", node.id)), &node.data());
    }
}

async fn check_content(client: &Client, content: Content) -> Result<(), ClientError> {
    let there = client.describe_topics(None).await?;
    let mut expected: Vec<&str> = TOPICS.iter().map(|(topic, _)| *topic).chain(["__consumer_offsets"]).collect();
    expected.extend(NEWER_TOPICS.into_iter().filter(|_| content.has_newer_state));
    expected.sort_unstable();
    assert_eq!(there.topics.keys().map(|name| &**name).collect::<Vec<_>>(), expected);
    for (topic, partitions) in TOPICS {
        let read = read(client, topic, partitions, content.records).await?;
        for partition in 0..partitions {
            check_partition(topic, partition, partitions, content.records, &read[&(partition as i32)]);
        }
    }
    let settings = client.describe_topic_configs(&["gzip", "compacted"]).await?;
    let own = |at: usize| -> BTreeMap<String, Option<String>> {
        settings[at]
            .iter()
            .filter(|entry| entry.source == raftsman_client::ConfigSource::TOPIC)
            .map(|entry| (entry.name.clone(), entry.value.clone()))
            .collect()
    };
    let expected = |pairs: [(&str, &str); 2]| pairs.map(|(key, value)| (key.to_owned(), Some(value.to_owned()))).into();
    assert_eq!(own(0), expected([("retention.ms", "-1"), ("segment.bytes", "1048576")]));
    assert_eq!(own(1), expected([("retention.ms", "-1"), ("cleanup.policy", "compact")]));
    for group in GROUPS {
        assert_eq!(first_offsets_of_a_member(client, group).await?, content.committed(), "{group}");
    }
    Ok(())
}

/// Reads all records of a topic, by partition.
async fn read(
    client: &Client,
    topic: &str,
    partitions: i64,
    records: i64,
) -> Result<BTreeMap<i32, Vec<ConsumerRecord>>, ClientError> {
    let options = ConsumerOptions { offset_reset: OffsetReset::Fail, ..ConsumerOptions::default() };
    let mut consumer = Consumer::new(client.clone(), options);
    let at = |partition| (TopicPartition { topic: topic.into(), partition }, StartAt::Earliest);
    consumer.assign((0..partitions as i32).map(at).collect()).await?;
    let mut read: BTreeMap<i32, Vec<ConsumerRecord>> = BTreeMap::new();
    let reading = async {
        // The last record of each partition was neither deleted nor compacted.
        while (0..partitions).any(|p| {
            let last = read.get(&(p as i32)).and_then(|records| records.last());
            last.is_none_or(|record| record.offset < records / partitions - 1)
        }) {
            for record in consumer.poll(Duration::from_secs(1)).await? {
                read.entry(record.partition).or_default().push(record);
            }
        }
        Ok::<(), ClientError>(())
    };
    tokio::time::timeout(WAIT_TIMEOUT, reading).await.expect("the topic can be read to its end")?;
    Ok(read)
}

fn check_partition(topic: &str, partition: i64, partitions: i64, records: i64, read: &[ConsumerRecord]) {
    let first = if (topic, partition) == (SHORTENED.0, SHORTENED.1) { SHORTENED.2 } else { 0 };
    let kept = records / partitions - first;
    if topic == "compacted" {
        let newest_of_each_key = KEYS / partitions;
        assert!((newest_of_each_key..=kept).contains(&(read.len() as i64)), "{topic}-{partition}: {}", read.len());
    } else {
        assert_eq!((read[0].offset, read.len() as i64), (first, kept), "{topic}-{partition}");
    }
    for found in read {
        let written = record(topic, partitions, found.offset * partitions + partition);
        assert_eq!(
            (&found.key, &found.value, Some(found.timestamp_ms), &found.headers),
            (&written.key, &written.value, written.timestamp_ms, &written.headers),
            "{topic}-{partition} at offset {}",
            found.offset
        );
    }
}

/// Also commits a last transaction, whose producer ends the one that was left open.
async fn check_coordinators(client: &Client, content: Content) -> Result<(), ClientError> {
    let options = TransactionOptions { transactional_id: TRANSACTIONS.0.to_owned(), ..Default::default() };
    let mut producer = TransactionalProducer::start(client.clone(), options).await?;
    let mut transaction = producer.begin().await?;
    transaction.send(plain("txn", "last".to_owned())).await?;
    transaction.commit().await?;
    let (group, offset) = CONSUMER_GROUP;
    let committed = client.committed_offsets(group).await?;
    assert_eq!(committed.values().map(|committed| committed.offset).collect::<Vec<_>>(), [offset]);
    assert!(client.describe_consumer_group(group).await?.is_some(), "{group} has the consumer protocol");
    if content.has_streams_group {
        let topology = client.describe_streams_group(STREAMS_GROUP).await?.subtopologies;
        assert_eq!(topology.into_iter().flat_map(|part| part.source_topics).collect::<Vec<_>>(), ["two"]);
    }
    Ok(())
}

fn check_with_tools(tools: &Tools) {
    let run = |tool, line: &str| tools.run(tool, &line.split(' ').collect::<Vec<_>>()).expect("the tool succeeds");
    let timeout = format!("--timeout-ms {}", WAIT_TIMEOUT.as_millis());
    let assert_has = |topic: &str, values: Vec<String>| {
        let what = format!("--topic {topic} --from-beginning --max-messages {}", values.len());
        let read = run("kafka-console-consumer", &format!("{what} --isolation-level read_committed {timeout}"));
        assert_eq!(read.lines().collect::<Vec<_>>(), values, "{topic}");
    };
    let committed = (0..TRANSACTIONS.1).step_by(2).flat_map(|round| (0..10).map(move |n| format!("{round}-{n}")));
    assert_has("txn", committed.chain(["last".to_owned()]).collect());
    assert_has("moved", (0..10).map(|number| number.to_string()).collect());
    assert_eq!(tools.describe("moved").expect("the topic is there")[0].replicas, [3, 1]);
    let member = format!("--group {SHARE_GROUP} --topic queue --max-messages 1 {timeout}");
    assert_eq!(run("kafka-console-share-consumer", &member), "next\n");
    for (entity, setting) in [
        (&*format!("groups --entity-name {SHARE_GROUP}"), "share.auto.offset.reset=earliest"),
        ("brokers --entity-default", "message.max.bytes=2000000"),
    ] {
        let described = run("kafka-configs", &format!("--describe --entity-type {entity}"));
        assert!(described.contains(setting), "{described}");
    }
}

/// The first offset that a new member of a group reads from each partition.
async fn first_offsets_of_a_member(client: &Client, group: &str) -> Result<Vec<i64>, ClientError> {
    let options = GroupOptions { group_id: group.to_owned(), auto_commit: false, ..GroupOptions::default() };
    let mut consumer = GroupConsumer::new(client.clone(), vec!["gzip".into()], options, ConsumerOptions::default());
    let mut first: BTreeMap<i32, i64> = BTreeMap::new();
    let reading = async {
        while first.len() < 3 {
            for record in consumer.poll(Duration::from_secs(1)).await? {
                first.entry(record.partition).or_insert(record.offset);
            }
        }
        Ok::<(), ClientError>(())
    };
    tokio::time::timeout(WAIT_TIMEOUT, reading).await.expect("the group reads")?;
    consumer.close().await?;
    Ok(first.into_values().collect())
}

/// Checks that all replicas of a partition have the same bytes. Compacted topics are left out,
/// because each node compacts at its own time.
fn replicas_are_alike(cluster: &ProcessCluster) {
    for (topic, partitions) in TOPICS.into_iter().filter(|(topic, _)| *topic != "compacted") {
        for partition in 0..partitions {
            let dir = |directory: &Path| directory.join(format!("data/{topic}-{partition}"));
            let directories = cluster.nodes.iter().map(|node| dir(node.directory())).filter(|dir| dir.exists());
            let contents: Vec<Vec<u8>> = directories.map(|dir| content(&dir)).collect();
            assert_eq!(contents.len(), if topic == "two" { 2 } else { 3 }, "replicas of {topic}-{partition}");
            assert!(contents.windows(2).all(|pair| pair[0] == pair[1]), "replicas of {topic}-{partition} differ");
        }
    }
}

fn content(dir: &Path) -> Vec<u8> {
    let read = |file: &PathBuf| std::fs::read(file).expect("a segment can be read");
    files(dir, &["log"]).iter().flat_map(read).collect()
}
