//! Estimates the memory that a request would add to a group. A request that repeats what is stored adds nothing.

use raftsman_protocol::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use raftsman_protocol::messages::offset_commit::OffsetCommitRequest;
use raftsman_protocol::messages::share_group_heartbeat::ShareGroupHeartbeatRequest;
use raftsman_protocol::messages::streams_group_heartbeat::StreamsGroupHeartbeatRequest;
use raftsman_protocol::messages::sync_group::SyncGroupRequest;
use raftsman_protocol::{Message, Str};
use raftsman_types::ErrorCode;

use super::classic::Group;
use super::consumer::consumer_group;
use super::consumer_protocol::CONSUMER_PROTOCOL_TYPE;
use super::share::share_group;
use super::state::consumer::JOIN_GROUP_MEMBER_EPOCH;
use super::state::footprint::{
    GROUP_BYTES, ITEM_BYTES, MEMBER_BYTES, names_bytes, offset_bytes, pending_offset_bytes, topic_bytes,
};
use super::streams::{SoftState, streams_group};
use super::{Groups, Request, State};
use crate::runtime::{Budget, Demand, Origin, Priority, versioned};

impl Groups {
    pub(super) fn demand_of(&self, state: &State, origin: &Origin, request: &Request) -> Option<Demand> {
        let id = request.group_id()?;
        let bytes = match request {
            Request::OffsetCommit(commit) => return Some(commit_demand(state, commit, false)),
            Request::TxnOffsetCommit(_, commit) => return Some(commit_demand(state, commit, true)),
            Request::JoinGroup(join) => Group::join_bytes(self.classic.get(id), &origin.client_id, join),
            Request::SyncGroup(sync) => sync_bytes(state, sync),
            // A negative epoch means that the member leaves.
            Request::ConsumerGroupHeartbeat(beat, _) if beat.member_epoch >= 0 => consumer_bytes(state, origin, beat),
            Request::ShareGroupHeartbeat(beat) if beat.member_epoch >= 0 => share_bytes(state, origin, beat),
            Request::StreamsGroupHeartbeat(beat, _) if beat.member_epoch >= 0 => {
                streams_bytes(state, origin, beat) + SoftState::growth(self.streams.get(id), beat)
            }
            Request::ShareGroupTopics(_, change) => change.added.len() * ITEM_BYTES,
            _ => 0,
        };
        if bytes == 0 {
            return None;
        }
        let classic = self.classic.get(id);
        let (priority, bytes) = match state.group(id) {
            Some(group) if group.is_managed() && !group.offsets.is_empty() => (Priority::Rejoin, bytes),
            None if classic.is_none_or(|group| !group.is_in_use()) => (Priority::New, GROUP_BYTES + id.len() + bytes),
            _ => (Priority::Growth, bytes),
        };
        let unstored = classic.map_or(0, Group::bytes) + self.streams.get(id).map_or(0, SoftState::bytes);
        let held = state.bytes(id, Budget::Groups) + unstored;
        Some(Demand { budget: Budget::Groups, priority, bytes, held, error: ErrorCode::GroupMaxSizeReached })
    }

    /// The memory for one offset, if the request would create a group that stores offsets.
    pub(super) fn first_offset_demand(&self, state: &State, request: &Request) -> Option<Demand> {
        let id = request.group_id()?;
        let stores_offsets = match request {
            Request::JoinGroup(join) => join.protocol_type == *CONSUMER_PROTOCOL_TYPE,
            _ => request.may_join(),
        };
        let exists = state.group(id).is_some() || self.classic.get(id).is_some_and(Group::is_in_use);
        (stores_offsets && !exists).then(|| Demand {
            budget: Budget::Offsets,
            priority: Priority::New,
            bytes: GROUP_BYTES + id.len() + topic_bytes(id, "") + offset_bytes("") + ITEM_BYTES,
            held: 0,
            error: ErrorCode::ThrottlingQuotaExceeded,
        })
    }
}

fn commit_demand(state: &State, request: &OffsetCommitRequest, is_transactional: bool) -> Demand {
    let id = &request.group_id;
    let group = state.group(id);
    let (mut growth, mut pending) = (0, 0);
    for topic in &request.topics {
        let stored = group.and_then(|group| group.offsets.get(&topic.name));
        growth += if stored.is_none() { topic_bytes(id, &topic.name) } else { 0 };
        for partition in &topic.partitions {
            let metadata = partition.committed_metadata.as_deref().unwrap_or_default();
            let before = stored.and_then(|stored| stored.get(&partition.partition_index));
            growth += offset_bytes(metadata).saturating_sub(before.map_or(0, |before| offset_bytes(&before.metadata)));
            pending += if is_transactional { pending_offset_bytes(id, &topic.name, metadata) } else { 0 };
        }
    }
    let (priority, held) = match group {
        _ if growth == 0 => (Priority::Transaction, 0),
        Some(group) if !group.offsets.is_empty() => (Priority::Growth, state.bytes(id, Budget::Offsets)),
        _ => {
            growth += GROUP_BYTES + id.len();
            (if group.is_some() { Priority::Admitted } else { Priority::New }, 0)
        }
    };
    // An existing group gets COORDINATOR_LOAD_IN_PROGRESS, because consumers retry that error, whereas they treat a
    // quota error as fatal.
    let error = if group.is_some() { ErrorCode::CoordinatorLoadInProgress } else { ErrorCode::ThrottlingQuotaExceeded };
    Demand { budget: Budget::Offsets, priority, bytes: growth.max(pending), held, error }
}

