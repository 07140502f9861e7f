use raftsman_protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
};
use raftsman_types::ErrorCode;

use super::Rejection;
use super::draft::Draft;
use super::heartbeat::fenced;
use crate::groups::state::consumer::{Current, Held, LEAVE_GROUP_STATIC_MEMBER_EPOCH, MemberState};

/// Handles a leave request. A static member that leaves temporarily keeps its partitions until its session expires.
pub(in crate::groups) fn leave(
    draft: &mut Draft<'_>,
    request: &ConsumerGroupHeartbeatRequest,
) -> Result<ConsumerGroupHeartbeatResponse, Rejection> {
    let id = &request.member_id;
    if let Some(instance) = &request.instance_id {
        match draft.group.static_member(instance) {
            None => {
                return Err(Rejection::new(ErrorCode::UnknownMemberId, format!("Instance id {instance} is unknown.")));
            }
            Some((holder, _)) if holder != id => return Err(fenced(id, instance, holder)),
            Some(_) => {}
        }
    }
    let Some(member) = draft.group.member(id) else {
        let message = format!("Member {id} is not a member of group {}.", draft.id);
        return Err(Rejection::new(ErrorCode::UnknownMemberId, message));
    };
    if request.member_epoch == LEAVE_GROUP_STATIC_MEMBER_EPOCH {
        let current = member.current.as_deref().cloned().unwrap_or_default();
        let away = Current {
            epoch: LEAVE_GROUP_STATIC_MEMBER_EPOCH,
            state: MemberState::Stable,
            revoking: Held::new(),
            ..current
        };
        draft.set_current(&id.detached(), away);
    } else {
        draft.remove(&[id.detached()]);
    }
    Ok(ConsumerGroupHeartbeatResponse {
        member_id: Some(id.clone()),
        member_epoch: request.member_epoch,
        ..ConsumerGroupHeartbeatResponse::default()
    })
}
