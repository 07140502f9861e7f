//! Alters dynamic settings, fully or incrementally (KIP-226, KIP-339), and updates the affected partitions.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_metadata::{
    ConfigResource, ConfigResourceType, MetadataImage, MetadataRecord, Mirror, Operation, PartitionImage, RemoteLog,
    RemoteLogUse, Resource, RetentionConflict, Settings, StaticSettings, TopicImage, features,
};
use raftsman_protocol::Str;
use raftsman_settings::{
    BrokerConfigScope, ConfigKey, DynamicBrokerConfig, GroupSettings, InvalidConfig, MetricsSubscription, TopicConfig,
    node, retention, topic,
};
use raftsman_types::{BrokerId, ErrorCode, TopicIdPartition};

use super::call::Call;
use super::dead_letters::authorize_dead_letter_topic;
use super::thread_counts::check_thread_count;
use crate::decide::brokers::fencing::elect_leaderless;
use crate::decide::context::{Decision, DecisionContext, Draft, RequestError, check_not_mirrored, rejection};
use crate::decide::partitions::election::{change_between, partitions_of, partitions_where};
use crate::decide::partitions::min_isr::clear_elr;

const MAX_VALUE_BYTES: usize = 32 * 1024;

const MAX_RESOURCE_BYTES: usize = 64 * 1024;

/// The config changes that an AlterConfigs or IncrementalAlterConfigs request makes to one resource.
pub(super) struct Alteration<'a> {
    /// Kafka's code of the resource type.
    pub(super) resource_type: i8,
    pub(super) name: &'a str,
    pub(super) changes: Vec<Change<'a>>,
    /// Whether `changes` replaces all settings of the resource, as in AlterConfigs. Omitted settings are then reset.
    pub(super) replaces: bool,
}

pub(super) struct Change<'a> {
    pub(super) key: &'a str,
    pub(super) value: Option<&'a str>,
    /// The operation, or `None` if the request has an unknown operation code.
    pub(super) kind: Option<ChangeKind>,
}

/// An IncrementalAlterConfigs operation (KIP-339).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ChangeKind {
    Set,
    /// Returns the setting to its default.
    Delete,
    Append,
    Subtract,
}

impl ChangeKind {
    pub(super) fn from_code(code: i8) -> Option<ChangeKind> {
        Some(match code {
            0 => ChangeKind::Set,
            1 => ChangeKind::Delete,
            2 => ChangeKind::Append,
            3 => ChangeKind::Subtract,
            _ => return None,
        })
    }
}

