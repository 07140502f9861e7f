//! What a broker without a controller does with its clients.

use std::task::{Context, Waker};
use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_protocol::messages::api_versions::ApiVersionsRequest;
use raftsman_protocol::messages::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use raftsman_protocol::messages::find_coordinator::FindCoordinatorRequest;
use raftsman_protocol::messages::metadata::MetadataRequest;
use raftsman_types::{TopicId, Uuid};

use super::sole::SoleBroker;
use crate::steering::{Leadership, probes};

const OLD_CONNECTION: Duration = Duration::from_secs(5);

fn isolate(sole: &SoleBroker) {
    sole.broker.state.metadata.peers().update(|peers| peers.set_isolation(Some(Leadership::Lost), Instant::now()));
}

async fn is_closed_after_lookup(sole: &mut SoleBroker, software: &'static str, connected_at: Instant) -> bool {
    sole.broker.reconnect(connected_at);
    let request = ApiVersionsRequest {
        client_software_name: software.into(),
        client_software_version: "1".into(),
        ..Default::default()
    };
    sole.broker.ask(&request, 3).await.unwrap();
    let response = sole.broker.ask(&MetadataRequest { topics: None, ..Default::default() }, 12).await.unwrap();
    assert_eq!(response.brokers.len(), 2, "the client learns where else to ask");
    sole.broker.client.lock().poll_close(&mut Context::from_waker(Waker::noop())).is_ready()
}

#[tokio::test]
async fn a_replaced_leader_responds_to_a_lookup_and_then_closes_the_connection() {
    let mut sole = SoleBroker::new(&[]);
    sole.add_silent_follower();
    let state = sole.broker.state.clone();
    let mut isolation = state.metadata.peers().watch_isolation();
    raftsman_env::task::spawn(async move { probes::watch_isolation(&state, |_, _| std::future::ready(true)).await });
    let old = Instant::now() - OLD_CONNECTION;
    assert!(!is_closed_after_lookup(&mut sole, "librdkafka", old).await);
    sole.broker.state.replicas.on_deposed();
    isolation.changed().await.unwrap();
    assert!(is_closed_after_lookup(&mut sole, "librdkafka", old).await);
    assert!(!is_closed_after_lookup(&mut sole, "raftsman", old).await);
    assert!(!is_closed_after_lookup(&mut sole, "librdkafka", Instant::now() + OLD_CONNECTION).await);
}

#[tokio::test]
async fn a_broker_keeps_its_clients_if_no_other_has_a_controller() {
    let mut sole = SoleBroker::new(&[]);
    sole.add_silent_follower();
    sole.broker.state.replicas.on_deposed();
    let (state, (sender, mut probed)) = (sole.broker.state.clone(), tokio::sync::mpsc::unbounded_channel());
    raftsman_env::task::spawn(async move {
        probes::watch_isolation(&state, |id, _| std::future::ready(sender.send(id).is_err())).await;
    });
    probed.recv().await.unwrap();
    assert!(!is_closed_after_lookup(&mut sole, "librdkafka", Instant::now() - OLD_CONNECTION).await);
}

#[tokio::test]
async fn a_waiting_request_is_given_up() {
    let mut sole = SoleBroker::new(&[]);
    sole.add_silent_follower();
    let topic = DeleteRecordsTopic { name: "orders".into(), partitions: vec![DeleteRecordsPartition::default()] };
    let request = DeleteRecordsRequest { topics: vec![topic], timeout_ms: 60_000 };
    let isolation = async { isolate(&sole) };
    let (reply, ()) = tokio::join!(biased; sole.broker.request(&request, 2), isolation);
    assert!(reply.is_err());
}

#[tokio::test]
async fn a_replaced_coordinator_does_not_claim_that_there_is_none() {
    let mut sole = SoleBroker::new(&[]);
    sole.add_topic(crate::coordinator::OFFSETS_TOPIC, TopicId(Uuid([4; 16])));
    let request = FindCoordinatorRequest { key: "group".into(), ..Default::default() };
    assert_eq!(sole.broker.ask(&request, 3).await.unwrap().node_id, 1);
    sole.broker.state.replicas.on_deposed();
    isolate(&sole);
    assert!(sole.broker.request(&request, 3).await.is_err());
}
