use std::collections::HashMap;

use raftsman_types::{ProducerEpoch, ProducerId};

use super::pending::{Pending, Position};
use super::{Machine, Record};

/// The producer id and epoch in a transactional batch or marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransactionalProducer {
    pub id: ProducerId,
    pub epoch: ProducerEpoch,
}

/// How a transaction ended, according to its marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TransactionEnd {
    /// The transaction's records take effect.
    Committed,
    /// The transaction's records are ignored.
    Aborted,
}

/// The result of replaying a partition: the machine's state, and the records of open transactions.
#[derive(Debug)]
pub struct Stored<M: Machine> {
    state: M::State,
    pending: Pending<M::Record>,
    /// The log position of the record that last set each key, tracked only while transactions are open. A committing
    /// transaction must not overwrite a key that a later record has set, because compaction keeps the later record.
    latest: HashMap<<M::Record as Record>::Key, Position>,
    next: Position,
}

impl<M: Machine> Default for Stored<M> {
    fn default() -> Stored<M> {
        Stored { state: M::State::default(), pending: Pending::default(), latest: HashMap::new(), next: 0 }
    }
}

impl<M: Machine> Stored<M> {
    /// The state that results from non-transactional records and from the records of committed transactions.
    pub fn state(&self) -> &M::State {
        &self.state
    }

    /// Returns the producers whose open transactions have records in this partition.
    pub fn open_transactions(&self) -> impl Iterator<Item = ProducerId> {
        self.pending.producers()
    }

    /// Whether committing an open transaction may change the value of this key.
    pub fn is_pending(&self, key: &<M::Record as Record>::Key) -> bool {
        self.pending.newest(key).is_some_and(|newest| newest > self.latest(key))
    }

    /// Returns the records that would take effect if their open transactions committed. Several may have the same key.
    pub fn pending(&self) -> impl Iterator<Item = &M::Record> {
        self.pending.producers().flat_map(|producer| self.pending_of(producer))
    }

    /// Like [`pending`](Self::pending), but returns only the records with this [`Record::Subject`].
    pub fn pending_about(&self, subject: &<M::Record as Record>::Subject) -> Vec<&M::Record> {
        let records = self.pending.producers_of(subject).into_iter().flat_map(|producer| self.pending_of(producer));
        records.filter(|record| record.subject() == *subject).collect()
    }

    fn pending_of(&self, producer: ProducerId) -> impl Iterator<Item = &M::Record> {
        let records = self.pending.of(producer);
        records.filter(|(key, position, _)| *position > self.latest(key)).map(|(_, _, record)| record)
    }

    fn latest(&self, key: &<M::Record as Record>::Key) -> Position {
        self.latest.get(key).copied().unwrap_or_default()
    }

    /// Replays the next record of the log, and returns whether it was applied to the state. A transactional record is
    /// not applied until its transaction commits.
    pub fn replay(&mut self, record: &M::Record, transaction: Option<ProducerId>) -> bool {
        self.next += 1;
        match transaction {
            Some(producer) => self.pending.insert(producer, self.next, record.clone()),
            None => {
                if !self.pending.is_empty() {
                    self.latest.insert(record.key(), self.next);
                }
                M::replay(&mut self.state, record);
            }
        }
        transaction.is_none()
    }

    /// Applies the marker that ends a producer's transaction. Returns the transaction's records that were applied to
    /// the state. An abort applies none.
    pub fn end_transaction(&mut self, producer: ProducerId, end: TransactionEnd) -> Vec<M::Record> {
        let mut records = self.pending.remove(producer);
        match end {
            TransactionEnd::Aborted => records.clear(),
            TransactionEnd::Committed => records.retain(|(position, record)| {
                let latest = self.latest.entry(record.key()).or_default();
                let counts = *latest < *position;
                if counts {
                    *latest = *position;
                    M::replay(&mut self.state, record);
                }
                counts
            }),
        }
        if self.pending.is_empty() {
            self.latest = HashMap::new();
        }
        records.into_iter().map(|(_, record)| record).collect()
    }
}
