//! Handles a broker's report that its replica is corrupt. The report names an intact replica that should be the leader.

use raftsman_metadata::{PartitionChange, PartitionImage, TopicImage};
use raftsman_types::{BrokerId, ErrorCode};

use super::election::{Election, Target, without};
use crate::decide::context::{DecisionContext, Draft};

/// Handles a broker's report that its replica is corrupt. Returns the change that makes or keeps `intact` the leader.
///
/// A corrupt leader stays in the ISR, because it repairs its log in place. A corrupt follower leaves the ISR and the
/// ELR, because a follower reports corruption only if it has to replicate the log again. The leader epoch is always
/// bumped, so that the leader cannot add the follower back to the ISR based on acks from before the corruption.
pub(super) fn rely_on_intact(
    context: &DecisionContext<'_>,
    draft: &Draft,
    topic: &TopicImage,
    partition: i32,
    before: &PartitionImage,
    corrupt: BrokerId,
    intact: BrokerId,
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
