use std::collections::BTreeMap;

use raftsman_client::scan::Status;
use raftsman_records::{BatchError, ControlRecordType, RecordBatch};
use raftsman_types::Offset;

/// The leader epoch and the last offset. Replicas agree on both, whereas a truncation lets offsets be used again.
type BatchId = (i32, Offset);

/// The distinct batches in the quarantines of one partition, and how their transactions have ended.
#[derive(Default)]
pub(super) struct Outcomes {
    batches: BTreeMap<BatchId, Status>,
    /// The batches that wait for a marker, by producer ID.
    open: BTreeMap<i64, Vec<BatchId>>,
}

impl Outcomes {
    /// Takes a directory's batches in order.
    pub fn observe(&mut self, batch: &RecordBatch) -> Result<(), BatchError> {
        let producer = batch.header().producer_id.0;
        if batch.is_control() {
            let status = match batch.control_record()?.map(|marker| marker.control_type) {
                Some(ControlRecordType::Commit) => Status::Committed,
                Some(ControlRecordType::Abort) => Status::Aborted,
                _ => return Ok(()),
            };
            self.batches.extend(self.open.remove(&producer).into_iter().flatten().map(|id| (id, status)));
        } else if batch.is_transactional() {
            self.batches.entry(id_of(batch)).or_insert(Status::HeldBack);
            self.open.entry(producer).or_default().push(id_of(batch));
        } else {
            self.batches.insert(id_of(batch), Status::Committed);
        }
        Ok(())
    }

    /// Call this between directories and at corrupt bytes, because a later marker may end another transaction.
    pub fn interrupt(&mut self) {
        self.open.clear();
    }

    /// `None` for a marker, and for a batch that was already taken.
    pub fn take(&mut self, batch: &RecordBatch) -> Option<Status> {
        self.batches.remove(&id_of(batch))
    }

    pub fn is_empty(&self) -> bool {
        self.batches.is_empty()
    }
}

fn id_of(batch: &RecordBatch) -> BatchId {
    (batch.header().partition_leader_epoch.0, batch.last_offset())
}
