//! The parts in which librdkafka writes and reads as fast as it can.

use raftsman_testkit::{Need, ProcessCluster};

use super::figures::{CPU_PER_MILLION, CPU_READING, CPU_WRITING, RATE};
use super::given_or;
use super::turn::Turn;
use crate::load::{BulkLoad, RECORD_BYTES};
use crate::meter::sync_and_count_disk_bytes;
use crate::report::Result;
use crate::setup::create_topic;

pub fn large(turn: &mut Turn) -> Result {
    for (nodes, case, records) in [(1, "one replica", 2_000_000), (3, "three replicas", 1_000_000)] {
        let records = turn.options.records.unwrap_or(records);
        let [written, read] = measure(turn, &turn.start(nodes), records, |load| load.write_and_read())?;
        let gigabytes = (records * RECORD_BYTES) as f64 / 1e9;
        let values = [
            (CPU_WRITING, written.cpu_seconds / gigabytes),
            (CPU_READING, read.cpu_seconds / gigabytes),
            ("writing (MB/s)", gigabytes * 1e3 / written.seconds),
            ("reading (MB/s)", gigabytes * 1e3 / read.seconds),
        ];
        turn.record(case, &values);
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
    on_new_topic("measured")
}
