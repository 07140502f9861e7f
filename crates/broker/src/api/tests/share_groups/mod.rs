//! Share groups (KIP-932): heartbeats, fetches, and the persistence of acknowledgements.

mod queues;

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Wake, Waker};
use std::time::Duration;

use raftsman_coordinator::share_partition::WaitingSummary;
use raftsman_coordinator::share_state::{Action, Key, Request};
use raftsman_env::time::Instant;
use raftsman_metadata::{ConfigResource, QuotaKind, features};
use raftsman_protocol::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
};
use raftsman_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use raftsman_protocol::messages::share_acknowledge::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch, ShareAcknowledgeRequest,
};
use raftsman_protocol::messages::share_fetch::{
    self, FetchPartition, FetchTopic, PartitionData, ShareFetchRequest, ShareFetchResponse,
};
use raftsman_protocol::messages::share_group_heartbeat::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use raftsman_records::{Compression, RecordBatch};
use raftsman_types::{ErrorCode, TopicId, Uuid};

use super::quotas::EACH_CLIENT;
use super::sole::{AT, SoleBroker, batch};
use crate::share::BYTES_READ;

const GROUP: &str = "workers";
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;

async fn leader() -> SoleBroker {
    with_share_groups(SoleBroker::new(&[])).await
}

async fn with_share_groups(mut sole: SoleBroker) -> SoleBroker {
    sole.support(features::SUPPORTED);
    sole.add_topic("__consumer_offsets", TopicId(Uuid([4; 16])));
    sole.add_topic("__share_group_state", TopicId(Uuid([5; 16])));
    sole.finalize(features::SHARE_VERSION, 1);
    sole.set_of(ConfigResource::group(GROUP), &[("share.auto.offset.reset", "earliest")]);
    sole.produce(batch(Compression::None, &["a", "b", "c"]), 9).await;
    sole.committed().await;
    sole
}

/// Joins the group, retrying while its coordinator loads.
async fn join(sole: &SoleBroker, member: &'static str, topic: &'static str) -> ShareGroupHeartbeatResponse {
    let request = ShareGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: member.into(),
        subscribed_topic_names: Some(vec![topic.into()]),
        ..Default::default()
    };
    loop {
        let response = sole.broker.ask(&request, 1).await.unwrap();
        if ErrorCode::from_code(response.error_code) != ErrorCode::CoordinatorLoadInProgress {
            return response;
        }
        raftsman_env::task::yield_now().await;
    }
}

/// Appends one batch and waits until it is committed.
async fn produce_to(sole: &SoleBroker, topic: &'static str, values: &[&str]) {
    let records = Some(batch(Compression::None, values).into());
    let partition_data = vec![PartitionProduceData { index: 0, records }];
    let topic_data = vec![TopicProduceData { name: topic.into(), topic_id: Uuid::ZERO, partition_data }];
    let request = ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data, ..Default::default() };
    assert_eq!(sole.broker.ask(&request, 9).await.unwrap().responses[0].partition_responses[0].error_code, 0);
}

fn fetch_request(group: &'static str, member: &'static str, epoch: i32, topic_id: Uuid) -> ShareFetchRequest {
    let partitions = vec![FetchPartition { partition_index: 0, ..Default::default() }];
    ShareFetchRequest {
        group_id: Some(group.into()),
        member_id: Some(member.into()),
        share_session_epoch: epoch,
        max_records: 500,
        batch_size: 500,
        topics: if epoch == 0 { vec![FetchTopic { topic_id, partitions }] } else { Vec::new() },
        ..Default::default()
    }
}

/// Fetches with `share.acquire.mode=record_limit`, so that a queue does not start with a single record.
async fn fetch(sole: &SoleBroker, member: &'static str, epoch: i32) -> ShareFetchResponse {
    let request = ShareFetchRequest { share_acquire_mode: 1, ..fetch_request(GROUP, member, epoch, AT.topic_id.0) };
    sole.broker.ask(&request, 2).await.unwrap()
}