/// Changes settings of resources. Returns a code and a message for each resource, in order.
pub(super) fn alter(
    call: &Call<'_>,
    alterations: &[Alteration<'_>],
    validate_only: bool,
) -> Decision<Vec<(ErrorCode, Option<Str>)>> {
    let mut times: BTreeMap<(i8, &str), u32> = BTreeMap::new();
    for alteration in alterations {
        *times.entry((alteration.resource_type, alteration.name)).or_default() += 1;
    }
    let resources: Vec<_> = alterations.iter().map(|alteration| resource_of(call, alteration)).collect();
    if !validate_only {
        let allowed = alterations.iter().zip(&resources).filter(|(_, resource)| resource.is_ok());
        warn_of_ineffective(call, allowed.map(|(alteration, _)| alteration));
    }
    let mut draft = Draft::new(call.context.image);
    let mut outcomes = Vec::with_capacity(alterations.len());
    for (alteration, resource) in alterations.iter().zip(resources) {
        let is_repeated = times.get(&(alteration.resource_type, alteration.name)).is_some_and(|times| *times > 1);
        let planned = resource.and_then(|resource| match is_repeated {
            true => Err(rejection(ErrorCode::InvalidRequest, "Each resource must appear at most once.")),
            false => {
                let after = plan(call.context, draft.image(), &resource, alteration)?;
                authorize_dead_letter_topic(call, &resource, &after)?;
                Ok((after, resource))
            }
        });
        outcomes.push(match planned {
            Ok((after, resource)) if resource.resource_type == ConfigResourceType::Topic => {
                draft.as_one_entry(|draft| carry_out(call.context, draft, &resource, &after));
                (ErrorCode::None, None)
            }
            Ok((after, resource)) => {
                carry_out(call.context, &mut draft, &resource, &after);
                (ErrorCode::None, None)
            }
            Err(error) => (error.code, Some(error.message.into())),
        });
    }
    draft.with_response(outcomes, validate_only)
}

/// Returns the resource that an alteration names, after checking that the client may alter its settings.
fn resource_of(call: &Call<'_>, alteration: &Alteration<'_>) -> Result<ConfigResource, RequestError> {
    let invalid = |message: String| Err(rejection(ErrorCode::InvalidRequest, message));
    let name = alteration.name;
    let resource_type = ConfigResourceType::from_code(alteration.resource_type);
    let resource = match resource_type {
        Some(ConfigResourceType::Topic) => Resource::Topic(name),
        Some(ConfigResourceType::Broker | ConfigResourceType::ClientMetrics) => Resource::Cluster,
        Some(ConfigResourceType::Group) => Resource::Group(name),
        Some(other) => return invalid(format!("{other:?} resources cannot be altered in this version.")),
        None => return invalid(format!("Unknown resource type {}.", alteration.resource_type)),
    };
    if !call.is_authorized(Operation::AlterConfigs, resource) {
        return Err(rejection(resource.rejection(), resource.denial_message()));
    }
    Ok(match resource {
        Resource::Topic(name) => ConfigResource::topic(name),
        Resource::Group(name) => ConfigResource::group(name),
        _ => ConfigResource { resource_type: resource_type.unwrap_or(ConfigResourceType::Broker), name: name.into() },
    })
}

/// Logs a warning for broker settings that will have no effect, because they are unknown or not implemented yet. An
/// unknown setting is probably a typo, but is accepted as in Kafka, where it may belong to a plugin.
fn warn_of_ineffective<'a>(call: &Call<'_>, alterations: impl Iterator<Item = &'a Alteration<'a>>) {
    const MAX_NAMED: usize = 5;
    let of_brokers = alterations.filter(|a| a.resource_type == ConfigResourceType::Broker.code());
    let is_taken = |key, value| DynamicBrokerConfig::validate(key, value, BrokerConfigScope::Cluster).is_ok();
    let changes = of_brokers.flat_map(|a| &a.changes);
    let set =
        changes.filter(|change| change.value.is_some_and(|value| is_taken(change.key, value))).map(|change| change.key);
    let ineffective = set.filter_map(|name| match ConfigKey::of_node(name) {
        Some(known) => (!known.has_effect).then(|| name.to_owned()),
        None if ConfigKey::is_of_listener(name) => ConfigKey::overridden(name).is_none().then(|| name.to_owned()),
        None => Some(match ConfigKey::similar_to(name) {
            Some(similar) => format!("{name:?} (did you mean {similar}?)"),
            None => format!("{name:?} (unknown)"),
        }),
    });
    let named: Vec<String> = ineffective.take(MAX_NAMED).collect();
    if !named.is_empty() {
        tracing::warn!(client = %call.caller.host(), "altered broker settings without effect: {}", named.join(", "));
    }
}

/// Checks the size limits of one resource's settings, so that they fit into a metadata log entry.
pub(super) fn check_size<'a>(settings: impl Iterator<Item = (&'a str, &'a str)>) -> Result<(), RequestError> {
    let mut bytes = 0;
    for (key, value) in settings {
        if value.len() > MAX_VALUE_BYTES {
            let message = format!("The value of {key} has {} bytes: the maximum is {MAX_VALUE_BYTES}.", value.len());
            return Err(rejection(ErrorCode::InvalidConfig, message));
        }
        bytes += key.len() + value.len();
    }
    if bytes > MAX_RESOURCE_BYTES {
        let message = format!("The settings have {bytes} bytes: the maximum for one resource is {MAX_RESOURCE_BYTES}.");
        return Err(rejection(ErrorCode::InvalidConfig, message));
    }
    Ok(())
}

