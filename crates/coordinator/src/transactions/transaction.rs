use std::collections::BTreeSet;

use raftsman_protocol::Str;
use raftsman_types::{ProducerEpoch, ProducerId, TopicId, WallTime};

use super::Partition;
use crate::runtime::{TransactionEnd, TransactionalProducer};

/// The highest epoch that a client is given. `i16::MAX` is reserved for fencing that client.
const LAST_CLIENT_EPOCH: ProducerEpoch = ProducerEpoch(i16::MAX - 1);

/// The stored state of a transactional id: its producer and the state of its last transaction.
#[derive(Debug, Clone, PartialEq)]
pub struct Transaction {
    pub status: Status,
    /// The producer that may use the transactional id. While a transaction is ending, the markers carry this producer
    /// id and epoch.
    pub producer: TransactionalProducer,
    /// The producer id and epoch before the last epoch bump, kept to recognize a retry from a client that missed the
    /// response.
    pub previous: Option<TransactionalProducer>,
    /// The client's next producer id. Set only while a transaction is ending and the epochs of the current producer id
    /// are exhausted.
    pub next_producer_id: Option<ProducerId>,
    /// The partitions in which the transaction has or may have records.
    pub partitions: BTreeSet<Partition>,
    /// The names and ids of the topics in `partitions`. A name has several ids if the topic was recreated during the
    /// transaction. Records written by Kafka or by earlier releases have no topic ids.
    pub topic_ids: BTreeSet<(Str, TopicId)>,
    /// The markers of this and earlier transactions that are still unwritten because their topics were deleted. There
    /// is at most one marker for each partition.
    pub deferred: Vec<DeferredMarkers>,
    /// The longest that a transaction of this client may be open, in milliseconds.
    pub timeout_ms: i32,
    /// When the last transaction started, in milliseconds of wall time, or -1 if this producer has had no transaction.
    pub started_ms: i64,
    /// When the record was written.
    pub updated_ms: i64,
    /// Whether the client gets a new epoch for each transaction (`transaction.version` 2, KIP-890). If so, the markers
    /// have a higher epoch than the transaction's records.
    pub bumps_epoch: bool,
}

/// Transaction markers that could not be written because their topic was deleted. They are written if the topic is
/// undeleted.
#[derive(Debug, Clone, PartialEq)]
pub struct DeferredMarkers {
    pub topic_id: TopicId,
    pub partitions: BTreeSet<i32>,
    pub producer: TransactionalProducer,
    pub end: TransactionEnd,
    /// Whether the markers have a higher epoch than the transaction's records. See [`Transaction::bumps_epoch`].
    pub bumps_epoch: bool,
}

/// The status of a transactional id's last transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    /// The producer has not had a transaction.
    Empty,
    /// The transaction is open.
    Ongoing,
    /// The outcome is decided, and markers are being written.
    Ending(TransactionEnd),
    /// All markers are written.
    Ended(TransactionEnd),
}

impl Status {
    /// Kafka's name for the state.
    pub fn name(self) -> &'static str {
        match self {
            Status::Empty => "Empty",
            Status::Ongoing => "Ongoing",
            Status::Ending(TransactionEnd::Committed) => "PrepareCommit",
            Status::Ending(TransactionEnd::Aborted) => "PrepareAbort",
            Status::Ended(TransactionEnd::Committed) => "CompleteCommit",
            Status::Ended(TransactionEnd::Aborted) => "CompleteAbort",
        }
    }

    /// Whether the transaction is ongoing or ending, so that some of its partitions may still lack a marker.
    pub fn is_open(self) -> bool {
        matches!(self, Status::Ongoing | Status::Ending(_))
    }
}

impl Transaction {
    /// Creates the state of a transactional id whose client has just been assigned `producer`.
    pub(super) fn new(
        producer: TransactionalProducer,
        previous: Option<TransactionalProducer>,
        timeout_ms: i32,
        now: WallTime,
    ) -> Transaction {
        Transaction {
            status: Status::Empty,
            producer,
            previous,
            next_producer_id: None,
            partitions: BTreeSet::new(),
            topic_ids: BTreeSet::new(),
            deferred: Vec::new(),
            timeout_ms,
            started_ms: -1,
            updated_ms: now.0,
            bumps_epoch: false,
        }
    }

