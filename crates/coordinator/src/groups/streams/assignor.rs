//! The sticky task assignor. The members' active task counts differ by at most one, and as few tasks as possible move.
//! Stateful tasks cost more, so they are also balanced among themselves.
//!
//! A restarted application is a new member without tasks. The member reports the tasks whose state it has on disk, and
//! gets those tasks back where balance allows, because restoring a large state takes hours.
//!
//! To avoid waiting for a restore, a task also stays on the member that has its state until the new owner has caught
//! up. Meanwhile the new owner runs it as a warm-up task, and a later assignment completes the move.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use raftsman_protocol::Str;
use raftsman_protocol::messages::streams_group_heartbeat::TaskOffset;
use raftsman_protocol::messages::streams_group_records::KeyValue;

use super::topology::TaskPlan;
use crate::groups::config::Standbys;
use crate::groups::state::streams::{Role, Task, Tasks};

/// The assignor's input for one streams group member.
#[derive(Debug)]
pub(super) struct Candidate<'a> {
    pub id: &'a Str,
    /// The id of the member's process. The members of a process share state on disk, so a process must never get the
    /// same task twice.
    pub process_id: &'a str,
    /// The member's part of the last target assignment.
    pub target: Option<&'a Tasks>,
    /// The tasks whose state is on the member's disk, each with the changelog offset that the state has reached.
    pub states: &'a [TaskOffset],
    /// The tasks whose state on the member's disk is within the acceptable recovery lag.
    pub caught_up: Vec<TaskId<'a>>,
    /// Whether the member reports when a warm-up task has caught up. A member that does not report this gets its tasks
    /// without a warm-up.
    pub reports_lag: bool,
    /// The client tags of the member's process, such as its zone.
    pub tags: &'a [KeyValue],
}

impl<'a> Candidate<'a> {
    fn tag(&self, name: &str) -> Option<&'a str> {
        self.tags.iter().find(|tag| *tag.key == *name).map(|tag| tag.value.as_str())
    }
}

/// Assigns each task to a member. Assigns the standbys of a stateful task to other processes, if there are enough
/// processes. Returns each member's tasks in the order of `members`, with at most `warmups` warm-up tasks in total.
pub(super) fn assign(members: &[Candidate<'_>], plan: &TaskPlan, standbys: &Standbys, warmups: usize) -> Vec<Tasks> {
    if members.is_empty() {
        return Vec::new();
    }
    let mut assignment = Assignment::new(members, &standbys.spread_over);
    let tasks = plan.iter().flat_map(|(id, work)| (0..work.tasks).map(move |partition| (id, partition)));
    let tasks: Vec<TaskId<'_>> = tasks.collect();
    let (with_state, without): (Vec<TaskId<'_>>, Vec<TaskId<'_>>) =
        tasks.into_iter().partition(|(id, _)| plan[*id].is_stateful);
    assignment.assign_active(&with_state);
    assignment.assign_active(&without);
    if warmups > 0 {
        assignment.defer_cold_moves(&with_state, warmups);
    }
    for _ in 0..standbys.count.min(members.len()) {
        assignment.assign_standbys(&with_state);
    }
    assignment.given
}

/// Identifies a task by subtopology and partition, regardless of its role.
type TaskId<'a> = (&'a Str, i32);

struct Assignment<'a> {
    members: &'a [Candidate<'a>],
    /// For each task, the members that owned it or have its state, best candidate first.
    before: HashMap<TaskId<'a>, Vec<PreviousHolder>>,
    given: Vec<Tasks>,
    /// For each task, the indexes of the members that have been given it so far, in any role.
    holders: HashMap<TaskId<'a>, Vec<usize>>,
    spread_over: &'a [String],
    /// Processes grouped by their rack-aware tag values (`spread_over`), so that standby placement scores each
    /// combination of values only once. A process is represented by the index of one of its members.
    alike: Vec<Vec<usize>>,
}

/// A member that owned a task or has its state. Members that can take over the task sooner sort first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct PreviousHolder {
    has: Holding,
    /// The offset that the member's state has reached; 0 until it is reported.
    offset: Reverse<i64>,
    member: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Holding {
    /// The member has the active task.
    Task,
    /// The member has a standby task.
    Copy,
    /// The member has a warm-up task.
    Warmup,
    /// The member does not have the task in any role, but still has state for it on disk.
    OldState,
}

