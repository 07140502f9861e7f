use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_types::MonotonicTime;

use crate::Missed;
use crate::groups::Timer;
use crate::groups::pace::Pace;
use crate::runtime::Deadlines;

/// What a member must do in time to stay in its group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wait {
    /// The member must send a heartbeat.
    Session,
    /// The member must complete its revocation.
    Revocation,
    /// A classic member must rejoin after it was told to.
    Join,
    /// A classic member must fetch its assignment with SyncGroup after joining.
    Sync,
}

impl From<Wait> for Missed {
    fn from(wait: Wait) -> Missed {
        match wait {
            Wait::Session => Missed::Heartbeat,
            Wait::Revocation => Missed::Revocation,
            Wait::Join => Missed::Join,
            Wait::Sync => Missed::Sync,
        }
    }
}

/// The deadlines of the members of consumer, share and streams groups. The deadlines are not stored, so a new
/// coordinator restarts them.
#[derive(Debug, Default)]
pub(in crate::groups) struct MemberTimers {
    groups: HashMap<Str, BTreeMap<(Str, Wait), MonotonicTime>>,
    last_responses: HashMap<Str, BTreeMap<Str, LastResponse>>,
}

/// What the coordinator remembers about its last heartbeat response to a member.
#[derive(Debug, Clone, Copy)]
pub(in crate::groups) struct LastResponse {
    pub pace: Pace,
    /// The time at which a consumer group member was sent an assignment that it has not yet reported as owned. If the
    /// report takes too long, the assignment is sent again.
    pub unacknowledged_since: Option<MonotonicTime>,
}

/// Identifies a group member: the group id, then the member id.
#[derive(Debug, Clone, Copy)]
pub(in crate::groups) struct MemberOf<'a>(pub &'a Str, pub &'a Str);

impl MemberTimers {
    /// Starts or restarts one of a member's timers.
    pub fn restart(
        &mut self,
        deadlines: &mut Deadlines<Timer>,
        of: MemberOf<'_>,
        wait: Wait,
        now: MonotonicTime,
        lasts: Duration,
    ) {
        self.cancel(deadlines, of, wait);
        let MemberOf(group, member) = of;
        let ends = now + lasts;
        deadlines.set(ends, group, Timer::Member(member.clone(), wait));
        self.groups.entry(group.clone()).or_default().insert((member.clone(), wait), ends);
    }

    pub fn is_set(&self, MemberOf(group, member): MemberOf<'_>, wait: Wait) -> bool {
        self.groups.get(group).is_some_and(|waits| waits.contains_key(&(member.clone(), wait)))
    }

    /// Records a heartbeat, and returns the heartbeat interval to send to the member (see [`Pace::after`]).
    pub fn next_interval_ms(
        &mut self,
        of: MemberOf<'_>,
        now: MonotonicTime,
        wanted: Duration,
        configured: Duration,
    ) -> i32 {
        let pace = Pace::after(self.last_response(of).map(|response| response.pace), now, wanted, configured);
        let MemberOf(group, member) = of;
        let responses = self.last_responses.entry(group.clone()).or_default();
        responses.entry(member.clone()).or_insert(LastResponse { pace, unacknowledged_since: None }).pace = pace;
        pace.interval_ms()
    }

    /// Sets the time since which the member has not acknowledged its assignment. Call `next_interval_ms` first, which
    /// creates the member's [`LastResponse`].
    pub fn set_unacknowledged_since(&mut self, MemberOf(group, member): MemberOf<'_>, since: Option<MonotonicTime>) {
        if let Some(response) = self.last_responses.get_mut(group).and_then(|responses| responses.get_mut(member)) {
            response.unacknowledged_since = since;
        }
    }

    pub fn last_response(&self, MemberOf(group, member): MemberOf<'_>) -> Option<LastResponse> {
        self.last_responses.get(group)?.get(member).copied()
    }

    pub fn cancel(&mut self, deadlines: &mut Deadlines<Timer>, MemberOf(group, member): MemberOf<'_>, wait: Wait) {
        let Some(waits) = self.groups.get_mut(group) else { return };
        if let Some(ends) = waits.remove(&(member.clone(), wait)) {
            deadlines.cancel(ends, group, Timer::Member(member.clone(), wait));
        }
        if waits.is_empty() {
            self.groups.remove(group);
        }
    }

    /// Cancels all timers of a removed member, and forgets the last response to the member.
    pub fn forget(&mut self, deadlines: &mut Deadlines<Timer>, of: MemberOf<'_>) {
        for wait in [Wait::Session, Wait::Revocation, Wait::Join, Wait::Sync] {
            self.cancel(deadlines, of, wait);
        }
        let MemberOf(group, member) = of;
        let Some(responses) = self.last_responses.get_mut(group) else { return };
        responses.remove(member);
        if responses.is_empty() {
            self.last_responses.remove(group);
        }
    }

    /// Clears the state of all members. The shard clears its `Deadlines` separately.
    pub fn clear(&mut self) {
        self.groups.clear();
        self.last_responses.clear();
    }
}
