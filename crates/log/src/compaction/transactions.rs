use std::collections::{HashMap, HashSet, VecDeque};

use raftsman_records::{BatchHeader, ControlRecord, ControlRecordType};
use raftsman_types::{Offset, ProducerId};

use crate::index::AbortedTransaction;

/// Tracks transactions while compaction scans a log. It finds aborted batches, and it finds markers whose transaction
/// has no data left. Every tracked transaction has ended, because compaction stays below the last stable offset.
#[derive(Debug, Clone, Default)]
pub(crate) struct CleanedTransactions {
    /// Aborted transactions that the scan has not reached yet, ordered by first offset.
    upcoming: VecDeque<AbortedTransaction>,
    aborted: HashMap<ProducerId, OngoingAbortedTransaction>,
    committed: HashSet<ProducerId>,
}

#[derive(Debug, Clone)]
struct OngoingAbortedTransaction {
    transaction: AbortedTransaction,
    /// Whether the log still contains a data batch of this transaction.
    has_data: bool,
}

/// What compaction may do with a transaction marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct MarkerStatus {
    /// Whether the marker's transaction has no data left, so that the marker can be removed after
    /// `delete.retention.ms`.
    pub(crate) is_obsolete: bool,
    /// The entry to write to the compacted segment's transaction index, if the marker aborts a transaction that still
    /// has data.
    pub(crate) aborted: Option<AbortedTransaction>,
}

impl CleanedTransactions {
    pub(crate) fn new(mut aborted: Vec<AbortedTransaction>) -> CleanedTransactions {
        aborted.sort_unstable_by_key(|transaction| transaction.first_offset);
        CleanedTransactions { upcoming: aborted.into(), ..CleanedTransactions::default() }
    }

    /// Processes a data batch and returns whether its transaction was aborted.
    pub(crate) fn data(&mut self, header: &BatchHeader) -> bool {
        self.advance(header.last_offset());
        if !header.is_transactional() {
            return false;
        }
        match self.aborted.get_mut(&header.producer_id) {
            Some(under_way) => {
                under_way.has_data = true;
                true
            }
            None => {
                self.committed.insert(header.producer_id);
                false
            }
        }
    }

    /// Processes a control batch. `control` is `None` if an earlier compaction removed the batch's control record.
    pub(crate) fn marker(&mut self, header: &BatchHeader, control: Option<&ControlRecord>) -> MarkerStatus {
        self.advance(header.last_offset());
        let Some(control) = control else { return MarkerStatus { is_obsolete: true, aborted: None } };
        match control.control_type {
            ControlRecordType::Abort => {
                let ended = self.aborted.remove(&header.producer_id);
                let aborted = ended.filter(|ended| ended.has_data).map(|ended| ended.transaction);
                MarkerStatus { is_obsolete: aborted.is_none(), aborted }
            }
            ControlRecordType::Commit => {
                MarkerStatus { is_obsolete: !self.committed.remove(&header.producer_id), aborted: None }
            }
            _ => MarkerStatus { is_obsolete: false, aborted: None },
        }
    }

    fn advance(&mut self, offset: Offset) {
        while self.upcoming.front().is_some_and(|next| next.first_offset <= offset) {
            if let Some(transaction) = self.upcoming.pop_front() {
                let under_way = OngoingAbortedTransaction { transaction, has_data: false };
                self.aborted.entry(transaction.producer_id).or_insert(under_way);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use raftsman_records::{
        BatchBuilder, Compression, RecordBatch, end_transaction_marker, patch_base_offset_and_epoch,
    };
    use raftsman_types::{LeaderEpoch, ProducerEpoch};

    use super::*;

    fn at(offset: Offset, bytes: &Bytes) -> RecordBatch {
        let mut bytes = bytes.to_vec();
        patch_base_offset_and_epoch(&mut bytes, offset, LeaderEpoch(0));
        RecordBatch::parse(bytes.into()).expect("whole")
    }

    fn data(id: i64, offset: Offset) -> RecordBatch {
        let builder = BatchBuilder::new(Compression::None).producer(ProducerId(id), ProducerEpoch(0), 0);
        let mut builder = builder.transactional(true);
        builder.append(0, Some(b"k"), Some(b"v"), &[]);
        at(offset, &builder.build(0, LeaderEpoch(0)))
    }

    fn ends(transactions: &mut CleanedTransactions, id: i64, offset: Offset, commit: bool) -> MarkerStatus {
        let marker = at(offset, &end_transaction_marker(ProducerId(id), ProducerEpoch(0), commit, 0, 0));
        let control = marker.control_record().expect("readable");
        transactions.marker(marker.header(), control.as_ref())
    }

    fn aborted(id: i64, first_offset: Offset, last_offset: Offset) -> AbortedTransaction {
        AbortedTransaction {
            producer_id: ProducerId(id),
            first_offset,
            last_offset,
            last_stable_offset: last_offset + 1,
        }
    }

    #[test]
    fn aborted_and_committed_data_of_a_producer_are_distinguished() {
        let first = aborted(1, 10, 14);
        let mut transactions = CleanedTransactions::new(vec![aborted(1, 20, 24), first]);
        assert!(!transactions.data(data(1, 5).header()));
        assert_eq!(ends(&mut transactions, 1, 6, true), MarkerStatus { is_obsolete: false, aborted: None });
        assert!(transactions.data(data(1, 10).header()));
        assert!(!transactions.data(data(2, 11).header()));
        assert_eq!(ends(&mut transactions, 1, 14, false), MarkerStatus { is_obsolete: false, aborted: Some(first) });
        assert!(!transactions.data(data(1, 15).header()));
        assert_eq!(ends(&mut transactions, 2, 16, true), MarkerStatus { is_obsolete: false, aborted: None });
    }

    #[test]
    fn a_marker_without_data_is_obsolete() {
        let spent = MarkerStatus { is_obsolete: true, aborted: None };
        let mut transactions = CleanedTransactions::new(vec![aborted(1, 10, 14)]);
        assert_eq!(ends(&mut transactions, 2, 8, true), spent);
        assert_eq!(ends(&mut transactions, 1, 14, false), spent);
        let marker = at(20, &end_transaction_marker(ProducerId(1), ProducerEpoch(0), true, 0, 0));
        assert_eq!(transactions.marker(marker.header(), None), spent, "it was emptied before");
    }
}
