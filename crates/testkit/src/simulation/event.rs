use std::sync::Arc;

use bytes::Bytes;
use raftsman_controller::actor::NotDecided;
use raftsman_controller::decide::{Reply, Request};
use raftsman_controller::heartbeat::{Heartbeat, HeartbeatReply, ProbeId};
use raftsman_coordinator::runtime::TransactionalProducer;
use raftsman_coordinator::share_partition::{AcknowledgedBatch, Acquired, Limits};
use raftsman_coordinator::share_state;
use raftsman_coordinator::transactions::{self, Markers, Partition};
use raftsman_log::AbortedTransaction;
use raftsman_metadata::{MetadataEntry, MetadataImage};
use raftsman_protocol::Str;
use raftsman_protocol::messages::offset_commit::OffsetCommitRequest;
use raftsman_rpc::replica as pb;
use raftsman_types::{BrokerId, ErrorCode, LeaderEpoch, Offset, TopicId, TopicIdPartition};

use super::nemesis::NemesisEvent;
use super::raft::RaftMessage;

/// Who is at an end of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Endpoint {
    Broker(i32),
    Controller(i32),
    Client(i32),
}

impl Endpoint {
    /// The machine it is on: a node's number, or a client's with a minus.
    pub fn host(self) -> i32 {
        match self {
            Endpoint::Broker(node) | Endpoint::Controller(node) => node,
            Endpoint::Client(client) => -client,
        }
    }
}

/// One connection, for as long as the simulation lasts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct ConnectionId(pub u64);

/// Something that happens.
#[derive(Debug)]
pub(super) enum Event {
    /// A dial reaches its target, or nobody.
    Dial(ConnectionId),
    /// Something happens to one end of a connection.
    End { at: Endpoint, life: u64, connection: ConnectionId, what: EndEvent },
    /// The first frame on a connection's way may have arrived.
    Arrival { connection: ConnectionId, from_dialler: bool },
    /// It is looked whether two machines still hear of each other.
    KeepAlive(i32, i32),
    /// A message between controllers.
    Raft { to: i32, from: i32, message: RaftMessage },
    /// Time has come for something in a process.
    Timer { node: i32, life: u64, what: Timer },
    /// Time has come for a client.
    Client { client: i32, what: ClientTimer },
    /// Something breaks or is mended.
    Nemesis(NemesisEvent),
}

/// What one end of a connection hears.
#[derive(Debug)]
pub(super) enum EndEvent {
    Connected,
    /// Whether the target itself said no.
    NotConnected {
        refused: bool,
    },
    Frame(Frame),
    Closed,
}

/// What a process waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Timer {
    /// The disk has the controller's log.
    RaftSynced,
    Controller,
    ProbeGivenUp(ProbeId),
    /// What a broker's parts have put in line is looked at.
    Drain,
    Housekeeping,
    Heartbeat,
    Register,
    Publish,
    /// The disk has a group commit.
    Flushed,
    /// The cleaner looks for something to do, or goes on.
    Clean,
    /// Replicas move between log directories.
    MoveReplicas,
    AskAgain(u64),
    FollowMetadata,
    DialLeader(BrokerId),
    Retry(BrokerId),
    AskGivenUp(u64),
    /// The coordinators get metadata that was published.
    TellCoordinators,
    /// Logs that groups are loaded from are read.
    LoadGroups,
    /// The group coordinator has something due.
    Groups,
    /// Logs that transactions are loaded from are read.
    LoadTransactions,
    /// The transaction coordinator has something due.
    Transactions,
    /// A share coordinator is asked, or asked again.
    AskShareState(u64),
    /// Logs that share groups' states are loaded from are read.
    LoadShareStates,
    /// The share coordinator has something due.
    ShareStates,
    /// Another broker did not answer in time.
    PeerGivenUp(ConnectionId),
    /// The coordinator of a transaction is asked again about its partitions.
    JoinAgain(u64),
}

impl Timer {
    /// Whether it is the controller's, not the broker's.
    pub fn is_controllers(self) -> bool {
        matches!(self, Timer::RaftSynced | Timer::Controller | Timer::ProbeGivenUp(_))
    }
}

/// What a client waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ClientTimer {
    /// It goes on with its work.
    Work,
    /// A request may have been waited for long enough.
    GivenUp(ConnectionId, u64),
}

/// What goes over connections.
#[derive(Debug)]
pub(super) enum Frame {
    ToLeader(pb::FollowerFrame),
    ToFollower(pb::LeaderFrame),
    /// A stream was accepted.
    Accepted,
    Heartbeat(Heartbeat),
    HeartbeatReply(HeartbeatReply),
    Watch {
        from_version: u64,
    },
    Snapshot(Box<MetadataImage>),
    Entry(Arc<MetadataEntry>),
    Ask(Box<Request>),
    PeerReport {
        unreachable: BrokerId,
    },
    Answer(Result<Reply, NotDecided>),
    Request {
        correlation: u64,
        request: ClientRequest,
    },
    Response {
        correlation: u64,
        response: ClientResponse,
    },
    /// The end was closed.
    Fin,
}

