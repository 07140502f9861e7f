//! Runs the whole Raft layer, including openraft and the gRPC handlers, under a seed.
//!
//! `cluster` starts controllers on the memory store, `faults` disturbs them, and `history` checks safety. The scenarios
//! here add the expected progress, in virtual time.

mod cluster;
mod faults;
mod history;

use std::fs::{self, File};
use std::ops::Range;
use std::time::Duration;

use raftsman_env::random::random;
use raftsman_env::time::sleep;
use raftsman_metadata::MetadataEntry;
use raftsman_net::overload::slowdown;
use raftsman_rpc::raft::Fitness;
use raftsman_sim_env::{assert_replays, choose, for_each_seed, millis, run, temporary_directory};
use tracing::Level;
use tracing::instrument::WithSubscriber;

use self::cluster::{Cluster, Disk};
use self::faults::Fault;
use crate::raft::node::Proposal;

const SEEDS: Range<u64> = 0..2;

async fn formed_cluster() -> Cluster {
    let mut cluster = Cluster::new(choose(&[3, 3, 5]));
    cluster.repair().await;
    cluster.expect_recovery().await;
    sleep(millis(500..1500)).await;
    cluster
}

async fn overlapping_faults() {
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
}

#[test]
#[ignore = "slow"]
fn overlapping_faults_lose_no_write() {
    for_each_seed(SEEDS, overlapping_faults);
}

#[test]
#[ignore = "slow"]
fn a_seed_replays_exactly() {
    assert_replays(2..3, overlapping_faults);
}

/// The control for the safety checks: no quorum can survive the rollback of all its disks.
#[test]
#[ignore = "slow"]
#[should_panic(expected = "lacks a committed write")]
fn a_lost_write_is_detected() {
    run(0, async || {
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
    for_each_seed(SEEDS, async || {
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
    for_each_seed(SEEDS, async || {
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
fn empty_voters_form_no_second_cluster_while_a_member_is_silent() {
    for_each_seed(SEEDS, async || {
        let mut cluster = formed_cluster().await;
        let member = cluster.choose_victim();
        let others = Vec::from_iter(cluster.ids().into_iter().filter(|id| *id != member));
        let disks = Vec::from_iter(others.iter().map(|id| {
            cluster.kill(*id);
            (*id, cluster.disks[id].copy())
        }));
        cluster.inject(choose(&[Fault::Kill, Fault::PowerCut, Fault::Pause, Fault::Isolation]), member);
        for id in &others {
            cluster.replace_disk(*id, Disk::empty());
            cluster.start(*id).await;
            sleep(millis(0..600)).await;
        }
        sleep(millis(5000..20_000)).await;
        for id in &others {
            assert!(cluster.running[id].node.state().members.is_empty(), "{}", cluster.describe());
        }
        disks.into_iter().for_each(|(id, disk)| cluster.replace_disk(id, disk));
        cluster.repair().await;
        cluster.expect_recovery().await;
    });
}

#[test]
#[ignore = "slow"]
fn starved_controllers_keep_their_leader() {
    // Without extended timeouts, a third of the seeds still keep their leader.
    for_each_seed(0..8, async || {
        let cluster = formed_cluster().await;
        let (term, leader) = cluster.leader().unwrap();
        let starving = Vec::from_iter(cluster.ids().into_iter().map(|id| cluster.starve(id)));
        sleep(millis(3000..4000)).await;
        // Timers that fall due just before a pause ends are hardly late, so a node can take longer to notice.
        let have_noticed = || cluster.running.values().all(|it| it.election.fitness() != Fitness::Healthy);
        cluster.expect("overloaded controllers", Duration::from_secs(10), have_noticed).await;
        starving.iter().for_each(|task| task.abort());
        for _ in 0..15 {
            // The brokers' heartbeats are late too.
            cluster.running[&leader].election.offer_leadership();
            for id in cluster.ids() {
                cluster.processes.iter().for_each(|(other, process)| process.set_paused(*other != id));
                sleep(millis(50..500)).await;
            }
        }
        cluster.processes.values().for_each(|process| process.set_paused(false));
        cluster.expect_recovery().await;
        assert_eq!(cluster.leader(), Some((term, leader)));
    });
}

#[test]
#[ignore = "slow"]
fn a_starved_leader_that_is_cut_off_resigns_as_soon_as_any_other() {
    for_each_seed(SEEDS, async || {
        let mut cluster = formed_cluster().await;
        let (_, leader) = cluster.leader().unwrap();
        let starving = cluster.starve(leader);
        sleep(millis(3000..4000)).await;
        starving.abort();
        cluster.processes[&leader].set_paused(false);
        assert!(cluster.processes[&leader].spawn(async { slowdown() }).await.unwrap() > 5);
        assert_eq!(cluster.leader().map(|(_, id)| id), Some(leader));
        cluster.inject(Fault::Isolation, leader);
        sleep(Duration::from_millis(1100)).await;
        assert_eq!(cluster.running[&leader].node.state().leads_in_term, None);
    });
}

#[test]
fn a_proposal_during_a_shutdown_logs_no_warning() {
    run(0, async || {
        let mut cluster = Cluster::new(1);
        cluster.repair().await;
        cluster.expect_recovery().await;
        let log = temporary_directory().join("log");
        let warnings = tracing_subscriber::fmt().with_max_level(Level::WARN).with_writer(File::create(&log).unwrap());
        let node = cluster.running[&1].node.clone();
        let proposing = cluster.processes[&1].spawn(async move {
            let entry = MetadataEntry { base_version: node.feed.image().version, records: Vec::new() };
            node.stop().await;
            node.propose(&entry).with_subscriber(warnings.finish()).await
        });
        assert_eq!(proposing.await.unwrap(), Proposal::Unknown);
        // openraft logs an error here, but a node hides openraft's logs by default.
        let logged = fs::read_to_string(log).unwrap();
        assert!(!logged.contains("raftsman_controller"), "{logged}");
    });
}
