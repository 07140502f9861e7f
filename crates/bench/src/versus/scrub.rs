//! The CPU time that scrubbing adds to the everyday load. The scrubber runs without a break at its
//! default limit, as it does only in a log directory of about 2 TB or more.

use std::fs;

use raftsman_testkit::{Need, ProcessCluster, ProcessNode};

use super::figures::{ACK_P99, SCRUB_CPU};
use super::fixed_rate::{Load, NODES, create_everyday_topic};
use super::turn::Turn;
use crate::load::BulkLoad;
use crate::meter::{Meter, sync_and_count_disk_bytes};
use crate::report::Result;
use crate::setup::create_topic;

const BACKLOG: &str = "backlog";

pub fn run(turn: &mut Turn) -> Result {
    if turn.system.label.starts_with("kafka") {
        println!("  Kafka does not scrub");
        return Ok(());
    }
    Need::Python.provide()?;
    let cluster = turn.start(NODES);
    set_interval(&cluster, -1)?;
    create_everyday_topic(turn, &cluster)?;
    create_topic(&cluster, BACKLOG, 1, NODES)?;
    let (access, records) = (cluster.access(), turn.options.records.unwrap_or(200_000));
    BulkLoad { cluster: &cluster, access: &access, topic: BACKLOG, records }.write_large_batches()?;
    let mut clients = Load::everyday(turn, &cluster).start()?;
    clients.write_for(turn.warm_up(true))?;
    sync_and_count_disk_bytes(cluster.nodes[0].directory())?;
    for (case, interval_ms) in [("without scrubbing", -1), ("while scrubbing", 1000)] {
        set_interval(&cluster, interval_ms)?;
        let (meter, before) = (Meter::of_nodes(&cluster), scrubber_usage(&cluster)?);
        let period = clients.write_for(turn.window())?;
        let (cost, after) = (meter.read(), scrubber_usage(&cluster)?);
        let (scrubber_seconds, disk_bytes) = ((after.0 - before.0) / 1e9, after.1 - before.1);
        let figures = [
            ("brokers' CPU (% of a core)", cost.percent_of_a_core()),
            (SCRUB_CPU, 100.0 * scrubber_seconds / (cost.cpu_seconds - scrubber_seconds)),
            ("read from a node's disk (MB/s)", disk_bytes / 1e6 / cost.seconds / NODES as f64),
            (ACK_P99, period.ack_p99_ms),
        ];
        turn.record(case, &figures);
    }
    Ok(())
}

fn set_interval(cluster: &ProcessCluster, ms: i64) -> Result {
    let setting = format!("log.scrub.interval.ms={ms}");
    let arguments = ["--alter", "--entity-type", "brokers", "--entity-default", "--add-config", &setting];
    Ok(cluster.tools().run("kafka-configs", &arguments).map(drop)?)
}

/// The nanoseconds of CPU time of all scrubber threads, and the bytes that they have read from disks.
fn scrubber_usage(cluster: &ProcessCluster) -> Result<(f64, f64)> {
    let mut usage = (0.0, 0.0);
    for process_id in cluster.nodes.iter().filter_map(ProcessNode::process_id) {
        for thread in fs::read_dir(format!("/proc/{process_id}/task"))? {
            let path = thread?.path();
            if fs::read_to_string(path.join("comm")).is_ok_and(|name| name.trim() == "log-scrubber") {
                let [stat, io] = ["schedstat", "io"].map(|name| fs::read_to_string(path.join(name)));
                usage.0 += stat?.split(' ').next().unwrap_or_default().parse::<f64>()?;
                usage.1 += io?
                    .lines()
                    .find_map(|line| line.strip_prefix("read_bytes: "))
                    .unwrap_or_default()
                    .parse::<f64>()?;
            }
        }
    }
    Ok(usage)
}
