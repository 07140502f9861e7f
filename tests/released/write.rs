//! Writes the files of `data/` with a released program.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use raftsman_client::{
    Client, ClientError, ClientOptions, Lane, NewTopic, Producer, ProducerOptions, ProducerRecord, TransactionOptions,
    TransactionalProducer,
};
use raftsman_protocol::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use raftsman_protocol::messages::streams_group_heartbeat::{StreamsGroupHeartbeatRequest, Subtopology, Topology};
use raftsman_records::Compression;
use raftsman_testkit::{
    ClusterOptions, ProcessCluster, RELEASES, Tools, WAIT_TIMEOUT, execute, released_binary, wait_until,
};
use raftsman_types::TopicPartition;
use tokio::runtime::Runtime;

use super::content::{
    CONSUMER_GROUP, Content, GROUPS, SHARE_GROUP, SHORTENED, STREAMS_GROUP, TOPICS, TRANSACTIONS, cluster_options,
    record,
};
use super::{ENDINGS, own_file, surface, transcripts};

/// After a release is added to [`RELEASES`], this writes its files. Those that exist are kept.
#[test]
#[ignore = "run by hand after a release"]
fn write_missing_data() {
    for release in RELEASES {
        for ending in ENDINGS {
            let archive = own_file(&format!("{release}-{ending}.tar.gz"));
            if !archive.exists() {
                write_archive(release, ending == "killed", &archive);
            }
        }
    }
    let newest = released_binary(RELEASES[RELEASES.len() - 1]).expect("the release can be built");
    transcripts::record_if_missing(RELEASES[RELEASES.len() - 1], &newest);
    let list: String = surface::offered(&newest).into_iter().map(|line| line + "\n").collect();
    std::fs::write(own_file("surface.txt"), list).expect("the list can be written");
}

fn write_archive(release: &str, is_killed: bool, archive: &Path) {
    let program = released_binary(release).expect("the release can be built");
    let mut cluster = ProcessCluster::start(&ClusterOptions { program: Some(program), ..cluster_options() });
    let (tools, content) = (cluster.tools(), Content::own(release));
    let runtime = Runtime::new().expect("a runtime can be made");
    let client = Client::unconnected(&cluster.bootstrap_servers(), ClientOptions::default()).expect("valid addresses");
    create_topics(&tools, content);
    runtime.block_on(write_records_and_offsets(&client, content)).expect("the cluster takes everything");
    tools.delete_topic("deleted");
    if content.has_newer_state {
        runtime.block_on(write_transactions(&client)).expect("the cluster takes transactions");
        runtime.block_on(write_queue_and_move(&client)).expect("the cluster moves a partition");
        write_groups(&tools, &runtime, &client);
        tools.wait_for_partitions("the move to end", "moved", |p| p.replicas == [3, 1] && p.isr.len() == 2);
    }
    if is_killed {
        cluster.kill_all_at_once();
    }
    cluster.nodes.iter_mut().for_each(|node| _ = node.stop(WAIT_TIMEOUT));
    let directory = cluster.nodes[0].directory().parent().expect("the nodes are in one folder");
    let mut pack = Command::new("tar");
    pack.args(["--sparse", "--sort=name", "-czf"]).arg(archive).args(["node-1/data", "node-2/data", "node-3/data"]);
    execute(pack.current_dir(directory)).expect("the archive can be written");
}

fn create_topics(tools: &Tools, content: Content) {
    let newer = [("txn", 1), ("queue", 1), ("moved", 1)].into_iter().filter(|_| content.has_newer_state);
    for (name, partitions) in TOPICS.into_iter().chain([("deleted", 1)]).chain(newer) {
        let own = if name == "compacted" { ("cleanup.policy", "compact") } else { ("segment.bytes", "1048576") };
        tools.create(&NewTopic {
            name: name.to_owned(),
            partitions: Some(partitions as i32),
            replication_factor: Some(match name {
                "moved" => 1,
                "two" => 2,
                _ => 3,
            }),
            configs: [("retention.ms", "-1"), own].map(|(key, value)| (key.to_owned(), value.to_owned())).into(),
            ..NewTopic::default()
        });
    }
}

async fn write_records_and_offsets(client: &Client, content: Content) -> Result<(), ClientError> {
    for (topic, partitions) in TOPICS {
        let compression = match topic {
            "gzip" => Compression::Gzip,
            "snappy" => Compression::Snappy,
            "lz4" => Compression::Lz4,
            "zstd" => Compression::Zstd,
            _ => Compression::None,
        };
        produce(client, compression, (0..content.records).map(|number| record(topic, partitions, number))).await?;
    }
    let offsets = (0..).zip(content.committed()).map(|(partition, offset)| (at("gzip", partition), offset)).collect();
    for group in GROUPS {
        client.alter_offsets(group, &offsets).await?;
    }
    let (topic, partition, start) = SHORTENED;
    let deleted = client.delete_records(&BTreeMap::from([(at(topic, partition as i32), start)])).await;
    deleted.into_values().try_for_each(|result| result.map(drop))
}