/// Computes a resource's settings after the change.
fn plan(
    context: &DecisionContext<'_>,
    image: &MetadataImage,
    resource: &ConfigResource,
    alteration: &Alteration<'_>,
) -> Result<Settings, RequestError> {
    check_resource(image, resource)?;
    check_duplicates(&alteration.changes)?;
    let before = image.configs.get(resource).map(|settings| (**settings).clone()).unwrap_or_default();
    let mut after = if alteration.replaces { Settings::new() } else { before.clone() };
    for change in &alteration.changes {
        apply(image, resource, &mut after, change)?;
        if let (ConfigResourceType::Broker, Some(value)) = (resource.resource_type, change.value) {
            check_thread_count(image, &context.settings.file, resource, (change.key, value))?;
        }
    }
    let is_cluster = *resource == ConfigResource::cluster();
    let min_insync_replicas = node::MIN_INSYNC_REPLICAS.name();
    let is_removed = before.contains_key(min_insync_replicas) && !after.contains_key(min_insync_replicas);
    if is_cluster && is_removed && !features::has_static_min_isr(image) {
        return Err(invalid(resource, &InvalidConfig::MinInsyncReplicasNeeded));
    }
    if resource.resource_type == ConfigResourceType::Topic {
        let mut changed = before.keys().chain(after.keys()).filter(|key| before.get(*key) != after.get(*key));
        // On a read-only mirror topic, reject changes to the settings that the cluster link copies from the source.
        // Also reject disabling tiered storage, which would delete the remote records.
        let [was_tiered, is_tiered] = [&before, &after].map(|it| topic::REMOTE_STORAGE_ENABLE.set_in(it) == Some(true));
        if changed.any(|key| Mirror::follows_setting(key)) || (was_tiered && !is_tiered) {
            check_not_mirrored(image, &resource.name)?;
        }
        check_tiering(context, image, &before, &after)?;
        let checked = image.check_topic_settings(&resource.name, &after, &context.settings.file);
        checked.map_err(|error| invalid(resource, &error))?;
    }
    if resource.resource_type == ConfigResourceType::Broker {
        super::expirations::check(image, &before, &after)?;
        // Of the broker settings, check only the retention and cleanup defaults for conflicts. As in Kafka, conflicts
        // between other broker settings are accepted until a topic uses those settings.
        let mut altered = image.clone();
        altered.configs.insert(resource.clone(), Arc::new(after.clone()));
        let broker = resource.name.parse().ok().map(BrokerId);
        let file = &context.settings.file;
        let checked = altered.check_retention_defaults(broker, file, |name| before.get(name) != after.get(name));
        checked.map_err(|error| invalid(resource, &error))?;
        check_retention_unit(&altered, broker, file, |name| before.get(name) != after.get(name))?;
        let mut cleanup = topic::RETENTION_MS.key().synonyms.iter().chain(topic::CLEANUP_POLICY.key().synonyms);
        if cleanup.any(|default| before.get(default.name) != after.get(default.name)) {
            altered.check_delivery_delays(file).map_err(|error| invalid(resource, &error))?;
        }
    }
    if resource.resource_type == ConfigResourceType::Group {
        image.check_share_group_settings(&after).map_err(|error| invalid(resource, &error))?;
        GroupSettings::check_together(&after, &context.settings.file).map_err(|error| invalid(resource, &error))?;
    }
    check_size(after.iter().map(|(key, value)| (&**key, &**value)))?;
    Ok(after)
}

