//! The parts in which a client writes and reads as fast as it can.

use raftsman_testkit::{Need, ProcessCluster};

use super::figures::{CPU_PER_MILLION, CPU_READING, CPU_WRITING, RATE};
use super::given_or;
use super::turn::Turn;
use crate::load::{BulkLoad, RECORD_BYTES};
use crate::meter::sync_and_count_disk_bytes;
use crate::report::Result;
use crate::setup::create_topic;

const TOPIC: &str = "measured";

pub fn large(turn: &mut Turn) -> Result {
    for nodes in given_or(&turn.options.replicas, &[1, 3]) {
        let (case, records) = match nodes {
            1 => ("one replica".to_owned(), 2_000_000),
            3 => ("three replicas".to_owned(), 1_000_000),
            _ => (format!("{nodes} replicas"), 1_000_000),
        };
        let records = turn.options.records.unwrap_or(records);
        let cluster = turn.start(nodes);
        let [written, read] = measure(turn, &cluster, records, |load| load.write_and_read())?;
        let part =
            BulkLoad { cluster: &cluster, access: &cluster.access(), topic: TOPIC, records: records.div_ceil(4) };
        let default_rate = (part.records * RECORD_BYTES) as f64 / 1e6 / part.read_with_defaults()?.seconds;
        let gigabytes = (records * RECORD_BYTES) as f64 / 1e9;
        let values = [
            (CPU_WRITING, written.cpu_seconds / gigabytes),
            (CPU_READING, read.cpu_seconds / gigabytes),
            ("writing (MB/s)", gigabytes * 1e3 / written.seconds),
            ("reading (MB/s)", gigabytes * 1e3 / read.seconds),
            ("reading with the default backoff (MB/s)", default_rate),
        ];
        turn.record(&case, &values);
    }
    Ok(())
}

/// The warm-up is the same load with all codecs.
pub fn json(turn: &mut Turn) -> Result {
    let records = turn.options.records.unwrap_or(2_000_000);
    let cluster = turn.start(1);
    create_topic(&cluster, TOPIC, given_or(&turn.options.partitions, &[12])[0], 1)?;
    let load = BulkLoad { cluster: &cluster, access: &cluster.access(), topic: TOPIC, records };
    let codecs = ["none", "lz4", "zstd"];
    if !turn.warm_up(true).is_zero() {
        codecs.iter().try_for_each(|codec| load.write_json_with_java(codec).map(drop))?;
    }
    for codec in codecs {
        sync_and_count_disk_bytes(cluster.nodes[0].directory())?;
        let cost = load.write_json_with_java(codec)?;
        turn.record(codec, &[(CPU_PER_MILLION, cost.cpu_seconds * 1e6 / records as f64)]);
    }
    Ok(())
}

pub fn single(turn: &mut Turn) -> Result {
    let records = turn.options.records.unwrap_or(300_000);
    let cost = measure(turn, &turn.start(1), records, |load| load.write_single_records())?;
    let values = [(CPU_PER_MILLION, cost.cpu_seconds * 1e6 / records as f64), (RATE, records as f64 / cost.seconds)];
    turn.record("100 bytes, acks=1", &values);
    Ok(())
}

/// Runs a load on a topic with a replica on every node. The warm-up is the same load once more,
/// because minutes at full speed would fill the disk.
fn measure<T>(turn: &Turn, cluster: &ProcessCluster, records: u64, run: impl Fn(&BulkLoad) -> Result<T>) -> Result<T> {
    Need::Python.provide()?;
    let on_new_topic = |topic: &str| {
        create_topic(cluster, topic, given_or(&turn.options.partitions, &[1])[0], cluster.nodes.len())?;
        // What was written before must not go to the disk during the load.
        sync_and_count_disk_bytes(cluster.nodes[0].directory())?;
        run(&BulkLoad { cluster, access: &cluster.access(), topic, records })
    };
    if !turn.warm_up(true).is_zero() {
        on_new_topic("warm-up")?;
    }
    on_new_topic(TOPIC)
}
