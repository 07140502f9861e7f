//! Turns an image into one snapshot of Kafka's metadata log.

use std::collections::BTreeSet;

use bytes::Bytes;
use raftsman_metadata::{
    BrokerRegistration, ConfigResource, ConfigResourceType, DEFAULT_MIN_INSYNC_REPLICAS, DelegationToken,
    MetadataImage, PartitionImage, Permission, RemoteLogUse, Settings, features,
};
use raftsman_protocol::messages::cluster_metadata_records::*;
use raftsman_protocol::{EncodeError, Str};
use raftsman_settings::{ConfigKey, GroupSettings, Origin, TopicConfig, group, node, retention, topic};
use raftsman_types::{BrokerId, LeaderEpoch, TopicId, WallTime};

use crate::Findings;
use crate::kept_records::kept_topics;
use crate::kraft::{KafkaRecord, Position, Voter, level, write_snapshot};
use crate::topic_defaults::{convert_for_kafka, inherited_retention};

/// How far the snapshot's epoch is above Kafka's last epoch. A voter that was excluded from the migration may have been
/// elected in later epochs, which left no trace in the other voters' logs.
const EPOCHS_SKIPPED: i32 = 100_000;
const SHARE_STATE_TOPIC: &str = "__share_group_state";

/// Each entry has a feature, one of its levels, and the lowest `metadata.version` of a Kafka release that supports that
/// level.
const FEATURE_LEVELS: [(&str, i16, i16); 6] = [
    (features::GROUP_VERSION, 1, level::KAFKA_4),
    (features::TRANSACTION_VERSION, 1, level::KAFKA_4),
    (features::ELIGIBLE_LEADER_REPLICAS_VERSION, 1, level::ELIGIBLE_LEADER_REPLICAS),
    (features::SHARE_VERSION, 1, level::KAFKA_4_1),
    (features::STREAMS_VERSION, 1, level::KAFKA_4_1),
    (features::SHARE_VERSION, 2, level::DEAD_LETTERS),
];

#[derive(Debug, Clone, Copy)]
pub struct ExportOptions<'a> {
    /// The voters of a dynamic quorum (KIP-853). Empty for a static quorum, whose voters are in the properties files.
    pub voters: &'a [Voter],
    /// Whether `metadata.version` may rise above the original one, if the cluster needs that.
    pub may_upgrade: bool,
    pub now: WallTime,
}

#[derive(Debug, Clone)]
pub struct Export {
    pub position: Position,
    pub metadata_version: i16,
    pub snapshot: Bytes,
    pub findings: Findings,
}

/// The position at which Kafka's metadata log continues. Kafka uses offsets as broker epochs, and Raftsman uses image
/// versions, so the offset must be above the image's version.
pub fn export_position(image: &MetadataImage) -> Position {
    let epoch = image.origin.map_or(0, |origin| origin.quorum_epoch).saturating_add(EPOCHS_SKIPPED);
    Position { epoch: epoch.into(), end_offset: i64::try_from(image.version + 1).unwrap_or(i64::MAX) }
}

