//! Copies from one Apache Kafka node to one Raftsman node, with a cluster link and with MirrorMaker 2.

use std::time::{Duration, Instant, SystemTime};

use clap::value_parser;
use raftsman_client::{
    ClientOptions, Consumer, ConsumerOptions, OffsetAt, Producer, ProducerOptions, ProducerRecord, StartAt,
};
use raftsman_testkit::{ClusterOptions, ProcessCluster, apache_kafka, java};
use raftsman_types::{TopicPartition, WallTime};
use tokio::time::{sleep, timeout};

use crate::load::{BulkLoad, RECORD_BYTES};
use crate::meter::{Meter, resident_kib};
use crate::processes::{Running, allow_many_files, start_cluster};
use crate::report::{Result, figure};
use crate::setup::{create_topic, grow_topic};

const BACKLOG_PARTITIONS: i32 = 8;
const LIVE: &str = "live";
const WAIT_TIMEOUT: Duration = Duration::from_secs(300);

#[derive(clap::Args)]
pub struct Options {
    /// The backlog. TMPDIR needs space for three times as much
    #[arg(long, default_value_t = 2_000, value_parser = value_parser!(u64).range(100..))]
    megabytes: u64,
    /// Partitions for the lag and the promotion
    #[arg(long, default_value_t = 1_000, value_parser = value_parser!(i32).range(1..))]
    partitions: i32,
    /// How long the lag is measured, at 1,000 records per second
    #[arg(long, default_value_t = 10, value_parser = value_parser!(u16).range(1..))]
    seconds: u16,
}

#[derive(Clone, Copy)]
enum Copier {
    Link,
    MirrorMaker,
}

/// A new cluster that receives one topic.
struct Destination {
    mirror_maker: Option<Running>,
    cluster: ProcessCluster,
}

pub fn run(options: &Options) -> Result {
    allow_many_files()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let source = start_cluster(ClusterOptions::for_java_clients(1, Some(&apache_kafka()?)));
    let records = options.megabytes * 1_000_000 / RECORD_BYTES;
    let (small, large) = (("small", records / 4), ("large", records));
    for (topic, records) in [small, large] {
        create_topic(&source, topic, BACKLOG_PARTITIONS as usize, 1)?;
        BulkLoad { cluster: &source, access: &source.access(), topic, records }.write_large_batches()?;
    }
    let copy = |copier: Copier, (topic, records): (&str, u64)| {
        println!("{}, backlog of {:.2} GB", copier.name(), gigabytes(records));
        runtime.block_on(copy_backlog(&copier.start(&source, topic)?, topic, records))
    };
    copy(Copier::Link, small)?;
    let ratio = copy(Copier::Link, large)? / copy(Copier::MirrorMaker, large)?;
    figure("CPU per GB of the link, relative to MirrorMaker 2", format!("{ratio:.2}"), "0.33");

    let count = options.partitions as usize;
    create_topic(&source, LIVE, count, 1)?;
    let offsets = partitions(LIVE, options.partitions).map(|at| (at, 0)).collect();
    let client = source.access().client(ClientOptions::default())?;
    runtime.block_on(client.alter_offsets("readers", &offsets))?;
    for copier in [Copier::Link, Copier::MirrorMaker] {
        println!("{}, {count} partitions", copier.name());
        let destination = copier.start(&source, LIVE)?;
        grow_topic(&destination.cluster, LIVE, count, count)?;
        let lags = runtime
            .block_on(async { timeout(WAIT_TIMEOUT, lags_ms(&source, &destination.cluster, options)).await })??;
        let [median, p99, max] = [50, 99, 100].map(|percent| lags[(lags.len() - 1) * percent / 100]);
        figure("producer to consumer: median, p99, maximum", format!("{median}, {p99}, {max} ms"), "1000 ms");
        if destination.mirror_maker.is_none() {
            let started = Instant::now();
            destination.cluster.tools().run("link", &["promote", "bench"])?;
            figure("promote", format!("{:.2} s", started.elapsed().as_secs_f64()), "5 s");
        }
    }
    Ok(())
}

