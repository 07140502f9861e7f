//! What one request costs three nodes together. The client waits for each response, so every run does
//! the same work. Allocations and copies are medians; sleeps and CPU are means.

use std::time::Duration;

use raftsman_testkit::counts::CountedCluster;

use crate::meter::{ThreadTimes, thread_sleeps};
use crate::report::Result;

/// Partitions, records of 1 KiB per batch, and requests.
pub const CASES: [(i32, i64, i64); 4] = [(1, 1, 3_000), (10, 1, 2_000), (100, 1, 300), (1, 1_000, 500)];
const WARM_UP_REQUESTS: i64 = 100;

pub fn run() -> Result {
    let nodes = CountedCluster::start();
    println!("  {:<36} allocations  copies per byte  thread sleeps  CPU (µs)", "");
    let idle = |_| {
        std::thread::sleep(Duration::from_secs(1));
        true
    };
    nodes.count(3, idle);
    row(&nodes, "idle second", 5, usize::MAX, idle)?;
    for (partitions, records, rounds) in CASES {
        let (topic, case) = (nodes.topic(partitions, records), format!("{partitions} × {records} KiB"));
        nodes.count(WARM_UP_REQUESTS, |_| topic.produce());
        row(&nodes, &format!("Produce, {case}"), rounds, topic.payload_bytes, |_| topic.produce())?;
        row(&nodes, &format!("Fetch, {case}"), rounds, topic.payload_bytes, |batch| topic.fetch(batch))?;
    }
    Ok(())
}

fn row(nodes: &CountedCluster, name: &str, rounds: i64, bytes: usize, step: impl Fn(i64) -> bool) -> Result {
    let (sleeps_before, times_before) = (thread_sleeps(&nodes.cluster)?, ThreadTimes::of_nodes(&nodes.cluster)?);
    let counts = nodes.count(rounds, step).median;
    let cpu_us = ThreadTimes::of_nodes(&nodes.cluster)?.since(&times_before).as_secs_f64() * 1e6 / rounds as f64;
    let sleeps = thread_sleeps(&nodes.cluster)?.saturating_sub(sleeps_before) as f64 / rounds as f64;
    let (allocations, copies) = (counts.allocations, counts.copied_bytes as f64 / bytes as f64);
    println!("  {name:<36} {allocations:>11}  {copies:>15.1}  {sleeps:>13.1}  {cpu_us:>8.0}");
    Ok(())
}