/// The snapshot must not be used if the findings have an obstacle.
///
/// # Errors
/// A text is longer than Kafka's records allow.
pub fn export(image: &MetadataImage, options: ExportOptions<'_>) -> Result<Export, EncodeError> {
    let mut findings = Findings::default();
    let metadata_version = metadata_version(image, options.may_upgrade, &mut findings);
    findings.obstacles.extend(topics_in_bucket(image).into_iter().chain(cluster_links(image)));
    findings.obstacles.extend(postponed_deliveries(image));
    report_group_acls(image, &mut findings);
    let has_directories = metadata_version >= level::DIRECTORIES;
    let has_elr = image.feature_level(features::ELIGIBLE_LEADER_REPLICAS_VERSION) > 0;
    let partition_version = if has_elr { 2 } else { has_directories.into() };
    let mut records = feature_records(image, metadata_version);
    for broker in image.brokers.values() {
        records.push((broker_record(broker, has_directories), if has_directories { 3 } else { 0 }));
    }
    for topic in image.topics.values() {
        records.push((KafkaRecord::Topic(TopicRecord { name: text(&topic.name), topic_id: topic.id.0 }), 0));
        for (index, partition) in &topic.partitions {
            records.push((partition_record(topic.id, *index, partition, partition_version), partition_version));
        }
    }
    let producer_ids = ProducerIdsRecord { broker_id: -1, broker_epoch: -1, next_producer_id: image.next_producer_id };
    let rest =
        config_records(image, metadata_version, options.now, &mut findings).into_iter().chain(access_records(image));
    records.extend(rest.map(|record| (record, 0)));
    records.extend((image.next_producer_id > 0).then_some((KafkaRecord::ProducerIds(producer_ids), 0)));
    let position = export_position(image);
    let epoch = LeaderEpoch(i32::try_from(position.epoch).unwrap_or(i32::MAX));
    let snapshot = write_snapshot(epoch, options.now, options.voters, &records)?;
    Ok(Export { position, metadata_version, snapshot, findings })
}

/// Reports the ACLs for groups of users. Kafka stores such ACLs, but its StandardAuthorizer never applies them to a user.
fn report_group_acls(image: &MetadataImage, findings: &mut Findings) {
    let groups_with = |permission| {
        let acls = image.acls.iter().filter(|(_, acl)| acl.user_group().is_some() && acl.permission == permission);
        let principals: BTreeSet<&str> = acls.map(|(_, acl)| &*acl.principal).collect();
        (!principals.is_empty()).then(|| Vec::from_iter(principals).join(", "))
    };
    findings.obstacles.extend(groups_with(Permission::Deny).map(|groups| {
        format!(
            "Kafka ignores the DENY entries of {groups}, so their members could gain access: start Raftsman, and \
             replace these entries with ACLs for users"
        )
    }));
    findings.losses.extend(groups_with(Permission::Allow).map(|groups| {
        format!("Kafka ignores the ALLOW entries of {groups}, so their members lose access: add ACLs for users")
    }));
}

/// Returns an obstacle for each setting in use without which workers would get jobs too early or out of order.
fn postponed_deliveries(image: &MetadataImage) -> impl Iterator<Item = String> {
    let obstacle = |resource_type, key: &str, is_used: fn(&Settings) -> bool, effect: &str| {
        let using = image.configs_of(resource_type).filter(|(_, settings)| is_used(settings));
        let names = Vec::from_iter(using.map(|(name, _)| &**name)).join(", ");
        (!names.is_empty()).then(|| {
            format!(
                "Kafka ignores {key} of {names}, and would {effect}: start Raftsman, let the waiting jobs finish, and \
                 delete the setting"
            )
        })
    };
    let obstacles = [
        obstacle(
            ConfigResourceType::Topic,
            topic::DELIVERY_DELAY_MS.name(),
            |settings| topic::DELIVERY_DELAY_MS.set_in(settings).is_some_and(|delay_ms| delay_ms >= 0),
            "deliver jobs before they are due",
        ),
        obstacle(
            ConfigResourceType::Group,
            group::SHARE_DELIVERY_ORDER.name(),
            |settings| group::SHARE_DELIVERY_ORDER.set_in(settings).is_some_and(|order| order == "key"),
            "deliver the jobs of a key in any order",
        ),
    ];
    obstacles.into_iter().flatten()
}

/// Returns an obstacle if there are cluster links. Kafka would make mirror topics writable, and would never end the
/// source cluster's open transactions in them.
fn cluster_links(image: &MetadataImage) -> Option<String> {
    let names = image.links.keys().map(|name| &**name).collect::<Vec<_>>().join(", ");
    (!names.is_empty()).then(|| {
        format!(
            "Kafka has no cluster links: start Raftsman, promote or fail over these links, and delete them: {names}"
        )
    })
}

