use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_protocol::messages::create_topics::CreatableTopic;
use raftsman_protocol::messages::streams_group_heartbeat::{
    Status, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, TaskIds,
};
use raftsman_protocol::messages::streams_group_records::{Endpoint, KeyValue, StreamsGroupMemberMetadataValue};
use raftsman_types::{ErrorCode, listed};

use super::progress::Progress;
use super::survey::Survey;
use super::topology::{TOPICS_IN_MESSAGES, TopologyError};
use super::{Draft, check, describe, endpoints};
use crate::groups::consumer::{DecisionInputs, Rejection};
use crate::groups::pace::{calming_interval, settling_interval};
use crate::groups::state::consumer::{JOIN_GROUP_MEMBER_EPOCH, LEAVE_GROUP_STATIC_MEMBER_EPOCH};
use crate::groups::state::streams::{Change, Current, Held, Member, Role, StreamsGroup, Tasks, of_role};
use crate::runtime::Now;

/// The maximum interval between task offset reports of a member with warm-up tasks.
const MAX_WARMUP_REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// Kafka's status codes in a StreamsGroupHeartbeat response.
#[derive(Debug, Clone, Copy)]
enum Condition {
    StaleTopology = 0,
    MissingSourceTopics = 1,
    IncorrectlyPartitionedTopics = 2,
    MissingInternalTopics = 3,
    ShutdownApplication = 4,
    AssignmentDelayed = 5,
}

/// The heartbeat of a joining or existing member.
#[derive(Debug, Clone, Copy)]
pub(super) struct MemberHeartbeat<'a> {
    pub request: &'a StreamsGroupHeartbeatRequest,
    pub client_id: &'a Str,
    pub client_host: &'a Str,
    /// How long the group still waits for more members before its first assignment.
    pub first_assignment_in: Duration,
    /// The error from the last attempt to create internal topics, if that attempt failed.
    pub failure: Option<&'a str>,
    /// The task offsets that the sender has reported, including in this heartbeat.
    pub progress: &'a Progress,
    /// The task offsets that the other members have reported.
    pub others: Option<&'a HashMap<Str, Progress>>,
    /// The cached result of checking the topology against the cluster's topics. `None` if those topics may have
    /// changed.
    pub survey: Option<&'a Arc<Survey>>,
}

impl<'a> MemberHeartbeat<'a> {
    fn progress_of(&self, member_id: &Str) -> Option<&'a Progress> {
        if *member_id == self.request.member_id { Some(self.progress) } else { self.others?.get(member_id) }
    }
}

/// The response to a heartbeat, and the internal topics that are missing.
#[derive(Debug)]
pub(super) struct HeartbeatOutcome {
    /// The response without its heartbeat interval. The caller derives the interval from `wanted_interval`, and
    /// lengthens it if the member's heartbeats have been late.
    pub response: StreamsGroupHeartbeatResponse,
    pub wanted_interval: Duration,
    pub missing: Vec<CreatableTopic>,
    pub survey: Arc<Survey>,
}

