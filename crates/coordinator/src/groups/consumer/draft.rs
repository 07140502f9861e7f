use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_heartbeat::TopicPartitions;
use raftsman_protocol::messages::consumer_group_records::{
    ConsumerGroupMetadataValue, ConsumerGroupRegularExpressionValue, ConsumerGroupTargetAssignmentMetadataValue,
};
use raftsman_types::{ErrorCode, Uuid, WallTime};

use super::assignor::{Candidate, ReplicaRacks};
use super::hints::AssignmentHints;
use super::reconcile::Goal;
use super::{reconcile, topics};
use crate::ClientPattern;
use crate::groups::consumer_protocol::Partitions;
use crate::groups::state::consumer::{Change, ConsumerGroup, Current, Member};
use crate::groups::{Assignor, CoordinatorConfig, Record, Subscriber};
use crate::runtime::Now;

/// The inputs for handling a group's request or timer: the current time, the configuration and the cluster metadata.
#[derive(Debug, Clone, Copy)]
pub(in crate::groups) struct DecisionInputs<'a> {
    pub now: Now,
    pub config: &'a CoordinatorConfig,
    pub image: &'a MetadataImage,
}

/// The error code and error message for the response to a rejected request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::groups) struct Rejection {
    pub code: ErrorCode,
    pub message: String,
}

impl Rejection {
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Rejection {
        Rejection { code, message: message.into() }
    }
}

/// A working copy of a consumer group. Each change updates the copy and is collected as a record, to be written later.
#[derive(Debug)]
pub(in crate::groups) struct Draft<'a> {
    pub id: Str,
    pub group: Cow<'a, ConsumerGroup>,
    pub records: Vec<Record>,
    /// Whether the members that [`Draft::remove`] removed owned any partitions, which now have no owner.
    pub has_orphans: bool,
    /// Whether the group's topics were checked against the metadata and found unchanged.
    pub has_checked_topics: bool,
}

impl<'a> Draft<'a> {
    /// Starts a draft of a group, which may not exist yet.
    pub fn of(id: &Str, group: Option<&'a ConsumerGroup>) -> Draft<'a> {
        let group = group.map_or_else(|| Cow::Owned(ConsumerGroup::default()), Cow::Borrowed);
        Draft { id: id.detached(), group, records: Vec::new(), has_orphans: false, has_checked_topics: false }
    }

    pub fn write(&mut self, change: Change) {
        self.group.to_mut().replay(&change);
        self.records.push(Record::Consumer { group: self.id.clone(), change });
    }

    /// Removes members. Their partitions go to the remaining members with the next target assignment.
    pub fn remove(&mut self, members: &[Str]) {
        let mut leaving = members.iter().filter_map(|id| self.group.member(id));
        self.has_orphans = leaving.any(|member| member.held().next().is_some());
        let patterns: Vec<Str> = members.iter().filter_map(|id| self.group.member(id)?.pattern().cloned()).collect();
        members.iter().for_each(|id| self.remove_records(id));
        patterns.into_iter().for_each(|pattern| self.forget_if_unused(pattern));
        self.bump_epoch(self.group.metadata_hash());
    }

    pub fn remove_records(&mut self, member_id: &Str) {
        self.write(Change::Current(member_id.clone(), None));
        self.write(Change::Target(member_id.clone(), None));
        self.write(Change::Subscription(member_id.clone(), None));
    }

    /// Increments the group epoch, so that a new target assignment will be computed.
    pub fn bump_epoch(&mut self, metadata_hash: i64) {
        self.write_epoch(self.group.epoch() + 1, metadata_hash);
    }

    pub fn write_epoch(&mut self, epoch: i32, metadata_hash: i64) {
        if self.group.has_partition_metadata {
            self.write(Change::PartitionMetadata { is_there: false });
        }
        self.write(Change::Epoch(Some(ConsumerGroupMetadataValue { epoch, metadata_hash })));
    }

    pub fn hash(&self, view: DecisionInputs<'_>) -> i64 {
        let of_topics = topics::hash(view.image, &self.group.subscribed_topics());
        topics::hash_racks(of_topics, &self.replica_racks(view.image))
    }

    fn replica_racks<'i>(&self, image: &'i MetadataImage) -> ReplicaRacks<'i> {
        if self.group.totals().with_rack == 0 {
            return ReplicaRacks::new();
        }
        topics::replica_racks(image, &self.group.subscribed_topics())
    }

    /// Deletes the record that lists the topics matching `pattern`, if no member subscribes to `pattern` any more.
    pub fn forget_if_unused(&mut self, pattern: Str) {
        if self.group.totals().patterns.count::<Str>(&pattern) == 0 && self.group.patterns.contains_key(&pattern) {
            self.write(Change::Pattern(pattern, None));
        }
    }

    /// Resolves a regular expression to the matching topics that the caller is authorized to describe.
    pub fn match_pattern(&mut self, view: DecisionInputs<'_>, caller: &Subscriber, pattern: Str) {
        // Compiling should not fail: `pattern` was validated when it was accepted, and patterns that earlier releases
        // accepted are still valid.
        let Ok(compiled) = ClientPattern::of_topics(&pattern) else { return };
        let topics = topics::matching(view.image, caller, &compiled);
        if self.group.patterns.get(&pattern).is_none_or(|known| known.topics != topics) {
            let version = i64::try_from(view.image.version).unwrap_or(i64::MAX);
            let resolved = ConsumerGroupRegularExpressionValue { topics, version, timestamp: view.now.wall.0 };
            self.write(Change::Pattern(pattern, Some(Arc::new(resolved))));
        }
    }

    /// Computes the target assignment of the group's epoch.
    pub fn assign(&mut self, view: DecisionInputs<'_>, hints: AssignmentHints<'_>) {
        let assignor = preferred_assignor(&self.group, view.config);
        let counts = self.partition_counts(view.image);
        let reached_in = |member_id: &Str| hints.reached_in(&self.id, member_id, view.now.monotonic);
        let candidates = candidates(&self.group, view.image, reached_in);
        let targets = assignor.assign(&candidates, &counts, &self.replica_racks(view.image));
        let changes = candidates.iter().zip(targets).filter(|(member, target)| match member.target {
            Some(known) => known != target,
            None => true,
        });
        let changes: Vec<Change> =
            changes.map(|(member, target)| Change::Target(member.id.clone(), Some(Arc::new(target)))).collect();
        changes.into_iter().for_each(|change| self.write(change));
        self.finish_assignment(view.now.wall);
    }

    /// Writes the assignment epoch, which marks the target assignment as complete for the group epoch.
    pub fn finish_assignment(&mut self, now: WallTime) {
        self.write(Change::AssignmentEpoch(Some(ConsumerGroupTargetAssignmentMetadataValue {
            assignment_epoch: self.group.epoch(),
            assignment_timestamp: now.0,
        })));
    }

    fn partition_counts(&self, image: &MetadataImage) -> BTreeMap<Uuid, i32> {
        let topics = self.group.subscribed_topics();
        let existing = topics.iter().filter_map(|name| image.topic_by_name(name));
        existing.map(|topic| (topic.id.0, i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX))).collect()
    }

    /// Moves a member's current assignment one step towards its target assignment.
    pub fn reconcile(&mut self, member_id: &Str, owned: Option<&[TopicPartitions]>) {
        let epoch = self.group.assignment_epoch();
        let Some(member) = self.group.member(member_id).filter(|member| !member.is_reconciled_to(epoch)) else {
            return;
        };
        let taken = self.group.taken_from(member).collect();
        let current = member.current.as_deref().cloned().unwrap_or_default();
        let none = Partitions::new();
        let target = member.target.as_deref().unwrap_or(&none);
        let next = reconcile::next(&current, Goal { target, epoch, taken: &taken, owned });
        if next != current {
            self.set_current(member_id, next);
        }
    }

    pub fn set_current(&mut self, member_id: &Str, current: Current) {
        self.write(Change::Current(member_id.clone(), Some(Arc::new(current))));
    }
}

