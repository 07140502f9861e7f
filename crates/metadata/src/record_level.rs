//! The level of `raftsman.metadata.version` that each record needs.
//!
//! | level | adds |
//! |---|---|
//! | 0 | all records that existed before this feature was introduced |
//! | 1 | `RegisterController`, `UnregisterController`, `SetQuota`, `TakeOver`, ACLs, SCRAM credentials, delegation tokens |
//! | 2 | remote logs, deleted topics |
//! | 3 | cluster links, mirror topics |
//! | 4 | demotions; generations of log directories |
//! | 4 | for cluster links: exclusions, promotion IDs, start positions, rewinds, `Link::moved_offsets` |
//! | 4 | for cluster links: `Link::grown_topics`, `Mirror::may_have_diverged`, `SetDeletedMirror` |
//! | 4 | the time of an `Activate` record |
//! | 5 | demotions for other causes than slowness; broken links; maintenance; the limits of nodes |
//! | 6 | no records, but the groups of users in requests between nodes |
//! | 7 | `NodeLimits::min_insync_replicas`, and the default minimum ISR of 2 |
//! | 7 | `ScramCredential::generation` |
//! | 7 | the offsets of deleted topics in `__consumer_offsets` |
//! | 7 | the topic setting `restore.timestamp.ms` |
//!
//! An older node stops at an unknown record and silently drops an unknown field. So every new record or field needs a
//! new level, in `features::SUPPORTED` and here. The match patterns below are exhaustive, so that a new record or field
//! does not compile until its level is stated. For a new field, add an arm that matches when the field is set.

use raftsman_types::{ScramCredential, ScramMechanism};

use crate::{
    Acl, BrokenLink, BrokerRegistration, BrokerState, ConfigResource, ConfigResourceType, DelegationToken, Demotion,
    DemotionCause, Durability, KafkaOrigin, Link, LinkSettings, Listener, MetadataRecord, Mirror, MirrorEnd,
    NodeLimits, PartitionChange, PartitionImage, QuotaEntity, QuotaKind, RecoveryState, RemoteLog, RemoteLogUse,
    SlowResource, Slowness,
};

impl MetadataRecord {
    #[rustfmt::skip]
    pub(crate) fn level(&self) -> i16 {
        match self {
            Self::RegisterController { controller: _, features: _ } | Self::UnregisterController { controller: _ } => 1,
            Self::Activate { controller: _, epoch: _, time: Some(_) } => 4,
            Self::Activate { controller: _, epoch: _, time: None }
            | Self::FormCluster { cluster_id: _ }
            | Self::SetFeatureLevel { name: _, level: _ }
            | Self::UnregisterBroker { broker: _, broker_epoch: _ }
            | Self::FenceBroker { broker: _, broker_epoch: _ }
            | Self::UnfenceBroker { broker: _, broker_epoch: _ }
            | Self::StartControlledShutdown { broker: _, broker_epoch: _ }
            | Self::CreateTopic { name: _, topic_id: _ }
            | Self::DeleteTopic { topic_id: _ }
            | Self::SetConfig { key: _, value: _, resource: ConfigResource {
                name: _,
                resource_type: ConfigResourceType::Topic | ConfigResourceType::Broker | ConfigResourceType::BrokerLogger
                    | ConfigResourceType::ClientMetrics | ConfigResourceType::Group,
            } }
            | Self::AllocateProducerIds { broker: _, broker_epoch: _, next_producer_id: _ }
            | Self::ChangePartition(PartitionChange {
                topic_id: _, partition: _, leader: _, bump_leader_epoch: _, isr: _, elr: _, last_known_leader: _,
                replicas: _, directories: _, adding_replicas: _, removing_replicas: _, recovery_state: _, durability: _,
            }) => 0,
            Self::SetQuota {
                entity: QuotaEntity::Client { user: _, client_id: _ } | QuotaEntity::Address(_),
                kind: QuotaKind::Produce | QuotaKind::Fetch | QuotaKind::RequestTime | QuotaKind::Mutations
                    | QuotaKind::Connections,
                value: _,
            } => 1,
            Self::CreateAcl { id: _, acl } => {
                let Acl { principal: _, resource_type: _, name: _, pattern_type: _, host: _, operation: _, permission: _ } = **acl;
                1
            }
            Self::DeleteAcl { id: _ } => 1,
            Self::TakeOver(KafkaOrigin { metadata_version: _, kraft_version: _, quorum_epoch: _, first_version: _ }) => 1,
            Self::SetScramCredential { user: _, mechanism: ScramMechanism::Sha256 | ScramMechanism::Sha512, credential } => {
                credential.as_deref().map_or(1, credential_level)
            }
            Self::SetDelegationToken(token) => {
                let DelegationToken {
                    digest: _, id: _, owner: _, requester: _, renewers: _, issued: _, expires: _, max_expires: _,
                } = **token;
                1
            }
            Self::RemoveDelegationToken { digest: _ } => 1,
            Self::SetRemoteLog { at: _, log } => {
                let (None | Some(RemoteLog {
                    version: _, start: _, end: _, last_epoch: _, bytes: _, max_timestamp: _, manifest: _,
                    usage: RemoteLogUse::Backup | RemoteLogUse::Tiered | RemoteLogUse::Restoring,
                })) = log.as_deref();
                2
            }
            Self::KeepTopic { topic_id: _, deleted_at: _, expires_at: _ }
            | Self::DropHolder { at: _, broker: _ }
            | Self::ForgetTopic { topic_id: _ }
            | Self::MarkUndeleted { topic_id: _, partitions: _ }
            | Self::SetAbandonedFolder { topic_id: _, deleted_at: _ } => 2,
            Self::SetLink { name: _, link } => link.as_deref().map_or(3, link_level),
            Self::SetMirror { topic_id: _, mirror } => mirror_level(mirror),
            Self::SetDeletedMirror { link_id: _, topic: _, mirror: _ } | Self::SetGenerations { broker: _, generations: _ } => 4,
            Self::SetDemotion { broker: _, demotion } => demotion.map_or(4, demotion_level),
            Self::SetMaintenance { node: _, is_on: _ } => 5,
            Self::SetNodeLimits { node: _, limits } => limits_level(*limits),
            Self::SetBrokenLinks(links) => links.first().map_or(5, |BrokenLink { from: _, to: _ }| 5),
            Self::RegisterBroker(registration) => registration_level(registration),
            Self::CreatePartition { topic_id: _, partition: _, state } => partition_level(state),
        }
    }
}

