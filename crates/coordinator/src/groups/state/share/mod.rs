mod change;

use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_protocol::Str;
use raftsman_protocol::messages::share_group_records::{
    ShareGroupMemberMetadataValue, ShareGroupMetadataValue, ShareGroupStatePartitionMetadataValue,
    ShareGroupTargetAssignmentMetadataValue,
};
use raftsman_types::Uuid;

pub use self::change::{ShareChange, ShareChangeKey};
use super::members::{Members, StoredMember};
use super::tally::{Delta, Tally};
use crate::groups::consumer_protocol::Partitions;

/// What is stored of a share group. Each field is one record, or a map of them by their keys.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ShareGroup {
    /// The group's epoch, and a hash of the topics that its assignment was made for. Without it, there is no group.
    pub(crate) epoch: Option<ShareGroupMetadataValue>,
    /// The epoch of the target assignment, and when it was made.
    pub(crate) assignment: Option<ShareGroupTargetAssignmentMetadataValue>,
    members: Members<ShareMember>,
    /// The topics for which partition leaders may have stored state for the group.
    pub(crate) topics: Option<Arc<ShareGroupStatePartitionMetadataValue>>,
}

/// What is stored of a member.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ShareMember {
    /// The member's subscription and client. The member exists only if this is set.
    pub(crate) subscription: Option<Arc<ShareGroupMemberMetadataValue>>,
    /// Its part of the target assignment.
    pub(crate) target: Option<Arc<Partitions>>,
    /// The assignment that it was last sent.
    pub(crate) current: Option<Arc<Assigned>>,
}

/// The partitions that a member knows of.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Assigned {
    pub epoch: i32,
    /// The epoch before, which the member has until it gets the answer with the new one.
    pub previous_epoch: i32,
    pub partitions: Partitions,
}

impl ShareGroup {
    /// Applies a record. Cannot fail: a tombstone for what is not there changes nothing.
    pub(crate) fn replay(&mut self, change: &ShareChange) {
        match change {
            ShareChange::Epoch(value) => self.epoch = value.clone(),
            ShareChange::AssignmentEpoch(value) => self.assignment = value.clone(),
            ShareChange::Subscription(id, value) => {
                self.members.change(id, |member| member.subscription = value.clone())
            }
            ShareChange::Target(id, value) => self.members.change(id, |member| member.target = value.clone()),
            ShareChange::Current(id, value) => self.members.change(id, |member| member.current = value.clone()),
            ShareChange::Topics(value) => self.topics = value.clone(),
        }
    }

    /// Whether the records form a group, and are not just leftovers of a deleted one.
    pub fn exists(&self) -> bool {
        self.epoch.is_some()
    }

    /// As in Kafka, groups begin with 1, and their first members join in epoch 2.
    pub fn epoch(&self) -> i32 {
        self.epoch.as_ref().map_or(1, |value| value.epoch)
    }

    pub fn assignment_epoch(&self) -> i32 {
        self.assignment.as_ref().map_or(0, |value| value.assignment_epoch)
    }

    pub(crate) fn metadata_hash(&self) -> i64 {
        self.epoch.as_ref().map_or(0, |value| value.metadata_hash)
    }

    pub fn member(&self, id: &str) -> Option<&ShareMember> {
        self.members.get(id)
    }

    /// All members, ordered by id.
    pub fn members(&self) -> impl Iterator<Item = (&Str, &ShareMember)> {
        self.members.iter()
    }

    pub fn is_empty(&self) -> bool {
        self.size() == 0
    }

    pub(crate) fn size(&self) -> usize {
        self.members.count()
    }

    /// Kafka's name of the group's state.
    pub fn state_name(&self) -> &'static str {
        if self.is_empty() { "Empty" } else { "Stable" }
    }

    /// The topics that anyone subscribes to.
    pub fn subscribed_topics(&self) -> BTreeSet<Str> {
        self.members.totals().keys().cloned().collect()
    }

    /// Whether anyone subscribes to one of these topics.
    pub(crate) fn reads_any(&self, names: &[Arc<str>]) -> bool {
        names.iter().any(|name| self.members.totals().count::<str>(name) > 0)
    }

    /// The partitions for which leaders may have stored state for the group, by topic.
    pub fn stored_topics(&self) -> impl Iterator<Item = (Uuid, &Str, &[i32])> {
        let topics = self.topics.iter().flat_map(|value| &value.initialized_topics);
        topics.map(|topic| (topic.topic_id, &topic.topic_name, topic.partitions.as_slice()))
    }

    /// Tombstones for everything.
    pub(crate) fn tombstones(&self) -> Vec<ShareChange> {
        let mut changes: Vec<ShareChange> = self.members.stored().flat_map(ShareChange::removal_of).collect();
        changes.extend([ShareChange::Topics(None), ShareChange::AssignmentEpoch(None), ShareChange::Epoch(None)]);
        changes
    }
}

impl StoredMember for ShareMember {
    /// The subscribers of each topic.
    type Totals = Tally<Str>;

    fn exists(&self) -> bool {
        self.subscription.is_some()
    }

    fn recount(totals: &mut Tally<Str>, before: &ShareMember, after: &ShareMember) {
        for (subscription, delta) in Delta::between(before.subscription.as_ref(), after.subscription.as_ref()) {
            totals.change(subscription.subscribed_topic_names.iter().cloned(), delta);
        }
    }
}

impl ShareMember {
    pub fn epoch(&self) -> i32 {
        self.current.as_ref().map_or(0, |current| current.epoch)
    }

    pub(crate) fn topics(&self) -> &[Str] {
        self.subscription
            .as_deref()
            .map(|subscription| subscription.subscribed_topic_names.as_slice())
            .unwrap_or_default()
    }
}
