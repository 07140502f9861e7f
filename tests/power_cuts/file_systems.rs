//! Repeats the cluster's and the single node's tests on file systems other than ext4.

use raftsman_testkit::power::DiskFormat;
use raftsman_testkit::{Need, require};

use super::{single_node, trials};

#[test]
#[ignore = "long: many power cuts, and needs root"]
fn xfs_loses_nothing() {
    require(&[Need::Root, Need::Xfs]);
    run_all(DiskFormat::Xfs);
}

#[test]
#[ignore = "long: many power cuts, and needs root"]
fn btrfs_loses_nothing() {
    require(&[Need::Root, Need::Btrfs]);
    run_all(DiskFormat::Btrfs);
}

fn run_all(format: DiskFormat) {
    single_node::fail_metadata_sync(format);
    single_node::fail_record_syncs(format);
    single_node::cut_after_acks(format);
    trials::cut_all_nodes(format, 10);
}
