//! Registers a broker after its start (KIP-631, KIP-966).

use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_metadata::features::{self, FeatureRange};
use raftsman_metadata::{
    BrokerRegistration, BrokerState, Durability, MetadataImage, MetadataRecord, PartitionImage, RecoveryState,
};
use raftsman_settings::{node, topic};
use raftsman_types::{BrokerEpoch, DirectoryId, ErrorCode, TopicIdPartition};

use super::generations::stale_directories;
use super::registration_request::RegisterBroker;
use crate::decide::context::{Decision, DecisionContext, Draft, Liveness, RequestError, rejection};
use crate::decide::partitions::deleted::held_by;
use crate::decide::partitions::election::{
    Election, Target, change_between, directory_of, only_directory, partitions_where, without,
};

const MAX_LISTENERS: usize = 64;
pub(super) const MAX_DIRECTORIES: usize = 1024;
const MAX_FEATURES: usize = 256;
const MAX_NAME_BYTES: usize = 1024;

/// A successful registration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Registered {
    pub broker_epoch: BrokerEpoch,
    pub cluster_id: Arc<str>,
}

/// The state of a restarted broker's replica, as inferred from the broker's registration request.
enum ReplicaState {
    /// The replica has every record that it ever acknowledged.
    Kept,
    /// The replica may lack the last records, or cannot be accessed.
    Unsure,
    /// The replica's directory is missing, and may return.
    Detached,
    /// The replica's directory was restored from an older copy, so the replica lacks the records written since.
    Stale,
    /// The replica is known to lack records.
    Lost,
}

struct ReportedLosses {
    corrupt: BTreeSet<TopicIdPartition>,
    missing: BTreeSet<TopicIdPartition>,
    stale: BTreeSet<DirectoryId>,
}

pub(in crate::decide) fn register(
    context: &DecisionContext<'_>,
    request: &RegisterBroker,
) -> Result<Decision<Registered>, RequestError> {
    let image = context.image;
    let Some(cluster_id) = image.cluster_id.clone() else {
        return Err(rejection(ErrorCode::NotController, "the cluster is not formed yet: try again"));
    };
    check(context, request)?;
    let present = image.broker(request.broker);
    if let Some(present) = present
        && *registration(request, Some(present), present.broker_epoch, present.state) == **present
        && !reports_new_losses(request, present)
    {
        // The same incarnation is retrying, because it did not receive the first response.
        let reply = Registered { broker_epoch: present.broker_epoch, cluster_id };
        return Ok(Decision::unchanged(reply));
    }
    let mut draft = Draft::new(image);
    let present = present.map(|p| &**p);
    withdraw_replicas(context, &mut draft, request, present);
    let broker_epoch = BrokerEpoch(draft.next_version() as i64);
    let registration = registration(request, present, broker_epoch, BrokerState::Fenced);
    draft.push(MetadataRecord::RegisterBroker(registration));
    Ok(draft.finish(Registered { broker_epoch, cluster_id }))
}

/// Whether a running broker is registering again to report corrupt or missing replicas. Such a request looks like a
/// retry, which would get the existing broker epoch. But the broker waits for a new broker epoch, so it must get one
/// even if no partition changes.
fn reports_new_losses(request: &RegisterBroker, present: &BrokerRegistration) -> bool {
    let runs_under_it = request.clean_shutdown_epoch == present.broker_epoch;
    runs_under_it && !(request.corrupt.is_empty() && request.missing.is_empty())
}

fn registration(
    request: &RegisterBroker,
    present: Option<&BrokerRegistration>,
    broker_epoch: BrokerEpoch,
    state: BrokerState,
) -> Arc<BrokerRegistration> {
    Arc::new(BrokerRegistration {
        id: request.broker,
        broker_epoch,
        incarnation: request.incarnation,
        listeners: request.listeners.clone(),
        inter_broker_listener: request.inter_broker_listener.clone(),
        rack: request.rack.clone(),
        directories: request.directories.clone(),
        offline_directories: possibly_failed_directories(request, present),
        state,
        features: request.features.clone(),
        boot_id: request.boot_id.clone(),
        log_durability: request.log_durability,
        is_cordoned: request.is_cordoned,
    })
}

/// Returns the broker's previously known log directories that may have failed rather than been removed. The request
/// says only how many directories have failed, not which, so any missing directory may be one of them.
fn possibly_failed_directories(request: &RegisterBroker, present: Option<&BrokerRegistration>) -> Vec<DirectoryId> {
    let Some(present) = present.filter(|_| request.offline_directories > 0) else { return Vec::new() };
    known_directories(present).filter(|directory| !request.directories.contains(directory)).copied().collect()
}

fn known_directories(present: &BrokerRegistration) -> impl Iterator<Item = &DirectoryId> {
    present.directories.iter().chain(&present.offline_directories)
}

