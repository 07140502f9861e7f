//! Fetch sessions (KIP-227) as clients use them.

use futures::FutureExt;
use raftsman_metadata::QuotaKind;
use raftsman_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic, ForgottenTopic};
use raftsman_records::Compression;
use raftsman_types::{ErrorCode, TopicId, Uuid};

use super::quotas::EACH_CLIENT;
use super::sole::{AT, SoleBroker, batch};
use crate::config::BrokerConfig;

const QUIET: TopicId = TopicId(Uuid([5; 16]));
const VERSION: i16 = 18;

/// A test client that fetches through an incremental fetch session.
struct Reader<'a> {
    sole: &'a SoleBroker,
    id: i32,
    epoch: i32,
}

fn from(topic: TopicId, fetch_offset: i64) -> FetchTopic {
    let wanted = FetchPartition { partition: 0, fetch_offset, partition_max_bytes: 1 << 20, ..Default::default() };
    FetchTopic { topic_id: topic.0, partitions: vec![wanted], ..Default::default() }
}

impl Reader<'_> {
    /// Opens a fetch session that reads both topics from offset 0. Returns the client and its first response.
    async fn start(sole: &SoleBroker) -> (Reader<'_>, FetchResponse) {
        let mut reader = Reader { sole, id: 0, epoch: 0 };
        let response = reader.fetch(vec![from(AT.topic_id, 0), from(QUIET, 0)], 0).await;
        assert!(response.session_id > 0);
        reader.id = response.session_id;
        (reader, response)
    }

    async fn fetch(&mut self, topics: Vec<FetchTopic>, max_wait_ms: i32) -> FetchResponse {
        let request = FetchRequest { topics, max_wait_ms, min_bytes: 1, ..self.request() };
        self.epoch += 1;
        self.sole.broker.ask(&request, VERSION).await.unwrap()
    }

    fn request(&self) -> FetchRequest {
        FetchRequest { session_id: self.id, session_epoch: self.epoch, ..Default::default() }
    }
}

/// The topics of a response, each with whether it has records.
fn told(response: &FetchResponse) -> Vec<(TopicId, bool)> {
    assert_eq!(response.error_code, 0);
    let has_records = |topic: usize| {
        let records = response.responses[topic].partitions[0].records.clone();
        !records.unwrap().into_contiguous().is_empty()
    };
    response.responses.iter().enumerate().map(|(i, topic)| (TopicId(topic.topic_id), has_records(i))).collect()
}

fn with_two_topics() -> SoleBroker {
    let mut sole = SoleBroker::new(&[]);
    sole.add_topic("quiet", QUIET);
    sole
}

#[tokio::test]
async fn responses_of_a_session_have_only_what_is_new() {
    let sole = with_two_topics();
    let (mut reader, first) = Reader::start(&sole).await;
    assert_eq!(told(&first), [(AT.topic_id, false), (QUIET, false)]);
    assert_eq!(told(&reader.fetch(vec![], 0).await), []);
    sole.produce(batch(Compression::None, &["a"]), 13).await;
    sole.committed().await;
    assert_eq!(told(&reader.fetch(vec![], 0).await), [(AT.topic_id, true)]);
    // The client has not advanced its fetch offset, so it gets the record again.
    assert_eq!(told(&reader.fetch(vec![], 0).await), [(AT.topic_id, true)]);
    assert_eq!(told(&reader.fetch(vec![from(AT.topic_id, 1)], 0).await), []);
}

#[tokio::test]
async fn a_full_response_leaves_the_other_partitions_for_their_turn() {
    let sole = with_two_topics();
    let (mut reader, _) = Reader::start(&sole).await;
    for _ in 0..2 {
        sole.produce(batch(Compression::None, &["a"]), 13).await;
    }
    sole.committed().await;
    // The first topic fills `max_bytes`, so the second must not be read. Reading it would give an out-of-range error.
    let request = FetchRequest { topics: vec![from(AT.topic_id, 0), from(QUIET, 9)], max_bytes: 1, ..reader.request() };
    assert_eq!(told(&sole.broker.ask(&request, VERSION).await.unwrap()), [(AT.topic_id, true)]);
    reader.epoch += 1;
    let response = sole.broker.ask(&FetchRequest { max_bytes: 1, ..reader.request() }, VERSION).await.unwrap();
    assert_eq!(response.responses[1].partitions[0].error_code, ErrorCode::OffsetOutOfRange.code());
}

