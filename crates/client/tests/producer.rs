//! The producer against a server that breaks connections, moves leaders and forgets producers:
//! every record must still be in the log once and in order.
#![allow(clippy::unwrap_used, reason = "a test that cannot go on shall panic")]

mod fake_broker;

use std::sync::Arc;
use std::time::Duration;

use fake_broker::{FakeBroker, Reaction};
use raftsman_client::{
    Client, ClientOptions, ConsumerOptions, Delivery, Fetcher, Lane, Producer, ProducerOptions, ProducerRecord, StartAt,
};
use raftsman_env::time::Instant;
use raftsman_types::{ErrorCode, TopicPartition};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

async fn producer(broker: &FakeBroker) -> Producer {
    let client = Client::connect(&broker.address().to_string(), ClientOptions::default()).await.unwrap();
    Producer::new(client, ProducerOptions { batch_bytes: 64, ..ProducerOptions::default() })
}

async fn send(producer: &Producer, values: std::ops::Range<u32>) -> Vec<Delivery> {
    let mut deliveries = Vec::new();
    for value in values {
        let value = Some(value.to_string().into());
        let record = ProducerRecord { topic: Arc::from("t"), partition: Some(0), value, ..ProducerRecord::default() };
        deliveries.push(producer.send(record).await.unwrap());
    }
    deliveries
}

fn in_order(values: std::ops::Range<u32>) -> Vec<String> {
    values.map(|value| value.to_string()).collect()
}

#[tokio::test]
async fn responses_lost_after_the_append_make_no_duplicates() {
    let broker = FakeBroker::start(vec![
        Reaction::Append,
        Reaction::AppendAndHangUp,
        Reaction::HangUp,
        Reaction::AppendAndHangUp,
        Reaction::AppendAndHangUp,
    ])
    .await;
    let producer = producer(&broker).await;
    for delivery in send(&producer, 0..200).await {
        delivery.await.unwrap();
    }
    producer.close().await;
    assert_eq!(broker.log(), in_order(0..200));
    assert!(broker.duplicates_dropped() >= 1, "a batch came again and was known");
}

#[tokio::test]
async fn retriable_errors_are_tried_again_with_the_same_sequence() {
    let reject = |code: ErrorCode| Reaction::Reject(code);
    let broker = FakeBroker::start(vec![
        reject(ErrorCode::NotLeaderOrFollower),
        reject(ErrorCode::NotEnoughReplicas),
        Reaction::Append,
        Reaction::AppendAndReject(ErrorCode::NotEnoughReplicasAfterAppend),
        reject(ErrorCode::KafkaStorageError),
    ])
    .await;
    let producer = producer(&broker).await;
    for delivery in send(&producer, 0..100).await {
        delivery.await.unwrap();
    }
    producer.close().await;
    assert_eq!(broker.log(), in_order(0..100));
}

#[tokio::test]
async fn what_cannot_be_mended_fails_its_batch_alone() {
    let broker = FakeBroker::start(vec![Reaction::Append, Reaction::Reject(ErrorCode::InvalidRecord)]).await;
    let producer = producer(&broker).await;
    let (mut acked, mut failed) = (Vec::new(), 0);
    for (i, delivery) in send(&producer, 0..100).await.into_iter().enumerate() {
        match delivery.await {
            Ok(_) => acked.push(i.to_string()),
            Err(error) => {
                assert_eq!(error.code(), Some(ErrorCode::InvalidRecord), "{error}");
                failed += 1;
            }
        }
    }
    producer.close().await;
    assert!(failed >= 1);
    assert_eq!(broker.log(), acked);
    assert_eq!(broker.producer_ids(), 2, "the sequences of the failed batch are not used again");
}

#[tokio::test]
async fn under_random_faults_acknowledged_records_are_written_once_and_in_order() {
    use Reaction::{Append, AppendAndHangUp, AppendAndReject, HangUp, Reject};
    let retriable = [
        AppendAndHangUp,
        HangUp,
        AppendAndReject(ErrorCode::NotEnoughReplicasAfterAppend),
        Reject(ErrorCode::NotLeaderOrFollower),
    ];
    for seed in 0..60 {
        let mut rng = StdRng::seed_from_u64(seed);
        let script = (0..60).map(|_| retriable.get(rng.random_range(0..12)).copied().unwrap_or(Append)).collect();
        let broker = FakeBroker::start(script).await;
        broker.limit_batches(rng.random_range(1..8));
        let pause = Duration::from_millis(1);
        let options = ClientOptions { retry_backoff: pause, max_retry_backoff: pause, ..ClientOptions::default() };
        let client = Client::connect(&broker.address().to_string(), options).await.unwrap();
        let retries = [0, 1, u32::MAX][seed as usize % 3];
        let producer = Producer::new(client, ProducerOptions { batch_bytes: 100, retries, ..Default::default() });
        let mut acked = Vec::new();
        for (value, delivery) in (0..).zip(send(&producer, 0..200).await) {
            acked.extend(delivery.await.ok().map(|_| value));
        }
        let log = Vec::from_iter(broker.log().iter().map(|value| value.parse::<u32>().unwrap()));
        assert!(log.is_sorted_by(|a, b| a < b) && acked.iter().all(|it| log.contains(it)), "seed {seed}: {log:?}");
        assert!(acked.len() == 200 || retries < u32::MAX, "seed {seed}: {acked:?}");
    }
}

