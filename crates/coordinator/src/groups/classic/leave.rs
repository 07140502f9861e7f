use raftsman_protocol::Str;
use raftsman_protocol::messages::leave_group::{LeaveGroupRequest, LeaveGroupResponse, MemberIdentity, MemberResponse};
use raftsman_types::ErrorCode;

use super::join::rejected_join;
use super::sync::rejected_sync;
use super::{Group, GroupState};
use crate::groups::{EventContext, Reply};
use crate::runtime::Origin;

/// The first version of LeaveGroup that names several members (KIP-345).
const SEVERAL_MEMBERS_FROM: i16 = 3;

impl Group {
    /// Handles LeaveGroup, which is sent by a member itself or by an administrator who removes members.
    pub(crate) fn leave(&mut self, ctx: &mut EventContext<'_>, origin: &Origin, request: &LeaveGroupRequest) {
        let before = self.members.len();
        if origin.version < SEVERAL_MEMBERS_FROM {
            let error = self.remove_one(ctx, &request.member_id, None);
            ctx.reply(origin.request, Reply::LeaveGroup(left(error, Vec::new())));
        } else {
            let remove = |group: &mut Group, ctx: &mut EventContext<'_>, member: &MemberIdentity| {
                group.remove_one(ctx, &member.member_id, member.group_instance_id.as_ref())
            };
            let responses =
                request.members.iter().map(|member| response_to(member, remove(self, ctx, member))).collect();
            ctx.reply(origin.request, Reply::LeaveGroup(left(ErrorCode::None, responses)));
        }
        if self.members.len() < before || self.state == GroupState::PreparingRebalance {
            self.rebalance_without_member(ctx);
        }
    }

    fn remove_one(&mut self, ctx: &mut EventContext<'_>, member_id: &Str, instance_id: Option<&Str>) -> ErrorCode {
        if member_id.is_empty() {
            // An administrator names static members only by their instance id.
            return match instance_id.and_then(|instance| self.static_members.get(instance)).cloned() {
                Some(member_id) => self.remove_leaving_member(ctx, &member_id),
                None => ErrorCode::UnknownMemberId,
            };
        }
        if self.forget_pending(ctx, member_id) {
            return ErrorCode::None;
        }
        match self.check_member(member_id, instance_id) {
            Ok(()) => self.remove_leaving_member(ctx, member_id),
            Err(error) => error,
        }
    }

    fn remove_leaving_member(&mut self, ctx: &mut EventContext<'_>, member_id: &Str) -> ErrorCode {
        self.remove_member(ctx, member_id);
        ErrorCode::None
    }

    /// Removes a member and fails its pending requests.
    pub(super) fn remove_member(&mut self, ctx: &mut EventContext<'_>, member_id: &Str) {
        let Some(mut member) = self.take_member(member_id) else { return };
        self.cancel_session(ctx, member_id, &mut member.session_timer);
        if let Some(instance) = &member.instance_id {
            self.static_members.remove(instance);
        }
        if let Some(awaiting) = member.awaiting_join {
            self.joined -= 1;
            let reply = rejected_join(awaiting.version, ErrorCode::UnknownMemberId, member_id.clone());
            ctx.reply(awaiting.request, Reply::JoinGroup(reply));
        }
        if let Some(request) = member.awaiting_sync {
            ctx.reply(request, Reply::SyncGroup(rejected_sync(ErrorCode::UnknownMemberId)));
        }
        if self.is_leader(member_id) {
            self.leader = self.members.keys().next().cloned();
        }
    }

    /// Called after members were removed. Starts a rebalance, or completes the current join phase if all remaining
    /// members have joined.
    pub(super) fn rebalance_without_member(&mut self, ctx: &mut EventContext<'_>) {
        match self.state {
            GroupState::Empty => {}
            GroupState::PreparingRebalance => self.complete_join_if_all_joined(ctx),
            GroupState::CompletingRebalance | GroupState::Stable => self.rebalance(ctx),
        }
    }
}

pub(crate) fn left(error: ErrorCode, members: Vec<MemberResponse>) -> LeaveGroupResponse {
    LeaveGroupResponse { error_code: error.code(), members, ..LeaveGroupResponse::default() }
}

pub(crate) fn response_to(member: &MemberIdentity, error: ErrorCode) -> MemberResponse {
    MemberResponse {
        member_id: member.member_id.clone(),
        group_instance_id: member.group_instance_id.clone(),
        error_code: error.code(),
    }
}