fn credential_level(credential: &ScramCredential) -> i16 {
    let ScramCredential { salt: _, iterations: _, stored_key: _, server_key: _, generation } = credential;
    if *generation == 0 { 1 } else { 7 }
}

fn limits_level(limits: NodeLimits) -> i16 {
    let NodeLimits { partition_bytes: _, min_replication_factor: _, max_partitions: _, min_insync_replicas } = limits;
    if min_insync_replicas.is_some() { 7 } else { 5 }
}

#[rustfmt::skip]
fn demotion_level(Demotion { cause, quiet_period_ms: _, stays_in_sync: _ }: Demotion) -> i16 {
    match cause {
        DemotionCause::Slow(Slowness {
            resource: SlowResource::Disk | SlowResource::Cpu, delay_ms: _, peer_delay_ms: _,
        }) => 4,
        DemotionCause::Unreachable | DemotionCause::DiskFull | DemotionCause::Flapping => 5,
    }
}

#[rustfmt::skip]
fn registration_level(registration: &BrokerRegistration) -> i16 {
    let BrokerRegistration {
        id: _, broker_epoch: _, incarnation: _, listeners, inter_broker_listener: _, rack: _,
        directories: _, offline_directories: _, features: _, boot_id: _, log_durability: _, is_cordoned: _,
        state: BrokerState::Fenced | BrokerState::Unfenced | BrokerState::ControlledShutdown,
    } = registration;
    listeners.iter().map(|Listener { name: _, host: _, port: _, security_protocol: _ }| 0).max().unwrap_or(0)
}

#[rustfmt::skip]
fn partition_level(state: &PartitionImage) -> i16 {
    let PartitionImage {
        replicas: _, directories: _, adding_replicas: _, removing_replicas: _, isr: _, elr: _,
        last_known_leader: _, leader: _, leader_epoch: _, partition_epoch: _,
        recovery_state: RecoveryState::Recovered | RecoveryState::Recovering,
        durability: Durability::Written | Durability::Flushed,
    } = state;
    0
}

#[rustfmt::skip]
fn link_level(link: &Link) -> i16 {
    let Link {
        id: _, epoch: _, state: _, source_cluster_id: _, owner: _, owner_address: _, settings, grown_topics,
        moved_offsets,
    } = link;
    let LinkSettings {
        bootstrap_servers: _, properties: _, topic_pattern: _, group_pattern: _, skips_schemas: _, copies_acls: _,
        copies_quotas: _, bytes_per_second: _, excluded_topics, excluded_groups,
    } = settings;
    if !excluded_topics.is_empty() || !excluded_groups.is_empty() {
        return 4;
    }
    if !grown_topics.is_empty() || !moved_offsets.is_empty() {
        return 4;
    }
    3
}

#[rustfmt::skip]
fn mirror_level(mirror: &Mirror) -> i16 {
    let Mirror {
        link: _, link_id: _, source_topic_id: _, state, epoch: _, failures: _, complete_at: _,
        accepts_gaps: _, ends, promotion, offsets, may_have_diverged,
    } = mirror;
    if *promotion != 0 || !offsets.is_empty() || state.is_rewinding() || *may_have_diverged {
        return 4;
    }
    ends.first().map_or(3, |MirrorEnd { offset: _, source_offset: _, aborted_producers: _ }| 3)
}
