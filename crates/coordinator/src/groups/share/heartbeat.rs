use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::share_group_heartbeat::ShareGroupHeartbeatRequest;
use raftsman_protocol::messages::share_group_records::{
    ShareGroupMemberMetadataValue, ShareGroupMetadataValue, ShareGroupTargetAssignmentMetadataValue,
};
use raftsman_types::{ErrorCode, TopicId, Uuid, WallTime};

use super::assign::{Reader, assign_with_queues};
use crate::groups::Record;
use crate::groups::consumer::{Rejection, hash_topics};
use crate::groups::consumer_protocol::Partitions;
use crate::groups::state::share::{Assigned, ShareChange, ShareGroup, ShareMember};
use crate::runtime::Origin;

/// The epoch with which a member joins.
pub(super) const JOIN_GROUP_MEMBER_EPOCH: i32 = 0;
/// The epoch with which a member leaves.
pub(super) const LEAVE_GROUP_MEMBER_EPOCH: i32 = -1;

/// A working copy of a share group while one event is handled. `records` holds its changes, for the caller to write.
#[derive(Debug)]
pub(super) struct Draft<'a> {
    pub id: Str,
    pub group: Cow<'a, ShareGroup>,
    pub records: Vec<Record>,
    pub image: &'a MetadataImage,
    pub now: WallTime,
}

/// Validates the request fields that do not depend on the group's state.
pub(super) fn check(request: &ShareGroupHeartbeatRequest) -> Result<(), Rejection> {
    let is_blank = |text: &str| text.trim().is_empty();
    let message = if is_blank(&request.member_id) {
        "MemberId can't be empty."
    } else if is_blank(&request.group_id) {
        "GroupId can't be empty."
    } else if request.rack_id.as_ref().is_some_and(|rack| is_blank(rack)) {
        "RackId can't be empty."
    } else if request.member_epoch == JOIN_GROUP_MEMBER_EPOCH
        && request.subscribed_topic_names.as_ref().is_none_or(Vec::is_empty)
    {
        "SubscribedTopicNames must be set in first request."
    } else if request.member_epoch < LEAVE_GROUP_MEMBER_EPOCH {
        "MemberEpoch is invalid."
    } else {
        return Ok(());
    };
    Err(Rejection::new(ErrorCode::InvalidRequest, message))
}

