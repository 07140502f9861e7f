use std::collections::HashMap;
use std::sync::Arc;

use raftsman_metadata::{ConfigResourceType, MetadataDelta, MetadataImage};
use raftsman_protocol::Str;

/// The maximum length of `TopicChanges::names`. If it is exceeded, the list is cleared and all groups recheck their
/// topics.
const MAX_NAMES: usize = 10_000;

/// Tracks recently changed topics, so that a group rechecks its topic metadata only if it reads a changed topic.
#[derive(Debug, Default)]
pub(super) struct TopicChanges {
    /// The topics that were created or deleted, or whose partition count, replicas or settings changed, oldest first.
    names: Vec<Arc<str>>,
    /// For each group, how many entries of `names` it has already seen. A group that is not in the map has to recheck
    /// its topics.
    checked: HashMap<Str, usize>,
}

impl TopicChanges {
    pub fn note(&mut self, before: &MetadataImage, after: &MetadataImage) {
        if !self.checked.is_empty() {
            let delta = MetadataDelta::between(before, after);
            // Settings decide whether a share group is a queue, which changes its assignment.
            for resource in delta.configs {
                match resource.resource_type {
                    ConfigResourceType::Topic => self.names.push(resource.name),
                    ConfigResourceType::Group => self.forget(&resource.name),
                    _ => {}
                }
            }
            let changed = delta.partitions.into_iter().filter(|changed| {
                changed.before.as_ref().map(|old| &old.replicas) != changed.after.as_ref().map(|new| &new.replicas)
            });
            let mut names: Vec<Arc<str>> = changed.map(|changed| changed.topic).collect();
            names.dedup();
            self.names.extend(names);
        }
        if self.names.len() > MAX_NAMES || !racks(before).eq(racks(after)) || before.acls != after.acls {
            *self = TopicChanges::default();
        }
    }

    /// Returns whether a group has to recheck its topics. `reads_any` is given the topics that changed since the
    /// group's last check, and returns whether the group reads any of them.
    pub fn needs_check(&mut self, group_id: &str, reads_any: impl FnOnce(&[Arc<str>]) -> bool) -> bool {
        let Some(checked) = self.checked.get_mut(group_id) else { return true };
        let unchecked = &self.names[std::mem::replace(checked, self.names.len())..];
        let is_concerned = !unchecked.is_empty() && reads_any(unchecked);
        if is_concerned {
            self.forget(group_id);
        }
        is_concerned
    }

    /// Records that the group has checked its topics against the newest metadata.
    pub fn mark_checked(&mut self, group_id: &Str) {
        self.checked.insert(group_id.clone(), self.names.len());
    }

    pub fn forget(&mut self, group_id: &str) {
        self.checked.remove(group_id);
    }
}

fn racks(image: &MetadataImage) -> impl Iterator<Item = (i32, &str)> {
    image.brokers.values().filter_map(|broker| Some((broker.id.0, broker.rack.as_deref()?)))
}