impl<'a> Assignment<'a> {
    fn new(members: &'a [Candidate<'a>], spread_over: &'a [String]) -> Assignment<'a> {
        let mut before: HashMap<TaskId<'a>, Vec<PreviousHolder>> = HashMap::new();
        for (position, member) in members.iter().enumerate() {
            let states = member.states.iter();
            let mut states: HashMap<TaskId<'_>, i64> =
                states.map(|state| ((&state.subtopology_id, state.partition), state.offset)).collect();
            let mut note = |place, has, offset| {
                before.entry(place).or_default().push(PreviousHolder {
                    has,
                    offset: Reverse(offset),
                    member: position,
                });
            };
            for task in member.target.into_iter().flatten() {
                let place = (&task.subtopology, task.partition);
                let has = match task.role {
                    Role::Active => Holding::Task,
                    Role::Standby => Holding::Copy,
                    Role::Warmup => Holding::Warmup,
                };
                note(place, has, states.remove(&place).unwrap_or(0));
            }
            states.into_iter().for_each(|(place, offset)| note(place, Holding::OldState, offset));
        }
        before.values_mut().for_each(|holders| holders.sort_unstable());
        let mut alike: BTreeMap<Vec<Option<&str>>, BTreeMap<&str, usize>> = BTreeMap::new();
        for (position, member) in members.iter().enumerate() {
            let values = spread_over.iter().map(|name| member.tag(name)).collect();
            alike.entry(values).or_default().insert(member.process_id, position);
        }
        let alike = alike.into_values().map(|processes| processes.into_values().collect()).collect();
        let given = vec![Tasks::new(); members.len()];
        Assignment { members, before, given, holders: HashMap::new(), spread_over, alike }
    }

    fn give(&mut self, (subtopology, partition): TaskId<'a>, role: Role, member: usize) {
        self.holders.entry((subtopology, partition)).or_default().push(member);
        self.given[member].insert(Task { role, subtopology: subtopology.clone(), partition });
    }