/// Returns an obstacle if topics have records in object storage. Kafka cannot read Raftsman's objects, so it would
/// serve these topics without their older records.
fn topics_in_bucket(image: &MetadataImage) -> Option<String> {
    let tiered = image.configs_of(ConfigResourceType::Topic);
    let tiered = tiered.filter(|(_, settings)| topic::REMOTE_STORAGE_ENABLE.set_in(settings) == Some(true));
    let restoring = image.remote_logs.iter().filter(|(_, log)| log.usage == RemoteLogUse::Restoring);
    let restoring = restoring.filter_map(|(at, _)| Some(&*image.topic(at.topic_id)?.name));
    let names: BTreeSet<&str> = tiered.map(|(name, _)| &**name).chain(restoring).collect();
    let names = names.into_iter().collect::<Vec<_>>().join(", ");
    (!names.is_empty()).then(|| {
        format!(
            "Kafka cannot read the tiered records of {names}: start Raftsman, copy these topics to others that are \
             not tiered, and delete them"
        )
    })
}

/// Returns the `metadata.version` that the cluster had under Kafka, or a higher one if the cluster now uses features
/// that require it.
fn metadata_version(image: &MetadataImage, may_upgrade: bool, findings: &mut Findings) -> i16 {
    let original = image.origin.map_or(level::OURS, |origin| origin.metadata_version);
    let finalized = FEATURE_LEVELS.iter().filter(|(name, level, _)| image.feature_level(name) >= *level);
    let mut needs: Vec<(String, i16)> =
        finalized.map(|(name, level, needed)| (format!("{name}={level}"), *needed)).collect();
    let contents = [
        ("SCRAM users", !image.scram_users.is_empty(), level::SCRAM),
        ("delegation tokens", !image.tokens.is_empty(), level::DELEGATION_TOKENS),
        ("ACLs for networks", image.acls.iter().any(|(_, acl)| acl.host.contains('/')), level::NETWORKS_IN_ACLS),
    ];
    needs.extend(
        contents.into_iter().filter(|(_, is_there, _)| *is_there).map(|(what, _, needed)| (what.into(), needed)),
    );
    needs.retain(|(_, needed)| *needed > original);
    let Some(needed) = needs.iter().map(|(_, needed)| *needed).max() else { return original };
    if !may_upgrade {
        let what: Vec<&str> = needs.iter().map(|(what, _)| what.as_str()).collect();
        findings.obstacles.push(format!(
            "the cluster has {}, which Kafka {} lacks: start Raftsman and remove that, or add --newer-kafka on all nodes and \
             start Kafka {} or later",
            what.join(", "),
            level::release(original),
            level::release(needed)
        ));
    }
    needed
}

fn feature_records(image: &MetadataImage, metadata_version: i16) -> Vec<(KafkaRecord, i16)> {
    let is_kafkas = |name: &str| FEATURE_LEVELS.iter().any(|(known, _, _)| *known == name);
    let others = image.features.iter().map(|(name, level)| (&**name, *level)).filter(|(name, _)| is_kafkas(name));
    let levels = [(features::METADATA_VERSION, metadata_version)].into_iter().chain(others);
    let record =
        |(name, feature_level)| KafkaRecord::FeatureLevel(FeatureLevelRecord { name: text(name), feature_level });
    levels.map(|level| (record(level), 0)).collect()
}

/// Builds a broker's registration. The supported features are omitted, because the broker reports Kafka's features when
/// it registers again.
fn broker_record(broker: &BrokerRegistration, has_directories: bool) -> KafkaRecord {
    let end_points = broker.listeners.iter().map(|listener| BrokerEndpoint {
        name: text(&listener.name),
        host: text(&listener.host),
        port: listener.port,
        security_protocol: listener.security_protocol,
    });
    KafkaRecord::RegisterBroker(RegisterBrokerRecord {
        broker_id: broker.id.0,
        incarnation_id: broker.incarnation.0,
        broker_epoch: broker.broker_epoch.0,
        end_points: end_points.collect(),
        rack: broker.rack.as_deref().map(text),
        fenced: true,
        log_dirs: broker.directories.iter().filter(|_| has_directories).map(|id| id.0).collect(),
        ..RegisterBrokerRecord::default()
    })
}

