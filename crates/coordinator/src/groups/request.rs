use raftsman_metadata::Authorizer;
use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_describe;
use raftsman_protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
};
use raftsman_protocol::messages::describe_group_history::DescribeGroupHistoryResponse;
use raftsman_protocol::messages::describe_groups::DescribedGroup;
use raftsman_protocol::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};
use raftsman_protocol::messages::join_group::{JoinGroupRequest, JoinGroupResponse};
use raftsman_protocol::messages::leave_group::{LeaveGroupRequest, LeaveGroupResponse};
use raftsman_protocol::messages::list_groups::ListedGroup;
use raftsman_protocol::messages::offset_commit::{OffsetCommitRequest, OffsetCommitResponse};
use raftsman_protocol::messages::offset_delete::{OffsetDeleteRequest, OffsetDeleteResponse};
use raftsman_protocol::messages::offset_fetch::{OffsetFetchRequestGroup, OffsetFetchResponseGroup};
use raftsman_protocol::messages::share_group_describe;
use raftsman_protocol::messages::share_group_heartbeat::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use raftsman_protocol::messages::streams_group_describe;
use raftsman_protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
};
use raftsman_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupResponse};
use raftsman_types::{Caller, ErrorCode, Uuid};

use super::CoordinatorConfig;
use crate::runtime::Late;
use crate::runtime::TransactionalProducer;

/// A request to the group coordinator. The broker splits requests that name several groups.
#[derive(Debug, Clone, PartialEq)]
pub enum Request {
    /// Joins a group with the classic protocol.
    JoinGroup(JoinGroupRequest),
    /// Asks for the member's assignment. The leader's request carries the assignments of all members.
    SyncGroup(SyncGroupRequest),
    /// Renews the session of a classic group's member.
    Heartbeat(HeartbeatRequest),
    /// Removes members from a group, at their own or an administrator's request.
    LeaveGroup(LeaveGroupRequest),
    /// Stores offsets. The caller must set each topic's name, and also its topic id if that is known.
    OffsetCommit(OffsetCommitRequest),
    /// Stores offsets that take effect when the producer's transaction commits. The group's partition of
    /// `__consumer_offsets` is part of the transaction. The response is a [`Reply::OffsetCommit`].
    TxnOffsetCommit(TransactionalProducer, OffsetCommitRequest),
    /// Reads offsets. The caller must set each topic's name, and also its topic id if that is known.
    OffsetFetch(OffsetFetchRequestGroup),
    /// Like `OffsetFetch`, but an offset that an open transaction may change is rejected with UNSTABLE_OFFSET_COMMIT
    /// (KIP-447).
    StableOffsetFetch(OffsetFetchRequestGroup),
    /// Deletes the offsets of the given partitions.
    OffsetDelete(OffsetDeleteRequest),
    /// Describes a group and its members.
    DescribeGroup(Str),
    /// Joins, stays in or leaves a consumer group (KIP-848). The `Subscriber` identifies the client.
    ConsumerGroupHeartbeat(ConsumerGroupHeartbeatRequest, Subscriber),
    /// Describes a consumer group and its members.
    DescribeConsumerGroup(Str),
    /// Joins, stays in or leaves a share group (KIP-932).
    ShareGroupHeartbeat(ShareGroupHeartbeatRequest),
    /// Describes a share group and its members.
    DescribeShareGroup(Str),
    /// Updates and returns the list of topics for which a share group has offsets. A non-empty update is rejected if
    /// the group has members.
    ShareGroupTopics(Str, ShareTopicsChange),
    /// Joins, stays in or leaves a streams group (KIP-1071). The `Subscriber` identifies the client.
    StreamsGroupHeartbeat(StreamsGroupHeartbeatRequest, Subscriber),
    /// Describes a streams group and its members.
    DescribeStreamsGroup(Str),
    /// Describes the members and the transactions that a group is waiting for.
    DescribeWaits(Str),
    /// Lists the groups of this `__consumer_offsets` partition.
    ListGroups,
    /// Deletes a group with its offsets.
    DeleteGroup(Str),
}

/// The sender of a heartbeat. Its permissions decide which topics a regular expression matches, and whether the
/// internal topics of a streams group are created.
#[derive(Debug, Clone, PartialEq)]
pub struct Subscriber {
    pub caller: Caller,
    pub authorizer: Authorizer,
}

