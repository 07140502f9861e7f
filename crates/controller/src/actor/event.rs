use std::sync::Arc;

use raftsman_metadata::{MetadataEntry, MetadataImage};

use super::{Audit, Incident};
use crate::decide::{Controllers, PlanRequest, ProposedMove, Reply, Request};
use crate::heartbeat::{HeartbeatReply, ProbeId, SessionEvent, StreamId};

/// Matches an `Effect::Reply` to its `Event::Request`. IDs are never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProposalId(pub u64);

/// The actor's inputs.
#[derive(Debug, Clone, PartialEq)]
#[allow(clippy::large_enum_variant, reason = "events are handled at once and never stored")]
pub enum Event {
    /// A request arrived. Exactly one `Effect::Reply` follows.
    Request {
        id: RequestId,
        request: Request,
    },
    Session(SessionEvent),
    /// Delivers the new image after the Raft state machine has applied entries or installed a snapshot. The driver
    /// sends this event on every controller, active or not, and before the `Proposed` event of any entry that the image
    /// contains. The actor ignores an image that is not newer than its current image.
    ImageAdvanced(MetadataImage),
    /// The outcome of a proposal is known.
    Proposed {
        proposal: ProposalId,
        outcome: ProposalOutcome,
    },
    /// The replica moves that the balancer proposes in response to `Effect::PlanMoves`.
    MovesPlanned(Vec<ProposedMove>),
    /// The result of polling the quorum's controllers for their supported features. The actor keeps the result until it
    /// loses leadership.
    ControllersSurveyed(Controllers),
    /// The limits of the controllers that have responded to a poll.
    LimitsSurveyed(Vec<(raftsman_types::BrokerId, raftsman_metadata::NodeLimits)>),
    /// Raft made this node its leader.
    LeadershipGained,
    /// This node is no longer the Raft leader. The event may be sent more than once.
    LeadershipLost,
    /// A timer tick. The driver must send it no later than [`super::Actor::next_deadline`].
    Tick,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProposalOutcome {
    /// The entry was committed and applied.
    Applied {
        /// The image version after the entry.
        version: u64,
    },
    /// The entry was committed but had no effect on any node, because its `base_version` was not the image's version.
    Stale,
    /// The entry is not in the log and never will be: Raft rejected it or redirected to another leader.
    NotProposed,
    /// The entry may or may not be committed: its deadline passed, or Raft stopped.
    Unknown,
}

/// The actor's outputs. The driver (the task that owns the actor) carries them out in order.
#[derive(Debug, Clone, PartialEq)]
#[allow(clippy::large_enum_variant, reason = "effects are carried out at once, not stored")]
pub enum Effect {
    /// Propose an entry to Raft and report `Event::Proposed`. At most one entry is in flight at a time.
    Propose { proposal: ProposalId, entry: MetadataEntry },
    /// Respond to a request.
    Reply {
        id: RequestId,
        reply: Result<Reply, NotDecided>,
        /// The committed image version that the reply is based on.
        version: u64,
    },
    /// Send a heartbeat response on a session stream.
    RespondToHeartbeat { stream: StreamId, reply: HeartbeatReply },
    /// End a session stream.
    CloseStream { stream: StreamId },
    /// Open a TCP connection to a broker to check whether it is down, and report `SessionEvent::ProbeResult`.
    Probe { probe: ProbeId, host: Arc<str>, port: u16 },
    /// Plan the balancer's next moves with [`crate::decide::propose_moves`] and report
    /// `Event::MovesPlanned`. Planning may take a second, so run it on another thread.
    PlanMoves(Box<PlanRequest>),
    /// Reports that the controller became active or inactive. A controller is active, and handles requests, once its
    /// `Activate` record is applied.
    Active(bool),
    /// Transfer Raft's leadership to another voter, if one responds.
    TransferLeadership,
    /// Write a message for the operator to the server log.
    Report(Incident),
    /// Write a client's changes to the audit log.
    Audit(Audit),
}

/// Why a request was not decided.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NotDecided {
    /// The request was not executed. The sender should retry it on the active controller.
    #[error("this controller is not active")]
    NotActive,
    /// The request was not executed, because the request queue is full.
    #[error("too many requests wait for the controller")]
    Overloaded,
    /// The request may or may not take effect.
    #[error("the request's outcome is unknown: leadership was lost, or its entry's commit timed out")]
    Unknown,
}
