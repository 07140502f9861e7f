use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use raftsman_coordinator::runtime::{TransactionEnd, TransactionalProducer};
use raftsman_coordinator::transactions::Partition;
use raftsman_env::runtime::Handle;
use raftsman_env::task::JoinHandle;
use raftsman_metadata::{BrokerRegistration, BrokerState, Durability, Listener, MetadataImage};
use raftsman_protocol::messages::add_partitions_to_txn::AddPartitionsToTxnRequest;
use raftsman_protocol::messages::api_versions::{ApiVersion, ApiVersionsRequest, ApiVersionsResponse};
use raftsman_protocol::messages::write_txn_markers::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopic, WritableTxnMarkerTopicResult,
    WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use raftsman_protocol::{ApiKey, Message, Reader, RequestHeader, encode_response};
use raftsman_types::{BrokerEpoch, BrokerId, ErrorCode, IncarnationId, ProducerEpoch, ProducerId, Uuid};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};

use super::{Batches, Marker, PeerError, Peers};

const OTHER: BrokerId = BrokerId(2);
const LIMIT: Duration = Duration::from_secs(20);

/// A fake broker that serves ApiVersions and WriteTxnMarkers. The test provides the responses.
struct OtherBroker {
    port: u16,
    asked: mpsc::UnboundedReceiver<Asked>,
}

/// A WriteTxnMarkers request and the channel for its response. Dropping this closes the connection.
struct Asked {
    request: WriteTxnMarkersRequest,
    response: oneshot::Sender<WriteTxnMarkersResponse>,
}

impl OtherBroker {
    async fn start() -> (OtherBroker, Peers) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let peers = Peers::new(BrokerId(1), raftsman_net::Security::Plaintext);
        peers.publish(&image(port, BrokerState::Unfenced));
        let (sender, asked) = mpsc::unbounded_channel();
        raftsman_env::task::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                raftsman_env::task::spawn(serve(stream, sender.clone()));
            }
        });
        (OtherBroker { port, asked }, peers)
    }

    async fn next(&mut self) -> Asked {
        self.asked.recv().await.unwrap()
    }
}

async fn serve(mut stream: TcpStream, asked: mpsc::UnboundedSender<Asked>) {
    while let Ok(length) = stream.read_i32().await {
        let mut frame = vec![0; length as usize];
        stream.read_exact(&mut frame).await.unwrap();
        let mut reader = Reader::new(frame.into());
        let header = RequestHeader::decode(&mut reader).unwrap();
        let (version, id) = (header.api_version, header.correlation_id);
        let frame = if header.api_key == ApiKey::ApiVersions.code() {
            let markers = ApiVersion { api_key: ApiKey::WriteTxnMarkers.code(), min_version: 1, max_version: 2 };
            let versions = ApiVersion { api_key: header.api_key, min_version: 0, max_version: 5 };
            let is_meant = [-1, OTHER.0].contains(&ApiVersionsRequest::decode(&mut reader, version).unwrap().node_id);
            let error_code = if is_meant { 0 } else { ErrorCode::RebootstrapRequired.code() };
            let response = ApiVersionsResponse { error_code, api_keys: vec![markers, versions], ..Default::default() };
            encode_response(ApiKey::ApiVersions, version, id, &response)
        } else {
            let request = WriteTxnMarkersRequest::decode(&mut reader, version).unwrap();
            let (reply, responded) = oneshot::channel();
            asked.send(Asked { request, response: reply }).ok();
            let Ok(response) = responded.await else { return };
            encode_response(ApiKey::WriteTxnMarkers, version, id, &response)
        };
        stream.write_all(&frame.unwrap().into_contiguous()).await.unwrap();
    }
}

impl Asked {
    /// Responds with the same error code for all partitions.
    fn respond(self, error: ErrorCode) {
        let partition =
            |index: &i32| WritableTxnMarkerPartitionResult { partition_index: *index, error_code: error.code() };
        let topic = |topic: &WritableTxnMarkerTopic| WritableTxnMarkerTopicResult {
            name: topic.name.clone(),
            partitions: topic.partition_indexes.iter().map(partition).collect(),
        };
        let markers = self.request.markers.iter().map(|marker| WritableTxnMarkerResult {
            producer_id: marker.producer_id,
            topics: marker.topics.iter().map(topic).collect(),
        });
        self.response.send(WriteTxnMarkersResponse { markers: markers.collect() }).unwrap();
    }
}

fn image(port: u16, state: BrokerState) -> Arc<MetadataImage> {
    let listener = Listener { name: "INTERNAL".into(), host: "127.0.0.1".into(), port, security_protocol: 0 };
    let broker = BrokerRegistration {
        id: OTHER,
        broker_epoch: BrokerEpoch(1),
        incarnation: IncarnationId(Uuid([1; 16])),
        listeners: vec![listener],
        inter_broker_listener: "INTERNAL".into(),
        rack: None,
        directories: Vec::new(),
        offline_directories: Vec::new(),
        state,
        features: Vec::new(),
        boot_id: "boot".into(),
        log_durability: Durability::Flushed,
        is_cordoned: false,
    };
    let mut image = MetadataImage { cluster_id: Some("c".into()), ..MetadataImage::default() };
    image.brokers.insert(OTHER, Arc::new(broker));
    Arc::new(image)
}

