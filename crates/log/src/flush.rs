use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use raftsman_env::sync::Mutex;
use raftsman_types::Offset;

use crate::atomic_file::parent;
use crate::epoch_cache::EpochEntry;
use crate::epoch_file::EpochFile;
use crate::error::{IoContext, StorageError};
use crate::flush_marker::FlushMarker;
use crate::fs::{File, OpenMode};
use crate::segment::DueWrites;
use crate::storage::LogStorage;

/// The files that one flush of a log has to sync. Created under the log's lock and synced without
/// it.
///
/// Call `Log::begin_flush`, then [`FlushTicket::sync`] on any thread, then `Log::complete_flush`. Dropping a ticket is
/// safe, because the log's next ticket includes the same files.
#[derive(Debug)]
pub struct FlushTicket {
    pub(crate) storage: LogStorage,
    /// The ticket makes everything below this offset durable.
    pub(crate) upto: Offset,
    /// The value of `Log::generation` when the flush started. A truncation changes it, which invalidates the ticket.
    pub(crate) generation: u64,
    pub(crate) files: Vec<TicketFile>,
    pub(crate) side_files: TicketSideFiles,
    /// The base offset of the newest segment.
    pub(crate) base_offset: Offset,
    pub(crate) sync_failure: Arc<SyncFailure>,
    pub(crate) outcome: OnceLock<Result<(), StorageError>>,
}

/// Remembers a log's failed fsync, so that later flushes fail too. The mutex is held during each fsync, because the
/// kernel reports a failure to only one caller. A concurrent fsync of the same file could otherwise succeed, and count
/// lost data as durable before the failure is recorded here.
pub(crate) type SyncFailure = Mutex<Option<StorageError>>;

#[derive(Debug)]
pub(crate) struct TicketFile {
    pub(crate) base_offset: Offset,
    pub(crate) size: u64,
    pub(crate) path: PathBuf,
    pub(crate) file: Arc<dyn File>,
    /// Appends that are still only in memory (see `Log::defer_writes`). This flush writes them before it syncs the
    /// file.
    pub(crate) writes: Option<DueWrites>,
}

/// The state of the log's `SideFiles` when the flush began, which tells the log what the flush has covered.
#[derive(Debug)]
pub(crate) struct TicketSideFiles {
    pub(crate) unsynced: Vec<(PathBuf, u64)>,
    /// The count of changed names, if the log's directory needs an fsync.
    pub(crate) names: Option<u64>,
    /// Whether the parent directory needs an fsync.
    pub(crate) is_new: bool,
    pub(crate) epochs: Option<TicketEpochs>,
    pub(crate) marker: Arc<FlushMarker>,
}

#[derive(Debug)]
pub(crate) struct TicketEpochs {
    pub(crate) version: u64,
    pub(crate) entries: Vec<EpochEntry>,
    pub(crate) file: Arc<EpochFile>,
}

impl FlushTicket {
    /// Returns the offset below which all records are durable once this flush is complete.
    pub fn upto(&self) -> Offset {
        self.upto
    }

    /// Returns the size of the appends that are still only in memory, and that this flush writes (see
    /// `Log::defer_writes`).
    pub fn deferred_bytes(&self) -> usize {
        self.files.iter().flat_map(|file| &file.writes).map(DueWrites::bytes).sum()
    }

    /// Writes the deferred appends and starts the write-back without waiting for it, so that the disk waits of several
    /// tickets overlap. [`FlushTicket::sync`] reports any error.
    pub fn begin(&self) {
        if self.write_out() {
            self.files.iter().for_each(|file| file.file.begin_write_back());
        }
    }

