use std::hash::{DefaultHasher, Hash, Hasher};

use raftsman_protocol::Str;

use super::{Member, Role, Task};
use crate::groups::state::consumer::LEAVE_GROUP_STATIC_MEMBER_EPOCH;
use crate::groups::state::members::StoredMember;
use crate::groups::state::tally::{Delta, Tally};

/// Running counts over a streams group's members, so that a heartbeat need not iterate over all members.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Totals {
    /// `owners` is the number of members with a non-empty target assignment. `warmups` is the number of warm-up tasks
    /// in all target assignments.
    pub owners: usize,
    pub warmups: usize,
    /// For each member epoch, the number of members in that epoch that are stable or have left temporarily.
    pub settled: Tally<i32>,
    /// The number of members with an interactive query endpoint. `endpoint_digests` is the sum of their
    /// [`endpoint_digest`] hashes. When the sum changes, members must be sent new endpoint information.
    pub endpoints: usize,
    pub endpoint_digests: usize,
    /// The active tasks that members own or are still revoking.
    active: Tally<(Str, i32)>,
    /// The (subtopology, partition, process id) of each task, in any role, that a member owns or is still revoking.
    in_process: Tally<(Str, i32, Str)>,
}

impl Totals {
    /// Whether another member prevents `member` from getting `task`. A task can be active on only one member, and a
    /// process can have a task in only one role.
    pub(crate) fn is_taken(&self, task: &Task, member: &Member) -> bool {
        let own = |role| {
            let task = Task { role, ..task.clone() };
            let held = member.current.iter().flat_map(|current| [&current.assigned, &current.revoking]);
            held.filter(|held| held.contains_key(&task)).count()
        };
        let in_process = self.in_process.count(&(task.subtopology.clone(), task.partition, process(member)));
        in_process > own(Role::Active) + own(Role::Standby) + own(Role::Warmup)
            || task.role == Role::Active
                && self.active.count(&(task.subtopology.clone(), task.partition)) > own(Role::Active)
    }
}

/// A hash of a member's endpoint and tasks, if it has an endpoint.
fn endpoint_digest(member: &Member) -> Option<usize> {
    let endpoint = member.metadata.as_ref()?.user_endpoint.as_ref()?;
    let mut hasher = DefaultHasher::new();
    (&endpoint.host, endpoint.port).hash(&mut hasher);
    let assigned = member.current.iter().flat_map(|current| current.assigned.keys());
    assigned.filter(|task| task.role != Role::Warmup).for_each(|task| task.hash(&mut hasher));
    Some(hasher.finish() as usize)
}

fn process(member: &Member) -> Str {
    member.metadata.as_ref().map(|metadata| metadata.process_id.clone()).unwrap_or_default()
}

impl StoredMember for Member {
    type Totals = Totals;

    fn exists(&self) -> bool {
        self.metadata.is_some()
    }

    fn static_id(&self) -> Option<&Str> {
        self.metadata.as_ref()?.instance_id.as_ref()
    }

    fn recount(totals: &mut Totals, before: &Member, after: &Member) {
        let holds_the_same = before.process_id() == after.process_id() && before.held().eq(after.held());
        for (member, delta) in [(before, Delta::Remove), (after, Delta::Add)] {
            delta.apply(&mut totals.owners, member.target.as_ref().is_some_and(|target| !target.is_empty()));
            delta.apply(&mut totals.warmups, member.warmups().count());
            let current = member.current.as_deref();
            let settled =
                current.filter(|current| current.is_stable() || current.epoch == LEAVE_GROUP_STATIC_MEMBER_EPOCH);
            totals.settled.change(settled.map(|current| current.epoch), delta);
            if let Some(digest) = endpoint_digest(member) {
                delta.apply(&mut totals.endpoints, 1_usize);
                delta.apply(&mut totals.endpoint_digests, digest);
            }
            if !holds_the_same {
                let active = member.held().filter(|task| task.role == Role::Active);
                totals.active.change(active.map(|task| (task.subtopology.clone(), task.partition)), delta);
                let all = member.held().map(|task| (task.subtopology.clone(), task.partition, process(member)));
                totals.in_process.change(all, delta);
            }
        }
    }
}
