use std::collections::HashSet;

use raftsman_protocol::Str;
use raftsman_protocol::messages::streams_group_heartbeat::{StreamsGroupHeartbeatRequest, TaskIds, Topology};
use raftsman_types::ErrorCode;

use super::reconcile::owns_only;
use crate::groups::consumer::{Committer, Rejection, check_known_epoch};
use crate::groups::state::consumer::{JOIN_GROUP_MEMBER_EPOCH, LEAVE_GROUP_STATIC_MEMBER_EPOCH};
use crate::groups::state::streams::{Member, Role, StreamsGroup, Task, Tasks, inputs};

/// The first version of OffsetCommit that supports member epochs.
const COMMITS_EPOCHS_FROM: i16 = 9;
/// The maximum number of topic names in a topology. It bounds the work for one heartbeat.
const MAX_TOPICS: usize = 5_000;

/// Validates the request fields that do not depend on the group's state.
pub(super) fn check_heartbeat(request: &StreamsGroupHeartbeatRequest) -> Result<(), Rejection> {
    let invalid = |message: &str| Err(Rejection::new(ErrorCode::InvalidRequest, message));
    let is_blank = |text: &Str| text.trim().is_empty();
    let lists = [&request.active_tasks, &request.standby_tasks, &request.warmup_tasks];
    if is_blank(&request.member_id) {
        return invalid("MemberId can't be empty.");
    }
    if is_blank(&request.group_id) {
        return invalid("GroupId can't be empty.");
    }
    if request.instance_id.as_ref().is_some_and(is_blank) {
        return invalid("InstanceId can't be empty.");
    }
    if request.rack_id.as_ref().is_some_and(is_blank) {
        return invalid("RackId can't be empty.");
    }
    match request.member_epoch {
        JOIN_GROUP_MEMBER_EPOCH if request.rebalance_timeout_ms == -1 => {
            return invalid("RebalanceTimeoutMs must be provided in first request.");
        }
        JOIN_GROUP_MEMBER_EPOCH if lists.iter().any(|list| list.as_ref().is_none_or(|tasks| !tasks.is_empty())) => {
            return invalid("A member that joins has no tasks: the lists of tasks must be there and empty.");
        }
        JOIN_GROUP_MEMBER_EPOCH if request.topology.is_none() => {
            return invalid("Topology must be non-null when (re-)joining.");
        }
        JOIN_GROUP_MEMBER_EPOCH => {}
        _ if request.topology.is_some() => return invalid("Topology can only be provided when (re-)joining."),
        LEAVE_GROUP_STATIC_MEMBER_EPOCH if request.instance_id.is_none() => {
            return invalid("InstanceId can't be null.");
        }
        epoch if epoch < LEAVE_GROUP_STATIC_MEMBER_EPOCH => return invalid("MemberEpoch is invalid."),
        _ => {}
    }
    if lists.iter().any(|list| list.is_some()) && lists.iter().any(|list| list.is_none()) {
        return invalid("If one task-type is non-null, all must be non-null.");
    }
    for offsets in [&request.task_offsets, &request.task_end_offsets].into_iter().flatten() {
        let mut known = HashSet::new();
        if let Some(twice) = offsets.iter().find(|state| !known.insert((&state.subtopology_id, state.partition))) {
            let subtopology = &twice.subtopology_id;
            let partition = twice.partition;
            return invalid(&format!(
                "Task offsets contain a duplicate entry for subtopology {subtopology} and partition {partition}."
            ));
        }
    }
    request.topology.as_ref().map_or(Ok(()), check_topology)
}

fn check_topology(topology: &Topology) -> Result<(), Rejection> {
    let invalid = |message: String| Err(Rejection::new(ErrorCode::StreamsInvalidTopology, message));
    let mut names = 0;
    for subtopology in &topology.subtopologies {
        names += subtopology.source_topics.len() + subtopology.repartition_sink_topics.len();
        names += subtopology.repartition_source_topics.len() + subtopology.state_changelog_topics.len();
        if !subtopology.source_topic_regex.is_empty() {
            return invalid("Regular expressions for source topics are not supported yet.".to_owned());
        }
        if let Some(topic) = subtopology.state_changelog_topics.iter().find(|topic| topic.partitions != 0) {
            let name = &topic.name;
            let partitions = topic.partitions;
            return invalid(format!(
                "Changelog topic {name} must have an undefined partition count, but it is set to {partitions}."
            ));
        }
    }
    if names > MAX_TOPICS {
        return invalid(format!(
            "The topology names {names} topics, but the maximum is {MAX_TOPICS}: split the application."
        ));
    }
    Ok(())
}

