use raftsman_sim_env::for_each_seed;

use crate::cluster::{Cluster, Layout};
use crate::faults::Fault;

/// Each node creates its directory together with the parents. A dedicated controller never syncs its whole volume.
#[test]
#[ignore = "slow"]
fn new_directories_survive_a_power_cut() {
    for_each_seed(0..1, async || {
        let mut cluster = Cluster::start(Layout::Dedicated { brokers: 3 }, &[]).await;
        cluster.ids().into_iter().for_each(|id| cluster.inject(Fault::PowerCut, id));
        cluster.repair().await;
        cluster.expect_recovery().await;
    });
}