/// What clients ask of brokers.
#[derive(Debug, Clone)]
pub(super) enum ClientRequest {
    Metadata,
    Produce {
        at: TopicIdPartition,
        acks: raftsman_replica::Acks,
        batch: Bytes,
        /// For a transactional batch.
        transaction: Option<TransactionalClient>,
    },
    Fetch {
        at: TopicIdPartition,
        offset: Offset,
        leader_epoch: Option<LeaderEpoch>,
        /// `isolation.level=read_committed`.
        committed_only: bool,
    },
    InitProducerId,
    /// Deletes what is below an offset, or below the high watermark for -1.
    DeleteRecords {
        at: TopicIdPartition,
        offset: Offset,
    },
    /// Where a partition begins.
    LogStart {
        at: TopicIdPartition,
    },
    /// Which broker coordinates a group.
    FindCoordinator(Str),
    /// For the group's coordinator.
    Group(Box<raftsman_coordinator::groups::Request>),
    /// For the group's coordinator: offsets that count once the producer's transaction is committed.
    TxnOffsetCommit {
        client: TransactionalClient,
        producer: TransactionalProducer,
        offsets: OffsetCommitRequest,
    },
    /// Which broker coordinates a transactional id.
    FindTransactionCoordinator(Str),
    /// For the coordinator of a transactional id, in a version of its API.
    Transaction(i16, Box<transactions::Request>),
    /// Another broker coordinates the transaction, in this epoch of its partition.
    WriteTxnMarkers {
        markers: Markers,
        coordinator_epoch: LeaderEpoch,
    },
    /// Of a member of a share group, for a leader.
    Share(Box<ShareRequest>),
    /// Of a partition's leader, for the share coordinator.
    ShareState(Box<share_state::Request>),
    /// Forwarded to the active controller.
    Administer(Box<Request>),
}

/// What brokers answer.
#[derive(Debug, Clone)]
pub(super) enum ClientResponse {
    Metadata(Box<ClusterView>),
    Produced(Result<(Offset, Offset), ErrorCode>),
    Fetched(Result<FetchedData, ErrorCode>),
    ProducerId(Result<i64, ErrorCode>),
    /// The low watermark.
    RecordsDeleted(Result<Offset, ErrorCode>),
    LogStart(Result<Offset, ErrorCode>),
    Coordinator(Option<i32>),
    Group(Box<raftsman_coordinator::groups::Reply>),
    Transaction(Box<transactions::Reply>),
    /// What became of the markers in each partition.
    TxnMarkersWritten(Vec<(Partition, ErrorCode)>),
    Share(Result<ShareAnswer, ErrorCode>),
    ShareState(share_state::Reply),
    Administered(Result<Reply, ErrorCode>),
}

/// What a fetch brought.
#[derive(Debug, Clone)]
pub(super) struct FetchedData {
    pub chunks: Vec<Bytes>,
    /// The aborted transactions in it, for a client that reads committed records only.
    pub aborted: Vec<AbortedTransaction>,
}

/// What ShareFetch and ShareAcknowledge ask for.
#[derive(Debug, Clone)]
pub(super) struct ShareRequest {
    pub group: Str,
    pub member: Str,
    /// The session's epoch.
    pub epoch: i32,
    /// New partitions in the session.
    pub added: Vec<TopicIdPartition>,
    /// What has become of records.
    pub said: Vec<(TopicIdPartition, Vec<AcknowledgedBatch>)>,
    /// Whether it renews locks. Then it gets no records.
    pub renews: bool,
    pub records_max: i64,
    /// The group's settings.
    pub limits: Limits,
}

#[derive(Debug, Clone)]
pub(super) struct ShareAnswer {
    pub acknowledged: Vec<(TopicIdPartition, Result<(), ErrorCode>)>,
    pub portions: Vec<(TopicIdPartition, Result<SharePortion, ErrorCode>)>,
}

/// Records that a member of a share group has acquired, in whole batches.
#[derive(Debug, Clone, Default)]
pub(super) struct SharePortion {
    pub records: Vec<Bytes>,
    pub acquired: Vec<Acquired>,
}

/// A client with a transactional id, as its requests name it.
#[derive(Debug, Clone)]
pub(super) struct TransactionalClient {
    pub id: Str,
    /// Whether it gets a new epoch for each transaction (`transaction.version` 2, KIP-890).
    pub bumps_epoch: bool,
}

/// A partition's index, its leader, and the leader's epoch.
pub(super) type PartitionView = (i32, Option<BrokerId>, LeaderEpoch);

/// The topics as a broker shows them to clients.
#[derive(Debug, Clone, Default)]
pub(super) struct ClusterView {
    pub brokers: Vec<i32>,
    /// Name, id and partitions.
    pub topics: Vec<(Arc<str>, TopicId, Vec<PartitionView>)>,
}
