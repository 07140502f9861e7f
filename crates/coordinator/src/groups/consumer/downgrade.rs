use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_records::ClassicProtocol;
use raftsman_protocol::messages::group_metadata_record::{GroupMetadataValue, MemberMetadata};
use raftsman_protocol::messages::join_group::JoinGroupRequest;

use super::draft::{DecisionInputs, Draft};
use crate::groups::classic::{as_millis, millis};
use crate::groups::consumer_protocol;
use crate::groups::consumer_protocol::CONSUMER_PROTOCOL_TYPE;
use crate::groups::state::consumer::{Change, ConsumerGroup, Member, partitions_of};

impl Draft<'_> {
    /// Deletes all of the group's records except its offsets.
    pub fn dissolve(&mut self) {
        let members: Vec<Str> = self.group.members().map(|(id, _)| id.clone()).collect();
        members.iter().for_each(|id| self.remove_records(id));
        let patterns: Vec<Str> = self.group.patterns.keys().cloned().collect();
        patterns.into_iter().for_each(|pattern| self.write(Change::Pattern(pattern, None)));
        if self.group.has_partition_metadata {
            self.write(Change::PartitionMetadata { is_there: false });
        }
        self.write(Change::AssignmentEpoch(None));
        self.write(Change::Epoch(None));
    }

    /// Builds the record that converts this consumer group to a classic group with the same members and assignments.
    /// The classic group needs a protocol (a client-side assignor): one that all classic members support, or else the
    /// first one in the JoinGroup request `joining`. Returns `None` if neither exists.
    pub fn to_classic_group(
        &self,
        view: DecisionInputs<'_>,
        joining: Option<&JoinGroupRequest>,
    ) -> Option<GroupMetadataValue> {
        let of_joining = || joining?.protocols.first().map(|protocol| protocol.name.detached());
        let protocol = self.common_protocol().or_else(of_joining)?;
        let session = view.config.consumer.session_timeout(view.image, &self.id);
        let members = self.group.members();
        let members = members.map(|(id, member)| to_classic_member(id, member, &protocol, session, view.image));
        let members: Vec<MemberMetadata> = members.collect::<Option<_>>()?;
        Some(GroupMetadataValue {
            protocol_type: CONSUMER_PROTOCOL_TYPE.into(),
            generation: self.group.epoch(),
            protocol: Some(protocol),
            leader: members.first().map(|member| member.member_id.clone()),
            current_state_timestamp: view.now.wall.0,
            members,
            topic_ids: Vec::new(),
        })
    }

    /// Returns the first protocol (a client-side assignor, such as `range`) that all classic members support.
    fn common_protocol(&self) -> Option<Str> {
        let mut lists = self.group.members().filter_map(|(_, member)| member.classic_protocols());
        let mut names: Vec<&Str> = lists.next()?.iter().map(|protocol| &protocol.name).collect();
        for list in lists {
            names.retain(|name| list.iter().any(|protocol| protocol.name == **name));
        }
        names.first().copied().cloned()
    }
}

impl ConsumerGroup {
    /// Whether the joining static member can replace the member with the same instance id without a rebalance.
    pub(in crate::groups) fn can_replace_without_rebalance(&self, joining: &JoinGroupRequest) -> bool {
        let predecessor = joining.group_instance_id.as_ref().and_then(|instance| self.static_member(instance));
        let subscription =
            joining.protocols.first().and_then(|first| consumer_protocol::subscription(first.metadata.clone()));
        let reads_the_same = predecessor.zip(subscription).is_some_and(|((_, member), subscription)| {
            BTreeSet::from_iter(self.topics_of(member)) == BTreeSet::from_iter(&subscription.topics)
        });
        // Every member must already have its target assignment. `is_settled` does not check that for static members
        // that have left temporarily, so compare the assignments here too.
        let has_target = |member: &Member| {
            let assigned = member.current.as_ref().map(|current| partitions_of(&current.assigned));
            assigned.as_ref() == member.target.as_deref()
        };
        reads_the_same && self.is_settled() && self.members().all(|(_, member)| has_target(member))
    }
}

fn to_classic_member(
    id: &Str,
    member: &Member,
    protocol: &Str,
    default_session: Duration,
    image: &MetadataImage,
) -> Option<MemberMetadata> {
    let known = member.subscription.as_deref()?;
    let classic =
        member.classic_protocols().and_then(|protocols| protocols.iter().find(|known| known.name == *protocol));
    let subscription = match classic {
        Some(protocol) => protocol.metadata.clone(),
        None => consumer_protocol::subscription_bytes(known.subscribed_topic_names.clone()),
    };
    let partitions = member.current.as_ref().map(|current| partitions_of(&current.assigned)).unwrap_or_default();
    Some(MemberMetadata {
        member_id: id.clone(),
        group_instance_id: known.instance_id.clone(),
        client_id: known.client_id.clone(),
        client_host: known.client_host.clone(),
        rebalance_timeout: known.rebalance_timeout_ms,
        session_timeout: as_millis(member.classic_session_timeout().unwrap_or(default_session)),
        assignment: consumer_protocol::assignment_bytes(&partitions, subscription.clone(), image)?,
        subscription,
    })
}

impl Member {
    /// The supported protocols of a classic member. `None` for a member of the consumer protocol.
    pub(super) fn classic_protocols(&self) -> Option<&[ClassicProtocol]> {
        Some(&self.subscription.as_ref()?.classic_member_metadata.as_ref()?.supported_protocols)
    }

    /// Returns the encoded subscription that a classic member sent with its first protocol. That is the protocol that
    /// the member's JoinGroup response names.
    pub(super) fn classic_subscription(&self) -> Option<Bytes> {
        self.classic_protocols()?.first().map(|protocol| protocol.metadata.clone())
    }

    pub(super) fn classic_session_timeout(&self) -> Option<Duration> {
        let classic = self.subscription.as_ref()?.classic_member_metadata.as_ref()?;
        Some(millis(classic.session_timeout_ms))
    }

    pub(super) fn rebalance_timeout(&self) -> Duration {
        millis(self.subscription.as_ref().map_or(0, |subscription| subscription.rebalance_timeout_ms))
    }
}
