//! Feeds fetched batches to a [`LagScan`].

use std::ops::Range;
use std::time::Duration;

use raftsman_records::{LagScan, ScannedLag};
use raftsman_types::{ProducerId, TopicPartition};

use super::ReadRequest;
use crate::{Client, ClientError};

/// The sizes of successive fetches. Most scans end at the first batch, which a leader returns regardless of size.
const FETCH_BYTES: [i32; 5] = [16 << 10, 1 << 20, 1 << 20, 4 << 20, 8 << 20];

impl Client {
    /// Scans the offsets that a consumer has not read. The scan ends at an open transaction.
    ///
    /// # Errors
    /// The user may not read the topic, the records were deleted, or no server responded.
    pub async fn scan_lag(&self, at: &TopicPartition, unread: Range<i64>) -> Result<ScannedLag, ClientError> {
        let mut scan = LagScan::new(unread);
        for max_bytes in FETCH_BYTES {
            let Some(from) = scan.next_offset() else { break };
            let read = ReadRequest { from, max_bytes, max_wait: Duration::ZERO, read_committed: true };
            let data = self.fetch_partition(at, read).await?;
            let Some(bytes) = data.records.filter(|bytes| !bytes.is_empty()) else { break };
            let aborted = data.aborted_transactions.unwrap_or_default();
            scan.set_aborted(aborted.iter().map(|it| (ProducerId(it.producer_id), it.first_offset)).collect());
            scan.visit_batches(&bytes.into_contiguous());
        }
        Ok(scan.result())
    }
}
