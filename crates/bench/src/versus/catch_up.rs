//! The everyday load's latency while gigabytes of another topic are read from the disk: by a
//! consumer, and by a broker that was killed before they were written.

use std::time::Instant;

use raftsman_testkit::Need;

use super::figures::{ACK_P50, ACK_P99, MAX_ACK, P99_FACTOR, STOLEN};
use super::fixed_rate::{Load, NODES, Period, TOPIC, create_everyday_topic};
use super::turn::Turn;
use crate::load::BulkLoad;
use crate::meter::sync_and_count_disk_bytes;
use crate::report::Result;
use crate::scratch::forget_segments;
use crate::setup::{create_topic, wait_until_in_sync};

const BACKLOG: &str = "backlog";
const BACKLOG_PARTITIONS: usize = 30;
const RETURNING_NODE: i32 = 3;

pub fn run(turn: &mut Turn) -> Result {
    Need::Python.provide()?;
    let records = turn.options.records.unwrap_or(2_000_000);
    let mut cluster = turn.start(NODES);
    let access = cluster.access();
    create_everyday_topic(turn, &cluster)?;
    create_topic(&cluster, BACKLOG, BACKLOG_PARTITIONS, NODES)?;
    let mut clients = Load::everyday(turn, &cluster).start()?;
    clients.write_for(turn.warm_up(true))?;
    let undisturbed = clients.write_for(turn.window())?;
    turn.record("undisturbed", &latencies(&undisturbed));
    let compared = |period: Period, began: Instant| {
        let factor = period.ack_p99_ms / undisturbed.ack_p99_ms;
        [&latencies(&period)[..], &[(P99_FACTOR, factor), ("takes (s)", began.elapsed().as_secs_f64())]].concat()
    };

    let backlog = BulkLoad { cluster: &cluster, access: &access, topic: BACKLOG, records };
    write_to_the_disk(&backlog)?;
    clients.write_for(turn.warm_up(false))?;
    let began = Instant::now();
    let period = clients.write_during(|| backlog.read_at_low_priority().map(drop))?;
    turn.record("a reader catches up", &compared(period, began));

    cluster.kill_and_wait_until_missed(RETURNING_NODE, BACKLOG);
    write_to_the_disk(&BulkLoad { cluster: &cluster, access: &access, topic: BACKLOG, records })?;
    // The clients find the new leaders here, so that the failover is not measured.
    clients.write_for(turn.warm_up(false))?;
    let began = Instant::now();
    let period = clients.write_during(|| {
        cluster.node(RETURNING_NODE).start();
        [BACKLOG, TOPIC].into_iter().try_for_each(|topic| wait_until_in_sync(&cluster, topic))
    })?;
    turn.record("a broker comes back", &compared(period, began));
    Ok(())
}

fn latencies(period: &Period) -> [(&'static str, f64); 4] {
    let &Period { ack_p50_ms, ack_p99_ms, ack_max_ms, stolen_percent, .. } = period;
    [(ACK_P50, ack_p50_ms), (ACK_P99, ack_p99_ms), (MAX_ACK, ack_max_ms), (STOLEN, stolen_percent)]
}

/// Writes the backlog, and removes its segments from the page cache.
fn write_to_the_disk(backlog: &BulkLoad) -> Result {
    backlog.write_large_batches()?;
    let nodes = &backlog.cluster.nodes;
    sync_and_count_disk_bytes(nodes[0].directory())?;
    for node in nodes {
        for partition in 0..BACKLOG_PARTITIONS {
            forget_segments(&node.data().join(format!("{BACKLOG}-{partition}")))?;
        }
    }
    Ok(())
}
