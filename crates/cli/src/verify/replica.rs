//! The verification of one replica, as the sum of its broker's responses. No I/O.

use std::ops::Range;
use std::sync::Arc;

use raftsman_protocol::messages::verify_replicas::{ConsumerView, VerifiableReplica, VerifiedReplica};
use raftsman_types::{Offset, TopicIdPartition};

use super::live_keys::LiveKeys;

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
    /// The highest log start offset of the partition's replicas, as consumers see it.
    pub common_start: Offset,
    /// The offset up to which the outcome of transactions, or the live keys, are compared.
    pub stable_offset: Offset,
    /// Part of the replica's description.
    pub view: Option<ConsumerView>,
    /// Set if this check scans keys instead of scrubbing.
    pub keys: Option<LiveKeys>,
    is_repeated: bool,
    /// The first corruption that was seen. It is repaired if the check is complete.
    pub corruption: Option<String>,
    /// The latest description of the log, with the counts and digests of all responses.
    pub total: VerifiedReplica,
}

impl ReplicaCheck {
    pub fn new(at: TopicIdPartition, topic: Arc<str>, node_id: i32) -> ReplicaCheck {
        let (state, total) = (State::Pending(None), VerifiedReplica::default());
        ReplicaCheck {
            at,
            topic,
            node_id,
            state,
            compared: 0..0,
            common_start: 0,
            stable_offset: 0,
            view: None,
            keys: None,
            is_repeated: false,
            corruption: None,
            total,
        }
    }

    pub fn partition_name(&self) -> String {
        format!("{}-{}", self.topic, self.at.partition)
    }

    pub fn is_pending(&self) -> bool {
        matches!(self.state, State::Pending(_))
    }

    /// Whether the replica is intact, and its broker can tell what consumers would see.
    pub fn is_comparable(&self) -> bool {
        self.state == State::Complete && self.view.is_some()
    }

    pub fn first_suspect(&self) -> Option<Offset> {
        self.keys.as_ref()?.first_offset()
    }

    /// Makes this planned check a scan that confirms the suspects of an earlier scan.
    pub fn confirm_suspects_of(&mut self, earlier: ReplicaCheck) {
        match earlier.first_suspect() {
            Some(offset) => self.total.next_offset = offset,
            None => self.state = State::Complete,
        }
        self.keys = earlier.keys;
        self.keys.iter_mut().for_each(LiveKeys::begin_confirmation);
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
            common_start: self.common_start,
            stable_offset: self.stable_offset,
            key_scan: self.keys.as_ref().map(|keys| keys.scan.clone()),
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
        self.view = response.view.take().or(self.view.take());
        if let Some(keys) = &mut self.keys {
            keys.apply(&std::mem::take(&mut response.hashed_records), response.log_start_offset);
        }
        let before = std::mem::take(&mut self.total);
        self.total = VerifiedReplica {
            digests: sum(before.digests, &response.digests),
            aborted_digests: sum(before.aborted_digests, &response.aborted_digests),
            aborted_index_error: before.aborted_index_error.or(response.aborted_index_error),
            max_timestamp_below_start: before.max_timestamp_below_start.max(response.max_timestamp_below_start),
            read_bytes: before.read_bytes + response.read_bytes,
            rebuilt_files: before.rebuilt_files + response.rebuilt_files,
            rewritten_offset: before.rewritten_offset.max(response.rewritten_offset),
            is_compacted: before.is_compacted || response.is_compacted,
            ..response
        };
        let has_progressed = !self.is_pending() || self.total.next_offset > before.next_offset;
        if self.state == State::Complete {
            self.repeat_if_index_was_corrupt();
        }
        has_progressed
    }

    /// A scrub rebuilds the index of aborted transactions last, so only a second scrub can use the new index.
    fn repeat_if_index_was_corrupt(&mut self) {
        let Some(cause) = self.total.aborted_index_error.take() else { return };
        let was_repeated = std::mem::replace(&mut self.is_repeated, true);
        self.state = if was_repeated { State::NotChecked(cause.to_string()) } else { State::Pending(None) };
        self.total.next_offset = 0;
        self.total.digests.clear();
        self.total.aborted_digests.clear();
    }

    /// Ends a pending check. Without a `cause`, the reason is the one that the broker gave last.
    pub fn give_up(&mut self, cause: Option<&str>) {
        if let State::Pending(own) = &self.state {
            self.state = State::NotChecked(cause.or(own.as_deref()).unwrap_or("no progress").to_owned());
        }
    }
}

fn sum(mut digests: Vec<i64>, more: &[i64]) -> Vec<i64> {
    digests.resize(digests.len().max(more.len()), 0);
    digests.iter_mut().zip(more).for_each(|(sum, digest)| *sum = sum.wrapping_add(*digest));
    digests
}
