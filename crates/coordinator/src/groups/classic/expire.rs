use raftsman_protocol::Str;

use super::{Group, MIN_WAIT};
use crate::groups::{EventContext, Timer};
use crate::runtime::Deadlines;
use crate::{GroupEvent, Incident, Missed};

impl Group {
    /// Handles a member's session timer. Removes the member, unless its session was renewed or it is waiting for a
    /// JoinGroup or SyncGroup response.
    pub(crate) fn on_session_timeout(&mut self, ctx: &mut EventContext<'_>, member_id: &Str) {
        let now = ctx.now.monotonic;
        let Some(member) = self.members.get_mut(member_id) else { return };
        member.session_timer = None;
        let ends = if member.session_ends > now {
            member.session_ends
        } else if member.is_waiting() {
            now + member.session_timeout.max(MIN_WAIT)
        } else {
            self.expel(ctx, member_id, Missed::Heartbeat);
            self.rebalance_without_member(ctx);
            return;
        };
        self.set_session(ctx, member_id, ends);
    }

    /// Removes a member that has not sent a heartbeat, JoinGroup or SyncGroup in time, and reports the removal.
    pub(super) fn expel(&mut self, ctx: &mut EventContext<'_>, member_id: &Str, missed: Missed) {
        let Some(member) = self.members.get(member_id) else { return };
        let timeout = if missed == Missed::Heartbeat { member.session_timeout } else { member.rebalance_timeout };
        ctx.report(Incident::group(&self.id, GroupEvent::Expelled { client: member.client(), missed, timeout }));
        self.remove_member(ctx, member_id);
    }

    /// Forgets a member id that was issued with MEMBER_ID_REQUIRED, because the client has not rejoined with it in
    /// time.
    pub(crate) fn on_pending_timeout(&mut self, ctx: &mut EventContext<'_>, member_id: &Str) {
        self.forget_pending(ctx, member_id);
        self.complete_join_if_all_joined(ctx);
    }

    /// Cancels all of the group's timers, before the group is removed.
    pub(crate) fn cancel_timers(&mut self, deadlines: &mut Deadlines<Timer>) {
        for (member_id, until) in std::mem::take(&mut self.pending) {
            deadlines.cancel(until, &self.id, Timer::Pending(member_id));
        }
        let sessions = self.members.values_mut().filter_map(|m| Some((m.id.clone(), m.session_timer.take()?)));
        for (member_id, entry) in sessions {
            deadlines.cancel(entry, &self.id, Timer::Session(member_id));
        }
        self.cancel_join_timer(deadlines);
        if let Some(deadline) = self.sync_deadline.take() {
            deadlines.cancel(deadline, &self.id, Timer::Sync);
        }
    }
}
