use raftsman_records::BatchHeader;
use raftsman_types::Offset;

use super::Log;
use crate::cold_read::ColdRead;
use crate::error::ReadError;
use crate::storage::LogStorage;

impl Log {
    /// Returns the timestamp of the batch that contains `offset`, in milliseconds since 1970, or -1 if the batch has
    /// none. If the record was deleted or compacted away, the next batch is used. Returns `None` if the batch is not in
    /// the tail cache.
    pub fn recent_time_of(&self, offset: Offset) -> Option<i64> {
        let (_, _, bytes) = self.tail.appends_from(offset)?.next()?;
        let mut position = 0;
        while let Ok(header) = BatchHeader::parse(bytes.get(position..)?) {
            if header.last_offset() >= offset {
                return Some(time_of(&header));
            }
            position += header.size_in_bytes();
        }
        None
    }

    /// Like [`Log::recent_time_of`], but reads the segment files, so it works for any offset and may block on the disk.
    /// Returns `None` if there is no batch at or after `offset`.
    ///
    /// # Errors
    /// Corrupt data or an I/O error.
    pub fn time_of(&self, offset: Offset) -> Result<Option<i64>, ReadError> {
        self.check_online()?;
        self.find_time(&self.storage, offset)
    }

    /// Like [`Log::time_of`], but returns a [`ColdRead`] instead of blocking on the disk; see
    /// [`Log::read_without_waiting`].
    ///
    /// # Errors
    /// As for [`Log::time_of`].
    pub fn time_of_without_waiting(&self, offset: Offset) -> Result<Result<Option<i64>, ColdRead>, ReadError> {
        self.check_online()?;
        self.storage.without_waiting(|storage| self.find_time(storage, offset))
    }

    fn find_time(&self, storage: &LogStorage, offset: Offset) -> Result<Option<i64>, ReadError> {
        let first = self.segments.partition_point(|segment| segment.base_offset <= offset).saturating_sub(1);
        for segment in self.segments[first..].iter().filter(|segment| segment.size > 0) {
            let file = segment.reader(storage)?;
            if let Some(found) = segment.find(storage, &*file, offset)? {
                return Ok(Some(time_of(&found.header)));
            }
        }
        Ok(None)
    }
}

fn time_of(header: &BatchHeader) -> i64 {
    // If compaction has set a delete horizon, `base_timestamp` holds that horizon instead of a record's timestamp.
    if header.has_delete_horizon() || header.is_log_append_time() {
        header.max_timestamp
    } else {
        header.base_timestamp
    }
}
