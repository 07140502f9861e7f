//! The committed writes, and what consumers must get because of them.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use raftsman_log::Log;
use raftsman_records::{ControlRecordType, split_batches};
use raftsman_types::{LeaderEpoch, Offset};

/// Keys and values by offset.
pub type Records = BTreeMap<Offset, (Bytes, Option<Bytes>)>;

#[derive(Debug, Default)]
pub struct Truth {
    /// The records outside of transactions, and those of committed transactions.
    pub visible: Records,
    /// The records of each producer's open transaction.
    pub open: [Records; 3],
    pub markers: BTreeSet<Offset>,
    /// The end offset of each leader epoch that has records.
    pub epoch_ends: BTreeMap<LeaderEpoch, Offset>,
    pub start: Offset,
    pub end: Offset,
}

impl Truth {
    /// Checks an in-sync replica, whose older records may be in `tiered`. Returns the records that a consumer gets.
    pub fn check(&self, log: &Log, tiered: &Records) -> Records {
        let local_start = log.log_start_offset();
        let stable = log.last_stable_offset();
        assert_eq!(log.log_end_offset(), self.end);
        assert!(local_start >= self.start, "deleted records are back");
        let open = || self.open.iter().flat_map(Records::keys).copied();
        let earliest = open().min().unwrap_or(self.end);
        let latest = open().filter(|offset| *offset >= local_start).min().unwrap_or(self.end);
        assert!((earliest..=latest).contains(&stable), "last stable offset {stable}, not {earliest}..={latest}");

        let mut found = read_committed(log, local_start);
        found.extend(tiered.range(self.start..local_start).map(|(offset, record)| (*offset, record.clone())));
        for (offset, record) in &found {
            assert_eq!(self.visible.get(offset), Some(record), "offset {offset} is not committed");
        }
        let expected = self.visible.range(self.start..stable);
        assert_eq!(live_keys(found.iter()), live_keys(expected.clone()), "the live keys differ");
        assert!(log.config().compact || found.iter().eq(expected), "records are missing");
        for (epoch, end) in self.epoch_ends.iter().filter(|(_, end)| **end > local_start) {
            assert_eq!(log.end_offset_for(*epoch), Some((*epoch, *end)), "the end of an epoch has moved");
        }
        found
    }

    /// Returns whether the last record of some key is a tombstone that is not among the `found` records.
    pub fn has_expired_tombstone(&self, found: &Records, stable: Offset) -> bool {
        let newest: BTreeMap<_, _> = self.visible.range(self.start..stable).map(|(at, (key, _))| (key, at)).collect();
        newest.values().any(|offset| !found.contains_key(offset))
    }
}

/// Returns the offset of each key's last record, unless that is a tombstone.
pub fn live_keys<'a>(records: impl Iterator<Item = (&'a Offset, &'a (Bytes, Option<Bytes>))>) -> BTreeSet<Offset> {
    let newest: BTreeMap<_, _> = records.map(|(offset, (key, value))| (key, value.as_ref().map(|_| *offset))).collect();
    newest.into_values().flatten().collect()
}

/// Reads as Kafka's clients do. They know only where an aborted transaction begins, and need its marker to end it.
pub fn read_committed(log: &Log, mut from: Offset) -> Records {
    let mut found = Records::new();
    let stable = log.last_stable_offset();
    while from < stable {
        let read = log.read(from, 700, Offset::MAX, true).expect("readable");
        let mut upcoming = log.aborted_transactions(from, read.next_offset).expect("readable");
        let mut aborting = BTreeSet::new();
        for batch in split_batches(read.chunks.concat().into(), false).map(Result::unwrap) {
            let producer = batch.header().producer_id;
            aborting
                .extend(upcoming.extract_if(.., |it| it.first_offset <= batch.last_offset()).map(|it| it.producer_id));
            match batch.control_record().unwrap() {
                Some(control) if control.control_type == ControlRecordType::Abort => _ = aborting.remove(&producer),
                None if !aborting.contains(&producer) => {
                    let records = batch.records().map(Result::unwrap).filter(|it| (from..stable).contains(&it.offset));
                    found.extend(records.map(|it| (it.offset, (it.key.expect("a key"), it.value))));
                }
                _ => {}
            }
        }
        assert!(read.next_offset > from, "a consumer is stuck at {from}");
        from = read.next_offset;
    }
    found
}
