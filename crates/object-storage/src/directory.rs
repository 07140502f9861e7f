//! A directory as a bucket. While its disk is not mounted, objects must not be reported as missing,
//! and new ones must not go to the local disk.

use std::error::Error;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::{fs, io};

use object_store::local::LocalFileSystem;

#[derive(Clone)]
pub(crate) struct LocalDirectory {
    root: PathBuf,
    /// The root's inode when it last had content. An empty root with another inode is a bare mount
    /// point. Device numbers are not compared, because they change with each mount.
    inode: Arc<Mutex<Option<u64>>>,
    /// Keeps the inode across restarts, as `INODE ROOT`.
    state_file: Option<PathBuf>,
    mount_check: MountCheck,
    /// The root's inode when it last passed `mount_check`.
    mounted_inode: Arc<Mutex<Option<u64>>>,
}

/// Fails if the system lists a disk for the directory, and has not mounted it.
pub type MountCheck = fn(&Path) -> Result<(), String>;

impl LocalDirectory {
    pub(crate) fn new(root: PathBuf) -> LocalDirectory {
        LocalDirectory {
            root,
            inode: Arc::default(),
            state_file: None,
            mount_check: |_| Ok(()),
            mounted_inode: Arc::default(),
        }
    }

    pub(crate) fn use_mount_check(&mut self, check: MountCheck) {
        self.mount_check = check;
    }

    pub(crate) fn use_state_file(&mut self, path: PathBuf) {
        match fs::read_to_string(&path) {
            Ok(state) => {
                let inode = state.strip_suffix(&format!(" {}", self.root.display()));
                self.inode = Arc::new(Mutex::new(inode.and_then(|inode| inode.parse().ok())));
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => tracing::warn!(file = %path.display(), "cannot read the bucket's identity: {error}"),
        }
        self.state_file = Some(path);
    }

    /// Checks that the disk with `key` is mounted. The root is never created.
    pub(crate) async fn open(&self, key: &str) -> object_store::Result<LocalFileSystem> {
        let (directory, key) = (self.clone(), key.to_owned());
        let opened = tokio::task::spawn_blocking(move || directory.open_mounted(&key)).await?;
        opened.map_err(|error| object_store::Error::Generic {
            store: "folder",
            source: format!("create or mount it: {error}").into(),
        })
    }

    fn open_mounted(&self, key: &str) -> Result<LocalFileSystem, Box<dyn Error + Send + Sync>> {
        let store = LocalFileSystem::new_with_prefix(&self.root)?;
        if let Some(link) = self.root.join(key).ancestors().take_while(|it| !it.exists()).find(|it| it.is_symlink()) {
            return Err(format!("the target of the symbolic link {} is missing", link.display()).into());
        }
        let inode = fs::metadata(&self.root)?.ino();
        let mounted = || self.mounted_inode.lock().unwrap_or_else(PoisonError::into_inner);
        if *mounted() != Some(inode) {
            (self.mount_check)(&self.root)?;
            *mounted() = Some(inode);
        }
        let known = || self.inode.lock().unwrap_or_else(PoisonError::into_inner);
        let previous = *known();
        if previous != Some(inode) {
            if fs::read_dir(&self.root)?.next().transpose()?.is_some() {
                *known() = Some(inode);
                self.store_inode(inode);
            } else if previous.is_some() {
                return Err(
                    "an empty directory has replaced the bucket; to use it as the bucket, create any file in it".into(),
                );
            }
        }
        Ok(store.with_fsync(true).with_automatic_cleanup(true))
    }

    /// A failure is only logged, because copying to the bucket is what frees a full disk.
    fn store_inode(&self, inode: u64) {
        let Some(path) = &self.state_file else { return };
        let written = fs::write(path, format!("{inode} {}", self.root.display()));
        if let Err(error) = written.and_then(|()| fs::File::open(path)?.sync_all()) {
            tracing::warn!(file = %path.display(), "cannot store the bucket's identity: {error}");
        }
    }
}