fn acquired(response: ShareFetchResponse) -> Vec<(i64, i64, i16)> {
    assert_eq!(response.error_code, 0, "{response:?}");
    let partitions = response.responses.into_iter().flat_map(|topic| topic.partitions);
    let acquired = partitions.flat_map(|PartitionData { error_code, acquired_records, .. }| {
        assert_eq!(error_code, 0);
        acquired_records
    });
    acquired.map(|records| (records.first_offset, records.last_offset, records.delivery_count)).collect()
}

#[tokio::test]
async fn a_member_acquires_nothing_until_the_response_budget_has_space() {
    let sole = leader().await;
    while acquired(fetch(&sole, "a", 0).await).is_empty() {}
    produce_to(&sole, "orders", &[&"x".repeat(100_000)]).await;
    let budget = &sole.broker.state.responses;
    for (free, member) in [(0, "b"), (40_000, "c")] {
        let (unread, waits) = (super::fetch_memory::unread(&sole, free), budget.waits.get());
        let mut waiting = pin!(fetch(&sole, member, 0));
        while budget.waits.get() == waits {
            assert!(futures::poll!(waiting.as_mut()).is_pending());
            raftsman_env::task::yield_now().await;
        }
        drop(unread);
        let deliveries = if free == 0 { 1 } else { 2 };
        assert_eq!(acquired(waiting.await), [(3, 3, deliveries)]);
        assert_eq!(acknowledge(&sole, member, 1, 3, &[RELEASE]).await, ErrorCode::None);
    }
}

/// Acknowledges one record for each entry of `kinds`, starting at `first_offset`. Returns the partition's error code.
async fn acknowledge(
    sole: &SoleBroker,
    member: &'static str,
    epoch: i32,
    first_offset: i64,
    kinds: &[i8],
) -> ErrorCode {
    let last_offset = first_offset + kinds.len() as i64 - 1;
    let batch = AcknowledgementBatch { first_offset, last_offset, acknowledge_types: kinds.to_vec() };
    let partitions = vec![AcknowledgePartition { partition_index: 0, acknowledgement_batches: vec![batch] }];
    let request = ShareAcknowledgeRequest {
        group_id: Some(GROUP.into()),
        member_id: Some(member.into()),
        share_session_epoch: epoch,
        topics: vec![AcknowledgeTopic { topic_id: AT.topic_id.0, partitions }],
        ..Default::default()
    };
    let response = sole.broker.ask(&request, 2).await.unwrap();
    assert_eq!(response.error_code, 0, "{response:?}");
    ErrorCode::from_code(response.responses[0].partitions[0].error_code)
}

