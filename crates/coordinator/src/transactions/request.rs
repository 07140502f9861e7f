use std::collections::{BTreeMap, BTreeSet};

use crate::runtime::Late;
use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_transactions::TransactionState as DescribedTransaction;
use raftsman_protocol::messages::end_txn::{EndTxnRequest, EndTxnResponse};
use raftsman_protocol::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use raftsman_types::{ErrorCode, ProducerId, TopicId};

use crate::runtime::{TransactionEnd, TransactionalProducer};

/// A topic name and a partition index.
pub type Partition = (Str, i32);

/// Topic ids by topic name, as known to a request's sender. The receiver's metadata may be older or newer, so the
/// receiver compares the ids to detect a deleted or recreated topic.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct TopicIds(pub BTreeMap<Str, TopicId>);

impl TopicIds {
    /// Whether the sender gave a topic id for `name`, and that topic is missing from `image` or has a different id
    /// there.
    pub fn mismatches(&self, name: &Str, image: &MetadataImage) -> bool {
        self.0.get(name).is_some_and(|id| image.topic_by_name(name).is_none_or(|topic| topic.id != *id))
    }

    /// Returns the topic id for `name`, or the zero id if it is unknown. Used in requests to other brokers.
    pub fn id_or_zero(&self, name: &Str) -> TopicId {
        self.0.get(name).copied().unwrap_or(TopicId::ZERO)
    }
}

/// A request to the transaction coordinator. The broker splits requests that name several transactional ids.
#[derive(Debug, Clone, PartialEq)]
pub enum Request {
    /// Assigns a producer id and epoch to the transactional id's new producer, and aborts any transaction that the
    /// previous producer left open.
    InitProducerId(InitProducerIdRequest),
    /// Adds partitions to a producer's transaction, or checks that they belong to it.
    AddPartitions(AddPartitions),
    /// Commits or aborts the producer's transaction.
    EndTransaction(EndTxnRequest),
    /// Describes the transactional id.
    Describe(Str),
    /// Lists the transactions in this partition of `__transaction_state`.
    List(Filter),
}

/// An AddPartitionsToTxn request for one transaction.
#[derive(Debug, Clone, PartialEq)]
pub struct AddPartitions {
    pub transactional_id: Str,
    /// The producer that writes to the partitions.
    pub producer: TransactionalProducer,
    /// The partitions to add. For an offset commit, this is the group's partition of `__consumer_offsets`.
    pub partitions: BTreeSet<Partition>,
    pub topic_ids: TopicIds,
    /// Whether to only verify that the client has already added the partitions to the transaction.
    pub verify_only: bool,
    /// Whether the client gets a new epoch with each transaction (`transaction.version` 2,
    /// KIP-890).
    pub bumps_epoch: bool,
}

/// A filter for lists of transactions. Empty sets and `None` match everything.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Filter {
    /// The transaction states to match, by their Kafka names.
    pub states: BTreeSet<Str>,
    pub producers: BTreeSet<ProducerId>,
    /// Matches only transactions that have been open for longer than this many milliseconds.
    pub open_longer_than_ms: Option<i64>,
}

/// One entry of a ListTransactions response.
#[derive(Debug, Clone, PartialEq)]
pub struct ListedTransaction {
    pub transactional_id: Str,
    pub producer_id: ProducerId,
    /// Kafka's name of the transaction's state.
    pub state: Str,
}

/// The response to a [`Request`].
#[derive(Debug, Clone, PartialEq)]
pub enum Reply {
    InitProducerId(InitProducerIdResponse),
    /// The error code for each partition. The codes differ only with `verify_only`, where partitions that are not in
    /// the transaction get TRANSACTION_ABORTABLE.
    AddPartitions(Vec<(Partition, ErrorCode)>),
    EndTransaction(EndTxnResponse),
    Describe(Box<DescribedTransaction>),
    List(Result<Vec<ListedTransaction>, ErrorCode>),
    Late(Late),
}

/// Requests that the transaction coordinator sends to other nodes.
#[derive(Debug, Clone, PartialEq)]
pub enum Call {
    /// Asks for a new producer id for this transactional id.
    ProducerId(Str),
    /// Asks the leaders of these partitions to write markers that end a transaction.
    Markers(Markers),
}

/// The markers that end one transaction.
#[derive(Debug, Clone, PartialEq)]
pub struct Markers {
    pub transactional_id: Str,
    /// The producer id and epoch to write into the markers.
    pub producer: TransactionalProducer,
    /// Whether the transaction was committed or aborted.
    pub end: TransactionEnd,
    /// The partitions with records of the transaction.
    pub partitions: Vec<Partition>,
    pub topic_ids: TopicIds,
    /// Whether these markers were postponed because their topic was deleted. See
    /// [`DeferredMarkers`](super::DeferredMarkers).
    pub is_deferred: bool,
    /// Whether the markers' producer epoch is higher than the epoch of the transaction's records (`transaction.version`
    /// 2).
    pub bumps_epoch: bool,
}

/// The result of a [`Call`], with one variant for each kind of call.
#[derive(Debug, Clone, PartialEq)]
pub enum CallResult {
    /// The new producer id for this transactional id.
    ProducerId(Str, Result<ProducerId, ErrorCode>),
    /// The original call, and each partition's error code: NETWORK_EXCEPTION if its leader could not be reached.
    Markers(Markers, Vec<(Partition, ErrorCode)>),
}
