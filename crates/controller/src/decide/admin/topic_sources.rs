//! Creates topics with existing records: restored from a backup, or undeleted.

use std::sync::Arc;

use raftsman_metadata::features::{self, RAFTSMAN_METADATA_VERSION};
use raftsman_metadata::{
    MetadataImage, MetadataRecord, Operation, RemoteLogUse, Resource, RestoredTopic, Settings, TopicSource,
};
use raftsman_protocol::messages::create_topics::CreatableTopic;
use raftsman_settings::topic::REMOTE_STORAGE_ENABLE;
use raftsman_types::{ErrorCode, TopicId, TopicIdPartition, is_internal_topic};
use rand::Rng;

use super::allowance::Allowance;
use super::call::Call;
use super::configs::check_tiering;
use super::topic_plan::{Plan, add_topic, check_case, check_name, plan};
use crate::decide::brokers::producer_ids::raise_to;
use crate::decide::context::{Draft, RequestError, rejection};
use crate::decide::partitions::assignment::{check_limits, first_state};
use crate::decide::partitions::deleted;
use crate::decide::partitions::limits::Limits;

/// The limit for a restored partition's leader epoch. A billion more elections fit before the epoch overflows.
const MAX_FIRST_LEADER_EPOCH: i32 = 1 << 30;

/// Parses the `raftsman.source.*` configs of a requested topic, which name a backup or a deleted topic. Returns `None`
/// for an ordinary new topic.
pub(super) fn source_of(topic: &CreatableTopic) -> Result<Option<TopicSource>, RequestError> {
    let entries = topic.configs.iter().map(|entry| (&*entry.name, entry.value.as_deref().unwrap_or_default()));
    TopicSource::from_entries(entries).map_err(invalid)
}

/// Restores or undeletes a topic, and returns its ID. The Create permission has already been checked.
/// Repeating a completed request succeeds and changes nothing.
pub(super) fn create(
    call: &Call<'_>,
    draft: &mut Draft,
    topic: &CreatableTopic,
    source: &TopicSource,
    partitions_left: &mut usize,
    allowance: &mut Allowance,
    rng: &mut impl Rng,
) -> Result<TopicId, RequestError> {
    if !features::has_remote_logs(draft.image()) {
        let message = format!(
            "This cluster cannot restore topics yet: upgrade all nodes, then run kafka-features upgrade --feature \
             {RAFTSMAN_METADATA_VERSION}=2."
        );
        return Err(invalid(message));
    }
    let topic_id = match source {
        TopicSource::Deleted(topic_id) => *topic_id,
        TopicSource::Backup(_) if !call.is_authorized(Operation::Alter, Resource::Cluster) => {
            let message = "Restoring a topic from a backup requires the Alter permission on the cluster.";
            return Err(rejection(ErrorCode::ClusterAuthorizationFailed, message));
        }
        TopicSource::Backup(restored) => restored.topic_id,
    };
    if draft.image().topic(topic_id).is_some_and(|existing| *existing.name == *topic.name) {
        return Ok(topic_id);
    }
    match source {
        TopicSource::Deleted(_) => undelete(call, draft, &topic.name, topic_id, partitions_left, allowance)?,
        TopicSource::Backup(restored) => {
            let plan = plan(call.context, draft.image(), topic, partitions_left, rng)?;
            check_restored(draft.image(), restored, &plan)?;
            allowance.take(plan.replicas.len())?;
            raise_to(draft, restored.next_producer_id)?;
            draft.as_one_entry(|draft| restore(draft, &topic.name, restored, plan));
        }
    }
    Ok(topic_id)
}

fn invalid(message: impl Into<String>) -> RequestError {
    rejection(ErrorCode::InvalidRequest, message)
}

