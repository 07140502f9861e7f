//! Fills a cluster of Apache Kafka, stops it, and starts Raftsman on its directories.

use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

use clap::value_parser;
use raftsman_client::{ClientOptions, Producer, ProducerOptions, ProducerRecord};
use raftsman_testkit::{ClusterOptions, Need, ProcessCluster, apache_kafka};
use tokio::runtime::Runtime;

use crate::load::{BulkLoad, RECORD_BYTES};
use crate::meter::{Meter, sync_and_count_disk_bytes};
use crate::processes::allow_many_files;
use crate::report::{Result, figure};
use crate::setup::{create_topic, wait_until_in_sync};

const TOPIC: &str = "takeover";
const PATIENCE: Duration = Duration::from_secs(900);

#[derive(clap::Args)]
pub struct Options {
    #[arg(long, default_value_t = 10_000, value_parser = value_parser!(i32).range(1..))]
    partitions: i32,
    /// The size of all replicas together. They are in TMPDIR
    #[arg(long, default_value_t = 20.0)]
    gigabytes: f64,
    /// Each node has a replica of every partition
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u8).range(1..=3))]
    nodes: u8,
    /// Kill Kafka instead of stopping it
    #[arg(long)]
    kill: bool,
}

pub fn run(options: &Options) -> Result {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let mut cluster = fill_kafka(options)?;
    let last_offsets = write_to_each(&runtime, &producer(&cluster)?, 0..options.partitions)?;
    wait_until_in_sync(&cluster, TOPIC)?;
    if options.kill {
        cluster.kill_all_at_once();
    }
    for node in &mut cluster.nodes {
        node.stop(PATIENCE);
        node.run_program(None);
        // Otherwise Raftsman's first syncs would wait for Kafka's writes.
        sync_and_count_disk_bytes(node.directory())?;
    }
    let bytes_before = bytes_on_disk(&cluster)?;

    let producer = producer(&cluster)?;
    cluster.nodes.iter_mut().for_each(|node| node.start());
    let meter = Meter::of_nodes(&cluster);
    let mut offsets = write_to_each(&runtime, &producer, 0..1)?;
    let first = meter.read();
    offsets.extend(write_to_each(&runtime, &producer, 1..options.partitions)?);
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

fn fill_kafka(options: &Options) -> Result<ProcessCluster> {
    Need::Python.provide()?;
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
    let records = (options.gigabytes * 1e9) as u64 / RECORD_BYTES / u64::from(options.nodes);
    BulkLoad { cluster: &cluster, access: &cluster.access(), topic: TOPIC, records }.write_large_batches()?;
    Ok(cluster)
}

fn producer(cluster: &ProcessCluster) -> Result<Producer> {
    let client = cluster.access().client(ClientOptions { api_timeout: PATIENCE, ..ClientOptions::default() })?;
    Ok(Producer::new(client, ProducerOptions { delivery_timeout: PATIENCE, ..ProducerOptions::default() }))
}

/// Writes a record to each of the partitions at once, and returns their offsets.
fn write_to_each(runtime: &Runtime, producer: &Producer, partitions: Range<i32>) -> Result<Vec<i64>> {
    runtime.block_on(async {
        let mut deliveries = Vec::new();
        for partition in partitions {
            let record = ProducerRecord { topic: TOPIC.into(), partition: Some(partition), ..Default::default() };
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
