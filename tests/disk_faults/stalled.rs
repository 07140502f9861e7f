use raftsman_client::PartitionMetadata;
use raftsman_testkit::disk_faults::{DiskCall, DiskFault, DiskFiles};
use raftsman_testkit::{WAIT_TIMEOUT, wait_until, wait_until_some};

use super::loaded_cluster::{LoadedCluster, TOPIC};

#[test]
fn a_leader_whose_flushes_stall_is_relieved_and_comes_back() {
    let loaded = LoadedCluster::start(|_| {});
    let leader = loaded.tools.leader(TOPIC, 0);
    loaded.disk(leader).add_fault(DiskFault::Stalled(DiskCall::Flush, DiskFiles::Logs));
    loaded.wait_until_relieved(leader);
    loaded.wait_for_acks();
    assert!(loaded.disk(leader).hits() > 0);

    loaded.disk(leader).repair();
    println!("a stalled leader: a partition waited for {:?} at the most", loaded.finish());
}

/// A client's stalled write blocks one of the threads that serve clients, and another thread must
/// take its place.
#[test]
fn a_leader_whose_writes_stall_is_relieved_and_its_other_clients_are_served() {
    let mut loaded = LoadedCluster::start(|_| {});
    let leader = loaded.tools.leader(TOPIC, 0);
    loaded.disk(leader).add_fault(DiskFault::Stalled(DiskCall::Write, DiskFiles::Logs));
    loaded.wait_until_relieved(leader);
    loaded.wait_for_acks();
    assert!(loaded.disk(leader).hits() > 0);
    loaded.wait_until_served(leader);

    loaded.disk(leader).repair();
    println!("stalled writes: a partition waited for {:?} at the most", loaded.finish());
}

#[test]
fn a_stalled_disk_of_the_active_controller_does_not_block_the_cluster() {
    let loaded = LoadedCluster::start(|_| {});
    let controller = active_controller(&loaded);
    loaded.disk(controller).add_fault(DiskFault::Stalled(DiskCall::Flush, DiskFiles::All));
    loaded.wait_until_relieved(controller);
    loaded.wait_for_acks();
    let took = loaded.create_topic("made-meanwhile");
    wait_for_another_controller(&loaded, controller);

    loaded.disk(controller).repair();
    println!("a stalled node: a topic took {took:?}; a partition waited for {:?} at the most", loaded.finish());
}

#[test]
fn a_stalled_metadata_log_of_the_active_controller_does_not_block_the_quorum() {
    let loaded = LoadedCluster::start(|_| {});
    let controller = active_controller(&loaded);
    loaded.disk(controller).add_fault(DiskFault::Stalled(DiskCall::Flush, DiskFiles::Metadata));
    let took = loaded.create_topic("made-meanwhile");
    loaded.wait_for_acks();
    wait_for_another_controller(&loaded, controller);

    loaded.disk(controller).repair();
    loaded.create_topic("made-afterwards");
    println!("a stalled controller: a topic took {took:?}; a partition waited for {:?} at the most", loaded.finish());
}

#[test]
fn a_hung_flush_on_one_of_two_disks_fails_only_its_directory() {
    hang_one_of_two_disks(DiskCall::Flush, "flushed", true);
}

/// With `written`, the threads that all directories share write to the segments themselves.
#[test]
fn a_hung_write_on_one_of_two_disks_takes_its_directory_offline_until_it_returns() {
    hang_one_of_two_disks(DiskCall::Write, "written", false);
}

fn hang_one_of_two_disks(call: DiskCall, durability: &str, restarts: bool) {
    let mut loaded = LoadedCluster::start(|cluster| {
        cluster.nodes.iter_mut().for_each(|node| node.set("log.durability", durability));
        let node = cluster.node(1);
        let [good, hung] = ["good", "hung"].map(|name| node.directory().join(name).display().to_string());
        node.set("log.dirs", &format!("{good},{hung}"));
    });
    let good = loaded.cluster.node(1).directory().join("good");
    let is_on_good_disk = |partition: i32| good.join(format!("{TOPIC}-{partition}")).exists();
    assert!((0..3).any(is_on_good_disk) && !(0..3).all(is_on_good_disk));
    loaded.disk(1).add_fault(DiskFault::Stalled(call, DiskFiles::Under("hung")));
    loaded.cluster.node(1).wait_for_line(&["the log directory is offline", "its disk hangs", "hung"]);
    let is_as_expected = |p: &PartitionMetadata| p.isr.contains(&1) == is_on_good_disk(p.index);
    loaded.tools.wait_for_partitions("the replicas on the good disk to be in sync", TOPIC, is_as_expected);
    loaded.wait_for_acks();
    loaded.create_topic("made-meanwhile");
    loaded.tools.wait_until_in_sync("made-meanwhile", 3);

    if restarts {
        assert!(loaded.cluster.node(1).stop(WAIT_TIMEOUT).is_some(), "a shutdown does not wait for the hung disk");
        loaded.disk(1).repair();
        loaded.cluster.node(1).start();
    } else {
        loaded.disk(1).repair();
        loaded.cluster.node(1).wait_for_line(&["the log directory is online again"]);
    }
    println!("a hung disk: a partition waited for {:?} at the most", loaded.finish());
}

/// Waits until the node that is asked knows another active controller than `before`.
fn wait_for_another_controller(loaded: &LoadedCluster, before: i32) {
    wait_until("another active controller", WAIT_TIMEOUT, || {
        loaded.tools.active_controller().is_ok_and(|active| active != before)
    });
}

fn active_controller(loaded: &LoadedCluster) -> i32 {
    wait_until_some("an active controller", WAIT_TIMEOUT, || loaded.tools.active_controller().ok())
}
