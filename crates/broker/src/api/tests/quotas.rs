//! What clients over a quota get.

use std::time::Duration;

use raftsman_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use raftsman_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use raftsman_protocol::{Records, Str};
use raftsman_records::Compression;

use super::sole::{SoleBroker, batch};
use crate::api::{ClientQuotas, Context, Usage};

const PAUSE: Duration = Duration::from_millis(1234);

/// Each request that moves records is over the quota.
pub(super) struct NoRecords;

impl ClientQuotas for NoRecords {
    fn throttle(&self, _context: &Context, usage: Usage) -> Duration {
        match usage {
            Usage::Produced(0) | Usage::Fetched(0) => Duration::ZERO,
            Usage::Produced(_) | Usage::Fetched(_) => PAUSE,
        }
    }
}

fn broker() -> SoleBroker {
    let mut sole = SoleBroker::new(&[]);
    sole.broker = sole.broker.with_quotas(NoRecords);
    sole
}

fn produce(acks: i16) -> ProduceRequest {
    let records = Some(Records::from(batch(Compression::None, &["value"])));
    let partition_data = vec![PartitionProduceData { index: 0, records }];
    let topic = TopicProduceData { name: Str::from("orders"), partition_data, ..Default::default() };
    ProduceRequest { acks, timeout_ms: 1000, topic_data: vec![topic], ..Default::default() }
}

fn fetch(fetch_offset: i64) -> FetchRequest {
    let wanted = FetchPartition { fetch_offset, partition_max_bytes: 1 << 20, ..Default::default() };
    let topic = FetchTopic { topic: Str::from("orders"), partitions: vec![wanted], ..Default::default() };
    FetchRequest { topics: vec![topic], ..Default::default() }
}

#[tokio::test]
async fn throttled_records_are_taken_and_the_client_is_told_to_pause() {
    let sole = broker();
    let response = sole.broker.ask(&produce(1), 9).await.unwrap();
    assert_eq!(response.throttle_time_ms, 1234);
    let partition = &response.responses[0].partition_responses[0];
    assert_eq!((partition.error_code, partition.base_offset), (0, 0));
}

#[tokio::test]
async fn acks_0_has_no_response_and_is_muted_all_the_same() {
    let sole = broker();
    let reply = sole.broker.request(&produce(0), 9).await.unwrap();
    assert!(reply.frame.is_none());
    assert_eq!(reply.throttle, PAUSE);
}

#[tokio::test]
async fn a_throttled_fetch_carries_no_records() {
    let sole = broker();
    sole.broker.ask(&produce(1), 9).await.unwrap();
    sole.committed().await;
    let throttled = sole.broker.ask(&fetch(0), 12).await.unwrap();
    assert_eq!((throttled.error_code, throttled.throttle_time_ms), (0, 1234));
    assert!(throttled.responses.is_empty());
    let at_the_end = sole.broker.ask(&fetch(1), 12).await.unwrap();
    assert_eq!((at_the_end.throttle_time_ms, at_the_end.responses.len()), (0, 1));
}