#[tokio::test]
async fn a_fetch_lets_other_connections_go_first_after_it_has_read_much() {
    for (value_bytes, yields) in [(100 << 10, false), (600 << 10, true)] {
        let sole = with_two_topics();
        sole.produce(batch(Compression::None, &[&"x".repeat(value_bytes)]), 13).await;
        sole.committed().await;
        let mut start = Box::pin(Reader::start(&sole));
        let at_once = start.as_mut().now_or_never();
        assert_eq!(at_once.is_none(), yields, "{value_bytes} bytes");
        let (_, response) = match at_once {
            Some(started) => started,
            None => start.await,
        };
        assert_eq!(told(&response), [(AT.topic_id, true), (QUIET, false)]);
    }
}

#[tokio::test]
async fn a_long_poll_of_a_session_ends_with_the_first_record() {
    let sole = with_two_topics();
    let (mut reader, _) = Reader::start(&sole).await;
    // `join!` starts the fetch first, so the fetch is already waiting for data when the record is produced.
    let (response, _) = tokio::join!(reader.fetch(vec![], 60_000), sole.produce(batch(Compression::None, &["a"]), 13));
    assert_eq!(told(&response), [(AT.topic_id, true)]);
}

/// Returns the log start offset of the response's first partition, or `None` if the response has no partitions.
fn log_start(response: &FetchResponse) -> Option<i64> {
    response.responses.first().map(|topic| topic.partitions[0].log_start_offset)
}

#[tokio::test]
async fn a_session_hears_of_deleted_records() {
    let mut sole = with_two_topics();
    sole.produce(batch(Compression::None, &["a", "b", "c"]), 13).await;
    sole.committed().await;
    let (mut reader, _) = Reader::start(&sole).await;
    assert_eq!(log_start(&reader.fetch(vec![from(AT.topic_id, 3)], 0).await), None);
    sole.broker.state.replicas.delete_records(AT, 2).unwrap();
    assert_eq!(log_start(&reader.fetch(vec![], 0).await), Some(2));
    let Reader { id, epoch, .. } = reader;
    sole.set(&[("retention.ms", "1")]);
    while sole.broker.state.replicas.partition_state(AT).unwrap().log_start_offset < 3 {
        raftsman_env::task::yield_now().await;
    }
    assert_eq!(log_start(&Reader { sole: &sole, id, epoch }.fetch(vec![], 0).await), Some(3));
}

#[tokio::test]
async fn a_session_hears_later_what_a_throttled_response_left_out() {
    let mut sole = with_two_topics();
    sole.set_quota(EACH_CLIENT, QuotaKind::Fetch, Some(1.0));
    let (mut reader, _) = Reader::start(&sole).await;
    for value in ["uses up the quota", "waits"] {
        sole.produce(batch(Compression::None, &[value]), 13).await;
    }
    sole.committed().await;
    assert_eq!(told(&reader.fetch(vec![], 0).await), [(AT.topic_id, true)]);
    // The client advances its fetch offset in `orders`, and removes `quiet` from the session and adds it again.
    let forgotten = ForgottenTopic { topic_id: QUIET.0, partitions: vec![0], ..Default::default() };
    let request = FetchRequest { forgotten_topics_data: vec![forgotten], ..reader.request() };
    assert_eq!(told(&sole.broker.ask(&request, VERSION).await.unwrap()), []);
    reader.epoch += 1;
    assert_eq!(told(&reader.fetch(vec![from(AT.topic_id, 1), from(QUIET, 0)], 0).await), []);
    let Reader { id, epoch, .. } = reader;
    sole.set_quota(EACH_CLIENT, QuotaKind::Fetch, None);
    let response = Reader { sole: &sole, id, epoch }.fetch(vec![], 0).await;
    assert_eq!(told(&response), [(AT.topic_id, true), (QUIET, false)]);
}

