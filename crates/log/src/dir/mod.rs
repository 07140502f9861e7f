//! One directory of `log.dirs`: its lock, its `meta.properties`, its partitions, and their shared checkpoint files.

mod checkpoints;
mod clean_shutdown;
mod creation;
mod for_kafka;
mod generation;
mod identity_copy;
mod kept;
mod meta_properties;
mod offset_file;
mod partitions;
mod quarantine;
mod replaying;
mod survey;
mod syncing;

pub use checkpoints::CheckpointEntry;
pub use clean_shutdown::CleanShutdown;
pub use creation::create_durably;
pub use kept::KeptPartition;
pub use meta_properties::{Handover, MetaProperties};
pub use partitions::PartitionDirectory;
pub use quarantine::{QuarantineKind, Quarantined};
pub use replaying::Replayed;
pub use survey::{ConversionForecast, SurveyedReplica, is_in_use, survey, visit_records};

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use raftsman_env::sync::Mutex;

use crate::error::{IoContext, LogError, StorageError};
use crate::fs::{FileLock, FileSystem, OpenMode, Volume};
use crate::journal::Journal;
use crate::metrics::DirectoryMetrics;

const LOCK_NAME: &str = ".lock";

#[derive(Debug, thiserror::Error)]
pub enum DirectoryError {
    /// Another process uses the directory.
    #[error("{} is in use by another process: stop it, or give each node its own log.dirs", path.display())]
    InUse { path: PathBuf },
    #[error(
        "there is not enough disk space for the {bytes} bytes of acknowledged records in the journal: free that much \
         and start again; the directories kept_* belong to deleted topics, which cannot be undeleted without them; \
         do not remove the files raftsman-journal-*: {source}"
    )]
    NoSpaceForJournal { bytes: u64, source: StorageError },
    /// A file in the directory is invalid, or an I/O operation failed.
    #[error(transparent)]
    Log(#[from] LogError),
}

impl DirectoryError {
    /// Returns whether the disk is full. The operation can be retried.
    pub fn is_out_of_space(&self) -> bool {
        matches!(self, DirectoryError::Log(error) if error.is_out_of_space())
    }

    /// Returns whether too many files are open. The operation can be retried.
    pub fn is_out_of_files(&self) -> bool {
        matches!(self, DirectoryError::Log(error) if error.is_out_of_files())
    }

    /// Returns whether the disk cannot read a part of a file. The error may pass.
    pub fn is_unreadable(&self) -> bool {
        matches!(self, DirectoryError::Log(error) if error.is_unreadable())
    }
}

impl From<StorageError> for DirectoryError {
    fn from(error: StorageError) -> DirectoryError {
        DirectoryError::Log(LogError::Storage(error))
    }
}

/// A directory of logs, locked for this process as long as this value exists.
#[derive(Debug)]
pub struct LogDirectory {
    fs: Arc<dyn FileSystem>,
    path: PathBuf,
    /// The in-memory copies of the checkpoint files. They are loaded when a checkpoint is first changed.
    checkpoints: Mutex<Vec<offset_file::OffsetFile>>,
    /// Handles for syncing the directory's whole file system (`syncfs`), one for each thread that may sync
    /// concurrently. Threads cannot share a handle, because a handle reports a write-back failure to only one caller.
    volumes: [Mutex<Option<Arc<dyn Volume>>>; 2],
    has_volume_failed: AtomicBool,
    sync_parallelism: usize,
    is_case_insensitive: bool,
    journal: Arc<Journal>,
    metrics: DirectoryMetrics,
    lock: Arc<dyn FileLock>,
}

