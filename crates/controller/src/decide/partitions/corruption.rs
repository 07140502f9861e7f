//! A corrupt replica names an intact one, which leads from then on.

use raftsman_metadata::{PartitionChange, PartitionImage, TopicImage};
use raftsman_types::{BrokerId, ErrorCode};

use super::election::{Election, Target, without};
use crate::decide::context::{DecisionContext, Draft};

/// A corrupt leader hands over and stays in sync, because it repairs its log in place. A follower
/// asks only if it has to be copied again, so it leaves the ISR and the ELR. Both get a new leader
/// epoch, which keeps the leader from adding that follower because of its earlier acks.
pub(super) fn rely_on_intact(
    context: &DecisionContext<'_>,
    draft: &Draft,
    (topic, partition, before): (&TopicImage, i32, &PartitionImage),
    (corrupt, intact): (BrokerId, BrokerId),
) -> Result<PartitionChange, ErrorCode> {
    let leads = before.leader == Some(corrupt);
    if corrupt == intact || !before.has_replica(corrupt) || !(leads || before.leader == Some(intact)) {
        return Err(ErrorCode::InvalidRequest);
    }
    if !before.isr.contains(&intact) || !draft.image().is_active(intact) {
        return Err(ErrorCode::IneligibleReplica);
    }
    let wanted = match leads {
        true => Target { isr: before.isr.clone(), leader: Some(intact), ..Target::default() },
        false => Target { isr: without(&before.isr, corrupt), lost: vec![corrupt], ..Target::default() },
    };
    let election = Election { context, draft, acceptable: &|id| id == intact };
    let change = election.change_for(topic, partition, before, &wanted).unwrap_or_default();
    Ok(PartitionChange { topic_id: topic.id, partition, bump_leader_epoch: true, ..change })
}
