//! Tests of the shard driver on a fake log.

#[path = "../../../../coordinator/tests/suite/laws/errands.rs"]
mod errands;
mod fake_log;
mod limits;
mod ordered_commits;
mod other_machines;
mod takeover;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use fake_log::FakeLog;
use futures::FutureExt;
use raftsman_coordinator::groups::{CoordinatorConfig, Groups, Record, Reply, Request};
use raftsman_coordinator::runtime::{Record as _, Stored, TransactionalProducer};
use raftsman_env::runtime::Handle;
use raftsman_metadata::{MetadataDelta, MetadataEntry, MetadataImage, MetadataRecord, PartitionChange, PartitionImage};
use raftsman_protocol::messages::heartbeat::HeartbeatRequest;
use raftsman_protocol::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use raftsman_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use raftsman_protocol::messages::offset_commit_record::OffsetCommitValue;
use raftsman_protocol::messages::offset_fetch::OffsetFetchRequestGroup;
use raftsman_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupRequestAssignment};
use raftsman_records::{BatchBuilder, Compression, end_transaction_marker};
use raftsman_replica_manager::{AppendError, TransactionMarker};
use raftsman_types::{
    BrokerId, DirectoryId, ErrorCode, LeaderEpoch, ProducerEpoch, ProducerId, TopicId, TopicIdPartition, Uuid, WallTime,
};

use super::batches::Limits;
use super::runtime::RuntimeConfig;
use super::{CoordinatorService, OFFSETS_TOPIC, RequestContext, batches};

const LIMITS: Limits = Limits { batch: 1 << 20, append: 1 << 30 };
const ME: BrokerId = BrokerId(1);
const OFFSETS: TopicId = TopicId(Uuid([7; 16]));
const DATA: TopicId = TopicId(Uuid([8; 16]));

struct Bench {
    log: Arc<FakeLog>,
    service: CoordinatorService,
    image: Arc<MetadataImage>,
}

/// Returns a call sender whose calls never complete, so the coordinator never creates a topic.
fn no_responses() -> Arc<super::runtime::CallSender<Groups>> {
    Arc::new(|_, _| std::future::pending().boxed())
}

impl Bench {
    /// Creates a coordinator without partitions.
    fn new(log: FakeLog) -> Bench {
        Bench::with(log, CoordinatorConfig { initial_rebalance_delay: Duration::ZERO, ..Default::default() })
    }

    fn with(log: FakeLog, config: CoordinatorConfig) -> Bench {
        Bench::waiting(log, config, Duration::from_millis(200))
    }

    fn waiting(log: FakeLog, config: CoordinatorConfig, response_timeout: Duration) -> Bench {
        let log = Arc::new(log);
        let runtime = RuntimeConfig {
            broker_id: ME,
            response_timeout,
            message_max_bytes: LIMITS.batch,
            budgets: Arc::default(),
            conditions: Default::default(),
        };
        let service = CoordinatorService::over(log.clone(), config, runtime, no_responses(), Handle::current());
        Bench { log, service, image: Arc::default() }
    }

    fn publish(&mut self, records: Vec<MetadataRecord>) {
        let mut image = (*self.image).clone();
        image.replay(&MetadataEntry { base_version: image.version, records });
        let delta = MetadataDelta::between(&self.image, &image);
        self.image = Arc::new(image);
        self.service.publish(&delta, &self.image);
    }

    /// Publishes a topic `t`, and an offsets topic with one partition that this broker leads.
    async fn lead(&mut self) {
        self.publish(vec![
            MetadataRecord::CreateTopic { name: OFFSETS_TOPIC.into(), topic_id: OFFSETS },
            partition_of(OFFSETS),
            MetadataRecord::CreateTopic { name: "t".into(), topic_id: DATA },
            partition_of(DATA),
        ]);
        self.loaded().await;
    }

    async fn loaded(&self) {
        let describe = Request::DescribeGroup("probe".into());
        let loading = ErrorCode::CoordinatorLoadInProgress.code();
        while matches!(self.ask(&describe).await, Reply::DescribeGroup(group) if group.error_code == loading) {
            raftsman_env::task::yield_now().await;
        }
    }

    async fn ask(&self, request: &Request) -> Reply {
        let request_context = RequestContext { version: 3, client_id: "c".into(), ..RequestContext::this_broker() };
        self.service.ask(&request_context, request).await
    }

