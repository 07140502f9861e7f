use std::path::PathBuf;

use bytes::Bytes;
use raftsman_records::{BATCH_HEADER_BYTES, BatchError, BatchHeader, RecordBatch};
use raftsman_types::Offset;

use crate::epoch_cache::EpochCache;
use crate::error::{ReadError, StorageError};
use crate::fs::{File, read_full_at};

/// Validates batches read from a segment. The CRC does not cover a batch's offset and leader epoch, so these are
/// checked against the neighbouring batches and the log's epoch cache.
pub(super) struct StoredBatches<'a> {
    pub(super) file: &'a dyn File,
    /// Builds the segment's path. It is called only to report an error.
    pub(super) path: &'a dyn Fn() -> PathBuf,
    pub(super) epochs: &'a EpochCache,
    pub(super) size: u64,
    /// The segment's end offset, exclusive.
    pub(super) end: Offset,
    /// The lowest offset at which the next batch may begin.
    pub(super) expected: Offset,
    /// Whether `expected` is known to be correct, rather than taken from an unverified batch header.
    pub(super) offset_is_confirmed: bool,
}

impl StoredBatches<'_> {
    /// Checks a block of bytes that was read at `position` and begins with a batch. Returns the total size of the
    /// leading valid batches, and an error if a corrupt batch follows them.
    pub(super) fn check(&mut self, block: &Bytes, position: u64) -> Result<(usize, Option<ReadError>), StorageError> {
        let mut good = 0;
        while block.len() - good >= BATCH_HEADER_BYTES {
            let at = position + good as u64;
            let header = match BatchHeader::parse(&block[good..]) {
                Ok(header) => header,
                Err(source) => return Ok((good, Some(self.corrupt(at, source)))),
            };
            let behind = at + header.size_in_bytes() as u64;
            if behind > self.size {
                let available = (self.size - at) as usize;
                let source = BatchError::Truncated { needed: header.size_in_bytes(), available };
                return Ok((good, Some(self.corrupt(at, source))));
            }
            let Some(bytes) = block.get(good..good + header.size_in_bytes()) else { break };
            let batch = RecordBatch::parse(block.slice_ref(bytes)).and_then(|batch| batch.check_crc());
            if let Err(source) = batch.and_then(|()| self.check_position(&header)) {
                return Ok((good, Some(self.corrupt(at, source))));
            }
            let offset_is_confirmed = self.offset_is_confirmed && header.base_offset == self.expected;
            if !offset_is_confirmed
                && header.next_offset() > self.next_base(block, good + header.size_in_bytes(), behind)?
            {
                let what = "it follows a gap and overlaps with the next batch";
                let source = BatchError::Inconsistent { base_offset: header.base_offset, what };
                return Ok((good, Some(self.corrupt(at, source))));
            }
            good += header.size_in_bytes();
            self.expected = header.next_offset();
            self.offset_is_confirmed = true;
        }
        Ok((good, None))
    }

    fn check_position(&self, header: &BatchHeader) -> Result<(), BatchError> {
        let base_offset = header.base_offset;
        let inconsistent = |what| Err(BatchError::Inconsistent { base_offset, what });
        if !header.has_sane_offsets() || base_offset < self.expected {
            return inconsistent("its offset does not match its position");
        }
        let epoch = self.epochs.epoch_of(header.last_offset());
        if epoch.is_some_and(|epoch| epoch != header.partition_leader_epoch) {
            return inconsistent("its leader epoch is not the one that leader-epoch-checkpoint has there");
        }
        Ok(())
    }

    /// Returns the base offset of the batch at the file position `position`, or the segment's end offset if the file
    /// ends there. `in_block` is the same position relative to `block`.
    fn next_base(&self, block: &Bytes, in_block: usize, position: u64) -> Result<Offset, StorageError> {
        if position >= self.size {
            return Ok(self.end);
        }
        let mut base = [0; 8];
        match block.get(in_block..in_block + base.len()) {
            Some(bytes) => base.copy_from_slice(bytes),
            None => {
                read_full_at(self.file, &mut base, position)
                    .map_err(|error| StorageError::new("read", &(self.path)(), error))?;
            }
        }
        Ok(Offset::from_be_bytes(base))
    }

    /// Returns the error for a segment file that is shorter than expected: only `available` bytes of the batch at
    /// `position` exist.
    pub(super) fn truncated(&self, position: u64, available: usize) -> ReadError {
        self.corrupt(position, BatchError::Truncated { needed: (self.size - position) as usize, available })
    }

    fn corrupt(&self, position: u64, source: BatchError) -> ReadError {
        ReadError::Corrupt { path: (self.path)(), position, source }
    }
}
