//! Estimates the memory of stored groups and offsets. `tests/suite/budgets.rs` compares the estimates with allocations.

use raftsman_protocol::Str;

use super::consumer::Change;
use super::share::ShareChange;
use super::{Record, streams};
use crate::runtime::Record as _;

/// A group's entry in the state, and the first node of its map of topics.
pub const GROUP_BYTES: usize = 1_100;
/// A member of any type with its timers, but without its strings.
pub const MEMBER_BYTES: usize = 600;
/// An element of a list whose length a client chooses, with its entries in the group's indexes.
pub const ITEM_BYTES: usize = 96;
/// The maps and totals of a consumer, share or streams group.
const MEMBERSHIP_BYTES: usize = 3_000;
const RECORD_BYTES: usize = 400;
/// Every offset is charged for this much metadata, so that the usual short metadata can change at no cost.
const MIN_METADATA_BYTES: usize = 64;

pub fn offset_bytes(metadata: &str) -> usize {
    120 + metadata.len().max(MIN_METADATA_BYTES)
}

/// The memory that a group needs for each topic with offsets.
pub fn topic_bytes(group: &str, topic: &str) -> usize {
    1_000 + group.len() + topic.len()
}

/// The memory of an offset in an open transaction.
pub fn pending_offset_bytes(group: &str, topic: &str, metadata: &str) -> usize {
    1_000 + group.len() + topic.len() + metadata.len()
}

pub fn names_bytes(names: &[Str]) -> usize {
    names.iter().map(|name| ITEM_BYTES + name.len()).sum()
}

/// The memory that a record about a group's members leaves in the state, which is 0 for a tombstone.
pub(super) fn membership_bytes(record: &Record) -> usize {
    let Ok((key, Some(value))) = record.encode() else { return 0 };
    let decoded = match record {
        Record::Group { value: Some(group), .. } => {
            group.members.len() * 2 * ITEM_BYTES + size_of_val(&*group.topic_ids)
        }
        Record::Consumer { change: Change::Epoch(_), .. }
        | Record::Share { change: ShareChange::Epoch(_), .. }
        | Record::Streams { change: streams::Change::Epoch(_), .. } => MEMBERSHIP_BYTES,
        Record::Consumer { change: Change::Subscription(_, Some(member)), .. } => {
            MEMBER_BYTES + names_bytes(&member.subscribed_topic_names)
        }
        Record::Share { change: ShareChange::Subscription(_, Some(member)), .. } => {
            MEMBER_BYTES + names_bytes(&member.subscribed_topic_names)
        }
        Record::Streams { change: streams::Change::Member(_, Some(member)), .. } => {
            MEMBER_BYTES + member.client_tags.len() * ITEM_BYTES
        }
        // Assignments and topologies consist of numbers and short names. These take far more space in the in-memory
        // trees than in the encoded record.
        Record::Streams { .. } => 24 * value.len(),
        _ => 6 * value.len(),
    };
    RECORD_BYTES + key.len() + value.len() + decoded
}
