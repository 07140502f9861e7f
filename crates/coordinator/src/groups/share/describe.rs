use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::list_groups::ListedGroup;
use raftsman_protocol::messages::share_group_describe::{
    Assignment, DescribedGroup, Member as DescribedMember, TopicPartitions,
};
use raftsman_types::{ErrorCode, TopicId};

use crate::groups::consumer_protocol::Partitions;
use crate::groups::state::share::{ShareGroup, ShareMember};

/// The name that is reported as both the group type and the protocol type.
const SHARE: &str = "share";
/// The name of the only assignor for share groups.
const ASSIGNOR: &str = "simple";

impl ShareGroup {
    pub(in crate::groups) fn describe(&self, group_id: &Str, image: &MetadataImage) -> DescribedGroup {
        DescribedGroup {
            group_id: group_id.clone(),
            group_state: self.state_name().into(),
            group_epoch: self.epoch(),
            assignment_epoch: self.assignment_epoch(),
            assignor_name: ASSIGNOR.into(),
            members: self.members().map(|(id, member)| describe_member(id, member, image)).collect(),
            ..DescribedGroup::default()
        }
    }

    pub(in crate::groups) fn list(&self, group_id: &Str) -> ListedGroup {
        ListedGroup {
            group_id: group_id.clone(),
            protocol_type: SHARE.into(),
            group_state: self.state_name().into(),
            group_type: SHARE.into(),
        }
    }
}

fn describe_member(id: &Str, member: &ShareMember, image: &MetadataImage) -> DescribedMember {
    let subscription = member.subscription.as_deref().cloned().unwrap_or_default();
    DescribedMember {
        member_id: id.clone(),
        rack_id: subscription.rack_id,
        member_epoch: member.epoch(),
        client_id: subscription.client_id,
        client_host: subscription.client_host,
        subscribed_topic_names: subscription.subscribed_topic_names,
        assignment: member.current.as_ref().map(|current| assignment(&current.partitions, image)).unwrap_or_default(),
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

pub(in crate::groups) fn rejected_share_description(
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
