//! Loads and expires the producers of a log.

use raftsman_types::{Offset, WallTime};

use super::Log;
use super::partition_files::load_snapshot;
use crate::error::StorageError;
use crate::index::TransactionIndex;
use crate::producer::ProducerSnapshot;

impl Log {
    /// Forgets producers that were idle for `producer.id.expiration.ms`.
    pub fn expire_producers(&mut self, now: WallTime) {
        self.producers.expire(now, self.config.producer_id_expiration_ms);
    }

    /// Returns the newest snapshot from which a replay finds all aborts that the transaction indexes lack. `snapshots`
    /// has the offsets of the `.snapshot` files.
    pub(super) fn snapshot_to_replay_from(
        &mut self,
        snapshots: &[Offset],
    ) -> Result<Option<ProducerSnapshot>, StorageError> {
        let in_doubt = self.segments.iter().find(|segment| segment.needs_transaction_index);
        let complete_below = in_doubt.map(|segment| segment.resumed_at.unwrap_or(segment.base_offset));
        let limit = complete_below.unwrap_or(Offset::MAX).min(self.log_end_offset);
        let stored = load_snapshot(&self.storage, snapshots, self.segments[0].base_offset, limit)?;
        let after = stored.as_ref().map_or(0, |stored| stored.offset).max(self.segments[0].base_offset);
        let snapshot = self.recovery_producers(after, limit)?.or(stored);
        let from = snapshot.as_ref().map(|snapshot| snapshot.offset);
        let Some(i) = self.segments.iter().position(|it| it.resumed_at.is_some() && it.resumed_at != from) else {
            return Ok(snapshot);
        };
        // The replay has to pass the batches that recovery has skipped, and reads only their headers.
        self.segments[i].resumed_at = None;
        self.segments[i].transactions = TransactionIndex::default();
        self.distrust_transaction_index(i)?;
        self.snapshot_to_replay_from(snapshots)
    }

    /// Replaces the producer state with that of a snapshot, and keeps the high watermark.
    pub(super) fn load_producers(&mut self, snapshot: ProducerSnapshot) -> Result<(), StorageError> {
        let written_by = match self.segments.iter().rfind(|segment| segment.base_offset < snapshot.offset) {
            Some(segment) if snapshot.lacks_times() => segment.modified(&self.storage)?,
            _ => self.producers.budget().now(),
        };
        let high_watermark = self.known_high_watermark();
        snapshot.load_into(&mut self.producers, written_by);
        self.on_high_watermark_updated(high_watermark);
        Ok(())
    }
}
