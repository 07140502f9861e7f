use raftsman_protocol::messages::describe_groups::DescribedGroup;
use raftsman_protocol::messages::heartbeat::HeartbeatResponse;
use raftsman_protocol::messages::leave_group::LeaveGroupResponse;
use raftsman_types::ErrorCode;

use super::classic::{refused_join, refused_sync};
use super::consumer::{refused_description, refused_heartbeat};
use super::offsets::{refused_commit, refused_delete, refused_fetch};
use super::share::{refused_share_description, refused_share_heartbeat};
use super::{Reply, Request, streams};

impl Request {
    /// The answer to a request that failed as a whole.
    pub fn refusal(&self, version: i16, error: ErrorCode) -> Reply {
        let error = self.expected_error(error);
        match self {
            Request::JoinGroup(request) => Reply::JoinGroup(refused_join(version, error, request.member_id.clone())),
            Request::SyncGroup(_) => Reply::SyncGroup(refused_sync(error)),
            Request::Heartbeat(_) => {
                Reply::Heartbeat(HeartbeatResponse { error_code: error.code(), ..HeartbeatResponse::default() })
            }
            Request::LeaveGroup(_) => {
                Reply::LeaveGroup(LeaveGroupResponse { error_code: error.code(), ..LeaveGroupResponse::default() })
            }
            Request::OffsetCommit(request) | Request::TxnOffsetCommit(_, request) => {
                Reply::OffsetCommit(refused_commit(request, error))
            }
            Request::OffsetFetch(request) | Request::StableOffsetFetch(request) => {
                Reply::OffsetFetch(refused_fetch(&request.group_id, error))
            }
            Request::OffsetDelete(_) => Reply::OffsetDelete(refused_delete(error)),
            Request::DescribeGroup(group_id) => Reply::DescribeGroup(Box::new(DescribedGroup {
                error_code: error.code(),
                group_id: group_id.clone(),
                ..DescribedGroup::default()
            })),
            Request::ConsumerGroupHeartbeat(..) => {
                Reply::ConsumerGroupHeartbeat(Box::new(refused_heartbeat(error, None)))
            }
            Request::DescribeConsumerGroup(group_id) => {
                Reply::DescribeConsumerGroup(Box::new(refused_description(group_id, error, None)))
            }
            Request::ShareGroupHeartbeat(_) => {
                Reply::ShareGroupHeartbeat(Box::new(refused_share_heartbeat(error, None)))
            }
            Request::DescribeShareGroup(group_id) => {
                Reply::DescribeShareGroup(Box::new(refused_share_description(group_id, error, None)))
            }
            Request::ShareGroupTopics(..) => Reply::ShareGroupTopics(Err(error)),
            Request::StreamsGroupHeartbeat(..) => {
                Reply::StreamsGroupHeartbeat(Box::new(streams::refused_heartbeat(error, None)))
            }
            Request::DescribeStreamsGroup(group_id) => {
                Reply::DescribeStreamsGroup(Box::new(streams::refused_description(group_id, error, None)))
            }
            Request::ListGroups => Reply::ListGroups(Err(error)),
            Request::DeleteGroup(_) => Reply::DeleteGroup(error),
        }
    }

    /// The error as consumers expect it from this API. They only retry after errors they expect, and stop at others.
    fn expected_error(&self, error: ErrorCode) -> ErrorCode {
        match (self, error) {
            // The member's session starts only when the group is loaded, so it has nothing to do.
            (Request::Heartbeat(_), ErrorCode::CoordinatorLoadInProgress) => ErrorCode::None,
            // The current rebalance is lost: the member has to join again.
            (Request::SyncGroup(_), ErrorCode::CoordinatorLoadInProgress) => ErrorCode::RebalanceInProgress,
            (Request::OffsetFetch(_) | Request::StableOffsetFetch(_), ErrorCode::CoordinatorNotAvailable) => {
                ErrorCode::NotCoordinator
            }
            (_, error) => error,
        }
    }
}
