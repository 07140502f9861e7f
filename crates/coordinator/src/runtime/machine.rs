use std::collections::BTreeSet;
use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;

use bytes::Bytes;
use raftsman_metadata::MetadataImage;
use raftsman_protocol::{DecodeError, EncodeError, Str};
use raftsman_types::{ErrorCode, MonotonicTime, Uuid};
use rand::Rng;

use super::{Budget, Deadlines, Demand, EventContext};
use crate::CoordinatorMetrics;

/// The state machine of one kind of coordinator. An instance holds the in-memory (not persisted) state of one
/// partition, such as members, sessions and in-flight requests to other brokers.
pub trait Machine: Debug + Sized + Send + 'static {
    /// The internal topic that stores the records.
    const TOPIC: &'static str;

    /// Settings that an operator may change.
    type Config: Debug + Send + Sync + 'static;
    /// The records that the machine writes.
    type Record: Record;
    /// The state that results from replaying the records.
    type State: Debug + Default + PartialEq + Send + 'static;
    /// Requests of clients.
    type Request: Debug;
    /// Responses to clients.
    type Reply: Debug + Send;
    /// A request to another broker. Each call results in exactly one [`Input::CallResult`], even if the call fails. The
    /// exception is that in-flight calls are lost if the machine is unloaded. The next machine that loads the partition
    /// must work out from the stored state which calls to repeat.
    type Call: Debug + Send;
    /// The result of a call. It must identify the call that it belongs to.
    type CallResult: Debug + Send;
    /// The reasons for which the machine sets timers.
    type Timer: Debug + Ord + Send;

    /// Applies a record from the log to `state`. Cannot fail: a tombstone for an unknown key changes nothing.
    fn replay(state: &mut Self::State, record: &Self::Record);

    /// Estimates the memory of the part of `state` that `record` changes, and names its budget.
    fn footprint(_state: &Self::State, _record: &Self::Record) -> Option<(Budget, usize)> {
        None
    }

    /// Estimates the memory that a request would add.
    fn demand(&self, _state: &Self::State, _origin: &Origin, _request: &Self::Request) -> Option<Demand> {
        None
    }

    /// Estimates the minimum memory that the client will need soon after this request. If that memory is not available,
    /// it is better to reject the client now, before it has done any work.
    fn expected_demand(&self, _state: &Self::State, _request: &Self::Request) -> Option<Demand> {
        None
    }

    /// Creates the state machine after a partition is loaded. This method may set timers, but must not write records or
    /// send anything. To repeat a call that the previous coordinator left unfinished, set a timer that sends it.
    fn load(ctx: &mut EventContext<'_, Self>) -> Self;

    /// Handles one input, and adds the resulting records, responses and calls to `ctx`. `rng` generates ids.
    fn step(&mut self, ctx: &mut EventContext<'_, Self>, input: Input<'_, Self>, rng: &mut dyn Rng);

    /// Whether the request writes no record and changes no in-memory state. A panic while handling such a request
    /// cannot leave the state inconsistent, so it does not stop the node.
    fn only_reads(_request: &Self::Request) -> bool {
        false
    }

    /// Called after a record is applied to the state, so that the machine can drop obsolete in-memory state.
    fn replayed(&mut self, record: &Self::Record, deadlines: &mut Deadlines<Self::Timer>);

    /// Called after the log has rejected records for `subject`, so that the machine can undo its in-memory changes (see
    /// [`EventContext::write_remembered`] and [`EventContext::call`]). The machine restores that subject from the
    /// stored state, and returns the waiting requests that it dropped. It may set timers, but must not write or send
    /// anything.
    fn rejected(
        &mut self,
        _ctx: &mut EventContext<'_, Self>,
        _subject: &<Self::Record as Record>::Subject,
    ) -> Vec<RequestId> {
        Vec::new()
    }

    /// Returns the name and id of every topic that `state` refers to. An unknown id is `Uuid::ZERO`. After loading, the
    /// machine receives [`Input::TopicsDeleted`] for the topics that no longer exist.
    fn topics(_state: &Self::State) -> BTreeSet<(Str, Uuid)> {
        BTreeSet::new()
    }

    /// The error for requests whose records are too large for the log.
    fn too_large(_records: &[Self::Record]) -> ErrorCode {
        ErrorCode::UnknownServerError
    }

    /// Updates the metrics for records that were appended.
    fn count(_records: &[Self::Record], _metrics: &CoordinatorMetrics) {}

    /// Discards all in-memory state, and returns the requests that have no response yet.
    fn abandon(&mut self) -> Vec<RequestId>;
}

