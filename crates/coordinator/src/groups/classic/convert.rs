//! Online migration between classic groups and consumer groups (KIP-848).

use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_records::{
    ClassicMemberMetadata, ClassicProtocol, ConsumerGroupMemberMetadataValue,
};
use raftsman_types::ErrorCode;

use super::join::rejected_join;
use super::sync::rejected_sync;
use super::{Group, Member, as_millis};
use crate::groups::consumer_protocol::{self, Partitions};
use crate::groups::{EventContext, Reply};

impl Group {
    /// Converts the members for a consumer group. Returns each member's id, metadata and assigned partitions, or the
    /// reason why the group cannot be converted.
    pub(crate) fn to_consumer_members(
        &self,
        image: &MetadataImage,
    ) -> Result<Vec<(Str, ConsumerGroupMemberMetadataValue, Partitions)>, &'static str> {
        if !self.has_consumers() {
            return Err("the group does not use the consumer embedded protocol");
        }
        let convert = |member: &Member| {
            let (subscription, partitions) = self.to_consumer_member(member, image)?;
            Ok((member.id.clone(), subscription, partitions))
        };
        self.members.values().map(convert).collect()
    }

    fn to_consumer_member(
        &self,
        member: &Member,
        image: &MetadataImage,
    ) -> Result<(ConsumerGroupMemberMetadataValue, Partitions), &'static str> {
        const MALFORMED: &str = "the embedded consumer protocol is malformed";
        const CUSTOM_ASSIGNOR: &str = "an unsupported custom assignor is in use. Please refer to the documentation or switch to a \
                                       default assignor before re-attempting the upgrade";
        // Fall back to the member's first protocol, because the group has none before its first generation.
        let protocol = self.protocol.as_ref().or_else(|| member.protocols.first().map(|(name, _)| name));
        let subscription = consumer_protocol::subscription(member.subscription(protocol)).ok_or(MALFORMED)?;
        let assignment = consumer_protocol::assignment(member.assignment.clone()).ok_or(MALFORMED)?;
        if assignment.user_data.is_some_and(|data| !data.is_empty()) {
            return Err(CUSTOM_ASSIGNOR);
        }
        let protocol =
            |(name, metadata): &(Str, bytes::Bytes)| ClassicProtocol { name: name.clone(), metadata: metadata.clone() };
        let mut subscribed_topic_names: Vec<Str> = subscription.topics.iter().map(Str::detached).collect();
        subscribed_topic_names.sort();
        let value = ConsumerGroupMemberMetadataValue {
            instance_id: member.instance_id.clone(),
            rack_id: subscription.rack_id.as_ref().map(Str::detached),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            subscribed_topic_names,
            subscribed_topic_regex: None,
            rebalance_timeout_ms: as_millis(member.rebalance_timeout),
            server_assignor: None,
            classic_member_metadata: Some(ClassicMemberMetadata {
                session_timeout_ms: as_millis(member.session_timeout),
                supported_protocols: member.protocols.iter().map(protocol).collect(),
            }),
        };
        Ok((value, consumer_protocol::by_id(&assignment.assigned_partitions, image)))
    }

    /// Completes all pending JoinGroup and SyncGroup requests with REBALANCE_IN_PROGRESS, so that the members rejoin.
    pub(crate) fn fail_pending_requests(&mut self, ctx: &mut EventContext<'_>) {
        for member in self.members.values_mut() {
            if let Some(awaiting) = member.awaiting_join.take() {
                self.joined -= 1;
                let reply = rejected_join(awaiting.version, ErrorCode::RebalanceInProgress, member.id.clone());
                ctx.reply(awaiting.request, Reply::JoinGroup(reply));
            }
            if let Some(request) = member.awaiting_sync.take() {
                ctx.reply(request, Reply::SyncGroup(rejected_sync(ErrorCode::RebalanceInProgress)));
            }
        }
    }
}