/// Applies a heartbeat: stores what has changed, computes a new target assignment if needed, and reconciles the member.
pub(super) fn apply_heartbeat(
    draft: &mut Draft<'_>,
    view: DecisionInputs<'_>,
    beat: MemberHeartbeat<'_>,
) -> Result<HeartbeatOutcome, Rejection> {
    let request = beat.request;
    let id = &beat.request.member_id.detached();
    let owned = check::owned(request);
    admit(draft, view, request, owned.as_ref())?;
    let before = draft.group.member(id).and_then(|member| member.current.clone()).unwrap_or_default();
    let has_new_topology = update_topology(draft, request)?;
    let acceptable_lag = view.config.streams.acceptable_recovery_lag(view.image, &draft.id);
    let has_changed =
        update_member(draft, beat) || has_new_topology || has_warmed_up(&draft.group, beat, acceptable_lag);
    let known = beat.survey.filter(|survey| survey.has_topology_of(&draft.group));
    let survey = known.map_or_else(|| Arc::new(Survey::of(&draft.group, view.image)), Arc::clone);
    if let Err(TopologyError::Invalid(message)) = &survey.plan {
        return Err(Rejection::new(ErrorCode::StreamsInvalidTopology, message.as_str()));
    }
    draft.follow(view, has_changed, &survey);
    let is_behind = draft.group.epoch() > draft.group.assignment_epoch();
    let delay = if is_behind { beat.first_assignment_in.max(next_assignment_in(draft, view)) } else { Duration::ZERO };
    let is_delayed = !delay.is_zero();
    if is_behind && !is_delayed {
        match &survey.plan {
            // The topology is not ready and the target assignment has no tasks, so the assignor need not run.
            Err(_) if draft.group.totals().owners == 0 => draft.finish_assignment(view.now.wall),
            plan => draft.assign(view, plan.as_ref().ok(), &|member_id| beat.progress_of(member_id)),
        }
    }
    draft.reconcile(id, owned.as_ref());
    let current = draft.group.member(id).and_then(|member| member.current.clone()).unwrap_or_default();
    // A member that reports a wrong epoch or wrong tasks has missed a response, so resend its tasks. Exception: while
    // the next assignment is delayed, wrong tasks cause a resend only if the member has tasks to revoke.
    let has_others = || owned.is_some_and(|owned| !owned.iter().eq(current.assigned.keys()));
    let is_urgent = !is_delayed || !current.revoking.is_empty();
    let has_new_tasks = !Arc::ptr_eq(&before, &current) && before.assigned != current.assigned;
    let is_given = request.member_epoch != current.epoch || has_new_tasks || is_urgent && has_others();
    let mut status = Vec::new();
    if is_delayed {
        let detail = match beat.first_assignment_in.is_zero() {
            true => "Tasks are assigned a little later, with other changes.",
            false => "Assignment delayed due to the configured initial rebalance delay.",
        };
        status.push(condition(Condition::AssignmentDelayed, detail));
    }
    status.extend(stale_topology(&draft.group, id));
    let missing = topology_status(&mut status, survey.plan.as_ref().err().cloned(), beat.failure);
    let mut response = StreamsGroupHeartbeatResponse {
        member_id: id.clone(),
        member_epoch: current.epoch,
        status: Some(status),
        task_offset_interval_ms: report_interval_ms(draft, view, id),
        acceptable_recovery_lag: acceptable_lag,
        ..StreamsGroupHeartbeatResponse::default()
    };
    if is_given {
        response.active_tasks = Some(tasks(&current.assigned, Role::Active));
        response.standby_tasks = Some(tasks(&current.assigned, Role::Standby));
        response.warmup_tasks = Some(tasks(&current.assigned, Role::Warmup));
    }
    let epoch = endpoints::number(&draft.group);
    response.endpoint_information_epoch = epoch;
    response.partitions_by_user_endpoint =
        (request.endpoint_information_epoch != epoch).then(|| endpoints::find(&draft.group, view.image));
    let wanted_interval = wanted_interval(&draft.group, view.now, delay, !missing.is_empty());
    Ok(HeartbeatOutcome { response, wanted_interval, missing, survey })
}

/// Whether one of the sender's warm-up tasks has caught up while no assignment is pending. The group then needs a new
/// epoch, so that the task can be promoted.
fn has_warmed_up(group: &StreamsGroup, beat: MemberHeartbeat<'_>, acceptable_lag: i64) -> bool {
    let mut warmups = group.member(&beat.request.member_id).into_iter().flat_map(Member::warmups);
    group.epoch() == group.assignment_epoch()
        && warmups.any(|task| beat.progress.caught_up(acceptable_lag).contains(&task.id()))
}

/// The interval at which a member reports its task offsets.
fn report_interval_ms(draft: &Draft<'_>, view: DecisionInputs<'_>, member_id: &str) -> i32 {
    let configured = view.config.streams.task_offset_interval(view.image, &draft.id);
    let is_warming = draft.group.member(member_id).is_some_and(|member| member.warmups().next().is_some());
    let interval = if is_warming { configured.min(MAX_WARMUP_REPORT_INTERVAL) } else { configured };
    i32::try_from(interval.as_millis()).unwrap_or(i32::MAX)
}

