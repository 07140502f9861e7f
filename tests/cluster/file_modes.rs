//! Other users of a machine cannot read what a node stores.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, wait_until};

/// Omits what the node deletes meanwhile.
fn paths_below(directory: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    paths.flat_map(|path| [paths_below(&path), vec![path]].concat()).collect()
}

fn mode(path: &Path) -> Option<u32> {
    Some(path.metadata().ok()?.permissions().mode() & 0o777)
}

#[test]
fn new_data_and_backups_are_not_readable_by_others_and_existing_modes_are_kept() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    let node = cluster.node(1);
    let [new, existing, bucket] = ["new", "existing", "bucket"].map(|name| node.directory().join(name));
    for directory in [&existing, &bucket] {
        fs::create_dir_all(directory).expect("a directory can be created");
        fs::set_permissions(directory, Permissions::from_mode(0o755)).expect("it is this user's");
    }
    node.set("log.dirs", &format!("{},{}", new.display(), existing.display()));
    node.set("remote.log.storage.system.enable", "true");
    node.set("remote.storage.url", &format!("file://{}", bucket.display()));
    node.set("backup.interval.ms", "200");
    node.launch_through(&["sh", "-c", "umask 022 && exec \"$@\"", "sh"]);
    cluster.start_nodes();
    cluster.tools().create_topic("orders", 2, 1);
    let load = cluster.load("orders", 2);
    load.wait_for_acks(10, WAIT_TIMEOUT);
    load.stop_and_check();
    wait_until("a backup", WAIT_TIMEOUT, || paths_below(&bucket).iter().any(|path| path.is_file()));

    assert_eq!([&new, &existing, &bucket].map(|path| mode(path)), [Some(0o750), Some(0o755), Some(0o755)]);
    let mut readable = [new, existing, bucket].map(|directory| paths_below(&directory)).concat();
    readable.retain(|path| mode(path).is_some_and(|mode| mode & 0o007 != 0));
    assert_eq!(readable, Vec::<PathBuf>::new());
}
