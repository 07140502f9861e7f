//! Retains deleted topics so that they can be undeleted, and tracks which brokers still have their records.
//!
//! When a deleted topic with remote logs expires, its object storage prefix is marked as abandoned in the metadata. The
//! mark is removed once a broker reports that it has deleted the objects.

use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_metadata::{
    DeletedMirror, DeletedTopic, MetadataImage, MetadataRecord, PartitionImage, RecoveryState, TopicImage, features,
};
use raftsman_types::{BrokerId, DirectoryId, ErrorCode, PartitionEpoch, TopicId, TopicIdPartition, WallTime};

use super::assignment::{MAX_PARTITIONS_PER_REQUEST, check_limits};
use super::election::{Election, Target, directory_of, without};
use crate::decide::context::{
    BrokerReference, Decision, DecisionContext, Draft, RequestError, check_sender, rejection,
};

/// The limits on the number of deleted topics, and of their partitions, that are retained for undeletion. Above either
/// limit, the oldest deleted topics expire early.
const MAX_KEPT_TOPICS: usize = 1_000;
const MAX_KEPT_PARTITIONS: usize = 50_000;
/// The maximum number of object storage prefixes that await cleanup after their topics were deleted. Further prefixes
/// are not tracked, so their objects are never deleted. The limit is reached only if object storage fails for a long
/// time.
const MAX_ABANDONED_PREFIXES: usize = 100_000;

/// A broker's report that data of deleted topics is gone, either from its disks or from object storage.
#[derive(Debug, Clone, PartialEq)]
pub struct ReportRemovals {
    pub sender: BrokerReference,
    /// The sender's replicas of deleted topics whose files are gone. A topic may have been undeleted before this report
    /// arrives. The sender may then have replicated the records again, so an entry with an outdated partition epoch is
    /// ignored.
    pub lost: Vec<(TopicIdPartition, PartitionEpoch)>,
    /// Deleted topics whose objects the sender has finished removing from object storage.
    pub emptied: Vec<TopicId>,
}

/// Deletes a topic, and retains it for undeletion if possible. Call [`expire`] after a request's last deletion.
pub(in crate::decide) fn delete(context: &DecisionContext<'_>, draft: &mut Draft, topic: &TopicImage) {
    let topic_id = topic.id;
    let deleted_at = context.wall_time;
    let retention_ms = context.settings.deleted_topic_retention_ms;
    // An undeletion recreates all partitions in one metadata log entry, as a topic creation does. So retain the topic
    // for undeletion only if it is within the size limits for creating a topic.
    let replication_factor = topic.partitions.values().map(|state| state.replicas.len()).max().unwrap_or(0);
    let fits = check_limits(topic.partitions.len(), replication_factor, MAX_PARTITIONS_PER_REQUEST).is_ok();
    if retention_ms > 0 && fits && features::has_remote_logs(draft.image()) {
        let expires_at = WallTime(deleted_at.0.saturating_add(retention_ms));
        draft.push(MetadataRecord::KeepTopic { topic_id, deleted_at, expires_at });
    } else if draft.image().remote_logs_of(topic_id).next().is_some() {
        abandon_prefix(draft, topic_id, deleted_at);
    }
    record_deleted_mirror(draft, topic);
    draft.push(MetadataRecord::DeleteTopic { topic_id });
}

/// If `topic` is a mirror topic that has become writable, records its deletion, so that its cluster link does not copy
/// the topic from the source cluster again.
fn record_deleted_mirror(draft: &mut Draft, topic: &TopicImage) {
    let image = draft.image();
    let Some(mirror) = image.mirrors.get(&topic.id).filter(|it| it.state.is_writable()) else { return };
    if features::has_link_accounts(image) && image.links.get(&mirror.link).is_some_and(|link| link.id == mirror.link_id)
    {
        let link_id = mirror.link_id;
        let mirror = Some(Arc::new(DeletedMirror::of(mirror)));
        draft.push(MetadataRecord::SetDeletedMirror { link_id, topic: topic.name.clone(), mirror });
    }
}

