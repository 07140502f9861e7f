use raftsman_protocol::messages::describe_group_history::DescribeGroupHistoryResponse;
use raftsman_protocol::messages::describe_groups::DescribedGroup;
use raftsman_protocol::messages::heartbeat::HeartbeatResponse;
use raftsman_protocol::messages::leave_group::LeaveGroupResponse;
use raftsman_settings::node::{GROUPS_MAX_BYTES, OFFSETS_MAX_BYTES};
use raftsman_types::ErrorCode;

use super::classic::{rejected_join, rejected_sync};
use super::consumer::{rejected_description, rejected_heartbeat};
use super::offsets::{rejected_commit, rejected_delete, rejected_fetch};
use super::share::{rejected_share_description, rejected_share_heartbeat};
use super::{Reply, Request, streams};
use crate::runtime::Budget;

impl Request {
    /// The response to a request that failed as a whole.
    pub fn rejection(&self, version: i16, error: ErrorCode) -> Reply {
        self.explained_rejection(version, error, &|_| None)
    }

    /// Like [`rejection`](Self::rejection). If a budget is full because another kind of state uses its memory,
    /// `filled_by` returns the name of that state for the error message.
    pub fn explained_rejection(
        &self,
        version: i16,
        error: ErrorCode,
        filled_by: &dyn Fn(Budget) -> Option<&'static str>,
    ) -> Reply {
        let (budget, setting) = if error == ErrorCode::ThrottlingQuotaExceeded {
            (Budget::Offsets, OFFSETS_MAX_BYTES)
        } else {
            (Budget::Groups, GROUPS_MAX_BYTES)
        };
        let error = self.expected_error(error);
        // A group that has reached its maximum size builds its own error response. Here, GROUP_MAX_SIZE_REACHED
        // therefore means that the memory budget is exhausted.
        let message = (error == ErrorCode::GroupMaxSizeReached).then(|| {
            let cause = filled_by(budget).map(|kind| format!(" Its memory is filled by {kind}.")).unwrap_or_default();
            format!("The coordinator has no room for more groups or members ({setting}).{cause}").into()
        });
        match self {
            Request::JoinGroup(request) => Reply::JoinGroup(rejected_join(version, error, request.member_id.clone())),
            Request::SyncGroup(_) => Reply::SyncGroup(rejected_sync(error)),
            Request::Heartbeat(_) => {
                Reply::Heartbeat(HeartbeatResponse { error_code: error.code(), ..HeartbeatResponse::default() })
            }
            Request::LeaveGroup(_) => {
                Reply::LeaveGroup(LeaveGroupResponse { error_code: error.code(), ..LeaveGroupResponse::default() })
            }
            Request::OffsetCommit(request) | Request::TxnOffsetCommit(_, request) => {
                Reply::OffsetCommit(rejected_commit(request, error))
            }
            Request::OffsetFetch(request) | Request::StableOffsetFetch(request) => {
                Reply::OffsetFetch(rejected_fetch(&request.group_id, error))
            }
            Request::OffsetDelete(_) => Reply::OffsetDelete(rejected_delete(error)),
            Request::DescribeGroup(group_id) => Reply::DescribeGroup(Box::new(DescribedGroup {
                error_code: error.code(),
                group_id: group_id.clone(),
                ..DescribedGroup::default()
            })),
            Request::ConsumerGroupHeartbeat(..) => {
                Reply::ConsumerGroupHeartbeat(Box::new(rejected_heartbeat(error, message)))
            }
            Request::DescribeConsumerGroup(group_id) => {
                Reply::DescribeConsumerGroup(Box::new(rejected_description(group_id, error, None)))
            }
            Request::ShareGroupHeartbeat(_) => {
                Reply::ShareGroupHeartbeat(Box::new(rejected_share_heartbeat(error, message)))
            }
            Request::DescribeShareGroup(group_id) => {
                Reply::DescribeShareGroup(Box::new(rejected_share_description(group_id, error, None)))
            }
            Request::ShareGroupTopics(..) => Reply::ShareGroupTopics(Err(error)),
            Request::StreamsGroupHeartbeat(..) => {
                Reply::StreamsGroupHeartbeat(Box::new(streams::rejected_heartbeat(error, message)))
            }
            Request::DescribeStreamsGroup(group_id) => {
                Reply::DescribeStreamsGroup(Box::new(streams::rejected_description(group_id, error, None)))
            }
            Request::DescribeWaits(_) => Reply::DescribeWaits(Box::new(DescribeGroupHistoryResponse {
                error_code: error.code(),
                ..DescribeGroupHistoryResponse::default()
            })),
            Request::ListGroups => Reply::ListGroups(Err(error)),
            Request::DeleteGroup(_) => Reply::DeleteGroup(error),
        }
    }

    /// Whether members join a group with this kind of request.
    pub(super) fn may_join(&self) -> bool {
        matches!(
            self,
            Request::JoinGroup(_)
                | Request::ConsumerGroupHeartbeat(..)
                | Request::ShareGroupHeartbeat(_)
                | Request::StreamsGroupHeartbeat(..)
        )
    }

    /// Maps an error code to a code that consumers expect from this API, because consumers treat unexpected errors as
    /// fatal.
    fn expected_error(&self, error: ErrorCode) -> ErrorCode {
        match (self, error) {
            // While the coordinator is loading, report success to a heartbeat. The member need not react, because its
            // session timeout starts only once the group is loaded.
            (Request::Heartbeat(_), ErrorCode::CoordinatorLoadInProgress) => ErrorCode::None,
            // A coordinator that is still loading has lost the rebalance in progress, so make the member rejoin.
            (Request::SyncGroup(_), ErrorCode::CoordinatorLoadInProgress) => ErrorCode::RebalanceInProgress,
            (Request::OffsetFetch(_) | Request::StableOffsetFetch(_), ErrorCode::CoordinatorNotAvailable) => {
                ErrorCode::NotCoordinator
            }
            (_, ErrorCode::ThrottlingQuotaExceeded) if self.may_join() => ErrorCode::GroupMaxSizeReached,
            (_, error) => error,
        }
    }
}
