//! One broker with one topic, which does to each Produce and ListOffsets request what its script says.

use std::collections::{HashMap, VecDeque};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use raftsman_protocol::messages::api_versions::{ApiVersion, ApiVersionsRequest, ApiVersionsResponse};
use raftsman_protocol::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use raftsman_protocol::messages::list_offsets::{
    ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopicResponse,
};
use raftsman_protocol::messages::metadata::{
    MetadataRequest, MetadataResponse, MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use raftsman_protocol::messages::produce::{
    PartitionProduceResponse, ProduceRequest, ProduceResponse, TopicProduceResponse,
};
use raftsman_protocol::{ApiKey, Frame, Message, Reader, Request, RequestHeader, Str, encode_response};
use raftsman_records::RecordBatch;
use raftsman_types::ErrorCode;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

/// What happens to one Produce request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reaction {
    /// It is appended and acknowledged: also what happens after the end of the script.
    Append,
    /// It is appended, and the connection breaks before the response.
    AppendAndHangUp,
    /// The connection breaks at once.
    HangUp,
    /// It is appended, and the response is an error.
    AppendAndReject(ErrorCode),
    /// It is not appended, and the response is an error.
    Reject(ErrorCode),
}

#[derive(Default)]
struct State {
    script: VecDeque<Reaction>,
    log: Vec<String>,
    /// The first and last sequence numbers of each producer's last five batches.
    sequences: HashMap<i64, VecDeque<(i32, i32)>>,
    max_batch_records: Option<i32>,
    producer_ids: i64,
    duplicates_dropped: u32,
    produce_requests: u32,
    /// How many more responses about topics say that they are unknown.
    unknown_responses: u32,
    last_partition: i32,
    has_not_joined: bool,
    is_another_node: bool,
}

/// The broker; it ends with the test's runtime.
pub struct FakeBroker {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
}

impl FakeBroker {
    /// Starts it on a free port.
    pub async fn start(script: Vec<Reaction>) -> FakeBroker {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let state = Arc::new(Mutex::new(State { script: script.into(), ..State::default() }));
        let shared = state.clone();
        raftsman_env::task::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                raftsman_env::task::spawn(serve(stream, address, shared.clone()));
            }
        });
        FakeBroker { address, state }
    }

    /// Lets the next `responses` about topics say that they are unknown, as a broker does that has not heard of a new one.
    pub fn does_not_know_topics(&self, responses: u32) {
        self.state.lock().unwrap().unknown_responses = responses;
    }

    /// Lets it respond as a broker that has started, but not joined its cluster: it knows of no brokers.
    pub fn has_not_joined(&self) {
        self.state.lock().unwrap().has_not_joined = true;
    }

    /// Sets whether it denies being the node that a client expects.
    pub fn set_another_node(&self, is_another_node: bool) {
        self.state.lock().unwrap().is_another_node = is_another_node;
    }

    /// Adds a partition to the Metadata and ListOffsets responses. The topic starts with one.
    pub fn add_partition(&self) {
        self.state.lock().unwrap().last_partition += 1;
    }

    /// Lets it reject larger batches as too large.
    pub fn limit_batches(&self, records: i32) {
        self.state.lock().unwrap().max_batch_records = Some(records);
    }

    /// Where it listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The values in the log, in order.
    pub fn log(&self) -> Vec<String> {
        self.state.lock().unwrap().log.clone()
    }

    /// Batches that came again.
    pub fn duplicates_dropped(&self) -> u32 {
        self.state.lock().unwrap().duplicates_dropped
    }

    /// Producer ids handed out.
    pub fn producer_ids(&self) -> i64 {
        self.state.lock().unwrap().producer_ids
    }

    /// Produce requests received.
    pub fn produce_requests(&self) -> u32 {
        self.state.lock().unwrap().produce_requests
    }
}

async fn serve(mut stream: TcpStream, address: SocketAddr, state: Arc<Mutex<State>>) {
    while let Ok(length) = stream.read_i32().await {
        let mut frame = vec![0; length as usize];
        if stream.read_exact(&mut frame).await.is_err() {
            return;
        }
        let mut reader = Reader::new(frame.into());
        let header = RequestHeader::decode(&mut reader).unwrap();
        let response = match ApiKey::from_code(header.api_key).unwrap() {
            ApiKey::ApiVersions if header.api_version >= 5 && state.lock().unwrap().is_another_node => {
                let error_code = ErrorCode::RebootstrapRequired.code();
                reply(&header, &ApiVersionsResponse { error_code, ..Default::default() })
            }
            ApiKey::ApiVersions => reply(&header, &api_versions()),
            ApiKey::Metadata => {
                let request = MetadataRequest::decode(&mut reader, header.api_version).unwrap();
                let asks_for_topics = request.topics.as_ref().is_none_or(|topics| !topics.is_empty());
                let mut state = state.lock().unwrap();
                let mut response = metadata(address, state.last_partition);
                if asks_for_topics && state.unknown_responses > 0 {
                    state.unknown_responses -= 1;
                    response.topics[0].error_code = ErrorCode::UnknownTopicOrPartition.code();
                    response.topics[0].partitions.clear();
                }
                if state.has_not_joined {
                    response.brokers.clear();
                }
                reply(&header, &response)
            }
            ApiKey::InitProducerId => {
                let mut state = state.lock().unwrap();
                state.producer_ids += 1;
                let response = InitProducerIdResponse { producer_id: state.producer_ids, ..Default::default() };
                reply(&header, &response)
            }
            ApiKey::Produce => {
                let request = ProduceRequest::decode(&mut reader, header.api_version).unwrap();
                match produce(&request, &mut state.lock().unwrap()) {
                    Some(response) => reply(&header, &response),
                    None => return,
                }
            }
            ApiKey::ListOffsets => reply(&header, &list_offsets(&mut state.lock().unwrap())),
            other => panic!("not served: {other:?}"),
        };
        if stream.write_all(&response.into_contiguous()).await.is_err() {
            return;
        }
    }
}

