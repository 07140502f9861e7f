//! Replication lag: the committed records that this broker's follower replicas lack.
//!
//! A follower learns the leader's high watermark only from its subscription, which a throttle or a full disk keeps
//! silent. It therefore asks the leader for the lag of a consumer at its own log end.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use futures::future::join_all;
use raftsman_env::task::spawn_blocking;
use raftsman_metadata::MetadataImage;
use raftsman_types::{BrokerId, TopicIdPartition};

use super::{Position, remote};
use crate::partition::Partition;
use crate::replicas::Replicas;
use crate::subscriptions::fetch_state::LeaderAddress;

const MAX_POSITIONS_PER_REQUEST: usize = 10_000;
/// The value of `parts` that disables the leader's timestamp lookups in log files, because replication lag needs no
/// timestamps. The leader divides its time limit for those lookups by `parts`, so this value leaves it no time.
const WITHOUT_LOOKUPS: u32 = u32::MAX;

/// The lag of the replicas that do not lead, by topic name and partition. `None` if it is unknown.
pub type ReplicationLags = BTreeMap<(Arc<str>, i32), Option<i64>>;

/// See [`ReplicaManager::replication_lags`](crate::ReplicaManager::replication_lags).
pub(crate) async fn replication_lags(
    replicas: &Arc<Replicas>,
    wanted: Option<&HashSet<TopicIdPartition>>,
) -> Option<ReplicationLags> {
    let core = &replicas.core;
    let (image, me) = (core.image(), core.me());
    // The image is empty from the start of the process until a controller has responded.
    image.broker(me)?;
    // Without a controller, the broker does not learn that it has left an ISR.
    let is_isr_current = core.contact.is_live(core.now());
    let mut lags = ReplicationLags::new();
    let mut by_leader = BTreeMap::<BrokerId, Vec<Arc<Partition>>>::new();
    for topic in image.topics.values() {
        for (index, partition) in topic.partitions.iter().filter(|(_, it)| it.has_replica(me) && it.leader != Some(me))
        {
            let at = TopicIdPartition { topic_id: topic.id, partition: *index };
            if wanted.is_some_and(|wanted| !wanted.contains(&at)) {
                continue;
            }
            // A record is committed only when all in-sync replicas have it.
            let is_in_sync = is_isr_current && partition.isr.contains(&me);
            lags.insert((topic.name.clone(), *index), is_in_sync.then_some(0));
            if !is_in_sync && let Some((leader, replica)) = partition.leader.zip(replicas.partitions.responsive(at)) {
                by_leader.entry(leader).or_default().push(replica);
            }
        }
    }
    let asked = by_leader.into_iter().map(|(leader, followers)| ask_leader(replicas, &image, leader, followers));
    lags.extend(join_all(asked).await.into_iter().flatten().flatten());
    Some(lags)
}

/// Returns `None` if the leader does not respond.
async fn ask_leader(
    replicas: &Replicas,
    image: &MetadataImage,
    leader: BrokerId,
    followers: Vec<Arc<Partition>>,
) -> Option<ReplicationLags> {
    let address = LeaderAddress::of(image, leader)?;
    // Read the log end offsets on a blocking thread, because a replica's lock may be held during a disk write.
    let read_ends = move || Vec::from_iter(followers.iter().map(|replica| (replica.at, replica.log_end().end)));
    let ends: Vec<Position> = spawn_blocking(read_ends).await.ok()?;
    let mut lags = ReplicationLags::new();
    for ends in ends.chunks(MAX_POSITIONS_PER_REQUEST) {
        let unread =
            remote::ask(&replicas.core, &replicas.lag_channels, leader, &address, ends, WITHOUT_LOOKUPS).await?;
        for ((at, _), unread) in ends.iter().zip(unread) {
            lags.insert((image.topic(at.topic_id)?.name.clone(), at.partition), unread.and_then(|it| it.records));
        }
    }
    Some(lags)
}