/// Checks that tiered storage may be switched on or off for a topic (KIP-405, KIP-950).
pub(super) fn check_tiering(
    context: &DecisionContext<'_>,
    image: &MetadataImage,
    before: &Settings,
    after: &Settings,
) -> Result<(), RequestError> {
    let is_tiered = |settings: &Settings| topic::REMOTE_STORAGE_ENABLE.set_in(settings) == Some(true);
    let message = match (is_tiered(before), is_tiered(after)) {
        (_, true) if node::REMOTE_LOG_STORAGE_SYSTEM_ENABLE.set_in(&context.settings.file) != Some(true) => {
            "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage."
                .to_owned()
        }
        (_, true) if !features::has_remote_logs(image) => format!(
            "Nodes of earlier releases have no tiered storage. Upgrade all nodes, then run: kafka-features \
             --bootstrap-server HOST:PORT upgrade --feature {}=2",
            features::RAFTSMAN_METADATA_VERSION
        ),
        (true, false) if topic::REMOTE_LOG_DELETE_ON_DISABLE.set_in(after) != Some(true) => {
            "It is invalid to disable remote storage without deleting remote data. If you want to keep the remote data \
             and turn to read only, please set `remote.storage.enable=true,remote.log.copy.disable=true`. If you want \
             to disable remote storage and delete all remote data, please set \
             `remote.storage.enable=false,remote.log.delete.on.disable=true`."
                .to_owned()
        }
        _ => return Ok(()),
    };
    Err(rejection(ErrorCode::InvalidConfig, message))
}

/// Converts a validation error to a request error with the code that Kafka uses: INVALID_REQUEST for settings that
/// Kafka validates on the broker, and INVALID_CONFIG for settings that it validates on the controller.
fn invalid(resource: &ConfigResource, error: &InvalidConfig) -> RequestError {
    let by_controller = matches!(error, InvalidConfig::ClusterWideOnly(_) | InvalidConfig::MinInsyncReplicasNeeded);
    let code = match resource.resource_type {
        ConfigResourceType::Broker if !by_controller => ErrorCode::InvalidRequest,
        _ => ErrorCode::InvalidConfig,
    };
    rejection(code, error.to_string())
}

fn check_resource(image: &MetadataImage, resource: &ConfigResource) -> Result<(), RequestError> {
    match resource.resource_type {
        ConfigResourceType::Topic if resource.name.is_empty() => {
            Err(rejection(ErrorCode::InvalidRequest, "Default topic resources are not allowed."))
        }
        ConfigResourceType::Topic if image.topic_by_name(&resource.name).is_none() => {
            let message = format!("The topic '{}' does not exist.", resource.name);
            Err(rejection(ErrorCode::UnknownTopicOrPartition, message))
        }
        ConfigResourceType::Broker if !resource.name.is_empty() => {
            let Ok(id) = resource.name.parse::<i32>() else {
                let message = format!("Broker resource name '{}' is not a node.id.", resource.name);
                return Err(rejection(ErrorCode::InvalidRequest, message));
            };
            let is_controller = image.controllers.contains_key(&BrokerId(id))
                || image.controller.is_some_and(|(controller, _)| controller == BrokerId(id));
            if image.broker(BrokerId(id)).is_none() && !is_controller {
                let message = format!("No broker with id {id} found.");
                return Err(rejection(ErrorCode::BrokerIdNotRegistered, message));
            }
            Ok(())
        }
        ConfigResourceType::Group if resource.name.is_empty() => {
            Err(rejection(ErrorCode::InvalidRequest, "Default group resources are not allowed."))
        }
        ConfigResourceType::ClientMetrics if resource.name.is_empty() => {
            Err(rejection(ErrorCode::InvalidRequest, "Subscription name can't be empty"))
        }
        ConfigResourceType::BrokerLogger => {
            Err(rejection(ErrorCode::InvalidRequest, "Log levels are altered on their broker."))
        }
        _ => Ok(()),
    }
}

