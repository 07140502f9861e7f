//! Careless clients. Each asks the node to remember ten times as much as one budget allows.

use std::collections::BTreeMap;
use std::io::Write;
use std::ops::Range;
use std::time::Duration;

use raftsman_protocol::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use raftsman_protocol::messages::delete_topics::DeleteTopicsRequest;
use raftsman_protocol::messages::init_producer_id::InitProducerIdRequest;
use raftsman_protocol::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use raftsman_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use raftsman_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use raftsman_protocol::{Request, Str, decode_response};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_testkit::{WAIT_TIMEOUT, wait_until};
use raftsman_types::{ErrorCode, LeaderEpoch, ProducerEpoch, ProducerId};

use crate::cluster::slow_clients::{Broker, frame_of_version};
use crate::cluster::wire;

pub const TOPIC: &str = "careless";
pub const PARTITIONS: i32 = 100;
/// A node with 256 MiB has space for at least this many topics of that size.
const TOPICS: usize = 190;
/// An otherwise idle node with 256 MiB keeps at least this many producers in each partition of one topic.
const MIN_PRODUCERS: usize = 3_500;
const CONNECTIONS: usize = 16;
const IN_FLIGHT: usize = 8;
const MAX_ATTEMPTS: usize = 600;
const RETRY_BACKOFF: Duration = Duration::from_millis(100);

/// How many responses had each error code.
pub type Outcomes = BTreeMap<i16, usize>;

/// Sends the numbered requests, pipelined on several connections. Retries errors that are not a budget's rejection.
pub fn send<R: Request>(
    broker: &Broker,
    version: i16,
    numbers: Range<usize>,
    request: impl Fn(usize) -> R,
    error_code: impl Fn(R::Response) -> i16,
) -> Outcomes {
    let mut streams = Vec::from_iter((0..CONNECTIONS).map(|_| wire::connect(broker.address)));
    streams.iter().for_each(|stream| stream.set_read_timeout(Some(WAIT_TIMEOUT)).expect("a timeout can be set"));
    let mut outcomes = Outcomes::new();
    let mut unsent = Vec::from_iter(numbers);
    for _ in 0..MAX_ATTEMPTS {
        for round in std::mem::take(&mut unsent).chunks(CONNECTIONS * IN_FLIGHT) {
            for (stream, numbers) in streams.iter_mut().zip(round.chunks(IN_FLIGHT)) {
                let frames = Vec::from_iter(numbers.iter().map(|number| frame_of_version(&request(*number), version)));
                stream.write_all(&frames.concat()).expect("the node reads requests");
            }
            for (index, number) in round.iter().enumerate() {
                let response = wire::read_response(&mut streams[index / IN_FLIGHT]).expect("the node responds");
                let (_, response) = decode_response::<R>(response.into(), version).expect("the response is valid");
                match ErrorCode::from_code(error_code(response)) {
                    error if error.is_retriable() && error != ErrorCode::ThrottlingQuotaExceeded => {
                        unsent.push(*number)
                    }
                    error => *outcomes.entry(error.code()).or_default() += 1,
                }
            }
        }
        if unsent.is_empty() {
            return outcomes;
        }
        std::thread::sleep(RETRY_BACKOFF);
    }
    panic!("{} requests keep failing with retriable errors; the others: {outcomes:?}", unsent.len())
}

/// Sends `step` requests at a time until `is_full`, and then nine times as many again.
fn tenfold(step: usize, send: impl Fn(Range<usize>) -> Outcomes, is_full: impl Fn(&Outcomes) -> bool) -> Outcomes {
    let mut sent = step;
    loop {
        let outcomes = send(sent - step..sent);
        if is_full(&outcomes) {
            break;
        }
        assert!(outcomes.contains_key(&0), "all requests fail although the budget has space: {outcomes:?}");
        sent += step;
    }
    assert!(sent > step, "the budget was full from the start");
    let outcomes = send(sent..10 * sent);
    println!("full after {sent} requests; error codes of the others: {outcomes:?}");
    outcomes
}

fn tenfold_with_rejections(broker: &Broker, budget: &str, step: usize, send: impl Fn(Range<usize>) -> Outcomes) {
    let rejections = || broker.metric(&format!("raftsman_memory_budget_rejections_total{{budget=\"{budget}\"}}"));
    let before = rejections();
    tenfold(step, send, |_| rejections() > before);
    assert_within(broker, budget);
}

/// Established clients and requests in progress may add a little to a full budget.
fn assert_within(broker: &Broker, budget: &str) {
    let [used, limit] = ["used_bytes", "bytes"]
        .map(|name| broker.metric(&format!("raftsman_memory_budget_{name}{{budget=\"{budget}\"}}")));
    assert!(used <= limit + limit / 4, "{budget} use {used} of {limit} bytes");
}

fn name(kind: &str, number: usize) -> Str {
    Str::copy_from(&format!("{kind}-{number:036}"))
}

/// A request that writes one batch of a producer to every partition of a topic.
fn batches(topic: Str, producer: usize) -> ProduceRequest {
    let id = ProducerId(1_000_000_000 + producer as i64);
    let mut batch = BatchBuilder::new(Compression::None).producer(id, ProducerEpoch(0), 0);
    let batch = batch.append(-1, None, Some(b"x"), &[]).build(0, LeaderEpoch::NONE);
    let data = (0..PARTITIONS).map(|index| PartitionProduceData { index, records: Some(batch.clone().into()) });
    let topic = TopicProduceData { name: topic, partition_data: data.collect(), ..Default::default() };
    ProduceRequest { acks: -1, timeout_ms: 120_000, topic_data: vec![topic], ..Default::default() }
}