fn check(context: &DecisionContext<'_>, request: &RegisterBroker) -> Result<(), RequestError> {
    let id = request.broker;
    if let Some(present) = context.image.broker(id)
        && present.incarnation != request.incarnation
        && may_be_another(present, request, (context.liveness)(id))
    {
        let message = format!("another process is running as broker {id}: give each broker a unique node.id");
        return Err(rejection(ErrorCode::DuplicateBrokerRegistration, message));
    }
    let invalid = |message: String| Err(rejection(ErrorCode::InvalidRegistration, message));
    if id.0 < 0 {
        return invalid(format!("node.id {id} is negative"));
    }
    if !request.listeners.iter().any(|listener| listener.name == request.inter_broker_listener) {
        return invalid(format!(
            "broker {id} has no listener of the name {}, its inter-broker listener",
            request.inter_broker_listener
        ));
    }
    if request.directories.is_empty() {
        return invalid(format!("broker {id} names no log directory"));
    }
    let mut directories = request.directories.clone();
    directories.sort_unstable();
    if directories.windows(2).any(|pair| pair[0] == pair[1]) || directories.contains(&DirectoryId::ZERO) {
        return invalid(format!("broker {id} names a log directory twice, or one without an id"));
    }
    let texts = request.listeners.iter().flat_map(|l| [&l.name, &l.host]);
    let texts = texts.chain(request.features.iter().map(|(name, _, _)| name));
    let mut texts = texts.chain([&request.boot_id]).chain(&request.rack);
    if request.listeners.len() > MAX_LISTENERS
        || directories.len().saturating_add(request.offline_directories) > MAX_DIRECTORIES
        || request.generations.len() > MAX_DIRECTORIES
        || request.features.len() > MAX_FEATURES
        || texts.any(|text| text.len() > MAX_NAME_BYTES)
    {
        return invalid(format!("the registration of broker {id} exceeds the size limits"));
    }
    // Admit a broker that does not list one of Kafka's features at all, by treating the finalized level as supported.
    // This is safe because a feature that needs several brokers to cooperate stays off while such a broker is
    // registered (see `features::brokers_without`).
    let kafkas = context.image.features.iter().filter(|(name, _)| &***name != features::RAFTSMAN_METADATA_VERSION);
    let unnamed = kafkas.map(|(name, level)| (Arc::clone(name), *level, *level));
    let supported: Vec<FeatureRange> = request.features.iter().cloned().chain(unnamed).collect();
    features::check_supported(context.image, &format!("broker {id}"), &supported)
        .map_err(|message| rejection(ErrorCode::UnsupportedVersion, message))
}

/// Detects a duplicate `node.id`: returns whether the process that is already registered may still be running.
///
/// A newly active controller may not have had a heartbeat from the registered process yet (`Liveness::Unheard`). In
/// that case a request with the same listeners counts as a restart, because two processes cannot listen on one address.
/// A request with different listeners is rejected until the old session expires.
fn may_be_another(present: &BrokerRegistration, request: &RegisterBroker, liveness: Liveness) -> bool {
    match liveness {
        Liveness::Lives => true,
        Liveness::Unheard => present.state != BrokerState::Fenced && present.listeners != request.listeners,
        Liveness::Gone => false,
    }
}

/// Removes a registering broker from every ISR, because it starts fenced. Also removes it from the ELR of each
/// partition for which it may lack records. The partitions that it led get another leader or become leaderless. Their
/// leader epoch always increases, so the broker never resumes leading in an old epoch.
fn withdraw_replicas(
    context: &DecisionContext<'_>,
    draft: &mut Draft,
    request: &RegisterBroker,
    present: Option<&BrokerRegistration>,
) {
    let id = request.broker;
    let losses = ReportedLosses {
        corrupt: request.corrupt.iter().copied().collect(),
        missing: request.missing.iter().copied().collect(),
        stale: stale_directories(context.image, context.reports, request),
    };
    let is_from_kafka = context.image.origin.zip(present).is_some_and(|(origin, it)| origin.is_source_of(it));
    for (topic, partition) in partitions_where(context.image, |p| p.has_replica(id)) {
        let Some(before) = topic.partition(partition) else { continue };
        let at = TopicIdPartition { topic_id: topic.id, partition };
        let replica_state = replica_state(request, &losses, at, present, before, is_from_kafka);
        let mut wanted = Target { isr: without(&before.isr, id), registering: Some(id), ..Target::default() };
        match replica_state {
            ReplicaState::Kept => {}
            ReplicaState::Unsure | ReplicaState::Detached => wanted.unsure.push(id),
            ReplicaState::Stale | ReplicaState::Lost => wanted.lost.push(id),
        }
        let image = draft.image();
        let election = Election { context, draft, acceptable: &|other| other != id && image.is_active(other) };
        let settled = election.change_for(&topic, partition, before, &wanted);
        let mut after = settled.as_ref().map_or_else(|| before.as_ref().clone(), |change| change.applied_to(before));
        record_directory(&mut after, request, &replica_state);
        let was_awaited = before.holders().contains(&id) || before.last_known_leader == Some(id);
        if matches!(replica_state, ReplicaState::Stale) && was_awaited && after.leader.is_none() {
            // The leaderless partition was waiting for this replica, which has returned as an outdated copy. Mark the
            // partition as recovering, so that if no eligible replica returns, the election compares all replicas'
            // logs.
            after.recovery_state = RecoveryState::Recovering;
        }
        let weakest =
            image.durability_of(&topic.name, &after.replicas).min(broker_durability(image, &topic.name, request));
        after.durability = before.durability.min(weakest);
        if let Some(change) = change_between(&topic, partition, before, &after) {
            draft.push(MetadataRecord::ChangePartition(change));
            draft.may_split();
        }
    }
    for at in held_by(context.image, id) {
        let Some(state) = context.image.deleted_partition(at) else { continue };
        let is_dropped = match replica_state(request, &losses, at, present, state, is_from_kafka) {
            ReplicaState::Kept => false,
            // This replica of a deleted topic may lack records. Keep the broker among the partition's holders (the
            // brokers that have its records) only if it is the last one, just as a live partition keeps its last known
            // leader.
            ReplicaState::Unsure | ReplicaState::Detached | ReplicaState::Stale => state.holders().len() > 1,
            ReplicaState::Lost => true,
        };
        if is_dropped {
            draft.push(MetadataRecord::DropHolder { at, broker: id });
            draft.may_split();
        }
    }
}

