//! A topic is deleted while requests wait on it.

use std::pin::pin;

use futures::future::join4;
use futures::poll;
use raftsman_protocol::messages::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use raftsman_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use raftsman_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic};
use raftsman_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use raftsman_protocol::{Records, Str};
use raftsman_records::Compression;
use raftsman_types::ErrorCode;

use super::sole::{AT, SoleBroker, batch};

const TIMEOUT_MS: i32 = 60_000;

fn fetch() -> FetchRequest {
    let partition = FetchPartition { fetch_offset: 0, partition_max_bytes: 1000, ..Default::default() };
    let topic = FetchTopic { topic: Str::from("orders"), partitions: vec![partition], ..Default::default() };
    FetchRequest { max_wait_ms: TIMEOUT_MS, min_bytes: 1, max_bytes: 1000, topics: vec![topic], ..Default::default() }
}

fn produce() -> ProduceRequest {
    let records = Some(Records::from(batch(Compression::None, &["a"])));
    let partition = PartitionProduceData { index: 0, records };
    let topic =
        TopicProduceData { name: Str::from("orders"), topic_id: AT.topic_id.0, partition_data: vec![partition] };
    ProduceRequest { acks: -1, timeout_ms: TIMEOUT_MS, topic_data: vec![topic], ..Default::default() }
}

fn delete_records() -> DeleteRecordsRequest {
    let partition = DeleteRecordsPartition { partition_index: 0, offset: 0 };
    let topic = DeleteRecordsTopic { name: Str::from("orders"), partitions: vec![partition] };
    DeleteRecordsRequest { topics: vec![topic], timeout_ms: TIMEOUT_MS }
}

fn metadata() -> MetadataRequest {
    let topic = MetadataRequestTopic { name: Some(Str::from("orders")), ..Default::default() };
    MetadataRequest { topics: Some(vec![topic]), allow_auto_topic_creation: false, ..Default::default() }
}

/// After UNKNOWN_TOPIC_OR_PARTITION a client refreshes its metadata, which must no longer list the deleted topic.
#[tokio::test]
async fn waiting_requests_fail_once_the_topic_deletion_is_published() {
    let mut sole = SoleBroker::new(&[]);
    sole.add_silent_follower();
    let (broker, unknown) = (&sole.broker, ErrorCode::UnknownTopicOrPartition.code());
    let (fetch, produce, delete_records, metadata) = (fetch(), produce(), delete_records(), metadata());
    let mut fetched = pin!(broker.ask(&fetch, 12));
    let mut produced = pin!(broker.ask(&produce, 9));
    let mut deleted = pin!(broker.ask(&delete_records, 2));
    let mut deleted_at = None;
    for round in 0..100 {
        assert!(poll!(&mut fetched).is_pending() && poll!(&mut produced).is_pending());
        assert!(poll!(&mut deleted).is_pending(), "the answer has to wait for requests to see it");
        if round == 50 {
            deleted_at = Some(sole.delete_topic());
        }
        raftsman_env::task::yield_now().await;
    }
    // The replica is already removed, but the request handlers' metadata still has the topic when this request arrives.
    let mut listed = pin!(sole.list_offsets(-1, 1, 7));
    assert!(poll!(&mut listed).is_pending());
    broker.state.metadata.publish(deleted_at.unwrap());
    let (fetched, produced, deleted, listed) = join4(fetched, produced, deleted, listed).await;
    assert_eq!(fetched.unwrap().responses[0].partitions[0].error_code, unknown);
    assert_eq!(produced.unwrap().responses[0].partition_responses[0].error_code, unknown);
    assert_eq!(deleted.unwrap().topics[0].partitions[0].error_code, unknown);
    assert_eq!(listed.error_code, unknown);
    assert_eq!(broker.ask(&metadata, 12).await.unwrap().topics[0].error_code, unknown);
}
