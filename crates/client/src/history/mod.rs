//! Records what clients sent and read, so that it can be checked afterwards. The terms follow Jepsen's Kafka
//! workload: what was sent and with which [`Outcome`], what each reader received, and what the log contains at the
//! end.

mod judge;
mod reads;
mod transactions;
mod verdict;

use std::collections::{BTreeMap, HashMap};

pub use reads::{CommitFloor, Reads};
pub use transactions::{TransactionHistory, TransactionNumber, TransactionOutcome};
pub use verdict::{Indeterminate, Verdict};

/// The result of sending a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// The record may or may not be in the log.
    Unknown,
    /// Permanently rejected. The record must not be in the log.
    Rejected,
    /// Acknowledged, with the offset if the broker returned one.
    Acked(Option<i64>),
}

/// A record that a reader received.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Found {
    pub partition: i32,
    pub offset: i64,
    /// The unique text that the sender gave the record.
    pub name: String,
}

/// All records that were sent, with their results, to compare them with the records that a reader
/// finds afterwards.
///
/// Each record has a unique text as its name. Records with an unknown result may be in the log or
/// not. Acknowledged ones must be there once, in the order in which they were sent.
#[derive(Debug, Clone, Default)]
pub struct History {
    /// For each partition, the records in the order in which they were sent.
    sent: BTreeMap<i32, Vec<(String, Outcome)>>,
    places: HashMap<String, (i32, usize)>,
    acked: usize,
    reads: Reads,
}

impl History {
    /// Adds a record to the partition's send order. Call this before sending the record. Its outcome counts as
    /// unknown until [`settle`](History::settle) is called.
    pub fn send(&mut self, partition: i32, name: impl Into<String>) {
        let name = name.into();
        let records = self.sent.entry(partition).or_default();
        self.places.insert(name.clone(), (partition, records.len()));
        records.push((name, Outcome::Unknown));
    }

    /// Notes the result of a record. Ignored if the record was not sent.
    pub fn settle(&mut self, name: &str, outcome: Outcome) {
        let place = self.places.get(name).copied();
        let Some(record) = place.and_then(|(partition, at)| self.sent.get_mut(&partition)?.get_mut(at)) else { return };
        self.acked += usize::from(matches!(outcome, Outcome::Acked(_)));
        self.acked -= usize::from(matches!(record.1, Outcome::Acked(_)));
        record.1 = outcome;
    }

    /// Notes a record that was sent after all earlier ones of this partition, and acknowledged.
    pub fn ack(&mut self, partition: i32, name: impl Into<String>) {
        let name = name.into();
        self.send(partition, name.clone());
        self.settle(&name, Outcome::Acked(None));
    }

    /// How many records were acknowledged.
    pub fn len(&self) -> usize {
        self.acked
    }

    /// Whether nothing was acknowledged.
    pub fn is_empty(&self) -> bool {
        self.acked == 0
    }

    /// The acknowledged records of each partition in send order, as partition, name, and offset if the broker
    /// returned one.
    pub fn acked(&self) -> impl Iterator<Item = (i32, &str, Option<i64>)> {
        self.sent.iter().flat_map(|(partition, records)| {
            records.iter().filter_map(|(name, outcome)| match outcome {
                Outcome::Acked(offset) => Some((*partition, name.as_str(), *offset)),
                Outcome::Unknown | Outcome::Rejected => None,
            })
        })
    }

    /// Number of records that were sent.
    pub fn sent(&self) -> usize {
        self.sent.values().map(Vec::len).sum()
    }

    /// The records that the members of a consumer group got, and the offsets they committed.
    pub fn reads(&mut self) -> &mut Reads {
        &mut self.reads
    }

    /// Compares the records of a final reader, in the order of offsets for each partition, with
    /// what was sent and with what other readers got meanwhile.
    pub fn judge(&self, found: &[Found]) -> Verdict {
        let mut verdict = judge::judge_log(&self.sent, found);
        self.reads.judge(found, &mut verdict);
        judge::judge_offsets(&self.sent, self.reads.given(), found, &mut verdict);
        verdict
    }

    /// Of the records with an unknown result, how many are in the log and how many are not.
    pub fn indeterminate(&self, found: &[Found]) -> Indeterminate {
        let there: std::collections::HashSet<&str> = found.iter().map(|record| &*record.name).collect();
        let unknown = self.sent.values().flatten().filter(|(_, outcome)| *outcome == Outcome::Unknown);
        let (mut present, mut absent) = (0, 0);
        for (name, _) in unknown {
            *(if there.contains(&**name) { &mut present } else { &mut absent }) += 1;
        }
        Indeterminate { present, absent }
    }
}

#[cfg(test)]
mod tests;