    /// Assigns active tasks. No member exceeds its quota (see [`Shares`]). The quotas add up to the number of tasks, so
    /// every task is assigned.
    fn assign_active(&mut self, tasks: &[TaskId<'a>]) {
        let given: Vec<usize> = self.given.iter().map(Tasks::len).collect();
        let mut shares = Shares::new(tasks.len(), given);
        let mut open = Vec::new();
        // A task that is being warmed up goes to the member that warms it up.
        let mut rest = Vec::new();
        for place in tasks {
            match self.holder(place, Holding::Warmup) {
                Some(member) if shares.take(member) => self.give(*place, Role::Active, member),
                _ => rest.push(*place),
            }
        }
        // Active tasks stay with their owners, up to each owner's quota. Tasks whose state exists only in the owner's
        // process are placed first. An owner over its quota thus loses the tasks whose state another process also has.
        let (shared, own): (Vec<TaskId<'_>>, Vec<TaskId<'_>>) = rest.iter().partition(|place| self.is_elsewhere(place));
        for place in own.into_iter().chain(shared) {
            match self.holder(&place, Holding::Task) {
                Some(member) if shares.take(member) => self.give(place, Role::Active, member),
                _ => open.push(place),
            }
        }
        open.sort_unstable();
        // The remaining tasks go to a process that has their state, or else to the member with the fewest tasks.
        let mut homeless = Vec::new();
        let threads = self.threads();
        for place in open {
            let holders = self.before.get(&place).into_iter().flatten();
            let near = holders.flat_map(|holder| &threads[self.members[holder.member].process_id]).copied();
            match near.min_by_key(|member| shares.taken[*member]).filter(|member| shares.take(*member)) {
                Some(member) => self.give(place, Role::Active, member),
                None => homeless.push(place),
            }
        }
        // Among equally loaded members, choose the first thread of every process before the second thread of any, so
        // that tasks spread across processes.
        let mut queue: BTreeSet<(usize, usize, usize)> = BTreeSet::new();
        for members in threads.values() {
            queue.extend(members.iter().enumerate().map(|(rank, member)| (shares.taken[*member], rank, *member)));
        }
        for place in homeless {
            if let Some((taken, rank, member)) = queue.pop_first() {
                self.give(place, Role::Active, member);
                queue.insert((taken + 1, rank, member));
            }
        }
    }

    /// Postpones the move of each stateful task whose new owner has not caught up on the task's state. The task stays
    /// with the member that had it. For at most `warmups` of these tasks, the new owner gets a warm-up task to restore
    /// the state. The other tasks start warming up in later assignments.
    fn defer_cold_moves(&mut self, tasks: &[TaskId<'a>], warmups: usize) {
        let members = self.members;
        let caught_up =
            members.iter().flat_map(|member| member.caught_up.iter().map(|place| (member.process_id, *place)));
        let caught_up: HashSet<(&str, TaskId<'_>)> = caught_up.collect();
        let cold_move = |place: &TaskId<'a>| {
            let from = self.holder(place, Holding::Task).or_else(|| self.holder(place, Holding::Copy))?;
            let to = *self.holders.get(place)?.first()?;
            let process = members[to].process_id;
            let has_state = process == members[from].process_id || caught_up.contains(&(process, *place));
            (members[to].reports_lag && !has_state).then_some((*place, from, to))
        };
        let mut moves: Vec<(TaskId<'a>, usize, usize)> = tasks.iter().filter_map(cold_move).collect();
        moves.sort_by_key(|(place, _, to)| self.holder(place, Holding::Warmup) != Some(*to));
        for (rank, (place, from, to)) in moves.into_iter().enumerate() {
            self.holders.remove(&place);
            self.given[to].remove(&Task { role: Role::Active, subtopology: place.0.clone(), partition: place.1 });
            self.give(place, Role::Active, from);
            if rank < warmups {
                self.give(place, Role::Warmup, to);
            }
        }
    }

    /// Returns the index of the best-ranked member that previously held the task in the way that `has` specifies.
    fn holder(&self, place: &TaskId<'a>, has: Holding) -> Option<usize> {
        self.before.get(place)?.iter().find(|holder| holder.has == has).map(|holder| holder.member)
    }

    /// Whether more than one process has the task or its state.
    fn is_elsewhere(&self, place: &TaskId<'a>) -> bool {
        let holders = self.before.get(place).map(Vec::as_slice).unwrap_or_default();
        let process = |holder: &PreviousHolder| self.members[holder.member].process_id;
        holders.iter().any(|holder| process(holder) != process(&holders[0]))
    }

    /// The members of each process.
    fn threads(&self) -> HashMap<&'a str, Vec<usize>> {
        let mut threads: HashMap<&str, Vec<usize>> = HashMap::new();
        for (position, member) in self.members.iter().enumerate() {
            threads.entry(member.process_id).or_default().push(position);
        }
        threads
    }

    /// Assigns one more standby of each task. A member that had the task or its state is preferred, unless its quota is
    /// used up.
    fn assign_standbys(&mut self, tasks: &[TaskId<'a>]) {
        let mut shares = Shares::new(tasks.len(), vec![0; self.members.len()]);
        let mut open = Vec::new();
        for place in tasks {
            let holders = self.before.get(place).cloned().unwrap_or_default();
            let least = self.least_likeness(place);
            let fits = |member: &usize| self.is_free(place, *member) && self.likeness(place, *member) == least;
            let keeper = holders.into_iter().map(|holder| holder.member).find(fits);
            match keeper.filter(|member| shares.take(*member)) {
                Some(member) => self.give(*place, Role::Standby, member),
                None => open.push(*place),
            }
        }
        let mut queue: BTreeSet<(usize, usize)> =
            self.given.iter().enumerate().map(|(member, tasks)| (tasks.len(), member)).collect();
        for place in open {
            let least = self.least_likeness(&place);
            let fits = |member: usize| self.is_free(&place, member) && self.likeness(&place, member) == least;
            let next = queue.iter().find(|(_, member)| fits(*member)).copied();
            // With too few processes, some standbys stay unassigned.
            let Some((load, member)) = next else { continue };
            queue.remove(&(load, member));
            queue.insert((load + 1, member));
            self.give(place, Role::Standby, member);
        }
    }

    /// Whether the member's process does not have this task in any role yet.
    fn is_free(&self, place: &TaskId<'a>, member: usize) -> bool {
        let mut holders = self.holders.get(place).into_iter().flatten();
        holders.all(|holder| self.members[*holder].process_id != self.members[member].process_id)
    }

    /// Scores a member for rack-aware standby placement: the number of tag values, such as the zone, that it shares
    /// with the members that already have the task. Lower is better.
    fn likeness(&self, place: &TaskId<'a>, member: usize) -> usize {
        let tag = |member: usize, name: &str| self.members[member].tag(name);
        let is_like =
            |holder: usize, name: &&String| tag(holder, name).is_some_and(|value| tag(member, name) == Some(value));
        let holders = self.holders.get(place).into_iter().flatten();
        holders.map(|holder| self.spread_over.iter().filter(|name| is_like(*holder, name)).count()).sum()
    }

    /// Returns the best (lowest) [`Self::likeness`] score among the processes that do not have the task yet.
    fn least_likeness(&self, place: &TaskId<'a>) -> usize {
        if self.spread_over.is_empty() {
            return 0;
        }
        let free =
            self.alike.iter().filter_map(|alike| alike.iter().copied().find(|member| self.is_free(place, *member)));
        free.map(|member| self.likeness(place, member)).min().unwrap_or(0)
    }
}

/// Per-member task quotas, which keep the assignment balanced. Every member may take `each` tasks. `with_one_more` is
/// the number of members that may still take one extra task, because the tasks do not divide evenly.
struct Shares {
    taken: Vec<usize>,
    each: usize,
    with_one_more: usize,
}

impl Shares {
    /// Computes the quotas for assigning `tasks` more tasks. `taken` holds the number of tasks that each member has.
    fn new(tasks: usize, taken: Vec<usize>) -> Shares {
        let all = tasks + taken.iter().sum::<usize>();
        let each = all / taken.len();
        let with_one_more = (all % taken.len()).saturating_sub(taken.iter().filter(|taken| **taken > each).count());
        Shares { taken, each, with_one_more }
    }

    /// Adds one task to the member's count if its quota allows. Returns false if the quota is used up.
    fn take(&mut self, member: usize) -> bool {
        let taken = self.taken[member];
        if taken == self.each && self.with_one_more > 0 {
            self.with_one_more -= 1;
        } else if taken >= self.each {
            return false;
        }
        self.taken[member] += 1;
        true
    }
}

#[cfg(test)]
mod tests;
