//! Decides which brokers keep streams to each other, so that they notice a broken link before an election depends on it.
//!
//! The rule is symmetric, because a starting broker waits for its peers to connect.

use std::collections::BTreeSet;

use raftsman_metadata::MetadataImage;
use raftsman_types::BrokerId;

/// Each broker watches this many unfenced brokers on either side of it, in a ring ordered by ID. An unreachable broker
/// is therefore noticed before it has partitions, and any group of brokers watches some of the others.
const NEIGHBORS: usize = 3;
/// The coordinators of these topics exchange requests with the leaders of all partitions.
const HUB_TOPICS: [&str; 2] = ["__transaction_state", "__share_group_state"];

/// Returns the unfenced brokers that are unrelated to `me`. A broker is related if it shares a partition with `me`, or
/// is a neighbor in the ring. A broker with a replica of one of the `HUB_TOPICS` is related to all brokers.
pub(crate) fn unrelated(
    image: &MetadataImage,
    me: BrokerId,
    shares_partition: impl Fn(BrokerId) -> bool,
) -> BTreeSet<BrokerId> {
    let topics = HUB_TOPICS.iter().filter_map(|name| image.topic_by_name(name));
    let hubs = BTreeSet::from_iter(topics.flat_map(|topic| topic.partitions.values()).flat_map(|it| &it.replicas));
    let ring = image.brokers.range(me..).chain(image.brokers.range(..me));
    let others = Vec::from_iter(ring.filter(|(id, _)| **id != me && image.is_active(**id)));
    let distant = others.iter().take(others.len().saturating_sub(NEIGHBORS)).skip(NEIGHBORS);
    let is_related = |id: BrokerId| hubs.contains(&me) || hubs.contains(&id) || shares_partition(id);
    distant.map(|(id, _)| **id).filter(|id| !is_related(*id)).collect()
}
