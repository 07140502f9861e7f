use std::sync::Arc;

use bytes::Bytes;
use raftsman_controller::actor::NotDecided;
use raftsman_controller::decide::{Reply, Request};
use raftsman_controller::heartbeat::{Heartbeat, HeartbeatReply, ProbeId};
use raftsman_coordinator::runtime::TransactionalProducer;
use raftsman_coordinator::share_partition::{AcknowledgedBatch, Acquired, DeliveryRules, Limits};
use raftsman_coordinator::share_state;
use raftsman_coordinator::transactions::{self, Markers, Partition};
use raftsman_log::AbortedTransaction;
use raftsman_metadata::{MetadataEntry, MetadataImage};
use raftsman_protocol::Str;
use raftsman_protocol::messages::offset_commit::OffsetCommitRequest;
use raftsman_rpc::replica as pb;
use raftsman_types::{BrokerId, ErrorCode, LeaderEpoch, Offset, TopicId, TopicIdPartition};

use super::bucket_event::BucketEvent;
use super::time::SimTime;
use crate::simulation::raft::RaftMessage;

/// The process at one end of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Endpoint {
    Broker(i32),
    Controller(i32),
    Client(i32),
}

impl Endpoint {
    /// The endpoint's machine: a node's id, or a client's id negated.
    pub fn host(self) -> i32 {
        match self {
            Endpoint::Broker(node) | Endpoint::Controller(node) => node,
            Endpoint::Client(client) => -client,
        }
    }
}

/// Identifies a connection. Ids are never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ConnectionId(pub u64);

#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "only a simulation holds these values")]
pub(crate) enum Event {
    /// A dial arrives at its target, which may not be listening.
    Dial(ConnectionId),
    End {
        at: Endpoint,
        life: u64,
        connection: ConnectionId,
        what: EndEvent,
    },
    /// The next frame in one direction of a connection is due.
    Arrival {
        connection: ConnectionId,
        from_dialler: bool,
    },
    /// Checks whether two machines still reach each other.
    KeepAlive(i32, i32),
    /// A message between controllers.
    Raft {
        to: i32,
        from: i32,
        message: RaftMessage,
    },
    Timer {
        node: i32,
        life: u64,
        what: NodeTimer,
    },
    Client {
        client: i32,
        what: ClientTimer,
    },
    Bucket(BucketEvent),
    /// A fault begins or ends.
    Nemesis(NemesisEvent),
}

/// An event at one end of a connection.
#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "only a simulation holds these values")]
pub(crate) enum EndEvent {
    Connected,
    /// The dial failed. The flag distinguishes "connection refused" from a timeout.
    NotConnected {
        rejected: bool,
    },
    Frame(Frame),
    Closed,
}

/// The timers of a node's process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum NodeTimer {
    /// The sync of the controller's log completes.
    RaftSynced,
    Controller,
    /// The controller's oldest running decision completes.
    Decided,
    ProbeGivenUp(ProbeId),
    /// The broker processes its queued work.
    Drain,
    Housekeeping,
    Heartbeat,
    /// The broker tries the next controller for its heartbeats.
    OpenSession,
    Register,
    Publish,
    /// A group commit completes.
    Flushed,
    /// The cleaner starts or continues a compaction.
    Clean,
    /// A step of a repair accesses the disk.
    Repair,
    /// Replicas move between log directories.
    MoveReplicas,
    WriteBehind,
    AskAgain(u64),
    FollowMetadata,
    /// The metadata stream should have delivered this version by now.
    MetadataDue(u64),
    DialLeader(BrokerId),
    Retry(BrokerId),
    AskGivenUp(u64),
    /// The coordinators get metadata that was published.
    TellCoordinators,
    /// The group coordinator reads the logs that it is loading.
    LoadGroups,
    /// A deadline of the group coordinator.
    Groups,
    /// The transaction coordinator reads the logs that it is loading.
    LoadTransactions,
    /// A deadline of the transaction coordinator.
    Transactions,
    /// Sends or retries a request to a share coordinator.
    AskShareState(u64),
    /// The share coordinator reads the logs that it is loading.
    LoadShareStates,
    /// A deadline of the share coordinator.
    ShareStates,
    /// Another broker did not respond in time.
    PeerGivenUp(ConnectionId),
    /// Retries a request to verify or add a transaction's partition.
    JoinAgain(u64),
    /// The bucket has responded to a request.
    BucketResponded,
    /// The pause after a rejected change of remote logs is over.
    CommitAgain,
}

