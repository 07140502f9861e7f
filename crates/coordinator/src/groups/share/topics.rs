//! Tracks the partitions for which a share group has state, and sets the start offsets of newly created partitions.
//!
//! `share.auto.offset.reset` applies only to partitions that exist when the group subscribes. A partition that is
//! created later has only records that are newer than the subscription, so the group reads it from its first offset
//! (KAFKA-20742). This covers partitions added to an existing topic, and topics that are created or recreated while a
//! member subscribes to their name. It also covers a recreated topic whose predecessor the group has read.
//!
//! A new partition is *initializing* until the share coordinator has stored its start offset. An initializing partition
//! is not assigned, because the partition leader would apply `share.auto.offset.reset` to it.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use raftsman_metadata::TopicImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::share_group_records::{ShareGroupStatePartitionMetadataValue, TopicPartitionsInfo};
use raftsman_types::{TopicId, Uuid};

use super::heartbeat::Draft;
use super::share_group;
use crate::groups::offsets::began_empty;
use crate::groups::state::share::{ShareChange, ShareGroup};
use crate::groups::{Call, EventContext, Groups, ShareTopicsChange, Subject};

/// The timeout after which a group retries the initialization of its partitions.
pub(super) const INITIALIZE_TIMEOUT: Duration = Duration::from_secs(10);

/// Newly created partitions, which a share group reads from the beginning regardless of `share.auto.offset.reset`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewSharePartitions {
    pub group_id: Str,
    pub partitions: Vec<(Uuid, i32)>,
}

/// Where a share group starts to read a topic that is new to it: at `share.auto.offset.reset`, or at the beginning.
#[derive(Clone, Copy, PartialEq)]
enum StartPosition {
    AsConfigured,
    FirstOffset,
}

impl Draft<'_> {
    /// Records which subscribed topics, and which partitions of subscribed topics, were created since the group's last
    /// epoch. Call this before changing a subscription or bumping the group epoch.
    pub fn note_created_partitions(&mut self) {
        let names = self.group.subscribed_topics();
        let image = self.image;
        let existing = names.iter().filter_map(|name| image.topic_by_name(name)).map(|topic| &**topic);
        self.note(existing, StartPosition::FirstOffset, &[]);
    }

    /// Adds the topics that a member has just subscribed to, if they exist, to the group's topic list. Where the group
    /// starts to read them is decided by `share.auto.offset.reset`, unless they replace deleted topics of the group.
    pub fn note_subscribed_topics(&mut self, names: &[Str]) {
        let image = self.image;
        let existing = names.iter().filter_map(|name| image.topic_by_name(name)).map(|topic| &**topic);
        let deleted = self.group.stored_topics().filter_map(|(id, ..)| image.deleted_topics.get(&TopicId(id)));
        let replaced = BTreeSet::from_iter(deleted.map(|deleted| &*deleted.topic.name));
        let (recreated, others): (Vec<_>, Vec<_>) =
            existing.partition(|topic| replaced.contains(&*topic.name) && began_empty(image, topic));
        self.note(recreated.into_iter(), StartPosition::FirstOffset, &[]);
        self.note(others.into_iter(), StartPosition::AsConfigured, &[]);
    }

    /// Records the added partitions of topics that the group already reads.
    pub fn note_grown_topics(&mut self, topics: &[&TopicImage]) {
        self.note(topics.iter().copied(), StartPosition::FirstOffset, &[]);
    }

    /// Adds and removes topics at an administrator's request.
    pub fn change_topics(&mut self, change: &ShareTopicsChange) {
        let image = self.image;
        let existing = change.added.iter().filter_map(|id| image.topic(TopicId(*id))).map(|topic| &**topic);
        self.note(existing, StartPosition::AsConfigured, &change.removed);
    }

    /// Updates the list of topics for which the group has share state. Deleted topics are dropped once they
    /// cannot be undeleted.
    fn note<'t>(&mut self, added: impl Iterator<Item = &'t TopicImage>, start: StartPosition, removed: &[Uuid]) {
        let nothing = ShareGroupStatePartitionMetadataValue::default();
        let known = self.group.topics.as_deref().unwrap_or(&nothing);
        let stays = |topic: &TopicPartitionsInfo| {
            let id = TopicId(topic.topic_id);
            !removed.contains(&id.0) && (self.image.topic(id).is_some() || self.image.deleted_topics.contains_key(&id))
        };
        let mut counts: HashMap<Uuid, usize> =
            known.initialized_topics.iter().map(|topic| (topic.topic_id, topic.partitions.len())).collect();
        let mut grown = Vec::new();
        let mut initializing = Vec::new();
        for topic in added {
            let before = counts.insert(topic.id.0, topic.partitions.len());
            if before.is_some_and(|before| before >= topic.partitions.len()) {
                continue;
            }
            grown.push(partitions_from(topic, 0));
            if before.is_some() || start == StartPosition::FirstOffset {
                initializing.push(partitions_from(topic, before.unwrap_or(0)));
            }
        }
        if grown.is_empty() && known.initialized_topics.iter().all(stays) {
            return;
        }
        let replaced: BTreeSet<Uuid> = grown.iter().map(|topic| topic.topic_id).collect();
        let mut next = known.clone();
        next.initialized_topics.retain(|topic| stays(topic) && !replaced.contains(&topic.topic_id));
        next.initialized_topics.extend(grown);
        next.initializing_topics.retain(|topic| stays(topic) && self.image.topic(TopicId(topic.topic_id)).is_some());
        next.initializing_topics.extend(initializing);
        self.write(ShareChange::Topics(Some(Arc::new(next))));
    }
}

