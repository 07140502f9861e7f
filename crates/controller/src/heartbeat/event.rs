use std::sync::Arc;
use std::time::Duration;

use raftsman_metadata::{BrokerCondition, Generations, LogReport};
use raftsman_types::{BrokerId, DirectoryId, ErrorCode};

use super::Delays;
use crate::decide::BrokerReference;

/// Identifies a broker's heartbeat stream (the gRPC call `BrokerSession`). Ids are never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StreamId(pub u64);

/// Identifies a probe: an attempt to connect to a broker to check whether it is alive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProbeId(pub u64);

#[derive(Debug, Clone, PartialEq)]
#[expect(clippy::large_enum_variant, reason = "nearly all events are heartbeats")]
pub enum SessionEvent {
    /// A heartbeat arrived. The first one on a stream opens the session.
    Heartbeat {
        stream: StreamId,
        heartbeat: Heartbeat,
    },
    /// A heartbeat stream was closed, by either the broker or the controller.
    StreamBroken {
        stream: StreamId,
    },
    /// A broker reports that it cannot reach the broker `unreachable`.
    PeerReport {
        unreachable: BrokerId,
    },
    ProbeResult {
        probe: ProbeId,
        result: ProbeResult,
    },
}

#[derive(Debug, Clone, PartialEq)]
pub struct Heartbeat {
    pub sender: BrokerReference,
    /// The metadata version that the broker has applied.
    pub metadata_version: u64,
    /// Whether the broker asks to be fenced, or to stay fenced.
    pub wants_fence: bool,
    /// Whether the broker wants to stop.
    pub wants_shutdown: bool,
    /// Log directories that went offline since the broker registered.
    pub offline_directories: Vec<DirectoryId>,
    /// The generation of each online log directory: a counter that reveals a restore from an older copy.
    pub generations: Generations,
    /// Summaries of the broker's logs for partitions that have no leader. Logs that were already reported on this
    /// stream are omitted.
    pub logs: Vec<LogReport>,
    pub delays: Delays,
    pub condition: BrokerCondition,
}

/// The result of a probe, which connects to a broker. The attempt times out after [`super::probe_timeout`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProbeResult {
    Responded,
    /// The address refused the connection, or cannot be reached or resolved.
    ConnectionRefused,
    /// The connection attempt timed out.
    NoResponse,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HeartbeatReply {
    /// `ErrorCode::None` on success. After `StaleBrokerEpoch` or `BrokerIdNotRegistered`, the broker has to register
    /// again.
    pub error: ErrorCode,
    pub fenced: bool,
    /// Whether the controlled shutdown is complete.
    pub may_shut_down: bool,
    /// The controller's latest committed metadata version.
    pub metadata_version: u64,
    /// The controller's static `unclean.leader.election.enable`, which applies unless the metadata overrides it.
    pub unclean_leader_election: bool,
}

/// Why a broker is considered dead.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Expiry {
    /// No heartbeat has arrived for the given duration.
    Silent(Duration),
    /// The broker is disconnected from the controller, and its address refuses connections.
    ConnectionRefused,
    /// An attempt to connect to the broker timed out.
    NoResponse,
}

#[derive(Debug, Clone, PartialEq)]
pub enum SessionEffect {
    Reply {
        stream: StreamId,
        reply: HeartbeatReply,
    },
    /// Close a heartbeat stream. A later `StreamBroken` event for that stream has no effect.
    Close {
        stream: StreamId,
    },
    /// Connect to a broker's inter-broker listener and report a `ProbeResult`.
    Probe {
        probe: ProbeId,
        host: Arc<str>,
        port: u16,
    },
    Expire(BrokerReference, Expiry),
    /// The broker asks to be fenced because its disk does not respond.
    FenceStalled(BrokerReference),
    /// The broker may be unfenced.
    Unfence(BrokerReference),
    StartShutdown(BrokerReference),
    /// Log directories of the broker went offline.
    DirectoriesOffline(BrokerReference, Vec<DirectoryId>),
}
