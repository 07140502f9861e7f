//! Throttling of clients that exceed a quota.

use std::time::Duration;

use bytes::Bytes;
use raftsman_metadata::QuotaKind;
use raftsman_protocol::messages::describe_client_quotas::{ComponentData, DescribeClientQuotasRequest};
use raftsman_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use raftsman_protocol::messages::metadata::MetadataRequest;
use raftsman_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use raftsman_protocol::{Records, Str};
use raftsman_records::{Compression, split_batches};
use raftsman_types::{BrokerId, Caller, Principal, Uuid};

use super::sole::{SoleBroker, batch};

pub(super) const EACH_CLIENT: &[(&str, Option<&str>)] = &[("client-id", None)];

/// Creates a broker whose quota of type `kind` is so low that a single request exceeds it.
fn broker(kind: QuotaKind) -> SoleBroker {
    let mut sole = SoleBroker::new(&[]);
    sole.set_quota(EACH_CLIENT, kind, Some(if kind == QuotaKind::RequestTime { 1e-12 } else { 1.0 }));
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

fn batches(response: &FetchResponse) -> usize {
    let records = response.responses[0].partitions[0].records.clone().unwrap().into_contiguous();
    split_batches(records, false).count()
}

#[tokio::test]
async fn throttled_records_are_taken_and_the_client_is_told_to_pause_until_the_quota_is_raised() {
    let mut sole = broker(QuotaKind::Produce);
    let response = sole.broker.ask(&produce(1), 9).await.unwrap();
    assert!(response.throttle_time_ms > 60_000, "{response:?}");
    let partition = &response.responses[0].partition_responses[0];
    assert_eq!((partition.error_code, partition.base_offset), (0, 0));
    let throttled = sole.broker.state.quotas.throttled();
    assert_eq!((throttled[0].subject.client_id.as_deref(), throttled[0].count), (Some("test"), 1));
    sole.set_quota(EACH_CLIENT, QuotaKind::Produce, Some(1e6));
    assert_eq!(sole.broker.ask(&produce(1), 9).await.unwrap().throttle_time_ms, 0);
}

#[tokio::test]
async fn acks_0_has_no_response_and_is_muted_all_the_same() {
    let reply = broker(QuotaKind::Produce).broker.request(&produce(0), 9).await.unwrap();
    assert!(reply.frame.is_none() && reply.throttle > Duration::from_secs(60));
}

#[tokio::test]
async fn one_batch_beyond_the_quota_is_fetched_and_then_nothing() {
    let sole = broker(QuotaKind::Fetch);
    for _ in 0..3 {
        assert_eq!(sole.broker.ask(&produce(1), 9).await.unwrap().throttle_time_ms, 0);
    }
    sole.committed().await;
    let first = sole.broker.ask(&fetch(0), 12).await.unwrap();
    assert_eq!((first.throttle_time_ms, batches(&first)), (0, 1));
    let throttled = sole.broker.ask(&fetch(1), 12).await.unwrap();
    assert!(throttled.error_code == 0 && throttled.responses.is_empty() && throttled.throttle_time_ms > 50_000);
}

#[tokio::test]
async fn request_time_throttles_any_api_and_mutes_versions_without_the_field() {
    let sole = broker(QuotaKind::RequestTime);
    assert_eq!(sole.broker.ask(&MetadataRequest::default(), 9).await.unwrap().throttle_time_ms, 1000);
    assert_eq!(sole.broker.request(&MetadataRequest::default(), 1).await.unwrap().throttle, Duration::from_secs(1));
}

#[tokio::test]
async fn a_client_that_still_has_to_authenticate_is_charged_to_nobody() {
    let sole = broker(QuotaKind::RequestTime);
    let frame = Bytes::from_static(b"\0\x12\0\0\0\0\0\x01\0\x03app");
    let anonymous = Caller::of(Principal::anonymous());
    let before = sole.broker.client.lock().dispatch_before_authentication(frame.clone(), &anonymous).unwrap();
    assert!(before.response.await.unwrap().throttle.is_zero());
    assert_eq!(sole.broker.dispatch(frame).await.unwrap().throttle, Duration::from_secs(1));
}

#[tokio::test]
async fn the_header_of_a_produce_request_counts() {
    let mut sole = SoleBroker::new(&[]);
    sole.set_quota(EACH_CLIENT, QuotaKind::Produce, Some(100.0));
    for (id, is_throttled) in [("short".to_owned(), false), ("long".repeat(1000), true)] {
        assert_eq!(!sole.broker.request_as(&id, &produce(1), 9).await.unwrap().throttle.is_zero(), is_throttled);
    }
}

#[tokio::test]
async fn brokers_are_exempt_and_clients_that_call_themselves_so_are_not() {
    let mut sole = broker(QuotaKind::Produce);
    let incarnation = sole.broker.state.metadata.load().broker(BrokerId(1)).unwrap().incarnation.0;
    let of_broker = format!("broker-1-{incarnation}");
    for (id, is_exempt) in [(&*of_broker, true), ("broker-1", false), ("broker-1-guess", false), ("broker-2-", false)] {
        assert_eq!(sole.broker.request_as(id, &produce(1), 9).await.unwrap().throttle.is_zero(), is_exempt, "{id}");
    }
    // Brokers are also exempt from an IP address's connection quota. Once it is used up, only the broker is served.
    sole.set_quota(&[("ip", None)], QuotaKind::Connections, Some(1e-6));
    assert_eq!(sole.broker.state.quotas.admit_connection([127, 0, 0, 1].into()), Ok(()));
    for (id, is_served) in [(&*of_broker, true), ("broker-1", false)] {
        sole.broker.reconnect(raftsman_env::time::Instant::now());
        assert_eq!(sole.broker.request_as(id, &produce(1), 9).await.is_ok(), is_served, "{id}");
    }
}

#[tokio::test]
async fn a_broker_that_is_not_known_yet_is_throttled_without_its_incarnation_id() {
    let sole = broker(QuotaKind::Produce);
    for id in [format!("broker-2-{}", Uuid([2; 16])), "broker-2-app".to_owned()] {
        sole.broker.request_as(&id, &produce(1), 9).await.unwrap();
    }
    let throttled = sole.broker.state.quotas.throttled();
    let mut names: Vec<_> = throttled.iter().map(|throttled| throttled.subject.client_id.as_deref()).collect();
    names.sort_unstable();
    assert_eq!(names, [Some("broker-2"), Some("broker-2-app")]);
}

#[tokio::test]
async fn filters_match_as_in_kafka() {
    let mut sole = SoleBroker::new(&[]);
    let entities: [&[_]; 4] = [
        &[("user", None)],
        &[("user", Some("ann"))],
        &[("user", Some("ann")), ("client-id", None)],
        &[("ip", Some("::1"))],
    ];
    for (entity, value) in entities.into_iter().zip([1.0, 2.0, 3.0, 4.0]) {
        sole.set_quota(entity, if value == 4.0 { QuotaKind::Connections } else { QuotaKind::Fetch }, Some(value));
    }
    for (components, strict, expected) in [
        (vec![], false, vec![1.0, 2.0, 3.0, 4.0]),
        (vec![], true, vec![]),
        (vec![("user", 0, Some("ann"))], false, vec![2.0, 3.0]),
        (vec![("user", 0, Some("ann"))], true, vec![2.0]),
        (vec![("user", 1, None)], false, vec![1.0]),
        (vec![("user", 2, None)], true, vec![1.0, 2.0]),
        (vec![("client-id", 1, None), ("user", 2, None)], true, vec![3.0]),
        (vec![("ip", 0, Some("0:0:0:0:0:0:0:1"))], true, vec![4.0]),
        (vec![("ip", 1, None)], true, vec![]),
    ] {
        let components = components.into_iter().map(|(entity_type, match_type, name): (&str, i8, Option<&str>)| {
            ComponentData { entity_type: Str::copy_from(entity_type), match_type, r#match: name.map(Str::copy_from) }
        });
        let request = DescribeClientQuotasRequest { components: components.collect(), strict };
        let entries = sole.broker.ask(&request, 1).await.unwrap().entries.unwrap();
        assert_eq!(entries.iter().map(|entry| entry.values[0].value).collect::<Vec<_>>(), expected, "{request:?}");
    }
}

#[tokio::test]
async fn quotas_are_described_in_kafkas_order() {
    let mut sole = SoleBroker::new(&[]);
    for kind in [QuotaKind::Produce, QuotaKind::Fetch, QuotaKind::RequestTime] {
        sole.set_quota(&[("user", Some("ann")), ("client-id", Some("app"))], kind, Some(1.0));
    }
    let entries = sole.broker.ask(&DescribeClientQuotasRequest::default(), 1).await.unwrap().entries.unwrap();
    let types: Vec<_> = entries[0].entity.iter().map(|part| part.entity_type.as_str()).collect();
    assert_eq!(types, ["client-id", "user"]);
    let keys: Vec<_> = entries[0].values.iter().map(|value| value.key.as_str()).collect();
    assert_eq!(keys, ["consumer_byte_rate", "request_percentage", "producer_byte_rate"]);
}