/// The tasks that a member reports as its own. `None` if the heartbeat omits the task lists.
pub(super) fn owned(request: &StreamsGroupHeartbeatRequest) -> Option<Tasks> {
    let lists = [
        (Role::Active, request.active_tasks.as_ref()?),
        (Role::Standby, request.standby_tasks.as_ref()?),
        (Role::Warmup, request.warmup_tasks.as_ref()?),
    ];
    let mut owned = Tasks::new();
    for (role, list) in lists {
        for TaskIds { subtopology_id, partitions } in list {
            let task = |partition: &i32| Task { role, subtopology: subtopology_id.clone(), partition: *partition };
            owned.extend(partitions.iter().map(task));
        }
    }
    Some(owned)
}

impl Member {
    /// Checks the member epoch of a heartbeat. The previous epoch is also accepted if the heartbeat lists only tasks
    /// that are assigned to the member. Such a member has probably missed the response with the new epoch.
    pub(super) fn check_epoch(&self, epoch: i32, owned: Option<&Tasks>) -> Result<(), Rejection> {
        let known = self.epoch();
        let lost_response = self
            .current
            .as_ref()
            .is_some_and(|current| epoch == current.previous_epoch && owns_only(owned, &current.assigned));
        check_known_epoch("streams", epoch, known, lost_response)
    }
}

impl StreamsGroup {
    /// Checks that the sender may commit offsets. Returns `Some(member)` if the commit has an earlier epoch than the
    /// member, in which case the caller must check each partition with `check_commit_of`. Returns `None` if no further
    /// check is needed.
    pub(in crate::groups) fn check_commit(&self, committer: Committer<'_>) -> Result<Option<&Member>, ErrorCode> {
        let Committer { member_id, epoch, instance_id, is_transactional, version } = committer;
        let is_no_member = epoch == -1 && member_id.is_empty() && instance_id.is_none();
        if epoch < 0 && self.is_empty() || is_transactional && is_no_member {
            return Ok(None);
        }
        let member = self.member(member_id).ok_or(ErrorCode::UnknownMemberId)?;
        if !is_transactional && version < COMMITS_EPOCHS_FROM {
            return Err(ErrorCode::UnsupportedVersion);
        }
        match epoch.saturating_sub(member.epoch()) {
            0 => Ok(None),
            ..0 => Ok(Some(member)),
            _ => Err(ErrorCode::StaleMemberEpoch),
        }
    }

    /// Checks an offset commit that carries an earlier `epoch` than the member's current one. The member must have
    /// owned the partition's active task since `epoch`, so that no other member can have committed for it in between.
    pub(in crate::groups) fn check_commit_of(
        &self,
        member: &Member,
        epoch: i32,
        topic: &Str,
        partition: i32,
    ) -> Result<(), ErrorCode> {
        let reads = |task: &Task| {
            let subtopology =
                self.subtopologies().iter().find(|subtopology| subtopology.subtopology_id == task.subtopology);
            subtopology.is_some_and(|subtopology| inputs(subtopology).any(|input| input == topic))
        };
        let Some(current) = member.current.as_deref() else { return Err(ErrorCode::StaleMemberEpoch) };
        for (task, since) in current.assigned.iter().chain(&current.revoking) {
            if task.role == Role::Active && task.partition == partition && epoch >= *since && reads(task) {
                return Ok(());
            }
        }
        Err(ErrorCode::StaleMemberEpoch)
    }

    /// Validates the member id and epoch of an OffsetFetch, if the request has them.
    pub(in crate::groups) fn check_fetch(&self, member_id: Option<&Str>, epoch: i32) -> Result<(), ErrorCode> {
        let Some(member_id) = member_id.filter(|id| !id.is_empty() || epoch >= 0) else { return Ok(()) };
        let member = self.member(member_id).ok_or(ErrorCode::UnknownMemberId)?;
        if member.epoch() == epoch { Ok(()) } else { Err(ErrorCode::StaleMemberEpoch) }
    }
}