fn add_producers(broker: &Broker, numbers: Range<usize>) {
    let count = numbers.len();
    let request = |number| batches(TOPIC.into(), number);
    let outcomes = send(broker, 7, numbers, request, |it| it.responses[0].partition_responses[0].error_code);
    assert_eq!(outcomes, Outcomes::from([(0, count)]), "producers are evicted, never rejected");
}

pub fn producers_that_fit(broker: &Broker) {
    add_producers(broker, 0..MIN_PRODUCERS);
    assert_eq!(evicted_producers(broker), 0);
}

/// Overfills the pool, which is more than ten times the producers' own budget. The later floods take the memory back.
pub fn producer_ids(broker: &Broker) {
    add_producers(broker, MIN_PRODUCERS..3 * MIN_PRODUCERS);
    assert!(broker.metric("raftsman_established_producers_evicted_total ") > 0);
    assert_within(broker, "producer_ids");
}

pub fn evicted_producers(broker: &Broker) -> usize {
    broker.metric("raftsman_producer_ids_evicted_total ")
}

pub fn transactional_ids(broker: &Broker) {
    let request = |number| InitProducerIdRequest {
        transactional_id: Some(name("transaction", number)),
        transaction_timeout_ms: 60_000,
        ..Default::default()
    };
    let send = |numbers| send(broker, 1, numbers, request, |it| it.error_code);
    tenfold_with_rejections(broker, "transactional_ids", 1024, send);
}

/// Each group commits an offset for every partition.
pub fn offsets(broker: &Broker) {
    let request = |number| {
        let offset = |partition_index| OffsetCommitRequestPartition { partition_index, ..Default::default() };
        let partitions = (0..PARTITIONS).map(offset).collect();
        let topics = vec![OffsetCommitRequestTopic { name: TOPIC.into(), partitions, ..Default::default() }];
        OffsetCommitRequest { group_id: name("offsets", number), topics, ..Default::default() }
    };
    let send = |numbers| send(broker, 7, numbers, request, |it| it.topics[0].partitions[0].error_code);
    tenfold_with_rejections(broker, "offsets", 32, send);
}

/// Each group has one member, whose session outlasts the test.
pub fn groups(broker: &Broker) {
    let request = |number| JoinGroupRequest {
        group_id: name("group", number),
        session_timeout_ms: 1_800_000,
        rebalance_timeout_ms: 1_800_000,
        protocol_type: "careless".into(),
        protocols: vec![JoinGroupRequestProtocol { name: "range".into(), metadata: vec![0; 100].into() }],
        ..Default::default()
    };
    tenfold_with_rejections(broker, "groups", 256, |numbers| send(broker, 3, numbers, request, |it| it.error_code));
}

pub fn partitions(broker: &Broker) {
    let rejected = ErrorCode::PolicyViolation.code();
    let request = |number| {
        let name = name("topic", number);
        let topic = CreatableTopic { name, num_partitions: PARTITIONS, replication_factor: 1, ..Default::default() };
        CreateTopicsRequest { topics: vec![topic], timeout_ms: 120_000, validate_only: false }
    };
    let send = |numbers| {
        send(broker, 4, numbers, request, |response| {
            let topic = &response.topics[0];
            let names_setting = topic.error_message.as_ref().is_some_and(|text| text.contains("partitions.max.bytes"));
            assert_eq!(topic.error_code == rejected, names_setting, "{topic:?}");
            // An attempt that timed out may have created the topic.
            if topic.error_code == ErrorCode::TopicAlreadyExists.code() { 0 } else { topic.error_code }
        })
    };
    // A topic may be rejected while producers are returning the memory that they have borrowed.
    for number in 0..TOPICS {
        wait_until("space for a topic", WAIT_TIMEOUT, || send(number..number + 1).contains_key(&0));
    }
    let mut outcomes = tenfold(8, send, |outcomes| outcomes.contains_key(&rejected));
    assert!(outcomes.remove(&0).unwrap_or(0) <= TOPICS / 20, "the budget was not nearly full");
    assert_eq!(Vec::from_iter(outcomes.into_keys()), [rejected]);
    wait_until("the partitions to be within their budget", WAIT_TIMEOUT, || {
        broker.metric("raftsman_partition_budget_used_bytes ") <= broker.metric("raftsman_partition_budget_bytes ")
    });
}

/// Writes to every partition of the first topics that [`partitions`] has created, which makes their replicas larger.
pub fn records(broker: &Broker) {
    let request = |number| batches(name("topic", number), 0);
    let outcomes = send(broker, 7, 0..TOPICS, request, |response| {
        let mut codes = response.responses[0].partition_responses.iter().map(|partition| partition.error_code);
        codes.find(|code| *code != 0).unwrap_or(0)
    });
    assert_eq!(outcomes, Outcomes::from([(0, TOPICS)]));
}

/// Deletes a topic that [`partitions`] has created.
pub fn delete_topic(broker: &Broker, number: usize) {
    let topic_names = vec![name("topic", number)];
    let request = DeleteTopicsRequest { topic_names, timeout_ms: 120_000, ..Default::default() };
    // An attempt that timed out may have deleted the topic.
    let unknown = ErrorCode::UnknownTopicOrPartition.code();
    let is_gone = |code| if code == unknown { 0 } else { code };
    let outcomes = send(broker, 3, 0..1, |_| request.clone(), |response| is_gone(response.responses[0].error_code));
    assert_eq!(outcomes, Outcomes::from([(0, 1)]));
}