fn check_duplicates(changes: &[Change<'_>]) -> Result<(), RequestError> {
    let mut keys: Vec<&str> = changes.iter().map(|change| change.key).collect();
    keys.sort_unstable();
    match keys.windows(2).any(|pair| pair[0] == pair[1]) {
        true => Err(rejection(ErrorCode::InvalidRequest, "Error due to duplicate config keys")),
        false => Ok(()),
    }
}

fn scope_of(resource: &ConfigResource) -> BrokerConfigScope {
    if resource.name.is_empty() { BrokerConfigScope::Cluster } else { BrokerConfigScope::Broker }
}

fn validate(resource: &ConfigResource, key: &str, value: &str) -> Result<(), RequestError> {
    match resource.resource_type {
        ConfigResourceType::Topic => TopicConfig::validate(key, value),
        ConfigResourceType::Group => GroupSettings::validate(key, value),
        ConfigResourceType::ClientMetrics => MetricsSubscription::validate(key, value),
        _ => DynamicBrokerConfig::validate(key, value, scope_of(resource)),
    }
    .map_err(|error| invalid(resource, &error))
}

fn apply(
    image: &MetadataImage,
    resource: &ConfigResource,
    settings: &mut Settings,
    change: &Change<'_>,
) -> Result<(), RequestError> {
    let key = change.key;
    let Some(kind) = change.kind else {
        return Err(rejection(ErrorCode::InvalidRequest, format!("Unknown operation on the setting {key}.")));
    };
    // A setting that does not exist can be removed without an error.
    if kind == ChangeKind::Delete {
        settings.remove(key);
        return Ok(());
    }
    let Some(value) = change.value else {
        return Err(rejection(ErrorCode::InvalidRequest, format!("Null value not supported for : {key}")));
    };
    let value: Arc<str> = match kind {
        ChangeKind::Append | ChangeKind::Subtract => {
            let known = list_setting(resource, key, kind)?;
            let inherited = || known.synonyms.iter().find_map(|s| image.config(&ConfigResource::cluster(), s.name));
            let present = settings.get(key).or_else(inherited).map(|present| &**present);
            changed_list(present.or(known.default).unwrap_or_default(), value, kind).into()
        }
        ChangeKind::Set | ChangeKind::Delete => retention::normalized(key, value).into(),
    };
    validate(resource, key, &value)?;
    settings.insert(key.into(), value);
    Ok(())
}

/// Looks up the setting that an APPEND or SUBTRACT operation names. Fails unless the setting is a list.
fn list_setting(resource: &ConfigResource, key: &str, kind: ChangeKind) -> Result<&'static ConfigKey, RequestError> {
    let known = match resource.resource_type {
        ConfigResourceType::Topic => TopicConfig::key(key),
        ConfigResourceType::Group => GroupSettings::key(key),
        ConfigResourceType::ClientMetrics => MetricsSubscription::key(key),
        _ => ConfigKey::of_node(key),
    };
    known.filter(|known| known.kind.is_list()).ok_or_else(|| {
        let verb = if kind == ChangeKind::Append { "APPEND" } else { "SUBTRACT" };
        let message = format!("Can't {verb} to key {key} because its type is not LIST.");
        rejection(ErrorCode::InvalidConfig, message)
    })
}

fn changed_list(present: &str, value: &str, kind: ChangeKind) -> String {
    let split = |text: &str| -> Vec<String> {
        text.split(',').map(str::trim).filter(|element| !element.is_empty()).map(str::to_owned).collect()
    };
    let mut list = split(present);
    let named = split(value);
    if kind == ChangeKind::Append {
        for element in named {
            if !list.contains(&element) {
                list.push(element);
            }
        }
    } else {
        list.retain(|element| !named.contains(element));
    }
    list.join(",")
}

pub(super) fn carry_out(context: &DecisionContext<'_>, draft: &mut Draft, resource: &ConfigResource, after: &Settings) {
    let before = draft.image().configs.get(resource).cloned().unwrap_or_default();
    let removed = before.keys().filter(|key| !after.contains_key(*key)).map(|key| (key.clone(), None));
    let set = after.iter().filter(|(key, value)| before.get(*key) != Some(*value));
    let changes: Vec<(Arc<str>, Option<Arc<str>>)> =
        removed.chain(set.map(|(key, value)| (key.clone(), Some(value.clone())))).collect();
    let settings = changes.iter().map(|(key, value)| MetadataRecord::SetConfig {
        resource: resource.clone(),
        key: key.clone(),
        value: value.clone(),
    });
    let settings: Vec<MetadataRecord> = settings.collect();
    let changed = |keys: &[&str]| changes.iter().any(|(key, _)| keys.contains(&&**key));
    // Update the partitions before the settings. The records may span several entries, and the controller may fail
    // between them. If the settings came first, such a failure could leave leaders acknowledging writes under the new,
    // weaker settings, while elections still trust the old ELR and durability.
    if changed(&[topic::MIN_INSYNC_REPLICAS.name()]) {
        clear_elr(draft, (resource.resource_type == ConfigResourceType::Topic).then_some(&resource.name));
    }
    if changed(&[topic::DURABILITY.name(), node::LOG_DURABILITY.name()]) {
        let mut after = draft.image().clone();
        settings.iter().for_each(|setting| after.replay_record(setting));
        record_durability(draft, resource, &after);
    }
    let is_tiered = |settings: &Settings| topic::REMOTE_STORAGE_ENABLE.set_in(settings) == Some(true);
    if is_tiered(after) && !is_tiered(&before) {
        disown_remote_logs(draft, resource);
    }
    settings.into_iter().for_each(|setting| draft.push(setting));
    if changed(&[topic::UNCLEAN_LEADER_ELECTION_ENABLE.name()]) {
        let leaderless = affected_partitions(draft.image(), resource, |p| p.leader.is_none());
        elect_leaderless(context, draft, leaderless);
    }
    draft.may_split();
}

