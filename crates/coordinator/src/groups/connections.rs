//! Recognizes offset commits that a client has given up, and that the network delivers after its later ones.
//!
//! A client abandons the connection together with the request, and carries on over a newer one. An older connection
//! therefore may not lower an offset that a newer one has written. It may raise the offset, because clients and gateways
//! can use several connections at once, unless that would undo a rewind or an aborted transaction.

use std::collections::{HashMap, HashSet};
use std::hash::BuildHasher;

use raftsman_protocol::messages::offset_commit_record::OffsetCommitValue;
use raftsman_types::{MonotonicTime, ProducerId};

use super::offsets::{as_offset, pending_offsets};
use super::state::footprint::offset_bytes;
use super::{Record, Stored};
use crate::runtime::{Budget, Connection, Record as _};

/// The writers of each offset since the shard was loaded. The key is a hash of the group, topic and partition, which
/// takes far less memory than their names. A collision could cost a client a reconnect.
#[derive(Debug, Default)]
pub(super) struct OffsetWriters(HashMap<u64, Writers>);

/// The sender of an offset commit.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sender<'a> {
    pub connection: Connection,
    /// Empty for a tool, and for a consumer that assigns its own partitions.
    pub member_id: &'a str,
    /// The producer whose transaction the commit belongs to.
    pub producer: Option<ProducerId>,
}

#[derive(Debug, Clone, Copy)]
struct Writers {
    /// A hash of the last writer's member id.
    member: u64,
    /// When the newest connection that has written the offset was opened.
    newest: MonotonicTime,
    fence: Fence,
}

/// Which connections may not even raise an offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fence {
    None,
    /// Those that are older than the connection that has lowered the offset.
    Rewind(MonotonicTime),
    /// This producer's connections that are older than the given one. Their commits may belong to an aborted
    /// transaction, and would take effect with the next.
    Transaction(ProducerId, MonotonicTime),
    /// None, because two consumers outside the group seem to share the offset. If the slower one's commits counted as
    /// rewinds, the two would disconnect each other for ever.
    Shared,
}

impl OffsetWriters {
    /// Notes the sender of `records`, or returns `false` if the commit may have been overtaken and must not be written.
    pub fn admit(&mut self, stored: &Stored, sender: Sender<'_>, records: &[Record]) -> bool {
        let member = self.0.hasher().hash_one(sender.member_id);
        let mut updates = Vec::with_capacity(records.len());
        for record in records {
            let Some((group, topic, partition, value)) = as_offset(record) else { continue };
            let key = self.0.hasher().hash_one((group, topic, partition));
            let opened_at = sender.connection.opened_at;
            let first = Writers { member, newest: opened_at, fence: Fence::None };
            let known = self.0.get(&key).copied();
            // The partition has a new owner, and the group's generation or epoch rejects the previous owner's commits.
            let is_new_owner = !sender.member_id.is_empty() && known.is_some_and(|known| known.member != member);
            let before = known.filter(|_| !is_new_owner).unwrap_or(first);
            let current = stored.state().group(group).and_then(|group| group.offsets.get(topic)?.get(&partition));
            let is_older = !is_new_owner && (sender.connection.predates_load || opened_at < before.newest);
            let pending = || stored.pending_of_key(&record.key()).filter_map(as_offset).map(|(.., value)| value);
            if is_older && current.into_iter().chain(pending()).any(|later| undoes(value, later)) {
                if before.fence == Fence::Rewind(opened_at) && sender.member_id.is_empty() {
                    self.0.insert(key, Writers { fence: Fence::Shared, ..before });
                }
                return false;
            }
            let is_rewind = current.is_some_and(|current| value.offset < current.offset);
            let Some(fence) = before.fence.after(sender, is_rewind) else { return false };
            updates.push((key, Writers { member, newest: before.newest.max(opened_at), fence }));
        }
        self.0.extend(updates);
        true
    }

    /// Forgets the offsets that were deleted or never took effect, in amortized constant time.
    pub fn prune(&mut self, stored: &Stored) {
        let max_offsets = stored.bytes(Budget::Offsets) / offset_bytes("");
        if self.0.len() <= 2 * max_offsets {
            return;
        }
        let committed = stored
            .state()
            .groups()
            .flat_map(|(id, group)| group.offsets().map(move |(topic, partition, _)| (id, topic, partition)));
        let pending = pending_offsets(stored).map(|(group, topic, partition, _)| (group, topic, partition));
        let live: HashSet<u64> = committed.chain(pending).map(|offset| self.0.hasher().hash_one(offset)).collect();
        self.0.retain(|key, _| live.contains(key));
        self.0.shrink_to_fit();
    }
}

impl Fence {
    /// The fence after the sender's commit, or `None` if this fence stops the commit.
    fn after(self, sender: Sender<'_>, is_rewind: bool) -> Option<Fence> {
        let opened_at = sender.connection.opened_at;
        match (self, sender.producer) {
            (Fence::Transaction(fenced, since), Some(producer)) if fenced == producer && opened_at < since => None,
            (_, Some(producer)) => Some(Fence::Transaction(producer, opened_at)),
            (Fence::Rewind(since), None) if opened_at < since => None,
            (Fence::Shared, None) => Some(Fence::Shared),
            (_, None) => Some(if is_rewind { Fence::Rewind(opened_at) } else { self }),
        }
    }
}

fn undoes(commit: &OffsetCommitValue, later: &OffsetCommitValue) -> bool {
    commit.offset < later.offset || commit.offset == later.offset && commit.metadata != later.metadata
}
