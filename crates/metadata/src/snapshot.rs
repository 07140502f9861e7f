use std::sync::Arc;

use raftsman_types::{BrokerEpoch, BrokerId};

use crate::{MetadataImage, MetadataRecord, ScramUsers};

impl MetadataRecord {
    /// Returns the `SetScramCredential` records that create these users.
    pub fn of_users(users: &ScramUsers) -> impl Iterator<Item = MetadataRecord> + '_ {
        users.iter().map(|((user, mechanism), credential)| MetadataRecord::SetScramCredential {
            user: user.clone(),
            mechanism: *mechanism,
            credential: Some(credential.clone()),
        })
    }
}

impl MetadataImage {
    /// Returns the records from which [`MetadataImage::from_snapshot`] rebuilds this image, in replay order.
    pub fn to_records(&self) -> impl Iterator<Item = MetadataRecord> + '_ {
        let cluster = self.cluster_id.iter().map(|id| MetadataRecord::FormCluster { cluster_id: id.clone() });
        let activate = |controller, epoch, time| MetadataRecord::Activate { controller, epoch: Some(epoch), time };
        let controller = self.controller.filter(|_| self.activations.is_empty());
        let controller = controller.map(|(controller, epoch)| activate(controller, epoch, None));
        let activations = self.activations.iter().map(move |it| activate(it.controller, it.epoch, it.time));
        let features = self
            .features
            .iter()
            .map(|(name, level)| MetadataRecord::SetFeatureLevel { name: name.clone(), level: *level });
        let controllers = self.controllers.iter().map(|(controller, features)| MetadataRecord::RegisterController {
            controller: *controller,
            features: features.clone(),
        });
        let topics = self.topics.values().flat_map(|topic| {
            let created = MetadataRecord::CreateTopic { name: topic.name.clone(), topic_id: topic.id };
            let partitions = topic.partitions.iter().map(|(partition, state)| MetadataRecord::CreatePartition {
                topic_id: topic.id,
                partition: *partition,
                state: state.clone(),
            });
            std::iter::once(created).chain(partitions)
        });
        let quotas = self.quotas.iter().map(|((entity, kind), value)| MetadataRecord::SetQuota {
            entity: entity.clone(),
            kind: *kind,
            value: Some(*value),
        });
        let configs = self.configs.iter().flat_map(|(resource, settings)| {
            settings.iter().map(|(key, value)| MetadataRecord::SetConfig {
                resource: resource.clone(),
                key: key.clone(),
                value: Some(Arc::clone(value)),
            })
        });
        let producer_ids = (self.next_producer_id > 0).then_some(MetadataRecord::AllocateProducerIds {
            broker: BrokerId::NONE,
            broker_epoch: BrokerEpoch::NONE,
            next_producer_id: self.next_producer_id,
        });
        cluster
            .chain(self.origin.map(MetadataRecord::TakeOver))
            .chain(controller)
            .chain(features)
            .chain(activations)
            .chain(controllers)
            .chain(self.records_of_brokers())
            .chain(self.records_of_deleted_topics())
            .chain(topics)
            .chain(
                self.undeleted
                    .iter()
                    .map(|(id, count)| MetadataRecord::MarkUndeleted { topic_id: *id, partitions: *count }),
            )
            .chain(
                self.remote_logs
                    .iter()
                    .map(|(at, log)| MetadataRecord::SetRemoteLog { at: *at, log: Some(log.clone()) }),
            )
            .chain(self.records_of_links())
            .chain(quotas)
            .chain(self.acls.iter().map(|(id, acl)| MetadataRecord::CreateAcl { id, acl: acl.clone() }))
            .chain(MetadataRecord::of_users(&self.scram_users))
            .chain(self.tokens.iter().cloned().map(MetadataRecord::SetDelegationToken))
            .chain(configs)
            .chain(producer_ids)
    }

    fn records_of_brokers(&self) -> impl Iterator<Item = MetadataRecord> + '_ {
        let registrations = self.brokers.values().map(|broker| MetadataRecord::RegisterBroker(broker.clone()));
        let demotions = self.demotions.iter();
        let demotions = demotions.map(|(id, it)| MetadataRecord::SetDemotion { broker: *id, demotion: Some(*it) });
        let links = Vec::from_iter(self.recorded_broken_links.iter().copied());
        let links = (!links.is_empty()).then_some(MetadataRecord::SetBrokenLinks(links));
        let maintenance = self.maintenance.iter().map(|id| MetadataRecord::SetMaintenance { node: *id, is_on: true });
        let limits = self.node_limits.iter().map(|(id, it)| MetadataRecord::SetNodeLimits { node: *id, limits: *it });
        let conditions = demotions.chain(maintenance).chain(links).chain(limits);
        registrations.chain(conditions).chain(self.generations.iter().map(|(broker, generations)| {
            MetadataRecord::SetGenerations { broker: *broker, generations: generations.clone() }
        }))
    }

    fn records_of_links(&self) -> Vec<MetadataRecord> {
        let links = self
            .links
            .iter()
            .map(|(name, link)| MetadataRecord::SetLink { name: name.clone(), link: Some(link.clone()) });
        let mirrors =
            self.mirrors.iter().map(|(id, mirror)| MetadataRecord::SetMirror { topic_id: *id, mirror: mirror.clone() });
        let deleted = self.deleted_mirrors.iter().map(|((link_id, topic), mirror)| MetadataRecord::SetDeletedMirror {
            link_id: *link_id,
            topic: topic.clone(),
            mirror: Some(mirror.clone()),
        });
        links.chain(mirrors).chain(deleted).collect()
    }

    /// Returns snapshot records that create and then delete each deleted topic. These records must precede those of the
    /// live topics, which may have the same names.
    fn records_of_deleted_topics(&self) -> impl Iterator<Item = MetadataRecord> + '_ {
        let kept = self.deleted_topics.values().flat_map(|deleted| {
            let topic_id = deleted.topic.id;
            let deleted_at = deleted.deleted_at;
            let expires_at = deleted.expires_at;
            deleted.to_records(deleted.topic.name.clone(), Arc::clone).chain([
                MetadataRecord::KeepTopic { topic_id, deleted_at, expires_at },
                MetadataRecord::DeleteTopic { topic_id },
            ])
        });
        let abandoned = self.abandoned_prefixes.iter();
        kept.chain(
            abandoned.map(|(id, at)| MetadataRecord::SetAbandonedFolder { topic_id: *id, deleted_at: Some(*at) }),
        )
    }

    /// Rebuilds the image of this version from the records of a snapshot.
    pub fn from_snapshot(version: u64, records: impl IntoIterator<Item = MetadataRecord>) -> MetadataImage {
        let mut image = MetadataImage::default();
        for record in records {
            image.replay_record(&record);
        }
        image.version = version;
        image
    }
}
