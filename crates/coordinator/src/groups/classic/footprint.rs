//! Estimates the memory of a classic group's in-memory state. Assignments are counted with the group's stored record
//! instead.

use bytes::Bytes;
use raftsman_protocol::Str;
use raftsman_protocol::messages::join_group::JoinGroupRequest;

use super::{Group, Member};
use crate::groups::state::footprint::{GROUP_BYTES, ITEM_BYTES, MEMBER_BYTES};
use crate::runtime::{Budget, Budgets};

/// The memory that a group's maps allocate as soon as the group has members.
const MAPS_BYTES: usize = 4_000;

impl Group {
    pub(crate) fn bytes(&self) -> usize {
        let maps = if self.members.is_empty() { 0 } else { MAPS_BYTES };
        let topics = self.subscribed_topics.as_ref().map_or(0, |topics| topics.len() * ITEM_BYTES);
        let protocol_type = self.protocol_type.as_ref().map_or(0, |name| name.len());
        GROUP_BYTES + self.id.len() + protocol_type + maps + topics + self.member_bytes
    }

    pub(crate) fn update_charge(&mut self, budgets: &Budgets) {
        if self.is_vacant() {
            // Free the maps, because empty maps keep their allocations, and an empty group stays until its offsets
            // expire.
            (self.members, self.pending, self.static_members, self.supporters) = Default::default();
        }
        let bytes = self.bytes();
        self.charge.get_or_insert_with(|| budgets.charge(Budget::Groups)).set(bytes);
    }

    /// The memory that a JoinGroup request would add to `group`.
    pub(crate) fn join_bytes(group: Option<&Group>, client_id: &str, request: &JoinGroupRequest) -> usize {
        let asked: usize = request.protocols.iter().map(|it| protocol_bytes(&it.name, &it.metadata)).sum();
        let instance_id = request.group_instance_id.as_ref();
        let member = group.and_then(|group| {
            let predecessor = instance_id.and_then(|instance| group.static_members.get(instance));
            group.members.get(predecessor.unwrap_or(&request.member_id))
        });
        match member {
            Some(member) => (asked + client_id.len()).saturating_sub(member.protocols_bytes() + member.client_id.len()),
            None => MEMBER_BYTES + asked + 2 * (client_id.len() + instance_id.map_or(0, |id| id.len())),
        }
    }
}

impl Member {
    pub(super) fn bytes(&self) -> usize {
        let instance_id = self.instance_id.as_ref().map_or(0, |id| id.len());
        MEMBER_BYTES + self.id.len() + instance_id + self.client_id.len() + self.protocols_bytes()
    }

    fn protocols_bytes(&self) -> usize {
        self.protocols.iter().map(|(name, subscription)| protocol_bytes(name, subscription)).sum()
    }
}

pub(super) fn pending_bytes(member_id: &str) -> usize {
    MEMBER_BYTES / 2 + member_id.len()
}

fn protocol_bytes(name: &Str, subscription: &Bytes) -> usize {
    2 * ITEM_BYTES + name.len() + subscription.len()
}
