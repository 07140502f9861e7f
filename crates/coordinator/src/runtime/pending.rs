use std::collections::{BTreeMap, BTreeSet, HashMap};

use raftsman_types::ProducerId;

use super::Record;

/// A sequence number that orders records as they appear in the log.
pub(super) type Position = u64;

/// The records are boxed, because a B-tree node allocates space for eleven entries, and this map usually has only one.
type ByProducer<R> = BTreeMap<ProducerId, (Position, Box<R>)>;

/// The records of open transactions. Only a transaction's latest record for each key is kept, so memory use does not
/// grow when a transaction rewrites the same keys.
#[derive(Debug)]
pub(super) struct Pending<R: Record> {
    by_key: HashMap<R::Key, ByProducer<R>>,
    keys: BTreeMap<ProducerId, Vec<R::Key>>,
    by_subject: HashMap<R::Subject, BTreeSet<ProducerId>>,
    bytes: usize,
}

impl<R: Record> Default for Pending<R> {
    fn default() -> Pending<R> {
        Pending { by_key: HashMap::new(), keys: BTreeMap::new(), by_subject: HashMap::new(), bytes: 0 }
    }
}

impl<R: Record> Pending<R> {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    pub fn producers(&self) -> impl Iterator<Item = ProducerId> {
        self.keys.keys().copied()
    }

    pub fn insert(&mut self, producer: ProducerId, position: Position, record: R) {
        let earlier =
            self.by_key.entry(record.key()).or_default().insert(producer, (position, Box::new(record.clone())));
        self.bytes += record.pending_bytes();
        if let Some((_, earlier)) = earlier {
            self.bytes -= earlier.pending_bytes();
        } else {
            self.keys.entry(producer).or_default().push(record.key());
            self.by_subject.entry(record.subject()).or_default().insert(producer);
        }
    }

    /// Returns the position of the newest record with this key in any open transaction.
    pub fn newest(&self, key: &R::Key) -> Option<Position> {
        self.with_key(key).map(|(position, _)| position).max()
    }

    /// The records with this key in all open transactions.
    pub fn with_key(&self, key: &R::Key) -> impl Iterator<Item = (Position, &R)> + use<'_, R> {
        self.by_key.get(key).into_iter().flat_map(BTreeMap::values).map(|(position, record)| (*position, &**record))
    }

    /// Returns the producers whose open transactions have records with this [`Record::Subject`].
    pub fn producers_of(&self, subject: &R::Subject) -> Vec<ProducerId> {
        self.by_subject.get(subject).into_iter().flatten().copied().collect()
    }

    /// The records of a producer's open transaction, in the order in which their keys were first written.
    pub fn of(&self, producer: ProducerId) -> impl Iterator<Item = (&R::Key, Position, &R)> {
        self.keys.get(&producer).into_iter().flatten().filter_map(move |key| {
            let (position, record) = self.by_key.get(key)?.get(&producer)?;
            Some((key, *position, &**record))
        })
    }

    /// Removes a transaction's records and returns them in log order.
    pub fn remove(&mut self, producer: ProducerId) -> Vec<(Position, R)> {
        let mut records: Vec<(Position, R)> = Vec::new();
        for key in self.keys.remove(&producer).unwrap_or_default() {
            let Some(by_producer) = self.by_key.get_mut(&key) else { continue };
            records.extend(by_producer.remove(&producer).map(|(position, record)| (position, *record)));
            if by_producer.is_empty() {
                self.by_key.remove(&key);
            }
        }
        for subject in records.iter().map(|(_, record)| record.subject()) {
            let Some(producers) = self.by_subject.get_mut(&subject) else { continue };
            producers.remove(&producer);
            if producers.is_empty() {
                self.by_subject.remove(&subject);
            }
        }
        self.bytes -= records.iter().map(|(_, record)| record.pending_bytes()).sum::<usize>();
        records.sort_unstable_by_key(|(position, _)| *position);
        records
    }
}
