use std::collections::{BTreeSet, HashMap, VecDeque};
use std::time::Duration;

use raftsman_metadata::{MetadataImage, TopicImage};
use raftsman_protocol::Str;
use raftsman_types::TopicId;

use super::offsets::decide_delete_topics;
use super::state::consumer;
use super::state::streams::{self, OUTDATED, StreamsGroup, inputs};
use super::streams::decide_outdated_tasks;
use super::{EventContext, Subject, Timer};
use crate::ClientPattern;
use crate::runtime::DeletedTopic;

/// The maximum length of `DeletedTopics::recent`.
const MAX_RECENT: usize = 1_000;
/// The backoff before a rejected write is retried.
const RETRY: Duration = Duration::from_secs(1);

/// Cleans up after a topic deletion: deletes the topic's offsets unless they are hidden instead, and marks the streams
/// tasks that read the topic as `OUTDATED`, so that they restart. The cleanup records of all groups are appended in one
/// write. If the log rejects that write, each group is retried separately.
#[derive(Debug, Default)]
pub(super) struct DeletedTopics {
    /// The most recently deleted topics, oldest first. They are kept because the metadata no longer has their names.
    recent: VecDeque<DeletedTopic>,
    /// The deleted topics that the current event is cleaning up. They are kept for a retry, in case the log rejects the
    /// cleanup records.
    writing: Vec<DeletedTopic>,
    /// For each group whose cleanup write was rejected, the deleted topics to clean up in the retry.
    unwritten: HashMap<Str, Vec<DeletedTopic>>,
}

impl DeletedTopics {
    pub fn start_turn(&mut self) {
        self.writing.clear();
    }

    pub fn note(&mut self, ctx: &mut EventContext<'_>, image: &MetadataImage, topics: &[DeletedTopic]) {
        self.recent.extend(topics.iter().cloned());
        self.recent.drain(..self.recent.len().saturating_sub(MAX_RECENT));
        self.write(ctx, image, topics.to_vec(), &|_| true);
    }

    pub fn retry(&mut self, ctx: &mut EventContext<'_>, image: &MetadataImage, group_id: &Str) {
        let topics = self.unwritten.remove(group_id).unwrap_or_default();
        self.write(ctx, image, topics, &|id| id == group_id);
    }

    fn write(
        &mut self,
        ctx: &mut EventContext<'_>,
        image: &MetadataImage,
        topics: Vec<DeletedTopic>,
        is_meant: &dyn Fn(&Str) -> bool,
    ) {
        let mut records = decide_delete_topics(ctx.stored, image, &topics, is_meant);
        records.extend(decide_outdated_tasks(ctx.state, &topics, is_meant));
        records.into_iter().for_each(|record| ctx.write_remembered(record));
        self.writing = topics;
    }

    /// Called when the log has rejected a write. If the write was a cleanup after deleted topics, schedules a retry and
    /// returns true.
    pub fn retry_later(&mut self, ctx: &mut EventContext<'_>, subject: &Subject) -> bool {
        if self.writing.is_empty() {
            return false;
        }
        let (Subject::Members(group_id) | Subject::Offsets(group_id)) = subject;
        let topics = self.unwritten.entry(group_id.clone()).or_default();
        if topics.is_empty() {
            ctx.deadlines.set(ctx.now.monotonic + RETRY, group_id, Timer::DeletedTopics);
        }
        // Do not add the same topics twice. A streams group can get here twice for one rejected write, once for its
        // members and once for its offsets.
        if !topics.ends_with(&self.writing) {
            topics.extend_from_slice(&self.writing);
        }
        true
    }

    /// Whether the topic `name` was deleted, and the group's cleanup for that topic still awaits a retry.
    pub fn is_unwritten(&self, group_id: &Str, name: &Str) -> bool {
        self.unwritten.get(group_id).is_some_and(|topics| topics.iter().any(|topic| topic.name == *name))
    }

    /// Whether `topic` was undeleted, or has the name of a deleted topic.
    pub fn has_reappeared(&self, topic: &TopicImage, image: &MetadataImage) -> bool {
        image.undeleted.contains_key(&topic.id)
            || self.recent.iter().any(|deleted| deleted.name == *topic.name)
            || image.deleted_topics.values().any(|deleted| deleted.topic.name == topic.name)
    }

    /// The partitions of deleted topics that a member still owns, as (topic name, partition) pairs. If a deleted
    /// topic's name is no longer known, its partitions are listed under every topic name that the member subscribes to.
    pub fn held_by(&self, member: &consumer::Member, image: &MetadataImage) -> BTreeSet<(Str, i32)> {
        let topics = member.current.iter().flat_map(|current| current.assigned.iter().chain(&current.revoking));
        let mut held = BTreeSet::new();
        for (id, partitions) in topics.filter(|(id, _)| image.topic(TopicId(**id)).is_none()) {
            let known = self.recent.iter().find(|topic| topic.id == *id);
            for name in known.map_or_else(|| subscribed_names(member, image), |topic| vec![topic.name.clone()]) {
                held.extend(partitions.keys().map(|index| (name.clone(), *index)));
            }
        }
        held
    }

    /// Returns the partitions of deleted topics that a member's tasks read. Such tasks are marked as `OUTDATED`, but
    /// the mark does not say which input topic was deleted. A task's input topics are therefore looked up among the
    /// `recent` deletions. If none is found there, all input partitions of the task are returned.
    pub fn outdated_inputs(&self, group: &StreamsGroup, member: &streams::Member) -> BTreeSet<(Str, i32)> {
        let held = member.current.iter().flat_map(|current| current.assigned.iter().chain(&current.revoking));
        let mut partitions = BTreeSet::new();
        for (task, _) in held.filter(|(_, since)| **since == OUTDATED) {
            let subtopology = group.subtopologies().iter().filter(|of| of.subtopology_id == task.subtopology);
            let (known, others): (Vec<&Str>, Vec<&Str>) = subtopology
                .flat_map(inputs)
                .partition(|topic| self.recent.iter().any(|deleted| deleted.name == **topic));
            let topics = if known.is_empty() { others } else { known };
            partitions.extend(topics.into_iter().map(|topic| (topic.clone(), task.partition)));
        }
        partitions
    }
}

/// The topic names that a member subscribes to, including the topics that its regular expression currently matches.
fn subscribed_names(member: &consumer::Member, image: &MetadataImage) -> Vec<Str> {
    let named = member.subscription.iter().flat_map(|subscription| &subscription.subscribed_topic_names);
    let mut names: Vec<Str> = named.cloned().collect();
    if let Some(Ok(pattern)) = member.pattern().map(|pattern| ClientPattern::of_topics(pattern)) {
        names.extend(image.topic_ids.keys().filter(|name| pattern.matches(name)).map(|name| Str::copy_from(name)));
    }
    names
}
