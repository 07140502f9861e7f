//! Runs the whole Raft layer, including openraft and the gRPC handlers, under a seed.
//!
//! `executor`, `network` and `substitutes` replace `env`. `cluster` starts controllers on the memory store, `faults`
//! disturbs them, and `history` checks safety. The scenarios here add the expected progress, in virtual time.
//!
//! `RAFT_SEEDS=100..200` chooses other seeds. `RAFT_SEEDS=117` replays one, and prints the nodes' logs.

mod cluster;
mod executor;
mod faults;
mod history;
mod network;
pub(super) mod substitutes;

use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use rand::RngExt;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::Writer;

use self::cluster::{Cluster, Disk};
use self::faults::Fault;
use super::env::{random, rng, sleep, uptime};

const DEFAULT_SEEDS: &str = "0..2";

fn millis(range: Range<u64>) -> Duration {
    Duration::from_millis(rng().random_range(range))
}

fn choose<T: Copy>(all: &[T]) -> T {
    all[rng().random_range(..all.len())]
}

fn print_logs() -> tracing::subscriber::DefaultGuard {
    let prefix: fn(&mut Writer<'_>) -> std::fmt::Result =
        |out| executor::with(|it| write!(out, "{:.3} node {}", it.now.as_secs_f64(), it.current));
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| "raftsman_controller=info".into());
    let logs = tracing_subscriber::fmt().with_env_filter(filter).with_timer(prefix).with_target(false).with_ansi(false);
    tracing::subscriber::set_default(logs.with_test_writer().finish())
}

fn for_each_seed<F: Future<Output: Send> + Send + 'static>(scenario: impl Fn() -> F) {
    let seeds = std::env::var("RAFT_SEEDS").unwrap_or_else(|_| DEFAULT_SEEDS.to_owned());
    let number = |text: &str| text.trim().parse::<u64>().expect("RAFT_SEEDS is a number, or a range such as 0..100");
    let (seeds, _logs) = match seeds.split_once("..") {
        Some((first, end)) => (number(first)..number(end), None),
        None => (number(&seeds)..number(&seeds) + 1, Some(print_logs())),
    };
    assert!(!seeds.is_empty(), "RAFT_SEEDS is an empty range");
    let fails = |seed: &u64| catch_unwind(AssertUnwindSafe(|| executor::run(*seed, scenario()))).is_err();
    let failed = Vec::from_iter(seeds.filter(fails));
    assert!(failed.is_empty(), "seeds {failed:?} have failed: replay one with RAFT_SEEDS={}", failed[0]);
}

async fn formed_cluster() -> Cluster {
    let mut cluster = Cluster::new(choose(&[3, 3, 5]));
    cluster.repair().await;
    cluster.expect_recovery().await;
    sleep(millis(500..1500)).await;
    cluster
}

/// Returns the final state and time, which depend on every step before.
async fn overlapping_faults() -> (String, Duration) {
    let mut cluster = Cluster::new(choose(&[3, 3, 5]));
    for _ in 0..8 {
        cluster.repair().await;
        if random() {
            cluster.expect_recovery().await;
        }
        for _ in 0..choose(&[2, 3, 4]) {
            cluster.inject(choose(&Fault::ALL), cluster.choose_victim());
            sleep(millis(0..choose(&[50, 1000, 3000]))).await;
        }
        if choose(&[true, false, false]) {
            cluster.ids().into_iter().for_each(|id| cluster.inject(Fault::PowerCut, id));
        }
    }
    cluster.repair().await;
    cluster.expect_recovery().await;
    (cluster.describe(), uptime())
}

#[test]
#[ignore = "slow"]
fn overlapping_faults_lose_no_write() {
    for_each_seed(overlapping_faults);
}

#[test]
#[ignore = "slow"]
fn a_seed_replays_exactly() {
    let [first, other, again] = [1, 2, 1].map(|seed| executor::run(seed, overlapping_faults()));
    assert_eq!(first, again);
    assert_ne!(first, other);
}

/// The control for the safety checks: no quorum can survive the rollback of all its disks.
#[test]
#[ignore = "slow"]
#[should_panic(expected = "lacks a committed write")]
fn a_lost_write_is_detected() {
    executor::run(0, async {
        let mut cluster = formed_cluster().await;
        let copies = Vec::from_iter(cluster.disks.iter().map(|(id, disk)| (*id, disk.copy())));
        cluster.expect_recovery().await;
        copies.into_iter().for_each(|(id, disk)| cluster.replace_disk(id, disk));
        cluster.repair().await;
        cluster.expect_recovery().await;
    });
}

#[test]
#[ignore = "slow"]
fn writes_continue_during_each_single_fault() {
    for_each_seed(async || {
        for fault in Fault::ALL {
            let mut cluster = formed_cluster().await;
            let victim = cluster.choose_victim();
            cluster.inject(fault, victim);
            let limit = Duration::from_millis(match fault {
                // An election by timeout takes longer.
                Fault::Kill | Fault::Handover => 450,
                Fault::SlowDisks | Fault::SlowNetwork => 10_000,
                _ => 3000,
            });
            cluster.expect_write(limit).await;
            sleep(millis(1500..2500)).await;
            cluster.expect_write(limit).await;
            if matches!(fault, Fault::Isolation | Fault::InboundCut | Fault::StalledDisk) {
                assert_eq!(
                    cluster.running[&victim].node.state().leader,
                    None,
                    "{fault:?}: brokers must look elsewhere"
                );
            }
            cluster.repair().await;
            cluster.expect_recovery().await;
        }
    });
}

#[test]
#[ignore = "slow"]
fn a_voter_with_an_empty_or_outdated_disk_rejoins() {
    for_each_seed(async || {
        let mut cluster = formed_cluster().await;
        for _ in 0..3 {
            let victim = cluster.choose_victim();
            let disk = if random() { Disk::empty() } else { cluster.disks[&victim].copy() };
            sleep(millis(1000..5000)).await;
            cluster.replace_disk(victim, disk);
            sleep(millis(0..choose(&[10, 2000]))).await;
            cluster.repair().await;
            cluster.inject(choose(&Fault::ALL), cluster.choose_victim());
            sleep(millis(0..2000)).await;
            cluster.repair().await;
            cluster.expect_recovery().await;
        }
    });
}

#[test]
#[ignore = "slow"]
fn starved_controllers_keep_their_leader() {
    for_each_seed(async || {
        let cluster = formed_cluster().await;
        let (term, leader) = cluster.leader().unwrap();
        executor::with(|it| it.starved.extend(cluster.ids()));
        sleep(millis(300..400)).await;
        for _ in 0..15 {
            // The brokers' heartbeats are late too.
            cluster.running[&leader].election.offer_leadership();
            for id in cluster.ids() {
                executor::with(|it| it.paused = cluster.ids().into_iter().filter(|other| *other != id).collect());
                sleep(millis(50..500)).await;
            }
        }
        executor::with(|it| it.paused.clear());
        cluster.expect_recovery().await;
        assert_eq!(cluster.leader(), Some((term, leader)));
    });
}

#[test]
#[ignore = "slow"]
fn a_starved_leader_that_is_cut_off_resigns_as_soon_as_any_other() {
    for_each_seed(async || {
        let mut cluster = formed_cluster().await;
        let (_, leader) = cluster.leader().unwrap();
        executor::with(|it| it.starved.insert(leader));
        sleep(millis(500..2000)).await;
        cluster.inject(Fault::Isolation, leader);
        sleep(Duration::from_millis(1100)).await;
        assert_eq!(cluster.running[&leader].node.state().leads_in_term, None);
    });
}
