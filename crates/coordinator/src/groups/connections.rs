//! Detects late requests: requests that a client has abandoned, and that the network delivers after the client's later
//! requests.
//!
//! A client abandons the connection together with the request, and continues on a newer connection. An older connection
//! therefore may not lower an offset that a newer connection has written. It may raise the offset, because clients and
//! gateways can use several connections at once. The exception is a commit that would undo a rewind, in which a newer
//! connection has lowered the offset.
//!
//! The maps' keys are hashes, which take far less memory than names. A collision could cost a client a reconnect.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::num::NonZeroU32;

use raftsman_protocol::messages::offset_commit_record::OffsetCommitValue;

use super::offsets::{as_offset, pending_offsets};
use super::state::footprint::offset_bytes;
use super::{EventContext, Record, Request, Stored};
use crate::runtime::{Budget, Connection, Late, Record as _, Suspicion};

/// A client is forgotten after at least this many others have used the shard.
const MAX_RECENT_CLIENTS: usize = 896;

/// The writers of each offset since the shard was loaded.
#[derive(Debug, Default)]
pub(super) struct OffsetWriters(HashMap<u64, Writers>);

#[derive(Debug, Clone, Copy)]
struct Writers {
    /// A hash of the last writer's member id. `None` for a tool, or a consumer that assigns its own partitions.
    member: Option<NonZeroU32>,
    /// When the newest connection that has written the offset was opened.
    newest_ms: u64,
    /// The opening time of the newest connection on which `member` has lowered the offset.
    rewound_ms: u64,
    /// Whether the newest connection is that of `member`, and not that of a tool or a producer.
    is_newest_own: bool,
}

impl OffsetWriters {
    /// Notes the connection of a commit that consists of `records`.
    ///
    /// # Errors
    /// The commit may have been overtaken, and must not be written.
    pub fn admit(&mut self, ctx: &EventContext<'_>, sender: Sender<'_>, records: &[Record]) -> Result<(), Late> {
        let stored = ctx.stored;
        let Sender { connection, member_id, is_transactional } = sender;
        let opened_ms = connection.opened_at.as_millis();
        let member = (!member_id.is_empty()).then(|| NonZeroU32::MIN | self.0.hasher().hash_one(member_id) as u32);
        let first = Writers { member, newest_ms: opened_ms, rewound_ms: 0, is_newest_own: false };
        let mut updates = Vec::with_capacity(records.len());
        for record in records {
            let Some((group, topic, partition, value)) = as_offset(record) else { continue };
            let key = self.0.hasher().hash_one((group, topic, partition));
            let known = self.0.get(&key).copied();
            // If the last writer was another member, that member has lost the partition or left. The group's generation
            // or epoch already rejects its commits.
            let has_new_owner = known.is_some_and(|known| known.member.is_some() && known.member != member);
            // A commit without a member id may come from the last writer's own producer. In that case, keep the times
            // of the last writer's connections.
            let before = known.filter(|_| !has_new_owner || member.is_none()).unwrap_or(first);
            let rewound_ms = if before.member == member { before.rewound_ms } else { 0 };
            let current = stored.state().group(group).and_then(|group| group.offsets.get(topic)?.get(&partition));
            let pending = || stored.pending_of_key(&record.key()).filter_map(as_offset).map(|(.., value)| value);
            // Do not compare the connections of transactional commits here, because the producers of a pool take turns
            // committing the same offset. `RecentClients` compares each producer with its own connections instead.
            let is_before = |other_ms| !is_transactional && opened_ms < other_ms;
            let predates_load = connection.predates_load && known.is_none();
            let is_older = !has_new_owner && (predates_load || is_before(before.newest_ms));
            let is_same_member = before.is_newest_own && before.member == member;
            if is_older && current.into_iter().chain(pending()).any(|later| undoes(value, later))
                || is_before(rewound_ms)
            {
                let suspicion = match (predates_load, is_same_member) {
                    (true, _) => Suspicion::PredatesLoad,
                    (false, true) => Suspicion::OvertakenBySameClient,
                    (false, false) => Suspicion::OvertakenByAnyClient,
                };
                return Err(Late { id: group.clone(), suspicion });
            }
            let is_rewind = current.is_some_and(|current| value.offset < current.offset);
            let rewound_ms = if is_rewind { opened_ms } else { rewound_ms };
            let is_newest = opened_ms >= before.newest_ms;
            let is_newest_own = if is_newest { member.is_some() && !is_transactional } else { is_same_member };
            updates
                .push((key, Writers { member, newest_ms: before.newest_ms.max(opened_ms), rewound_ms, is_newest_own }));
        }
        self.0.extend(updates);
        Ok(())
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

/// The sender of an offset commit.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sender<'a> {
    pub connection: Connection,
    pub member_id: &'a str,
    pub is_transactional: bool,
}

fn undoes(commit: &OffsetCommitValue, later: &OffsetCommitValue) -> bool {
    commit.offset < later.offset || commit.offset == later.offset && commit.metadata != later.metadata
}

/// The newest connections of the clients that keep their identity after they have given up a request:
///
/// * A producer's late offsets may be those of an aborted transaction, and would take effect with its next one.
/// * A static member's late JoinGroup would fence the member itself.
/// * Any other member would lose its partitions to a late request to join or leave.
#[derive(Debug, Default)]
pub(super) struct RecentClients {
    hasher: RandomState,
    recent: HashMap<u64, u64>,
    earlier: HashMap<u64, u64>,
}

impl RecentClients {
    /// Notes the request's connection, unless its client has used a newer one.
    pub fn admit(&mut self, connection: Connection, request: &Request) -> Result<(), Suspicion> {
        let Some(key) = self.key_of(request) else { return Ok(()) };
        let opened_ms = connection.opened_at.as_millis();
        if self.recent.get(&key).or(self.earlier.get(&key)).is_some_and(|newest_ms| opened_ms < *newest_ms) {
            return Err(match request {
                Request::JoinGroup(join) if join.group_instance_id.is_some() => Suspicion::OvertakenByAnyClient,
                _ => Suspicion::OvertakenBySameClient,
            });
        }
        if self.recent.len() == MAX_RECENT_CLIENTS {
            self.earlier = std::mem::take(&mut self.recent);
        }
        self.recent.insert(key, opened_ms);
        Ok(())
    }

    fn key_of(&self, request: &Request) -> Option<u64> {
        let (id, epoch) = match request {
            Request::TxnOffsetCommit(producer, _) => return Some(self.hasher.hash_one((producer.id, producer.epoch))),
            Request::JoinGroup(join) => (join.group_instance_id.as_ref().unwrap_or(&join.member_id), 0),
            Request::ConsumerGroupHeartbeat(heartbeat, _) => (&heartbeat.member_id, heartbeat.member_epoch),
            Request::ShareGroupHeartbeat(heartbeat) => (&heartbeat.member_id, heartbeat.member_epoch),
            Request::StreamsGroupHeartbeat(heartbeat, _) => (&heartbeat.member_id, heartbeat.member_epoch),
            _ => return None,
        };
        // A member joins with epoch 0, and leaves with a negative epoch.
        (epoch <= 0 && !id.is_empty()).then(|| self.hasher.hash_one((request.group_id(), id)))
    }
}
