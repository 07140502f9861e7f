//! Fills a cluster of Apache Kafka, stops it, and starts Raftsman on its directories.

use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use clap::value_parser;
use raftsman_client::{Acks, ClientOptions, Producer, ProducerOptions, ProducerRecord};
use raftsman_testkit::{ClusterOptions, ProcessCluster, apache_kafka};
use tokio::runtime::Runtime;

use crate::meter::{Meter, sync_and_count_disk_bytes};
use crate::processes::allow_many_files;
use crate::report::{Result, figure};
use crate::setup::{create_topic, wait_until_in_sync};

const TOPIC: &str = "takeover";
const WAIT_TIMEOUT: Duration = Duration::from_secs(900);
/// With small batches on many partitions, Kafka would need an hour to store the data.
const MAX_RECORD_BYTES: u64 = 500_000;
const PARTITIONS_AT_ONCE: i32 = 200;

#[derive(clap::Args)]
pub struct Options {
    #[arg(long, default_value_t = 10_000, value_parser = value_parser!(i32).range(1..))]
    partitions: i32,
    /// The size of all replicas together. They are in TMPDIR
    #[arg(long, default_value_t = 20.0)]
    gigabytes: f64,
    /// Each node has a replica of every partition. Kafka needs about a processor for each
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u8).range(1..=3))]
    nodes: u8,
    /// Kill Kafka instead of stopping it
    #[arg(long)]
    kill: bool,
}

pub fn run(options: &Options) -> Result {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let mut cluster = start_kafka(options)?;
    fill(&runtime, &cluster, options)?;
    let last_offsets = write_to_each(&runtime, &producer(&cluster, Acks::All)?, 0..options.partitions, None)?;
    wait_until_in_sync(&cluster, TOPIC)?;
    if options.kill {
        cluster.kill_all_at_once();
    }
    for node in &mut cluster.nodes {
        node.stop(WAIT_TIMEOUT);
        node.run_program(None);
        // Otherwise Raftsman's first syncs would wait for Kafka's writes.
        sync_and_count_disk_bytes(node.directory())?;
    }
    let bytes_before = bytes_on_disk(&cluster)?;

    let producer = producer(&cluster, Acks::All)?;
    cluster.nodes.iter_mut().for_each(|node| node.start());
    let meter = Meter::of_nodes(&cluster);
    let mut offsets = write_to_each(&runtime, &producer, 0..1, None)?;
    let first = meter.read();
    offsets.extend(write_to_each(&runtime, &producer, 1..options.partitions, None)?);
    let all = meter.read();
    if let Some(partition) = offsets.iter().zip(&last_offsets).position(|(next, last)| *next != last + 1) {
        let (next, last) = (offsets[partition], last_offsets[partition]);
        return Err(format!("partition {partition} ended with offset {last}, and went on with {next}").into());
    }
    let growth = bytes_on_disk(&cluster)? as f64 - bytes_before as f64;
    figure("Kafka's directories", format!("{:.2} GB", bytes_before as f64 / 1e9), "");
    figure("start of all nodes to the first acknowledgement", format!("{:.2} s", first.seconds), "10 s");
    figure("to an acknowledgement on every partition", format!("{:.2} s", all.seconds), "");
    figure("CPU of the nodes until then", format!("{:.2} s", all.cpu_seconds), "");
    figure("growth of the directories", format!("{:.1} MB", growth / 1e6), "no copy of the data");
    Ok(())
}

fn start_kafka(options: &Options) -> Result<ProcessCluster> {
    allow_many_files()?;
    let nodes = usize::from(options.nodes);
    // The last node to stop has no quorum that could allow a controlled shutdown.
    let settings = ClusterOptions::new(nodes, &[("controlled.shutdown.enable", "false")]);
    let program = Some(apache_kafka()?);
    let mut cluster = ProcessCluster::prepare(&ClusterOptions { program, ends_with_thread: true, ..settings });
    for node in &mut cluster.nodes {
        node.unset("num.network.threads");
        node.set_environment("KAFKA_HEAP_OPTS", "-Xmx2g");
    }
    cluster.start_nodes();
    create_topic(&cluster, TOPIC, options.partitions as usize, nodes)?;
    wait_until_in_sync(&cluster, TOPIC)?;
    Ok(cluster)
}

fn fill(runtime: &Runtime, cluster: &ProcessCluster, options: &Options) -> Result {
    let producer = producer(cluster, Acks::Leader)?;
    let bytes = (options.gigabytes * 1e9 / f64::from(options.nodes) / f64::from(options.partitions)) as u64;
    let rounds = bytes.div_ceil(MAX_RECORD_BYTES).max(1);
    let value = Bytes::from(vec![b'x'; (bytes / rounds) as usize]);
    for first in (0..rounds).flat_map(|_| (0..options.partitions).step_by(PARTITIONS_AT_ONCE as usize)) {
        write_to_each(runtime, &producer, first..options.partitions.min(first + PARTITIONS_AT_ONCE), Some(&value))?;
    }
    Ok(())
}

fn producer(cluster: &ProcessCluster, acks: Acks) -> Result<Producer> {
    let client = cluster.access().client(ClientOptions { api_timeout: WAIT_TIMEOUT, ..ClientOptions::default() })?;
    let (is_idempotent, delivery_timeout) = (acks == Acks::All, WAIT_TIMEOUT);
    Ok(Producer::new(client, ProducerOptions { acks, is_idempotent, delivery_timeout, ..ProducerOptions::default() }))
}

/// Writes a record to each of the partitions at once, and returns their offsets.
fn write_to_each(
    runtime: &Runtime,
    producer: &Producer,
    partitions: Range<i32>,
    value: Option<&Bytes>,
) -> Result<Vec<i64>> {
    runtime.block_on(async {
        let mut deliveries = Vec::new();
        for partition in partitions {
            let (partition, value) = (Some(partition), value.cloned());
            let record = ProducerRecord { topic: TOPIC.into(), partition, value, ..Default::default() };
            deliveries.push(producer.send(record).await?);
        }
        let mut offsets = Vec::new();
        for delivery in deliveries {
            offsets.push(delivery.await?.offset.ok_or("a record was acknowledged without an offset")?);
        }
        Ok(offsets)
    })
}

fn bytes_on_disk(cluster: &ProcessCluster) -> Result<u64> {
    cluster.nodes.iter().map(|node| bytes_below(&node.data())).sum()
}

/// Counts allocated blocks, because Kafka's indexes are sparse files.
fn bytes_below(path: &Path) -> Result<u64> {
    let metadata = match path.symlink_metadata() {
        // A running node may have removed the file since it was listed.
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(0),
        metadata => metadata?,
    };
    let mut bytes = metadata.blocks() * 512;
    if metadata.is_dir() {
        for entry in std::fs::read_dir(path)? {
            bytes += bytes_below(&entry?.path())?;
        }
    }
    Ok(bytes)
}
