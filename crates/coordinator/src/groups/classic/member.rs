use std::time::Duration;

use bytes::Bytes;
use raftsman_protocol::Str;
use raftsman_protocol::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use raftsman_types::MonotonicTime;

use crate::Client;
use crate::runtime::{Origin, RequestId};

#[derive(Debug)]
pub(super) struct Member {
    pub id: Str,
    pub instance_id: Option<Str>,
    pub client_id: Str,
    pub client_host: Str,
    pub rebalance_timeout: Duration,
    pub session_timeout: Duration,
    /// The protocols (assignors) that the member supports, in order of preference, each with its opaque subscription.
    pub protocols: Vec<(Str, Bytes)>,
    pub assignment: Bytes,
    pub awaiting_join: Option<AwaitingJoin>,
    pub awaiting_sync: Option<RequestId>,
    /// Whether the member belongs to the current generation but has not sent its SyncGroup request yet.
    pub owes_sync: bool,
    /// Whether the member's first join is incomplete. Unlike other members, a new member can expire while it waits for
    /// its JoinGroup response.
    pub is_new: bool,
    /// Whether the member has received an empty assignment in this join phase, so that it dropped its positions.
    pub is_emptied: bool,
    pub session_ends: MonotonicTime,
    /// When the session timer fires, which may be before `session_ends`. A heartbeat only advances `session_ends`, and
    /// the timer is rescheduled when it fires.
    pub session_timer: Option<MonotonicTime>,
}

/// A JoinGroup request that gets its response when the join phase ends.
#[derive(Debug, Clone, Copy)]
pub(super) struct AwaitingJoin {
    pub request: RequestId,
    pub version: i16,
    /// Whether the client has positions that it keeps if it gets the same partitions again.
    pub has_positions: bool,
}

impl AwaitingJoin {
    /// The JoinGroup of a client that has no partitions.
    pub fn first(origin: &Origin) -> AwaitingJoin {
        AwaitingJoin { request: origin.request, version: origin.version, has_positions: false }
    }
}

impl Member {
    pub fn client(&self) -> Client {
        Client::new(&self.id, &self.client_id, &self.client_host, self.instance_id.as_ref())
    }

    pub fn joining(id: Str, origin: &Origin, request: &JoinGroupRequest, now: MonotonicTime) -> Member {
        let mut member = Member {
            id,
            instance_id: request.group_instance_id.as_ref().map(Str::detached),
            client_id: origin.client_id.detached(),
            client_host: origin.client_host.detached(),
            rebalance_timeout: Duration::ZERO,
            session_timeout: Duration::ZERO,
            protocols: Vec::new(),
            assignment: Bytes::new(),
            awaiting_join: None,
            awaiting_sync: None,
            owes_sync: false,
            is_new: true,
            is_emptied: false,
            session_ends: now,
            session_timer: None,
        };
        member.take_timeouts(request);
        member.protocols = owned_protocols(&request.protocols);
        member
    }

    /// Whether the member, which rejoins from `origin`, would keep the positions of its last assignment.
    pub fn has_positions(&self, origin: &Origin) -> bool {
        origin.keeps_positions && !self.is_new && !self.is_emptied
    }

    pub fn take_timeouts(&mut self, request: &JoinGroupRequest) {
        self.session_timeout = millis(request.session_timeout_ms);
        self.rebalance_timeout = rebalance_timeout(request);
    }

    /// Whether `protocols` equals the member's current protocols, including their order and subscriptions.
    pub fn matches(&self, protocols: &[JoinGroupRequestProtocol]) -> bool {
        self.protocols.len() == protocols.len()
            && self.protocols.iter().zip(protocols).all(|(own, asked)| own.0 == asked.name && own.1 == asked.metadata)
    }

    /// Returns the member's subscription for `protocol`, or empty bytes if the member does not support that protocol.
    pub fn subscription(&self, protocol: Option<&Str>) -> Bytes {
        let found = protocol.and_then(|name| self.protocols.iter().find(|(own, _)| own == name));
        found.map(|(_, subscription)| subscription.clone()).unwrap_or_default()
    }

    /// Whether the member is waiting for a JoinGroup or SyncGroup response. Such a member cannot send heartbeats, so
    /// its session must not expire. Always false for a new member, whose first join may time out.
    pub fn is_waiting(&self) -> bool {
        !self.is_new && (self.awaiting_join.is_some() || self.awaiting_sync.is_some())
    }
}

/// Copies the protocols out of a JoinGroup request, so that the member does not keep the request buffer alive.
pub(super) fn owned_protocols(protocols: &[JoinGroupRequestProtocol]) -> Vec<(Str, Bytes)> {
    let owned = |p: &JoinGroupRequestProtocol| (p.name.detached(), Bytes::copy_from_slice(&p.metadata));
    protocols.iter().map(owned).collect()
}

/// Returns the request's rebalance timeout, or its session timeout if the rebalance timeout is not positive. Version 0
/// and some clients send no rebalance timeout. With a timeout of 0, a member would be removed before it can fetch its
/// assignment.
pub(crate) fn rebalance_timeout(request: &JoinGroupRequest) -> Duration {
    millis(if request.rebalance_timeout_ms > 0 { request.rebalance_timeout_ms } else { request.session_timeout_ms })
}

/// Converts a request's milliseconds to a duration, treating negative values as zero.
pub(crate) fn millis(ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(ms).unwrap_or(0))
}
