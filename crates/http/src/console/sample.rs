//! Metadata for tests.

use std::sync::Arc;

use raftsman_metadata::{
    BrokerRegistration, BrokerState, Durability, Listener, MetadataImage, PartitionImage, TopicImage,
};
use raftsman_types::{BrokerEpoch, BrokerId, DirectoryId, IncarnationId, LeaderEpoch, PartitionEpoch, TopicId, Uuid};

/// A cluster of the brokers 1 to 3 with these topics. Each partition is given by its three
/// replicas, of which the first leads.
pub(super) fn image(topics: &[(&str, &[[i32; 3]])]) -> MetadataImage {
    let mut image = MetadataImage { version: 7, cluster_id: Some("c".into()), ..MetadataImage::default() };
    image.controller = Some((BrokerId(1), 1));
    for id in 1..=3 {
        image.brokers.insert(BrokerId(id), Arc::new(broker(id)));
    }
    for (number, (name, partitions)) in topics.iter().enumerate() {
        let id = TopicId(Uuid((number as u128 + 1).to_be_bytes()));
        let partitions = partitions.iter().enumerate().map(|(index, replicas)| {
            let replicas = replicas.map(BrokerId).to_vec();
            let partition = PartitionImage {
                isr: replicas.clone(),
                leader: replicas.first().copied(),
                directories: vec![DirectoryId::ZERO; 3],
                leader_epoch: LeaderEpoch(0),
                partition_epoch: PartitionEpoch(0),
                replicas,
                ..PartitionImage::default()
            };
            (index as i32, Arc::new(partition))
        });
        let topic = TopicImage { id, name: (*name).into(), partitions: partitions.collect() };
        image.topic_ids.insert(topic.name.clone(), id);
        image.topics.insert(id, Arc::new(topic));
    }
    image
}

fn broker(id: i32) -> BrokerRegistration {
    let host = Arc::from(format!("kafka{id}"));
    BrokerRegistration {
        id: BrokerId(id),
        broker_epoch: BrokerEpoch(i64::from(id)),
        incarnation: IncarnationId(Uuid((id as u128).to_be_bytes())),
        listeners: vec![Listener { name: "PLAINTEXT".into(), host, port: 9092, security_protocol: 0 }],
        inter_broker_listener: "PLAINTEXT".into(),
        rack: None,
        directories: Vec::new(),
        offline_directories: Vec::new(),
        state: BrokerState::Unfenced,
        features: Vec::new(),
        boot_id: "b".into(),
        log_durability: Durability::Flushed,
        is_cordoned: false,
    }
}
