//! Opens a partition's only replica after a read error has kept it closed at startup or during an undelete.
//!
//! The controller does not learn of the error, so this broker stays the leader, and no election is needed afterwards.
//! Clients get retriable errors meanwhile. Only the operator can give up the unreadable records.
//! If the topic is deleted, the files stay, and are kept for a later undelete once they are readable.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use raftsman_log::dir::{CheckpointEntry, KeptPartition, QuarantineKind, Quarantined};
use raftsman_log::{LogError, LogOpening};
use raftsman_types::{MonotonicTime, Offset, TopicIdPartition, TopicPartition};

use crate::ReplicaManager;
use crate::bookkeeping::absent::{CorruptReplica, OpenFailure, Reopening};
use crate::partition::core::Directory;

const MIN_BACKOFF: Duration = Duration::from_secs(1);
const MAX_BACKOFF: Duration = Duration::from_secs(60);
/// An attempt delays metadata changes, and a failing read can take seconds. So the pause is at least this multiple of it.
const BACKOFF_FACTOR: u32 = 30;

impl ReplicaManager {
    pub(crate) fn is_unreadable(&self, at: TopicIdPartition) -> bool {
        self.inner.corrupt.lock().get(&at).is_some_and(|replica| replica.reopening().is_some())
    }

    /// Keeps trying to open an undeleted replica.
    pub(crate) fn reopen_later(
        &self,
        directory: &Arc<Directory>,
        name: TopicPartition,
        kept: &KeptPartition,
        error: LogError,
    ) {
        let core = &self.inner.core;
        tracing::error!(partition = %name, "the undeleted replica is unreadable, and will be opened again: {error}");
        let topic = Arc::clone(&name.topic);
        let entry = Quarantined { at: kept.at, topic, since: core.wall_time(), kind: QuarantineKind::Truncated };
        let quarantine = directory.files.quarantine_path(&entry);
        let cause = OpenFailure::Unreadable(Reopening { error, due: core.now(), backoff: Duration::ZERO, quarantine });
        let path = directory.files.partition_path(&name.topic, name.partition);
        directory.unopened.lock().insert(name.clone(), kept.log_end_offset);
        self.inner
            .corrupt
            .lock()
            .insert(kept.at, CorruptReplica { directory: Arc::clone(directory), path, name, cause });
        core.findings.wake.notify_one();
    }

    /// Names an unreadable replica's directory after its topic ID, because another topic has taken its name. Returns
    /// whether the old path is free.
    pub(crate) fn rename_unreadable(&self, at: TopicIdPartition, replica: CorruptReplica) -> bool {
        let directory = &replica.directory;
        let topic = format!("unreadable_{:032x}", u128::from_be_bytes(at.topic_id.0.0));
        let name = TopicPartition { topic: topic.into(), partition: at.partition };
        let path = directory.files.partition_path(&name.topic, name.partition);
        let _exclusive = self.inner.checkpointing.lock();
        let recovery_point = directory.unopened.lock().get(&replica.name).copied();
        if !self.store_recovery_point(directory, &name, recovery_point) {
            return false;
        }
        if let Err(error) = directory.files.file_system().rename(&replica.path, &path) {
            tracing::error!("cannot rename the unreadable replica {}: {error}", replica.path.display());
            return false;
        }
        self.inner.corrupt.lock().insert(at, CorruptReplica { path, name, ..replica.clone() });
        let synced = directory.files.sync_names().inspect_err(|error| directory.fail(&self.inner.core, error));
        synced.is_ok() && self.store_recovery_point(directory, &replica.name, None)
    }

    /// Without its recovery point, a closed replica's unreadable records would count as never flushed.
    fn store_recovery_point(&self, directory: &Arc<Directory>, name: &TopicPartition, offset: Option<Offset>) -> bool {
        match offset {
            Some(offset) => directory.unopened.lock().insert(name.clone(), offset),
            None => directory.unopened.lock().remove(name),
        };
        let entry = CheckpointEntry { recovery_point: offset, ..CheckpointEntry::default() };
        let stored = directory.files.update_checkpoints(&[(name.clone(), entry)]);
        stored.inspect_err(|error| directory.write_failed(&self.inner.core, error)).is_ok()
    }

    /// When [`reopen_unreadable`](Self::reopen_unreadable) has work next.
    pub(crate) fn next_reopening(&self) -> Option<MonotonicTime> {
        self.inner.corrupt.lock().values().filter_map(|replica| Some(replica.reopening()?.due)).min()
    }

    /// Tries to open the unreadable replicas that are due. Blocks on disk I/O.
    pub(crate) fn reopen_unreadable(&self) {
        let now = self.inner.core.now();
        let is_due = |replica: &CorruptReplica| replica.reopening().is_some_and(|it| it.due <= now);
        let due = Vec::from_iter(self.inner.corrupt.lock().iter().filter(|(_, it)| is_due(it)).map(|(at, _)| *at));
        for at in due {
            self.open_unreadable(at, false);
        }
    }

    /// Opens an unreadable replica even if that loses records, provided that `offsets` covers the whole log. If it was
    /// still unreadable, returns the offsets after its new end, where records may have been dropped. Blocks on disk I/O.
    pub(crate) fn give_up_unreadable(&self, at: TopicIdPartition, offsets: &Range<Offset>) -> Option<Range<Offset>> {
        if *offsets != (0..Offset::MAX) || self.open_unreadable(at, false).is_some() {
            return None;
        }
        self.open_unreadable(at, true).map(|end| end..Offset::MAX)
    }

    /// Returns the log end offset if the replica was unreadable and has been opened.
    fn open_unreadable(&self, at: TopicIdPartition, may_lose_data: bool) -> Option<Offset> {
        let core = &self.inner.core;
        let publishing = self.inner.publishing.lock();
        let began = core.now();
        let replica = self.inner.corrupt.lock().get(&at).cloned()?;
        let mut reopening = replica.reopening()?.clone();
        reopening.due = began + MIN_BACKOFF;
        let image = core.current_image().filter(|_| !publishing.stopped && !replica.directory.is_offline());
        if let Some(image) = image {
            let name = &replica.name;
            let open = |opening: LogOpening| match may_lose_data {
                true => opening.open_incomplete(),
                false => opening.open_for_repair(&|_| (), &reopening.quarantine),
            };
            // Otherwise, the replica could be reported as lost while it is renamed.
            self.inner.absent.files_lost.lock().remove(&at);
            match self.open_again(name, at, &replica, &image, open) {
                Ok(partition) => {
                    tracing::info!(partition = %name, "the replica that was unreadable is open");
                    if let Err(error) = replica.directory.quarantine.load(&replica.directory.files) {
                        tracing::warn!("cannot list the quarantine: {error}");
                    }
                    partition.with_open_log(|log| partition.report_corrupt_segments(log));
                    let end = partition.log_end().end;
                    if image.topic(at.topic_id).is_none_or(|topic| topic.name != name.topic) {
                        self.keep([at].into_iter(), &image);
                        self.compare_kept(Some(at.topic_id), &image);
                    }
                    self.apply_states(&[at].into(), &image);
                    return Some(end);
                }
                Err(error) => {
                    let backoff = (2 * reopening.backoff).clamp(MIN_BACKOFF, MAX_BACKOFF);
                    let due = core.now() + backoff.max(core.now().since(began) * BACKOFF_FACTOR);
                    reopening = Reopening { error, due, backoff, ..reopening };
                }
            }
        }
        self.inner.corrupt.lock().entry(at).and_modify(|replica| replica.cause = OpenFailure::Unreadable(reopening));
        None
    }
}
