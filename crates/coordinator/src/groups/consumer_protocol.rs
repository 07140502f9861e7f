//! Encodes and decodes the consumer embedded protocol, which classic consumers send as opaque bytes: a version,
//! followed by a subscription or an assignment.

use std::cmp::min;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use raftsman_metadata::MetadataImage;
use raftsman_protocol::messages::consumer_protocol::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, TopicPartition,
};
use raftsman_protocol::{Message, Reader, Str};
use raftsman_types::{TopicId, Uuid};

use crate::runtime::versioned;

/// Partitions by topic id. No set is empty.
pub type Partitions = BTreeMap<Uuid, BTreeSet<i32>>;

/// The protocol type of Kafka's consumers.
pub(super) const CONSUMER_PROTOCOL_TYPE: &str = "consumer";

/// Reads a subscription. `None` if it is malformed.
pub(super) fn subscription(bytes: Bytes) -> Option<ConsumerProtocolSubscription> {
    read(bytes)
}

/// Reads the topics of a subscription. Like Kafka, this ignores the declared version and reads version 0, because some
/// clients omit the later fields.
pub(super) fn subscribed_topics(bytes: Bytes) -> Option<Vec<Str>> {
    let mut r = Reader::new(bytes);
    r.i16().ok()?;
    Some(ConsumerProtocolSubscription::decode(&mut r, 0).ok()?.topics)
}

/// Decodes an assignment, or returns `None` if it is malformed. An empty buffer is an empty assignment.
pub(super) fn assignment(bytes: Bytes) -> Option<ConsumerProtocolAssignment> {
    if bytes.is_empty() { Some(ConsumerProtocolAssignment::default()) } else { read(bytes) }
}

fn read<M: Message>(bytes: Bytes) -> Option<M> {
    let mut r = Reader::new(bytes);
    let version = known_version::<M>(&mut r)?;
    M::decode(&mut r, version).ok()
}

/// Reads the version prefix. A version newer than this release knows is read as the newest known version, which is safe
/// because newer versions only append fields.
fn known_version<M: Message>(r: &mut Reader) -> Option<i16> {
    let version = r.i16().ok().filter(|version| *version >= 0)?;
    Some(min(version, *M::VERSIONS.end()))
}

/// Encodes `partitions` as an assignment, in the protocol version of the member's encoded `subscription`.
pub(super) fn assignment_bytes(partitions: &Partitions, subscription: Bytes, image: &MetadataImage) -> Option<Bytes> {
    let version = known_version::<ConsumerProtocolAssignment>(&mut Reader::new(subscription))?;
    let existing = partitions.iter().filter_map(|(id, indexes)| Some((image.topic(TopicId(*id))?, indexes)));
    let assigned_partitions = existing.map(|(topic, indexes)| TopicPartition {
        topic: Str::copy_from(&topic.name),
        partitions: indexes.iter().copied().collect(),
    });
    let value = ConsumerProtocolAssignment { assigned_partitions: assigned_partitions.collect(), user_data: None };
    versioned(&value, version).ok()
}

/// Encodes a subscription to `topics` in the newest protocol version.
pub(super) fn subscription_bytes(topics: Vec<Str>) -> Bytes {
    let value = ConsumerProtocolSubscription { topics, ..ConsumerProtocolSubscription::default() };
    versioned(&value, *ConsumerProtocolSubscription::VERSIONS.end()).unwrap_or_default()
}

/// Groups partitions by topic id instead of topic name. Topics that do not exist are left out.
pub(super) fn by_id<'a>(topics: impl IntoIterator<Item = &'a TopicPartition>, image: &MetadataImage) -> Partitions {
    let mut partitions = Partitions::new();
    for topic in topics {
        if let Some(found) = image.topic_by_name(&topic.topic).filter(|_| !topic.partitions.is_empty()) {
            partitions.entry(found.id.0).or_default().extend(&topic.partitions);
        }
    }
    partitions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topics_are_read_whatever_version_is_declared() {
        for version in [-1_i16, 0, 1, 3, 99] {
            let bytes = Bytes::from([&version.to_be_bytes()[..], b"\0\0\0\x01\0\x01t\xff\xff\xff\xff"].concat());
            assert_eq!(subscribed_topics(bytes.slice(..8)), None);
            assert_eq!(subscribed_topics(bytes), Some(vec!["t".into()]), "{version}");
        }
    }
}