    async fn commit(&self, offset: i64) -> ErrorCode {
        let Reply::OffsetCommit(reply) = self.ask(&commit(offset)).await else { panic!("another reply") };
        ErrorCode::from_code(reply.topics[0].partitions[0].error_code)
    }

    /// Fetches the committed offset of group `g`, which is -1 if the group has none.
    async fn fetch(&self) -> Result<i64, ErrorCode> {
        let Reply::OffsetFetch(reply) = self.ask(&fetch_all()).await else { panic!("another reply") };
        match ErrorCode::from_code(reply.error_code) {
            ErrorCode::None => Ok(reply.topics.first().map_or(-1, |topic| topic.partitions[0].committed_offset)),
            error => Err(error),
        }
    }

    async fn join(&self, member_id: &str) -> (ErrorCode, String) {
        let Reply::JoinGroup(reply) = self.ask(&join(member_id)).await else { panic!("another reply") };
        (ErrorCode::from_code(reply.error_code), reply.member_id.to_string())
    }
}

/// A partition led by this broker in epoch 1.
fn partition_of(topic_id: TopicId) -> MetadataRecord {
    let state = PartitionImage {
        replicas: vec![ME, BrokerId(2)],
        directories: vec![DirectoryId::ZERO; 2],
        isr: vec![ME, BrokerId(2)],
        leader: Some(ME),
        leader_epoch: LeaderEpoch(1),
        ..Default::default()
    };
    MetadataRecord::CreatePartition { topic_id, partition: 0, state: Arc::new(state) }
}

/// Returns a record that moves the offsets partition to `leader` and increments its leader epoch.
fn moved_to(leader: BrokerId) -> MetadataRecord {
    MetadataRecord::ChangePartition(PartitionChange {
        topic_id: OFFSETS,
        leader: Some(Some(leader)),
        bump_leader_epoch: true,
        ..Default::default()
    })
}

fn commit(offset: i64) -> Request {
    let partition = OffsetCommitRequestPartition { committed_offset: offset, ..Default::default() };
    let topic = OffsetCommitRequestTopic { topic_id: DATA.0, name: "t".into(), partitions: vec![partition] };
    Request::OffsetCommit(OffsetCommitRequest { group_id: "g".into(), topics: vec![topic], ..Default::default() })
}

fn fetch_all() -> Request {
    Request::OffsetFetch(OffsetFetchRequestGroup { group_id: "g".into(), topics: None, ..Default::default() })
}

fn join(member_id: &str) -> Request {
    let protocol = JoinGroupRequestProtocol { name: "range".into(), metadata: Bytes::from_static(b"s") };
    Request::JoinGroup(JoinGroupRequest {
        group_id: "m".into(),
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 10_000,
        member_id: member_id.to_owned().into(),
        protocol_type: "consumer".into(),
        protocols: vec![protocol],
        ..Default::default()
    })
}

fn sync(member_id: &str) -> Request {
    let assignment = Bytes::from_static(b"all");
    Request::SyncGroup(SyncGroupRequest {
        group_id: "m".into(),
        generation_id: 1,
        member_id: member_id.to_owned().into(),
        assignments: vec![SyncGroupRequestAssignment { member_id: member_id.to_owned().into(), assignment }],
        ..Default::default()
    })
}

fn stored(offset: i64) -> Record {
    let value = OffsetCommitValue { offset, topic_id: DATA.0, ..Default::default() };
    Record::Offset { group: "g".into(), topic: "t".into(), partition: 0, value: Some(value) }
}

fn batch(records: &[Record]) -> Bytes {
    batches::encode(records, None, WallTime(0), LIMITS).unwrap().remove(0)
}

fn transactional(producer: i64, record: &Record) -> Bytes {
    let (key, value) = record.encode().unwrap();
    let mut builder =
        BatchBuilder::new(Compression::None).producer(ProducerId(producer), ProducerEpoch(0), 0).transactional(true);
    builder.append(0, Some(&key), value.as_deref(), &[]);
    builder.build(0, LeaderEpoch::NONE)
}

fn marker(producer: TransactionalProducer, committed: bool) -> TransactionMarker {
    let TransactionalProducer { id, epoch } = producer;
    TransactionMarker { producer_id: id, producer_epoch: epoch, committed, coordinator_epoch: 1, bumps_epoch: false }
}

fn end_of_transaction(producer: i64, commit: bool) -> Bytes {
    end_transaction_marker(ProducerId(producer), ProducerEpoch(0), commit, 0, 0)
}

