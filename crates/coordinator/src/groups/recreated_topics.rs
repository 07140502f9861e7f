//! Finds the classic groups whose topics were recreated or undeleted. The other group types know their topics by id.

use std::sync::Arc;

use raftsman_metadata::TopicImage;
use raftsman_protocol::Str;

use super::classic::GroupState;
use super::offsets::ChangedTopics;
use super::{EventContext, Groups, Subject};
use crate::{GroupEvent, Incident};

impl Groups {
    /// Rebalances the classic groups that subscribe to a name in `changed` that has reappeared.
    pub(super) fn restart_classic_readers(&mut self, ctx: &mut EventContext<'_>, changed: &ChangedTopics) {
        if self.classic.is_empty() {
            return;
        }
        let image = Arc::clone(&self.image);
        let reappeared = Vec::from_iter(changed.iter().filter_map(|(name, before)| {
            let topic = &**image.topic_by_name(name)?;
            let has_reappeared = match before {
                Some(before) => before.id != topic.id.0,
                None => self.deleted_topics.has_reappeared(topic, &image),
            };
            has_reappeared.then_some(topic)
        }));
        if reappeared.is_empty() {
            return;
        }
        let mut ids = Vec::from_iter(self.classic.keys().cloned());
        // The order of the responses must not depend on the order of a hash map.
        ids.sort();
        for id in ids {
            let is_new = |topic: &&TopicImage| self.classic.get(&id).is_some_and(|group| group.is_new_topic(topic));
            let topics = Vec::from_iter(reappeared.iter().copied().filter(is_new));
            self.restart_topics(ctx, &id, &topics);
        }
    }

    /// Rebalances a classic group that was restored from its record, if a topic has reappeared since its assignment.
    pub(super) fn check_restored_group(&mut self, ctx: &mut EventContext<'_>, id: &Str) {
        let image = Arc::clone(&self.image);
        let mut topics = self.classic.get(id).map(|group| group.topics_since_assignment(&image)).unwrap_or_default();
        topics.retain(|topic| self.deleted_topics.has_reappeared(topic, &image));
        self.restart_topics(ctx, id, &topics);
    }

    fn restart_topics(&mut self, ctx: &mut EventContext<'_>, id: &Str, topics: &[&TopicImage]) {
        let Some(group) = self.classic.get_mut(id).filter(|group| !topics.is_empty() && group.is_in_use()) else {
            return;
        };
        ctx.depend_on([Subject::Members(id.clone())]);
        let starts_rebalance = group.state() != GroupState::PreparingRebalance;
        ctx.report(Incident::Group { group: id.clone(), event: GroupEvent::TopicsChanged, starts_rebalance });
        group.restart_topics(ctx, topics);
        self.follow_rebalance(ctx, id, None);
        self.settle_classic(ctx, id);
    }
}