fn abandon_prefix(draft: &mut Draft, topic_id: TopicId, deleted_at: WallTime) {
    if draft.image().abandoned_prefixes.len() < MAX_ABANDONED_PREFIXES {
        draft.push(MetadataRecord::SetAbandonedFolder { topic_id, deleted_at: Some(deleted_at) });
    }
}

/// Permanently removes the oldest deleted topics in excess of `MAX_KEPT_TOPICS` or `MAX_KEPT_PARTITIONS`. If `now` is
/// given, also removes the deleted topics that have expired by that time.
pub(in crate::decide) fn expire(now: Option<WallTime>, draft: &mut Draft) {
    let mut newest_first: Vec<_> = draft.image().deleted_topics.values().cloned().collect();
    newest_first.sort_by_key(|deleted| std::cmp::Reverse(deleted.deleted_at));
    let mut topics = 0;
    let mut partitions = 0;
    for deleted in newest_first {
        let is_over = now.is_some_and(|now| deleted.expires_at <= now);
        if !is_over {
            topics += 1;
            partitions += deleted.topic.partitions.len();
        }
        if is_over || topics > MAX_KEPT_TOPICS || partitions > MAX_KEPT_PARTITIONS {
            draft.push(MetadataRecord::ForgetTopic { topic_id: deleted.topic.id });
            if !deleted.remote_logs.is_empty() {
                abandon_prefix(draft, deleted.topic.id, deleted.deleted_at);
            }
            draft.may_split();
        }
    }
}

pub(in crate::decide) fn expire_topics(context: &DecisionContext<'_>) -> Decision<()> {
    let mut draft = Draft::new(context.image);
    expire(Some(context.wall_time), &mut draft);
    draft.finish(())
}

/// Returns the brokers that still have a deleted partition's records and can serve them now.
fn ready_holders(context: &DecisionContext<'_>, state: &PartitionImage) -> Vec<BrokerId> {
    let is_ready = |id: &BrokerId| {
        let directory = directory_of(state, *id).unwrap_or(DirectoryId::ZERO);
        let broker = context.image.broker(*id).filter(|_| context.image.is_active(*id));
        broker.is_some_and(|broker| broker.reaches(directory))
    };
    state.holders().into_iter().filter(is_ready).collect()
}

/// Checks that every partition of a deleted topic can get a leader that has all its records.
pub(in crate::decide) fn check_holders(
    context: &DecisionContext<'_>,
    deleted: &DeletedTopic,
) -> Result<(), RequestError> {
    let name = &deleted.topic.name;
    if let Some(first) = deleted.lost_partitions().next() {
        let lost = deleted.lost_partitions().count();
        let all = deleted.topic.partitions.len();
        let message = format!(
            "Topic '{name}' cannot be undeleted: no broker has all records of {name}-{first} any more (partitions \
             lost: {lost} of {all}). Brokers remove the files of deleted topics when disk space runs low. If there \
             is a backup, use raftsman restore."
        );
        return Err(rejection(ErrorCode::InvalidRequest, message));
    }
    let waiting = deleted.topic.partitions.iter().find(|(_, state)| ready_holders(context, state).is_empty());
    let Some((index, state)) = waiting else { return Ok(()) };
    let holders: Vec<String> = state.holders().iter().map(BrokerId::to_string).collect();
    let message = format!(
        "Topic '{name}' cannot be undeleted now: the records of {name}-{index} are only on brokers that are down or \
         have a failed or missing disk ({}). Start one of them and try again.",
        holders.join(", ")
    );
    Err(rejection(ErrorCode::BrokerNotAvailable, message))
}

