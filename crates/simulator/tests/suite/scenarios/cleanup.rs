//! Compaction, retention and DeleteRecords on the brokers' own disks.

use raftsman_env::random::random_range;
use raftsman_env::time::sleep;
use raftsman_log::fs::FileSystem;
use raftsman_log::sim::MemoryFs;
use raftsman_sim_env::{choose, for_each_seed, millis, one_in};
use raftsman_types::LeaderEpoch;

use crate::cluster::replicas::{segment_files, segments};
use crate::cluster::{Cluster, Layout};
use crate::faults::Fault;
use crate::workloads::StoredLog;

const NODE: [(&str, &str); 5] = [
    // Compaction stops at the checkpointed recovery point.
    ("replica.high.watermark.checkpoint.interval.ms", "500"),
    ("log.cleaner.backoff.ms", "300"),
    ("log.retention.check.interval.ms", "300"),
    ("log.segment.delete.delay.ms", "100"),
    ("transaction.state.log.num.partitions", "2"),
];

const CHANGELOG: [(&str, &str); 4] = [
    ("cleanup.policy", "compact"),
    ("segment.ms", "500"),
    ("min.cleanable.dirty.ratio", "0.01"),
    ("delete.retention.ms", "1000"),
];

async fn start(layout: Layout, topic: &[(&str, &str)]) -> (Cluster, StoredLog) {
    let mut cluster = Cluster::start(layout, &NODE).await;
    let log = StoredLog::start(&mut cluster, "state", topic).await;
    (cluster, log)
}

/// Each replica cleans its own log, so each one is read.
async fn verify_replicas(cluster: &Cluster, mut log: StoredLog) {
    log.expect_commits().await;
    log.stop().await;
    for id in cluster.brokers() {
        cluster.move_leaders(&log.partitions(), id).await;
        assert!(log.verify(cluster).await > 0, "node {id} has removed no record");
    }
}

#[test]
#[ignore = "slow"]
fn retention_and_delete_records_remove_only_what_is_due() {
    for_each_seed(0..1, || async {
        let (mut cluster, mut log) = start(Layout::THREE, &[("segment.ms", "500"), ("retention.ms", "8000")]).await;
        log.keep_deleting(&mut cluster);
        // A clock that jumps may expire records before the other nodes outvote it.
        let faults = Vec::from_iter(Fault::ALL.into_iter().filter(|fault| *fault != Fault::ClockJump));
        sleep(millis(3000..5000)).await;
        cluster.inject_random_faults(&faults, 4).await;
        verify_replicas(&cluster, log).await;
    });
}

/// Sets all wall clocks. With `has_failover`, the active controller stops before it can notice that.
async fn set_clocks(cluster: &mut Cluster, offset_ms: i64, has_failover: bool) {
    let (active, _) = cluster.image().controller.unwrap();
    if has_failover {
        cluster.node(active.0).kill();
    }
    for id in cluster.ids() {
        cluster.node(id).process().into_iter().for_each(|process| process.set_wall_clock_offset(offset_ms));
        if !has_failover {
            sleep(millis(0..choose(&[10, 2000]))).await;
        }
    }
    if has_failover {
        sleep(millis(0..choose(&[10, 4000]))).await;
        cluster.node(active.0).start();
        cluster.node(active.0).process().unwrap().set_wall_clock_offset(offset_ms);
        cluster.expect_recovery().await;
    }
    sleep(millis(3000..5000)).await;
}

#[test]
#[ignore = "slow"]
fn clocks_that_leap_ahead_expire_nothing_and_retention_resumes_when_they_return() {
    for_each_seed(0..1, || async {
        let (mut cluster, log) = start(Layout::random(), &[("segment.ms", "500"), ("retention.ms", "20000")]).await;
        sleep(millis(3000..5000)).await;
        let leap_ms = random_range(600_000..3_000_000_000);
        // The active controller fails at one of the two leaps, and may fail when the clocks return.
        let fails_first = one_in(2);
        for has_failover in [fails_first, !fails_first] {
            set_clocks(&mut cluster, leap_ms, has_failover).await;
            log.check_starts(&cluster).await;
            set_clocks(&mut cluster, 0, one_in(3)).await;
        }
        sleep(millis(20_000..21_000)).await;
        verify_replicas(&cluster, log).await;
    });
}

#[test]
#[ignore = "slow"]
fn compaction_keeps_the_last_value_of_each_key() {
    for_each_seed(0..1, || async {
        let (mut cluster, log) = start(Layout::THREE, &CHANGELOG).await;
        sleep(millis(6000..8000)).await;
        cluster.inject_random_faults(&Fault::ALL, 3).await;
        sleep(millis(3000..4000)).await;
        verify_replicas(&cluster, log).await;
    });
}

/// Followers and consumers take an earlier end of a leader epoch for a truncation.
#[test]
#[ignore = "slow"]
fn a_new_copy_of_a_compacted_log_has_the_same_leader_epochs() {
    for_each_seed(0..1, || async {
        let (mut cluster, log) = start(Layout::Dedicated { brokers: 3 }, &CHANGELOG).await;
        let (partitions, admin) = (log.partitions(), cluster.admin());
        for id in [1, 2, 3, 1, 2] {
            sleep(millis(500..1000)).await;
            cluster.move_leaders(&partitions, id).await;
        }
        let epoch_ends = async || {
            let mut ends = Vec::new();
            for (at, epoch) in partitions.iter().flat_map(|at| (0..4).map(move |epoch| (at, LeaderEpoch(epoch)))) {
                ends.push(admin.epoch_end(at, epoch).await.unwrap().map(|(_, end)| end));
            }
            ends
        };
        let before = epoch_ends().await;
        sleep(millis(5000..6000)).await;
        let replaced = choose(&cluster.brokers());
        cluster.node(replaced).kill();
        cluster.node(replaced).disk.files = MemoryFs::new();
        cluster.expect_recovery().await;
        cluster.move_leaders(&partitions, replaced).await;
        assert_eq!(epoch_ends().await, before);
        verify_replicas(&cluster, log).await;
    });
}

#[test]
#[ignore = "slow"]
fn missing_segments_are_repaired_and_move_no_log_start() {
    for_each_seed(0..1, || async {
        // Compaction would merge the old segments into one.
        let (mut cluster, log) =
            start(Layout::THREE, &[&CHANGELOG[..], &[("internal.segment.bytes", "2000")]].concat()).await;
        sleep(millis(4000..6000)).await;
        let id = choose(&cluster.brokers());
        cluster.node(id).stop().await;
        let files = &cluster.node(id).disk.files;
        for at in log.partitions() {
            let segments = segments(files, &at);
            // Partition 0 loses its oldest segment, and the other one any but the active one.
            let lost = segments[if at.partition == 0 { 0 } else { random_range(..segments.len() - 1) }];
            for (_, path) in segment_files(files, &at).iter().filter(|(base, _)| *base == lost) {
                files.remove_file(path).unwrap();
            }
        }
        cluster.expect_recovery().await;
        verify_replicas(&cluster, log).await;
    });
}
