use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_types::MonotonicTime;

use super::timers::{MemberOf, MemberTimers};

/// How late a heartbeat may be before the member counts as possibly dead.
const LATE: Duration = Duration::from_millis(500);

/// The assignor's in-memory inputs, which help it give unowned partitions to members that will learn of them soon.
#[derive(Debug, Clone, Copy)]
pub(in crate::groups) struct AssignmentHints<'a> {
    /// The member whose request triggers the assignment. This member learns of its new partitions before the others,
    /// from the response.
    pub sender: &'a Str,
    pub timers: &'a MemberTimers,
    /// Whether a departed member's partitions are still unassigned.
    pub has_orphans: bool,
}

impl AssignmentHints<'_> {
    /// How long it takes until a member learns of an assignment that is made now. `None` if that is
    /// unknown: the member is late and may be dead, or has not sent a heartbeat yet.
    pub fn reached_in(self, group_id: &Str, member_id: &Str, now: MonotonicTime) -> Option<Duration> {
        if member_id == self.sender {
            return Some(Duration::ZERO);
        }
        let next = self.timers.last_response(MemberOf(group_id, member_id))?.pace.next_heartbeat;
        (next + LATE > now).then(|| next.since(now))
    }
}