/// The assignor that most members request, or else the first configured assignor.
pub(super) fn preferred_assignor(group: &ConsumerGroup, config: &CoordinatorConfig) -> Assignor {
    let mut votes: BTreeMap<&Str, usize> = BTreeMap::new();
    let subscriptions = group.members().filter_map(|(_, member)| member.subscription.as_ref());
    for assignor in subscriptions.filter_map(|subscription| subscription.server_assignor.as_ref()) {
        *votes.entry(assignor).or_default() += 1;
    }
    let preferred = votes.into_iter().max_by_key(|(_, votes)| *votes).and_then(|(name, _)| Assignor::from_name(name));
    preferred.or(config.consumer.assignors.first().copied()).unwrap_or(Assignor::Uniform)
}

type Topics = Rc<BTreeSet<Uuid>>;

/// Builds the assignor's view of each member. Members with the same subscription share one topic set.
fn candidates<'a>(
    group: &'a ConsumerGroup,
    image: &MetadataImage,
    reached_in: impl Fn(&Str) -> Option<Duration>,
) -> Vec<Candidate<'a>> {
    let mut known: HashMap<(&[Str], Option<&Str>), Topics> = HashMap::new();
    let mut topics = |member: &'a Member| {
        let subscription = member.subscription.as_deref();
        let names = subscription.map(|subscription| subscription.subscribed_topic_names.as_slice()).unwrap_or_default();
        let pattern = subscription.and_then(|subscription| subscription.subscribed_topic_regex.as_ref());
        let find = || {
            let existing = group.topics_of(member).filter_map(|name| image.topic_by_name(name));
            Rc::new(existing.map(|topic| topic.id.0).collect())
        };
        Rc::clone(known.entry((names, pattern)).or_insert_with(find))
    };
    let candidate = |(id, member): (&'a Str, &'a Member)| Candidate {
        id,
        instance_id: member.instance_id(),
        rack: member.rack(),
        topics: topics(member),
        target: member.target.as_deref(),
        reached_in: reached_in(id).unwrap_or(Duration::MAX),
    };
    group.members().map(candidate).collect()
}