impl Draft<'_> {
    pub fn write(&mut self, change: ShareChange) {
        self.group.to_mut().replay(&change);
        self.records.push(Record::Share { group: self.id.clone(), change });
    }

    /// Applies the heartbeat of a joining or existing member. Returns the assignment if the member may not have it yet.
    /// `interval` is the minimum time between two assignments, and `topics_differ` says whether the group's topics have
    /// changed.
    pub fn apply_heartbeat(
        &mut self,
        request: &ShareGroupHeartbeatRequest,
        origin: &Origin,
        max_size: usize,
        interval: Duration,
        topics_differ: bool,
    ) -> Result<Option<Partitions>, Rejection> {
        let id = &request.member_id;
        match self.group.member(id) {
            Some(member) => member.check_epoch(request.member_epoch)?,
            None if request.member_epoch != JOIN_GROUP_MEMBER_EPOCH => return Err(unknown(id, &self.id)),
            None if self.group.size() >= max_size => {
                let message = format!("The share group has reached its maximum capacity of {max_size} members.");
                return Err(Rejection::new(ErrorCode::GroupMaxSizeReached, message));
            }
            None => {}
        }
        let has_subscribed = self.subscribe(request, origin);
        if has_subscribed {
            self.note_subscribed_topics(request.subscribed_topic_names.as_deref().unwrap_or_default());
        }
        self.follow(has_subscribed || topics_differ, interval);
        let member = self.group.member(id).cloned().unwrap_or_default();
        let epoch = self.group.assignment_epoch();
        let before = member.current.clone().unwrap_or_default();
        // A member may have missed the last response if it joins, resends its subscription, or sends an earlier epoch.
        let is_full_request =
            request.member_epoch == JOIN_GROUP_MEMBER_EPOCH || request.subscribed_topic_names.is_some();
        let may_have_missed = is_full_request || request.member_epoch != before.epoch;
        if !may_have_missed && before.epoch == epoch && !self.is_behind() {
            // The member already has the assignment of the current assignment epoch, and no new epoch is waiting to be
            // assigned, so there is nothing to send.
            return Ok(None);
        }
        let partitions = self.partitions_of(&member);
        let is_new = before.partitions != partitions || may_have_missed;
        if before.epoch != epoch || before.partitions != partitions {
            let previous_epoch = if before.epoch == epoch { before.previous_epoch } else { before.epoch };
            let next = Assigned { epoch, previous_epoch, partitions: partitions.clone() };
            self.write(ShareChange::Current(id.detached(), Some(Arc::new(next))));
        }
        Ok(is_new.then_some(partitions))
    }

    /// Returns the partitions that a member may read now: its target assignment. While a new assignment is pending,
    /// deleted and unsubscribed topics are left out.
    fn partitions_of(&self, member: &ShareMember) -> Partitions {
        let mut partitions = member.target.as_deref().cloned().unwrap_or_default();
        if self.is_behind() {
            let reads = |name: &str| member.topics().binary_search_by(|topic| topic.as_str().cmp(name)).is_ok();
            partitions.retain(|id, _| self.image.topic(TopicId(*id)).is_some_and(|topic| reads(&topic.name)));
        }
        partitions
    }

    /// Removes a member. Its partitions go to the remaining members with the next target assignment.
    pub fn remove(&mut self, member_id: &Str, interval: Duration) -> Result<(), Rejection> {
        if self.group.member(member_id).is_none() {
            return Err(unknown(member_id, &self.id));
        }
        ShareChange::removal_of(&member_id.detached()).into_iter().for_each(|change| self.write(change));
        self.follow(true, interval);
        Ok(())
    }

    /// Stores a member's metadata. Returns whether its subscribed topics have changed.
    fn subscribe(&mut self, request: &ShareGroupHeartbeatRequest, origin: &Origin) -> bool {
        let before = self.group.member(&request.member_id).and_then(|member| member.subscription.clone());
        let mut after = before.as_deref().cloned().unwrap_or_else(|| ShareGroupMemberMetadataValue {
            rack_id: None,
            ..ShareGroupMemberMetadataValue::default()
        });
        if let Some(rack) = &request.rack_id {
            after.rack_id = Some(rack.detached());
        }
        if let Some(names) = &request.subscribed_topic_names {
            after.subscribed_topic_names = names.iter().map(Str::detached).collect();
            after.subscribed_topic_names.sort();
            after.subscribed_topic_names.dedup();
        }
        after.client_id = origin.client_id.detached();
        after.client_host = origin.client_host.detached();
        let has_changed =
            before.as_ref().is_none_or(|before| before.subscribed_topic_names != after.subscribed_topic_names);
        if before.as_deref() != Some(&after) {
            self.write(ShareChange::Subscription(request.member_id.detached(), Some(Arc::new(after))));
        }
        has_changed
    }

    /// Hashes the metadata that the assignment depends on.
    fn hash(&self) -> i64 {
        let all = hash_topics(self.image, &self.group.subscribed_topics());
        let queues = self.queue_topics();
        if queues.is_empty() { all } else { all.wrapping_add(hash_topics(self.image, &queues) | 1) }
    }

    fn queue_topics(&self) -> BTreeSet<Str> {
        let mut names = self.group.subscribed_topics();
        names.retain(|name| self.image.topic_by_name(name).is_some_and(|topic| self.image.is_queue(&self.id, topic)));
        names
    }

    /// Writes a record for newly created partitions of the subscribed topics. Returns whether the topics have changed
    /// in a way that requires a new group epoch.
    pub fn check_topics(&mut self) -> bool {
        self.note_created_partitions();
        !self.records.is_empty() || !self.is_behind() && self.hash() != self.group.metadata_hash()
    }

    /// Bumps the group epoch if `has_changed` is set. Computes a new target assignment if one is needed and `interval`
    /// has passed since the last one. Only then is the metadata hash of the subscribed topics recomputed, so that the
    /// cost of a join does not grow with the number of those topics.
    fn follow(&mut self, has_changed: bool, interval: Duration) {
        let is_due = (has_changed || self.is_behind()) && self.since_assignment() >= interval;
        let hash = if is_due { self.hash() } else { self.group.metadata_hash() };
        if has_changed || hash != self.group.metadata_hash() {
            // If only the topics' hash has changed, the group epoch needs no bump: the current epoch is still waiting
            // for its target assignment, which is computed below.
            self.write_epoch(self.group.epoch() + i32::from(has_changed), hash);
        }
        self.assign_if_due(interval);
    }

    /// Bumps the group epoch, so that a new target assignment will be computed.
    pub fn start_epoch(&mut self) {
        self.write_epoch(self.group.epoch() + 1, self.hash());
    }

    fn write_epoch(&mut self, epoch: i32, metadata_hash: i64) {
        if !self.group.exists() && self.image.origin.is_some() {
            // Write a classic group tombstone first, so that Kafka can still load this log after a rollback. When Kafka
            // replays a committed offset of an unknown group, it creates a classic group. Without the tombstone, that
            // group would conflict with the share group of the same id.
            self.records.insert(0, Record::Group { group: self.id.clone(), value: None });
        }
        self.write(ShareChange::Epoch(Some(ShareGroupMetadataValue { epoch, metadata_hash })));
    }

    /// Whether the group epoch has no target assignment yet.
    pub fn is_behind(&self) -> bool {
        self.group.epoch() > self.group.assignment_epoch()
    }

    /// Returns the time until the next target assignment is due, or `None` if the group epoch already has its
    /// assignment.
    pub fn assignment_in(&self, interval: Duration) -> Option<Duration> {
        self.is_behind().then(|| interval.saturating_sub(self.since_assignment()))
    }

    /// The time since the last assignment, or `Duration::MAX` if the clock was set back.
    pub fn since_assignment(&self) -> Duration {
        let assigned_at = self.group.assigned_at_ms();
        u64::try_from(self.now.0.saturating_sub(assigned_at)).map_or(Duration::MAX, Duration::from_millis)
    }

    /// Computes the group epoch's target assignment if `interval` has passed since the last assignment. The wait lets
    /// one assignment cover many joins, which matters because each assignment can write a record for every member.
    fn assign_if_due(&mut self, interval: Duration) {
        if self.assignment_in(interval) != Some(Duration::ZERO) {
            return;
        }
        let changes = self.targets();
        changes.into_iter().for_each(|change| self.write(change));
        self.write(ShareChange::AssignmentEpoch(Some(ShareGroupTargetAssignmentMetadataValue {
            assignment_epoch: self.group.epoch(),
            assignment_timestamp: self.now.0,
        })));
    }

    /// Runs the assignor, and returns a record for each member whose target has changed.
    fn targets(&self) -> Vec<ShareChange> {
        let id_of = |name: &Str| self.image.topic_by_name(name).map(|topic| topic.id.0);
        let topics = |member: &ShareMember| -> BTreeSet<Uuid> { member.topics().iter().filter_map(id_of).collect() };
        let members: Vec<(&Str, &ShareMember, BTreeSet<Uuid>)> =
            self.group.members().map(|(id, member)| (id, member, topics(member))).collect();
        let readers: Vec<Reader<'_>> =
            members.iter().map(|(_, member, topics)| Reader { topics, target: member.target.as_deref() }).collect();
        let subscribed = self.group.subscribed_topics();
        let existing = subscribed.iter().filter_map(|name| self.image.topic_by_name(name));
        let mut counts: BTreeMap<Uuid, i32> =
            existing.map(|topic| (topic.id.0, i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX))).collect();
        self.group.withhold_initializing(&mut counts);
        let targets = assign_with_queues(&readers, counts, self.queue_topics().iter().filter_map(id_of));
        let changed = members.iter().zip(targets).filter(|((_, member, _), target)| match &member.target {
            Some(known) => **known != *target,
            None => true,
        });
        changed.map(|((id, ..), target)| ShareChange::Target((*id).clone(), Some(Arc::new(target)))).collect()
    }
}

impl ShareMember {
    /// Validates a heartbeat's member epoch. The previous epoch is accepted, because the member may have missed the
    /// response with the new epoch.
    fn check_epoch(&self, epoch: i32) -> Result<(), Rejection> {
        let known = self.epoch();
        let previous = self.current.as_ref().map_or(0, |current| current.previous_epoch);
        if epoch == JOIN_GROUP_MEMBER_EPOCH || epoch == known || epoch < known && epoch == previous {
            return Ok(());
        }
        let relation = if epoch > known { "greater" } else { "smaller" };
        let message = format!(
            "The share group member has a {relation} member epoch ({epoch}) than the one known by the group coordinator \
             ({known}). The member must abandon all its partitions and rejoin."
        );
        Err(Rejection::new(ErrorCode::FencedMemberEpoch, message))
    }
}

fn unknown(member_id: &str, group_id: &str) -> Rejection {
    Rejection::new(ErrorCode::UnknownMemberId, format!("Member {member_id} is not a member of group {group_id}."))
}
