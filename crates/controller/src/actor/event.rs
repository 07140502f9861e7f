use std::sync::Arc;

use raftsman_metadata::{MetadataEntry, MetadataImage};

use super::{Audit, Incident};
use crate::decide::{Controllers, ProposedMove, Reply, Request};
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
    /// The new image, after the state machine has applied entries or installed a snapshot. Sent on every node, active
    /// or not, and always before the `Proposed` event of an entry that the image contains. The actor ignores a version
    /// that is not above the last one.
    ImageAdvanced(MetadataImage),
    /// The outcome of a proposal is known.
    Proposed {
        proposal: ProposalId,
        outcome: ProposalOutcome,
    },
    /// The moves that `Effect::PlanMoves` asked for.
    MovesPlanned(Vec<ProposedMove>),
    /// The features that the quorum's controllers have just reported. The actor keeps this report until it loses
    /// leadership.
    ControllersSurveyed(Controllers),
    /// Raft made this node its leader.
    LeadershipGained,
    /// This node no longer leads. May be sent more than once.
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
    /// The entry was committed but had no effect on any node, because it was based on a different metadata version.
    Stale,
    /// The entry is not in the log and never will be: Raft rejected it or redirected to another leader.
    NotProposed,
    /// The entry may or may not be committed: its deadline passed, or Raft stopped.
    Unknown,
}

/// The actor's outputs. The driver carries them out in order.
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
    PlanMoves(Box<MetadataImage>),
    /// Reports that the controller became active or inactive. A controller is active, and handles requests, once its
    /// `Activate` record is applied.
    Active(bool),
    /// Write a message for the operator to the server log.
    Report(Incident),
    /// Write a client's changes to the audit log.
    Audit(Audit),
}

/// Why a request was not decided.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NotDecided {
    /// Nothing was done. Ask the active controller.
    #[error("this controller is not active")]
    NotActive,
    /// Nothing was done, because the queue is full.
    #[error("too many requests wait for the controller")]
    Overloaded,
    /// The request may or may not take effect.
    #[error("the request's outcome is unknown: leadership was lost, or its entry's commit timed out")]
    Unknown,
}