/// The responses, in the order of [`Request`].
#[derive(Debug, Clone, PartialEq)]
#[allow(missing_docs, reason = "each answers the request of its name")]
pub enum Reply {
    JoinGroup(JoinGroupResponse),
    SyncGroup(SyncGroupResponse),
    Heartbeat(HeartbeatResponse),
    LeaveGroup(LeaveGroupResponse),
    OffsetCommit(OffsetCommitResponse),
    OffsetFetch(OffsetFetchResponseGroup),
    OffsetDelete(OffsetDeleteResponse),
    DescribeGroup(Box<DescribedGroup>),
    ConsumerGroupHeartbeat(Box<ConsumerGroupHeartbeatResponse>),
    DescribeConsumerGroup(Box<consumer_group_describe::DescribedGroup>),
    ShareGroupHeartbeat(Box<ShareGroupHeartbeatResponse>),
    DescribeShareGroup(Box<share_group_describe::DescribedGroup>),
    ShareGroupTopics(Result<ShareGroupTopics, ErrorCode>),
    StreamsGroupHeartbeat(Box<StreamsGroupHeartbeatResponse>),
    DescribeStreamsGroup(Box<streams_group_describe::DescribedGroup>),
    DescribeWaits(Box<DescribeGroupHistoryResponse>),
    ListGroups(Result<Vec<ListedGroup>, ErrorCode>),
    DeleteGroup(ErrorCode),
    Late(Late),
}

/// The topics to add to or remove from a share group's topic list when an administrator alters or deletes its offsets.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ShareTopicsChange {
    pub added: Vec<Uuid>,
    pub removed: Vec<Uuid>,
}

/// The response to `Request::ShareGroupTopics`: whether the share group is empty, its group epoch, and the topics for
/// which it may have offsets, each as (id, name, partitions).
pub type ShareGroupTopics = (bool, i32, Vec<(Uuid, Str, Vec<i32>)>);

impl Request {
    /// The group that the request is about; `None` for ListGroups.
    pub fn group_id(&self) -> Option<&Str> {
        match self {
            Request::JoinGroup(request) => Some(&request.group_id),
            Request::SyncGroup(request) => Some(&request.group_id),
            Request::Heartbeat(request) => Some(&request.group_id),
            Request::LeaveGroup(request) => Some(&request.group_id),
            Request::OffsetCommit(request) | Request::TxnOffsetCommit(_, request) => Some(&request.group_id),
            Request::OffsetFetch(request) | Request::StableOffsetFetch(request) => Some(&request.group_id),
            Request::OffsetDelete(request) => Some(&request.group_id),
            Request::ConsumerGroupHeartbeat(request, _) => Some(&request.group_id),
            Request::DescribeGroup(group_id)
            | Request::DescribeConsumerGroup(group_id)
            | Request::DescribeShareGroup(group_id)
            | Request::ShareGroupTopics(group_id, _)
            | Request::DescribeStreamsGroup(group_id)
            | Request::DescribeWaits(group_id)
            | Request::DeleteGroup(group_id) => Some(group_id),
            Request::ShareGroupHeartbeat(request) => Some(&request.group_id),
            Request::StreamsGroupHeartbeat(request, _) => Some(&request.group_id),
            Request::ListGroups => None,
        }
    }

    /// Whether the response depends on the group's offsets, and not on its members alone.
    pub(super) fn reads_offsets(&self) -> bool {
        matches!(
            self,
            Request::OffsetFetch(_)
                | Request::StableOffsetFetch(_)
                | Request::OffsetDelete(_)
                | Request::DescribeGroup(_)
                | Request::DescribeConsumerGroup(_)
                | Request::DeleteGroup(_)
        )
    }

    /// Validates the request without the group's state, before the coordinator lookup.
    ///
    /// # Errors
    /// Returns INVALID_GROUP_ID if the group id is empty and the API requires one. As in Kafka, OffsetCommit and
    /// OffsetFetch accept an empty group id. Returns INVALID_SESSION_TIMEOUT if the session timeout is outside the
    /// configured bounds.
    pub fn check(&self, config: &CoordinatorConfig) -> Result<(), ErrorCode> {
        let needs_name = matches!(
            self,
            Request::JoinGroup(_)
                | Request::SyncGroup(_)
                | Request::Heartbeat(_)
                | Request::LeaveGroup(_)
                | Request::TxnOffsetCommit(..)
                | Request::OffsetDelete(_)
        );
        if needs_name && self.group_id().is_some_and(|group_id| group_id.is_empty()) {
            return Err(ErrorCode::InvalidGroupId);
        }
        if let Request::JoinGroup(join) = self {
            let allowed = config.min_session_timeout_ms..=config.max_session_timeout_ms;
            if !allowed.contains(&join.session_timeout_ms) {
                return Err(ErrorCode::InvalidSessionTimeout);
            }
        }
        Ok(())
    }
}
