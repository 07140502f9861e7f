//! Reads batches from object storage for the repair of a segment, and finds corrupt objects.

use std::collections::BTreeMap;
use std::ops::Range;

use raftsman_log::CopiedRange;
use raftsman_records::split_batches;
use raftsman_tiering::{Address, BucketError, Examined, Reader, RemoteReadError, examine};
use raftsman_types::Offset;

use super::Tiering;
use crate::FetchError;

impl Tiering<'_> {
    /// Schedules a check of the object that begins at this offset, and its repair if it is corrupt.
    pub(super) fn report_corrupt_object(self, offset: Offset, cause: &str) {
        if self.partition.core.object_findings.report((self.partition.at, offset), &self.partition.topic, cause) {
            tracing::warn!(partition = %self.partition.name(), "checking tiered storage: {cause}");
        }
    }

    /// Converts a failed download to the client's error, and schedules a repair if the object is corrupt.
    pub(super) fn on_load_error(self, address: &Address, error: &BucketError) -> FetchError {
        let offset = self.partition.state.lock().tiered().map(|log| address.first_offset(log));
        let Some(offset) = offset.filter(|_| error.is_corruption()) else { return FetchError::Bucket };
        self.report_corrupt_object(offset, &error.to_string());
        match self.partition.core.object_findings.is_unrecoverable((self.partition.at, offset)) {
            true => FetchError::Corrupt,
            false => FetchError::Bucket,
        }
    }

    /// Verifies the first data object at or after `offset`, bypassing the cache, and schedules a
    /// repair if it is corrupt. Does nothing unless this replica leads a tiered log.
    ///
    /// # Errors
    /// The object storage is unavailable.
    pub async fn examine_object(self, offset: Offset) -> Result<Examined, BucketError> {
        let (log, local_start) = {
            let state = self.partition.state.lock();
            (state.copying_epoch().and(state.tiered().cloned()), state.log.log_start_offset())
        };
        let (Some(log), Some(remote), Some(prefix)) = (log, &self.partition.core.remote, self.prefix()) else {
            return Ok(Examined::Intact(None));
        };
        let examined = examine(&remote.reading, &prefix, &log, local_start, offset).await?;
        if let Examined::Corrupt(repair) = &examined {
            self.report_corrupt_object(repair.offsets().start, &repair.cause.to_string());
        }
        Ok(examined)
    }

    /// Returns the total size of the objects that [`examine_object`](Self::examine_object) can verify.
    pub fn examined_bytes(self) -> u64 {
        let state = self.partition.state.lock();
        state.copying_epoch().and(state.tiered()).map_or(0, |log| log.bytes)
    }

    /// Reads the first batches within `wanted` from tiered storage or the backup. Returns `None` if
    /// there are none.
    ///
    /// # Errors
    /// The object storage is unavailable.
    pub async fn read_remote_range(
        self,
        wanted: Range<Offset>,
        max_bytes: usize,
    ) -> Result<Option<CopiedRange>, BucketError> {
        let log = self.partition.state.lock().remote.log.clone();
        let (Some(log), Some(remote), Some(prefix)) = (log, &self.partition.core.remote, self.prefix()) else {
            return Ok(None);
        };
        let from = wanted.start.max(log.start);
        if from >= wanted.end.min(log.end) {
            return Ok(None);
        }
        let mut objects = BTreeMap::new();
        let read = loop {
            let read =
                Reader { log: &log, objects: &|address| objects.get(address).cloned() }.read(from, max_bytes, true);
            match read {
                Ok(Some(read)) => break read,
                Ok(None) | Err(RemoteReadError::Undecodable) => return Ok(None),
                Err(RemoteReadError::Missing(address)) => match address.load(&remote.reading, &prefix).await {
                    Ok(object) => drop(objects.insert(address, object)),
                    Err(BucketError::NotFound(_) | BucketError::Corrupt { .. }) => return Ok(None),
                    Err(error) => return Err(error),
                },
            }
        };
        let batches: Vec<_> = split_batches(read.bytes.clone(), false).map_while(Result::ok).collect();
        let Some(first) = batches.first().map(|batch| batch.base_offset()) else { return Ok(None) };
        let (inside, after) = batches.split_at(batches.partition_point(|batch| batch.last_offset() < wanted.end));
        // In a compacted topic, an offset gap before the first batch is normal, so the returned range includes it. In
        // any other topic, the gap means that records are missing from object storage.
        let start = if self.partition.settings.read().log.compact { first.min(from) } else { first };
        let end = after.first().map_or(read.next_offset, |next| next.base_offset()).min(wanted.end);
        let batches = read.bytes.slice(..inside.iter().map(|batch| batch.size_in_bytes()).sum::<usize>());
        Ok((start < end).then_some(CopiedRange { offsets: start..end, batches }))
    }
}
