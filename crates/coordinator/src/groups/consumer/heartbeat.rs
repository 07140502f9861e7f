use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_heartbeat::{
    Assignment, ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, TopicPartitions,
};
use raftsman_protocol::messages::consumer_group_records::ConsumerGroupMemberMetadataValue;
use raftsman_types::{ErrorCode, Uuid};

use super::Rejection;
use super::draft::{DecisionInputs, Draft};
use super::hints::AssignmentHints;
use super::timers::MemberOf;
use crate::groups::Subscriber;
use crate::groups::pace::{calming_interval, settling_interval};
use crate::groups::state::consumer::{
    Change, ConsumerGroup, Current, Held, JOIN_GROUP_MEMBER_EPOCH, LEAVE_GROUP_STATIC_MEMBER_EPOCH, Member,
    partitions_of,
};

/// An assignment is sent again if the member has not reported it as owned within this time.
const ASSIGNMENT_ACK_TIMEOUT: Duration = Duration::from_secs(5);

/// The heartbeat of a joining or existing member.
#[derive(Debug, Clone, Copy)]
pub(in crate::groups) struct MemberHeartbeat<'a> {
    pub request: &'a ConsumerGroupHeartbeatRequest,
    /// The request's member id, or a generated one if the request has none.
    pub member_id: &'a Str,
    pub client_id: &'a Str,
    pub client_host: &'a Str,
    pub caller: &'a Subscriber,
    /// Whether topics may have changed since the group last checked them.
    pub topics_changed: bool,
    pub hints: AssignmentHints<'a>,
}

/// Handles a heartbeat: stores changes to the member's metadata, computes a new target assignment if needed, and moves
/// the member towards its target. The caller sets the response's heartbeat interval.
pub(in crate::groups) fn apply_heartbeat(
    draft: &mut Draft<'_>,
    view: DecisionInputs<'_>,
    beat: MemberHeartbeat<'_>,
) -> Result<ConsumerGroupHeartbeatResponse, Rejection> {
    let request = beat.request;
    let id = beat.member_id;
    admit(draft, view, beat)?;
    let before = draft.group.member(id).and_then(|member| member.current.clone()).unwrap_or_default();
    let has_changed = update(draft, beat);
    let pattern = draft.group.member(id).and_then(Member::pattern);
    if let Some(pattern) = pattern.filter(|pattern| !draft.group.patterns.contains_key(*pattern)).cloned() {
        draft.match_pattern(view, beat.caller, pattern);
    }
    follow(draft, view, beat.hints, Some(beat.caller), has_changed, beat.topics_changed);
    let owned = request.topic_partitions.as_deref();
    draft.reconcile(id, owned);
    let current = draft.group.member(id).and_then(|member| member.current.clone()).unwrap_or_default();
    let is_full_request = request.member_epoch == JOIN_GROUP_MEMBER_EPOCH
        || request.rebalance_timeout_ms != -1 && request.subscribed_topic_names.is_some() && owned.is_some();
    let is_given =
        is_full_request || before.assigned != current.assigned || has_missed_response(view, beat, before.epoch);
    Ok(ConsumerGroupHeartbeatResponse {
        member_id: Some(id.clone()),
        member_epoch: current.epoch,
        assignment: is_given.then(|| assignment(&current.assigned)),
        ..ConsumerGroupHeartbeatResponse::default()
    })
}

/// Whether the member seems to have missed a response: it sends an old epoch, or has not reported its new partitions
/// within `ASSIGNMENT_ACK_TIMEOUT`. The second check is for librdkafka. It drops a response that arrives after the next
/// heartbeat is due, and that heartbeat does not list the partitions that the member owns.
fn has_missed_response(view: DecisionInputs<'_>, beat: MemberHeartbeat<'_>, epoch: i32) -> bool {
    if beat.request.member_epoch != epoch {
        return true;
    }
    let response = beat.hints.timers.last_response(MemberOf(&beat.request.group_id, beat.member_id));
    let since = response.and_then(|response| response.unacknowledged_since);
    beat.request.topic_partitions.is_none()
        && since.is_some_and(|since| view.now.monotonic >= since + ASSIGNMENT_ACK_TIMEOUT)
}

