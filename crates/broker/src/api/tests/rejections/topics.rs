//! Tests the rejection of requests about topics and their records.

use raftsman_protocol::Records;
use raftsman_records::Compression;

use super::*;
use crate::api::tests::sole::batch;

#[tokio::test]
pub(super) async fn records() {
    let sole = coordinator();
    let records = || Some(Records::from(batch(Compression::None, &["a"])));
    table! { &sole.broker;
        produce::ProduceRequest 12 { acks: 1, topic_data: [{ name: TOPIC, partition_data: [{ records: records() }] }] }
            [Write T] => |r| r.responses[0].partition_responses[0].error_code == 29;
        produce::ProduceRequest 12 { acks: 1, topic_data: [{ name: MISSING, partition_data: [{}] }] }
            [Write M] => |r| r.responses[0].partition_responses[0].error_code == 29;
        produce::ProduceRequest 13 { acks: 1, topic_data: [{ topic_id: TOPIC_ID, partition_data: [{}] }] }
            [Write T] => |r| r.responses[0].partition_responses[0].error_code == 29;
        fetch::FetchRequest 12 { topics: [{ topic: TOPIC, partitions: [{}] }] }
            [Read T] => |r| r.responses[0].partitions[0].error_code == 29;
        fetch::FetchRequest 12 { topics: [{ topic: MISSING, partitions: [{}] }] }
            [Read M] => |r| r.responses[0].partitions[0].error_code == 29;
        fetch::FetchRequest 18 { topics: [{ topic_id: TOPIC_ID, partitions: [{}] }] }
            [Read T] => |r| r.responses[0].partitions[0].error_code == 29;
        fetch::FetchRequest 12 { replica_id: 2, topics: [{ topic: TOPIC, partitions: [{}] }] }
            [ClusterAction C] => |r| r.responses.iter().any(|topic| topic.partitions[0].error_code == 29);
        list_offsets::ListOffsetsRequest 9
            { replica_id: -1, topics: [{ name: TOPIC, partitions: [{ timestamp: -2 }] }] }
            [Describe T] => |r| r.topics[0].partitions[0].error_code == 29;
        offset_for_leader_epoch::OffsetForLeaderEpochRequest 4 { topics: [{ topic: TOPIC, partitions: [{}] }] }
            [ClusterAction C, Describe T] => |r| r.topics[0].partitions[0].error_code == 29;
        describe_producers::DescribeProducersRequest 0 { topics: [{ name: TOPIC, partition_indexes: vec![0] }] }
            [Read T] => |r| r.topics[0].partitions[0].error_code == 29;
        delete_records::DeleteRecordsRequest 2 { topics: [{ name: TOPIC, partitions: [{}] }] }
            [Delete T] => |r| r.topics[0].partitions[0].error_code == 29;
    }
}

#[tokio::test]
pub(super) async fn descriptions() {
    let sole = coordinator();
    table! { &sole.broker;
        metadata::MetadataRequest 12 { topics: None }
            [Describe T] => |r| r.topics.iter().all(|topic| topic.topic_id != TOPIC_ID) && r.topics.len() == 3;
        metadata::MetadataRequest 12 { topics: [{ name: TOPIC }], include_topic_authorized_operations: true }
            [Describe T] => |r| r.topics[0].error_code == 29 && r.topics[0].topic_id.is_zero();
            [Write T] => |r| lacks_only(r.topics[0].topic_authorized_operations, Operation::Write, T);
        metadata::MetadataRequest 12 { topics: [{ topic_id: TOPIC_ID }] }
            [Describe T] => |r| r.topics[0].error_code == 29 && r.topics[0].name.is_none();
        metadata::MetadataRequest 12 { topics: [{ name: MISSING }], allow_auto_topic_creation: true }
            [Describe M] => |r| r.topics[0].error_code == 29;
            [Create C, Create M] => |r| r.topics[0].error_code == 29;
        describe_topic_partitions::DescribeTopicPartitionsRequest 0 {}
            [Describe T] => |r| r.topics.iter().all(|topic| topic.topic_id != TOPIC_ID) && r.topics.len() == 3;
        describe_topic_partitions::DescribeTopicPartitionsRequest 0 { topics: [{ name: TOPIC }] }
            [Describe T] => |r| r.topics[0].error_code == 29 && r.topics[0].topic_id.is_zero();
            [Write T] => |r| lacks_only(r.topics[0].topic_authorized_operations, Operation::Write, T);
    }
}