#[tokio::test]
async fn members_acquire_different_records_and_acknowledgements_are_durable() {
    let mut sole = leader().await;
    let joined = join(&sole, "m1", "orders").await;
    assert_eq!((joined.error_code, joined.assignment.unwrap().topic_partitions[0].topic_id), (0, AT.topic_id.0));
    assert_eq!(acquired(fetch(&sole, "m1", 0).await), [(0, 2, 1)]);
    assert_eq!(acquired(fetch(&sole, "m2", 0).await), []);
    assert_eq!(acknowledge(&sole, "m2", 1, 0, &[ACCEPT]).await, ErrorCode::InvalidRecordState);
    assert_eq!(acknowledge(&sole, "m1", 1, 0, &[ACCEPT, RELEASE, REJECT]).await, ErrorCode::None);
    assert_eq!(acquired(fetch(&sole, "m2", 2).await), [(1, 1, 2)]);
    assert_eq!(fetch(&sole, "m2", 7).await.error_code, ErrorCode::InvalidShareSessionEpoch.code());
    let counted: Vec<_> = sole.broker.state.share.acknowledged().by_kind().collect();
    assert_eq!(counted, [("Accept", 1), ("Release", 1), ("Reject", 1), ("Renew", 0)]);

    // The new leader continues from the stored state, and the members open new sessions.
    sole.elect(Some(1));
    sole.committed().await;
    assert_eq!(acquired(fetch(&sole, "m1", 0).await), [(1, 1, 2)]);
    // Losing the connection ends the members' sessions and releases their acquired records.
    sole.broker.reconnect(Instant::now());
    assert_eq!(fetch(&sole, "m1", 1).await.error_code, ErrorCode::ShareSessionNotFound.code());
    assert_eq!(acquired(fetch(&sole, "m2", 0).await), [(1, 1, 3)]);
    assert_eq!(acknowledge(&sole, "m2", 1, 1, &[ACCEPT]).await, ErrorCode::None);

    let groups = vec![DescribeShareGroupOffsetsRequestGroup { group_id: GROUP.into(), topics: None }; 2];
    let request = DescribeShareGroupOffsetsRequest { groups, ..Default::default() };
    let described = sole.broker.ask(&request, 1).await.unwrap().groups;
    let [described] = &described[..] else { panic!("a duplicate group is described once: {described:?}") };
    let partition = &described.topics[0].partitions[0];
    assert_eq!((partition.start_offset, partition.lag, partition.error_code), (3, 0, 0), "{described:?}");
}

#[tokio::test]
async fn a_topic_that_appears_after_the_subscription_is_read_from_its_first_offset() {
    let (mut sole, topic_id) = (leader().await, Uuid([6; 16]));
    let settings = [("share.auto.offset.reset", "latest"), ("share.assignment.interval.ms", "0")];
    sole.set_of(ConfigResource::group(GROUP), &settings);
    assert!(join(&sole, "m1", "jobs").await.assignment.unwrap().topic_partitions.is_empty());
    sole.add_topic("jobs", TopicId(topic_id));
    produce_to(&sole, "jobs", &["first", "second"]).await;
    while join(&sole, "m1", "jobs").await.assignment.unwrap().topic_partitions.is_empty() {
        raftsman_env::task::yield_now().await;
    }
    assert_eq!(acquired(sole.broker.ask(&fetch_request(GROUP, "m1", 0, topic_id), 2).await.unwrap()), [(0, 1, 1)]);
}

#[tokio::test]
async fn partitions_with_large_records_take_turns_and_little_is_read_in_vain() {
    const RECORD_BYTES: usize = 60_000;
    let (mut sole, value) = (leader().await, "x".repeat(RECORD_BYTES));
    let mut topics = Vec::new();
    for (name, id) in ["a", "b", "c", "d"].into_iter().zip(10_u8..) {
        sole.add_topic(name, TopicId(Uuid([id; 16])));
        produce_to(&sole, name, &[&value]).await;
        produce_to(&sole, name, &[&value]).await;
        topics.extend(fetch_request(GROUP, "m1", 0, Uuid([id; 16])).topics);
    }
    let (read_before, mut served) = (BYTES_READ.get(), Vec::new());
    for epoch in 0..8 {
        let topics = std::mem::take(&mut topics);
        let request = ShareFetchRequest { max_bytes: 100_000, topics, ..fetch_request(GROUP, "m1", epoch, Uuid::ZERO) };
        let returned = sole.broker.ask(&request, 2).await.unwrap().responses;
        let with_records = returned.iter().filter(|topic| !topic.partitions[0].acquired_records.is_empty());
        served.extend(with_records.map(|topic| topic.topic_id.0[0]));
    }
    assert_eq!(served, [10, 11, 12, 13, 10, 11, 12, 13]);
    // Besides the 8 delivered batches, 3 more are read: each time a partition is read to its end, the next partition's
    // batch is read but does not fit into the response.
    assert_eq!((BYTES_READ.get() - read_before) / RECORD_BYTES, 8 + 3);
}