/// Whether the partitions that a member reports as owned (`named`) differ from its assignment (`given`).
pub(super) fn is_other(given: &Assignment, named: Option<&[TopicPartitions]>) -> bool {
    let set = |topics: &[TopicPartitions]| -> BTreeSet<(Uuid, i32)> {
        topics.iter().flat_map(|topic| topic.partitions.iter().map(|index| (topic.topic_id, *index))).collect()
    };
    set(&given.topic_partitions) != set(named.unwrap_or_default())
}

/// Keeps the target assignment up to date: bumps the group epoch if a subscription or a subscribed topic has changed,
/// and computes the new assignment when it is due. Regular expressions match only topics that `caller` may describe.
///
/// While the group epoch has no target assignment yet, topics are checked for changes only when the assignment is due.
/// Otherwise every join would have to hash all of the group's topics.
pub(super) fn follow(
    draft: &mut Draft<'_>,
    view: DecisionInputs<'_>,
    hints: AssignmentHints<'_>,
    caller: Option<&Subscriber>,
    has_changed: bool,
    may_differ: bool,
) {
    let needs_assignment = has_changed || draft.group.epoch() != draft.group.assignment_epoch();
    let may_assign = || next_assignment_in(&draft.group, &draft.id, view, hints.has_orphans).is_zero();
    let looks_at_topics = if needs_assignment { may_assign() } else { may_differ };
    if !looks_at_topics {
        if has_changed {
            draft.bump_epoch(draft.group.metadata_hash());
        }
        return;
    }
    let written = draft.records.len();
    if let Some(caller) = caller.filter(|_| may_differ) {
        let patterns: Vec<Str> = draft.group.totals().patterns.keys().cloned().collect();
        patterns.into_iter().for_each(|pattern| draft.match_pattern(view, caller, pattern));
    }
    let hash = draft.hash(view);
    let differs = hash != draft.group.metadata_hash();
    if has_changed || differs && !needs_assignment {
        draft.bump_epoch(hash);
    } else if differs {
        // The topics have changed, but the current group epoch is still waiting for its target assignment. That
        // assignment will cover the change, so store the new hash without bumping the epoch.
        draft.write_epoch(draft.group.epoch(), hash);
    }
    draft.has_checked_topics = draft.records.len() == written;
    if is_assignment_due(&draft.group, &draft.id, view, hints.has_orphans) {
        draft.assign(view, hints);
    }
}

/// Whether the group epoch has no target assignment yet, and the minimum time between assignments has passed.
pub(super) fn is_assignment_due(
    group: &ConsumerGroup,
    group_id: &str,
    view: DecisionInputs<'_>,
    has_orphans: bool,
) -> bool {
    group.epoch() != group.assignment_epoch() && next_assignment_in(group, group_id, view, has_orphans).is_zero()
}

/// Returns the time until the next target assignment may be computed. The wait batches changes that occur soon after an
/// assignment. The wait is shorter if a departed member's partitions are unassigned (`has_orphans`), or if one member
/// has all partitions, as in a new group after its first join.
fn next_assignment_in(group: &ConsumerGroup, group_id: &str, view: DecisionInputs<'_>, has_orphans: bool) -> Duration {
    let interval = view.config.consumer.assignment_interval(view.image, group_id);
    let interval = match has_orphans {
        true => interval.min(settling_interval(group.size())),
        false if group.has_one_owner() => interval / 2,
        false => interval,
    };
    interval.saturating_sub(since_assignment(group, view))
}

/// The time since the last target assignment was computed, or `Duration::MAX` if the clock was set back.
fn since_assignment(group: &ConsumerGroup, view: DecisionInputs<'_>) -> Duration {
    u64::try_from(view.now.wall.0.saturating_sub(group.assigned_at_ms())).map_or(Duration::MAX, Duration::from_millis)
}