#[tokio::test]
async fn requests_out_of_turn_are_rejected() {
    let sole = with_two_topics();
    let (reader, _) = Reader::start(&sole).await;
    let rejected = async |change: &dyn Fn(&mut FetchRequest), version| {
        let mut request = reader.request();
        change(&mut request);
        sole.broker.ask(&request, version).await.unwrap().error_code
    };
    assert_eq!(rejected(&|r| r.session_id ^= 1, VERSION).await, ErrorCode::FetchSessionIdNotFound.code());
    assert_eq!(rejected(&|r| r.session_epoch += 1, VERSION).await, ErrorCode::InvalidFetchSessionEpoch.code());
    assert_eq!(rejected(&|_| (), 12).await, ErrorCode::FetchSessionTopicIdError.code());
    assert_eq!(rejected(&|_| (), VERSION).await, 0, "nothing was spoilt");
    assert_eq!(rejected(&|_| (), VERSION).await, ErrorCode::InvalidFetchSessionEpoch.code(), "a repeated request");
}

#[tokio::test]
async fn a_session_ends_with_its_last_partition_or_when_the_client_says_so() {
    let sole = with_two_topics();
    let (reader, _) = Reader::start(&sole).await;
    let forgotten = [AT.topic_id, QUIET].map(|topic| ForgottenTopic {
        topic_id: topic.0,
        partitions: vec![0],
        ..Default::default()
    });
    let request = FetchRequest { forgotten_topics_data: forgotten.to_vec(), ..reader.request() };
    assert_eq!(sole.broker.ask(&request, VERSION).await.unwrap().session_id, 0);
    let (reader, _) = Reader::start(&sole).await;
    let last = FetchRequest { session_epoch: -1, topics: vec![from(QUIET, 0)], ..reader.request() };
    let response = sole.broker.ask(&last, VERSION).await.unwrap();
    assert_eq!((response.session_id, told(&response)), (0, vec![(QUIET, false)]));
    let next = sole.broker.ask(&reader.request(), VERSION).await.unwrap();
    assert_eq!(next.error_code, ErrorCode::FetchSessionIdNotFound.code());
}

#[tokio::test]
async fn an_idle_session_learns_that_the_replica_no_longer_serves() {
    let mut sole = SoleBroker::new(&[]);
    sole.add_topic("quiet", QUIET);
    let (mut reader, _) = Reader::start(&sole).await;
    assert_eq!(told(&reader.fetch(Vec::new(), 0).await), []);
    sole.broker.state.replicas.on_deposed();
    let response = reader.fetch(Vec::new(), 0).await;
    let errors = response.responses.iter().map(|topic| ErrorCode::from_code(topic.partitions[0].error_code));
    assert_eq!(Vec::from_iter(errors), [ErrorCode::NotLeaderOrFollower; 2]);
}

#[tokio::test]
async fn a_follower_that_leaves_the_isr_sends_an_idle_session_to_the_leader() {
    let config = BrokerConfig { rack: Some("a".into()), reads_from_nearest: true, ..BrokerConfig::default() };
    let mut sole = SoleBroker::with_config(&[], config);
    sole.add_silent_follower();
    sole.elect(Some(2));
    let request = |session_id, session_epoch, topics| FetchRequest {
        session_id,
        session_epoch,
        topics,
        rack_id: "a".into(),
        ..Default::default()
    };
    let outcome = |response: &FetchResponse| {
        let partition = &response.responses[0].partitions[0];
        (ErrorCode::from_code(partition.error_code), partition.preferred_read_replica)
    };
    let first = sole.broker.ask(&request(0, 0, vec![from(AT.topic_id, 0)]), VERSION).await.unwrap();
    assert_eq!(outcome(&first), (ErrorCode::None, -1));
    sole.set_isr(&[2]);
    let idle = sole.broker.ask(&request(first.session_id, 1, Vec::new()), VERSION).await.unwrap();
    assert_eq!(outcome(&idle), (ErrorCode::None, 2));
    let ahead = sole.broker.ask(&request(first.session_id, 2, vec![from(AT.topic_id, 9)]), VERSION).await.unwrap();
    assert_eq!(outcome(&ahead).0, ErrorCode::NotLeaderOrFollower);
}
