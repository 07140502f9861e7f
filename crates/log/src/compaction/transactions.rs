use std::collections::{HashMap, HashSet, VecDeque};

use raftsman_records::{BatchHeader, ControlRecord, ControlRecordType};
use raftsman_types::ProducerId;

use crate::index::AbortedTransaction;

/// Tracks transactions while compaction scans a log. It finds aborted batches, and it finds markers whose transaction
/// has no data left. Every tracked transaction has ended, because compaction stays below the last stable offset.
#[derive(Debug, Clone, Default)]
pub(crate) struct CleanedTransactions {
    /// Each producer's aborted transactions that the scan has not passed yet, oldest first.
    aborted: HashMap<ProducerId, VecDeque<AbortedTransaction>>,
    /// The producers that have a data batch after their last marker.
    with_data: HashSet<ProducerId>,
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
        aborted.sort_unstable_by_key(|transaction| transaction.last_offset);
        let mut transactions = CleanedTransactions::default();
        for transaction in aborted {
            transactions.aborted.entry(transaction.producer_id).or_default().push_back(transaction);
        }
        transactions
    }

    /// Processes a data batch and returns whether its transaction was aborted.
    pub(crate) fn data(&mut self, header: &BatchHeader) -> bool {
        if !header.is_transactional() {
            return false;
        }
        self.with_data.insert(header.producer_id);
        self.aborted_transaction_of(header).is_some()
    }

    /// Processes a control batch. `control` is `None` if an earlier compaction removed the batch's control record.
    pub(crate) fn marker(&mut self, header: &BatchHeader, control: Option<&ControlRecord>) -> MarkerStatus {
        let Some(control) = control else { return MarkerStatus { is_obsolete: true, aborted: None } };
        let aborted = match control.control_type {
            ControlRecordType::Abort => self.aborted_transaction_of(header),
            ControlRecordType::Commit => None,
            _ => return MarkerStatus { is_obsolete: false, aborted: None },
        };
        let has_data = self.with_data.remove(&header.producer_id);
        MarkerStatus { is_obsolete: !has_data, aborted: aborted.filter(|_| has_data) }
    }

    /// Returns the aborted transaction that contains this batch. A transaction ends at its last offset, whether or not
    /// the scan has seen its marker: a scan may begin anywhere in the log.
    fn aborted_transaction_of(&mut self, header: &BatchHeader) -> Option<AbortedTransaction> {
        let aborted = self.aborted.get_mut(&header.producer_id)?;
        while aborted.front()?.last_offset < header.base_offset {
            aborted.pop_front();
        }
        aborted.front().filter(|next| next.first_offset <= header.last_offset()).copied()
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use raftsman_records::{
        BatchBuilder, Compression, RecordBatch, end_transaction_marker, patch_base_offset_and_epoch,
    };
    use raftsman_types::{LeaderEpoch, Offset, ProducerEpoch};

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
    fn a_scan_may_begin_after_an_abort_marker() {
        let mut transactions = CleanedTransactions::new(vec![aborted(1, 10, 14), aborted(1, 30, 34)]);
        assert!(!transactions.data(data(1, 20).header()));
        assert!(transactions.data(data(1, 30).header()));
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
