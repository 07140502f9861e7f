use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_protocol::messages::group_metadata_record::{GroupMetadataValue, MemberMetadata};
use raftsman_types::WallTime;

use super::member::{Member, millis};
use super::{Group, GroupState};
use crate::Incident;
use crate::groups::EventContext;
use crate::groups::Record;

/// The error for a group metadata record that is larger than `__consumer_offsets` accepts.
#[derive(Debug)]
pub(crate) struct RecordTooLarge;

/// The estimated bytes that each member adds to the group's record, excluding its strings and byte arrays.
const MEMBER_OVERHEAD: usize = 64;
/// The estimated size of a group's record without its members and group id, assuming typical protocol and leader names.
const GROUP_OVERHEAD: usize = 160;

impl Group {
    /// Writes the group's metadata record, with all members and their assignments, to `__consumer_offsets`.
    pub(crate) fn store_members(&self, ctx: &mut EventContext<'_>) -> Result<(), RecordTooLarge> {
        let record = self.record(ctx)?;
        ctx.write_remembered(record);
        Ok(())
    }

    /// Builds the group's metadata record. If its estimated size exceeds `ctx.max_record_bytes`, reports
    /// `Incident::GroupTooLarge` and fails.
    pub(crate) fn record(&self, ctx: &mut EventContext<'_>) -> Result<Record, RecordTooLarge> {
        let value = self.value(self.members.values().map(|member| self.member_value(member)).collect());
        let member_bytes: usize = value.members.iter().map(member_size).sum();
        let bytes = GROUP_OVERHEAD + self.id.len() + size_of_val(&*value.topic_ids) + member_bytes;
        if bytes > ctx.max_record_bytes {
            let limit = ctx.max_record_bytes;
            let members = value.members.len();
            ctx.report(Incident::GroupTooLarge { group: self.id.clone(), members, bytes, limit });
            return Err(RecordTooLarge);
        }
        Ok(Record::Group { group: self.id.clone(), value: Some(value) })
    }

    /// Writes the metadata record of a group that has become empty.
    pub(super) fn store_empty(&self, ctx: &mut EventContext<'_>) {
        ctx.write_remembered(Record::Group { group: self.id.clone(), value: Some(self.value(Vec::new())) });
    }

    fn value(&self, members: Vec<MemberMetadata>) -> GroupMetadataValue {
        GroupMetadataValue {
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            generation: self.generation,
            protocol: self.protocol.clone(),
            leader: self.leader.clone(),
            current_state_timestamp: self.state_since.0,
            members,
            topic_ids: self.topic_ids.clone(),
        }
    }

    fn member_value(&self, member: &Member) -> MemberMetadata {
        MemberMetadata {
            member_id: member.id.clone(),
            group_instance_id: member.instance_id.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            rebalance_timeout: as_millis(member.rebalance_timeout),
            session_timeout: as_millis(member.session_timeout),
            subscription: member.subscription(self.protocol.as_ref()),
            assignment: member.assignment.clone(),
        }
    }

    /// Restores a group from its record. Each member's session timeout starts now.
    pub(crate) fn restore(id: Str, stored: &GroupMetadataValue, ctx: &mut EventContext<'_>) -> Group {
        let mut group = Group::new(id, WallTime(stored.current_state_timestamp));
        group.protocol_type = Some(stored.protocol_type.clone()).filter(|name| !name.is_empty());
        group.generation = stored.generation;
        group.topic_ids.clone_from(&stored.topic_ids);
        if !stored.members.is_empty() {
            group.state = GroupState::Stable;
            group.protocol = stored.protocol.clone();
            group.leader = stored.leader.clone();
        }
        for stored_member in &stored.members {
            let member = restore_member(stored_member, group.protocol.as_ref(), ctx);
            group.insert_member(member);
            group.touch(ctx, &stored_member.member_id);
        }
        group.subscribed_topics = group.read_subscriptions();
        if group.members.len() > ctx.config.max_size {
            // `group.max.size` was lowered below the group's size. Rebalance, so that only the first members to rejoin
            // stay.
            group.rebalance(ctx);
        }
        group
    }
}

fn restore_member(stored: &MemberMetadata, protocol: Option<&Str>, ctx: &EventContext<'_>) -> Member {
    let session_timeout = millis(stored.session_timeout);
    Member {
        id: stored.member_id.clone(),
        instance_id: stored.group_instance_id.clone(),
        client_id: stored.client_id.clone(),
        client_host: stored.client_host.clone(),
        // The oldest record version has no rebalance timeout, so the session timeout is used instead.
        rebalance_timeout: if stored.rebalance_timeout < 0 {
            session_timeout
        } else {
            millis(stored.rebalance_timeout)
        },
        session_timeout,
        protocols: protocol.map(|name| (name.clone(), stored.subscription.clone())).into_iter().collect(),
        assignment: stored.assignment.clone(),
        awaiting_join: None,
        awaiting_sync: None,
        owes_sync: false,
        is_new: false,
        is_emptied: false,
        session_ends: ctx.now.monotonic,
        session_timer: None,
    }
}

fn member_size(member: &MemberMetadata) -> usize {
    let texts = [&member.member_id, &member.client_id, &member.client_host];
    let instance = member.group_instance_id.as_ref().map_or(0, Str::len);
    let texts: usize = texts.into_iter().map(Str::len).sum();
    texts + instance + member.subscription.len() + member.assignment.len() + MEMBER_OVERHEAD
}

/// Converts a duration to milliseconds for a record field, saturating at `i32::MAX`.
pub(crate) fn as_millis(duration: Duration) -> i32 {
    i32::try_from(duration.as_millis()).unwrap_or(i32::MAX)
}
