//! What operators and accidents do to a node's log directories.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use raftsman_log::fs::{FileSystem, OpenMode};
use raftsman_log::sim::{Fault, FaultPlan, FaultTarget, MemoryFs};

use crate::cluster::{Cluster, LOG_DIRECTORY, Mount, Node, NodeId};

impl Cluster {
    /// Restarts a node with a second log directory, which is the mount point of a new disk.
    pub async fn add_log_directory(&mut self, id: NodeId) -> Mount {
        let mount = Mount { path: "/second".into(), files: MemoryFs::new(), speed: Arc::default() };
        mount.files.create_directories(&mount.path).unwrap();
        mount.files.sync_directory(Path::new("/")).unwrap();
        let node = self.node(id);
        node.kill();
        node.disk.mounts.push(mount.clone());
        node.settings.push(("log.dirs".to_owned(), format!("{LOG_DIRECTORY},{}", mount.path.display())));
        self.expect_recovery().await;
        mount
    }
}

impl Mount {
    /// Leaves this many bytes free, until `Disk::heal`.
    pub fn fill(&self, free: u64) {
        self.files.set_capacity(Some(1 << 40));
        let space = self.files.space(&self.path).unwrap();
        self.files.set_capacity(Some(space.total - space.free + free));
    }

    /// Makes all writes and syncs fail, until `MemoryFs::disarm`.
    pub fn fail(&self) {
        tracing::info!("the disk at {} fails", self.path.display());
        let fault = Fault::ErrorFromHere(ErrorKind::Other);
        self.files.inject(FaultPlan { target: FaultTarget::AnyChange, skip: 0, fault });
    }
}

impl Node {
    /// A power cut that no unsynced byte survives. Connections are closed, so that no client waits for its timeout.
    pub fn lose_page_cache(&mut self) {
        self.kill();
        self.disk.all_mounts().iter().for_each(|mount| mount.files.crash());
        self.lose_power();
    }

    /// A snapshot of `disk.files`, including the page cache.
    pub fn copy_files(&self) -> MemoryFs {
        copy_of(&self.disk.files, Path::new("/"))
    }
}

/// A new disk that has only this directory of `files`, if it exists.
pub fn copy_of(files: &MemoryFs, directory: &Path) -> MemoryFs {
    let copy = MemoryFs::new();
    if files.exists(directory).unwrap() {
        copy.create_directories(directory).unwrap();
        copy_tree(files, &copy, directory);
        directory.ancestors().for_each(|parent| copy.sync_directory(parent).unwrap());
    }
    copy
}

fn copy_tree(from: &MemoryFs, to: &MemoryFs, directory: &Path) {
    for entry in from.list(directory).unwrap() {
        let path = directory.join(&entry.name);
        if entry.is_directory {
            to.create_directories(&path).unwrap();
            copy_tree(from, to, &path);
            continue;
        }
        let mut content = vec![0; entry.length as usize];
        from.open(&path, OpenMode::Read).unwrap().read_at(&mut content, 0).unwrap();
        let file = to.open(&path, OpenMode::Create).unwrap();
        file.write_all_at(&content, 0).unwrap();
        file.sync_data().unwrap();
        to.set_modified(&path, from.modified(&path).unwrap()).unwrap();
    }
    to.sync_directory(directory).unwrap();
}
