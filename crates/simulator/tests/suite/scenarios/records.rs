use std::time::Duration;

use raftsman_sim_env::{assert_replays, choose, for_each_seed, millis};

use crate::cluster::{Cluster, Layout, RECOVERY_LIMIT};
use crate::faults::Fault;
use crate::workloads::{Progress, Records};

async fn overlapping_faults(rounds: usize) {
    let (mut cluster, progress) = (Cluster::start(Layout::random(), &[]).await, Progress::default());
    let records = Records::start(&mut cluster, &progress, "orders", &[], millis(500..choose(&[3000, 30_000]))).await;
    progress.expect_within(Duration::from_secs(2)).await;
    cluster.inject_random_faults(&Fault::ALL, rounds).await;
    progress.expect_within(RECOVERY_LIMIT).await;
    records.finish(&cluster).await;
}

#[test]
fn overlapping_faults_lose_no_record() {
    for_each_seed(0..4, || overlapping_faults(6));
}

#[test]
fn a_seed_gives_the_same_trace_twice() {
    assert_replays(0..2, || overlapping_faults(3));
}