#[tokio::test]
async fn nothing_is_served_before_all_that_was_written_is_committed_and_read() {
    let log = FakeLog::default();
    log.put(batch(&[stored(1), stored(2)]));
    log.hold_commits();
    log.put(batch(&[stored(3)]));
    let mut bench = Bench::new(log);
    assert_eq!(bench.fetch().await, Err(ErrorCode::NotCoordinator), "before it is known who leads");
    bench.publish(vec![
        MetadataRecord::CreateTopic { name: OFFSETS_TOPIC.into(), topic_id: OFFSETS },
        partition_of(OFFSETS),
        MetadataRecord::CreateTopic { name: "t".into(), topic_id: DATA },
    ]);
    raftsman_env::task::yield_now().await;
    assert_eq!(bench.fetch().await, Err(ErrorCode::CoordinatorLoadInProgress));
    let heartbeat = Request::Heartbeat(HeartbeatRequest { group_id: "g".into(), ..Default::default() });
    assert!(matches!(bench.ask(&heartbeat).await, Reply::Heartbeat(reply) if reply.error_code == 0));
    bench.log.release_commits();
    bench.loaded().await;
    assert_eq!(bench.fetch().await, Ok(3));
}

#[tokio::test]
async fn the_first_requests_wait_for_the_topic_and_for_its_load() {
    let log = FakeLog::default();
    log.hold_commits();
    log.put(batch(&[stored(1)]));
    let config = CoordinatorConfig { initial_rebalance_delay: Duration::ZERO, ..Default::default() };
    let mut bench = Bench::waiting(log, config, Duration::from_secs(60));
    let early = Bench { log: bench.log.clone(), service: bench.service.clone(), image: Arc::default() };
    let create = async {
        bench.publish(vec![
            MetadataRecord::CreateTopic { name: OFFSETS_TOPIC.into(), topic_id: OFFSETS },
            partition_of(OFFSETS),
            MetadataRecord::CreateTopic { name: "t".into(), topic_id: DATA },
        ]);
        raftsman_env::task::yield_now().await;
        bench.log.release_commits();
    };
    let request_context = RequestContext::this_broker();
    let (fetched, (joined, _), (), (_, listed)) =
        tokio::join!(early.fetch(), early.join(""), create, early.service.list_groups(&request_context));
    assert_eq!((fetched, joined, listed), (Ok(1), ErrorCode::None, ErrorCode::None));
}

#[tokio::test]
async fn offsets_of_transactions_count_once_they_are_committed() {
    let log = FakeLog::default();
    log.put(transactional(1, &stored(1)));
    log.put(transactional(2, &stored(2)));
    log.put(end_of_transaction(1, true));
    log.put(end_of_transaction(2, false));
    log.put(transactional(3, &stored(3)));
    let mut bench = Bench::new(log);
    bench.lead().await;
    assert_eq!(bench.fetch().await, Ok(1));
}

#[tokio::test]
async fn a_marker_makes_pending_offsets_count() {
    let log = FakeLog::default();
    log.put(batch(&[stored(1)]));
    log.put(transactional(3, &stored(3)));
    let mut bench = Bench::new(log);
    bench.lead().await;
    assert_eq!(bench.fetch().await, Ok(1));
    let at = TopicIdPartition { topic_id: OFFSETS, partition: 0 };
    let producer = TransactionalProducer { id: ProducerId(3), epoch: ProducerEpoch(0) };
    assert_eq!(bench.service.end_transaction(at, &marker(producer, true)).await, Ok(()));
    assert_eq!(bench.fetch().await, Ok(3));
    bench.log.lead(3, true);
    bench.publish(vec![moved_to(BrokerId(2))]);
    bench.publish(vec![moved_to(ME)]);
    bench.loaded().await;
    assert_eq!(bench.fetch().await, Ok(3), "the marker is in the log");
}

