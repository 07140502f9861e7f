mod change;
mod totals;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::Arc;

use imbl::OrdMap;
use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_records::{
    ConsumerGroupMemberMetadataValue, ConsumerGroupMetadataValue, ConsumerGroupRegularExpressionValue,
};
use raftsman_types::Uuid;

pub use self::change::{Change, ChangeKey};
use super::members::{EpochRecord, Membership};
use crate::ClientPattern;
use crate::groups::consumer_protocol::Partitions;

/// The epoch with which a member joins.
pub(crate) const JOIN_GROUP_MEMBER_EPOCH: i32 = 0;
/// The epoch with which a static member leaves temporarily.
pub(crate) const LEAVE_GROUP_STATIC_MEMBER_EPOCH: i32 = -2;

/// Partitions by topic id, each with the epoch in which the member got it.
pub type Held = BTreeMap<Uuid, BTreeMap<i32, i32>>;

/// The stored state of a consumer group. The latest record of each key is kept in its own field or map entry, so the
/// state does not depend on the order in which different keys are replayed after compaction.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ConsumerGroup {
    membership: Membership<ConsumerGroupMetadataValue, Member>,
    /// The topics that match each regular expression.
    pub(crate) patterns: OrdMap<Str, Arc<ConsumerGroupRegularExpressionValue>>,
    /// Whether the group has a legacy [`Change::PartitionMetadata`] record from Kafka 4.0. The record is deleted when
    /// the group epoch is next written.
    pub(crate) has_partition_metadata: bool,
}

/// The stored state of a member.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Member {
    /// The member's subscription and client metadata. The member exists only if this field is set.
    pub(crate) subscription: Option<Arc<ConsumerGroupMemberMetadataValue>>,
    /// The member's part of the target assignment.
    pub(crate) target: Option<Arc<Partitions>>,
    /// The member's current assignment.
    pub(crate) current: Option<Arc<Current>>,
}

/// A member's current assignment and reconciliation state.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Current {
    pub epoch: i32,
    /// The previous epoch, which the member uses until it receives the response with the new epoch.
    pub previous_epoch: i32,
    pub state: MemberState,
    pub assigned: Held,
    /// Partitions that the member must revoke before it gets others.
    pub revoking: Held,
}

/// A member's reconciliation state, as in Kafka's `MemberState`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum MemberState {
    /// The member owns exactly its part of the target assignment for its member epoch.
    #[default]
    Stable,
    /// The member must revoke partitions.
    Unrevoked,
    /// The member waits for partitions that other members must revoke.
    Unreleased,
    /// An unrecognized state, written by a later release.
    Unknown,
}

impl EpochRecord for ConsumerGroupMetadataValue {
    fn epoch(&self) -> i32 {
        self.epoch
    }

    fn metadata_hash(&self) -> i64 {
        self.metadata_hash
    }
}

impl Deref for ConsumerGroup {
    type Target = Membership<ConsumerGroupMetadataValue, Member>;

    fn deref(&self) -> &Self::Target {
        &self.membership
    }
}

impl ConsumerGroup {
    /// Applies a record. Cannot fail: a tombstone for an unknown key changes nothing.
    pub(crate) fn replay(&mut self, change: &Change) {
        match change {
            Change::Epoch(value) => self.membership.epoch = value.clone(),
            Change::PartitionMetadata { is_there } => self.has_partition_metadata = *is_there,
            Change::AssignmentEpoch(value) => {
                self.membership.assignment =
                    value.as_ref().map(|value| (value.assignment_epoch, value.assignment_timestamp))
            }
            Change::Subscription(id, value) => self.membership.change(id, |member| member.subscription = value.clone()),
            Change::Target(id, value) => self.membership.change(id, |member| member.target = value.clone()),
            Change::Current(id, value) => self.membership.change(id, |member| member.current = value.clone()),
            Change::Pattern(pattern, Some(value)) => {
                self.patterns.insert(pattern.clone(), value.clone());
            }
            Change::Pattern(pattern, None) => {
                self.patterns.remove(pattern);
            }
        }
    }

