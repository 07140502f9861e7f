//! Reads transaction markers from a log.

use raftsman_coordinator::runtime::{TransactionEnd, TransactionalProducer};
use raftsman_records::{ControlRecordType, RecordBatch};
use raftsman_types::{Offset, TopicIdPartition};

use crate::simulation::invariants::violation::Violation;

/// A committed marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LoggedMarker {
    pub offset: Offset,
    pub producer: TransactionalProducer,
    pub end: TransactionEnd,
    pub coordinator_epoch: i32,
}

impl LoggedMarker {
    /// `None` if the batch is not a transaction marker.
    pub fn of(at: TopicIdPartition, batch: &RecordBatch) -> Result<Option<LoggedMarker>, Violation> {
        let unreadable = |error: raftsman_records::BatchError| {
            Violation::new("committed records are readable", format!("{at}: {error}"))
        };
        let Some(record) = batch.control_record().map_err(unreadable)? else { return Ok(None) };
        let end = match record.control_type {
            ControlRecordType::Commit => TransactionEnd::Committed,
            ControlRecordType::Abort => TransactionEnd::Aborted,
            _ => return Ok(None),
        };
        let header = batch.header();
        let producer = TransactionalProducer { id: header.producer_id, epoch: header.producer_epoch };
        let (offset, coordinator_epoch) = (record.offset, record.coordinator_epoch);
        Ok(Some(LoggedMarker { offset, producer, end, coordinator_epoch }))
    }
}
