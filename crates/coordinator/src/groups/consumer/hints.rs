use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_types::MonotonicTime;

use super::timers::{MemberOf, MemberTimers};

/// A member whose heartbeat is overdue by this long may be dead.
const LATE: Duration = Duration::from_millis(500);

/// Assignor inputs that are not stored in the log. The assignor uses them to give unowned partitions to the members
/// whose next heartbeats are due soonest.
#[derive(Debug, Clone, Copy)]
pub(in crate::groups) struct AssignmentHints<'a> {
    /// The member whose request triggers the assignment. It gets its new partitions in the response, before the other
    /// members get theirs.
    pub sender: &'a Str,
    pub timers: &'a MemberTimers,
    /// Whether a departed member's partitions are still unassigned.
    pub has_orphans: bool,
}

impl AssignmentHints<'_> {
    /// Returns the time until a member would learn of an assignment that is computed now: zero for `sender`, and
    /// otherwise the time until its next heartbeat. Returns `None` if that heartbeat is overdue by `LATE`, or if this
    /// coordinator has had no heartbeat from the member yet.
    pub fn reached_in(self, group_id: &Str, member_id: &Str, now: MonotonicTime) -> Option<Duration> {
        if member_id == self.sender {
            return Some(Duration::ZERO);
        }
        let next = self.timers.last_response(MemberOf(group_id, member_id))?.pace.next_heartbeat;
        (next + LATE > now).then(|| next.since(now))
    }
}
