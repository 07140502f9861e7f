//! Restarts the members of a classic group after one of its topics was recreated.
//!
//! Members know a topic only by its name, so their positions may still be those of the deleted topic. The name is
//! *outdated* until the next generation, in which every member has fetched its offsets anew. A cooperative member would
//! keep its positions across the rebalance. It is removed instead, so that it loses its partitions and joins again.

use bytes::Bytes;
use raftsman_metadata::{MetadataImage, TopicImage};
use raftsman_protocol::Str;
use raftsman_protocol::messages::join_group::JoinGroupResponse;

use super::Group;
use crate::groups::{EventContext, Reply, consumer_protocol};
use crate::runtime::may_write_tags;

impl Group {
    /// Whether the members' positions in the topic `name` may be those of a deleted topic.
    pub(crate) fn is_outdated(&self, name: &str) -> bool {
        self.outdated.contains(name)
    }

    /// Remembers the ids of the subscribed topics, for which the current generation is valid.
    pub(super) fn note_topic_ids(&mut self, image: &MetadataImage) {
        let topics = self.subscribed_topics.iter().flatten().filter_map(|name| image.topic_by_name(name));
        self.topic_ids = topics.filter(|_| may_write_tags(image)).map(|topic| topic.id.0).collect();
    }

    /// The subscribed topics that did not exist when a restored group got its assignment. Returns none if the group's
    /// record has no topic ids.
    pub(crate) fn topics_since_assignment<'a>(&self, image: &'a MetadataImage) -> Vec<&'a TopicImage> {
        let names = self.subscribed_topics.iter().flatten().filter(|_| !self.topic_ids.is_empty());
        let topics = names.filter_map(|name| image.topic_by_name(name)).map(|topic| &**topic);
        topics.filter(|topic| self.is_new_topic(topic)).collect()
    }

    /// Whether the members subscribe to the name of `topic`, but did not get their assignment for this topic.
    pub(crate) fn is_new_topic(&self, topic: &TopicImage) -> bool {
        self.subscribed_topics.as_ref().is_some_and(|names| names.contains(&*topic.name))
            && !self.topic_ids.contains(&topic.id.0)
    }

    /// Marks the names of recreated topics as outdated, and rebalances.
    pub(crate) fn restart_topics(&mut self, ctx: &mut EventContext<'_>, topics: &[&TopicImage]) {
        self.outdated.extend(topics.iter().map(|topic| Str::copy_from(&topic.name)));
        let joined = self.members.values().filter(|member| member.awaiting_join.is_some());
        let owners = joined.filter(|member| member.protocols.iter().any(|(_, bytes)| self.owns_outdated(bytes)));
        for id in Vec::from_iter(owners.map(|member| member.id.clone())) {
            self.remove_owner(ctx, &id);
        }
        self.rebalance(ctx);
    }

    /// Removes a joining member, so that it gives up its partitions. Its JoinGroup succeeds, and its SyncGroup then fails
    /// with UNKNOWN_MEMBER_ID. After that error in a JoinGroup response, a static member of librdkafka would keep them.
    pub(super) fn remove_owner(&mut self, ctx: &mut EventContext<'_>, member_id: &Str) {
        if let Some(awaiting) = self.members.get_mut(member_id).and_then(|member| member.awaiting_join.take()) {
            self.joined -= 1;
            let reply = JoinGroupResponse { leader: Str::default(), ..self.joined_reply(member_id, awaiting.version) };
            ctx.reply(awaiting.request, Reply::JoinGroup(reply));
        }
        self.remove_member(ctx, member_id);
    }

    /// Whether a member that joins with this subscription keeps partitions of an outdated topic.
    pub(super) fn owns_outdated(&self, subscription: &Bytes) -> bool {
        !self.outdated.is_empty()
            && consumer_protocol::subscription(subscription.clone()).is_some_and(|subscription| {
                subscription.owned_partitions.iter().any(|it| !it.partitions.is_empty() && self.is_outdated(&it.topic))
            })
    }
}
