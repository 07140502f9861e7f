//! Handles replicas that cannot be repaired in place: quarantines their files, so that the records are copied from the
//! leader again. A corrupt replica that wins an unclean election is opened despite its corruption.

use std::path::Path;
use std::sync::Arc;

use raftsman_log::dir::QuarantineKind;
use raftsman_log::{Log, LogError, LogOpening, PreviousShutdown, Recovery};
use raftsman_metadata::{PartitionImage, RecoveryState};
use raftsman_types::{TopicIdPartition, TopicPartition};

use crate::ReplicaManager;
use crate::bookkeeping::absent::{CorruptReplica, OpenFailure};
use crate::partition::Partition;
use crate::partition::core::Directory;
use crate::settings::CurrentImage;

impl ReplicaManager {
    /// Moves a closed replica's directory into quarantine. Returns whether the move succeeded, which frees `path`.
    pub(crate) fn quarantine_replica(
        &self,
        directory: &Arc<Directory>,
        at: TopicIdPartition,
        topic: &Arc<str>,
        path: &Path,
    ) -> bool {
        let core = &self.inner.core;
        let files = &directory.files;
        let entry = (at, topic, QuarantineKind::Corrupt);
        let moved =
            directory.quarantine.add(files, entry, core.wall_time(), |_, it| files.quarantine_replica(path, it));
        core.findings.wake.notify_one();
        moved.inspect_err(|error| directory.fail(core, error)).is_ok()
    }

    /// Opens a corrupt replica that has lost the end of its log, if an unclean election has made it
    /// the leader. The normal repair process then restores or skips the missing offsets.
    pub(crate) fn open_elected(
        &self,
        name: &TopicPartition,
        at: TopicIdPartition,
        state: &PartitionImage,
        image: &CurrentImage,
    ) -> Option<Arc<Partition>> {
        let is_elected =
            state.leader == Some(self.inner.core.me()) && state.recovery_state == RecoveryState::Recovering;
        let replica = self.inner.corrupt.lock().get(&at).filter(|_| is_elected).cloned()?;
        if !matches!(replica.cause, OpenFailure::Corrupt) {
            return None;
        }
        let failed = |error: &_| tracing::error!(partition = %name, "the elected replica cannot be opened: {error}");
        self.open_again(name, at, &replica, image, LogOpening::open_incomplete).inspect_err(failed).ok()
    }

    /// Opens a replica that the startup could not open. The caller must hold the `publishing` lock.
    pub(super) fn open_again(
        &self,
        name: &TopicPartition,
        at: TopicIdPartition,
        replica: &CorruptReplica,
        image: &CurrentImage,
        open: impl FnOnce(LogOpening) -> Result<(Log, Recovery), LogError>,
    ) -> Result<Arc<Partition>, LogError> {
        let core = &self.inner.core;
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
        self.inner.memory.grant(&mut log);
        let partition = Partition::new(Arc::clone(core), at, Arc::clone(&name.topic), directory, log, 0, settings);
        self.inner.partitions.write().insert(at, Arc::clone(&partition));
        self.inner.corrupt.lock().remove(&at);
        Ok(partition)
    }

    /// Finishes an attempt to replace a corrupt follower, which has stopped replicating so that it cannot join the ISR
    /// meanwhile. If the follower has left the ISR, an empty replica replaces it. Otherwise the follower resumes
    /// replicating. Returns whether the follower was replaced. Blocks on disk I/O.
    pub(crate) fn end_withdrawal(&self, replica: &Arc<Partition>, has_left_isr: bool) -> bool {
        let publishing = self.inner.publishing.lock();
        let at = replica.at;
        replica.end_withdrawal();
        let Some(image) = self.inner.core.current_image().filter(|_| !publishing.stopped) else { return false };
        let is_replaced = has_left_isr && self.is_ready_for_replacement(replica);
        if is_replaced {
            // Sync the replica's files before they move. Recent appends may be durable only in the log directory's
            // journal, and crash recovery does not replay the journal into quarantined files.
            replica.sync_files();
            self.end([at].into_iter());
            let findings = &self.inner.core.findings;
            findings.of_partition(at).into_iter().for_each(|key| findings.remove(key));
            self.quarantine_replica(replica.directory(), at, &replica.topic, &replica.path());
        }
        self.apply_states(&[at].into(), &image);
        is_replaced
    }
}