/// Returns the group's preferred heartbeat interval, which is short during a rebalance and grows afterwards. If
/// frequent heartbeats would not help, as in a group without partitions, returns `Duration::MAX`. That value selects
/// the configured interval.
pub(super) fn wanted_interval(group: &ConsumerGroup, view: DecisionInputs<'_>) -> Duration {
    let members = group.size();
    let oldest_classic = group.totals().classic_epochs.keys().next();
    match group.is_settled() {
        true if group.has_partitions() => calming_interval(members, since_assignment(group, view)),
        true => Duration::MAX,
        // Frequent heartbeats would not speed up this rebalance. It waits for classic members, whose heartbeat interval
        // the coordinator does not control.
        false if oldest_classic.is_some_and(|epoch| *epoch < group.assignment_epoch()) => Duration::MAX,
        false => settling_interval(members),
    }
}

pub(super) fn assignment(held: &Held) -> Assignment {
    let topics = partitions_of(held)
        .into_iter()
        .map(|(topic_id, partitions)| TopicPartitions { topic_id, partitions: partitions.into_iter().collect() });
    Assignment { topic_partitions: topics.collect() }
}

/// Checks that the sender is a member with a valid epoch, or may join the group.
fn admit(draft: &mut Draft<'_>, view: DecisionInputs<'_>, beat: MemberHeartbeat<'_>) -> Result<(), Rejection> {
    let request = beat.request;
    let id = beat.member_id;
    let owned = request.topic_partitions.as_deref();
    let known = draft.group.member(id);
    if request.member_epoch == JOIN_GROUP_MEMBER_EPOCH && known.is_none() {
        return join(draft, view, id, request.instance_id.as_ref());
    }
    if let Some(instance) = &request.instance_id {
        let Some((holder, _)) = draft.group.static_member(instance) else {
            return Err(Rejection::new(ErrorCode::UnknownMemberId, format!("Instance id {instance} is unknown.")));
        };
        if holder != id {
            return Err(fenced(id, instance, holder));
        }
    }
    let Some(member) = known else {
        let message = format!("Member {id} is not a member of group {}.", draft.id);
        return Err(Rejection::new(ErrorCode::UnknownMemberId, message));
    };
    member.check_epoch(request.member_epoch, owned)?;
    if request.member_epoch == JOIN_GROUP_MEMBER_EPOCH && member.epoch() == LEAVE_GROUP_STATIC_MEMBER_EPOCH {
        // A static member that left temporarily rejoins with the same member id.
        let current = member.current.clone();
        reset_member_epoch(draft, id, current.as_deref());
    }
    Ok(())
}

pub(super) fn fenced(id: &str, instance: &str, holder: &str) -> Rejection {
    let message = format!("Static member {id} with instance id {instance} was fenced by member {holder}.");
    Rejection::new(ErrorCode::FencedInstanceId, message)
}

/// Admits a new member id. If a static member has the same instance id, the new member replaces it, provided that the
/// old member has left temporarily or uses the classic protocol.
fn join(draft: &mut Draft<'_>, view: DecisionInputs<'_>, id: &Str, instance: Option<&Str>) -> Result<(), Rejection> {
    let place = instance.and_then(|instance| draft.group.static_member(instance));
    let Some((holder, member)) = place else { return check_group_size(draft, view) };
    if !member.is_classic() && member.epoch() != LEAVE_GROUP_STATIC_MEMBER_EPOCH {
        let instance = instance.map_or("", |instance| instance.as_str());
        let message = format!(
            "Static member {id} with instance id {instance} cannot join the group because the instance id is owned by {holder} \
             member."
        );
        return Err(Rejection::new(ErrorCode::UnreleasedInstanceId, message));
    }
    let holder = holder.clone();
    replace(draft, &holder, id);
    Ok(())
}

pub(super) fn check_group_size(draft: &Draft<'_>, view: DecisionInputs<'_>) -> Result<(), Rejection> {
    let max = view.config.consumer.max_size;
    if draft.group.size() < max {
        return Ok(());
    }
    let message = format!("The consumer group has reached its maximum capacity of {max} members.");
    Err(Rejection::new(ErrorCode::GroupMaxSizeReached, message))
}

/// Moves a static member's subscription and assignment to its new member id.
pub(super) fn replace(draft: &mut Draft<'_>, old_id: &Str, new_id: &Str) {
    let Some(old) = draft.group.member(old_id).cloned() else { return };
    draft.remove_records(old_id);
    draft.write(Change::Subscription(new_id.clone(), old.subscription));
    draft.write(Change::Target(new_id.clone(), old.target));
    reset_member_epoch(draft, new_id, old.current.as_deref());
}

