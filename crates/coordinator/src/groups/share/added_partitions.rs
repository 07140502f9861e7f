//! Stores a queue's start offsets for partitions that are added to its topics, even if no member sends a heartbeat.
//! Without a start offset, the records in such a partition would be missing from the queue's backlog.

use std::borrow::Cow;
use std::collections::HashSet;
use std::sync::Arc;

use raftsman_metadata::{MetadataImage, TopicImage};
use raftsman_protocol::Str;
use raftsman_types::TopicId;

use super::heartbeat::Draft;
use super::share_group;
use super::topics::INITIALIZE_TIMEOUT;
use crate::groups::state::share::ShareGroup;
use crate::groups::{EventContext, Groups, Subject, Timer};

/// The share groups that are checked for added partitions after each metadata change.
#[derive(Debug, Default)]
pub(in crate::groups) struct WatchedGroups {
    all: HashSet<Str>,
    /// The groups with a pending [`Timer::AddedPartitions`].
    scheduled: HashSet<Str>,
}

impl WatchedGroups {
    pub fn insert(&mut self, group_id: &Str) {
        self.all.insert(group_id.clone());
    }

    pub fn remove(&mut self, group_id: &Str) {
        self.all.remove(group_id);
    }

    /// Sets a timer for each queue with added partitions. Each group then has its own write, so that a rejected write
    /// affects only that group.
    pub fn schedule(&mut self, ctx: &mut EventContext<'_>, image: &MetadataImage) {
        for id in &self.all {
            let has_added = share_group(ctx.state, id).is_some_and(|group| !grown_topics(id, group, image).is_empty());
            if has_added && self.scheduled.insert(id.clone()) {
                ctx.deadlines.set(ctx.now.monotonic, id, Timer::AddedPartitions);
            }
        }
    }
}

/// The queue's topics that have partitions without a start offset. Mirror topics are skipped, because the cluster link
/// sets their offsets.
fn grown_topics<'a>(group_id: &str, group: &ShareGroup, image: &'a MetadataImage) -> Vec<&'a TopicImage> {
    let grown = group.stored_topics().filter_map(|(id, _, known)| {
        let topic = &**image.topic(TopicId(id))?;
        let has_grown = known.len() < topic.partitions.len() || group.initializing().any(|(of, _)| of == id);
        (has_grown && image.is_queue(group_id, topic) && image.read_only_mirror(topic.id).is_none()).then_some(topic)
    });
    grown.collect()
}

impl Groups {
    /// Asks the share coordinator to store the start offsets of a queue's added partitions, and retries until that has
    /// succeeded.
    pub(in crate::groups) fn start_added_partitions(&mut self, ctx: &mut EventContext<'_>, group_id: &Str) {
        self.share_groups.scheduled.remove(group_id);
        ctx.depend_on([Subject::Members(group_id.clone())]);
        let Some(group) = share_group(ctx.state, group_id) else { return };
        let image = Arc::clone(&self.image);
        let grown = grown_topics(group_id, group, &image);
        if grown.is_empty() {
            return;
        }
        self.share_groups.scheduled.insert(group_id.clone());
        ctx.deadlines.set(ctx.now.monotonic + INITIALIZE_TIMEOUT, group_id, Timer::AddedPartitions);
        let group = Cow::Borrowed(group);
        let mut draft = Draft { id: group_id.clone(), group, records: Vec::new(), image: &image, now: ctx.now.wall };
        draft.note_grown_topics(&grown);
        self.initialize_share_partitions(ctx, group_id, &draft.group);
        ctx.write(draft.records);
    }
}
