use std::collections::BTreeSet;

use raftsman_records::{ControlRecordType, Record, split_batches};
use raftsman_types::{Offset, ProducerId};

use crate::simulation::environment::event::FetchedData;

/// A fetch as a `read_committed` client sees it.
#[derive(Debug, Default)]
pub(crate) struct CommittedFetch {
    /// The records from the fetched offset on.
    pub records: Vec<Record>,
    /// The offsets of aborted records.
    pub left_out: Vec<Offset>,
    /// The next offset to fetch.
    pub next: Offset,
}

/// Leaves out aborted records as Kafka's clients do: those of a producer from the first offset of
/// its aborted transaction up to the marker.
pub(crate) fn committed(data: &FetchedData, from: Offset) -> CommittedFetch {
    let mut aborted = data.aborted.clone();
    aborted.sort_by_key(|transaction| transaction.first_offset);
    let mut aborted = aborted.into_iter().peekable();
    let mut aborting: BTreeSet<ProducerId> = BTreeSet::new();
    let mut read = CommittedFetch { next: from, ..CommittedFetch::default() };
    for batch in data.chunks.iter().flat_map(|chunk| split_batches(chunk.clone(), false)).flatten() {
        while let Some(transaction) = aborted.next_if(|transaction| transaction.first_offset <= batch.last_offset()) {
            aborting.insert(transaction.producer_id);
        }
        let producer = batch.header().producer_id;
        if batch.is_control() {
            let marker = batch.control_record().ok().flatten().map(|record| record.control_type);
            if marker == Some(ControlRecordType::Abort) {
                aborting.remove(&producer);
            }
        } else if batch.is_transactional() && aborting.contains(&producer) {
            read.left_out.extend((batch.base_offset()..=batch.last_offset()).filter(|offset| *offset >= from));
        } else {
            read.records.extend(batch.records().flatten().filter(|record| record.offset >= from));
        }
        read.next = read.next.max(batch.last_offset() + 1);
    }
    read
}
