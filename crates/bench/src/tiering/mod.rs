//! Tiered storage on three nodes, against MinIO on this machine.

mod delay;
mod latency;
mod reading;

use std::time::{Duration, Instant};

use futures::future::try_join_all;
use raftsman_client::{Client, ClientOptions, NewTopic, OffsetAt};
use raftsman_records::{BatchBuilder, Compression, NO_TIMESTAMP};
use raftsman_testkit::{ClusterOptions, Identity, Minio, Need, ProcessCluster, Tools, timed_out};
use raftsman_types::TopicPartition;

use crate::connection::{block_on, connect, write};
use crate::growth::requests::produce;
use crate::meter::memory_mib;
use crate::processes::start_cluster;
use crate::report::{Result, figure, spread};

const PARTS: [&str; 4] = ["latency", "memory", "read", "replace"];
const TOPIC: &str = "history";
const PARTITIONS: i32 = 4;
const RECORD_BYTES: u64 = 1_000;
const BATCH_RECORDS: u64 = 500;
const MIN_SEGMENT_BYTES: u64 = 1 << 20;
const MAX_SEGMENT_BYTES: u64 = 128 << 20;
/// How much of each partition is read. It is several times the cache.
const READ_BYTES: u64 = 750_000_000;
const COPIED_WITHIN: Duration = Duration::from_secs(900);

#[derive(clap::Args)]
pub struct Options {
    /// The size of the tiered topic. The bucket is in TMPDIR
    #[arg(long, default_value_t = 20.0)]
    gigabytes: f64,
    /// The rate of the producer whose latency is measured, in MB a second
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..))]
    rate: u64,
    /// The length of each of its turns
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: u64,
    #[arg(value_parser = PARTS, default_values = PARTS)]
    parts: Vec<String>,
}

pub fn run(options: &Options) -> Result {
    let is_chosen = |part: &str| options.parts.iter().any(|chosen| chosen == part);
    Need::Minio.provide()?;
    let minio = Minio::start();
    let settings = [
        ("remote.log.manager.task.interval.ms", "200"),
        ("log.retention.check.interval.ms", "1000"),
        ("log.segment.delete.delay.ms", "0"),
    ];
    let mut settings = ClusterOptions::new(3, &settings);
    settings.settings.extend(minio.settings());
    let mut cluster = start_cluster(settings);
    if is_chosen("latency") {
        latency::run(&cluster, options)?;
    }
    // The smallest size leaves each partition some segments in the bucket.
    let mut bytes = ((options.gigabytes * 1e9) as u64).max(50 * MIN_SEGMENT_BYTES * PARTITIONS as u64);
    match (is_chosen("memory") || is_chosen("replace"), is_chosen("read")) {
        (true, _) => {}
        (false, true) => bytes = bytes.min((READ_BYTES + 2 * MAX_SEGMENT_BYTES) * PARTITIONS as u64),
        (false, false) => return Ok(()),
    }
    create_history(&cluster, (bytes / 40 / PARTITIONS as u64).clamp(MIN_SEGMENT_BYTES, MAX_SEGMENT_BYTES));
    for (added, size) in [(bytes / 10, bytes / 10), (bytes - bytes / 10, bytes)] {
        fill(&cluster, added)?;
        if is_chosen("memory") {
            reading::read_all_over(&cluster)?;
            let memory: Vec<String> = memory_mib(&cluster).iter().map(|mib| format!("{mib:.0}")).collect();
            let what = format!("memory of the leader and the other nodes, {:.2} GB tiered", size as f64 / 1e9);
            figure(&what, format!("{} MiB", memory.join(", ")), if size == bytes { "no more" } else { "" });
        }
    }
    if is_chosen("read") {
        reading::run(&mut cluster, &minio)?;
    }
    if is_chosen("replace") {
        replace(&mut cluster)?;
    }
    Ok(())
}

fn at(topic: &str, partition: i32) -> TopicPartition {
    TopicPartition { topic: topic.into(), partition }
}

/// A topic whose closed segments leave the disks at once, and stay only if it is tiered.
fn topic(name: &str, segment_bytes: u64, is_tiered: bool) -> NewTopic {
    let configs = [
        ("remote.storage.enable", is_tiered.to_string()),
        (if is_tiered { "local.retention.bytes" } else { "retention.bytes" }, "1".to_owned()),
        ("segment.bytes", segment_bytes.to_string()),
    ];
    NewTopic {
        name: name.to_owned(),
        configs: configs.map(|(key, value)| (key.to_owned(), value)).into(),
        ..NewTopic::default()
    }
}

/// Node 1 has the only replicas at first, which makes filling quick.
fn create_history(cluster: &ProcessCluster, segment_bytes: u64) {
    let assignments = vec![vec![1]; PARTITIONS as usize];
    cluster.tools().create(&NewTopic { assignments, ..topic(TOPIC, segment_bytes, true) });
    cluster.tools().wait_until_in_sync(TOPIC, 1);
}

