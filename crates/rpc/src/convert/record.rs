use std::sync::Arc;

use raftsman_metadata::features::FeatureRange;
use raftsman_metadata::{BrokerRegistration, KafkaOrigin, MetadataRecord, PartitionChange, PartitionImage};
use raftsman_types::{BrokerEpoch, BrokerId, TopicId, TopicIdPartition};

use super::acl::{acl_from_pb, acl_to_pb};
use super::configs::{config_from_pb, config_to_pb};
use super::deleted_topic::{
    holder_from_pb, holder_to_pb, keep_from_pb, keep_to_pb, prefix_from_pb, prefix_to_pb, undeleted_from_pb,
    undeleted_to_pb,
};
use super::demotion::{broken_links_from_pb, broken_links_to_pb, set_demotion_from_pb, set_demotion_to_pb};
use super::limits::{node_limits_from_pb, node_limits_to_pb};
use super::link::{
    deleted_mirror_from_pb, deleted_mirror_to_pb, link_from_pb, link_to_pb, mirror_from_pb, mirror_to_pb,
};
use super::quota::{quota_from_pb, quota_to_pb};
use super::remote_log::{remote_log_from_pb, remote_log_to_pb};
use super::reports::{set_generations_from_pb, set_generations_to_pb};
use super::users::{digest_from_pb, scram_from_pb, scram_to_pb, token_from_pb, token_to_pb};
use super::{
    ConvertError, RECORD_VERSION, at_from_pb, features_from_pb, features_to_pb, id_bytes, id_from_bytes, narrow,
    partition_from_pb, partition_to_pb, text, topic_id,
};
use crate::metadata as pb;
use crate::metadata::record::Record as Kind;

fn reference_to_pb(broker: BrokerId, broker_epoch: BrokerEpoch) -> pb::BrokerReference {
    pb::BrokerReference { broker: broker.0, broker_epoch: broker_epoch.0 }
}

fn reference_from_pb(reference: &pb::BrokerReference) -> (BrokerId, BrokerEpoch) {
    (BrokerId(reference.broker), BrokerEpoch(reference.broker_epoch))
}

impl From<&MetadataRecord> for pb::Record {
    fn from(record: &MetadataRecord) -> pb::Record {
        pb::Record { record_version: RECORD_VERSION, record: Some(kind_to_pb(record)) }
    }
}

impl From<&KafkaOrigin> for pb::KafkaOrigin {
    fn from(origin: &KafkaOrigin) -> pb::KafkaOrigin {
        pb::KafkaOrigin {
            metadata_version: origin.metadata_version.into(),
            kraft_version: origin.kraft_version.into(),
            quorum_epoch: origin.quorum_epoch,
            first_version: origin.first_version,
        }
    }
}

impl TryFrom<&pb::KafkaOrigin> for KafkaOrigin {
    type Error = ConvertError;

    fn try_from(origin: &pb::KafkaOrigin) -> Result<KafkaOrigin, ConvertError> {
        Ok(KafkaOrigin {
            metadata_version: narrow("metadata_version", origin.metadata_version)?,
            kraft_version: narrow("kraft_version", origin.kraft_version)?,
            quorum_epoch: origin.quorum_epoch,
            first_version: origin.first_version,
        })
    }
}

fn controller_to_pb(controller: BrokerId, features: &[FeatureRange]) -> Kind {
    Kind::RegisterController(pb::ControllerRegistration {
        controller: controller.0,
        features: features_to_pb(features),
    })
}

fn producer_ids_to_pb(broker: BrokerId, epoch: BrokerEpoch, next_producer_id: i64) -> Kind {
    Kind::AllocateProducerIds(pb::ProducerIdBlock { broker: broker.0, broker_epoch: epoch.0, next_producer_id })
}

