//! Retention, compaction and producer expiry. These operations are reachable only through [`Cleanup`], which checks the
//! topic's current settings under the replica's lock, so that stale settings never delete data.

use std::ops::Range;
use std::sync::Arc;

use raftsman_log::{CleanedGroup, Compaction, CompactionLimits, DeletedSegments, LogError};
use raftsman_settings::topic;
use raftsman_types::{LeaderEpoch, Offset, WallTime};

use super::{Availability, Partition, ReplicaState, Role};
use crate::settings::TopicSettings;

/// A locked replica that is allowed to delete data. That requires the replica's topic settings to match metadata that
/// the controller recently confirmed, so that stale settings never delete records.
pub(super) struct Cleanup<'a> {
    state: &'a mut ReplicaState,
    policy: Arc<TopicSettings>,
    now: WallTime,
}

/// A running compaction, with the topic settings that applied when it began.
pub(super) struct ActiveCompaction {
    pub pass: Compaction,
    policy: Arc<TopicSettings>,
}

impl Partition {
    /// Grants access to the operations that delete data. `None` if the replica must not delete anything for now.
    pub(super) fn cleanup<'a>(&self, state: &'a mut ReplicaState) -> Option<Cleanup<'a>> {
        if state.availability != Availability::Online || state.leader_epoch == LeaderEpoch::NONE {
            return None;
        }
        let policy = self.core.deletion_permit()?.settings(self.at.topic_id, &self.core.config);
        // Delete nothing while the replica's settings differ from the metadata's: a change is still being applied.
        let applied = self.settings.read();
        let is_applied = applied.log == policy.log && applied.tiering == policy.tiering;
        is_applied.then(|| Cleanup { state, policy, now: self.core.wall_time() })
    }
}

impl Partition {
    /// Whether the records below `end` are exempt from `retention.ms`: the topic was restored less than that time ago,
    /// or a queue has not finished them.
    pub(super) fn is_needed(&self, end: Offset) -> bool {
        let now = self.core.wall_time();
        let Some(image) = self.core.deletion_permit() else { return true };
        let retention_ms = self.settings.read().tiering.retention.ms.unwrap_or(i64::MAX);
        let restored_ms = image.topic_setting(&self.topic, topic::RESTORE_TIMESTAMP_MS).filter(|ms| *ms >= 0);
        restored_ms.is_some_and(|ms| now.0.saturating_sub(ms) <= retention_ms)
            || self.core.job_guard.read().as_ref().is_some_and(|guard| guard.first_needed(&image, self.at) < end)
    }
}

pub(super) fn log_retention(partition: &Partition, offsets: Range<Offset>, deleted: DeletedSegments) {
    let DeletedSegments { segments, bytes, expired } = deleted;
    let reason = {
        let log = &partition.settings.read().log;
        let local = if log.is_tiered { "local." } else { "" };
        let by_time = (expired > 0).then(|| format!("{local}retention.ms={}", log.retention_ms));
        let by_size = (expired < segments).then(|| format!("{local}retention.bytes={}", log.retention_bytes));
        Vec::from_iter(by_time.into_iter().chain(by_size)).join(" and ")
    };
    tracing::info!(
        partition = %partition.name(),
        segments,
        bytes,
        "retention deleted offsets {offsets:?} from the disk because of {reason}"
    );
}

impl Cleanup<'_> {
    pub fn expire_producers(self) {
        self.state.log.expire_producers(self.now);
    }

    /// Applies retention. Replicas roll and compact their segments independently, so only the leader advances the log
    /// start offset that consumers see. That includes the local start of a tiered log, which consumers see once tiering
    /// is disabled. A follower on a full disk applies retention itself, because it has stopped replicating and so does
    /// not receive the leader's log start offset.
    pub fn delete_old_segments(self, partition: &Partition, is_disk_full: bool) -> Result<DeletedSegments, LogError> {
        let log = &self.policy.log;
        // A less compacted follower can exceed `retention.bytes` while its leader does not, and would delete live keys.
        let may_be_larger = log.compact && log.retention_bytes >= 0;
        let decides = matches!(self.state.role, Role::Leader(_)) || (is_disk_full && !may_be_larger);
        let upto = if decides { self.state.deletable_upto() } else { self.state.log.log_start_offset() };
        // A tiered log still has its deleted segments in object storage.
        self.state.log.delete_old_segments(upto, self.now, &|end| !log.is_tiered && partition.is_needed(end))
    }

    /// Starts a compaction of the committed part of the log. `None` if there is nothing to compact.
    pub fn begin_compaction(self, limits: CompactionLimits) -> Result<Option<ActiveCompaction>, LogError> {
        let Cleanup { state, policy, now } = self;
        if !policy.log.compact {
            return Ok(None);
        }
        let replicated_offset = state.replicated_offset();
        let begun = state.log.begin_compaction(state.high_watermark, limits, now)?;
        Ok(begun.map(|pass| ActiveCompaction { pass: pass.keeping_deletions_from(replicated_offset), policy }))
    }

    /// Records on disk that the compacted segment `group` is about to replace the original segments. Returns false if
    /// the cleanup policy or the log has changed. The compaction must then end.
    pub fn announce_swap(self, compaction: &ActiveCompaction, group: &CleanedGroup) -> Result<bool, LogError> {
        Ok(self.allows(compaction) && self.state.log.announce_swap(group)?)
    }

    /// Replaces the original segments with the compacted segment `group`. Returns false in the same cases as
    /// [`announce_swap`](Self::announce_swap).
    pub fn swap(self, compaction: &ActiveCompaction, group: CleanedGroup) -> Result<bool, LogError> {
        Ok(self.allows(compaction) && self.state.log.swap(group, self.now)?)
    }

    /// Whether the topic's current settings still permit every removal that was permitted when `compaction` began.
    fn allows(&self, compaction: &ActiveCompaction) -> bool {
        let (present, initial) = (&self.policy.log, &compaction.policy.log);
        present.compact
            && present.min_compaction_lag_ms <= initial.min_compaction_lag_ms
            && present.delete_retention_ms <= initial.delete_retention_ms
    }
}