fn sync_bytes(state: &State, request: &SyncGroupRequest) -> usize {
    let asked: usize = request.assignments.iter().map(|member| member.assignment.len()).sum();
    let stored = state.group(&request.group_id).and_then(|group| group.metadata.as_ref()).filter(|_| asked > 0);
    asked.saturating_sub(stored.iter().flat_map(|group| &group.members).map(|member| member.assignment.len()).sum())
}

fn consumer_bytes(state: &State, origin: &Origin, request: &ConsumerGroupHeartbeatRequest) -> usize {
    let names = request.subscribed_topic_names.as_deref().map_or(0, names_bytes);
    let member = consumer_group(state, &request.group_id).and_then(|group| group.member(&request.member_id));
    match member.and_then(|member| member.subscription.as_ref()) {
        Some(stored) => {
            names_growth(names, &stored.subscribed_topic_names)
                + text_growth(request.subscribed_topic_regex.as_ref(), stored.subscribed_topic_regex.as_ref())
                + text_growth(request.rack_id.as_ref(), stored.rack_id.as_ref())
        }
        None if request.member_epoch == JOIN_GROUP_MEMBER_EPOCH => names + new_member_bytes(origin, request),
        None => 0,
    }
}

fn share_bytes(state: &State, origin: &Origin, request: &ShareGroupHeartbeatRequest) -> usize {
    let names = request.subscribed_topic_names.as_deref().map_or(0, names_bytes);
    let member = share_group(state, &request.group_id).and_then(|group| group.member(&request.member_id));
    match member.and_then(|member| member.subscription.as_ref()) {
        Some(stored) => {
            names_growth(names, &stored.subscribed_topic_names)
                + text_growth(request.rack_id.as_ref(), stored.rack_id.as_ref())
        }
        None if request.member_epoch == JOIN_GROUP_MEMBER_EPOCH => names + new_member_bytes(origin, request),
        None => 0,
    }
}

fn streams_bytes(state: &State, origin: &Origin, request: &StreamsGroupHeartbeatRequest) -> usize {
    let tag_bytes = |key: &Str, value: &Str| ITEM_BYTES + key.len() + value.len();
    let tags: usize = request.client_tags.iter().flatten().map(|tag| tag_bytes(&tag.key, &tag.value)).sum();
    let member = streams_group(state, &request.group_id).and_then(|group| group.member(&request.member_id));
    match member.and_then(|member| member.metadata.as_ref()) {
        Some(stored) => {
            let host = request.user_endpoint.as_ref().map(|endpoint| &endpoint.host);
            tags.saturating_sub(stored.client_tags.iter().map(|tag| tag_bytes(&tag.key, &tag.value)).sum())
                + text_growth(request.process_id.as_ref(), Some(&stored.process_id))
                + text_growth(request.rack_id.as_ref(), stored.rack_id.as_ref())
                + text_growth(host, stored.user_endpoint.as_ref().map(|endpoint| &endpoint.host))
        }
        None if request.member_epoch == JOIN_GROUP_MEMBER_EPOCH => tags + new_member_bytes(origin, request),
        None => 0,
    }
}

/// A member of a consumer, share or streams group has three records.
fn new_member_bytes<M: Message>(origin: &Origin, heartbeat: &M) -> usize {
    let encoded = versioned(heartbeat, *M::VERSIONS.end()).map_or(0, |bytes| bytes.len());
    3 * MEMBER_BYTES + origin.client_id.len() + encoded
}

/// The memory that a new subscription adds to the stored one. Most heartbeats have no subscription. For those, the
/// stored names are not measured, which would take time in proportion to their number.
fn names_growth(asked_bytes: usize, stored: &[Str]) -> usize {
    if asked_bytes == 0 { 0 } else { asked_bytes.saturating_sub(names_bytes(stored)) }
}

fn text_growth(asked: Option<&Str>, stored: Option<&Str>) -> usize {
    asked.map_or(0, |text| text.len()).saturating_sub(stored.map_or(0, |text| text.len()))
}
