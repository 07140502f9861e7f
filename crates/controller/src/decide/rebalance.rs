//! Returns leaderships to preferred replicas (`auto.leader.rebalance.enable`).

use raftsman_metadata::{MetadataImage, MetadataRecord, PartitionImage};

use super::election::{Electorate, Wanted, partitions_where};
use super::outcome::{Draft, Outcome};
use super::{Reply, Situation};

/// The most leaderships that move in one step while their leaders still serve. The next step
/// follows when all brokers have applied this one.
pub const LEADERS_MOVED_AT_ONCE: usize = 2000;

/// Whether the preferred replica could lead the partition but does not.
pub fn is_imbalanced(image: &MetadataImage, partition: &PartitionImage) -> bool {
    partition.leader.is_some()
        && partition.preferred_replica() != partition.leader
        && partition.preferred_replica().is_some_and(|id| partition.isr.contains(&id) && image.is_active(id))
}

pub(super) fn rebalance(situation: &Situation<'_>) -> Outcome {
    let image = situation.image;
    let mut draft = Draft::new(image);
    let stays = |p: &PartitionImage| p.preferred_replica().is_some_and(|id| !(situation.is_stopping)(id));
    let imbalanced = partitions_where(image, |p| is_imbalanced(image, p) && stays(p));
    for (topic, partition) in imbalanced.into_iter().take(LEADERS_MOVED_AT_ONCE) {
        let Some(before) = topic.partition(partition) else { continue };
        let electorate = Electorate { situation, draft: &draft, acceptable: &|id| image.is_active(id) };
        let wanted = Wanted { isr: before.isr.clone(), leader: before.preferred_replica(), ..Wanted::default() };
        if let Some(change) = electorate.settle(&topic, partition, before, &wanted) {
            draft.push(MetadataRecord::ChangePartition(change));
            draft.may_split();
        }
    }
    draft.with_reply(Reply::Done(Ok(())))
}
