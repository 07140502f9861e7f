//! The campaign of `cargo xtask chaos --kills N`: kills leaders under librdkafka's idempotent
//! producer with default settings. It measures how long records wait, and checks that none is in
//! the log twice. It is not one of the ordinary tests.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, target, wait_until_some};
use tokio::runtime::Runtime;

use crate::chaos::campaign::{number, words_of};
use crate::chaos::workload::{Rdkafka, TOPIC, Workload, WorkloadResult};

const PARTITIONS: i32 = 6;
/// After this number of kills the log is checked, and a new cluster with a new producer is started.
const KILLS_PER_CLUSTER: u64 = 10;
/// Waits that are longer than this are counted. On an idle machine there should be none.
const MAX_WAIT: Duration = Duration::from_millis(500);

/// The results of one cluster.
struct ClusterResult {
    /// The longest wait of any record for each kill.
    waits: Vec<Duration>,
    outcome: WorkloadResult,
}

#[test]
#[ignore = "run by cargo xtask chaos --kills N"]
fn kills() {
    let kills = number("RAFTSMAN_CHAOS_KILLS", KILLS_PER_CLUSTER);
    let clusters = number("RAFTSMAN_CHAOS_CLUSTERS", 1);
    let apart = Duration::from_millis(number("RAFTSMAN_CHAOS_APART", 5_000));
    let (started, runs) = (Instant::now(), kills.div_ceil(KILLS_PER_CLUSTER));
    let next = AtomicU64::new(1);
    let run_clusters = || {
        let mut found = Vec::new();
        loop {
            let run = next.fetch_add(1, Ordering::Relaxed);
            if run > runs {
                return found;
            }
            let result = catch_unwind(AssertUnwindSafe(|| kill_leaders(run, apart)));
            let result = result.unwrap_or_else(|panic| Err(words_of(&*panic)));
            println!("{run}/{runs} after {:.0?}: {}", started.elapsed(), line(&result));
            found.push(result);
        }
    };
    let found: Vec<Result<ClusterResult, String>> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..clusters).map(|_| scope.spawn(run_clusters)).collect();
        threads.into_iter().flat_map(|thread| thread.join().expect("its panics are caught")).collect()
    });
    let mut waits: Vec<Duration> = found.iter().flatten().flat_map(|run| run.waits.clone()).collect();
    waits.sort();
    let acked: usize = found.iter().flatten().map(|run| run.outcome.acked).sum();
    let duplicated: usize = found.iter().flatten().map(|run| run.outcome.verdict.duplicated.len()).sum();
    let late = waits.iter().filter(|wait| **wait > MAX_WAIT).count();
    let load = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
    println!(
        "{} kills, {acked} records acked, {duplicated} of them doubled; the longest wait for each kill: p50 {:.0?}, longest {:.0?}, \
         {late} over {MAX_WAIT:?}; load {}",
        waits.len(),
        waits.get(waits.len() / 2).copied().unwrap_or_default(),
        waits.last().copied().unwrap_or_default(),
        load.split(' ').next().unwrap_or_default()
    );
    let faults: Vec<String> = found.iter().filter_map(fault).collect();
    assert!(faults.is_empty(), "{} of {runs} clusters:\n{}", faults.len(), faults.join("\n"));
}

fn fault(result: &Result<ClusterResult, String>) -> Option<String> {
    result.as_ref().map_or_else(|error| Some(error.clone()), |run| run.outcome.failure())
}

fn line(result: &Result<ClusterResult, String>) -> String {
    let waits = result.as_ref().map(|run| run.waits.iter().map(Duration::as_millis).collect::<Vec<_>>());
    let outcome = fault(result).map_or_else(|| "well".to_owned(), |fault| format!("FAILED: {fault}"));
    format!("waits {:?} ms, {outcome}", waits.unwrap_or_default())
}

/// Starts a cluster and a producer, kills leaders one after the other, and then checks the log.
fn kill_leaders(number: u64, apart: Duration) -> Result<ClusterResult, String> {
    let runtime = Runtime::new().map_err(|error| error.to_string())?;
    let mut cluster = ProcessCluster::start(&ClusterOptions::default());
    cluster.tools().create_topic(TOPIC, PARTITIONS as usize, 3);
    // The producer's log of sequences and epochs is kept if a record is duplicated.
    let workload = Rdkafka::start(&cluster.access(), runtime.handle(), PARTITIONS, &["debug=eos,msg"])?;
    // The first records can wait half a second for the producer id. They must not count as waits
    // for a new leader.
    for _ in 0..2 {
        workload.waits().wait_for_every_lane(WAIT_TIMEOUT)?;
    }
    let mut waits = Vec::new();
    for _ in 0..KILLS_PER_CLUSTER {
        cluster.tools().wait_until_in_sync(TOPIC, 3);
        let victim = wait_until_some("leaders", WAIT_TIMEOUT, || most_frequent_leader(&cluster));
        let killed = Instant::now();
        cluster.node(victim).kill();
        workload.waits().wait_for_every_lane(WAIT_TIMEOUT)?;
        cluster.node(victim).start();
        sleep(apart.saturating_sub(killed.elapsed()));
        waits.push(workload.waits().longest_since(killed));
    }
    let outcome = Box::new(workload).finish()?;
    if outcome.failure().is_some() {
        let kept = keep(&cluster, number, &outcome.evidence).map_err(|error| error.to_string())?;
        println!("what the nodes printed and stored is kept in {}", kept.display());
    }
    Ok(ClusterResult { waits, outcome })
}

fn most_frequent_leader(cluster: &ProcessCluster) -> Option<i32> {
    let mut counts: BTreeMap<i32, usize> = BTreeMap::new();
    for partition in cluster.tools().describe(TOPIC).ok()? {
        *counts.entry(partition.leader?).or_default() += 1;
    }
    counts.into_iter().max_by_key(|(_, count)| *count).map(|(leader, _)| leader)
}

/// Keeps the nodes' output and logs, which show where a duplicated record is and in which batches.
fn keep(cluster: &ProcessCluster, number: u64, evidence: &str) -> std::io::Result<PathBuf> {
    let directory = target().join(format!("chaos/kills-{}-{number}", std::process::id()));
    std::fs::create_dir_all(&directory)?;
    std::fs::write(directory.join("report.txt"), evidence)?;
    for node in &cluster.nodes {
        Command::new("cp").arg("-r").arg(node.directory()).arg(directory.join(format!("node-{}", node.id))).status()?;
    }
    Ok(directory)
}