/// Builds a partition's record. Version 1 has directories, and version 2 also has eligible leader replicas (ELR).
///
/// With ELR, the partition gets the state that Kafka gives a partition whose brokers are all down. That state includes
/// the last leader, which Kafka needs if no broker has shut down cleanly. Without ELR, Kafka elects a leader from the
/// ISR, so the ISR lists the replicas that have all committed records.
fn partition_record(topic_id: TopicId, index: i32, partition: &PartitionImage, version: i16) -> KafkaRecord {
    let ids = |list: &[BrokerId]| list.iter().map(|id| id.0).collect::<Vec<_>>();
    let choices = [&partition.isr[..], &partition.elr, partition.last_known_leader.as_slice()];
    let isr = choices.into_iter().find(|choice| !choice.is_empty()).map(ids).unwrap_or_default();
    let eligible = ids(&[&partition.isr[..], &partition.elr].concat());
    let last_leader = partition.leader.or(partition.last_known_leader).or(partition.elr.first().copied());
    let has_elr = version >= 2;
    KafkaRecord::Partition(PartitionRecord {
        partition_id: index,
        topic_id: topic_id.0,
        replicas: ids(&partition.replicas),
        isr: if has_elr { Vec::new() } else { isr },
        eligible_leader_replicas: has_elr.then_some(eligible),
        last_known_elr: has_elr.then(|| ids(last_leader.as_slice())),
        removing_replicas: ids(&partition.removing_replicas),
        adding_replicas: ids(&partition.adding_replicas),
        leader: -1,
        leader_epoch: partition.leader_epoch.0.saturating_add(1),
        partition_epoch: partition.partition_epoch.0.saturating_add(1),
        directories: partition.directories.iter().filter(|_| version >= 1).map(|id| id.0).collect(),
        ..PartitionRecord::default()
    })
}

fn config_records(
    image: &MetadataImage,
    metadata_version: i16,
    now: WallTime,
    findings: &mut Findings,
) -> Vec<KafkaRecord> {
    let mut configs = image.configs.clone();
    let mut change = |resource: ConfigResource, change: &dyn Fn(&mut Settings)| {
        change(std::sync::Arc::make_mut(configs.entry(resource).or_default()));
    };
    for (name, inherited) in inherited_retention(image, findings) {
        change(ConfigResource::topic(name), &|settings| settings.extend(inherited.clone()));
    }
    for name in kept_topics(image, now, findings) {
        change(ConfigResource::topic(name), &|settings| {
            settings.insert(topic::RETENTION_MS.name().into(), retention::UNLIMITED.into());
        });
    }
    if image.topic_by_name(SHARE_STATE_TOPIC).is_some() {
        // Kafka writes incremental updates to this topic, so the topic must not be compacted.
        change(ConfigResource::topic(SHARE_STATE_TOPIC), &|settings| {
            settings.insert(topic::CLEANUP_POLICY.name().into(), "delete".into());
            settings.insert(topic::RETENTION_MS.name().into(), "-1".into());
        });
    }
    if image.feature_level(features::ELIGIBLE_LEADER_REPLICAS_VERSION) > 0 {
        // If eligible leader replicas are enabled, Kafka relies on a cluster-wide `min.insync.replicas`.
        change(ConfigResource::cluster(), &|settings| {
            let value = image.cluster_min_isr().unwrap_or(DEFAULT_MIN_INSYNC_REPLICAS as i32);
            settings.insert(node::MIN_INSYNC_REPLICAS.name().into(), value.to_string().into());
        });
    }
    let (mut records, mut left_out) = (Vec::new(), BTreeSet::new());
    for (resource, settings) in &configs {
        let is_known = match resource.resource_type {
            ConfigResourceType::ClientMetrics => metadata_version >= level::CLIENT_METRICS,
            ConfigResourceType::Group => metadata_version >= level::KAFKA_4,
            _ => true,
        };
        let mut settings = Settings::clone(settings);
        if resource.resource_type == ConfigResourceType::Broker {
            // The takeover has set it, and Kafka rebuilds no replicas either.
            settings.remove(node::BALANCER_LOST_BROKER_TIMEOUT_MS.name());
            convert_for_kafka(&mut settings, findings);
        }
        for (key, value) in &settings {
            if !is_known || is_own(resource.resource_type, key) {
                left_out.insert(key.clone());
                continue;
            }
            // Kafka cannot parse some spellings that are accepted here, such as `compact,`.
            let canonical = TopicConfig::key(key).map(|known| known.kind.canonical(value));
            records.push(KafkaRecord::Config(ConfigRecord {
                resource_type: resource.resource_type.code(),
                resource_name: text(&resource.name),
                name: text(key),
                value: Some(text(canonical.as_deref().unwrap_or(value))),
            }));
        }
    }
    findings.losses.extend(left_out.iter().map(|key| format!("the setting {key} is left out: this Kafka lacks it")));
    records
}

