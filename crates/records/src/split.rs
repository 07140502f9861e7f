use bytes::{Buf, Bytes};

use crate::batch::RecordBatch;
use crate::error::BatchError;

/// Consecutive batches in one or more buffers. The usual single buffer needs no allocation.
pub type Chunks = smallvec::SmallVec<Bytes, 1>;

/// Splits consecutive batches, as in a fetch response or a segment, without copying.
///
/// With `allow_partial` an incomplete batch at the end is ignored, because a fetch response ends
/// like this at its size limit. Otherwise it is an error.
pub fn split_batches(bytes: Bytes, allow_partial: bool) -> BatchIter {
    BatchIter { rest: bytes, allow_partial }
}

/// Iterates over batches; returned by [`split_batches`]. An error is the last item.
#[derive(Debug)]
pub struct BatchIter {
    rest: Bytes,
    allow_partial: bool,
}

impl Iterator for BatchIter {
    type Item = Result<RecordBatch, BatchError>;

    fn next(&mut self) -> Option<Result<RecordBatch, BatchError>> {
        if self.rest.is_empty() {
            return None;
        }
        match RecordBatch::parse(self.rest.clone()) {
            Ok(batch) => {
                self.rest.advance(batch.size_in_bytes());
                Some(Ok(batch))
            }
            Err(error) => {
                self.rest.clear();
                let partial = matches!(error, BatchError::Truncated { .. });
                if partial && self.allow_partial { None } else { Some(Err(error)) }
            }
        }
    }
}
