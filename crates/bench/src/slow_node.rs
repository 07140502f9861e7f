//! Makes the disk or the CPU of one of three nodes slow, and measures the time until its demotion and
//! the latency of acks.

use std::time::{Duration, Instant};

use raftsman_testkit::disk_faults::{DiskCall, DiskFault, DiskFiles};
use raftsman_testkit::{ClusterOptions, CpuStarvation, Tools, WAIT_TIMEOUT, try_wait_until};

use crate::meter::monotonic_ms;
use crate::processes::start_cluster;
use crate::report::{Result, figure};
use crate::steady::{SteadyProducer, TOPIC};

const PARTITIONS: i32 = 6;
const SLOW_NODE: i32 = 2;
const DELAY: Duration = Duration::from_millis(300);

pub fn run() -> Result {
    measure("each fsync takes 300 ms longer", true)?;
    measure("runs for 100 ms of every 400", false)
}

fn measure(fault: &str, is_disk: bool) -> Result {
    let mut cluster = start_cluster(ClusterOptions { has_faulty_disks: is_disk, ..ClusterOptions::new(3, &[]) });
    cluster.tools().create_topic(TOPIC, PARTITIONS as usize, 3);
    let healthy_node = Tools::at(cluster.access().at(cluster.nodes[0].client_address));
    let producer = SteadyProducer::start(&cluster, PARTITIONS)?;
    let started_ms = monotonic_ms();
    figure("healthy: median and p99", latencies(&producer, started_ms + 3000.0, started_ms + 8000.0)?, "");

    let (began, began_ms) = (Instant::now(), monotonic_ms());
    let starvation = (!is_disk).then(|| CpuStarvation::begin(cluster.node(SLOW_NODE), DELAY));
    if let Some(disk) = cluster.disk(SLOW_NODE) {
        disk.add_fault(DiskFault::Slow(DiskCall::Flush, DiskFiles::All, DELAY));
    }
    try_wait_until("the slow node to leave all ISRs", WAIT_TIMEOUT, || {
        healthy_node.describe(TOPIC).is_ok_and(|all| all.iter().all(|partition| !partition.isr.contains(&SLOW_NODE)))
    })?;
    figure(
        &format!("one node: {fault}; demoted after"),
        format!("{:.1} s", began.elapsed().as_secs_f64()),
        "about 3 s",
    );
    let later = latencies(&producer, began_ms + 10_000.0, began_ms + 25_000.0)?;
    figure("from 10 to 25 s after the fault: median and p99", later, "p99 100 ms");
    drop(starvation);
    producer.stop()
}

/// The median and the 99th percentile for the records that were sent between two times.
fn latencies(producer: &SteadyProducer, from_ms: f64, to_ms: f64) -> Result<String> {
    let mut latencies = Vec::new();
    loop {
        let ack = producer.next_ack(WAIT_TIMEOUT)?;
        if (from_ms..to_ms).contains(&ack.sent_ms) {
            latencies.push(ack.acked_ms - ack.sent_ms);
        }
        // Slower partitions get two more seconds to acknowledge their records.
        if ack.sent_ms > to_ms + 2000.0 {
            break;
        }
    }
    latencies.sort_by(f64::total_cmp);
    let percentile =
        |percent: usize| latencies.get(latencies.len() * percent / 100).ok_or("no record was acknowledged");
    Ok(format!("{:.1} ms, {:.1} ms", percentile(50)?, percentile(99)?))
}
