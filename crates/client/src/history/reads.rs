//! The records that members of a consumer group got, and the offsets they committed.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use super::{Found, Verdict};

/// For each partition, an offset that the group is known to have committed. A later offset fetch must not return a
/// lower one.
pub type CommitFloor = BTreeMap<i32, i64>;

/// The reads of one member with one assignment.
#[derive(Debug, Clone, Default)]
pub(super) struct Reading {
    floor: CommitFloor,
    given: Vec<Found>,
}

/// All records that the members of one group received.
#[derive(Debug, Clone, Default)]
pub struct Reads {
    readings: Vec<Reading>,
    committed: CommitFloor,
}

impl Reads {
    /// The offsets that are certainly committed now. A member that joins afterwards must not start
    /// before them.
    pub fn floor(&self) -> CommitFloor {
        self.committed.clone()
    }

    /// Records that a member received an assignment. `floor` must be taken before the member joined. Returns the
    /// index of the new reading.
    pub fn begin(&mut self, floor: CommitFloor) -> usize {
        self.readings.push(Reading { floor, given: Vec::new() });
        self.readings.len() - 1
    }

    /// Notes a record that a member got in this reading.
    pub fn give(&mut self, reading: usize, record: Found) {
        if let Some(reading) = self.readings.get_mut(reading) {
            reading.given.push(record);
        }
    }

    /// Notes an acknowledged commit.
    pub fn commit(&mut self, partition: i32, offset: i64) {
        let committed = self.committed.entry(partition).or_insert(offset);
        *committed = (*committed).max(offset);
    }

    /// Number of records that were read, including repetitions by later owners.
    pub fn len(&self) -> usize {
        self.readings.iter().map(|reading| reading.given.len()).sum()
    }

    /// Whether no record was read.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether the group has read all of these records.
    pub fn has_all(&self, records: &[Found]) -> bool {
        self.missing(records).is_empty()
    }

    pub(super) fn given(&self) -> impl Iterator<Item = &Found> {
        self.readings.iter().flat_map(|reading| &reading.given)
    }

    fn missing<'a>(&self, records: &'a [Found]) -> Vec<&'a Found> {
        let given: HashSet<(i32, i64)> = self.given().map(|record| (record.partition, record.offset)).collect();
        records.iter().filter(|record| !given.contains(&(record.partition, record.offset))).collect()
    }

    pub(super) fn judge(&self, found: &[Found], verdict: &mut Verdict) {
        if self.readings.is_empty() {
            return;
        }
        let mut log: BTreeMap<i32, BTreeSet<i64>> = BTreeMap::new();
        for record in found {
            log.entry(record.partition).or_default().insert(record.offset);
        }
        for reading in &self.readings {
            reading.judge(&log, verdict);
        }
        verdict.unread.extend(self.missing(found).into_iter().map(|record| record.name.clone()));
    }
}

impl Reading {
    fn judge(&self, log: &BTreeMap<i32, BTreeSet<i64>>, verdict: &mut Verdict) {
        let nothing = BTreeSet::new();
        let mut last: BTreeMap<i32, i64> = BTreeMap::new();
        for Found { partition, offset, name } in &self.given {
            let before = last.insert(*partition, *offset);
            let floor = self.floor.get(partition).copied().unwrap_or(0);
            match before {
                None if *offset < floor => verdict.regressed.push(name.clone()),
                None => (),
                Some(before) if *offset <= before => verdict.nonmonotonic_polls.push(name.clone()),
                Some(before) => {
                    let log = log.get(partition).unwrap_or(&nothing);
                    if log.range(before + 1..*offset).next().is_some() {
                        verdict.skipped_polls.push(name.clone());
                    }
                }
            }
        }
    }
}