impl LogDirectory {
    /// Opens a directory, creating it if necessary, and takes its `.lock`.
    ///
    /// # Errors
    /// `InUse`, or an I/O error.
    pub fn open(fs: Arc<dyn FileSystem>, path: impl Into<PathBuf>) -> Result<LogDirectory, DirectoryError> {
        let path = path.into();
        create_durably(&*fs, &path)?;
        let lock_path = path.join(LOCK_NAME);
        let lock = match fs.lock(&lock_path) {
            Ok(lock) => lock,
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Err(DirectoryError::InUse { path }),
            Err(error) => return Err(StorageError::new("lock", &lock_path, error).into()),
        };
        LogDirectory::with_lock(fs, path, lock.into())
    }

    /// Opens the directory again after its I/O threads were abandoned, and keeps its lock. The files are in the same
    /// state as after a killed process, and need the same recovery. Blocks for as long as the disk does.
    ///
    /// # Errors
    /// A call is still pending (see `IoThreads::is_drained`), a write or a sync has failed, or an I/O error.
    pub fn reopen(&self) -> Result<LogDirectory, DirectoryError> {
        let reject = |reason: &str| StorageError::new("reopen", &self.path, std::io::Error::other(reason));
        let drained = self.fs.io_threads().filter(|threads| threads.is_drained());
        let (threads, fs) = drained.zip(self.fs.with_new_threads()).ok_or_else(|| reject("it is in use"))?;
        if let Some(failure) = threads.failure() {
            return Err(reject(&format!("a write or a flush has failed: {failure}")).into());
        }
        let reopened = LogDirectory::with_lock(fs, self.path.clone(), Arc::clone(&self.lock))?;
        // Only the old handles reliably report a write-back that failed during the pause.
        for volume in &self.volumes {
            let volume = volume.lock().take();
            match volume.map_or(Ok(()), |volume| volume.sync_directly()) {
                Err(error) if error.kind() == ErrorKind::Unsupported => {}
                synced => synced.sync_context(&self.path)?,
            }
        }
        self.journal.abandon(reject("the journal was abandoned"));
        self.checkpoints.lock().clear();
        Ok(reopened)
    }

    fn with_lock(
        fs: Arc<dyn FileSystem>,
        path: PathBuf,
        lock: Arc<dyn FileLock>,
    ) -> Result<LogDirectory, DirectoryError> {
        let open_volume = || fs.open_volume(&path).context("open", &path);
        let volumes = [open_volume()?, open_volume()?];
        Ok(LogDirectory {
            checkpoints: Mutex::default(),
            sync_parallelism: volumes[0].sync_parallelism(),
            volumes: volumes.map(Some).map(Mutex::new),
            has_volume_failed: AtomicBool::new(false),
            is_case_insensitive: fs.exists(&path.join(LOCK_NAME.to_ascii_uppercase())).context("check", &path)?,
            journal: Arc::new(Journal::new(Arc::clone(&fs), path.clone())),
            metrics: DirectoryMetrics::default(),
            fs,
            path,
            lock,
        })
    }

    pub fn journal(&self) -> &Arc<Journal> {
        &self.journal
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns whether `meta.properties` exists. It disappears when the disk is unmounted or the directory is removed.
    ///
    /// # Errors
    /// The directory cannot be read.
    pub fn has_meta_properties(&self) -> std::io::Result<bool> {
        self.fs.exists(&self.path.join(crate::meta_file::NAME))
    }

    /// Returns whether names that differ only in case refer to the same file, as they do by default on macOS.
    pub fn is_case_insensitive(&self) -> bool {
        self.is_case_insensitive
    }

    pub fn metrics(&self) -> &DirectoryMetrics {
        &self.metrics
    }

    pub fn file_system(&self) -> &Arc<dyn FileSystem> {
        &self.fs
    }

    /// Returns whether a replica's directory has a segment that is not empty.
    pub fn has_records(&self, replica: &Path) -> Result<bool, DirectoryError> {
        for entry in self.fs.list(replica).context("list", replica)? {
            if entry.name.ends_with(".log") {
                let path = replica.join(&entry.name);
                let file = self.fs.open(&path, OpenMode::Read).context("open", &path)?;
                if file.length().context("check", &path)? > 0 {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }
}
