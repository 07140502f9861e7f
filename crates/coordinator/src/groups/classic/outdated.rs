//! Restarts the members of a classic group after one of its topics was recreated.
//!
//! Members know a topic only by its name, so their positions may still be those of the deleted topic. The name is
//! *outdated* until the next generation, in which every member has refetched its offsets. A cooperative member would
//! keep its positions across the rebalance. It is removed instead, so that it loses its partitions and joins again.
//!
//! kafka-python keeps its positions with any assignor, and even if it is removed while it joins. It drops only those of
//! partitions that its next assignment lacks. So it first gets an empty assignment, while the join phase continues.

use bytes::Bytes;
use raftsman_metadata::{MetadataImage, TopicImage};
use raftsman_protocol::Str;
use raftsman_protocol::messages::join_group::JoinGroupResponse;
use raftsman_protocol::messages::sync_group::SyncGroupResponse;

use super::Group;
use crate::groups::consumer_protocol::{self, Partitions};
use crate::groups::{EventContext, Reply};
use crate::runtime::{Origin, may_write_tags};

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
        let keepers = self.members.values().filter(|member| member.awaiting_join.is_some_and(|it| it.has_positions));
        for id in Vec::from_iter(keepers.map(|member| member.id.clone())) {
            self.respond_to_join_early(ctx, &id, self.interim_generation());
        }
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
        self.respond_to_join_early(ctx, member_id, self.generation);
        self.remove_member(ctx, member_id);
    }

    /// Responds to a member's JoinGroup as to a follower's, although the join phase has not ended.
    pub(super) fn respond_to_join_early(&mut self, ctx: &mut EventContext<'_>, member_id: &Str, generation_id: i32) {
        if let Some(awaiting) = self.members.get_mut(member_id).and_then(|member| member.awaiting_join.take()) {
            self.joined -= 1;
            let reply = self.joined_reply(member_id, awaiting.version);
            let reply = JoinGroupResponse { generation_id, leader: Str::default(), ..reply };
            ctx.reply(awaiting.request, Reply::JoinGroup(reply));
            self.touch(ctx, member_id);
        }
    }

    /// The generation of an empty assignment. It is a past one, so the member's next heartbeat fails and the member
    /// rejoins, even after a failover.
    pub(super) fn interim_generation(&self) -> i32 {
        self.generation.wrapping_sub(1)
    }

    pub(super) fn needs_empty_assignment(&self, origin: &Origin, member_id: &str) -> bool {
        !self.outdated.is_empty() && self.members.get(member_id).is_some_and(|member| member.has_positions(origin))
    }

    /// Responds to a SyncGroup of the interim generation.
    pub(super) fn assign_nothing(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        member_id: &str,
        image: &MetadataImage,
    ) {
        let Some(member) = self.members.get_mut(member_id) else { return };
        member.is_emptied = true;
        let subscription = member.subscription(self.protocol.as_ref());
        let reply = SyncGroupResponse {
            protocol_type: self.protocol_type.clone(),
            protocol_name: self.protocol.clone(),
            assignment: consumer_protocol::assignment_bytes(&Partitions::new(), subscription, image)
                .unwrap_or_default(),
            ..SyncGroupResponse::default()
        };
        ctx.reply(origin.request, Reply::SyncGroup(reply));
        self.touch(ctx, member_id);
    }

    /// Whether a member that joins with this subscription keeps partitions of an outdated topic.
    pub(super) fn owns_outdated(&self, subscription: &Bytes) -> bool {
        !self.outdated.is_empty()
            && consumer_protocol::subscription(subscription.clone()).is_some_and(|subscription| {
                subscription.owned_partitions.iter().any(|it| !it.partitions.is_empty() && self.is_outdated(&it.topic))
            })
    }
}
