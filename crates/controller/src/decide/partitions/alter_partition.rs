//! Handles AlterPartition, with which a leader changes its ISR (KIP-497, KIP-903, KIP-966). The request's epochs are
//! validated first.

use std::sync::Arc;

use raftsman_metadata::{
    BrokerState, MetadataImage, MetadataRecord, PartitionChange, PartitionImage, RecoveryState, TopicImage,
};
use raftsman_types::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, PartitionEpoch, TopicIdPartition};

use super::corruption::rely_on_intact;
use super::election::{Election, Target, change_between, is_directory_offline};
use super::reassignment::maybe_complete_reassignment;
use crate::decide::context::{BrokerReference, Decision, DecisionContext, Draft, RequestError, check_sender};

/// The maximum number of leader epoch bumps for one request. A replica can ask for a leader epoch above those in its
/// log (`PartitionIsr::log_epoch`). Each bump needs its own record, because older releases can replay only an increase
/// by one. A replica that needs more bumps sends another request.
const MAX_EPOCH_RECORDS: usize = 10_000;

/// A leader's request to change the ISR of its partitions.
#[derive(Debug, Clone, PartialEq)]
pub struct AlterPartition {
    /// The broker that sent the request, normally the partitions' leader.
    pub sender: BrokerReference,
    pub partitions: Vec<PartitionIsr>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct PartitionIsr {
    pub at: TopicIdPartition,
    /// The leader epoch that the sender knows.
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch that the sender knows. The request is rejected unless this is the current epoch.
    pub partition_epoch: PartitionEpoch,
    /// The new ISR. Each member has the broker epoch that the leader knows (KIP-903).
    pub new_isr: Vec<BrokerReference>,
    /// Whether the leader has recovered from an unclean election.
    pub recovered: bool,
    /// If set, this is not an ISR change: the sender asks the controller to raise the partition's leader epoch above
    /// this value, the last epoch in the sender's log. Followers may also send such a request.
    pub log_epoch: Option<LeaderEpoch>,
    /// If set, this is not an ISR change: the sender reports that its own replica is corrupt, and names an intact
    /// replica that should become or remain the leader.
    pub intact_replica: Option<BrokerId>,
    /// If set, this is not an ISR change: the leader reports that the whole ISR has flushed the committed records.
    pub is_flush_report: bool,
}

/// The result for one partition of an `AlterPartition` request.
#[derive(Debug, Clone, PartialEq)]
pub struct PartitionIsrResult {
    pub at: TopicIdPartition,
    pub error: ErrorCode,
    /// The partition's state now, if it exists.
    pub state: Option<Arc<PartitionImage>>,
}

pub(in crate::decide) fn alter_partition(
    context: &DecisionContext<'_>,
    request: &AlterPartition,
) -> Result<Decision<Vec<PartitionIsrResult>>, RequestError> {
    check_sender(context.image, request.sender)?;
    let mut draft = Draft::new(context.image);
    let mut errors = Vec::with_capacity(request.partitions.len());
    for wanted in &request.partitions {
        errors.push(match alter_one(context, &draft, request.sender, wanted) {
            Ok(change) => {
                let times = epochs_missing(wanted).min(MAX_EPOCH_RECORDS / request.partitions.len()).max(1);
                for change in change.iter().cycle().take(times) {
                    draft.push(MetadataRecord::ChangePartition(change.clone()));
                    draft.may_split();
                }
                ErrorCode::None
            }
            Err(error) => error,
        });
    }
    let results = request.partitions.iter().zip(errors);
    let results = results
        .map(|(wanted, error)| PartitionIsrResult {
            at: wanted.at,
            error,
            state: draft.image().partition(wanted.at).cloned(),
        })
        .collect();
    Ok(draft.finish(results))
}

/// Returns how far the partition's leader epoch must increase to exceed every epoch in the sender's log. A log can have
/// higher epochs if the metadata was restored from a backup, or if the log comes from another cluster.
fn epochs_missing(wanted: &PartitionIsr) -> usize {
    let missing = wanted.log_epoch.map_or(0, |epoch| i64::from(epoch.0) + 1 - i64::from(wanted.leader_epoch.0));
    usize::try_from(missing).unwrap_or(0)
}

fn alter_one(
    context: &DecisionContext<'_>,
    draft: &Draft,
    sender: BrokerReference,
    wanted: &PartitionIsr,
) -> Result<Option<PartitionChange>, ErrorCode> {
    let image = draft.image();
    let topic = image.topic(wanted.at.topic_id).ok_or(ErrorCode::UnknownTopicId)?;
    let before = topic.partition(wanted.at.partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    if epochs_missing(wanted) > 0 && wanted.leader_epoch == before.leader_epoch && before.has_replica(sender.broker) {
        let topic_id = topic.id;
        let partition = wanted.at.partition;
        return Ok(Some(PartitionChange { topic_id, partition, bump_leader_epoch: true, ..Default::default() }));
    }
    if let Some(intact) = wanted.intact_replica {
        if wanted.leader_epoch != before.leader_epoch {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        return rely_on_intact(context, draft, topic, wanted.at.partition, before, sender.broker, intact).map(Some);
    }
    check_epochs(sender.broker, before, wanted)?;
    if wanted.is_flush_report {
        return Ok(Some(raise_durability(image, topic, wanted.at.partition, before)));
    }
    check_members(image, sender, before, wanted)?;
    let isr: Vec<BrokerId> = wanted.new_isr.iter().map(|member| member.broker).collect();
    // A follower can catch up between two failures of its link, but would soon delay writes again.
    let is_cut_off =
        |id: &BrokerId| !before.isr.contains(id) && context.reports.fitness().is_broken(*id, sender.broker);
    if isr.iter().any(is_cut_off) && before.isr.len() >= image.min_insync_replicas(topic, before) {
        return Err(ErrorCode::IneligibleReplica);
    }
    let is_same = isr.len() == before.isr.len() && isr.iter().all(|id| before.isr.contains(id));
    let isr = if is_same { before.isr.clone() } else { isr };
    let election = Election {
        context,
        draft,
        // Accept only the sender as the leader, even if it is in controlled shutdown. `check_epochs` has verified that
        // it is the current leader.
        acceptable: &|id| id == sender.broker,
    };
    let settled = election.change_for(topic, wanted.at.partition, before, &Target { isr, ..Target::default() });
    let mut after = settled.map_or_else(|| before.as_ref().clone(), |change| change.applied_to(before));
    if wanted.recovered {
        after.recovery_state = RecoveryState::Recovered;
    }
    let after = maybe_complete_reassignment(context, draft, topic, wanted.at.partition, after);
    Ok(change_between(topic, wanted.at.partition, before, &after))
}

/// Handles a flush report by raising `PartitionImage::durability` to the current setting. The report does not cover
/// replicas in the ELR. The partition epoch increases even if the durability stays, because the leader waits for that.
fn raise_durability(
    image: &MetadataImage,
    topic: &TopicImage,
    partition: i32,
    before: &PartitionImage,
) -> PartitionChange {
    let durability = before.elr.is_empty().then(|| image.durability_of(&topic.name, &before.replicas));
    PartitionChange { topic_id: topic.id, partition, durability, ..Default::default() }
}

fn check_epochs(sender: BrokerId, before: &PartitionImage, wanted: &PartitionIsr) -> Result<(), ErrorCode> {
    if wanted.leader_epoch < before.leader_epoch {
        return Err(ErrorCode::FencedLeaderEpoch);
    }
    // An epoch above this controller's value must come from a newer controller, so this one is no longer active.
    if wanted.leader_epoch > before.leader_epoch || wanted.partition_epoch > before.partition_epoch {
        return Err(ErrorCode::NotController);
    }
    if before.leader != Some(sender) {
        return Err(ErrorCode::InvalidRequest);
    }
    if wanted.partition_epoch < before.partition_epoch {
        return Err(ErrorCode::InvalidUpdateVersion);
    }
    Ok(())
}

fn check_members(
    image: &MetadataImage,
    sender: BrokerReference,
    before: &PartitionImage,
    wanted: &PartitionIsr,
) -> Result<(), ErrorCode> {
    let members = &wanted.new_isr;
    let is_twice = |at: usize| members[..at].iter().any(|other| other.broker == members[at].broker);
    if members.len() > before.replicas.len()
        || !members.iter().all(|member| before.has_replica(member.broker))
        || !members.iter().any(|member| member.broker == sender.broker)
        || (0..members.len()).any(is_twice)
    {
        return Err(ErrorCode::InvalidRequest);
    }
    // No other replica can be in sync before the leader has recovered (KIP-704).
    if before.recovery_state == RecoveryState::Recovering && !wanted.recovered && members.len() > 1 {
        return Err(ErrorCode::InvalidRequest);
    }
    let is_eligible = |member: &BrokerReference| {
        if member.broker == sender.broker {
            return member.broker_epoch == sender.broker_epoch || member.broker_epoch == BrokerEpoch::NONE;
        }
        // Also check that the replica's log directory is online. A leader may try to add a follower back to the ISR
        // before it learns that the follower's disk has failed.
        image.broker(member.broker).is_some_and(|b| {
            b.broker_epoch == member.broker_epoch
                && b.state == BrokerState::Unfenced
                && !is_directory_offline(b, before)
        })
    };
    if members.iter().all(is_eligible) { Ok(()) } else { Err(ErrorCode::IneligibleReplica) }
}
