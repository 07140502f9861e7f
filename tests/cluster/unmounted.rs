//! Nodes whose disk is listed in `/etc/fstab`. Each start has its own mount namespace.

use std::fs;
use std::path::{Path, PathBuf};

use raftsman_testkit::{ClusterOptions, Need, ProcessCluster, ProcessNode, WAIT_TIMEOUT, require};

use crate::cluster::bad_start::last_line;

struct ListedDisk {
    fstab: PathBuf,
    content: PathBuf,
    point: PathBuf,
}

impl ListedDisk {
    fn of(node: &ProcessNode) -> ListedDisk {
        require(&[Need::Root]);
        let [fstab, content, point] = ["fstab", "disk", "point"].map(|name| node.directory().join(name));
        for directory in [&content, &point] {
            fs::create_dir_all(directory).expect("a directory can be created");
        }
        fs::write(&fstab, format!("/dev/sdb1 {} ext4 nofail 0 2\n", point.display())).expect("a file can be written");
        ListedDisk { fstab, content, point }
    }

    /// Applies to the node's next starts.
    fn set_mounted(&self, node: &mut ProcessNode, is_mounted: bool) {
        let bind = |from: &Path, to: &Path| format!("mount --bind '{}' '{}'\n", from.display(), to.display());
        let disk = if is_mounted { bind(&self.content, &self.point) } else { String::new() };
        let script = format!("{}{disk}exec \"$@\"", bind(&self.fstab, Path::new("/etc/fstab")));
        node.launch_through(&["unshare", "--mount", "sh", "-ec", &script, "sh"]);
    }

    fn assert_mount_point_is_empty(&self) {
        assert_eq!(fs::read_dir(&self.point).expect("the mount point exists").count(), 0);
    }
}

#[test]
#[ignore = "needs root"]
fn a_node_does_not_start_without_its_only_disk() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    let node = cluster.node(1);
    let disk = ListedDisk::of(node);
    node.set("log.dirs", &disk.point.join("data").display().to_string());
    disk.set_mounted(node, false);
    let line = last_line(&node.start_expecting_failure());
    assert!(line.contains("which /etc/fstab lists, but which is not mounted"), "{line}");
    node.start_command(&["server", "--check"]);
    assert!(!node.wait_for_exit(WAIT_TIMEOUT).success());
    disk.assert_mount_point_is_empty();

    disk.set_mounted(node, true);
    cluster.start_nodes();
    assert!(disk.content.join("data/meta.properties").is_file());
}

#[test]
#[ignore = "needs root"]
fn an_unmounted_disk_is_a_failed_log_directory() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    let node = cluster.node(1);
    let disk = ListedDisk::of(node);
    node.set("log.dirs", &format!("{},{}", node.data().display(), disk.point.display()));
    disk.set_mounted(node, true);
    cluster.start_nodes();
    cluster.tools().create_topic("orders", 2, 1);
    let load = cluster.load("orders", 2);
    load.wait_for_acks(100, WAIT_TIMEOUT);

    cluster.node(1).stop(WAIT_TIMEOUT);
    disk.set_mounted(cluster.node(1), false);
    cluster.start_nodes();
    cluster.node(1).wait_for_line(&["is not mounted", "continues without it"]);
    cluster.tools().create_topic("later", 2, 1);
    cluster.node(1).stop(WAIT_TIMEOUT);
    disk.assert_mount_point_is_empty();

    disk.set_mounted(cluster.node(1), true);
    cluster.start_nodes();
    cluster.tools().wait_until_in_sync("orders", 1);
    load.stop_and_check();
}