    /// Syncs the ticket's files one by one, blocking until they are durable. To overlap the syncs of several logs, call
    /// `LogDirectory::begin_syncs` first. A second call returns the first call's result, because an fsync that succeeds
    /// after a failed one does not prove that the data is durable.
    ///
    /// # Errors
    /// Returns the first I/O error. Unless the error is transient, `Log::complete_flush` then takes the log offline.
    pub fn sync(&self) -> io::Result<()> {
        let outcome = self.outcome.get_or_init(|| self.sync_all());
        outcome.clone().map_err(io::Error::other)
    }

    /// Writes the deferred appends and leader epochs to their files, so that a volume sync covers them. Returns true if
    /// the ticket still needs a sync, and false if it has already succeeded or failed.
    pub(crate) fn write_out(&self) -> bool {
        if self.outcome.get().is_some() {
            return false;
        }
        match self.write_all() {
            Ok(()) => true,
            Err(error) => {
                self.outcome.get_or_init(|| Err(error));
                false
            }
        }
    }

    /// Records that the whole volume was synced after [`FlushTicket::write_out`]. Returns true if the ticket has
    /// advanced the log's flush marker, and still needs [`FlushTicket::sync_marker`].
    pub(crate) fn on_volume_synced(&self) -> bool {
        // If an earlier fsync of this log failed, this flush fails too, although the volume sync succeeded. The volume
        // sync detects only failed write-backs, and the earlier fsync may have failed for another reason.
        let advanced = self.unless_failed(|| self.advance_marker());
        let needs_sync = matches!(advanced, Ok(true));
        if !needs_sync {
            self.outcome.get_or_init(|| advanced.map(drop));
        }
        needs_sync
    }

    /// Syncs the log's directory, unless the volume was synced again after [`FlushTicket::on_volume_synced`].
    pub(crate) fn sync_marker(&self, is_volume_synced: bool) {
        let sync = || self.unless_failed(|| self.storage.sync_directory());
        self.outcome.get_or_init(|| if is_volume_synced { Ok(()) } else { sync() });
    }

    fn advance_marker(&self) -> Result<bool, StorageError> {
        self.side_files.marker.advance(&self.storage, self.generation, self.base_offset, self.upto)
    }

    fn write_all(&self) -> Result<(), StorageError> {
        for TicketFile { path, file, writes, .. } in &self.files {
            if let Some(writes) = writes {
                writes.write(&**file).context("write", path)?;
            }
        }
        match &self.side_files.epochs {
            Some(epochs) => epochs.file.write_unsynced(&*self.storage.fs, epochs.version, &epochs.entries),
            None => Ok(()),
        }
    }

    fn sync_all(&self) -> Result<(), StorageError> {
        self.write_all()?;
        self.unless_failed(|| self.sync_files())
    }

    /// Runs a step of the sync, unless a sync of the log has failed. Records the step's own failure.
    fn unless_failed<T>(&self, step: impl FnOnce() -> Result<T, StorageError>) -> Result<T, StorageError> {
        let mut failure = self.sync_failure.lock();
        if let Some(error) = &*failure {
            return Err(error.clone());
        }
        step().inspect_err(|error| *failure = (!error.is_transient()).then(|| error.clone()))
    }

    fn sync_files(&self) -> Result<(), StorageError> {
        let TicketSideFiles { unsynced, names, is_new, epochs, .. } = &self.side_files;
        for file in &self.files {
            file.file.sync_data().map_err(|error| StorageError::of_sync(&file.path, error))?;
        }
        for (path, _) in unsynced {
            match self.storage.fs.open(path, OpenMode::Read).and_then(|file| file.sync_data()) {
                // Retention or a truncation has removed the file.
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => return Err(StorageError::of_sync(path, error)),
                Ok(()) => {}
            }
        }
        if let Some(epochs) = epochs {
            epochs.file.sync_content(&*self.storage.fs)?;
        }
        if self.advance_marker()? || names.is_some() || epochs.is_some() {
            self.storage.sync_directory()?;
        }
        if *is_new {
            let above = parent(&self.storage.directory);
            self.storage.fs.sync_directory(above).sync_context(above)?;
        }
        Ok(())
    }
}
