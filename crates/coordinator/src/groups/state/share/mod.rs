mod change;

use std::collections::BTreeSet;
use std::ops::Deref;
use std::sync::Arc;

use raftsman_protocol::Str;
use raftsman_protocol::messages::share_group_records::{
    ShareGroupMemberMetadataValue, ShareGroupMetadataValue, ShareGroupStatePartitionMetadataValue,
};
use raftsman_types::Uuid;

pub use self::change::{ShareChange, ShareChangeKey};
use super::members::{EpochRecord, Membership, StoredMember};
use super::tally::{Delta, Tally};
use crate::groups::consumer_protocol::Partitions;

/// The stored state of a share group: the latest value of each of the group's record keys.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ShareGroup {
    membership: Membership<ShareGroupMetadataValue, ShareMember>,
    /// The topics for which share partition state (start offsets and delivery counts) may exist for this group.
    pub(crate) topics: Option<Arc<ShareGroupStatePartitionMetadataValue>>,
}

/// The stored state of a member.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ShareMember {
    /// The member's subscription and client metadata. The member exists only if this field is set.
    pub(crate) subscription: Option<Arc<ShareGroupMemberMetadataValue>>,
    /// The member's part of the target assignment.
    pub(crate) target: Option<Arc<Partitions>>,
    /// The assignment that the member was last sent.
    pub(crate) current: Option<Arc<Assigned>>,
}

/// The assignment that was last sent to a member.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Assigned {
    pub epoch: i32,
    /// The previous epoch, which the member uses until it receives the response with the new epoch.
    pub previous_epoch: i32,
    pub partitions: Partitions,
}

impl EpochRecord for ShareGroupMetadataValue {
    fn epoch(&self) -> i32 {
        self.epoch
    }

    fn metadata_hash(&self) -> i64 {
        self.metadata_hash
    }
}

impl Deref for ShareGroup {
    type Target = Membership<ShareGroupMetadataValue, ShareMember>;

    fn deref(&self) -> &Self::Target {
        &self.membership
    }
}

impl ShareGroup {
    /// Applies a record. Cannot fail: a tombstone for an unknown key changes nothing.
    pub(crate) fn replay(&mut self, change: &ShareChange) {
        match change {
            ShareChange::Epoch(value) => self.membership.epoch = value.clone(),
            ShareChange::AssignmentEpoch(value) => {
                self.membership.assignment =
                    value.as_ref().map(|value| (value.assignment_epoch, value.assignment_timestamp))
            }
            ShareChange::Subscription(id, value) => {
                self.membership.change(id, |member| member.subscription = value.clone())
            }
            ShareChange::Target(id, value) => self.membership.change(id, |member| member.target = value.clone()),
            ShareChange::Current(id, value) => self.membership.change(id, |member| member.current = value.clone()),
            ShareChange::Topics(value) => self.topics = value.clone(),
        }
    }

    /// Kafka's name of the group's state.
    pub fn state_name(&self) -> &'static str {
        if self.is_empty() { "Empty" } else { "Stable" }
    }

    /// The topics that any member subscribes to.
    pub fn subscribed_topics(&self) -> BTreeSet<Str> {
        self.membership.totals().keys().cloned().collect()
    }

    /// Whether any member subscribes to a topic in `names`.
    pub(crate) fn reads_any(&self, names: &[Arc<str>]) -> bool {
        names.iter().any(|name| self.membership.totals().count::<str>(name) > 0)
    }

    /// Returns the (id, name, partitions) of each topic for which partition leaders may have stored state for the
    /// group.
    pub fn stored_topics(&self) -> impl Iterator<Item = (Uuid, &Str, &[i32])> {
        let topics = self.topics.iter().flat_map(|value| &value.initialized_topics);
        topics.map(|topic| (topic.topic_id, &topic.topic_name, topic.partitions.as_slice()))
    }

    /// Returns tombstones for all records of the share group.
    pub(crate) fn tombstones(&self) -> Vec<ShareChange> {
        let mut changes: Vec<ShareChange> = self.membership.stored().flat_map(ShareChange::removal_of).collect();
        changes.extend([ShareChange::Topics(None), ShareChange::AssignmentEpoch(None), ShareChange::Epoch(None)]);
        changes
    }
}

impl StoredMember for ShareMember {
    /// The number of subscribers of each topic.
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