fn marker(producer: i64) -> Marker {
    Marker {
        producer: TransactionalProducer { id: ProducerId(producer), epoch: ProducerEpoch(3) },
        end: TransactionEnd::Committed,
        coordinator_epoch: 7,
        bumps_epoch: true,
        topic_ids: Default::default(),
        partitions: vec![("orders".into(), 1), ("orders".into(), 4), ("sums".into(), 0)],
    }
}

fn all(error: ErrorCode) -> Vec<(Partition, ErrorCode)> {
    marker(0).partitions.into_iter().map(|partition| (partition, error)).collect()
}

fn ask(batches: &Arc<Batches<Marker>>, producer: i64) -> JoinHandle<Vec<(Partition, ErrorCode)>> {
    let batches = Arc::clone(batches);
    raftsman_env::task::spawn(async move { batches.ask(OTHER, marker(producer)).await })
}

#[tokio::test]
async fn queued_items_are_batched_into_the_next_request() {
    let (mut other, peers) = OtherBroker::start().await;
    let batches = Batches::new(peers, Handle::current());
    let first = ask(&batches, 1);
    let asked = other.next().await;
    let written = &asked.request.markers[0];
    assert_eq!((written.producer_epoch, written.coordinator_epoch, written.transaction_version), (3, 7, 2));
    assert_eq!(written.topics.iter().map(|topic| topic.partition_indexes.len()).collect::<Vec<_>>(), [2, 1]);
    let later: Vec<_> = (2..30).map(|producer| ask(&batches, producer)).collect();
    let mut left: BTreeSet<i64> = (2..30).collect();
    let mut requests = 0;
    while !left.is_empty() {
        // The first request is still waiting for its response, which must not block the later requests.
        let next = other.next().await;
        next.request.markers.iter().for_each(|marker| assert!(left.remove(&marker.producer_id)));
        next.respond(ErrorCode::NotLeaderOrFollower);
        requests += 1;
    }
    assert!(requests < 10, "{requests} requests for 28 markers");
    for response in later {
        assert_eq!(response.await.unwrap(), all(ErrorCode::NotLeaderOrFollower));
    }
    assert!(!first.is_finished());
    asked.respond(ErrorCode::None);
    assert_eq!(first.await.unwrap(), all(ErrorCode::None));
}

#[tokio::test]
async fn a_kept_connection_that_broke_is_replaced() {
    let (mut other, peers) = OtherBroker::start().await;
    let batches = Batches::new(peers, Handle::current());
    let first = ask(&batches, 1);
    other.next().await.respond(ErrorCode::None);
    assert_eq!(first.await.unwrap(), all(ErrorCode::None));
    let second = ask(&batches, 2);
    drop(other.next().await);
    other.next().await.respond(ErrorCode::None);
    assert_eq!(second.await.unwrap(), all(ErrorCode::None));
}

#[tokio::test]
async fn a_broker_that_does_not_know_an_api_is_named() {
    let (_other, peers) = OtherBroker::start().await;
    let error = peers.ask(OTHER, &AddPartitionsToTxnRequest::default(), 5, LIMIT).await.unwrap_err();
    assert!(matches!(error, PeerError::Unsupported { broker: OTHER, api: ApiKey::AddPartitionsToTxn, version: 5 }));
    assert_eq!(error.code(), ErrorCode::UnsupportedVersion);
}

#[tokio::test]
async fn nobody_waits_for_a_broker_that_was_fenced() {
    let (mut other, peers) = OtherBroker::start().await;
    let batches = Batches::new(peers.clone(), Handle::current());
    let asked = ask(&batches, 1);
    let _pending = other.next().await;
    peers.publish(&image(other.port, BrokerState::Fenced));
    assert_eq!(asked.await.unwrap(), all(ErrorCode::NetworkException));
}

#[tokio::test]
async fn a_node_at_the_address_of_another_broker_gets_no_request() {
    let (mut other, peers) = OtherBroker::start().await;
    let mut image = (*peers.image()).clone();
    let moved = BrokerRegistration { id: BrokerId(3), ..(**image.broker(OTHER).unwrap()).clone() };
    image.brokers.insert(moved.id, Arc::new(moved));
    peers.publish(&Arc::new(image));
    let error = peers.ask(BrokerId(3), &WriteTxnMarkersRequest::default(), 1, LIMIT).await.unwrap_err();
    assert!(error.to_string().contains("leads to another node"), "{error}");
    assert!(other.asked.try_recv().is_err());
}

#[tokio::test]
async fn a_frozen_broker_is_silent_but_a_killed_one_is_not() {
    let (_running, peers) = OtherBroker::start().await;
    assert!(!peers.is_silent(OTHER, LIMIT).await);
    let frozen = TcpListener::bind("127.0.0.1:0").await.unwrap();
    peers.publish(&image(frozen.local_addr().unwrap().port(), BrokerState::Fenced));
    assert!(peers.is_silent(OTHER, Duration::from_millis(50)).await);
    drop(frozen);
    assert!(!peers.is_silent(OTHER, LIMIT).await, "the process was killed");
}

#[tokio::test]
async fn a_request_over_a_broken_link_fails_before_its_timeout() {
    let (mut other, peers) = OtherBroker::start().await;
    let request = WriteTxnMarkersRequest::default();
    let (result, _pending) = tokio::join!(peers.ask(OTHER, &request, 1, LIMIT), async {
        let pending = other.next().await;
        peers.set_unreachable([OTHER].into());
        pending
    });
    assert!(matches!(result, Err(PeerError::Unreachable(OTHER))), "{result:?}");
}