fn tasks(held: &Held, role: Role) -> Vec<TaskIds> {
    let ids = of_role(held.keys(), role).into_iter();
    ids.map(|(subtopology_id, partitions)| TaskIds { subtopology_id, partitions }).collect()
}

fn condition(condition: Condition, detail: impl Into<String>) -> Status {
    Status { status_code: condition as i8, status_detail: Str::from(detail.into()) }
}

/// The status after a member has requested the shutdown of the whole application.
pub(super) fn shutdown_status(member_id: &str) -> Status {
    let detail = format!("The member {member_id} has asked to shut down the whole application.");
    condition(Condition::ShutdownApplication, detail)
}

fn stale_topology(group: &StreamsGroup, member_id: &str) -> Option<Status> {
    let has = group.member(member_id)?.metadata.as_ref()?.topology_epoch;
    let newest = group.topology.as_ref()?.epoch;
    let detail = format!("The member's topology has epoch {has}, and that of the group is {newest}.");
    (has < newest).then(|| condition(Condition::StaleTopology, detail))
}

/// Adds a status that explains why no tasks are assigned. Returns the internal topics to create.
fn topology_status(
    status: &mut Vec<Status>,
    topology_error: Option<TopologyError>,
    failure: Option<&str>,
) -> Vec<CreatableTopic> {
    match topology_error {
        None | Some(TopologyError::Invalid(_)) => {}
        Some(TopologyError::MissingSources(detail)) => status.push(condition(Condition::MissingSourceTopics, detail)),
        Some(TopologyError::WronglyPartitioned(detail)) => {
            status.push(condition(Condition::IncorrectlyPartitionedTopics, detail));
        }
        Some(TopologyError::MissingInternal(topics)) => {
            let names = listed(topics.iter().map(|topic| &topic.name), TOPICS_IN_MESSAGES);
            let failure = failure.map(|why| format!("; creation failed: {why}")).unwrap_or_default();
            let detail = format!("Internal topics are missing: {names}{failure}");
            status.push(condition(Condition::MissingInternalTopics, detail));
            return topics;
        }
    }
    Vec::new()
}

/// Extends the `MissingInternalTopics` status with the topics that the member is not authorized to create.
pub(super) fn report_forbidden(response: &mut StreamsGroupHeartbeatResponse, topics: &[&Str]) {
    let is_about_missing = |status: &&mut Status| status.status_code == Condition::MissingInternalTopics as i8;
    if let Some(status) = response.status.iter_mut().flatten().find(is_about_missing).filter(|_| !topics.is_empty()) {
        let names = listed(topics.iter().copied(), TOPICS_IN_MESSAGES);
        status.status_detail = format!("{}; Unauthorized to CREATE on topics {names}.", status.status_detail).into();
    }
}

/// The time until the next assignment may be computed. The delay lets one assignment cover several membership changes,
/// because members usually start and stop together.
fn next_assignment_in(draft: &Draft<'_>, view: DecisionInputs<'_>) -> Duration {
    if draft.group.totals().owners == 0 {
        return Duration::ZERO;
    }
    let interval = view.config.streams.assignment_interval(view.image, &draft.id);
    interval.saturating_sub(since_assignment(&draft.group, view.now))
}

/// The time since the last assignment, or `Duration::MAX` if the clock was set back.
fn since_assignment(group: &StreamsGroup, now: Now) -> Duration {
    u64::try_from(now.wall.0.saturating_sub(group.assigned_at_ms())).map_or(Duration::MAX, Duration::from_millis)
}