/// A record of a coordinator's topic. The topic is compacted, so only the latest record of each key is retained.
pub trait Record: Debug + Clone + PartialEq + Send + Sync + Sized + 'static {
    /// The key for compaction.
    type Key: Debug + Eq + Hash + Send;
    /// The entity that a record changes, for example one group's membership. A response that depends on a subject (see
    /// `EventContext::depend_on`) is held back until all earlier records about that subject are committed.
    type Subject: Debug + Eq + Hash + Send;

    fn key(&self) -> Self::Key;

    fn subject(&self) -> Self::Subject;

    /// Estimates the record's memory while its transaction is open. It counts towards [`Budget::Offsets`].
    fn pending_bytes(&self) -> usize {
        0
    }

    /// Encodes the record's key and value for the log. A `None` value is a tombstone.
    ///
    /// # Errors
    /// A string is longer than the format allows.
    fn encode(&self) -> Result<(Bytes, Option<Bytes>), EncodeError>;

    /// Decodes a record. Returns `None` for obsolete Kafka record types that can safely be skipped. The result must
    /// copy any bytes that it keeps, so that the state does not keep read buffers alive.
    ///
    /// # Errors
    /// Fails if the key or the value is malformed, or has a newer version than this release knows.
    fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<Self>, RecordError>;
}

/// Why a coordinator's record cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// The key or the value does not follow its schema.
    #[error("a coordinator's record does not follow its schema: {0}")]
    Malformed(#[from] DecodeError),
    /// The key is of a type that this program does not know.
    #[error("a record has type {0}, which this version of Raftsman does not know: upgrade it")]
    UnknownType(i16),
    /// The value has a version newer than this program knows.
    #[error("a {kind} record has version {version}, which this version of Raftsman does not know: upgrade it")]
    UnknownVersion {
        /// What the record is about, such as `offset`.
        kind: &'static str,
        /// The version found.
        version: i16,
    },
    /// The value has a state code, such as a transaction state, that this release does not know.
    #[error("a {kind} record has state {number}, which this version of Raftsman does not know: upgrade it")]
    UnknownStatus {
        /// What the record is about, such as `transaction`.
        kind: &'static str,
        /// The unknown state code.
        number: i8,
    },
}

/// An input of a machine.
#[derive(Debug)]
pub enum Input<'a, M: Machine> {
    /// A client's request. The machine responds with exactly one [`EventContext::reply`], now or later.
    Request(&'a Origin, &'a M::Request),
    /// A timer has fired for the given group id or transactional id.
    Timer(Str, M::Timer),
    /// The response to a call, or the failure to reach the other broker.
    CallResult(M::CallResult),
    /// These topics were deleted.
    TopicsDeleted(&'a [DeletedTopic]),
    /// The metadata has changed: topics were created, deleted or given more partitions, or features, group configs or
    /// broker configs were updated. Each state machine also receives this input once after loading.
    TopicsChanged(&'a Arc<MetadataImage>),
}

/// Identifies a request until its response is sent. The broker code that drives the shard assigns the ids.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

/// The sender of a request, and the request's version.
#[derive(Debug, Clone)]
pub struct Origin {
    pub request: RequestId,
    pub version: i16,
    /// The header's client id; empty if there was none.
    pub client_id: Str,
    /// The client's address in Kafka's format, such as `/127.0.0.1`.
    pub client_host: Str,
    /// Whether the client keeps its position in a partition that a rebalance assigns to it again, with any assignor.
    pub keeps_positions: bool,
    /// `None` for the broker's own requests.
    pub connection: Option<Connection>,
}

/// The connection that carried a request. A request from an older connection must not undo one from a newer connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Connection {
    pub opened_at: MonotonicTime,
    /// Whether the connection was opened before the shard began to load. If so, any record in the log may have come
    /// from a newer connection.
    pub predates_load: bool,
}

/// Replaces the response to a request that may be older than one from a newer connection. The request has had no effect.
/// The broker closes its connection, or passes it again as a request from a new connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Late {
    /// The group ID or transactional ID.
    pub id: Str,
    pub suspicion: Suspicion,
}

/// Why a request seems late.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Suspicion {
    /// The same member, or the same producer in the same epoch, has used a newer connection.
    OvertakenBySameClient,
    /// The newer connection may be another client's, for example that of the instance which a standby replaces.
    OvertakenByAnyClient,
    /// The connection is older than the shard, which does not know who wrote what the request would undo.
    PredatesLoad,
}

/// A topic that no longer exists.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeletedTopic {
    pub name: Str,
    /// The deleted topic's id, which distinguishes it from a recreated topic of the same name.
    pub id: Uuid,
}