impl Copier {
    fn name(self) -> &'static str {
        match self {
            Copier::Link => "Cluster link",
            Copier::MirrorMaker => "MirrorMaker 2",
        }
    }

    fn start(self, source: &ProcessCluster, topic: &str) -> Result<Destination> {
        let cluster = start_cluster(ClusterOptions::for_java_clients(1, None));
        let (old, new) = (source.bootstrap_servers(), cluster.bootstrap_servers());
        if matches!(self, Copier::Link) {
            cluster.tools().run("link", &["create", "bench", "--from", &old, "--topics", topic])?;
            return Ok(Destination { mirror_maker: None, cluster });
        }
        let internal = [
            "checkpoints.topic",
            "heartbeats.topic",
            "offset-syncs.topic",
            "offset.storage",
            "status.storage",
            "config.storage",
        ];
        let factors = internal.map(|name| format!("{name}.replication.factor=1\n")).concat();
        // Large batches and no heartbeats make MirrorMaker cheaper than with its defaults.
        let settings = format!(
            "clusters=old,new\nold.bootstrap.servers={old}\nnew.bootstrap.servers={new}\n\
             old->new.enabled=true\nold->new.topics={topic}\nreplication.factor=1\n{factors}\
             replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy\n\
             sync.topic.acls.enabled=false\nemit.heartbeats.enabled=false\nnew.producer.batch.size={}\n",
            if topic == LIVE { 16_384 } else { 131_072 }
        );
        let file = cluster.nodes[0].directory().join("mirror-maker.properties");
        std::fs::write(&file, settings)?;
        let jvm = "-Xmx1g -XX:TieredStopAtLevel=4 -Dorg.slf4j.simpleLogger.log.org=error";
        let mut command = java("ecosystem/mirror-maker", "org.apache.kafka.connect.mirror.MirrorMaker", jvm)?;
        Ok(Destination { mirror_maker: Some(Running(command.arg(file).spawn()?)), cluster })
    }
}

/// Prints the cost of copying a topic, and returns the CPU seconds per GB. The first quarter is not
/// timed, so that the JVM's startup and warm-up do not count.
async fn copy_backlog(destination: &Destination, topic: &str, records: u64) -> Result<f64> {
    let mirror_maker = destination.mirror_maker.iter().map(|process| process.0.id());
    let processes: Vec<u32> = mirror_maker.chain(destination.cluster.nodes[0].process_id()).collect();
    let client = destination.cluster.access().client(ClientOptions::default())?;
    let mut peak_kib = 0.0_f64;
    let mut wait_for = async |wanted: u64| loop {
        peak_kib = peak_kib.max(processes.iter().copied().filter_map(resident_kib).sum());
        let ends = client.list_offsets(partitions(topic, BACKLOG_PARTITIONS), OffsetAt::Latest).await;
        let copied: u64 = ends.into_values().flatten().flatten().map(|end| end.offset.unsigned_abs()).sum();
        if copied >= wanted {
            break copied;
        }
        sleep(Duration::from_millis(20)).await;
    };
    let before = timeout(WAIT_TIMEOUT, wait_for(records / 4)).await?;
    if before >= records {
        return Err("the copy finished before it could be measured: raise --megabytes".into());
    }
    let meter = Meter::of_processes(&processes);
    let copied = gigabytes(timeout(WAIT_TIMEOUT, wait_for(records)).await? - before);
    let cost = meter.read();
    figure("throughput", format!("{:.0} MB/s", copied * 1e3 / cost.seconds), "");
    figure("CPU per GB, including the destination", format!("{:.2} s", cost.cpu_seconds / copied), "");
    figure("peak memory, including the destination", format!("{:.0} MiB", peak_kib / 1024.0), "");
    Ok(cost.cpu_seconds / copied)
}

/// The sorted times from a producer on the source to a consumer on the destination, after a warm-up of equal length.
async fn lags_ms(source: &ProcessCluster, destination: &ProcessCluster, options: &Options) -> Result<Vec<i64>> {
    let now_ms = || WallTime::from(SystemTime::now()).0;
    let producer = Producer::new(source.access().connect(ClientOptions::default()).await?, ProducerOptions::default());
    let mut consumer =
        Consumer::new(destination.access().connect(ClientOptions::default()).await?, ConsumerOptions::default());
    consumer.assign(partitions(LIVE, options.partitions).map(|at| (at, StartAt::Earliest)).collect()).await?;
    let records = usize::from(options.seconds) * 1_000;
    let mut lags = Vec::new();
    for _ in 0..2 {
        lags.clear();
        let started_ms = now_ms();
        let write = async {
            let mut pace = tokio::time::interval(Duration::from_millis(1));
            let mut deliveries = Vec::new();
            for partition in (0..options.partitions).cycle().take(records) {
                pace.tick().await;
                let (partition, value) = (Some(partition), Some(vec![b'x'; RECORD_BYTES as usize].into()));
                deliveries.push(
                    producer
                        .send(ProducerRecord { topic: LIVE.into(), partition, value, ..Default::default() })
                        .await?,
                );
            }
            futures::future::try_join_all(deliveries).await
        };
        let read = async {
            while lags.len() < records {
                let times = consumer.poll(Duration::from_secs(1)).await?.into_iter().map(|record| record.timestamp_ms);
                lags.extend(times.filter(|sent_ms| *sent_ms >= started_ms).map(|sent_ms| now_ms() - sent_ms));
            }
            Ok(())
        };
        tokio::try_join!(write, read)?;
    }
    lags.sort_unstable();
    Ok(lags)
}

fn partitions(topic: &str, count: i32) -> impl Iterator<Item = TopicPartition> {
    (0..count).map(move |partition| TopicPartition { topic: topic.into(), partition })
}

fn gigabytes(records: u64) -> f64 {
    (records * RECORD_BYTES) as f64 / 1e9
}