/// Whether a dynamic setting exists only in Raftsman. Apache Kafka rejects changes to a topic that has such a setting.
fn is_own(resource_type: ConfigResourceType, name: &str) -> bool {
    let key = match resource_type {
        ConfigResourceType::Topic => TopicConfig::key(name),
        ConfigResourceType::Group => GroupSettings::key(name),
        _ => ConfigKey::of_node_or_listener(name),
    };
    key.is_some_and(|key| key.origin == Origin::Raftsman)
}

fn access_records(image: &MetadataImage) -> impl Iterator<Item = KafkaRecord> {
    let quotas = image.quotas.iter().map(|((entity, kind), value)| {
        let parts = entity.parts().into_iter();
        KafkaRecord::ClientQuota(ClientQuotaRecord {
            entity: parts
                .map(|(kind, name)| EntityData { entity_type: kind.into(), entity_name: name.map(Str::from) })
                .collect(),
            key: kind.key().into(),
            value: *value,
            remove: false,
        })
    });
    let acls = image.acls.iter().map(|(id, acl)| {
        KafkaRecord::Acl(AccessControlEntryRecord {
            id,
            resource_type: acl.resource_type.code(),
            resource_name: text(&acl.name),
            pattern_type: acl.pattern_type.code(),
            principal: text(&acl.principal),
            host: text(&acl.host),
            operation: acl.operation.code(),
            permission_type: acl.permission.code(),
        })
    });
    let users = image.scram_users.iter().map(|((user, mechanism), credential)| {
        KafkaRecord::ScramCredential(UserScramCredentialRecord {
            name: text(user),
            mechanism: *mechanism as i8,
            salt: credential.salt.clone().into(),
            stored_key: credential.stored_key.clone().into(),
            server_key: credential.server_key.clone().into(),
            iterations: i32::try_from(credential.iterations).unwrap_or(i32::MAX),
        })
    });
    quotas.chain(acls).chain(users).chain(image.tokens.iter().map(|token| token_record(token)))
}

fn token_record(token: &DelegationToken) -> KafkaRecord {
    let principal = |user: &str| Str::from(format!("User:{user}"));
    KafkaRecord::DelegationToken(DelegationTokenRecord {
        owner: principal(&token.owner),
        requester: principal(&token.requester),
        renewers: token.renewers.iter().map(|renewer| principal(renewer)).collect(),
        issue_timestamp: token.issued.0,
        max_timestamp: token.max_expires.0,
        expiration_timestamp: token.expires.0,
        token_id: text(&token.id),
    })
}

fn text(text: &str) -> Str {
    Str::copy_from(text)
}