fn kind_to_pb(record: &MetadataRecord) -> Kind {
    match record {
        MetadataRecord::Activate { controller, epoch, time } => {
            Kind::Activate(pb::Activate { controller: controller.0, epoch: *epoch, time_ms: time.map(|time| time.0) })
        }
        MetadataRecord::FormCluster { cluster_id } => {
            Kind::FormCluster(pb::FormCluster { cluster_id: cluster_id.to_string() })
        }
        MetadataRecord::TakeOver(origin) => Kind::TakeOver(origin.into()),
        MetadataRecord::SetFeatureLevel { name, level } => {
            Kind::SetFeatureLevel(pb::SetFeatureLevel { name: name.to_string(), level: (*level).into() })
        }
        MetadataRecord::RegisterController { controller, features } => controller_to_pb(*controller, features),
        MetadataRecord::UnregisterController { controller } => {
            Kind::UnregisterController(pb::ControllerReference { controller: controller.0 })
        }
        MetadataRecord::RegisterBroker(registration) => Kind::RegisterBroker((&**registration).into()),
        MetadataRecord::UnregisterBroker { broker, broker_epoch } => {
            Kind::UnregisterBroker(reference_to_pb(*broker, *broker_epoch))
        }
        MetadataRecord::FenceBroker { broker, broker_epoch } => {
            Kind::FenceBroker(reference_to_pb(*broker, *broker_epoch))
        }
        MetadataRecord::UnfenceBroker { broker, broker_epoch } => {
            Kind::UnfenceBroker(reference_to_pb(*broker, *broker_epoch))
        }
        MetadataRecord::StartControlledShutdown { broker, broker_epoch } => {
            Kind::StartControlledShutdown(reference_to_pb(*broker, *broker_epoch))
        }
        MetadataRecord::CreateTopic { name, topic_id } => {
            Kind::CreateTopic(pb::CreateTopic { name: name.to_string(), topic_id: id_bytes(topic_id.0) })
        }
        MetadataRecord::DeleteTopic { topic_id: id } => Kind::DeleteTopic(pb::DeleteTopic { topic_id: id_bytes(id.0) }),
        MetadataRecord::CreatePartition { topic_id, partition, state } => creation_to_pb(*topic_id, *partition, state),
        MetadataRecord::SetGenerations { broker, generations } => set_generations_to_pb(*broker, generations),
        MetadataRecord::SetDemotion { broker, demotion } => set_demotion_to_pb(*broker, *demotion),
        &MetadataRecord::SetMaintenance { node, is_on } => {
            Kind::SetMaintenance(pb::SetMaintenance { node: node.0, is_on })
        }
        MetadataRecord::SetNodeLimits { node, limits } => node_limits_to_pb(*node, *limits),
        MetadataRecord::SetBrokenLinks(links) => broken_links_to_pb(links),
        MetadataRecord::CreateAcl { id, acl } => Kind::CreateAcl(acl_to_pb(*id, acl)),
        MetadataRecord::DeleteAcl { id } => Kind::DeleteAcl(pb::DeleteAcl { id: id_bytes(*id) }),
        MetadataRecord::SetScramCredential { user, mechanism, credential } => {
            Kind::SetScramCredential(scram_to_pb(user, *mechanism, credential.as_deref()))
        }
        MetadataRecord::SetDelegationToken(token) => Kind::SetDelegationToken(token_to_pb(token)),
        MetadataRecord::RemoveDelegationToken { digest } => {
            Kind::RemoveDelegationToken(pb::RemoveDelegationToken { digest: digest.to_vec().into() })
        }
        MetadataRecord::ChangePartition(change) => Kind::ChangePartition(change.into()),
        MetadataRecord::SetRemoteLog { at, log } => remote_log_to_pb(*at, log.as_deref()),
        MetadataRecord::KeepTopic { topic_id, deleted_at: from, expires_at: to } => keep_to_pb(*topic_id, *from, *to),
        MetadataRecord::DropHolder { at, broker } => holder_to_pb(*at, *broker),
        MetadataRecord::ForgetTopic { topic_id: id } => Kind::ForgetTopic(pb::ForgetTopic { topic_id: id_bytes(id.0) }),
        MetadataRecord::MarkUndeleted { topic_id, partitions } => undeleted_to_pb(*topic_id, *partitions),
        MetadataRecord::SetAbandonedFolder { topic_id, deleted_at } => prefix_to_pb(*topic_id, *deleted_at),
        MetadataRecord::SetDeletedMirror { link_id, topic, mirror } => {
            deleted_mirror_to_pb(*link_id, topic, mirror.as_deref())
        }
        MetadataRecord::SetLink { name, link } => link_to_pb(name, link.as_deref()),
        MetadataRecord::SetMirror { topic_id, mirror } => mirror_to_pb(*topic_id, mirror),
        MetadataRecord::SetQuota { entity, kind, value } => Kind::SetQuota(quota_to_pb(entity, *kind, *value)),
        MetadataRecord::SetConfig { resource, key, value } => Kind::SetConfig(config_to_pb(resource, key, value)),
        MetadataRecord::AllocateProducerIds { broker, broker_epoch, next_producer_id } => {
            producer_ids_to_pb(*broker, *broker_epoch, *next_producer_id)
        }
    }
}

impl TryFrom<&pb::Record> for MetadataRecord {
    type Error = ConvertError;

    fn try_from(record: &pb::Record) -> Result<MetadataRecord, ConvertError> {
        if record.record_version != RECORD_VERSION {
            return Err(ConvertError::UnknownRecordVersion(record.record_version));
        }
        kind_from_pb(record.record.as_ref().ok_or(ConvertError::UnknownRecord)?)
    }
}

impl TryFrom<pb::Record> for MetadataRecord {
    type Error = ConvertError;

    fn try_from(record: pb::Record) -> Result<MetadataRecord, ConvertError> {
        MetadataRecord::try_from(&record)
    }
}