#[tokio::test]
async fn a_member_over_its_quota_acquires_nothing_and_its_acknowledgements_are_carried_out() {
    let mut sole = leader().await;
    produce_to(&sole, "orders", &["d"]).await;
    sole.set_quota(EACH_CLIENT, QuotaKind::Fetch, Some(0.1));
    let request = |epoch| ShareFetchRequest { max_bytes: 1 << 20, ..fetch_request(GROUP, "m1", epoch, AT.topic_id.0) };
    // The first batch is delivered although it exceeds the quota.
    let first = sole.broker.ask(&request(0), 2).await.unwrap();
    assert!(first.throttle_time_ms > 60_000, "{first:?}");
    assert_eq!(acquired(first), [(0, 2, 1)]);

    let release =
        share_fetch::AcknowledgementBatch { first_offset: 0, last_offset: 2, acknowledge_types: vec![RELEASE] };
    let mut releasing = ShareFetchRequest { share_session_epoch: 1, ..request(0) };
    releasing.topics[0].partitions[0].acknowledgement_batches.push(release);
    let throttled = sole.broker.ask(&releasing, 2).await.unwrap();
    assert!(throttled.throttle_time_ms > 60_000, "{throttled:?}");
    assert_eq!(throttled.responses[0].partitions[0].acknowledge_error_code, 0);
    assert_eq!(acquired(throttled), []);

    sole.set_quota(EACH_CLIENT, QuotaKind::Fetch, None);
    let freed = sole.broker.ask(&request(2), 2).await.unwrap();
    assert_eq!(freed.throttle_time_ms, 0);
    assert_eq!(acquired(freed).first(), Some(&(0, 2, 2)));
}

#[derive(Default)]
struct WakeUps(AtomicUsize);

