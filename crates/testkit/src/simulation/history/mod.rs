//! What clients have seen, and the checks of it against the committed logs.

mod groups;
pub(crate) mod shares;
pub(crate) mod transactions;

use std::collections::BTreeMap;

use raftsman_types::{Offset, TopicIdPartition};

use self::groups::GroupHistory;
use self::shares::ShareHistory;
use self::transactions::TransactionHistory;
use super::invariants::{Checked, OFFSETS_TOPIC, Observer, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC, Violation};

/// A record's outcome, as its producer knows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RecordOutcome {
    /// It was acknowledged, by all in-sync replicas or the leader alone.
    Acked { all: bool },
    /// It may or may not be in the log.
    Unknown,
    /// It never left the producer.
    NotSent,
}

/// What clients have sent, had acknowledged, and read.
#[derive(Debug, Default)]
pub(crate) struct RunHistory {
    /// By producer, partition and value, each value in the order of sending.
    records: BTreeMap<(i32, TopicIdPartition), BTreeMap<u64, Option<RecordOutcome>>>,
    idempotent: BTreeMap<i32, bool>,
    reads: u64,
    pub groups: GroupHistory,
    pub transactions: TransactionHistory,
    pub shares: ShareHistory,
}

/// Encodes a record's value from its producer and serial number.
pub(crate) fn value(producer: i32, number: u64) -> Vec<u8> {
    let mut bytes = producer.to_le_bytes().to_vec();
    bytes.extend_from_slice(&number.to_le_bytes());
    bytes
}

/// Decodes what [`value`] has encoded.
pub(crate) fn parse(value: &[u8]) -> Option<(i32, u64)> {
    let producer = i32::from_le_bytes(value.get(..4)?.try_into().ok()?);
    let number = u64::from_le_bytes(value.get(4..12)?.try_into().ok()?);
    Some((producer, number))
}

impl RunHistory {
    pub fn producer(&mut self, id: i32, idempotent: bool) {
        self.idempotent.insert(id, idempotent);
    }

    pub fn sent(&mut self, producer: i32, at: TopicIdPartition, value: u64) {
        self.records.entry((producer, at)).or_default().entry(value).or_insert(None);
    }

    pub fn ended(&mut self, producer: i32, at: TopicIdPartition, value: u64, outcome: RecordOutcome) {
        self.records.entry((producer, at)).or_default().insert(value, Some(outcome));
    }

    pub fn read(&mut self, _consumer: i32, _at: TopicIdPartition, _offset: Offset) {
        self.reads += 1;
    }

    /// How many records were acknowledged by all, and how many were read.
    pub fn counts(&self) -> (u64, u64) {
        let acked = |outcome: &&Option<RecordOutcome>| matches!(outcome, Some(RecordOutcome::Acked { all: true }));
        let acked: u64 = self.records.values().map(|records| records.values().filter(acked).count() as u64).sum();
        (acked + self.transactions.committed(), self.reads)
    }

    /// Compares the history with the final committed log, and reports records that are lost,
    /// duplicated, out of order or never sent, as Jepsen's Kafka workload does. A record with an
    /// unknown outcome may be in the log at most once.
    pub fn judge(&self, observer: &Observer) -> Checked {
        self.groups.judge(observer)?;
        self.transactions.judge(observer)?;
        self.shares.judge(observer)?;
        let topic_of = |name: &str| observer.newest_image()?.topic_by_name(name).map(|topic| topic.id);
        let internal = [OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_STATE_TOPIC].map(topic_of);
        let transactional = self.transactions.partitions(observer);
        let mut places: BTreeMap<(i32, TopicIdPartition, u64), Vec<Offset>> = BTreeMap::new();
        let written = |at: &TopicIdPartition| !internal.contains(&Some(at.topic_id));
        for (at, partition) in observer.truth.partitions().filter(|(at, _)| written(at)) {
            for (offset, value) in &partition.values {
                let Some((producer, number)) = parse(value) else { continue };
                if transactional.contains(at) && !self.idempotent.contains_key(&producer) {
                    continue;
                }
                places.entry((producer, *at, number)).or_default().push(*offset);
            }
        }
        for ((producer, at, number), offsets) in &places {
            let outcome = self.records.get(&(*producer, *at)).and_then(|records| records.get(number));
            if matches!(outcome, None | Some(Some(RecordOutcome::NotSent))) {
                let what = format!("{at}: value {number} of producer {producer} at {offsets:?}: {outcome:?}");
                return Err(Violation::new("nothing is there that was not sent", what));
            }
            if offsets.len() > 1 && self.idempotent.get(producer).copied().unwrap_or(false) {
                let what = format!("{at}: value {number} of producer {producer} at {offsets:?}");
                return Err(Violation::new("idempotence: nothing doubled", what));
            }
        }
        for ((producer, at), records) in &self.records {
            if !is_beyond_reading(observer, *at) {
                self.judge_producer(*producer, *at, records, &places)?;
            }
        }
        Ok(())
    }

    fn judge_producer(
        &self,
        producer: i32,
        at: TopicIdPartition,
        records: &BTreeMap<u64, Option<RecordOutcome>>,
        places: &BTreeMap<(i32, TopicIdPartition, u64), Vec<Offset>>,
    ) -> Checked {
        let in_order = self.idempotent.get(&producer).copied().unwrap_or(false);
        let mut furthest = -1;
        for (number, outcome) in records {
            let Some(RecordOutcome::Acked { all }) = outcome else { continue };
            let offset = places.get(&(producer, at, *number)).and_then(|offsets| offsets.first());
            match offset {
                None if *all => {
                    let what = format!("{at}: value {number} of producer {producer}");
                    return Err(Violation::new("nothing acknowledged is lost", what));
                }
                None => {}
                Some(offset) if in_order && *offset < furthest => {
                    let what = format!("{at}: value {number} of producer {producer} at {offset}, after {furthest}");
                    return Err(Violation::new("idempotence: nothing out of order", what));
                }
                Some(offset) => furthest = furthest.max(*offset),
            }
        }
        Ok(())
    }
}

/// Whether the topic was deleted before the observer could read all committed records. That happens
/// if the leader's disk failed in the step that committed them.
fn is_beyond_reading(observer: &Observer, at: TopicIdPartition) -> bool {
    let is_deleted = observer.newest_image().is_some_and(|image| image.topic(at.topic_id).is_none());
    is_deleted && !observer.is_read(at)
}
