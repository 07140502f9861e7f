//! Fetches without a session that list the same partitions again and again, as librdkafka's do.

use futures::FutureExt;
use raftsman_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use raftsman_protocol::messages::find_coordinator::FindCoordinatorRequest;
use raftsman_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use raftsman_protocol::{RequestHeader, decode_response, encode_request};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{Caller, ErrorCode, LeaderEpoch, Principal, TopicId, TopicIdPartition, Uuid};
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};

use super::sole::{AT, SoleBroker, batch, now_ms};
use crate::api::data::fetch::PARTITIONS_READ;

const TOPICS: [TopicId; 3] = [AT.topic_id, TopicId(Uuid([5; 16])), TopicId(Uuid([6; 16]))];
const VERSION: i16 = 16;

fn with_three_topics() -> SoleBroker {
    let mut sole = SoleBroker::new(&[]);
    sole.add_topic("second", TOPICS[1]);
    sole.add_topic("third", TOPICS[2]);
    sole
}

/// `positions` has an index into [`TOPICS`] and a fetch offset for each partition.
fn request(positions: &[(usize, i64)]) -> FetchRequest {
    let topic = |&(index, fetch_offset): &(usize, i64)| {
        let partition = FetchPartition { fetch_offset, partition_max_bytes: 1 << 20, ..Default::default() };
        FetchTopic { topic_id: TOPICS[index].0, partitions: vec![partition], ..Default::default() }
    };
    FetchRequest { session_epoch: -1, topics: positions.iter().map(topic).collect(), ..Default::default() }
}

async fn on_new_connection(sole: &SoleBroker, request: &FetchRequest) -> FetchResponse {
    let header = RequestHeader { api_key: 1, api_version: VERSION, correlation_id: 1, client_id: None };
    let frame = encode_request(&header, request).unwrap().into_contiguous().slice(4..);
    let mut connection = super::client(&sole.broker.state, raftsman_env::time::Instant::now());
    let dispatched = connection.dispatch(frame, &Caller::of(Principal::anonymous())).unwrap();
    let frame = dispatched.response.await.unwrap().frame.unwrap().into_contiguous().slice(4..);
    decode_response::<FetchRequest>(frame, VERSION).unwrap().1
}

/// Returns how many partitions the broker reads for a fetch of the three empty topics.
async fn reads(sole: &SoleBroker, order: [usize; 3]) -> usize {
    let before = PARTITIONS_READ.get();
    let response = sole.broker.ask(&request(&order.map(|index| (index, 0))), VERSION).await.unwrap();
    let topics = Vec::from_iter(response.responses.iter().map(|topic| TopicId(topic.topic_id)));
    assert_eq!(topics, order.map(|index| TOPICS[index]));
    PARTITIONS_READ.get() - before
}

#[tokio::test]
async fn unchanged_partitions_are_read_only_after_new_metadata() {
    let mut sole = with_three_topics();
    assert_eq!(reads(&sole, [0, 1, 2]).await, 3);
    assert_eq!(reads(&sole, [1, 2, 0]).await, 3, "the watches begin");
    assert_eq!(reads(&sole, [2, 0, 1]).await, 0);
    sole.set(&[("retention.ms", "100000")]);
    assert_eq!(reads(&sole, [0, 1, 2]).await, 3);
    assert_eq!(reads(&sole, [0, 1, 2]).await, 0);
}

#[tokio::test]
async fn a_repeated_long_poll_ends_with_the_first_record() {
    let sole = with_three_topics();
    for _ in 0..3 {
        reads(&sole, [0, 1, 2]).await;
    }
    let request = FetchRequest { max_wait_ms: 600_000, min_bytes: 1, ..request(&[(1, 0), (0, 0), (2, 0)]) };
    let (response, _) =
        tokio::join!(sole.broker.ask(&request, VERSION), sole.produce(batch(Compression::None, &["a"]), 13));
    let high_watermarks = response.unwrap().responses.into_iter().map(|topic| topic.partitions[0].high_watermark);
    assert_eq!(Vec::from_iter(high_watermarks), [0, 1, 0]);
}

async fn append(sole: &SoleBroker, topic_id: TopicId) {
    let mut batch = BatchBuilder::new(Compression::None);
    let records = Some(batch.append(now_ms(), None, Some(b"x"), &[]).build(0, LeaderEpoch::NONE).into());
    let partition_data = vec![PartitionProduceData { index: 0, records }];
    let topic_data = vec![TopicProduceData { topic_id: topic_id.0, partition_data, ..Default::default() }];
    let request = ProduceRequest { acks: -1, timeout_ms: 60_000, topic_data, ..Default::default() };
    let response = sole.broker.ask(&request, 13).await.unwrap();
    assert_eq!(response.responses[0].partition_responses[0].error_code, ErrorCode::None.code());
}

/// The model is a new connection, which has nothing to reuse.
#[tokio::test]
async fn earlier_fetches_of_a_connection_never_change_a_response() {
    let mut rng = StdRng::seed_from_u64(1);
    let mut sole = with_three_topics();
    let mut ends = [0; 3];
    let mut positions = vec![(0, 0), (1, 0), (2, 0)];
    let (mut isolation_level, mut max_bytes) = (0, i32::MAX);
    for step in 0..400 {
        let (topic, listed) = (rng.random_range(0..3), rng.random_range(0..positions.len()));
        match rng.random_range(0..24) {
            0..3 => {
                append(&sole, TOPICS[topic]).await;
                ends[topic] += 1;
            }
            3..9 => positions.iter_mut().for_each(|(topic, offset)| *offset = ends[*topic]),
            9 => positions[listed].1 = rng.random_range(0..ends[positions[listed].0] + 2),
            10 => positions[listed] = (topic, ends[topic]),
            11 => positions = (0..=topic).map(|topic| (topic, ends[topic])).collect(),
            12 | 13 => positions = (0..3).map(|topic| (topic, ends[topic])).collect(),
            14 => {
                let at = TopicIdPartition { topic_id: TOPICS[topic], partition: 0 };
                sole.broker.state.replicas.delete_records(at, ends[topic]).unwrap();
            }
            15 => isolation_level ^= 1,
            16 => max_bytes = if max_bytes == 1 { i32::MAX } else { 1 },
            17 => sole.elect(Some(1)),
            _ => positions.shuffle(&mut rng),
        }
        let request = FetchRequest { isolation_level, max_bytes, ..request(&positions) };
        let response = sole.broker.ask(&request, VERSION).await.unwrap();
        assert_eq!(response, on_new_connection(&sole, &request).await, "step {step}: {positions:?}");
    }
}

#[tokio::test]
async fn a_long_poll_ends_when_a_lookup_waits_behind_it() {
    let sole = with_three_topics();
    let long_poll = FetchRequest { max_wait_ms: 600_000, min_bytes: 1, ..request(&[(0, 0)]) };
    let mut fetch = Box::pin(sole.broker.ask(&long_poll, VERSION));
    assert!(futures::poll!(&mut fetch).is_pending());
    let header = RequestHeader { api_key: 10, api_version: 2, correlation_id: 1, client_id: None };
    let frame = encode_request(&header, &FindCoordinatorRequest::default()).unwrap().into_contiguous().slice(4..);
    let mut lookup = sole.broker.client.lock().dispatch(frame, &Caller::of(Principal::anonymous())).unwrap().response;
    assert_eq!(fetch.now_or_never().expect("the fetch has ended").unwrap().error_code, 0);
    drop(futures::poll!(&mut lookup));
    assert!(sole.broker.ask(&long_poll, VERSION).now_or_never().is_none(), "the next fetch waits again");
}
