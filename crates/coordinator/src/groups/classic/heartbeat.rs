use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_protocol::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};
use raftsman_types::{ErrorCode, MonotonicTime};

use super::{Group, GroupState};
use crate::groups::{EventContext, Reply, Timer};
use crate::runtime::Origin;

/// The session timeout of a new member until its first join completes. The member cannot send heartbeats during that
/// time. This timeout removes the member if its client has given up and joined again under a new member id.
const NEW_MEMBER_JOIN_TIMEOUT: Duration = Duration::from_secs(300);

impl Group {
    /// Handles Heartbeat: renews the member's session, and responds with REBALANCE_IN_PROGRESS if the member has to
    /// rejoin.
    pub(crate) fn heartbeat(&mut self, ctx: &mut EventContext<'_>, origin: &Origin, request: &HeartbeatRequest) {
        let error = match self.check_heartbeat(request) {
            Err(error) => error,
            Ok(response) => {
                self.touch(ctx, &request.member_id);
                response
            }
        };
        let reply = HeartbeatResponse { error_code: error.code(), ..HeartbeatResponse::default() };
        ctx.reply(origin.request, Reply::Heartbeat(reply));
    }

    fn check_heartbeat(&self, request: &HeartbeatRequest) -> Result<ErrorCode, ErrorCode> {
        self.check_member(&request.member_id, request.group_instance_id.as_ref())?;
        self.check_generation(request.generation_id)?;
        match self.state {
            GroupState::Empty => Err(ErrorCode::UnknownMemberId),
            GroupState::PreparingRebalance => Ok(ErrorCode::RebalanceInProgress),
            GroupState::CompletingRebalance | GroupState::Stable => Ok(ErrorCode::None),
        }
    }

    /// Renews a member's session.
    pub(crate) fn touch(&mut self, ctx: &mut EventContext<'_>, member_id: &str) {
        let Some((id, member)) = self.members.get_key_value(member_id) else { return };
        let lasts = if member.is_new { NEW_MEMBER_JOIN_TIMEOUT } else { member.session_timeout };
        let id = id.clone();
        let ends = ctx.now.monotonic + lasts;
        self.set_session(ctx, &id, ends);
    }

    /// Sets when a member's session expires. If the member's timer is already set to fire at or before `ends`, the
    /// timer is left as it is.
    pub(super) fn set_session(&mut self, ctx: &mut EventContext<'_>, member_id: &Str, ends: MonotonicTime) {
        let Some(member) = self.members.get_mut(member_id) else { return };
        member.session_ends = ends;
        if member.session_timer.is_some_and(|entry| entry <= ends) {
            return;
        }
        if let Some(late) = member.session_timer.replace(ends) {
            ctx.deadlines.cancel(late, &self.id, Timer::Session(member_id.clone()));
        }
        ctx.deadlines.set(ends, &self.id, Timer::Session(member_id.clone()));
    }

    pub(super) fn cancel_session(
        &self,
        ctx: &mut EventContext<'_>,
        member_id: &Str,
        session_timer: &mut Option<MonotonicTime>,
    ) {
        if let Some(entry) = session_timer.take() {
            ctx.deadlines.cancel(entry, &self.id, Timer::Session(member_id.clone()));
        }
    }
}
