//! Online upgrade of a classic group to a consumer group (KIP-848).

use std::sync::Arc;

use raftsman_metadata::MetadataImage;
use raftsman_protocol::messages::consumer_group_records::ConsumerGroupTargetAssignmentMetadataValue;

use crate::groups::classic::Group;
use crate::groups::state::consumer::{Change, Current, Held, MemberState};

/// Returns the records that create a consumer group with the classic group's members and partitions. The generation
/// becomes the group epoch. The error says why the group cannot be converted.
pub(super) fn changes_from(classic: &Group, image: &MetadataImage) -> Result<Vec<Change>, &'static str> {
    let epoch = classic.generation();
    let mut changes = vec![Change::AssignmentEpoch(Some(ConsumerGroupTargetAssignmentMetadataValue {
        assignment_epoch: epoch,
        assignment_timestamp: 0,
    }))];
    for (id, subscription, partitions) in classic.to_consumer_members(image)? {
        let held = partitions.iter().map(|(topic, indexes)| (*topic, indexes.iter().map(|i| (*i, epoch)).collect()));
        let assigned: Held = held.collect();
        let state = MemberState::Stable;
        let current = Current { epoch, previous_epoch: epoch, state, assigned, revoking: Held::new() };
        changes.push(Change::Subscription(id.clone(), Some(Arc::new(subscription))));
        changes.push(Change::Target(id.clone(), Some(Arc::new(partitions))));
        changes.push(Change::Current(id, Some(Arc::new(current))));
    }
    Ok(changes)
}