#[tokio::test]
async fn offsets_are_rejected_if_their_transaction_ended_while_its_coordinator_was_asked() {
    let mut bench = Bench::new(FakeLog::default());
    bench.lead().await;
    let at = TopicIdPartition { topic_id: OFFSETS, partition: 0 };
    let producer = TransactionalProducer { id: ProducerId(3), epoch: ProducerEpoch(0) };
    let Request::OffsetCommit(offsets) = commit(5) else { panic!("another request") };
    let request = Request::TxnOffsetCommit(producer, offsets);
    let request_context = RequestContext { version: 3, client_id: "c".into(), ..RequestContext::this_broker() };
    let late = bench.service.begin_verification(&request, producer.id).unwrap();
    bench.service.end_transaction(at, &marker(producer, false)).await.unwrap();
    let in_time = bench.service.begin_verification(&request, producer.id).unwrap();
    for (verification, expected) in [(late, ErrorCode::InvalidTxnState), (in_time, ErrorCode::None)] {
        let Reply::OffsetCommit(reply) = bench.service.ask_verified(&request_context, &request, &verification).await
        else {
            panic!("another reply");
        };
        assert_eq!(ErrorCode::from_code(reply.topics[0].partitions[0].error_code), expected);
    }
    assert_eq!(bench.fetch().await, Ok(-1));
    bench.service.end_transaction(at, &marker(producer, true)).await.unwrap();
    assert_eq!(bench.fetch().await, Ok(5));
}

#[tokio::test]
async fn a_commit_gets_a_response_when_it_is_committed_and_survives_a_move() {
    let mut bench = Bench::new(FakeLog::default());
    bench.lead().await;
    bench.log.hold_commits();
    let (committed, ()) = tokio::join!(bench.commit(5), async {
        while bench.log.batch_count() == 0 {
            raftsman_env::task::yield_now().await;
        }
        bench.log.release_commits();
    });
    assert_eq!(committed, ErrorCode::None);

    bench.publish(vec![moved_to(BrokerId(2))]);
    assert_eq!(bench.fetch().await, Err(ErrorCode::NotCoordinator));
    bench.log.lead(3, true);
    bench.publish(vec![moved_to(ME)]);
    bench.loaded().await;
    assert_eq!(bench.fetch().await, Ok(5));
}

#[tokio::test]
async fn a_timed_out_commit_is_retriable() {
    let mut bench = Bench::new(FakeLog::default());
    bench.lead().await;
    bench.log.hold_commits();
    assert_eq!(bench.commit(5).await, ErrorCode::CoordinatorNotAvailable);
    assert_eq!(bench.fetch().await, Err(ErrorCode::NotCoordinator), "what may be lost is not shown");
    bench.log.release_commits();
    assert_eq!(bench.commit(6).await, ErrorCode::None);
    assert_eq!(bench.fetch().await, Ok(6));
}

#[tokio::test]
async fn a_rejected_write_takes_back_nothing_but_itself() {
    let mut bench = Bench::new(FakeLog::default());
    bench.lead().await;
    assert_eq!(bench.commit(1).await, ErrorCode::None);
    bench.log.fail_next_append(AppendError::NotEnoughReplicas { in_sync: 1, required: 2 });
    assert_eq!(bench.commit(2).await, ErrorCode::CoordinatorNotAvailable);
    assert_eq!(bench.fetch().await, Ok(1));
}

#[tokio::test]
async fn a_commit_too_large_for_the_log_is_told_so() {
    let mut bench = Bench::new(FakeLog::default());
    bench.lead().await;
    assert_eq!(bench.commit(1).await, ErrorCode::None);
    for code in [ErrorCode::MessageTooLarge, ErrorCode::RecordListTooLarge] {
        bench.log.fail_next_append(AppendError::Invalid { code, message: "too large".to_owned(), records: Vec::new() });
        assert_eq!(bench.commit(2).await, ErrorCode::InvalidCommitOffsetSize);
    }
    bench.log.fail_next_append(AppendError::Invalid {
        code: ErrorCode::CorruptMessage,
        message: "?".to_owned(),
        records: Vec::new(),
    });
    assert_eq!(bench.commit(3).await, ErrorCode::UnknownServerError);
    assert_eq!(bench.fetch().await, Ok(1));
}

#[tokio::test]
async fn a_write_that_may_have_happened_has_the_log_read_again() {
    let mut bench = Bench::new(FakeLog::default());
    bench.lead().await;
    let (error, member) = bench.join("").await;
    assert_eq!(error, ErrorCode::None);
    bench.log.fail_next_append(AppendError::Storage);
    let Reply::SyncGroup(reply) = bench.ask(&sync(&member)).await else { panic!("another reply") };
    assert_eq!(reply.error_code, ErrorCode::CoordinatorNotAvailable.code());
    bench.loaded().await;
    assert_eq!(bench.join(&member).await.0, ErrorCode::UnknownMemberId, "nobody was written down");
}

