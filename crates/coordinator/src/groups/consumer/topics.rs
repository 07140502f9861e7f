//! Resolves regular expressions to topics, and hashes a group's topics to detect metadata changes.

use std::collections::BTreeSet;

use raftsman_metadata::{MetadataImage, Operation, Resource};
use raftsman_protocol::Str;
use raftsman_types::BrokerId;

use super::assignor::ReplicaRacks;
use crate::ClientPattern;
use crate::groups::Subscriber;

/// Returns the topics that match `pattern` and that `subscriber` is authorized to describe.
pub(super) fn matching(image: &MetadataImage, subscriber: &Subscriber, pattern: &ClientPattern) -> Vec<Str> {
    let Subscriber { caller, authorizer } = subscriber;
    let names = image.topic_ids.keys().filter(|name| pattern.matches(name));
    let names = names.filter(|name| authorizer.permits(image, caller, Operation::Describe, Resource::Topic(name)));
    names.map(|name| Str::copy_from(name)).collect()
}

/// A hash that changes when one of the topics is created, deleted, recreated or gets more partitions. The hash is
/// stored with the group, so the algorithm must never change: FNV-1a of each name, id and partition count.
pub(in crate::groups) fn hash(image: &MetadataImage, names: &BTreeSet<Str>) -> i64 {
    const START: u64 = 0xcbf2_9ce4_8422_2325;
    let existing = names.iter().filter_map(|name| Some((name, image.topic_by_name(name)?)));
    let bytes = existing.flat_map(|(name, topic)| {
        let count = u32::try_from(topic.partitions.len()).unwrap_or(u32::MAX).to_be_bytes();
        name.as_str().bytes().chain([0]).chain(topic.id.0.0).chain(count)
    });
    fnv(START, bytes)
}

/// Returns, for each partition of the topics in `names`, the racks that its replicas are in.
pub(super) fn replica_racks<'a>(image: &'a MetadataImage, names: &BTreeSet<Str>) -> ReplicaRacks<'a> {
    let rack = |broker: &BrokerId| image.broker(*broker)?.rack.as_deref().filter(|rack| !rack.is_empty());
    let mut racks = ReplicaRacks::new();
    for topic in names.iter().filter_map(|name| image.topic_by_name(name)) {
        for (index, partition) in &topic.partitions {
            racks.insert((topic.id.0, *index), partition.replicas.iter().filter_map(rack).collect());
        }
    }
    racks
}

/// Adds the replicas' racks to a [`hash`] of topics, so that the result also changes when replicas move to other racks
/// (KIP-1101).
pub(super) fn hash_racks(hash: i64, racks: &ReplicaRacks<'_>) -> i64 {
    let each = racks.iter().flat_map(|((_, index), racks)| racks.iter().map(move |rack| (index, rack)));
    fnv(hash.cast_unsigned(), each.flat_map(|(index, rack)| rack.bytes().chain(index.to_be_bytes())))
}

fn fnv(start: u64, bytes: impl Iterator<Item = u8>) -> i64 {
    const PRIME: u64 = 0x0100_0000_01b3;
    bytes.fold(start, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(PRIME)).cast_signed()
}