impl NodeTimer {
    /// Whether the timer belongs to the controller rather than the broker.
    pub fn is_controllers(self) -> bool {
        matches!(self, NodeTimer::RaftSynced | NodeTimer::Controller | NodeTimer::Decided | NodeTimer::ProbeGivenUp(_))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ClientTimer {
    /// The client takes its next step.
    Work,
    /// A request times out, unless it has received a response.
    GivenUp(ConnectionId, u64),
}

#[derive(Debug)]
pub(crate) enum Frame {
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
    Reply(Result<Reply, NotDecided>),
    Request {
        correlation: u64,
        request: ClientRequest,
    },
    Response {
        correlation: u64,
        response: ClientResponse,
    },
    /// The sender has closed its end.
    Fin,
}

#[derive(Debug, Clone)]
pub(crate) enum ClientRequest {
    Metadata,
    Produce {
        at: TopicIdPartition,
        acks: raftsman_replica::Acks,
        batch: Bytes,
        /// Set for a transactional batch.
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
    /// Asks for a partition's log start offset.
    LogStart {
        at: TopicIdPartition,
    },
    /// Which broker coordinates a group.
    FindCoordinator(Str),
    /// For the group's coordinator.
    Group(Box<raftsman_coordinator::groups::Request>),
    /// For the group's coordinator: offsets that take effect when the producer's transaction
    /// commits.
    TxnOffsetCommit {
        client: TransactionalClient,
        producer: TransactionalProducer,
        offsets: OffsetCommitRequest,
    },
    /// Which broker coordinates a transactional id.
    FindTransactionCoordinator(Str),
    /// For the coordinator of a transactional id, in a version of its API.
    Transaction(i16, Box<transactions::Request>),
    /// From a transaction coordinator on another broker, with its coordinator epoch.
    WriteTxnMarkers {
        markers: Markers,
        coordinator_epoch: LeaderEpoch,
    },
    /// From a member of a share group to a leader.
    Share(Box<ShareRequest>),
    /// From a partition's leader to the share coordinator.
    ShareState(Box<share_state::Request>),
    /// From a broker that repairs its replica.
    ReadRange(pb::ReadRangeRequest),
    /// Forwarded to the active controller.
    Administer(Box<Request>),
}

#[derive(Debug, Clone)]
pub(crate) enum ClientResponse {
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
    /// The outcome for each partition.
    TxnMarkersWritten(Vec<(Partition, ErrorCode)>),
    Share(Result<ShareResponse, ErrorCode>),
    ShareState(share_state::Reply),
    RangeRead(Result<pb::ReadRangeReply, String>),
    Administered(Result<Reply, ErrorCode>),
}

#[derive(Debug, Clone)]
pub(crate) struct FetchedData {
    pub chunks: Vec<Bytes>,
    /// The aborted transactions in the data, for a `read_committed` client.
    pub aborted: Vec<AbortedTransaction>,
}

/// A ShareFetch or ShareAcknowledge request.
#[derive(Debug, Clone)]
pub(crate) struct ShareRequest {
    pub group: Str,
    pub member: Str,
    /// The session's epoch.
    pub epoch: i32,
    /// New partitions in the session.
    pub added: Vec<TopicIdPartition>,
    /// The member's acknowledgements.
    pub said: Vec<(TopicIdPartition, Vec<AcknowledgedBatch>)>,
    /// Whether the request renews locks. Such a request gets no records.
    pub renews: bool,
    pub max_records: i64,
    /// The group's settings.
    pub limits: Limits,
    pub rules: DeliveryRules,
}

#[derive(Debug, Clone)]
pub(crate) struct ShareResponse {
    pub acknowledged: Vec<(TopicIdPartition, Result<(), ErrorCode>)>,
    pub portions: Vec<(TopicIdPartition, Result<SharePortion, ErrorCode>)>,
}

/// Records that a member of a share group has acquired, in batches.
#[derive(Debug, Clone, Default)]
pub(crate) struct SharePortion {
    pub records: Vec<Bytes>,
    pub acquired: Vec<Acquired>,
}

/// A client with a transactional id, as its requests name it.
#[derive(Debug, Clone)]
pub(crate) struct TransactionalClient {
    pub id: Str,
    /// Whether it gets a new epoch for each transaction (`transaction.version` 2, KIP-890).
    pub bumps_epoch: bool,
}

/// A partition's index, its leader, and the leader's epoch.
pub(crate) type PartitionView = (i32, Option<BrokerId>, LeaderEpoch);

/// The topics as a broker shows them to clients.
#[derive(Debug, Clone, Default)]
pub(crate) struct ClusterView {
    /// Whether the broker has no controller.
    pub is_stale: bool,
    pub brokers: Vec<i32>,
    /// Name, id and partitions.
    pub topics: Vec<(Arc<str>, TopicId, Vec<PartitionView>)>,
}

/// The scheduled steps of faults and of their repair.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NemesisEvent {
    /// The next fault is due.
    Strike,
    /// A node starts, if it is down and still has this `life`.
    Start { node: i32, life: u64 },
    /// A paused process resumes.
    Resume(i32),
    /// Traffic from one machine to another is unblocked.
    Unblock(i32, i32),
    /// A machine can connect to a listener again.
    UnblockPort(i32, Endpoint),
    /// A node's link fails, this many more times.
    Flap { node: i32, flaps: u64 },
    /// A broker's port is blocked until the given time, once the process with this `life` has ended.
    BlockAfterStop { node: i32, life: u64, until: SimTime },
    /// A full disk has space again.
    FreeSpace(i32),
    /// A node's maintenance should end.
    EndMaintenance(i32),
    /// Requests to start or stop maintenance are sent, unless they have taken effect.
    RequestMaintenance,
    /// The cuts of a broker are removed.
    Mend(i32),
    /// Paused controllers resume.
    ControllersGoOn,
    /// The network stops losing, delaying and repeating messages.
    NetworkWell,
    /// A disk syncs again.
    DiskWell(i32),
    /// A disk syncs at its normal speed again.
    DiskFast(i32),
    /// A starved process is paused, this many more times.
    Starve { node: i32, pauses: u64 },
    /// Checks whether a node that is shutting down may stop.
    Stopping { node: i32, life: u64, until_ms: u64 },
    /// The replicas with corrupt or missing files are scrubbed.
    Scrub,
    /// A new machine starts a broker.
    Join,
    /// Some broker is unregistered.
    Unregister,
    /// The next node of a rolling restart.
    Roll { node: i32 },
    /// A node that has started on an empty disk gets its own disk back.
    ReturnDisk(i32),
    /// A process whose disk failed is restarted.
    Replace { node: i32, life: u64 },
    /// Kills a process that was meant to die in a write but is still running.
    KillNow { node: i32, life: u64 },
}
