//! Raft for simulated controllers: the interface [`SimRaft`], and the stand-in that implements it.

mod disk;
mod message;
mod stand_in;
mod state;

use std::any::Any;
use std::fmt;
use std::sync::Arc;

use raftsman_controller::actor::{ProposalId, ProposalOutcome};
use raftsman_metadata::{MetadataEntry, MetadataImage};
use raftsman_types::MonotonicTime;

pub(crate) use stand_in::StandInRaft;

/// One node of the Raft group that replicates the metadata log.
///
/// The caller passes in messages, time and proposals, and takes the [`outputs`](SimRaft::outputs)
/// after each call. Outputs may depend on writes that are not synced, so the caller must hold all
/// of them back, in order, until [`sync`](SimRaft::sync) has returned. A crash drops the node and
/// its held outputs; the next one is opened from the disk.
pub(crate) trait SimRaft: fmt::Debug {
    /// Handles a peer's message, which may be old or a duplicate.
    fn receive(&mut self, now: MonotonicTime, from: i32, message: RaftMessage);

    /// Handles the passing of time. Due at [`next_deadline`](SimRaft::next_deadline).
    fn tick(&mut self, now: MonotonicTime);

    /// When [`tick`](SimRaft::tick) has something to do.
    fn next_deadline(&self) -> MonotonicTime;

    /// Proposes an entry. Exactly one [`RaftOutput::Proposed`] follows, unless the process ends.
    fn propose(&mut self, now: MonotonicTime, proposal: ProposalId, entry: MetadataEntry);

    /// Transfers the leadership to a responsive voter, if this node leads and there is one.
    fn transfer_leadership(&mut self, now: MonotonicTime);

    /// Takes the outputs since the last call, in order.
    fn outputs(&mut self) -> Vec<RaftOutput>;

    /// Whether outputs depend on writes that are not synced yet.
    fn needs_sync(&self) -> bool;

    /// Syncs everything that was written so far.
    ///
    /// # Errors
    /// The disk has failed. The node has to be restarted.
    fn sync(&mut self) -> std::io::Result<()>;

    /// For checks and traces only.
    fn standing(&self) -> RaftStanding;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RaftStanding {
    pub term: u64,
    /// Whether it leads in that term.
    pub leads: bool,
}

/// An effect that the caller has to carry out.
#[derive(Debug)]
pub(crate) enum RaftOutput {
    Send {
        to: i32,
        message: RaftMessage,
    },
    /// An entry was applied, and led to this image. Stale entries produce no output.
    Applied {
        entry: Arc<MetadataEntry>,
        image: MetadataImage,
    },
    /// The image was replaced by a snapshot's.
    Restored {
        image: MetadataImage,
    },
    Proposed {
        proposal: ProposalId,
        outcome: ProposalOutcome,
    },
    /// The term in which this node leads with a responsive majority; `None` when it no longer does.
    Leads(Option<u64>),
}

/// A message between two nodes. Only the implementation knows the type of its body.
#[derive(Clone)]
pub(crate) struct RaftMessage {
    body: Arc<dyn Any + Send + Sync>,
    /// The kind of message, for traces.
    pub label: &'static str,
    /// Distinguishes messages of one kind, for traces.
    pub mark: i64,
    /// A response uses a connection that its receiver has opened.
    pub is_response: bool,
}

impl RaftMessage {
    pub fn new<M: Any + Send + Sync>(label: &'static str, mark: i64, is_response: bool, body: M) -> RaftMessage {
        RaftMessage { body: Arc::new(body), label, mark, is_response }
    }

    /// The message, if it is of that type.
    pub fn body<M: Any>(&self) -> Option<&M> {
        self.body.downcast_ref()
    }
}

impl fmt::Debug for RaftMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.label, self.mark)
    }
}