/// Returns the partitions that satisfy `condition`: those of the topic if `resource` is a topic, otherwise those of all
/// topics.
fn affected_partitions(
    image: &MetadataImage,
    resource: &ConfigResource,
    condition: impl Fn(&PartitionImage) -> bool,
) -> Vec<(Arc<TopicImage>, i32)> {
    match resource.resource_type {
        ConfigResourceType::Topic => partitions_of(image.topic_by_name(&resource.name), condition),
        _ => partitions_where(image, condition),
    }
}

/// Called when tiered storage is enabled for a topic. Marks the topic's existing remote logs as backups, which
/// consumers cannot read. A remote log left from an earlier period of tiering may contain records that have since been
/// deleted. Also increments each remote log's version, so that a change that a leader has in flight is rejected. Remote
/// logs that are being restored are left unchanged.
fn disown_remote_logs(draft: &mut Draft, resource: &ConfigResource) {
    for (topic, partition) in affected_partitions(draft.image(), resource, |_| true) {
        let at = TopicIdPartition { topic_id: topic.id, partition };
        if let Some(log) = draft.image().remote_logs.get(&at).filter(|log| log.usage != RemoteLogUse::Restoring) {
            let log = RemoteLog { usage: RemoteLogUse::Backup, version: log.version + 1, ..(**log).clone() };
            draft.push(MetadataRecord::SetRemoteLog { at, log: Some(Arc::new(log)) });
            draft.may_split();
        }
    }
}

/// Lowers `PartitionImage::durability` in the affected partitions if the new settings are weaker. The field records the
/// weakest durability under which records may have been acknowledged. A stronger setting does not protect those earlier
/// records, so only the leader's flush report raises the field.
fn record_durability(draft: &mut Draft, resource: &ConfigResource, settings: &MetadataImage) {
    for (topic, partition) in affected_partitions(draft.image(), resource, |_| true) {
        let Some(before) = topic.partition(partition) else { continue };
        let mut after = (**before).clone();
        after.durability = before.durability.min(settings.durability_of(&topic.name, &before.replicas));
        if let Some(change) = change_between(&topic, partition, before, &after) {
            draft.push(MetadataRecord::ChangePartition(change));
            draft.may_split();
        }
    }
}

/// Rejects a change of `log.retention.hours` or `log.retention.minutes` that would override a retention setting with a
/// finer unit. Kafka would ignore such a change, because there the finer unit takes precedence, wherever it is set.
fn check_retention_unit(
    image: &MetadataImage,
    broker: Option<BrokerId>,
    file: &StaticSettings,
    is_changed: impl Fn(&str) -> bool,
) -> Result<(), RequestError> {
    let conflict = image.retention_conflict(broker, file).filter(|conflict| is_changed(&conflict.coarser.name));
    let Some(RetentionConflict { coarser: new, finer }) = conflict else { return Ok(()) };
    let message = format!("{} cannot override {}={}: set log.retention.ms instead", new.name, finer.name, finer.value);
    Err(rejection(ErrorCode::InvalidRequest, message))
}
