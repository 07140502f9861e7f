//! The CPU time of requests, relative to another binary. The clusters of both binaries run at the same time and serve
//! short blocks of requests in turns, so that a change in the host's load affects both alike.

use std::path::{Path, PathBuf};
use std::time::Duration;

use raftsman_testkit::counts::CountedCluster;
use raftsman_testkit::{ClusterOptions, raftsman_binary};

use crate::counts::CASES;
use crate::meter::{ThreadTimes, thread_sleeps};
use crate::processes::start_cluster;
use crate::queues::Queue;
use crate::report::{Result, figure, median, quartiles};

/// The number of blocks for each binary and kind of request.
const BLOCKS: i64 = 30;
/// How often a block fetches its batches. A single pass takes a few milliseconds, so heartbeats would distort it.
const FETCH_PASSES: u32 = 10;
/// How long a new cluster has work left from its start.
const SETTLING_TIME: Duration = Duration::from_secs(15);

/// Returns this build and the other one, and prints the heading for the rows of [`compare`].
pub fn programs(other: &Path) -> Result<[PathBuf; 2]> {
    let other = other.canonicalize().map_err(|error| format!("{}: {error}", other.display()))?;
    println!("  CPU of this build; its ratio to the other: median (quartiles) of {BLOCKS} pairs");
    Ok([raftsman_binary(), other])
}

pub fn run(other: &Path) -> Result {
    let programs = programs(other)?;
    compare_idle(&programs)?;
    for (partitions, records, requests) in CASES {
        compare_produce_and_fetch(&programs, partitions, records, requests / BLOCKS)?;
    }
    let queues = [Queue::start(&programs[0])?, Queue::start(&programs[1])?];
    compare("Default share group, a million records", |side, block| queues[side].drain(&format!("group-{block}")))
}

/// Both clusters are measured during the same seconds.
fn compare_idle(programs: &[PathBuf; 2]) -> Result {
    let clusters = programs
        .clone()
        .map(|program| start_cluster(ClusterOptions { program: Some(program), ..ClusterOptions::new(3, &[]) }));
    clusters.iter().for_each(|cluster| cluster.tools().create_topic("idle", 6, 3));
    let sample =
        |side: usize| -> Result<_> { Ok((ThreadTimes::of_nodes(&clusters[side])?, thread_sleeps(&clusters[side])?)) };
    std::thread::sleep(SETTLING_TIME);
    let mut seconds = Vec::new();
    for _ in 0..BLOCKS {
        let before = [sample(0)?, sample(1)?];
        std::thread::sleep(Duration::from_secs(1));
        let after = [sample(0)?, sample(1)?];
        seconds.push([0, 1].map(|side| {
            let cpu_ms = after[side].0.since(&before[side].0).as_secs_f64() * 1e3;
            [cpu_ms, after[side].1.saturating_sub(before[side].1) as f64]
        }));
    }
    for (kind, name) in ["An idle second of three nodes, ms", "Its thread sleeps"].into_iter().enumerate() {
        let own = median(seconds.iter().map(|[own, _]| own[kind]));
        let ratios = seconds.iter().map(|[own, other]| own[kind] / other[kind]).collect();
        figure(name, format!("{own:.1}; {}", quartiles(ratios)), "");
    }
    Ok(())
}

fn compare_produce_and_fetch(programs: &[PathBuf; 2], partitions: i32, records: i64, per_block: i64) -> Result {
    let clusters = programs.each_ref().map(|program| CountedCluster::without_counters(program));
    let topics = clusters.each_ref().map(|cluster| cluster.topic(partitions, records));
    let measure = |side: usize, block: i64, passes: u32, request: &dyn Fn(i64) -> bool| {
        let before = ThreadTimes::of_nodes(&clusters[side].cluster)?;
        if !(0..passes).flat_map(|_| block * per_block..(block + 1) * per_block).all(request) {
            return Err("a request failed".into());
        }
        Ok(ThreadTimes::of_nodes(&clusters[side].cluster)?.since(&before).div_f64(per_block as f64) / passes)
    };
    let case = format!("{partitions} × {records} KiB");
    compare(&format!("Produce, {case}"), |side, block| measure(side, block, 1, &|_| topics[side].produce()))?;
    compare(&format!("Fetch, {case}"), |side, block| {
        measure(side, block, FETCH_PASSES, &|batch| topics[side].fetch(batch))
    })
}

/// Prints one row. `measure` gets the side, which is 0 for this build and 1 for the other, and the number of the block.
pub fn compare(name: &str, measure: impl Fn(usize, i64) -> Result<Duration>) -> Result {
    let mut own_times = Vec::new();
    let mut ratios = Vec::new();
    for block in 0..BLOCKS {
        let mut times = [Duration::ZERO; 2];
        let order = if block % 2 == 0 { [0, 1] } else { [1, 0] };
        for side in order {
            times[side] = measure(side, block)?;
        }
        own_times.push(times[0]);
        ratios.push(times[0].div_duration_f64(times[1]));
    }
    own_times.sort_unstable();
    figure(name, format!("{:.2?}; {}", own_times[own_times.len() / 2], quartiles(ratios)), "");
    Ok(())
}
