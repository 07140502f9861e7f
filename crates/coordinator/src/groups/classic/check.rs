use raftsman_protocol::Str;
use raftsman_types::ErrorCode;

use super::{Group, GroupState};

impl Group {
    /// Checks that the sender is a member. A static member is looked up by its instance id, and is fenced if that
    /// instance id now belongs to another member id (KIP-345).
    pub(super) fn check_member(&self, member_id: &str, instance_id: Option<&Str>) -> Result<(), ErrorCode> {
        match instance_id {
            Some(instance) => match self.static_members.get(instance) {
                None => Err(ErrorCode::UnknownMemberId),
                Some(current) if *current != *member_id => Err(ErrorCode::FencedInstanceId),
                Some(_) => Ok(()),
            },
            None if self.members.contains_key(member_id) => Ok(()),
            None => Err(ErrorCode::UnknownMemberId),
        }
    }

    pub(super) fn check_generation(&self, generation_id: i32) -> Result<(), ErrorCode> {
        if generation_id == self.generation { Ok(()) } else { Err(ErrorCode::IllegalGeneration) }
    }

    /// Checks that the sender of an OffsetCommit may commit. A consumer with manually assigned partitions, which sends
    /// a negative generation, may commit while the group is empty. A member may commit in the current generation,
    /// except in the state `CompletingRebalance`.
    pub(crate) fn check_commit(
        &self,
        generation_id: i32,
        member_id: &str,
        instance_id: Option<&Str>,
    ) -> Result<(), ErrorCode> {
        if generation_id < 0 && self.state == GroupState::Empty {
            return Ok(());
        }
        self.check_member(member_id, instance_id)?;
        self.check_generation(generation_id)?;
        if self.state == GroupState::CompletingRebalance { Err(ErrorCode::RebalanceInProgress) } else { Ok(()) }
    }

    /// Checks that the sender of a TxnOffsetCommit may commit. A request without a member id and a generation is
    /// accepted, because clients before Kafka 2.5 send neither.
    pub(crate) fn check_commit_in_transaction(
        &self,
        generation_id: i32,
        member_id: &str,
        instance_id: Option<&Str>,
    ) -> Result<(), ErrorCode> {
        let is_no_member = generation_id < 0 && member_id.is_empty() && instance_id.is_none();
        if is_no_member || generation_id < 0 && self.state == GroupState::Empty {
            return Ok(());
        }
        self.check_member(member_id, instance_id)?;
        self.check_generation(generation_id)
    }

    /// Checks that OffsetDelete is allowed for this group. If the group has members, they must be consumers, because
    /// only consumer subscriptions show which topics are still in use.
    pub(crate) fn check_delete_offsets(&self) -> Result<(), ErrorCode> {
        if self.is_in_use() && !self.has_consumers() { Err(ErrorCode::NonEmptyGroup) } else { Ok(()) }
    }

    /// Whether the group subscribes to `topic`. If the members are consumers whose subscriptions are unknown, the group
    /// is assumed to subscribe to all topics.
    pub(crate) fn is_subscribed_to(&self, topic: &Str) -> bool {
        self.subscribed_topics.as_ref().map_or(self.has_consumers(), |topics| topics.contains(topic))
    }
}
