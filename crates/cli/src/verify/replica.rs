//! The verification of one replica, as the sum of its broker's responses. No I/O.

use std::ops::Range;
use std::sync::Arc;

use raftsman_protocol::messages::verify_replicas::{VerifiableReplica, VerifiedReplica};
use raftsman_types::{Offset, TopicIdPartition};

/// A difference between replicas is located in one of this many parts of the compared offsets.
const PARTS: u64 = 64;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum State {
    /// Holds the reason why the last request made no progress, if it made none.
    Pending(Option<String>),
    Described,
    Complete,
    NotChecked(String),
    Unrecoverable(String),
}

#[derive(Debug, Clone)]
pub struct ReplicaCheck {
    pub at: TopicIdPartition,
    pub topic: Arc<str>,
    pub node_id: i32,
    pub state: State,
    /// The committed offsets that all replicas of the partition should have unchanged.
    pub compared: Range<Offset>,
    /// The first corruption that was seen. It is repaired if the check is complete.
    pub corruption: Option<String>,
    /// The latest description of the log, with the counts and digests of all responses.
    pub total: VerifiedReplica,
}

impl ReplicaCheck {
    pub fn new(at: TopicIdPartition, topic: Arc<str>, node_id: i32) -> ReplicaCheck {
        let (state, total) = (State::Pending(None), VerifiedReplica::default());
        ReplicaCheck { at, topic, node_id, state, compared: 0..0, corruption: None, total }
    }

    pub fn partition_name(&self) -> String {
        format!("{}-{}", self.topic, self.at.partition)
    }

    pub fn is_pending(&self) -> bool {
        matches!(self.state, State::Pending(_))
    }

    pub fn offsets_per_digest(&self) -> i64 {
        self.compared.end.abs_diff(self.compared.start).div_ceil(PARTS).max(1) as i64
    }

    pub fn request(&self) -> VerifiableReplica {
        VerifiableReplica {
            topic_id: self.at.topic_id.0,
            partition: self.at.partition,
            next_offset: self.total.next_offset,
            compare_from: self.compared.start,
            end_offset: self.compared.end,
            offsets_per_digest: self.offsets_per_digest(),
        }
    }

    /// Adds a response, and returns whether it is progress.
    pub fn add(&mut self, mut response: VerifiedReplica, describe_only: bool) -> bool {
        let corruption = response.corruption.as_ref().map(ToString::to_string);
        self.state = match (&corruption, &response.unavailable) {
            (Some(cause), _) if response.is_unrecoverable => State::Unrecoverable(cause.clone()),
            (Some(cause), _) => State::Pending(Some(format!("its repair is not complete: {cause}"))),
            (None, Some(cause)) => State::Pending(Some(cause.to_string())),
            (None, None) if describe_only => State::Described,
            (None, None) if response.is_complete => State::Complete,
            (None, None) => State::Pending(None),
        };
        self.corruption = self.corruption.take().or(corruption);
        let before = std::mem::take(&mut self.total);
        response.digests.resize(response.digests.len().max(before.digests.len()), 0);
        response.digests.iter_mut().zip(before.digests).for_each(|(sum, digest)| *sum = sum.wrapping_add(digest));
        self.total = VerifiedReplica {
            read_bytes: before.read_bytes + response.read_bytes,
            rebuilt_files: before.rebuilt_files + response.rebuilt_files,
            rewritten_offset: before.rewritten_offset.max(response.rewritten_offset),
            is_compacted: before.is_compacted || response.is_compacted,
            ..response
        };
        !self.is_pending() || self.total.next_offset > before.next_offset
    }

    /// Ends a pending check. Without a `cause`, the reason is the one that the broker gave last.
    pub fn give_up(&mut self, cause: Option<&str>) {
        if let State::Pending(own) = &self.state {
            self.state = State::NotChecked(cause.or(own.as_deref()).unwrap_or("no progress").to_owned());
        }
    }
}