/// Resets a rejoining static member's epoch to 0. The member keeps its partitions.
fn reset_member_epoch(draft: &mut Draft<'_>, id: &Str, current: Option<&Current>) {
    let current = current.cloned().unwrap_or_default();
    draft.set_current(id, Current { epoch: 0, previous_epoch: 0, ..current });
}

/// Stores the member metadata from the request; omitted fields keep their values. Returns whether the subscription has
/// changed.
fn update(draft: &mut Draft<'_>, beat: MemberHeartbeat<'_>) -> bool {
    let request = beat.request;
    let before = draft.group.member(beat.member_id).and_then(|member| member.subscription.clone());
    if before.as_deref().is_some_and(|before| is_member_unchanged(before, beat)) {
        return false;
    }
    let mut after = before.as_deref().cloned().unwrap_or_else(empty_member_metadata);
    let given = |text: &Option<Str>| text.as_ref().map(Str::detached);
    after.instance_id = given(&request.instance_id).or(after.instance_id);
    after.rack_id = given(&request.rack_id).or(after.rack_id);
    after.server_assignor = given(&request.server_assignor).or(after.server_assignor);
    if request.rebalance_timeout_ms != -1 {
        after.rebalance_timeout_ms = request.rebalance_timeout_ms;
    }
    if let Some(names) = &request.subscribed_topic_names {
        after.subscribed_topic_names = names.iter().map(Str::detached).collect();
        after.subscribed_topic_names.sort();
        after.subscribed_topic_names.dedup();
    }
    if let Some(pattern) = &request.subscribed_topic_regex {
        after.subscribed_topic_regex = Some(pattern.detached()).filter(|pattern| !pattern.is_empty());
    }
    after.client_id = beat.client_id.detached();
    after.client_host = beat.client_host.detached();
    after.classic_member_metadata = None;
    note(draft, beat.member_id, before.as_deref(), after)
}

/// The initial metadata of a new member, with all optional fields unset.
pub(super) fn empty_member_metadata() -> ConsumerGroupMemberMetadataValue {
    ConsumerGroupMemberMetadataValue {
        instance_id: None,
        rack_id: None,
        subscribed_topic_regex: None,
        server_assignor: None,
        ..ConsumerGroupMemberMetadataValue::default()
    }
}

/// Whether the heartbeat leaves the member's metadata unchanged. Detecting this common case avoids copying large
/// subscriptions.
fn is_member_unchanged(before: &ConsumerGroupMemberMetadataValue, beat: MemberHeartbeat<'_>) -> bool {
    let request = beat.request;
    let texts = [&request.instance_id, &request.rack_id, &request.server_assignor, &request.subscribed_topic_regex];
    texts.iter().all(|text| text.is_none())
        && request.subscribed_topic_names.is_none()
        && request.rebalance_timeout_ms == -1
        && before.classic_member_metadata.is_none()
        && (&before.client_id, &before.client_host) == (beat.client_id, beat.client_host)
}

/// Writes a member's metadata record if `after` differs from `before`. Returns whether the member is new, or its
/// subscription or rack has changed.
pub(super) fn note(
    draft: &mut Draft<'_>,
    id: &Str,
    before: Option<&ConsumerGroupMemberMetadataValue>,
    after: ConsumerGroupMemberMetadataValue,
) -> bool {
    let names = &after.subscribed_topic_names;
    let pattern = &after.subscribed_topic_regex;
    let rack = |member: &ConsumerGroupMemberMetadataValue| member.rack_id.clone().unwrap_or_default();
    let has_changed = match before {
        Some(before) => {
            before.subscribed_topic_names != *names
                || before.subscribed_topic_regex != *pattern
                || rack(before) != rack(&after)
        }
        None => true,
    };
    if before != Some(&after) {
        draft.write(Change::Subscription(id.clone(), Some(Arc::new(after))));
        if let Some(pattern) = before.and_then(|before| before.subscribed_topic_regex.clone()) {
            draft.forget_if_unused(pattern);
        }
    }
    has_changed
}