/// Lists the topic's partitions whose index is at least `first`.
fn partitions_from(topic: &TopicImage, first: usize) -> TopicPartitionsInfo {
    let partitions = (0..).take(topic.partitions.len()).skip(first).collect();
    TopicPartitionsInfo { topic_id: topic.id.0, topic_name: Str::copy_from(&topic.name), partitions }
}

impl ShareGroup {
    /// The new partitions whose start offsets the share coordinator has not yet confirmed as stored.
    pub(super) fn initializing(&self) -> impl Iterator<Item = (Uuid, i32)> {
        let topics = self.topics.iter().flat_map(|value| &value.initializing_topics);
        topics.flat_map(|topic| topic.partitions.iter().map(|partition| (topic.topic_id, *partition)))
    }

    /// Hides from the assignor the partitions whose start offsets are not stored yet. `counts` holds each topic's
    /// number of assignable partitions, and is lowered to end before the first such partition.
    pub(super) fn withhold_initializing(&self, counts: &mut BTreeMap<Uuid, i32>) {
        for (topic, partition) in self.initializing() {
            counts.entry(topic).and_modify(|count| *count = partition.min(*count));
        }
    }
}

impl Groups {
    /// Asks the share coordinator to store the start offsets of a group's new partitions, unless
    /// such a call is under way.
    pub(super) fn initialize_share_partitions(
        &mut self,
        ctx: &mut EventContext<'_>,
        group_id: &Str,
        group: &ShareGroup,
    ) {
        let now = ctx.now.monotonic;
        let is_under_way = self.share_initializations.get(group_id).is_some_and(|until| now < *until);
        if is_under_way || group.initializing().next().is_none() {
            return;
        }
        self.share_initializations.insert(group_id.clone(), now + INITIALIZE_TIMEOUT);
        let asked = NewSharePartitions { group_id: group_id.clone(), partitions: group.initializing().collect() };
        ctx.call_if_written(Call::InitializeSharePartitions(asked));
    }

    /// Handles the share coordinator's confirmation that it has stored the start offsets of the partitions in `done`.
    /// Bumps the group epoch so that they get assigned, unless an assignment is already pending. Partitions that failed
    /// to initialize are retried at the next heartbeat.
    pub(in crate::groups) fn on_share_partitions_initialized(
        &mut self,
        ctx: &mut EventContext<'_>,
        done: NewSharePartitions,
    ) {
        let NewSharePartitions { group_id, partitions } = done;
        self.share_initializations.remove(&group_id);
        ctx.depend_on([Subject::Members(group_id.clone())]);
        let Some(group) = share_group(ctx.state, &group_id) else { return };
        let Some(known) = group.topics.as_deref() else { return };
        let done = BTreeSet::from_iter(partitions);
        let mut next = known.clone();
        next.initializing_topics.retain_mut(|topic| {
            topic.partitions.retain(|partition| !done.contains(&(topic.topic_id, *partition)));
            !topic.partitions.is_empty()
        });
        if next != *known {
            let group = Cow::Borrowed(group);
            let now = ctx.now.wall;
            let mut draft = Draft { id: group_id, group, records: Vec::new(), image: &self.image, now };
            draft.write(ShareChange::Topics(Some(Arc::new(next))));
            draft.note_created_partitions();
            if !draft.is_behind() {
                draft.start_epoch();
            }
            ctx.write(draft.records);
        }
    }
}