impl Wake for WakeUps {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

#[tokio::test]
async fn a_waiting_member_is_only_woken_for_records_that_it_can_get() {
    let sole = leader().await;
    assert_eq!(acquired(fetch(&sole, "m1", 0).await), [(0, 2, 1)]);
    let mut waiting = Vec::new();
    for group in [GROUP, "others"] {
        assert_eq!(acquired(sole.broker.ask(&fetch_request(group, "m2", 0, AT.topic_id.0), 2).await.unwrap()), []);
        waiting.push(ShareFetchRequest { max_wait_ms: 60_000, ..fetch_request(group, "m2", 1, AT.topic_id.0) });
    }
    let (mut same, mut other) = (pin!(sole.broker.ask(&waiting[0], 2)), pin!(sole.broker.ask(&waiting[1], 2)));
    let wake_ups = [same.as_mut(), other.as_mut()].map(|response| {
        let wake_ups = Arc::new(WakeUps::default());
        assert!(response.poll(&mut Context::from_waker(&Waker::from(Arc::clone(&wake_ups)))).is_pending());
        wake_ups
    });
    let counts = || wake_ups.each_ref().map(|count| count.0.load(Ordering::Relaxed));

    assert_eq!(acknowledge(&sole, "m1", 1, 0, &[ACCEPT]).await, ErrorCode::None);
    assert_eq!(counts(), [0, 0]);
    assert_eq!(acknowledge(&sole, "m1", 2, 1, &[RELEASE]).await, ErrorCode::None);
    assert_eq!(counts(), [1, 0]);
    assert_eq!(acquired(same.await.unwrap()), [(1, 1, 2)]);
    sole.produce(batch(Compression::None, &["d"]), 9).await;
    assert_eq!(acquired(other.await.unwrap()), [(3, 3, 1)]);
}

fn waiting(sole: &SoleBroker) -> Option<WaitingSummary> {
    sole.broker.state.share.waiting(&GROUP.into(), AT)
}

async fn reset_offset(sole: &SoleBroker, start: i64) {
    let key = Key { group: GROUP.into(), topic: AT.topic_id.0, partition: 0 };
    let reset = Request { key, action: Action::Initialize { state_epoch: 1, start, history: Default::default() } };
    sole.broker.state.share_states.ask(&reset, Duration::from_secs(60)).await.unwrap();
}

async fn leader_with(setting: &str, value: &str) -> SoleBroker {
    let mut sole = leader().await;
    sole.set_of(ConfigResource::group(GROUP), &[(setting, value)]);
    sole
}

#[tokio::test]
async fn a_waiting_member_gets_only_the_record_whose_key_or_backoff_has_ended() {
    for (setting, value, kind, expected) in
        [("share.delivery.order", "key", ACCEPT, (1, 1, 1)), ("share.retry.backoff.ms", "20", RELEASE, (0, 0, 2))]
    {
        let sole = leader_with(setting, value).await;
        while acquired(fetch(&sole, "m1", 0).await).is_empty() {}
        assert_eq!(acquired(fetch(&sole, "m2", 0).await), []);
        let request = ShareFetchRequest { max_wait_ms: 60_000, ..fetch_request(GROUP, "m2", 1, AT.topic_id.0) };
        let mut next = pin!(sole.broker.ask(&request, 2));
        let wake_ups = Arc::new(WakeUps::default());
        assert!(next.as_mut().poll(&mut Context::from_waker(&Waker::from(Arc::clone(&wake_ups)))).is_pending());
        assert_eq!(acknowledge(&sole, "m1", 1, 0, &[kind]).await, ErrorCode::None);
        assert!(wake_ups.0.load(Ordering::Relaxed) > 0, "{setting}");
        let response = next.await.unwrap();
        let sent = response.responses[0].partitions[0].records.clone().unwrap();
        assert_eq!(RecordBatch::parse(sent.into_contiguous()).unwrap().header().record_count, 1);
        assert_eq!(acquired(response), [expected]);
    }
}

#[tokio::test]
async fn a_backoff_follows_a_lost_connection_and_outlasts_the_idle_sweep_but_not_a_reset() {
    let mut sole = leader_with("share.retry.backoff.ms", "600000").await;
    while acquired(fetch(&sole, "m1", 0).await).is_empty() {}
    assert_eq!(acknowledge(&sole, "m1", -1, 0, &[ACCEPT]).await, ErrorCode::None);
    assert_eq!(acquired(fetch(&sole, "m2", 0).await), [(1, 2, 1)], "an orderly close is no failed attempt");
    sole.broker.reconnect(Instant::now());
    let share = &sole.broker.state.share;
    share.check(Instant::now() + Duration::from_secs(3_600)).await;
    assert_eq!(waiting(&sole).unwrap().backoff, 2);

    reset_offset(&sole, 2).await;
    share.check(Instant::now()).await;
    assert_eq!(waiting(&sole), None);
    assert_eq!(acquired(fetch(&sole, "m3", 0).await), [(2, 2, 1)]);
}

#[tokio::test]
async fn delayed_records_wait_until_the_delay_is_removed() {
    let mut sole = leader().await;
    sole.set(&[("delivery.delay.ms", "3600000")]);
    produce_to(&sole, "orders", &[&"decoded on another thread".repeat(20_000)]).await;
    while waiting(&sole).is_none() {
        assert_eq!(acquired(fetch(&sole, "m1", 0).await), []);
    }
    assert_eq!(waiting(&sole).unwrap().delayed, 4);
    sole.set(&[("delivery.delay.ms", "-1")]);
    assert_eq!(waiting(&sole), None, "the old delay is not reported");
    assert_eq!(acquired(fetch(&sole, "m2", 0).await), [(0, 3, 1)]);
}

#[tokio::test]
async fn a_reset_takes_effect_although_a_hung_member_keeps_its_session() {
    let sole = leader().await;
    while acquired(fetch(&sole, "hung", 0).await).is_empty() {}
    assert_eq!(acknowledge(&sole, "hung", 1, 0, &[ACCEPT; 3]).await, ErrorCode::None);
    reset_offset(&sole, 1).await;
    assert_eq!(acquired(fetch(&sole, "new", 0).await), [(1, 2, 1)]);
}

#[tokio::test]
async fn a_silent_member_resumes_from_the_stored_offset_even_if_the_state_epoch_was_reused() {
    let sole = leader().await;
    while acquired(fetch(&sole, "m0", 0).await).is_empty() {}
    reset_offset(&sole, 0).await;
    assert_eq!(acquired(fetch(&sole, "hung", 0).await), [(0, 2, 1)]);
    assert_eq!(acknowledge(&sole, "hung", 1, 0, &[ACCEPT; 3]).await, ErrorCode::None);
    assert_eq!(acquired(fetch(&sole, "hung", 2).await), []);
    sole.broker.state.share.record_request(&GROUP.into(), Instant::now() - Duration::from_secs(45));
    reset_offset(&sole, 1).await;
    assert_eq!(acquired(fetch(&sole, "hung", 3).await), [(1, 2, 1)]);
}

#[tokio::test]
async fn a_late_acknowledgement_does_not_overwrite_a_reset_that_reused_the_state_epoch() {
    let sole = leader().await;
    reset_offset(&sole, 0).await;
    assert_eq!(acquired(fetch(&sole, "hung", 0).await), [(0, 2, 1)]);
    assert_eq!(acknowledge(&sole, "hung", 1, 0, &[ACCEPT; 2]).await, ErrorCode::None);
    sole.broker.state.share.check(Instant::now()).await;
    reset_offset(&sole, 0).await;
    assert_eq!(acknowledge(&sole, "hung", 2, 2, &[ACCEPT]).await, ErrorCode::FencedStateEpoch);
    assert_eq!(acquired(fetch(&sole, "new", 0).await), [(0, 2, 1)]);
}

#[tokio::test]
async fn a_lost_connection_releases_records_under_the_current_settings() {
    let mut sole = leader_with("share.delivery.count.limit", "2").await;
    while acquired(fetch(&sole, "m1", 0).await).is_empty() {}
    assert_eq!(acknowledge(&sole, "m1", 1, 0, &[RELEASE; 3]).await, ErrorCode::None);
    assert_eq!(acquired(fetch(&sole, "m1", 2).await), [(0, 2, 2)]);
    sole.set_of(ConfigResource::group(GROUP), &[("share.delivery.count.limit", "10")]);
    sole.broker.reconnect(Instant::now());
    assert_eq!(acquired(fetch(&sole, "m2", 0).await), [(0, 2, 3)]);
}

#[tokio::test]
async fn an_idle_group_frees_an_exhausted_budget_and_does_not_repeat_its_backoff() {
    let mut sole = leader_with("share.delivery.order", "key").await;
    let share = sole.broker.state.share.clone();
    let later = Instant::now() + Duration::from_secs(3_600);
    sole.set_of(ConfigResource::group(GROUP), &[("share.retry.backoff.ms", "600000")]);
    while acquired(fetch(&sole, "m1", 0).await).is_empty() {}
    assert_eq!(acknowledge(&sole, "m1", -1, 0, &[RELEASE]).await, ErrorCode::None);
    share.exhaust_budget();
    share.check(later).await;
    assert_eq!(waiting(&sole).unwrap().backoff, 1, "a running backoff keeps the partition loaded");

    sole.set_of(ConfigResource::group(GROUP), &[("share.retry.backoff.max.ms", "0")]);
    share.check(Instant::now()).await;
    assert_eq!(waiting(&sole).map(|waiting| (waiting.backoff, waiting.blocked)), Some((0, 2)));
    share.check(later).await;
    assert_eq!(waiting(&sole), None);

    sole.set_of(ConfigResource::group(GROUP), &[("share.retry.backoff.max.ms", "600000")]);
    share.check(later).await;
    assert_eq!(acquired(fetch(&sole, "m2", 0).await), [(0, 0, 2)]);
}