    /// Kafka's name of the group's state.
    pub fn state_name(&self) -> &'static str {
        if self.is_empty() {
            "Empty"
        } else if self.epoch() > self.assignment_epoch() {
            "Assigning"
        } else if self.totals().settled.count(&self.assignment_epoch()) == self.size() {
            "Stable"
        } else {
            "Reconciling"
        }
    }

    /// Whether every member is reconciled to the group epoch, except static members that have left temporarily.
    pub(crate) fn is_settled(&self) -> bool {
        let epoch = self.assignment_epoch();
        let settled = &self.totals().settled;
        self.epoch() == epoch && settled.count(&epoch) + settled.count(&LEAVE_GROUP_STATIC_MEMBER_EPOCH) == self.size()
    }

    /// Whether exactly one member has partitions in the target assignment.
    pub(crate) fn has_one_owner(&self) -> bool {
        self.totals().owners == 1
    }

    /// Whether any member has partitions in its current or target assignment.
    pub(crate) fn has_partitions(&self) -> bool {
        self.totals().owners > 0 || !self.totals().held.is_empty()
    }

    /// The partitions in a member's target assignment that other members still own or are revoking.
    pub(crate) fn taken_from<'a>(&'a self, member: &'a Member) -> impl Iterator<Item = (Uuid, i32)> {
        let target = member.target.iter().flat_map(|target| target.iter());
        let wanted = target.flat_map(|(topic, indexes)| indexes.iter().map(move |index| (*topic, *index)));
        wanted.filter(move |place| !member.holds(&place.0, place.1) && self.totals().held.count(place) > 0)
    }

    /// The topics that a member subscribes to, by name or pattern. They need not exist.
    pub(crate) fn topics_of<'a>(&'a self, member: &'a Member) -> impl Iterator<Item = &'a Str> {
        let subscription = member.subscription.as_deref();
        let pattern = subscription.and_then(|subscription| subscription.subscribed_topic_regex.as_ref());
        let matching = pattern.and_then(|pattern| self.patterns.get(pattern));
        let names = subscription.into_iter().flat_map(|subscription| &subscription.subscribed_topic_names);
        names.chain(matching.into_iter().flat_map(|resolved| &resolved.topics))
    }

    /// The topics that any member subscribes to.
    pub fn subscribed_topics(&self) -> BTreeSet<Str> {
        let resolved = self.totals().patterns.keys().filter_map(|pattern| self.patterns.get(pattern));
        self.totals().names.keys().chain(resolved.flat_map(|resolved| &resolved.topics)).cloned().collect()
    }

    /// Whether any member's topic names or regular expression match one of these topic names.
    pub(crate) fn reads_any(&self, names: &[Arc<str>]) -> bool {
        let mut patterns = self.totals().patterns.keys().filter_map(|pattern| ClientPattern::of_topics(pattern).ok());
        names.iter().any(|name| self.totals().names.count::<str>(name) > 0)
            || patterns.any(|pattern| names.iter().any(|name| pattern.matches(name)))
    }
}

impl Member {
    pub fn epoch(&self) -> i32 {
        self.current.as_ref().map_or(0, |current| current.epoch)
    }

    pub(crate) fn instance_id(&self) -> Option<&Str> {
        self.subscription.as_ref()?.instance_id.as_ref()
    }

    /// The member's `client.rack`, or an empty string if it has none.
    pub(crate) fn rack(&self) -> &str {
        self.subscription.as_ref().and_then(|subscription| subscription.rack_id.as_deref()).unwrap_or_default()
    }

    pub(crate) fn pattern(&self) -> Option<&Str> {
        self.subscription.as_ref()?.subscribed_topic_regex.as_ref()
    }

    /// Whether the member uses the classic protocol within a consumer group.
    pub fn is_classic(&self) -> bool {
        self.subscription.as_ref().is_some_and(|subscription| subscription.classic_member_metadata.is_some())
    }

    /// The partitions that the member owns or is still revoking.
    pub fn held(&self) -> impl Iterator<Item = (Uuid, i32)> {
        self.current.iter().flat_map(|current| current.held())
    }

    pub(crate) fn holds(&self, topic: &Uuid, partition: i32) -> bool {
        self.current.as_ref().is_some_and(|current| current.held_since(topic, partition).is_some())
    }

    pub(crate) fn is_reconciled_to(&self, epoch: i32) -> bool {
        self.current.as_ref().is_some_and(|current| current.state == MemberState::Stable && current.epoch == epoch)
    }

    pub(crate) fn is_revoking(&self) -> bool {
        self.current.as_ref().is_some_and(|current| current.state == MemberState::Unrevoked)
    }
}

impl Current {
    /// The partitions that are assigned or pending revocation.
    pub fn held(&self) -> impl Iterator<Item = (Uuid, i32)> {
        let topics = self.assigned.iter().chain(&self.revoking);
        topics.flat_map(|(topic, partitions)| partitions.keys().map(move |index| (*topic, *index)))
    }

    /// The epoch in which the partition was assigned to the member. `None` if the member does not hold the partition.
    pub(crate) fn held_since(&self, topic: &Uuid, partition: i32) -> Option<i32> {
        let since = |held: &Held| held.get(topic)?.get(&partition).copied();
        since(&self.assigned).or_else(|| since(&self.revoking))
    }
}

/// The partitions without their epochs.
pub(crate) fn partitions_of(held: &Held) -> Partitions {
    held.iter().map(|(topic, partitions)| (*topic, partitions.keys().copied().collect())).collect()
}