#[tokio::test]
async fn losing_the_partition_completes_all_pending_requests() {
    let mut bench = Bench::new(FakeLog::default());
    bench.lead().await;
    let (_, member) = bench.join("").await;
    assert!(matches!(bench.ask(&sync(&member)).await, Reply::SyncGroup(reply) if reply.error_code == 0));
    let service = bench.service.clone();
    let second = raftsman_env::task::spawn(async move {
        let request_context = RequestContext { version: 3, client_id: "d".into(), ..RequestContext::this_broker() };
        service.ask(&request_context, &join("")).await
    });
    // Wait until the second member's JoinGroup has arrived. The first member's heartbeat then reports the rebalance.
    let heartbeat =
        HeartbeatRequest { group_id: "m".into(), generation_id: 1, member_id: member.into(), ..Default::default() };
    let heartbeat = Request::Heartbeat(heartbeat);
    while matches!(bench.ask(&heartbeat).await, Reply::Heartbeat(reply) if reply.error_code == 0) {
        raftsman_env::task::yield_now().await;
    }
    bench.publish(vec![moved_to(BrokerId(2))]);
    let Reply::JoinGroup(reply) = second.await.unwrap() else { panic!("another reply") };
    assert_eq!(reply.error_code, ErrorCode::NotCoordinator.code());
}

#[tokio::test]
async fn a_leader_out_of_touch_serves_nothing() {
    let mut bench = Bench::new(FakeLog::default());
    bench.lead().await;
    bench.log.lead(1, false);
    assert_eq!(bench.fetch().await, Err(ErrorCode::NotCoordinator));
    bench.log.lead(1, true);
    assert_eq!(bench.fetch().await, Ok(-1));
}

#[tokio::test]
async fn records_that_will_not_be_committed_here_have_the_log_read_again() {
    let mut bench = Bench::new(FakeLog::default());
    bench.lead().await;
    bench.log.hold_commits();
    let (committed, ()) = tokio::join!(bench.commit(5), async {
        while bench.log.batch_count() == 0 {
            raftsman_env::task::yield_now().await;
        }
        bench.log.fail_commits(AppendError::NotLeaderOrFollower);
    });
    assert_eq!(committed, ErrorCode::NotCoordinator);
    bench.log.release_commits();
    bench.loaded().await;
    assert_eq!(bench.fetch().await, Ok(5), "it was in the log after all");
}

#[tokio::test]
async fn one_timer_ends_every_groups_delay() {
    let delay = Duration::from_millis(30);
    let config = CoordinatorConfig { initial_rebalance_delay: delay, ..Default::default() };
    let mut bench = Bench::with(FakeLog::default(), config);
    bench.lead().await;
    let started = raftsman_env::time::Instant::now();
    assert_eq!(bench.join("").await.0, ErrorCode::None);
    assert!(started.elapsed() >= delay);
}

#[tokio::test]
async fn deleted_topics_take_their_offsets_along() {
    let mut bench = Bench::new(FakeLog::default());
    bench.lead().await;
    assert_eq!(bench.commit(5).await, ErrorCode::None);
    bench.publish(vec![MetadataRecord::DeleteTopic { topic_id: DATA }]);
    assert_eq!(bench.fetch().await, Ok(-1));

    // A topic with committed offsets is deleted while no coordinator is active. The next coordinator must notice that
    // when it loads the offsets.
    let log = FakeLog::default();
    log.put(batch(&[stored(9)]));
    let mut bench = Bench::new(log);
    bench.publish(vec![
        MetadataRecord::CreateTopic { name: OFFSETS_TOPIC.into(), topic_id: OFFSETS },
        partition_of(OFFSETS),
        MetadataRecord::CreateTopic { name: "t".into(), topic_id: TopicId(Uuid([9; 16])) },
    ]);
    bench.loaded().await;
    assert_eq!(bench.fetch().await, Ok(-1), "another topic has the name now");
}

/// This broker leads in epoch 1, loses the leadership in epoch 2, and regains it in epoch 3. The replica manager learns
/// that before the coordinator does, so the shard from epoch 1 may still exist. That shard lacks the offsets that were
/// committed in epoch 2, and must not write.
#[tokio::test]
async fn a_shard_with_a_stale_leader_epoch_writes_nothing() {
    let mut bench = Bench::new(FakeLog::default());
    bench.lead().await;
    assert_eq!(bench.commit(5).await, ErrorCode::None);
    bench.log.lead(3, true);
    bench.log.put(batch(&[stored(9)]));
    let before = bench.log.batch_count();
    bench.publish(vec![MetadataRecord::DeleteTopic { topic_id: DATA }]);
    assert_eq!(bench.log.batch_count(), before, "it does not know of what it would delete");
}
