use std::collections::BTreeMap;

use bytes::Bytes;
use raftsman_coordinator::runtime::TransactionEnd;
use raftsman_records::split_batches;
use raftsman_types::{Offset, ProducerId, TopicIdPartition};

use super::marker::LoggedMarker;
use super::marker_epochs::MarkerEpochs;
use crate::simulation::invariants::violation::{Checked, Violation};

/// The outcome of every transaction in every partition, according to the committed markers.
#[derive(Debug, Default)]
pub(crate) struct TransactionTruth {
    partitions: BTreeMap<TopicIdPartition, PartitionTransactions>,
    epochs: MarkerEpochs,
}

#[derive(Debug, Default)]
struct PartitionTransactions {
    /// The offsets of records in open transactions.
    open: BTreeMap<ProducerId, Vec<Offset>>,
    /// The outcome of each record's transaction. Records of open transactions or of none have no
    /// entry.
    ends: BTreeMap<Offset, TransactionEnd>,
}

impl TransactionTruth {
    /// How the transaction of a record ended; `None` if it has none, or an open one.
    pub fn end_of(&self, at: TopicIdPartition, offset: Offset) -> Option<TransactionEnd> {
        self.partitions.get(&at)?.ends.get(&offset).copied()
    }

    /// The offsets of the records in open transactions.
    pub fn open_offsets(&self, at: TopicIdPartition) -> impl Iterator<Item = Offset> {
        self.partitions.get(&at).into_iter().flat_map(|partition| partition.open.values().flatten().copied())
    }

    /// Takes in the newly committed offsets `from..upto` of a partition. `is_decided` tells whether
    /// the transaction's coordinator has decided a marker's outcome.
    pub(crate) fn committed(
        &mut self,
        at: TopicIdPartition,
        (from, upto): (Offset, Offset),
        chunks: &[Bytes],
        is_decided: impl Fn(&LoggedMarker) -> bool,
    ) -> Checked {
        let partition = self.partitions.entry(at).or_default();
        // `Truth` has already reported batches that cannot be decoded.
        for batch in chunks.iter().flat_map(|chunk| split_batches(chunk.clone(), false)).flatten() {
            if batch.base_offset() < from || batch.last_offset() >= upto {
                continue;
            }
            if let Some(marker) = LoggedMarker::of(at, &batch)? {
                self.epochs.check(at, &marker)?;
                if !is_decided(&marker) {
                    let what = format!("{at}: {marker:?}");
                    return Err(Violation::new("markers say what the coordinator decided", what));
                }
                let offsets = partition.open.remove(&marker.producer.id).unwrap_or_default();
                partition.ends.extend(offsets.into_iter().map(|offset| (offset, marker.end)));
            } else if batch.is_transactional() && !batch.is_control() {
                let open = partition.open.entry(batch.header().producer_id).or_default();
                open.extend(batch.base_offset()..=batch.last_offset());
            }
        }
        Ok(())
    }

    /// Describes a transaction that is open in some partition, if there is one.
    pub fn unsettled(&self) -> Option<String> {
        self.partitions.iter().find_map(|(at, partition)| {
            let (producer, offsets) = partition.open.first_key_value()?;
            Some(format!("{at}: a transaction of producer {producer:?} is open at {offsets:?}"))
        })
    }
}