fn reply<M: Message>(header: &RequestHeader, response: &M) -> Frame {
    let key = ApiKey::from_code(header.api_key).unwrap();
    encode_response(key, header.api_version, header.correlation_id, response).unwrap()
}

fn api_versions() -> ApiVersionsResponse {
    let served = [
        (ApiVersionsRequest::KEY, 5),
        (MetadataRequest::KEY, 12),
        (InitProducerIdRequest::KEY, 5),
        (ProduceRequest::KEY, 12),
        (ListOffsetsRequest::KEY, 7),
    ];
    let api = |(key, max_version): (ApiKey, i16)| ApiVersion { api_key: key.code(), min_version: 0, max_version };
    ApiVersionsResponse { api_keys: served.into_iter().map(api).collect(), ..Default::default() }
}

fn metadata(address: SocketAddr, last_partition: i32) -> MetadataResponse {
    let broker = MetadataResponseBroker {
        node_id: 1,
        host: Str::from(address.ip().to_string()),
        port: i32::from(address.port()),
        rack: None,
    };
    let partition = |partition_index| MetadataResponsePartition { partition_index, leader_id: 1, ..Default::default() };
    let partitions = (0..=last_partition).map(partition).collect();
    let topic = MetadataResponseTopic { name: Some(Str::from("t")), partitions, ..Default::default() };
    MetadataResponse { cluster_id: Some("c".into()), brokers: vec![broker], topics: vec![topic], ..Default::default() }
}

/// Takes one reaction from the script for each partition.
fn list_offsets(state: &mut State) -> ListOffsetsResponse {
    let mut partitions = Vec::new();
    for partition_index in 0..=state.last_partition {
        let code = match state.script.pop_front() {
            Some(Reaction::Reject(code)) => code,
            _ => ErrorCode::None,
        };
        partitions.push(ListOffsetsPartitionResponse {
            partition_index,
            error_code: code.code(),
            ..Default::default()
        });
    }
    let topics = vec![ListOffsetsTopicResponse { name: Str::from("t"), partitions }];
    ListOffsetsResponse { topics, ..Default::default() }
}

/// The response, or `None` to break the connection.
fn produce(request: &ProduceRequest, state: &mut State) -> Option<ProduceResponse> {
    state.produce_requests += 1;
    let records = request.topic_data[0].partition_data[0].records.clone().unwrap();
    let batch = RecordBatch::parse(records.into_contiguous()).unwrap();
    let code = match state.script.pop_front().unwrap_or(Reaction::Append) {
        Reaction::Append => append(&batch, state),
        Reaction::AppendAndHangUp => {
            append(&batch, state);
            return None;
        }
        Reaction::HangUp => return None,
        Reaction::AppendAndReject(code) => {
            append(&batch, state);
            code
        }
        Reaction::Reject(code) => code,
    };
    let partition = PartitionProduceResponse { error_code: code.code(), ..Default::default() };
    let topic =
        TopicProduceResponse { name: Str::from("t"), partition_responses: vec![partition], ..Default::default() };
    Some(ProduceResponse { responses: vec![topic], ..Default::default() })
}

fn append(batch: &RecordBatch, state: &mut State) -> ErrorCode {
    let header = *batch.header();
    if state.max_batch_records.is_some_and(|most| header.last_sequence() - header.base_sequence >= most) {
        return ErrorCode::MessageTooLarge;
    }
    let latest = state.sequences.entry(header.producer_id.0).or_default();
    if latest.contains(&(header.base_sequence, header.last_sequence())) {
        state.duplicates_dropped += 1;
        return ErrorCode::None;
    }
    // Like Kafka, it accepts any sequence number from a producer that it does not know.
    if latest.back().is_some_and(|(_, last)| header.base_sequence != last + 1) {
        return ErrorCode::OutOfOrderSequenceNumber;
    }
    latest.push_back((header.base_sequence, header.last_sequence()));
    latest.drain(..latest.len().saturating_sub(5));
    for record in batch.records() {
        state.log.push(String::from_utf8(record.unwrap().value.unwrap().to_vec()).unwrap());
    }
    ErrorCode::None
}
