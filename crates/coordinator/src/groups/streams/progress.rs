//! Tracks the changelog offsets that members report, to decide when a member's state has caught up enough for the
//! member to take over the active task.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_protocol::messages::streams_group_heartbeat::{StreamsGroupHeartbeatRequest, TaskOffset};
use raftsman_types::MonotonicTime;

use crate::groups::state::footprint::ITEM_BYTES;
use crate::groups::state::streams::{Member, Role, Task};

/// The value that Kafka Streams reports for an unknown offset.
const UNKNOWN: i64 = i64::MAX;
/// A warm-up task with an unknown changelog end offset is considered caught up once it has not advanced for this long.
/// Kafka Streams learns the end offset only by reading records, so a task with nothing to restore never reports it.
const STANDSTILL: Duration = Duration::from_secs(5);

/// The task offsets that a member has reported. A task offset is the sum of the offsets in the task's changelogs.
#[derive(Debug, Clone, Default)]
pub(in crate::groups) struct Progress {
    pub reached: Vec<TaskOffset>,
    /// The changelog end offsets. `None` if the member does not report them, as with Kafka Streams before 4.4.
    pub ends: Option<Vec<TaskOffset>>,
    /// For each warm-up task, its last reported changelog offset and the time at which that offset last changed.
    warming: BTreeMap<Task, (Option<i64>, MonotonicTime)>,
    heard_at: MonotonicTime,
}

impl Progress {
    /// Estimates the memory of the reported offsets.
    pub fn bytes(&self) -> usize {
        offsets_bytes(&self.reached) + self.ends.as_deref().map_or(0, offsets_bytes)
    }

    /// Stores the task offsets that a heartbeat reports. `member` is the heartbeat's sender, or `None` if the sender is
    /// not in the group yet.
    pub fn update(&mut self, request: &StreamsGroupHeartbeatRequest, member: Option<&Member>, now: MonotonicTime) {
        let detached = |offset: &TaskOffset| TaskOffset { subtopology_id: offset.subtopology_id.detached(), ..*offset };
        if let Some(reached) = &request.task_offsets {
            self.reached = reached.iter().map(detached).collect();
        }
        if let Some(ends) = &request.task_end_offsets {
            self.ends = Some(ends.iter().map(detached).collect());
        }
        let warming = member.into_iter().flat_map(Member::held).filter(|task| task.role == Role::Warmup);
        let warming = warming.map(|task| {
            let found = known(&self.reached).find(|(id, _)| *id == task.id());
            let offset = found.map(|(_, offset)| offset);
            let unchanged = self.warming.get(task).filter(|(before, _)| *before == offset);
            (task.clone(), unchanged.copied().unwrap_or((offset, now)))
        });
        self.warming = warming.collect();
        self.heard_at = now;
    }

    /// Returns the tasks that this member could take over quickly: those at most `acceptable_lag` changelog records
    /// behind, and warm-up tasks with an unknown end offset that have not advanced for `STANDSTILL`.
    pub fn caught_up(&self, acceptable_lag: i64) -> Vec<(&Str, i32)> {
        let reached: HashMap<_, _> = known(&self.reached).collect();
        let ends: BTreeMap<_, _> = known(self.ends.as_deref().unwrap_or_default()).collect();
        let lag = |id, end: i64| end.saturating_sub(reached.get(id).copied().unwrap_or(0));
        let near = ends.iter().filter(|(id, end)| lag(*id, **end) <= acceptable_lag).map(|(id, _)| *id);
        let still = self.warming.iter().filter(|(_, (_, since))| self.heard_at >= *since + STANDSTILL);
        near.chain(still.map(|(task, _)| task.id()).filter(|id| !ends.contains_key(id))).collect()
    }
}

pub(super) fn offsets_bytes(offsets: &[TaskOffset]) -> usize {
    offsets.iter().map(|offset| ITEM_BYTES + offset.subtopology_id.len()).sum()
}

fn known(offsets: &[TaskOffset]) -> impl Iterator<Item = ((&Str, i32), i64)> {
    let known = offsets.iter().filter(|task| (0..UNKNOWN).contains(&task.offset));
    known.map(|task| ((&task.subtopology_id, task.partition), task.offset))
}