async fn write_transactions(client: &Client) -> Result<(), ClientError> {
    let (transactional_id, rounds) = TRANSACTIONS;
    let options = TransactionOptions { transactional_id: transactional_id.to_owned(), ..Default::default() };
    let mut producer = TransactionalProducer::start(client.clone(), options).await?;
    for round in 0..rounds {
        let mut transaction = producer.begin().await?;
        for number in 0..10 {
            transaction.send(plain("txn", format!("{round}-{number}"))).await?.await?;
        }
        if round % 2 == 0 { transaction.commit().await? } else { transaction.abort().await? }
    }
    producer.begin().await?.send(plain("txn", "left open".to_owned())).await?.await.map(drop)
}

async fn write_queue_and_move(client: &Client) -> Result<(), ClientError> {
    let numbered = |topic| (0..10).map(move |number| plain(topic, number.to_string()));
    produce(client, Compression::None, numbered("queue").chain(numbered("moved"))).await?;
    client.alter_reassignments(&[(at("moved", 0), Some(vec![3, 1]))]).await?.into_values().collect()
}

/// The streams group keeps its member, so that its assignment is stored, too.
fn write_groups(tools: &Tools, runtime: &Runtime, client: &Client) {
    let run = |tool, line: &str| tools.run(tool, &line.split(' ').collect::<Vec<_>>()).expect("the tool succeeds");
    run("kafka-configs", "--alter --entity-type brokers --entity-default --add-config message.max.bytes=2000000");
    run("kafka-configs", &format!("--alter --group {SHARE_GROUP} --add-config share.auto.offset.reset=earliest"));
    run("kafka-console-share-consumer", &format!("--group {SHARE_GROUP} --topic queue --max-messages 10"));
    let next = produce(client, Compression::None, [plain("queue", "next".to_owned())].into_iter());
    runtime.block_on(next).expect("the record is taken");
    wait_until("the groups to be joined", WAIT_TIMEOUT, || runtime.block_on(join_groups(client)).unwrap_or(false));
    let offsets = BTreeMap::from([(at("two", 0), CONSUMER_GROUP.1)]);
    runtime.block_on(client.alter_offsets(CONSUMER_GROUP.0, &offsets)).expect("the offset is stored");
}

/// Joins and leaves the consumer group, and joins the streams group. Returns whether all of it
/// succeeded.
async fn join_groups(client: &Client) -> Result<bool, ClientError> {
    let coordinator = async |group| client.connection(client.group_coordinator(group).await?, Lane::Group).await;
    let leave = ConsumerGroupHeartbeatRequest {
        group_id: CONSUMER_GROUP.0.into(),
        member_id: "member".into(),
        member_epoch: -1,
        ..Default::default()
    };
    let join = ConsumerGroupHeartbeatRequest {
        member_epoch: 0,
        rebalance_timeout_ms: 30_000,
        subscribed_topic_names: Some(vec!["two".into()]),
        topic_partitions: Some(Vec::new()),
        ..leave.clone()
    };
    let reads = Subtopology { subtopology_id: "0".into(), source_topics: vec!["two".into()], ..Default::default() };
    let join_streams = StreamsGroupHeartbeatRequest {
        group_id: STREAMS_GROUP.into(),
        member_id: "member".into(),
        rebalance_timeout_ms: 30_000,
        topology: Some(Topology { epoch: 0, subtopologies: vec![reads] }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        process_id: Some("process".into()),
        ..Default::default()
    };
    let consumers = coordinator(CONSUMER_GROUP.0).await?;
    Ok(consumers.request(&join, 1).await?.error_code == 0
        && consumers.request(&leave, 1).await?.error_code == 0
        && coordinator(STREAMS_GROUP).await?.request(&join_streams, 1).await?.error_code == 0)
}

async fn produce(
    client: &Client,
    compression: Compression,
    records: impl Iterator<Item = ProducerRecord>,
) -> Result<(), ClientError> {
    let producer = Producer::new(client.clone(), ProducerOptions { compression, ..ProducerOptions::default() });
    let mut deliveries = Vec::new();
    for record in records {
        deliveries.push(producer.send(record).await?);
    }
    for delivery in deliveries {
        delivery.await?;
    }
    Ok(())
}

pub fn plain(topic: &str, value: String) -> ProducerRecord {
    ProducerRecord { topic: topic.into(), value: Some(value.into()), ..ProducerRecord::default() }
}

fn at(topic: &str, partition: i32) -> TopicPartition {
    TopicPartition { topic: topic.into(), partition }
}
