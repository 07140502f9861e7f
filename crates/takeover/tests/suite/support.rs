//! Kafka's records and files, written as Kafka would.

use raftsman_metadata::MetadataImage;
use raftsman_protocol::messages::cluster_metadata_records::*;
use raftsman_records::{BatchBuilder, Compression};
use raftsman_sasl::TokenKey;
use raftsman_takeover::kraft::{KafkaMetadata, KafkaRecord, Position};
use raftsman_takeover::{Findings, ImportOptions, import};
use raftsman_types::{BrokerId, LeaderEpoch, Uuid};

pub const ORDERS: Uuid = Uuid([7; 16]);

pub fn feature(name: &'static str, feature_level: i16) -> KafkaRecord {
    KafkaRecord::FeatureLevel(FeatureLevelRecord { name: name.into(), feature_level })
}

pub fn topic(name: &'static str, topic_id: Uuid) -> KafkaRecord {
    KafkaRecord::Topic(TopicRecord { name: name.into(), topic_id })
}

pub fn config(resource_type: i8, resource: &'static str, name: &'static str, value: &'static str) -> KafkaRecord {
    let (resource_name, name, value) = (resource.into(), name.into(), Some(value.into()));
    KafkaRecord::Config(ConfigRecord { resource_type, resource_name, name, value })
}

pub fn acl(operation: i8) -> KafkaRecord {
    KafkaRecord::Acl(AccessControlEntryRecord {
        id: Uuid([9; 16]),
        resource_type: 2,
        resource_name: "orders".into(),
        pattern_type: 3,
        principal: "User:ann".into(),
        host: "*".into(),
        operation,
        permission_type: 2,
    })
}

pub fn change(change: PartitionChangeRecord) -> KafkaRecord {
    KafkaRecord::PartitionChange(PartitionChangeRecord { topic_id: ORDERS, ..change })
}

/// Kafka 3.9 with brokers 1 to 3 behind SASL, and `orders-0` on all of them, led by 1 in epoch 5.
pub fn cluster() -> Vec<KafkaRecord> {
    let brokers = (1..=3).map(|broker_id| {
        let endpoint = BrokerEndpoint { name: "CLIENTS".into(), host: "host".into(), port: 9092, security_protocol: 2 };
        KafkaRecord::RegisterBroker(RegisterBrokerRecord {
            broker_id,
            broker_epoch: 10 + i64::from(broker_id),
            end_points: vec![endpoint],
            rack: None,
            ..RegisterBrokerRecord::default()
        })
    });
    let partition = KafkaRecord::Partition(PartitionRecord {
        topic_id: ORDERS,
        replicas: vec![1, 2, 3],
        isr: vec![1, 2, 3],
        leader: 1,
        leader_epoch: 5,
        partition_epoch: 8,
        ..PartitionRecord::default()
    });
    [feature("metadata.version", 21)].into_iter().chain(brokers).chain([topic("orders", ORDERS), partition]).collect()
}

/// [`cluster`] after these records, at offset 100 in epoch 4.
pub fn kafka(further: impl IntoIterator<Item = KafkaRecord>) -> KafkaMetadata {
    let mut kafka = KafkaMetadata { position: Position { epoch: 4, end_offset: 100 }, ..KafkaMetadata::default() };
    cluster().into_iter().chain(further).for_each(|record| kafka.replay(record).unwrap());
    kafka
}

pub fn imported(kafka: &KafkaMetadata) -> (MetadataImage, Findings) {
    import(
        kafka,
        ImportOptions { cluster_id: "c", token_key: Some(&TokenKey::new("secret")), without: &[BrokerId(4)].into() },
    )
}

/// One batch for each value.
pub fn batches(first_offset: i64, epoch: i32, values: impl IntoIterator<Item = Vec<u8>>) -> Vec<u8> {
    let batch = |(offset, value): (i64, Vec<u8>)| {
        BatchBuilder::new(Compression::None).append(0, None, Some(&value), &[]).build(offset, LeaderEpoch(epoch))
    };
    (first_offset..).zip(values).flat_map(batch).collect()
}

pub fn segment(first_offset: i64, epoch: i32, records: &[KafkaRecord]) -> Vec<u8> {
    batches(first_offset, epoch, records.iter().map(|record| record.encode(0).unwrap().to_vec()))
}

#[track_caller]
pub fn assert_one(texts: &[String], words: &str) {
    assert!(matches!(texts, [one] if one.contains(words)), "{words:?}: {texts:?}");
}
