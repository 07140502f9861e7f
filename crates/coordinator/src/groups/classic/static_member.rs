use raftsman_protocol::Str;
use raftsman_protocol::messages::join_group::{JoinGroupRequest, JoinGroupResponse};
use raftsman_types::ErrorCode;

use super::join::rejected_join;
use super::member::{AwaitingJoin, owned_protocols};
use super::sync::rejected_sync;
use super::{Group, GroupState};
use crate::groups::{EventContext, Reply};
use crate::runtime::Origin;

/// The first version of JoinGroup that can tell the leader to skip the assignment (KIP-814).
const SKIP_ASSIGNMENT_FROM: i16 = 9;

impl Group {
    /// Handles the JoinGroup of a restarted static member (KIP-345): gives it a new member id and fences the old one.
    /// The member keeps its assignment without a rebalance if the group is stable and the selected protocol stays the
    /// same.
    pub(super) fn replace_static_member(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        request: &JoinGroupRequest,
        old_id: &Str,
        new_id: Str,
    ) {
        let Some(mut member) = self.take_member(old_id) else { return };
        self.cancel_session(ctx, old_id, &mut member.session_timer);
        if let Some(earlier) = member.awaiting_join.take() {
            self.joined -= 1;
            let reply = rejected_join(earlier.version, ErrorCode::FencedInstanceId, old_id.clone());
            ctx.reply(earlier.request, Reply::JoinGroup(reply));
        }
        if let Some(earlier) = member.awaiting_sync.take() {
            ctx.reply(earlier, Reply::SyncGroup(rejected_sync(ErrorCode::FencedInstanceId)));
        }
        let old_leader = self.leader.clone();
        if self.is_leader(old_id) {
            self.leader = Some(new_id.clone());
        }
        member.id = new_id.clone();
        member.client_id = origin.client_id.detached();
        member.client_host = origin.client_host.detached();
        member.take_timeouts(request);
        member.protocols = owned_protocols(&request.protocols);
        self.insert_member(member);
        self.touch(ctx, &new_id);

        if self.state == GroupState::Stable && self.select_protocol() == self.protocol {
            self.hand_over(ctx, origin, &new_id, old_leader);
            return;
        }
        self.await_handed_over(origin, &new_id);
        self.rebalance(ctx);
    }

    fn await_handed_over(&mut self, origin: &Origin, member_id: &Str) {
        let Some(member) = self.members.get_mut(member_id) else { return };
        member.awaiting_join = Some(AwaitingJoin::first(origin));
        self.joined += 1;
    }

    /// Completes a static member's rejoin without a rebalance: stores the group with the new member id, and responds
    /// with the current generation.
    fn hand_over(&mut self, ctx: &mut EventContext<'_>, origin: &Origin, member_id: &Str, old_leader: Option<Str>) {
        if self.store_members(ctx).is_err() {
            // The group's record is too large with the new member id. Rebalance, since a new assignment may be smaller.
            self.await_handed_over(origin, member_id);
            self.rebalance(ctx);
            return;
        }
        let mut reply = self.joined_reply(member_id, origin.version);
        if origin.version >= SKIP_ASSIGNMENT_FROM {
            reply.skip_assignment = self.is_leader(member_id);
            reply.members = if reply.skip_assignment { self.joined_members() } else { Vec::new() };
        } else {
            // Older JoinGroup versions have no `skip_assignment` field. So name the leader by the member id that it had
            // before this join. A restarted leader, which has a new member id, then acts as a follower and computes no
            // assignment.
            reply = JoinGroupResponse { leader: old_leader.unwrap_or_default(), ..reply };
        }
        ctx.reply(origin.request, Reply::JoinGroup(reply));
    }
}