/// Returns the strongest durability that the registering broker provides for the topic, which is the broker's own
/// `log.durability`. If a dynamic topic or cluster setting overrides that value, returns `Flushed`: the caller takes a
/// minimum, so the strongest level has no effect.
fn broker_durability(image: &MetadataImage, topic: &str, request: &RegisterBroker) -> Durability {
    let decided_by_setting = image.topic_setting(topic, topic::DURABILITY).is_some()
        || image.cluster_setting(node::LOG_DURABILITY).is_some();
    if decided_by_setting { Durability::Flushed } else { request.log_durability }
}

fn replica_state(
    request: &RegisterBroker,
    losses: &ReportedLosses,
    at: TopicIdPartition,
    present: Option<&BrokerRegistration>,
    partition: &PartitionImage,
    is_from_kafka: bool,
) -> ReplicaState {
    let known = directory_of(partition, request.broker).unwrap_or(DirectoryId::ZERO);
    let is_there = |directory: &DirectoryId| request.directories.contains(directory);
    let some_failed = request.offline_directories > 0;
    let directory_is_gone = if known == DirectoryId::ZERO {
        // The metadata does not say which log directory holds the replica. If any of the broker's directories has
        // failed or disappeared, assume that the replica was in it.
        some_failed || present.is_some_and(|present| !known_directories(present).all(is_there))
    } else {
        !is_there(&known)
    };
    if losses.corrupt.contains(&at) {
        return ReplicaState::Lost;
    }
    if directory_is_gone && !some_failed {
        // The replica's directory is missing. If the metadata says which directory that is, it may return (`Detached`).
        // Otherwise the replica is lost: even if a directory returned, the controller could not tell whether the
        // replica is in it.
        return if known == DirectoryId::ZERO { ReplicaState::Lost } else { ReplicaState::Detached };
    }
    if losses.stale.contains(&known) || (known == DirectoryId::ZERO && !losses.stale.is_empty()) {
        return ReplicaState::Stale;
    }
    if directory_is_gone || losses.missing.contains(&at) {
        return ReplicaState::Unsure;
    }
    let Some(present) = present else {
        return if partition.durability == Durability::Flushed { ReplicaState::Kept } else { ReplicaState::Unsure };
    };
    let is_clean = request.clean_shutdown_epoch == present.broker_epoch;
    let same_boot = !request.boot_id.is_empty() && request.boot_id == present.boot_id;
    match partition.durability {
        _ if is_clean => ReplicaState::Kept,
        // A replica taken over from Kafka may lack records, because Kafka acknowledges them before they are flushed.
        _ if is_from_kafka => ReplicaState::Unsure,
        Durability::Flushed => ReplicaState::Kept,
        Durability::Written if same_boot => ReplicaState::Kept,
        Durability::Written => ReplicaState::Unsure,
    }
}

/// Updates the replica's entry in `PartitionImage::directories` if the registering broker no longer has the log
/// directory that the entry names. The old entry is kept in two cases:
///
/// - The directory may merely have failed, and the replica must not be recreated elsewhere.
/// - The partition has no leader, and the replica can lead again if the directory returns.
fn record_directory(partition: &mut PartitionImage, request: &RegisterBroker, state: &ReplicaState) {
    if request.offline_directories > 0 {
        return;
    }
    let Some(at) = partition.replicas.iter().position(|id| *id == request.broker) else { return };
    let Some(directory) = partition.directories.get_mut(at) else { return };
    if partition.leader.is_none() && matches!(state, ReplicaState::Lost) {
        *directory = DirectoryId::LOST;
    }
    let is_awaited = partition.leader.is_none() && *directory != DirectoryId::ZERO;
    if !request.directories.contains(directory) && !is_awaited {
        *directory = only_directory(&request.directories);
    }
}
