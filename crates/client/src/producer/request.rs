//! One Produce request, with batches of several partitions.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use raftsman_env::time::Instant;
use raftsman_protocol::messages::produce::{
    PartitionProduceData, PartitionProduceResponse, ProduceRequest, ProduceResponse, TopicProduceData,
};
use raftsman_protocol::{Records, Str};
use raftsman_types::{ErrorCode, TopicPartition};

use super::Acks;
use super::queue::{Attempt, Settings};
use crate::{BrokerAddress, Client, ClientError, Lane};

/// The last version with topic names; hints about new leaders come with 10 (KIP-951).
const PRODUCE_VERSION: i16 = 12;
/// The last version that requires AddPartitionsToTxn. Later versions add the partition implicitly (KIP-890).
const PRODUCE_ANNOUNCED_VERSION: i16 = 11;

/// Sends the batches, and returns their outcomes in the same order. `deadline` is the earliest of theirs.
pub(super) async fn produce(
    (client, settings): (&Client, &Settings),
    leader: i32,
    batches: Vec<(TopicPartition, Bytes)>,
    deadline: Instant,
) -> Vec<Attempt> {
    let is_announced = settings.transactions.as_ref().is_some_and(|identity| !identity.has_epochs());
    let version = if is_announced { PRODUCE_ANNOUNCED_VERSION } else { PRODUCE_VERSION };
    let sent = async {
        let (connection, request) = (client.connection(leader, Lane::Ordinary).await?, request(settings, &batches));
        if settings.options.acks == Acks::None {
            return connection.send_without_response(&request, version).await.map(|()| None);
        }
        // The broker responds within the request's own timeout, so a longer wait means that the connection is dead.
        let left = deadline.saturating_duration_since(Instant::now()).max(Duration::from_secs(1));
        let max_wait = (settings.options.request_timeout + Duration::from_secs(1)).min(left);
        connection.request_slow(&request, version, max_wait).await.map(Some)
    };
    let of_all = match sent.await {
        Ok(Some(response)) => return attempts(client, &response, batches.iter().map(|(at, _)| at)),
        Ok(None) => Attempt::Acked(None),
        Err(error) if error.is_retriable() => Attempt::Again { error, immediately: false },
        Err(error) => Attempt::Failed(error),
    };
    vec![of_all; batches.len()]
}

fn request(settings: &Settings, batches: &[(TopicPartition, Bytes)]) -> ProduceRequest {
    let mut topics = BTreeMap::<_, Vec<_>>::new();
    for (at, bytes) in batches {
        let data = PartitionProduceData { index: at.partition, records: Some(Records::from(bytes.clone())) };
        topics.entry(at.topic.clone()).or_default().push(data);
    }
    let topic =
        |(name, partition_data)| TopicProduceData { name: Str::from(name), partition_data, ..Default::default() };
    ProduceRequest {
        transactional_id: settings.transactions.as_ref().map(|identity| identity.transactional_id.clone()),
        acks: settings.options.acks.code(),
        timeout_ms: i32::try_from(settings.options.request_timeout.as_millis()).unwrap_or(i32::MAX),
        topic_data: topics.into_iter().map(topic).collect(),
    }
}

fn attempts<'a>(
    client: &Client,
    response: &ProduceResponse,
    partitions: impl Iterator<Item = &'a TopicPartition>,
) -> Vec<Attempt> {
    let topics = response.responses.iter();
    let results = topics.flat_map(|topic| topic.partition_responses.iter().map(|it| ((&*topic.name, it.index), it)));
    let results = BTreeMap::from_iter(results);
    let attempt = |at: &TopicPartition| match results.get(&(&*at.topic, at.partition)) {
        Some(result) => attempt(client, response, at, result),
        None => Attempt::Again { error: error(at, ErrorCode::UnknownServerError.code(), None), immediately: false },
    };
    partitions.map(attempt).collect()
}

fn attempt(
    client: &Client,
    response: &ProduceResponse,
    at: &TopicPartition,
    result: &PartitionProduceResponse,
) -> Attempt {
    let error = || error(at, result.error_code, result.error_message.as_deref());
    match ErrorCode::from_code(result.error_code) {
        ErrorCode::None => Attempt::Acked((result.base_offset >= 0).then_some(result.base_offset)),
        // An earlier attempt appended the batch, and its response was lost.
        ErrorCode::DuplicateSequenceNumber => Attempt::Acked(None),
        ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch => {
            let leader = (result.current_leader.leader_id, result.current_leader.leader_epoch);
            let endpoint = response.node_endpoints.iter().find(|node| node.node_id == leader.0);
            let address = endpoint.and_then(|node| {
                let (host, port) = (node.host.to_string(), u16::try_from(node.port).ok()?);
                Some(BrokerAddress { node_id: node.node_id, host, port, rack: None })
            });
            Attempt::Again {
                error: error(),
                immediately: client.learn_leader(&at.topic, at.partition, leader, address),
            }
        }
        code if code.is_retriable() => Attempt::Again { error: error(), immediately: false },
        ErrorCode::UnknownServerError => Attempt::Failed(error()),
        _ => Attempt::Rejected(error()),
    }
}

pub(super) fn error(at: &TopicPartition, code: i16, message: Option<&str>) -> ClientError {
    ClientError::server(code, message, || format!("records for {at}"))
}
