//! Keeps a copy of the committed records that a replica has to drop.

use raftsman_log::LogError;
use raftsman_log::dir::QuarantineKind;
use raftsman_types::Offset;

use super::{Partition, ReplicaState};

impl Partition {
    /// Copies the records at and after `from` to the quarantine directory. Call it before
    /// truncating committed records.
    pub(super) fn quarantine_tail(&self, state: &mut ReplicaState, from: Offset) -> Result<(), LogError> {
        self.quarantine(state, from, QuarantineKind::Truncated)
    }

    /// Empties a follower's log, so that it is copied from offset `at` on. Committed records stay in quarantine
    /// until then, because the leader's copy may turn out to be corrupt.
    pub(super) fn restart_log(&self, state: &mut ReplicaState, at: Offset, producers: &[u8]) -> Result<(), LogError> {
        if at < state.high_watermark {
            self.quarantine(state, Offset::MIN, QuarantineKind::Replaced)?;
        }
        state.log.reset_with_producers(at, producers)
    }

    fn quarantine(&self, state: &mut ReplicaState, from: Offset, kind: QuarantineKind) -> Result<(), LogError> {
        if from.max(state.log.log_start_offset()) >= state.log.log_end_offset() {
            return Ok(());
        }
        let directory = self.directory();
        let now = self.core.wall_time();
        let entry = (self.at, &self.topic, kind);
        directory.quarantine.add(&directory.files, entry, now, |path, _| state.log.copy_tail(from, path, now))?;
        self.core.findings.wake.notify_one();
        Ok(())
    }

    /// Truncates a follower's log to `to`. If that removes committed records, first copies the removed records to the
    /// quarantine directory.
    pub(super) fn truncate_to_leader(&self, state: &mut ReplicaState, to: Offset) -> Result<(), LogError> {
        if to < state.high_watermark {
            // If a cluster link's rewind has emptied a mirror's log, quarantine only the records from `common_end` on.
            // The link's source cluster has the earlier records.
            let mirror = self.settings.read().mirror.as_ref().map(|mirror| mirror.offsets_of(self.at.partition));
            let emptied = mirror.filter(|it| it.old_end > 0 && it.new_end < it.common_end && it.source_start == 0);
            self.quarantine_tail(state, emptied.map_or(to, |it| it.common_end.max(to)))?;
        }
        self.truncate_follower(state, to)
    }
}
