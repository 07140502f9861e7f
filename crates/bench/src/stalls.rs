//! The gaps between acks under steady load without any faults. During a long gap, the threads that
//! wait for the disk are printed.

use std::fs;
use std::time::{Duration, Instant};

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT};

use crate::meter::monotonic_ms;
use crate::processes::start_cluster;
use crate::report::{Result, figure, spread};
use crate::steady::{SteadyProducer, TOPIC};

const PARTITIONS: i32 = 6;
const LENGTH: Duration = Duration::from_secs(60);
const LONG_GAP: Duration = Duration::from_millis(300);

pub fn run() -> Result {
    let cluster = start_cluster(ClusterOptions::new(3, &[]));
    cluster.tools().create_topic(TOPIC, PARTITIONS as usize, 3);
    let producer = SteadyProducer::start(&cluster, PARTITIONS)?;
    let (begun, mut last, mut gaps) = (Instant::now(), monotonic_ms(), Vec::new());
    while begun.elapsed() < LENGTH {
        let ack = producer.next_ack(LONG_GAP).or_else(|_| {
            let threads = waiting_for_the_disk(&cluster).join(", ");
            println!("  no ack for {LONG_GAP:?}; threads that wait for the disk: {threads}");
            producer.next_ack(WAIT_TIMEOUT)
        })?;
        gaps.push((ack.acked_ms - last).max(0.0));
        last = ack.acked_ms;
    }
    producer.stop()?;
    figure("steady load, 60 s: from one ack to the next", spread(gaps, "ms"), "max 300 ms");
    Ok(())
}

/// The nodes' threads that wait for a disk, each with the kernel function in which it waits.
fn waiting_for_the_disk(cluster: &ProcessCluster) -> Vec<String> {
    let mut waiting = Vec::new();
    for node in &cluster.nodes {
        let threads = node.process_id().and_then(|id| fs::read_dir(format!("/proc/{id}/task")).ok());
        for thread in threads.into_iter().flatten().flatten().map(|thread| thread.path()) {
            let read = |file: &str| fs::read_to_string(thread.join(file)).unwrap_or_default();
            // The state follows the name in parentheses.
            if read("stat").rsplit(") ").next().is_some_and(|rest| rest.starts_with('D')) {
                waiting.push(format!("node {} {} in {}", node.id, read("comm").trim(), read("wchan")));
            }
        }
    }
    if waiting.is_empty() { vec!["none".to_owned()] } else { waiting }
}
