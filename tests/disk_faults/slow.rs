use std::time::Duration;

use raftsman_testkit::disk_faults::{DiskCall, DiskFault, DiskFiles};
use raftsman_testkit::{WAIT_TIMEOUT, wait_until};

use super::loaded_cluster::{LoadedCluster, TOPIC};

#[test]
fn a_node_with_a_slightly_slow_disk_stays_in_sync_and_leads() {
    let loaded = LoadedCluster::start(|_| {});
    // The preferred leader of partition 0.
    let leader = 1;
    let delay = Duration::from_millis(50);
    loaded.disk(leader).add_fault(DiskFault::Slow(DiskCall::Flush, DiskFiles::All, delay));
    loaded.wait_for_acks();
    assert!(loaded.disk(leader).hits() > 0);
    // The slow node must not be treated as a failed one.
    loaded.tools.wait_until_in_sync(TOPIC, 3);
    wait_until("the slow node to lead", WAIT_TIMEOUT, || loaded.tools.leader(TOPIC, 0) == leader);
    loaded.disk(leader).repair();
    loaded.wait_for_acks();
    println!("a slow disk: a partition waited for {:?} at the most", loaded.finish());
}