/// Undeletes a topic that has passed [`check_holders`]. Only replicas that still have the records join the ISR or ELR.
/// The previous leader is preferred, because it may have records that were acknowledged with `acks=1`.
pub(in crate::decide) fn undelete_topic(
    context: &DecisionContext<'_>,
    draft: &mut Draft,
    deleted: &DeletedTopic,
    name: Arc<str>,
) {
    let topic_id = deleted.topic.id;
    let leaderless = |state: &Arc<PartitionImage>| {
        Arc::new(PartitionImage {
            isr: Vec::new(),
            elr: state.holders(),
            leader: None,
            last_known_leader: None,
            recovery_state: RecoveryState::Recovered,
            ..PartitionImage::clone(state)
        })
    };
    draft.push(MetadataRecord::ForgetTopic { topic_id });
    deleted.to_records(name, leaderless).for_each(|record| draft.push(record));
    draft.push(MetadataRecord::MarkUndeleted { topic_id, partitions: deleted.topic.partitions.len() as i32 });
    let Some(topic) = draft.image().topic(topic_id).cloned() else { return };
    // Elect a leader for each partition, which increases both its leader epoch and its partition epoch.
    for ((index, before), old) in topic.partitions.iter().zip(deleted.topic.partitions.values()) {
        let isr = ready_holders(context, old);
        let in_failed_directory = |id: &BrokerId| context.image.is_active(*id) && !isr.contains(id);
        let unsure = old.holders().into_iter().filter(in_failed_directory).collect();
        let wanted = Target { leader: isr.first().copied(), isr, unsure, ..Target::default() };
        let election = Election { context, draft, acceptable: &|id| wanted.isr.contains(&id) };
        if let Some(change) = election.change_for(&topic, *index, before, &wanted) {
            draft.push(MetadataRecord::ChangePartition(change));
        }
    }
}

/// Returns the partitions of deleted topics whose records `broker` is known to have.
pub(in crate::decide) fn held_by(image: &MetadataImage, broker: BrokerId) -> BTreeSet<TopicIdPartition> {
    let partitions = image.deleted_topics.iter().flat_map(|(topic_id, deleted)| {
        let held = deleted.topic.partitions.iter().filter(|(_, state)| state.holders().contains(&broker));
        held.map(|(partition, _)| TopicIdPartition { topic_id: *topic_id, partition: *partition })
    });
    partitions.collect()
}

pub(in crate::decide) fn report_removals(
    context: &DecisionContext<'_>,
    report: &ReportRemovals,
) -> Result<Decision<()>, RequestError> {
    check_sender(context.image, report.sender)?;
    let mut draft = Draft::new(context.image);
    for (at, epoch) in &report.lost {
        if let Some(record) = after_loss(context, &draft, report.sender.broker, *at, *epoch) {
            draft.push(record);
            draft.may_split();
        }
    }
    for topic_id in &report.emptied {
        if draft.image().abandoned_prefixes.contains_key(topic_id) {
            draft.push(MetadataRecord::SetAbandonedFolder { topic_id: *topic_id, deleted_at: None });
            draft.may_split();
        }
    }
    Ok(draft.finish(()))
}

fn after_loss(
    context: &DecisionContext<'_>,
    draft: &Draft,
    broker: BrokerId,
    at: TopicIdPartition,
    epoch: PartitionEpoch,
) -> Option<MetadataRecord> {
    let image = draft.image();
    let state = image.partition(at).or(image.deleted_partition(at)).filter(|state| state.partition_epoch == epoch)?;
    let Some(topic) = image.topic(at.topic_id) else {
        return state.holders().contains(&broker).then_some(MetadataRecord::DropHolder { at, broker });
    };
    // The topic was undeleted before this report arrived, so remove the lost replica from the live partition's ISR and
    // ELR.
    let election = Election { context, draft, acceptable: &|other| other != broker && image.is_active(other) };
    let wanted = Target { isr: without(&state.isr, broker), lost: vec![broker], ..Target::default() };
    election.change_for(topic, at.partition, state, &wanted).map(MetadataRecord::ChangePartition)
}
