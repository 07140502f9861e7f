use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_describe::{
    Assignment, DescribedGroup, Member as DescribedMember, TopicPartitions,
};
use raftsman_protocol::messages::list_groups::ListedGroup;
use raftsman_types::{ErrorCode, TopicId};

use super::draft::preferred_assignor;
use crate::groups::CoordinatorConfig;
use crate::groups::consumer_protocol::Partitions;
use crate::groups::state::consumer::{ConsumerGroup, Member};

/// The values of `MemberType` in a ConsumerGroupDescribe response (KIP-1099).
const CLASSIC_MEMBER: i8 = 0;
const CONSUMER_MEMBER: i8 = 1;
/// The name that is reported as both the group type and the protocol type.
const CONSUMER: &str = "consumer";

impl ConsumerGroup {
    pub(in crate::groups) fn describe(
        &self,
        group_id: &Str,
        config: &CoordinatorConfig,
        image: &MetadataImage,
    ) -> DescribedGroup {
        DescribedGroup {
            group_id: group_id.clone(),
            group_state: self.state_name().into(),
            group_epoch: self.epoch(),
            assignment_epoch: self.assignment_epoch(),
            assignor_name: preferred_assignor(self, config).name().into(),
            members: self.members().map(|(id, member)| describe_member(id, member, image)).collect(),
            ..DescribedGroup::default()
        }
    }

    pub(in crate::groups) fn list(&self, group_id: &Str) -> ListedGroup {
        ListedGroup {
            group_id: group_id.clone(),
            protocol_type: CONSUMER.into(),
            group_state: self.state_name().into(),
            group_type: CONSUMER.into(),
        }
    }
}

fn describe_member(id: &Str, member: &Member, image: &MetadataImage) -> DescribedMember {
    let subscription = member.subscription.as_deref().cloned().unwrap_or_default();
    let mut held = Partitions::new();
    member.held().for_each(|(topic, index)| _ = held.entry(topic).or_default().insert(index));
    DescribedMember {
        member_id: id.clone(),
        instance_id: subscription.instance_id,
        rack_id: subscription.rack_id,
        member_epoch: member.epoch(),
        client_id: subscription.client_id,
        client_host: subscription.client_host,
        subscribed_topic_names: subscription.subscribed_topic_names,
        subscribed_topic_regex: Some(subscription.subscribed_topic_regex.unwrap_or_default()),
        assignment: assignment(&held, image),
        target_assignment: member.target.as_ref().map(|target| assignment(target, image)).unwrap_or_default(),
        member_type: if subscription.classic_member_metadata.is_some() { CLASSIC_MEMBER } else { CONSUMER_MEMBER },
    }
}

/// Converts partitions to the response's format, omitting deleted topics.
fn assignment(partitions: &Partitions, image: &MetadataImage) -> Assignment {
    let existing = partitions.iter().filter_map(|(id, indexes)| Some((id, image.topic(TopicId(*id))?, indexes)));
    let topics = existing.map(|(topic_id, topic, indexes)| TopicPartitions {
        topic_id: *topic_id,
        topic_name: Str::copy_from(&topic.name),
        partitions: indexes.iter().copied().collect(),
    });
    Assignment { topic_partitions: topics.collect() }
}

/// The response entry for a group that cannot be described.
pub(in crate::groups) fn rejected_description(
    group_id: &Str,
    error: ErrorCode,
    message: Option<Str>,
) -> DescribedGroup {
    DescribedGroup {
        error_code: error.code(),
        error_message: message,
        group_id: group_id.clone(),
        ..DescribedGroup::default()
    }
}
