use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use imbl::ordmap::DiffItem;
use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;

use super::offsets::{ChangedTopics, KnownTopic, decide_topic_changes, pending_offsets};
use super::{EventContext, Stored, Timer};

/// The backoff before a rejected write is retried.
const RETRY: Duration = Duration::from_secs(1);

/// The topics to check in each group.
type Updates = BTreeMap<Str, ChangedTopics>;

/// Finds the groups whose offsets a metadata change affects, and writes what [`decide_topic_changes`] decides for them.
/// The records of all groups are appended in one write. If the log rejects it, each group is retried separately.
#[derive(Debug, Default)]
pub(super) struct OffsetUpdates {
    /// The updates that the current event writes.
    writing: Updates,
    /// The updates that the log has rejected.
    unwritten: Updates,
}

impl OffsetUpdates {
    pub fn start_turn(&mut self) {
        self.writing.clear();
    }

    /// Checks all groups, because their topics may have changed while they had no coordinator.
    pub fn check_all(&mut self, ctx: &mut EventContext<'_>, image: &MetadataImage) {
        let mut updates =
            Updates::from_iter(ctx.state.hidden_offsets().groups().map(|id| (id.clone(), BTreeMap::new())));
        let committed = ctx.state.groups().flat_map(|(id, group)| group.offsets.keys().map(move |name| (id, name)));
        for (id, name) in committed.chain(pending_offsets(ctx.stored).map(|(id, name, ..)| (id, name))) {
            updates.entry(id.clone()).or_default().insert(name.clone(), None);
        }
        self.write(ctx, image, updates);
    }

    /// Checks the groups that the change from `before` to `image` affects. `changed` is its [`changed_topics`].
    pub fn check_changed(
        &mut self,
        ctx: &mut EventContext<'_>,
        before: &MetadataImage,
        image: &MetadataImage,
        changed: &ChangedTopics,
    ) {
        let mut updates = readers_of(ctx.stored, changed);
        for id in readers_of_hidden(ctx.stored, before, image, changed) {
            updates.entry(id.clone()).or_default();
        }
        for (id, earlier) in &mut self.unwritten {
            for (name, topic) in updates.remove(id).unwrap_or_default() {
                earlier.entry(name).or_insert(topic);
            }
        }
        self.write(ctx, image, updates);
    }

    pub fn retry(&mut self, ctx: &mut EventContext<'_>, image: &MetadataImage, group_id: &Str) {
        let updates = self.unwritten.remove_entry(group_id).into_iter().collect();
        self.write(ctx, image, updates);
    }

    fn write(&mut self, ctx: &mut EventContext<'_>, image: &MetadataImage, updates: Updates) {
        for (id, changed) in updates {
            let records = decide_topic_changes(ctx.stored, image, ctx.now.wall, &id, &changed);
            if !records.is_empty() {
                records.into_iter().for_each(|record| ctx.write_remembered(record));
                self.writing.insert(id, changed);
            }
        }
    }

    /// Called when the log has rejected offsets of a group. Schedules a retry if they were an update.
    pub fn retry_later(&mut self, ctx: &mut EventContext<'_>, group_id: &Str) {
        if let Some((id, changed)) = self.writing.remove_entry(group_id) {
            ctx.deadlines.set(ctx.now.monotonic + RETRY, &id, Timer::OffsetUpdate);
            self.unwritten.insert(id, changed);
        }
    }

    /// Whether the group's offsets await a retry. Clients must neither read nor change them meanwhile.
    pub fn is_unwritten(&self, group_id: &str) -> bool {
        self.unwritten.contains_key(group_id)
    }
}

/// The names that stand for another topic, or for more partitions, in `after` than in `before`.
pub(super) fn changed_topics(before: &MetadataImage, after: &MetadataImage) -> ChangedTopics {
    let names = before.topics.diff(&after.topics).flat_map(|change| match change {
        DiffItem::Add(_, topic) | DiffItem::Remove(_, topic) => [&topic.name; 2],
        DiffItem::Update { old: (_, old), new: (_, new) } => [&old.name, &new.name],
    });
    let changed = names.filter(|name| KnownTopic::named(before, name) != KnownTopic::named(after, name));
    changed.map(|name| (Str::copy_from(name), KnownTopic::named(before, name))).collect()
}

fn readers_of(stored: &Stored, changed: &ChangedTopics) -> Updates {
    let mut updates = Updates::new();
    if changed.is_empty() {
        return updates;
    }
    let committed = changed.keys().flat_map(|name| stored.state().readers_of(name).map(move |(id, _)| (id, name)));
    for (id, name) in committed.chain(pending_offsets(stored).map(|(id, name, ..)| (id, name))) {
        if let Some(topic) = changed.get(name) {
            updates.entry(id.clone()).or_default().insert(name.clone(), *topic);
        }
    }
    updates
}

/// The groups with hidden offsets of a topic that was undeleted, has expired, or whose name is in `changed`.
fn readers_of_hidden<'a>(
    stored: &'a Stored,
    before: &MetadataImage,
    after: &MetadataImage,
    changed: &ChangedTopics,
) -> BTreeSet<&'a Str> {
    let hidden = stored.state().hidden_offsets();
    if hidden.groups().next().is_none() {
        return BTreeSet::new();
    }
    let is_affected = |id, name: &str| !after.deleted_topics.contains_key(id) || changed.contains_key(name);
    let topics = before.deleted_topics.iter().filter(|(id, deleted)| is_affected(*id, &deleted.topic.name));
    topics.flat_map(|(id, _)| hidden.readers_of(id.0)).collect()
}
