//! Turns Kafka's metadata into the first image of a cluster.

mod access;
mod partition;
mod settings;

use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_metadata::{
    BrokerRegistration, BrokerState, Durability, KafkaOrigin, Listener, MetadataImage, MetadataRecord, features,
};
use raftsman_protocol::messages::cluster_metadata_records::RegisterBrokerRecord;
use raftsman_sasl::TokenKey;
use raftsman_types::{BrokerEpoch, BrokerId, IncarnationId};

pub(crate) use settings::{RETIRED_IN_KAFKA_4, is_protective};

use crate::Findings;
use crate::kraft::{KafkaMetadata, level};

/// The states of a migration from ZooKeeper in which ZooKeeper is still in use.
const MIGRATING: [i8; 2] = [1, 2];

/// The inputs of an import that are not in Kafka's metadata log.
#[derive(Debug, Clone, Copy)]
pub struct ImportOptions<'a> {
    pub cluster_id: &'a str,
    pub token_key: Option<&'a TokenKey>,
    /// The nodes that are excluded from the migration (`takeover.without`). A partition waits for such a node only if
    /// no other replica was in sync.
    pub without: &'a BTreeSet<BrokerId>,
}

/// The image must not be used if the findings have an obstacle.
pub fn import(kafka: &KafkaMetadata, options: ImportOptions<'_>) -> (MetadataImage, Findings) {
    let mut import = Import::default();
    // Broker epochs are image versions in Raftsman, and metadata log offsets in Kafka. They must keep increasing, so
    // the first version is above all of Kafka's offsets and broker epochs.
    let epochs = kafka.brokers.values().map(|broker| broker.broker_epoch);
    let version = epochs.fold(kafka.position.end_offset, i64::max).unsigned_abs() + 1;
    import.add(MetadataRecord::FormCluster { cluster_id: options.cluster_id.into() });
    import.add(MetadataRecord::TakeOver(KafkaOrigin {
        metadata_version: kafka.metadata_version(),
        kraft_version: kafka.kraft_version,
        quorum_epoch: i32::try_from(kafka.position.epoch).unwrap_or(i32::MAX),
        first_version: version,
    }));
    import.check_release(kafka);
    import.add_features(kafka);
    for broker in kafka.brokers.values() {
        import.add(MetadataRecord::RegisterBroker(Arc::new(registration(broker))));
    }
    for (topic_id, topic) in &kafka.topics {
        import.add(MetadataRecord::CreateTopic { name: topic.name.as_str().into(), topic_id: *topic_id });
        for (index, record) in &topic.partitions {
            let state = Arc::new(partition::convert(record, options.without));
            import.add(MetadataRecord::CreatePartition { topic_id: *topic_id, partition: *index, state });
        }
    }
    import.add_settings(kafka);
    import.check_schema_validation();
    import.add_access(kafka, options.token_key);
    import.add(MetadataRecord::AllocateProducerIds {
        broker: BrokerId::NONE,
        broker_epoch: BrokerEpoch::NONE,
        next_producer_id: kafka.next_producer_id,
    });
    import.image.version = version;
    (import.image, import.findings)
}

#[derive(Default)]
struct Import {
    image: MetadataImage,
    findings: Findings,
}

impl Import {
    fn add(&mut self, record: MetadataRecord) {
        if let Err(broken) = self.image.try_replay_record(&record) {
            self.reject(format!("Kafka's metadata is inconsistent ({broken}): repair it under Kafka"));
        }
    }

    fn reject(&mut self, obstacle: String) {
        self.findings.obstacles.push(obstacle);
    }

    fn check_release(&mut self, kafka: &KafkaMetadata) {
        match kafka.metadata_version() {
            ..level::OLDEST => self.reject(
                "the metadata is from before Kafka 3.3, or the cluster has never run: start Kafka 3.3 or later on it, and run \
                 kafka-features upgrade --metadata 3.3"
                    .to_owned(),
            ),
            level::OLDEST..=level::NEWEST => {}
            newer => self.reject(format!(
                "metadata.version={newer} is from a Kafka after 4.4: use a newer Raftsman, or copy with raftsman link"
            )),
        }
        let has_zk_broker = kafka.brokers.values().any(|broker| broker.is_migrating_zk_broker && !broker.fenced);
        if MIGRATING.contains(&kafka.zk_migration_state) || has_zk_broker {
            self.reject("the migration from ZooKeeper is not finished: finalize it under Kafka".to_owned());
        }
    }

    /// Imports the feature levels unchanged, so that Raftsman writes nothing that this Kafka release could not read
    /// after a rollback.
    fn add_features(&mut self, kafka: &KafkaMetadata) {
        const OWN: [&str; 3] =
            [features::METADATA_VERSION, features::KRAFT_VERSION, features::RAFTSMAN_METADATA_VERSION];
        let own = features::FINALIZED_AT_FORMATION.iter().copied().filter(|(name, _)| OWN.contains(name));
        let kafkas = kafka.features.iter().map(|(name, level)| (name.as_str(), *level));
        for (name, level) in own.chain(kafkas.filter(|(name, _)| !OWN.contains(name))) {
            if features::levels(features::SUPPORTED, name).contains(&level) {
                self.add(MetadataRecord::SetFeatureLevel { name: name.into(), level });
            } else {
                self.reject(format!(
                    "the feature {name}={level} is not supported: lower it with kafka-features, or copy with raftsman link"
                ));
            }
        }
    }
}

/// Converts a broker's registration. The broker can only return as a Raftsman node, so it gets Raftsman's features.
fn registration(broker: &RegisterBrokerRecord) -> BrokerRegistration {
    let listeners = broker.end_points.iter().map(|endpoint| Listener {
        name: endpoint.name.as_str().into(),
        host: endpoint.host.as_str().into(),
        port: endpoint.port,
        security_protocol: endpoint.security_protocol,
    });
    BrokerRegistration {
        id: BrokerId(broker.broker_id),
        broker_epoch: BrokerEpoch(broker.broker_epoch),
        incarnation: IncarnationId(broker.incarnation_id),
        listeners: listeners.collect(),
        inter_broker_listener: broker.end_points.first().map_or("", |first| &first.name).into(),
        rack: broker.rack.as_deref().map(Arc::from),
        directories: broker.log_dirs.iter().filter_map(|id| partition::directory(*id)).collect(),
        offline_directories: Vec::new(),
        state: BrokerState::Fenced,
        features: features::supported(),
        boot_id: "".into(),
        log_durability: Durability::default(),
        is_cordoned: false,
    }
}