    /// Returns the producer id and epoch that the client must use once the current transaction has ended.
    pub(super) fn successor(&self) -> TransactionalProducer {
        match self.next_producer_id {
            Some(id) => TransactionalProducer { id, epoch: ProducerEpoch(0) },
            None => self.producer,
        }
    }

    /// Whether the producer id's epochs are exhausted, so that an epoch bump requires a new producer id.
    pub(super) fn has_last_epoch(&self) -> bool {
        self.producer.epoch >= LAST_CLIENT_EPOCH
    }

    /// Whether the epoch of `successor()` is `i16::MAX`, which is reserved for fencing and never given to a client.
    pub(super) fn is_only_fencing(&self) -> bool {
        self.successor().epoch > LAST_CLIENT_EPOCH
    }

    pub(super) fn partitions_of(&self, topic: &Str) -> impl Iterator<Item = i32> {
        self.partitions.range((topic.clone(), i32::MIN)..=(topic.clone(), i32::MAX)).map(|(_, index)| *index)
    }

    /// Returns the transaction with partitions added. Starts a new transaction if none is ongoing.
    pub(super) fn with_partitions(&self, added: &BTreeSet<Partition>, bumps_epoch: bool, now: WallTime) -> Transaction {
        // Clear `previous`: the client has now used its new epoch, so it will not retry with the old epoch.
        let previous = None;
        let mut next =
            Transaction { status: Status::Ongoing, previous, updated_ms: now.0, bumps_epoch, ..self.clone() };
        if self.status != Status::Ongoing {
            next.started_ms = now.0;
            next.partitions.clear();
        }
        for (topic, partition) in added {
            if !next.partitions.contains(&(topic.clone(), *partition)) {
                next.partitions.insert((topic.detached(), *partition));
            }
        }
        next
    }

    /// Returns the transaction in the PrepareCommit or PrepareAbort state, without an epoch bump.
    pub(super) fn ending(&self, end: TransactionEnd, now: WallTime) -> Transaction {
        let started_ms = if self.started_ms < 0 { now.0 } else { self.started_ms };
        Transaction { status: Status::Ending(end), updated_ms: now.0, started_ms, bumps_epoch: false, ..self.clone() }
    }

    /// Returns the transaction in the PrepareCommit or PrepareAbort state, with an epoch bump. `next_producer_id` is
    /// the client's new producer id if the epochs are exhausted.
    pub(super) fn ending_with_epoch(
        &self,
        end: TransactionEnd,
        next_producer_id: Option<ProducerId>,
        now: WallTime,
    ) -> Transaction {
        let previous = Some(self.producer);
        let producer = self.producer.next_epoch();
        let bumps_epoch = producer != self.producer;
        Transaction { producer, previous, next_producer_id, bumps_epoch, ..self.ending(end, now) }
    }

    /// Returns the transaction in the PrepareAbort state, with a bumped epoch that fences its producer. Pass the fenced
    /// producer as `previous` to allow its client to recover.
    pub(super) fn fenced(&self, previous: Option<TransactionalProducer>, now: WallTime) -> Transaction {
        let next = self.ending_with_epoch(TransactionEnd::Aborted, None, now);
        Transaction { previous, bumps_epoch: self.bumps_epoch && next.bumps_epoch, ..next }
    }

    /// Returns the transaction in the CompleteCommit or CompleteAbort state, which follows once all markers are
    /// written.
    pub(super) fn ended(&self, end: TransactionEnd, now: WallTime) -> Transaction {
        Transaction {
            status: Status::Ended(end),
            producer: self.successor(),
            next_producer_id: None,
            partitions: BTreeSet::new(),
            topic_ids: BTreeSet::new(),
            updated_ms: now.0,
            ..self.clone()
        }
    }
}

impl TransactionalProducer {
    pub(super) const NONE: TransactionalProducer =
        TransactionalProducer { id: ProducerId::NONE, epoch: ProducerEpoch::NONE };

    /// Bumps the epoch, saturating at `i16::MAX`.
    pub(super) fn next_epoch(self) -> TransactionalProducer {
        TransactionalProducer { id: self.id, epoch: ProducerEpoch(self.epoch.0.saturating_add(1)) }
    }
}

/// The result of replaying one `__transaction_state` partition.
pub type State = std::collections::BTreeMap<Str, std::sync::Arc<Transaction>>;