fn undelete(
    call: &Call<'_>,
    draft: &mut Draft,
    name: &str,
    topic_id: TopicId,
    partitions_left: &mut usize,
    allowance: &mut Allowance,
) -> Result<(), RequestError> {
    let Some(kept) = draft.image().deleted_topics.get(&topic_id).cloned() else {
        let message =
            format!("No deleted topic with the id {topic_id} can be undeleted: its retention period may have expired.");
        return Err(rejection(ErrorCode::UnknownTopicId, message));
    };
    let old = Resource::Topic(&kept.topic.name);
    // Renaming also requires Read on the old name, because different ACLs apply to the records under the new name.
    let may = call.is_authorized_by_either((Operation::Delete, Resource::Cluster), (Operation::Delete, old))
        && (name == &*kept.topic.name || call.is_authorized(Operation::Read, old));
    if !may {
        let message = "Undeleting a topic requires the Delete permission on it, and also Read if it gets another name.";
        return Err(rejection(ErrorCode::TopicAuthorizationFailed, message));
    }
    if name != &*kept.topic.name && is_internal_topic(name) {
        return Err(invalid(format!("{name} is the name of an internal topic. Choose another.")));
    }
    check_name(draft.image(), name).map_err(|error| match error.code {
        ErrorCode::TopicAlreadyExists => {
            rejection(error.code, format!("{} Choose another name with --as.", error.message))
        }
        _ => error,
    })?;
    check_case(call.context, draft.image(), name)?;
    check_tiering(call.context, draft.image(), &Settings::new(), &kept.settings)?;
    deleted::check_holders(call.context, &kept)?;
    let partitions = kept.topic.partitions.len();
    check_limits(partitions, 1, *partitions_left)?;
    Limits::new(call.context, draft.image()).check_undelete(name, &kept.topic)?;
    allowance.take(partitions)?;
    *partitions_left -= partitions;
    draft.as_one_entry(|draft| deleted::undelete_topic(call.context, draft, &kept, name.into()));
    Ok(())
}

fn check_restored(image: &MetadataImage, restored: &RestoredTopic, plan: &Plan) -> Result<(), RequestError> {
    let id = restored.topic_id;
    // A deleted topic's ID cannot be reused, because its objects in object storage are going to be deleted.
    let is_deleted = image.deleted_topics.contains_key(&id) || image.abandoned_prefixes.contains_key(&id);
    if id.0.is_zero() || is_deleted || image.topic(id).is_some() {
        return Err(invalid(format!("The topic id {id} is in use, or was until recently: restore with a new id.")));
    }
    if restored.partitions.len() != plan.replicas.len() {
        let restored = restored.partitions.len();
        let planned = plan.replicas.len();
        return Err(invalid(format!("The topic has {planned} partitions, but its source describes {restored}.")));
    }
    for (index, partition) in restored.partitions.iter().enumerate() {
        let epoch = partition.leader_epoch;
        let log = partition.log.as_ref();
        let problem = if !(0..=MAX_FIRST_LEADER_EPOCH).contains(&epoch.0) {
            "its leader epoch is out of range"
        } else if log.is_some_and(|log| log.last_epoch >= epoch) {
            "its leader epoch is not above that of its records"
        } else if log.is_some_and(|log| !log.is_valid()) {
            "its remote log is invalid"
        } else if log.is_some_and(|log| log.usage == RemoteLogUse::Tiered) && !is_tiered(&plan.configs) {
            "a tiered log needs remote.storage.enable=true"
        } else {
            continue;
        };
        return Err(invalid(format!("Partition {index} cannot be restored: {problem}.")));
    }
    Ok(())
}

fn is_tiered(settings: &Settings) -> bool {
    settings.get(REMOTE_STORAGE_ENABLE.name()).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

fn restore(draft: &mut Draft, name: &str, restored: &RestoredTopic, plan: Plan) {
    let topic_id = restored.topic_id;
    add_topic(draft, &name.into(), topic_id, plan.configs);
    for ((partition, replicas), source) in (0..).zip(plan.replicas).zip(&restored.partitions) {
        let mut state = first_state(draft.image(), name, replicas);
        state.leader_epoch = source.leader_epoch;
        // Start with only the leader in the ISR, because only the leader downloads the restored records.
        if source.log.as_ref().is_some_and(|log| log.usage == RemoteLogUse::Restoring) {
            state.isr.truncate(1);
        }
        draft.push(MetadataRecord::CreatePartition { topic_id, partition, state: Arc::new(state) });
        if let Some(log) = source.log.clone() {
            let at = TopicIdPartition { topic_id, partition };
            draft.push(MetadataRecord::SetRemoteLog { at, log: Some(Arc::new(log)) });
        }
    }
}
