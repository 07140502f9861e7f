//! Loads and expires the producers of a log.

use raftsman_types::WallTime;

use super::Log;
use crate::error::StorageError;
use crate::producer::ProducerSnapshot;

impl Log {
    /// Forgets producers that were idle for `producer.id.expiration.ms`.
    pub fn expire_producers(&mut self, now: WallTime) {
        self.producers.expire(now, self.config.producer_id_expiration_ms);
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
