use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftsman_coordinator::runtime::TransactionEnd;
use raftsman_protocol::Str;
use raftsman_types::{Offset, TopicIdPartition};

use super::parse;
use crate::simulation::invariants::{Checked, Observer, Violation};

/// A transaction's outcome, as its client knows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TransactionOutcome {
    /// Its commit was acknowledged.
    Committed,
    /// The client never asked to commit it.
    Aborted,
    /// A commit was requested, and never got a response.
    Unknown,
}

/// What transactional clients have sent and had acknowledged.
#[derive(Debug, Default)]
pub(crate) struct TransactionHistory {
    topics: BTreeSet<Arc<str>>,
    /// The source topic, the topic of the copies, and the group that stores the read offsets.
    copies: Option<(Arc<str>, Arc<str>, Str)>,
    /// By client and number.
    transactions: BTreeMap<(i32, u64), Transaction>,
}

#[derive(Debug, Default)]
struct Transaction {
    outcome: Option<TransactionOutcome>,
    values: BTreeSet<(TopicIdPartition, u64)>,
}

impl TransactionHistory {
    /// Registers a topic that transactional clients write to.
    pub fn topic(&mut self, name: Arc<str>) {
        self.topics.insert(name);
    }

    /// Registers that `source` has to be copied to `copies` exactly once.
    pub fn copies(&mut self, source: Arc<str>, copies: Arc<str>, group: Str) {
        self.topics.insert(Arc::clone(&copies));
        self.copies = Some((source, copies, group));
    }

    /// The partitions of these topics, as the newest metadata has them.
    pub fn partitions(&self, observer: &Observer) -> Vec<TopicIdPartition> {
        let Some(image) = observer.newest_image() else { return Vec::new() };
        let topics = self.topics.iter().filter_map(|name| image.topic_by_name(name));
        let partitions = topics.flat_map(|topic| topic.partitions.keys().map(|index| (topic.id, *index)));
        partitions.map(|(topic_id, partition)| TopicIdPartition { topic_id, partition }).collect()
    }

    pub fn sent(&mut self, client: i32, number: u64, at: TopicIdPartition, value: u64) {
        self.transactions.entry((client, number)).or_default().values.insert((at, value));
    }

    /// Records a transaction's outcome. Only the first call counts.
    pub fn ended(&mut self, client: i32, number: u64, outcome: TransactionOutcome) {
        self.transactions.entry((client, number)).or_default().outcome.get_or_insert(outcome);
    }

    /// How many records were committed, as far as clients know.
    pub fn committed(&self) -> u64 {
        let committed = self.transactions.values().filter(|t| t.outcome == Some(TransactionOutcome::Committed));
        committed.map(|transaction| transaction.values.len() as u64).sum()
    }

    /// Compares the clients' outcomes with the markers: no committed record is lost or duplicated,
    /// no transaction is partly visible, and no aborted one is visible.
    pub fn judge(&self, observer: &Observer) -> Checked {
        let mut ends: BTreeMap<(TopicIdPartition, i32, u64), TransactionEnd> = BTreeMap::new();
        let partitions = self.partitions(observer);
        for at in &partitions {
            let mut places: BTreeMap<(i32, u64), Offset> = BTreeMap::new();
            for (offset, value) in &observer.truth.partition(*at).values {
                let Some((client, value)) = parse(value) else { continue };
                if let Some(before) = places.insert((client, value), *offset) {
                    let what = format!("{at}: value {value} of client {client} at {before} and {offset}");
                    return Err(Violation::new("transactions: nothing doubled", what));
                }
                if let Some(end) = observer.transactions.end_of(*at, *offset) {
                    ends.insert((*at, client, value), end);
                }
            }
        }
        let is_read = |at: &TopicIdPartition| partitions.contains(at) && observer.is_read(*at);
        for ((client, number), transaction) in &self.transactions {
            let values = transaction.values.iter().filter(|(at, _)| is_read(at));
            let committed = |(at, value): &&(TopicIdPartition, u64)| {
                ends.get(&(*at, *client, *value)) == Some(&TransactionEnd::Committed)
            };
            let (visible, hidden): (Vec<&(TopicIdPartition, u64)>, Vec<_>) = values.partition(committed);
            let rule = match transaction.outcome {
                Some(TransactionOutcome::Committed) if !hidden.is_empty() => "nothing committed is lost",
                None | Some(TransactionOutcome::Aborted) if !visible.is_empty() => "nothing aborted is visible",
                Some(TransactionOutcome::Unknown) if !visible.is_empty() && !hidden.is_empty() => {
                    "no transaction is half visible"
                }
                _ => continue,
            };
            let what = format!(
                "transaction {number} of client {client}, {:?}: visible {visible:?}, hidden {hidden:?}",
                transaction.outcome
            );
            return Err(Violation::new(rule, what));
        }
        self.judge_copies(observer)
    }

    /// Checks that every record below the group's committed offsets was copied once.
    fn judge_copies(&self, observer: &Observer) -> Checked {
        let Some((source, copies, group)) = &self.copies else { return Ok(()) };
        let Some(image) = observer.newest_image() else { return Ok(()) };
        let partitions_of = |name: &str| {
            let topic = image.topic_by_name(name);
            topic.into_iter().flat_map(|topic| {
                topic.partitions.keys().map(|partition| TopicIdPartition { topic_id: topic.id, partition: *partition })
            })
        };
        let committed = |at: TopicIdPartition| {
            let values = observer.truth.partition(at).values.iter();
            values.filter(move |(offset, _)| {
                observer.transactions.end_of(at, **offset) == Some(TransactionEnd::Committed)
            })
        };
        let mut copied: BTreeMap<(i32, Offset), Offset> = BTreeMap::new();
        for at in partitions_of(copies) {
            for (offset, value) in committed(at) {
                let Some(original) = parse_copied(value) else { continue };
                if let Some(before) = copied.insert(original, *offset) {
                    let what = format!("{at}: the copy of {original:?} at {before} and {offset}");
                    return Err(Violation::new("read, process, write: nothing is copied twice", what));
                }
            }
        }
        if !partitions_of(copies).all(|at| observer.is_read(at)) {
            return Ok(());
        }
        for at in partitions_of(source) {
            let read = observer.groups.stored_offset(image, group, source, at.partition).unwrap_or(0);
            let mut originals = committed(at).map(|(offset, _)| *offset);
            if let Some(missed) =
                originals.find(|offset| *offset < read && !copied.contains_key(&(at.partition, *offset)))
            {
                let what = format!("{at}: {missed}, and the group has read up to {read}");
                return Err(Violation::new("read, process, write: nothing is passed over", what));
            }
        }
        Ok(())
    }
}

/// Partition and offset of the record that a value is a copy of.
fn parse_copied(value: &[u8]) -> Option<(i32, Offset)> {
    let partition = i32::from_le_bytes(value.get(12..16)?.try_into().ok()?);
    Some((partition, Offset::from_le_bytes(value.get(16..24)?.try_into().ok()?)))
}