/// Returns the group's preferred heartbeat interval. It is short while the group rebalances or waits for internal
/// topics. It then grows only gradually, so that if a member leaves soon, the others get its tasks quickly. Missing
/// source topics do not shorten it, because clients wait only two intervals for those topics before they give up.
fn wanted_interval(group: &StreamsGroup, now: Now, delay: Duration, creates_topics: bool) -> Duration {
    let members = group.size();
    if creates_topics || !delay.is_zero() || group.is_ready() && !group.is_settled() {
        settling_interval(members).max(delay)
    } else if group.is_ready() {
        calming_interval(members, since_assignment(group, now))
    } else {
        Duration::MAX
    }
}

/// Checks that the sender is a member with a valid epoch, or may join the group.
fn admit(
    draft: &mut Draft<'_>,
    view: DecisionInputs<'_>,
    request: &StreamsGroupHeartbeatRequest,
    owned: Option<&Tasks>,
) -> Result<(), Rejection> {
    let id = &request.member_id;
    if request.member_epoch == JOIN_GROUP_MEMBER_EPOCH && draft.group.member(id).is_none() {
        return join(draft, view, id, request.instance_id.as_ref());
    }
    let member = find(draft, id, request.instance_id.as_ref())?;
    member.check_epoch(request.member_epoch, owned)?;
    if request.member_epoch == JOIN_GROUP_MEMBER_EPOCH && member.epoch() == LEAVE_GROUP_STATIC_MEMBER_EPOCH {
        // A static member that left temporarily rejoins with the same member id.
        let current = member.current.clone();
        reset_member_epoch(draft, &id.detached(), current.as_deref());
    }
    Ok(())
}

/// Looks up the member that sent a request. Fails if the member or its `group.instance.id` is unknown, or if another
/// member has that instance id.
fn find<'a>(draft: &'a Draft<'_>, id: &Str, instance: Option<&Str>) -> Result<&'a Member, Rejection> {
    if let Some(instance) = instance {
        let Some((holder, _)) = draft.group.static_member(instance) else {
            return Err(Rejection::new(ErrorCode::UnknownMemberId, format!("Instance id {instance} is unknown.")));
        };
        if holder != id {
            let message = format!("Static member {id} with instance id {instance} was fenced by member {holder}.");
            return Err(Rejection::new(ErrorCode::FencedInstanceId, message));
        }
    }
    draft.group.member(id).ok_or_else(|| {
        let message = format!("Member {id} is not a member of group {}.", draft.id);
        Rejection::new(ErrorCode::UnknownMemberId, message)
    })
}

/// Admits a new member id. If a static member has the same instance id, the new member replaces it, provided that the
/// old member has left temporarily.
fn join(draft: &mut Draft<'_>, view: DecisionInputs<'_>, id: &Str, instance: Option<&Str>) -> Result<(), Rejection> {
    let place = instance.and_then(|instance| draft.group.static_member(instance));
    let Some((holder, member)) = place else {
        let max = view.config.streams.max_size;
        if draft.group.size() < max {
            return Ok(());
        }
        let message = format!("The streams group has reached its maximum capacity of {max} members.");
        return Err(Rejection::new(ErrorCode::GroupMaxSizeReached, message));
    };
    if member.epoch() != LEAVE_GROUP_STATIC_MEMBER_EPOCH {
        let message =
            format!("Member {id} cannot join the group because its instance id is in use by member {holder}.");
        return Err(Rejection::new(ErrorCode::UnreleasedInstanceId, message));
    }
    let holder = holder.clone();
    let old = member.clone();
    let id = id.detached();
    draft.remove_records(&holder);
    draft.write(Change::Member(id.clone(), old.metadata));
    draft.write(Change::Target(id.clone(), old.target));
    reset_member_epoch(draft, &id, old.current.as_deref());
    Ok(())
}

/// Resets a rejoining static member's epoch to 0. The member keeps its tasks.
fn reset_member_epoch(draft: &mut Draft<'_>, id: &Str, current: Option<&Current>) {
    let current = current.cloned().unwrap_or_default();
    draft.set_current(id, Current { epoch: 0, previous_epoch: 0, ..current });
}

