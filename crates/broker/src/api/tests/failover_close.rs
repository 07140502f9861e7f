//! Which connections are closed after which failures of another broker.

use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::Duration;

use futures::future::join_all;
use raftsman_env::task::yield_now;
use raftsman_env::time::{Instant, timeout};
use raftsman_metadata::BrokerState::{self, ControlledShutdown, Fenced, Unfenced};
use raftsman_metadata::{BrokerRegistration, MetadataImage};
use raftsman_protocol::messages::api_versions::ApiVersionsRequest;
use raftsman_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{BrokerId, LeaderEpoch, ProducerEpoch, ProducerId};

use super::broker;
use super::sole::{SoleBroker, batch, now_ms};
use crate::cluster::MetadataCache;
use crate::steering::rules::{LISTED_AFTER_FENCING, Prompt};
use crate::steering::{Prompts, probes};

async fn connect(software: &'static str) -> SoleBroker {
    let sole = SoleBroker::new(&[]);
    let request = ApiVersionsRequest {
        client_software_name: software.into(),
        client_software_version: "2.11.0".into(),
        ..Default::default()
    };
    sole.broker.ask(&request, 3).await.unwrap();
    sole
}

/// Whether the connection is closed after another broker has failed silently. Metadata has omitted that since `omitted`.
async fn is_closed_by_failure(sole: &SoleBroker, omitted: Instant) -> bool {
    let is_closed = || sole.broker.client.lock().poll_close(&mut Context::from_waker(Waker::noop())).is_ready();
    assert!(!is_closed());
    sole.broker.state.metadata.peers().update(|peers| {
        peers.on_metadata(&image(3, Unfenced), &image(3, Fenced), omitted - LISTED_AFTER_FENCING);
        peers.unprobed().into_iter().for_each(|(id, fencing)| peers.on_probe(id, fencing, true));
    });
    sole.broker.state.prompts.send(Prompt { broker: BrokerId(2), spares_quiet: false }).await;
    is_closed()
}

/// A cluster whose broker 2 has this state.
fn image(brokers: i32, state: BrokerState) -> Arc<MetadataImage> {
    let mut image = MetadataImage::default();
    for id in 1..=brokers {
        image.brokers.insert(BrokerId(id), broker(id, if id == 2 { state } else { Unfenced }, &[]));
    }
    Arc::new(image)
}

#[tokio::test]
async fn only_consumers_and_idempotent_producers_of_librdkafka_are_disconnected() {
    for (software, expected) in [("librdkafka", true), ("confluent-kafka-go", true), ("apache-kafka-java", false)] {
        let producer = connect(software).await;
        producer.broker.ask(&MetadataRequest::default(), 12).await.unwrap();
        assert!(!is_closed_by_failure(&producer, Instant::now()).await, "it is quiet, or a coordinator's connection");
        producer.produce(batch(Compression::None, &["a"]), 9).await;
        assert!(!is_closed_by_failure(&producer, Instant::now()).await, "it could write duplicates");
        let mut idempotent = BatchBuilder::new(Compression::None).producer(ProducerId(7), ProducerEpoch(0), 0);
        idempotent.append(now_ms(), None, None, &[]);
        producer.produce(idempotent.build(0, LeaderEpoch::NONE), 9).await;
        assert_eq!(is_closed_by_failure(&producer, Instant::now()).await, expected, "{software}");

        let consumer = connect(software).await;
        consumer.fetch(0, 1000, 12).await;
        let omitted = Instant::now();
        consumer.broker.ask(&MetadataRequest::default(), 12).await.unwrap();
        assert!(!is_closed_by_failure(&consumer, omitted).await, "it has current metadata");
        assert_eq!(is_closed_by_failure(&consumer, Instant::now()).await, expected, "{software}");
    }
}

/// Whether broker 1 prompts its connections after broker 2 has gone through `states`.
async fn notifies(brokers: i32, states: &[BrokerState], is_silent: bool) -> bool {
    let (prompts, metadata) = (Prompts::default(), MetadataCache::new(image(brokers, Unfenced)));
    let notified = prompts.subscribe();
    let change_states = async {
        for state in states {
            yield_now().await;
            metadata.publish(image(brokers, *state));
        }
        timeout(Duration::from_secs(14), notified).await.is_ok()
    };
    tokio::select! {
        biased;
        () = probes::watch_failures(BrokerId(1), &metadata, &prompts, |_, _| std::future::ready(is_silent)) => panic!(),
        is_notified = change_states => is_notified,
    }
}

#[tokio::test]
async fn only_a_lasting_silent_failure_closes_connections() {
    let cases = [
        ("power loss", 3, &[Fenced][..], true, true),
        ("killed process", 3, &[Fenced], false, false),
        ("stopped process", 3, &[ControlledShutdown, Fenced], false, false),
        ("clean shutdown of the host", 3, &[ControlledShutdown, Fenced], true, false),
        ("short pause", 3, &[Fenced, Unfenced], true, false),
        ("second failure after a short pause", 3, &[Fenced, Unfenced, Fenced], true, true),
        ("no other broker is left", 2, &[Fenced], true, false),
    ];
    let checks = cases.map(async |(case, brokers, states, is_silent, expected)| {
        assert_eq!(notifies(brokers, states, is_silent).await, expected, "{case}");
    });
    join_all(checks).await;
}

#[tokio::test]
async fn only_librdkafka_sees_a_broker_that_has_just_been_fenced() {
    for (software, before, topics, is_listed) in [
        ("librdkafka", Unfenced, 0, true),
        ("librdkafka", ControlledShutdown, 1, true),
        ("librdkafka", ControlledShutdown, 0, false),
        ("apache-kafka-java", Unfenced, 1, false),
    ] {
        let sole = connect(software).await;
        let mut image = MetadataImage::clone(&sole.broker.state.metadata.load());
        for state in [before, Fenced] {
            let other = BrokerRegistration { id: BrokerId(7), state, ..(*image.brokers[&BrokerId(1)]).clone() };
            image.brokers.insert(other.id, Arc::new(other));
            sole.broker.state.metadata.publish(Arc::new(image.clone()));
        }
        let topic = MetadataRequestTopic { name: Some("orders".into()), ..Default::default() };
        let request = MetadataRequest { topics: Some(vec![topic; topics]), ..Default::default() };
        let brokers = sole.broker.ask(&request, 12).await.unwrap().brokers;
        assert_eq!(brokers.iter().any(|it| it.node_id == 7), is_listed, "{software}, {before:?}, {topics} topics");
    }
}

#[tokio::test]
async fn librdkafka_never_gets_an_empty_list_of_brokers() {
    for (software, is_closed) in [("librdkafka", true), ("apache-kafka-java", false)] {
        let sole = connect(software).await;
        sole.broker.state.metadata.publish(Arc::default());
        assert_eq!(sole.broker.ask(&MetadataRequest::default(), 12).await.is_err(), is_closed, "{software}");
    }
}