#[tokio::test]
async fn a_forgotten_producer_begins_anew() {
    let broker = FakeBroker::start(vec![Reaction::Append, Reaction::Reject(ErrorCode::UnknownProducerId)]).await;
    let producer = producer(&broker).await;
    for delivery in send(&producer, 0..50).await {
        delivery.await.unwrap();
    }
    producer.close().await;
    assert_eq!(broker.log(), in_order(0..50));
}

#[tokio::test]
async fn a_new_topic_that_a_broker_does_not_know_yet_is_asked_for_again() {
    let broker = FakeBroker::start(Vec::new()).await;
    let client = Client::connect(&broker.address().to_string(), ClientOptions::default()).await.unwrap();
    broker.does_not_know_topics(2);
    assert_eq!(client.topic("t").await.unwrap().leader("t", 0), Some(1));
}

#[tokio::test]
async fn the_next_server_is_asked_while_the_first_one_is_starting() {
    let (starting, ready) = (FakeBroker::start(Vec::new()).await, FakeBroker::start(Vec::new()).await);
    starting.has_not_joined();
    let servers = format!("{},{}", starting.address(), ready.address());
    let client = Client::connect(&servers, ClientOptions::default()).await.unwrap();
    let known: Vec<u16> = client.metadata().brokers.values().map(|broker| broker.port).collect();
    assert_eq!(known, [ready.address().port()]);
}

#[tokio::test]
async fn a_record_is_given_up_at_the_end_of_its_time() {
    let broker = FakeBroker::start(vec![Reaction::Reject(ErrorCode::NotEnoughReplicas); 1_000]).await;
    let client = Client::connect(&broker.address().to_string(), ClientOptions::default()).await.unwrap();
    // Long enough for a first rejection on a busy machine.
    let options = ProducerOptions { delivery_timeout: Duration::from_secs(1), ..ProducerOptions::default() };
    let producer = Producer::new(client, options);
    let error = send(&producer, 0..1).await.remove(0).await.unwrap_err().to_string();
    assert!(error.contains("timed out") && error.contains("t-0") && error.contains("NOT_ENOUGH_REPLICAS"), "{error}");
    assert!(broker.produce_requests() < 30, "with pauses between the tries: {}", broker.produce_requests());
}

#[tokio::test]
async fn limits_of_retries_and_size_fail_only_their_records() {
    let broker = FakeBroker::start(vec![Reaction::Reject(ErrorCode::NotEnoughReplicas); 2]).await;
    let client = Client::connect(&broker.address().to_string(), ClientOptions::default()).await.unwrap();
    // A record with one digit fits, one with two does not.
    let producer = Producer::new(client, ProducerOptions { retries: 1, max_request_bytes: 17, ..Default::default() });
    let mut codes = Vec::new();
    for delivery in send(&producer, 8..11).await {
        codes.push(delivery.await.err().and_then(|error| error.code()));
    }
    assert_eq!(codes, [Some(ErrorCode::NotEnoughReplicas), None, Some(ErrorCode::RecordListTooLarge)]);
    assert_eq!(broker.log(), ["9"]);
}

#[tokio::test]
async fn a_leader_counts_as_not_serving_only_while_it_rejects() {
    for (rejections, max_wait, unserved) in [(1, 60, 0), (100, 1, 1)] {
        let broker = FakeBroker::start(vec![Reaction::Reject(ErrorCode::NotLeaderOrFollower); rejections]).await;
        let client = Client::connect(&broker.address().to_string(), ClientOptions::default()).await.unwrap();
        let partitions = [TopicPartition { topic: "t".into(), partition: 0 }];
        assert_eq!(client.unserved_partitions(partitions, Duration::from_secs(max_wait)).await.len(), unserved);
    }
}

#[tokio::test]
async fn a_connection_to_the_wrong_node_is_not_kept() {
    let broker = FakeBroker::start(Vec::new()).await;
    broker.set_another_node(true);
    let client = Client::connect(&broker.address().to_string(), ClientOptions::default()).await.unwrap();
    let error = client.connection(1, Lane::Ordinary).await.unwrap_err();
    assert!(error.is_retriable() && error.to_string().contains("another node"), "{error}");
    let options = ClientOptions { checks_node: false, ..ClientOptions::default() };
    let unchecked = Client::connect(&broker.address().to_string(), options).await.unwrap();
    unchecked.connection(1, Lane::Ordinary).await.unwrap();
    broker.set_another_node(false);
    client.connection(1, Lane::Ordinary).await.unwrap();
}

#[tokio::test]
async fn a_retriable_list_offsets_error_does_not_hide_a_fatal_one() {
    let fatal = ErrorCode::TopicAuthorizationFailed;
    let retriable = ErrorCode::NotLeaderOrFollower;
    for codes in [[fatal, retriable], [retriable, fatal]] {
        let broker = FakeBroker::start(codes.map(Reaction::Reject).into()).await;
        broker.add_partition();
        let client = Client::connect(&broker.address().to_string(), ClientOptions::default()).await.unwrap();
        let mut fetcher = Fetcher::new(client, ConsumerOptions::default());
        for partition in 0..2 {
            fetcher.seek(TopicPartition { topic: "t".into(), partition }, StartAt::Earliest);
        }
        let polled = fetcher.poll(Instant::now() + Duration::from_secs(60), 1024).await;
        assert_eq!(polled.err().and_then(|error| error.code()), Some(fatal), "{codes:?}");
    }
}