/// A client that knows the brokers and a topic.
async fn client(cluster: &ProcessCluster, topic: &str) -> Result<Client> {
    let client = Client::connect(&cluster.bootstrap_servers(), ClientOptions::default()).await?;
    client.topic(topic).await?;
    Ok(client)
}

/// An offset of each partition; 0 if there is none.
fn offsets(cluster: &ProcessCluster, topic: &str, wanted: OffsetAt) -> Result<Vec<i64>> {
    let partitions = (0..PARTITIONS).map(|partition| at(topic, partition));
    let listed = block_on(async { Ok(client(cluster, topic).await?.list_offsets(partitions, wanted).await) })?;
    listed.into_values().map(|listed| Ok(listed?.map_or(0, |listed| listed.offset))).collect()
}

/// Waits until no replica of a topic has more than its active segment.
fn wait_until_tiered(cluster: &ProcessCluster, topic: &str) -> Result {
    let segment_bytes =
        block_on(async { Ok(client(cluster, topic).await?.topic_config(&[topic], "segment.bytes").await?) })?;
    let segment_bytes: i64 = segment_bytes.get(topic).ok_or("the topic has no segment.bytes")?.parse()?;
    let began = Instant::now();
    for node in &cluster.nodes {
        while local_sizes(cluster, node.id, topic)?.iter().any(|bytes| *bytes > segment_bytes) {
            if began.elapsed() > COPIED_WITHIN {
                return Err(timed_out(&format!("{topic} to leave the disks"), COPIED_WITHIN).into());
            }
            std::thread::sleep(Duration::from_millis(250));
        }
    }
    Ok(())
}

fn local_sizes(cluster: &ProcessCluster, node: i32, topic: &str) -> Result<Vec<i64>> {
    let directories = block_on(async { Ok(client(cluster, topic).await?.describe_log_dirs(node).await?) })?;
    let replicas = directories.iter().flat_map(|directory| &directory.replicas);
    Ok(replicas.filter(|(at, _)| *at.topic == *topic).map(|(_, replica)| replica.size_bytes).collect())
}

fn fill(cluster: &ProcessCluster, bytes: u64) -> Result {
    const IN_FLIGHT: u64 = 2;
    let mut batch = BatchBuilder::new(Compression::None);
    for _ in 0..BATCH_RECORDS {
        batch.append(NO_TIMESTAMP, None, Some(&[b'x'; RECORD_BYTES as usize]), &[]);
    }
    let (request, began) = (produce(TOPIC, PARTITIONS as usize, batch), Instant::now());
    block_on(async {
        let connection = connect(cluster.nodes[0].client_address, &Identity::default()).await?;
        for _ in 0..bytes.div_ceil(IN_FLIGHT * PARTITIONS as u64 * BATCH_RECORDS * RECORD_BYTES) {
            try_join_all((0..IN_FLIGHT).map(|_| write(&connection, &request))).await?;
        }
        Ok(())
    })?;
    wait_until_tiered(cluster, TOPIC)?;
    let what = format!("writing {:.2} GB with one replica, until it has left the disk", bytes as f64 / 1e9);
    figure(&what, format!("{:.1} s", began.elapsed().as_secs_f64()), "");
    Ok(())
}

/// The time from the start of a node with an empty disk until all its replicas are in sync.
fn replace(cluster: &mut ProcessCluster) -> Result {
    const REPLACED: i32 = 3;
    let tools = Tools::at(cluster.access().at(cluster.nodes[0].client_address));
    let everywhere: Vec<_> = (0..PARTITIONS).map(|partition| (at(TOPIC, partition), Some(vec![1, 2, 3]))).collect();
    tools
        .ask(async |client| client.alter_reassignments(&everywhere).await?.into_values().collect::<Result<(), _>>())?;
    tools.wait_until_in_sync(TOPIC, 3);
    let mut seconds = Vec::new();
    for _ in 0..3 {
        cluster.kill_and_wait_until_missed(REPLACED, TOPIC);
        cluster.node(REPLACED).wipe();
        let began = Instant::now();
        cluster.node(REPLACED).start();
        tools.wait_until_in_sync(TOPIC, 3);
        seconds.push(began.elapsed().as_secs_f64());
        cluster.wait_until_complete();
    }
    let tiered = offsets(cluster, TOPIC, OffsetAt::EarliestLocal)?.iter().sum::<i64>() as f64 * RECORD_BYTES as f64;
    let local = local_sizes(cluster, REPLACED, TOPIC)?.iter().sum::<i64>() as f64;
    let what = format!("a wiped node is in sync, {:.2} GB tiered and {:.0} MB local", tiered / 1e9, local / 1e6);
    figure(&what, spread(seconds, "s"), "10 s");
    Ok(())
}
