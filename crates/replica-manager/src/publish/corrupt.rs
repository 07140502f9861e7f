//! Opens, renames and quarantines the replicas that are corrupt or unreadable. `integrity::repair` decides when to try.
//! A corrupt replica that wins an unclean election is opened despite its corruption.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftsman_log::dir::{CheckpointEntry, KeptPartition, QuarantineKind, Quarantined};
use raftsman_log::{Log, LogError, LogOpening, PreviousShutdown, Recovery};
use raftsman_metadata::{PartitionImage, RecoveryState};
use raftsman_types::{Offset, TopicIdPartition, TopicPartition};

use crate::bookkeeping::corrupt::{CorruptReplica, OpenFailure, Reopening};
use crate::partition::Partition;
use crate::partition::core::Directory;
use crate::publish::Publisher;
use crate::settings::CurrentImage;

impl Publisher<'_> {
    /// Moves a closed replica's directory into quarantine. Returns whether the move succeeded, which frees `path`.
    pub fn quarantine_replica(
        &self,
        directory: &Arc<Directory>,
        at: TopicIdPartition,
        topic: &Arc<str>,
        path: &Path,
    ) -> bool {
        let core = &self.replicas.core;
        let files = &directory.files;
        let entry = (at, topic, QuarantineKind::Corrupt);
        let moved =
            directory.quarantine.add(files, entry, core.wall_time(), |_, it| files.quarantine_replica(path, it));
        core.findings.wake.notify_one();
        moved.inspect_err(|error| directory.fail(core, error)).is_ok()
    }

    /// Opens a corrupt replica that has lost the end of its log, if an unclean election has made it
    /// the leader. The normal repair process then restores or skips the missing offsets.
    pub(super) fn open_elected(
        &self,
        name: &TopicPartition,
        at: TopicIdPartition,
        state: &PartitionImage,
        image: &CurrentImage,
    ) -> Option<Arc<Partition>> {
        let is_elected =
            state.leader == Some(self.replicas.core.me()) && state.recovery_state == RecoveryState::Recovering;
        let replica = self.replicas.corrupt.get(at).filter(|_| is_elected)?;
        if !matches!(replica.cause, OpenFailure::Corrupt) {
            return None;
        }
        let failed = |error: &_| tracing::error!(partition = %name, "the elected replica cannot be opened: {error}");
        self.open_again(name, at, &replica, image, LogOpening::open_incomplete).inspect_err(failed).ok()
    }

    /// Opens a replica that the startup could not open.
    pub fn open_again(
        &self,
        name: &TopicPartition,
        at: TopicIdPartition,
        replica: &CorruptReplica,
        image: &CurrentImage,
        open: impl FnOnce(LogOpening) -> Result<(Log, Recovery), LogError>,
    ) -> Result<Arc<Partition>, LogError> {
        let core = &self.replicas.core;
        let directory = Arc::clone(&replica.directory);
        let settings = image.settings(at.topic_id, &core.config);
        let opening = LogOpening {
            fs: Arc::clone(directory.files.file_system()),
            directory: replica.path.clone(),
            topic_id: at.topic_id,
            config: Arc::new(settings.log.clone()),
            shutdown: PreviousShutdown::Unclean,
            recovery_point: directory.unopened.lock().get(name).copied().unwrap_or(0),
            high_watermark: 0,
            now: core.wall_time(),
        };
        let (mut log, _) = open(opening)?;
        log.flush(core.wall_time())?;
        self.replicas.memory.grant(&mut log);
        let partition = Partition::new(Arc::clone(core), at, Arc::clone(&name.topic), directory, log, 0, settings);
        self.replicas.partitions.insert(Arc::clone(&partition));
        self.replicas.corrupt.remove(at);
        Ok(partition)
    }

    /// Records an undeleted replica as unreadable, so that the broker keeps trying to open it.
    pub(super) fn reopen_later(
        &self,
        directory: &Arc<Directory>,
        name: TopicPartition,
        kept: &KeptPartition,
        error: LogError,
    ) {
        let core = &self.replicas.core;
        tracing::error!(partition = %name, "the undeleted replica is unreadable, and will be opened again: {error}");
        let topic = Arc::clone(&name.topic);
        let entry = Quarantined { at: kept.at, topic, since: core.wall_time(), kind: QuarantineKind::Truncated };
        let quarantine = directory.files.quarantine_path(&entry);
        let cause = OpenFailure::Unreadable(Reopening { error, due: core.now(), backoff: Duration::ZERO, quarantine });
        let path = directory.files.partition_path(&name.topic, name.partition);
        directory.unopened.lock().insert(name.clone(), kept.log_end_offset);
        self.replicas.corrupt.insert(kept.at, CorruptReplica { directory: Arc::clone(directory), path, name, cause });
        core.findings.wake.notify_one();
    }

    /// Names an unreadable replica's directory after its topic ID, because another topic has taken its name. Returns
    /// whether the old path is free.
    pub(super) fn rename_unreadable(&self, at: TopicIdPartition, replica: CorruptReplica) -> bool {
        let directory = &replica.directory;
        let topic = format!("unreadable_{:032x}", u128::from_be_bytes(at.topic_id.0.0));
        let name = TopicPartition { topic: topic.into(), partition: at.partition };
        let path = directory.files.partition_path(&name.topic, name.partition);
        let _exclusive = self.replicas.directories.lock_checkpoints();
        let recovery_point = directory.unopened.lock().get(&replica.name).copied();
        if !self.store_recovery_point(directory, &name, recovery_point) {
            return false;
        }
        if let Err(error) = directory.files.file_system().rename(&replica.path, &path) {
            tracing::error!("cannot rename the unreadable replica {}: {error}", replica.path.display());
            return false;
        }
        self.replicas.corrupt.insert(at, CorruptReplica { path, name, ..replica.clone() });
        let synced = directory.files.sync_names().inspect_err(|error| directory.fail(&self.replicas.core, error));
        synced.is_ok() && self.store_recovery_point(directory, &replica.name, None)
    }

    /// Writes a closed replica's recovery point to the checkpoint file, and returns whether that succeeded. Without a
    /// recovery point, recovery would treat the replica's unreadable records as never flushed.
    fn store_recovery_point(&self, directory: &Arc<Directory>, name: &TopicPartition, offset: Option<Offset>) -> bool {
        match offset {
            Some(offset) => directory.unopened.lock().insert(name.clone(), offset),
            None => directory.unopened.lock().remove(name),
        };
        let entry = CheckpointEntry { recovery_point: offset, ..CheckpointEntry::default() };
        let stored = directory.files.update_checkpoints(&[(name.clone(), entry)]);
        stored.inspect_err(|error| directory.write_failed(&self.replicas.core, error)).is_ok()
    }
}