fn kind_from_pb(kind: &Kind) -> Result<MetadataRecord, ConvertError> {
    Ok(match kind {
        Kind::Activate(r) => r.into(),
        Kind::FormCluster(r) => MetadataRecord::FormCluster { cluster_id: text(&r.cluster_id) },
        Kind::TakeOver(r) => MetadataRecord::TakeOver(r.try_into()?),
        Kind::SetFeatureLevel(r) => {
            MetadataRecord::SetFeatureLevel { name: text(&r.name), level: narrow("level", r.level)? }
        }
        Kind::RegisterController(r) => MetadataRecord::RegisterController {
            controller: BrokerId(r.controller),
            features: features_from_pb(&r.features)?,
        },
        Kind::UnregisterController(r) => MetadataRecord::UnregisterController { controller: BrokerId(r.controller) },
        Kind::RegisterBroker(r) => MetadataRecord::RegisterBroker(Arc::new(BrokerRegistration::try_from(r)?)),
        Kind::UnregisterBroker(r) => {
            let (broker, broker_epoch) = reference_from_pb(r);
            MetadataRecord::UnregisterBroker { broker, broker_epoch }
        }
        Kind::FenceBroker(r) => {
            let (broker, broker_epoch) = reference_from_pb(r);
            MetadataRecord::FenceBroker { broker, broker_epoch }
        }
        Kind::UnfenceBroker(r) => {
            let (broker, broker_epoch) = reference_from_pb(r);
            MetadataRecord::UnfenceBroker { broker, broker_epoch }
        }
        Kind::StartControlledShutdown(r) => {
            let (broker, broker_epoch) = reference_from_pb(r);
            MetadataRecord::StartControlledShutdown { broker, broker_epoch }
        }
        Kind::CreateTopic(r) => MetadataRecord::CreateTopic {
            name: text(&r.name),
            topic_id: topic_id("create_topic.topic_id", &r.topic_id)?,
        },
        Kind::DeleteTopic(r) => deletion_from_pb(r)?,
        Kind::CreatePartition(r) => creation_from_pb(r)?,
        Kind::SetGenerations(r) => set_generations_from_pb(r)?,
        Kind::SetDemotion(r) => set_demotion_from_pb(r)?,
        Kind::SetNodeLimits(r) => node_limits_from_pb(r),
        Kind::SetMaintenance(r) => MetadataRecord::SetMaintenance { node: BrokerId(r.node), is_on: r.is_on },
        Kind::SetBrokenLinks(r) => broken_links_from_pb(r),
        Kind::CreateAcl(r) => acl_from_pb(r)?,
        Kind::DeleteAcl(r) => MetadataRecord::DeleteAcl { id: id_from_bytes("delete_acl.id", &r.id)? },
        Kind::SetScramCredential(r) => scram_from_pb(r)?,
        Kind::SetDelegationToken(r) => MetadataRecord::SetDelegationToken(Arc::new(token_from_pb(r)?)),
        Kind::RemoveDelegationToken(r) => MetadataRecord::RemoveDelegationToken { digest: digest_from_pb(&r.digest)? },
        Kind::ChangePartition(r) => MetadataRecord::ChangePartition(PartitionChange::try_from(r)?),
        Kind::SetRemoteLog(r) => remote_log_from_pb(r)?,
        Kind::KeepTopic(r) => keep_from_pb(r)?,
        Kind::DropHolder(r) => holder_from_pb(r)?,
        Kind::ForgetTopic(r) => MetadataRecord::ForgetTopic { topic_id: topic_id("topic_id", &r.topic_id)? },
        Kind::MarkUndeleted(r) => undeleted_from_pb(r)?,
        Kind::SetAbandonedFolder(r) => prefix_from_pb(r)?,
        Kind::SetDeletedMirror(r) => deleted_mirror_from_pb(r)?,
        Kind::SetLink(r) => link_from_pb(r)?,
        Kind::SetMirror(r) => mirror_from_pb(r)?,
        Kind::SetQuota(r) => quota_from_pb(r)?,
        Kind::SetConfig(r) => config_from_pb(r)?,
        Kind::AllocateProducerIds(r) => MetadataRecord::AllocateProducerIds {
            broker: BrokerId(r.broker),
            broker_epoch: BrokerEpoch(r.broker_epoch),
            next_producer_id: r.next_producer_id,
        },
    })
}

fn creation_to_pb(topic_id: TopicId, partition: i32, state: &PartitionImage) -> Kind {
    let at = TopicIdPartition { topic_id, partition };
    Kind::CreatePartition(pb::CreatePartition { at: Some(at.into()), state: Some(partition_to_pb(state)) })
}

fn creation_from_pb(record: &pb::CreatePartition) -> Result<MetadataRecord, ConvertError> {
    let TopicIdPartition { topic_id, partition } = at_from_pb("create_partition.at", record.at.as_ref())?;
    let state = record.state.as_ref().ok_or(ConvertError::Missing("create_partition.state"))?;
    Ok(MetadataRecord::CreatePartition { topic_id, partition, state: Arc::new(partition_from_pb(state)?) })
}

fn deletion_from_pb(record: &pb::DeleteTopic) -> Result<MetadataRecord, ConvertError> {
    Ok(MetadataRecord::DeleteTopic { topic_id: topic_id("delete_topic.topic_id", &record.topic_id)? })
}
