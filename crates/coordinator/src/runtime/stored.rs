use std::collections::HashMap;

use raftsman_types::{ProducerEpoch, ProducerId};

use super::pending::{Pending, Position};
use super::{Budget, Machine, Record};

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
    /// The log position of the record that last set each key, tracked only while the key is pending. A committing
    /// transaction must not overwrite a key that a later record has set, because compaction keeps the later record.
    latest: HashMap<<M::Record as Record>::Key, Position>,
    next: Position,
    /// The estimated memory of `state`, by budget.
    bytes: [usize; Budget::ALL.len()],
}

impl<M: Machine> Default for Stored<M> {
    fn default() -> Stored<M> {
        Stored {
            state: M::State::default(),
            pending: Pending::default(),
            latest: HashMap::new(),
            next: 0,
            bytes: Default::default(),
        }
    }
}

impl<M: Machine> Stored<M> {
    /// The state that results from non-transactional records and from the records of committed transactions.
    pub fn state(&self) -> &M::State {
        &self.state
    }

    /// The estimated memory that counts towards `budget`.
    pub fn bytes(&self, budget: Budget) -> usize {
        self.bytes[budget as usize] + if budget == Budget::Offsets { self.pending.bytes() } else { 0 }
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

    /// The producers whose open transactions have records with this [`Record::Subject`].
    pub fn pending_producers(&self, subject: &<M::Record as Record>::Subject) -> Vec<ProducerId> {
        self.pending.producers_of(subject).into_iter().collect()
    }

    /// Like [`pending`](Self::pending), but returns only the records with this key.
    pub fn pending_of_key(&self, key: &<M::Record as Record>::Key) -> impl Iterator<Item = &M::Record> + use<'_, M> {
        let latest = self.latest(key);
        self.pending.with_key(key).filter(move |(position, _)| *position > latest).map(|(_, record)| record)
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
                if !self.pending.is_empty() && self.pending.newest(&record.key()).is_some() {
                    self.latest.insert(record.key(), self.next);
                }
                self.apply(record);
            }
        }
        transaction.is_none()
    }

    /// Applies the marker that ends a producer's transaction. Returns the transaction's records that were applied to
    /// the state. An abort applies none.
    pub fn end_transaction(&mut self, producer: ProducerId, end: TransactionEnd) -> Vec<M::Record> {
        let mut records = self.pending.remove(producer);
        records.retain(|(position, record)| {
            let key = record.key();
            let counts = end == TransactionEnd::Committed && self.latest(&key) < *position;
            if counts {
                self.apply(record);
            }
            if self.pending.newest(&key).is_none() {
                self.latest.remove(&key);
            } else if counts {
                self.latest.insert(key, *position);
            }
            counts
        });
        if self.pending.is_empty() {
            // Frees the capacity of the tables.
            (self.pending, self.latest) = Default::default();
        }
        records.into_iter().map(|(_, record)| record).collect()
    }

    fn apply(&mut self, record: &M::Record) {
        if let Some((budget, before)) = M::footprint(&self.state, record) {
            self.bytes[budget as usize] -= before;
        }
        M::replay(&mut self.state, record);
        if let Some((budget, after)) = M::footprint(&self.state, record) {
            self.bytes[budget as usize] += after;
        }
    }
}