/// Handles a leave request. A static member that leaves temporarily keeps its tasks until its session expires.
pub(super) fn leave(
    draft: &mut Draft<'_>,
    request: &StreamsGroupHeartbeatRequest,
) -> Result<StreamsGroupHeartbeatResponse, Rejection> {
    let id = request.member_id.detached();
    let member = find(draft, &id, request.instance_id.as_ref())?;
    if request.member_epoch == LEAVE_GROUP_STATIC_MEMBER_EPOCH {
        let current = member.current.as_deref().cloned().unwrap_or_default();
        let state = crate::groups::state::consumer::MemberState::Stable;
        draft.set_current(
            &id,
            Current { epoch: LEAVE_GROUP_STATIC_MEMBER_EPOCH, state, revoking: Held::new(), ..current },
        );
    } else {
        draft.remove(&id);
    }
    Ok(StreamsGroupHeartbeatResponse {
        member_id: id,
        member_epoch: request.member_epoch,
        status: Some(Vec::new()),
        ..StreamsGroupHeartbeatResponse::default()
    })
}

/// Stores a joining member's topology, and returns whether it has changed. The topology can change only while the group
/// has no other members.
fn update_topology(draft: &mut Draft<'_>, request: &StreamsGroupHeartbeatRequest) -> Result<bool, Rejection> {
    let Some(asked) = request.topology.as_ref().map(describe::stored_topology) else { return Ok(false) };
    let is_alone = draft.group.members().all(|(id, _)| *id == request.member_id);
    match draft.group.topology.as_deref() {
        Some(known) if *known == asked => return Ok(false),
        Some(known) if !is_alone && asked.epoch < known.epoch => return Ok(false),
        Some(_) if !is_alone => {
            let message = "Other members of the group have another topology: stop them before you start instances with a new one.";
            return Err(Rejection::new(ErrorCode::InvalidRequest, message));
        }
        _ => {}
    }
    draft.write(Change::Topology(Some(Arc::new(asked))));
    Ok(true)
}

/// Stores the member metadata from the request; omitted fields keep their values. Returns whether the change requires a
/// new assignment.
fn update_member(draft: &mut Draft<'_>, beat: MemberHeartbeat<'_>) -> bool {
    let request = beat.request;
    let id = &beat.request.member_id.detached();
    let before = draft.group.member(id).and_then(|member| member.metadata.clone());
    let unknown = || StreamsGroupMemberMetadataValue {
        instance_id: None,
        rack_id: None,
        user_endpoint: None,
        ..StreamsGroupMemberMetadataValue::default()
    };
    let mut after = before.as_deref().cloned().unwrap_or_else(unknown);
    let given = |text: &Option<Str>| text.as_ref().map(Str::detached);
    after.instance_id = given(&request.instance_id).or(after.instance_id);
    after.rack_id = given(&request.rack_id).or(after.rack_id);
    after.process_id = given(&request.process_id).unwrap_or(after.process_id);
    if request.rebalance_timeout_ms != -1 {
        after.rebalance_timeout_ms = request.rebalance_timeout_ms;
    }
    if let Some(topology) = &request.topology {
        after.topology_epoch = topology.epoch;
    }
    if let Some(endpoint) = &request.user_endpoint {
        after.user_endpoint = Some(Endpoint { host: endpoint.host.detached(), port: endpoint.port });
    }
    if let Some(tags) = &request.client_tags {
        let tags = tags.iter().map(|tag| KeyValue { key: tag.key.detached(), value: tag.value.detached() });
        after.client_tags = tags.collect();
    }
    after.client_id = beat.client_id.detached();
    after.client_host = beat.client_host.detached();
    if before.as_deref() == Some(&after) {
        return false;
    }
    let counts = |member: &StreamsGroupMemberMetadataValue| {
        (member.process_id.clone(), member.rack_id.clone(), member.client_tags.clone(), member.topology_epoch)
    };
    let has_changed = before.as_deref().is_none_or(|before| counts(before) != counts(&after));
    draft.write(Change::Member(id.clone(), Some(Arc::new(after))));
    has_changed
}
