//! Produce (key 0): appends every partition's batch, then waits for what `acks` asks.

use std::time::Duration;

use bytes::Bytes;
use raftsman_protocol::Str;
use raftsman_protocol::messages::produce::{
    BatchIndexAndErrorMessage, LeaderIdAndEpoch, NodeEndpoint, PartitionProduceData, PartitionProduceResponse,
    ProduceRequest, ProduceResponse, TopicProduceData, TopicProduceResponse,
};
use raftsman_records::{BatchHeader, Compression, RecordError};
use raftsman_types::{ErrorCode, TopicId, TopicIdPartition, Uuid};
use tokio::time::Instant;

use crate::api::cluster::leader_hints::LeaderHints;
use crate::api::metadata_lag::await_metadata;
use crate::api::{Answered, Close, Context};
use raftsman_replica::{Acks, AppendError, AppendOrigin, Appended, HeldWakes, RefusedBatches};

use super::produce_refusal::{AppendRefusal, target};
use super::produce_transactions::Transactions;
use crate::api::produce_queue::AppendTurn;

/// Below this version records may be of the formats before v2.
const V2_ONLY_FROM: i16 = 3;
/// From this version on clients know KAFKA_STORAGE_ERROR (KIP-112).
const STORAGE_ERROR_FROM: i16 = 4;
/// From this version on zstd may be used (KIP-110).
const ZSTD_FROM: i16 = 7;
/// From this version on an answer can say who leads instead (KIP-951).
const LEADER_HINTS_FROM: i16 = 10;
/// How long a request appends before the other connections of its thread are served. Its size is no
/// measure: a few kilobytes may unpack to 64 MiB, for each partition.
const APPEND_BUDGET: Duration = Duration::from_millis(1);

/// The parameters that apply to all partitions of a request.
#[derive(Clone, Copy)]
struct ProduceParameters {
    acks: Option<Acks>,
    version: i16,
}

/// A topic of the request, named as the client does.
struct Topic {
    name: Str,
    topic_id: Uuid,
    /// The topic's id, or the error for all its partitions.
    target: Result<TopicId, ErrorCode>,
    appends: Vec<Append>,
}

/// The outcome for one partition of the request.
struct Append {
    at: TopicIdPartition,
    /// The header as it came; `None` for messages of the formats before v2.
    batch: Option<BatchHeader>,
    outcome: Result<Appended, AppendRefusal>,
}

impl Topic {
    /// The key under which a connection remembers a partition's refused batches.
    fn partition(&self, index: i32) -> (&str, Uuid, i32) {
        (&self.name, self.topic_id, index)
    }
}

/// Answers a produce request; with acks=0 there is no response.
///
/// # Errors
/// Ends the connection when an acks=0 request fails: there is no other way to tell such a client (as in Kafka).
pub async fn handle(ctx: &Context, request: ProduceRequest, version: i16) -> Result<Answered<ProduceResponse>, Close> {
    let acks = match request.acks {
        0 => Some(Acks::None),
        1 => Some(Acks::Leader),
        -1 => Some(Acks::All),
        _ => None,
    };
    let deadline = Instant::now() + Duration::from_millis(request.timeout_ms.max(0) as u64);
    let terms = ProduceParameters { acks, version };
    let transactions = Transactions::of(ctx, &request, version);
    let mut topics = match ctx.produced.queue.is_empty() && !transactions.are_unsure() {
        true => append_all(ctx, request.topic_data, terms, &transactions, None).await,
        false => Box::pin(append_in_turn(ctx, request, terms)).await,
    };
    // Records that only a stopping broker has are lost when its leaderships move.
    let is_leader_stopping = acks == Some(Acks::Leader) && ctx.state.standing.is_stopping();
    if acks == Some(Acks::All) || is_leader_stopping {
        for topic in &mut topics {
            await_commits(ctx, topic, is_leader_stopping, deadline).await;
        }
    }
    if acks == Some(Acks::None) {
        let failed = topics.iter().flat_map(|topic| &topic.appends).find_map(|a| a.outcome.as_ref().err());
        return match failed {
            Some(refusal) => Err(Close::because(format!("an acks=0 produce request failed with {}", refusal.code))),
            None => Ok(Answered::NOTHING),
        };
    }
    let refusals = topics.iter().flat_map(|topic| &topic.appends).filter_map(|append| append.outcome.as_ref().err());
    await_metadata(ctx, refusals.map(|refusal| refusal.code)).await;
    // The metadata may have moved on while the records were replicated.
    let image = ctx.state.metadata.load();
    let mut hints = LeaderHints::new(ctx, &image, version >= LEADER_HINTS_FROM);
    let responses = topics
        .into_iter()
        .map(|topic| TopicProduceResponse {
            name: topic.name,
            topic_id: topic.topic_id,
            partition_responses: topic.appends.into_iter().map(|append| respond(append, &mut hints, version)).collect(),
        })
        .collect();
    let response = ProduceResponse { responses, node_endpoints: node_endpoints(&hints), ..Default::default() };
    Ok(response.into())
}

/// Appends after the connection's earlier requests, and after checking whether the batches belong
/// to a transaction.
async fn append_in_turn(ctx: &Context, request: ProduceRequest, terms: ProduceParameters) -> Vec<Topic> {
    let turn = ctx.produced.queue.turn().await;
    // The requests before may have begun the transaction.
    let mut transactions = Transactions::of(ctx, &request, terms.version);
    transactions.ask(ctx, terms.version).await;
    append_all(ctx, request.topic_data, terms, &transactions, Some(turn)).await
}

/// Appends the records of every partition, in the order of the request. Without a `turn` the queue
/// must be empty.
async fn append_all<'a>(
    ctx: &'a Context,
    topics: Vec<TopicProduceData>,
    terms: ProduceParameters,
    transactions: &Transactions,
    mut turn: Option<AppendTurn<'a>>,
) -> Vec<Topic> {
    let image = ctx.state.metadata.load();
    let (mut yield_at, mut held) = (None, HeldWakes::begin());
    let mut appended = Vec::with_capacity(topics.len());
    for data in topics {
        let target = target(ctx, &image, &data.name, TopicId(data.topic_id), terms.version);
        // Detaching the names releases the frame, so that records that are its only owner are
        // written in place.
        let name = data.name.detached();
        drop(data.name);
        let appends = Vec::with_capacity(data.partition_data.len());
        let mut topic = Topic { name, topic_id: data.topic_id, target, appends };
        for partition in data.partition_data {
            let now = Instant::now();
            if now >= *yield_at.get_or_insert(now + APPEND_BUDGET) {
                drop(held);
                // The connection's later requests must not overtake this one meanwhile.
                if turn.is_none() {
                    turn = Some(ctx.produced.queue.turn().await);
                }
                tokio::task::yield_now().await;
                (yield_at, held) = (Some(Instant::now() + APPEND_BUDGET), HeldWakes::begin());
            }
            let mut refused = ctx.produced.refused_batches.lock();
            let append = append_in_order(ctx, &mut refused, &topic, partition, terms, transactions);
            topic.appends.push(append);
        }
        appended.push(topic);
    }
    appended
}

/// Appends a partition's records. Batches in flight behind a refused one get the same error.
fn append_in_order(
    ctx: &Context,
    refused: &mut RefusedBatches,
    topic: &Topic,
    data: PartitionProduceData,
    terms: ProduceParameters,
    transactions: &Transactions,
) -> Append {
    let at = TopicIdPartition { topic_id: topic.target.unwrap_or(TopicId(topic.topic_id)), partition: data.index };
    let partition = topic.partition(data.index);
    let records = data.records.map(|records| records.into_contiguous()).unwrap_or_default();
    let batch = BatchHeader::parse(&records).ok();
    let before = batch.as_ref().and_then(|batch| refused.refusal_before(&partition, batch));
    let origin = match before {
        Some(_) => AppendOrigin::ClientAfterRefusal,
        None if terms.version < V2_ONLY_FROM => AppendOrigin::LegacyClient,
        None => AppendOrigin::Client,
    };
    let outcome = match (transactions.refusal(), terms.acks, topic.target) {
        (Some(refusal), ..) => Err(refusal),
        (_, None, _) => Err(ErrorCode::InvalidRequiredAcks.into()),
        (.., Err(code)) => Err(code.into()),
        (_, Some(acks), Ok(_)) => append(ctx, at, records, batch.as_ref(), (acks, origin), terms, transactions),
    };
    let outcome = match (outcome, before) {
        (Err(refusal), Some(code)) if refusal.code == ErrorCode::OutOfOrderSequenceNumber => {
            Err(AppendRefusal::because(code, "an earlier batch of the producer was refused: retry that one first"))
        }
        (outcome, _) => outcome,
    };
    if let Some(batch) = &batch {
        refused.answered(&partition, batch, outcome.as_ref().err().map(|refusal| refusal.code));
    }
    Append { at, batch, outcome }
}

fn append(
    ctx: &Context,
    at: TopicIdPartition,
    records: Bytes,
    batch: Option<&BatchHeader>,
    (acks, origin): (Acks, AppendOrigin),
    terms: ProduceParameters,
    transactions: &Transactions,
) -> Result<Appended, AppendRefusal> {
    let uses_zstd = batch.is_some_and(|batch| batch.compression() == Ok(Compression::Zstd));
    if terms.version < ZSTD_FROM && uses_zstd {
        return Err(ErrorCode::UnsupportedCompressionType.into());
    }
    if ctx.state.metadata.load().partition(at).is_none() {
        return Err(ErrorCode::UnknownTopicOrPartition.into());
    }
    let origin = match batch.is_some_and(BatchHeader::is_transactional) {
        true => AppendOrigin::Transaction(transactions.batch(at, origin == AppendOrigin::ClientAfterRefusal)?),
        false => origin,
    };
    Ok(ctx.state.replicas.append(at, records, acks, origin)?)
}

async fn await_commits(ctx: &Context, topic: &mut Topic, is_leader_stopping: bool, deadline: Instant) {
    for i in 0..topic.appends.len() {
        let append = &topic.appends[i];
        let (at, batch) = (append.at, append.batch);
        let Ok(appended) = append.outcome else { continue };
        let committed = ctx.state.replicas.committed(at, appended.leader_epoch, appended.last_offset, deadline);
        if let Err(error) = committed.await {
            // acks=1 does not ask for `min.insync.replicas`, and the record is written.
            if is_leader_stopping && error == AppendError::NotEnoughReplicasAfterAppend {
                continue;
            }
            let refusal = AppendRefusal::from(error);
            if let Some(batch) = batch {
                let mut refused = ctx.produced.refused_batches.lock();
                refused.answered(&topic.partition(at.partition), &batch, Some(refusal.code));
            }
            topic.appends[i].outcome = Err(refusal);
        }
    }
}

fn respond(append: Append, hints: &mut LeaderHints<'_>, version: i16) -> PartitionProduceResponse {
    let index = append.at.partition;
    match append.outcome {
        Ok(appended) => PartitionProduceResponse {
            index,
            base_offset: appended.base_offset,
            log_append_time_ms: appended.log_append_time_ms,
            log_start_offset: appended.log_start_offset,
            ..Default::default()
        },
        Err(refusal) => {
            let leader = match refusal.code {
                ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch => hints.leader_of(append.at),
                _ => None,
            };
            let code = match refusal.code {
                // The closest error that an older client knows: it looks for the leader again, and
                // retries.
                ErrorCode::KafkaStorageError if version < STORAGE_ERROR_FROM => ErrorCode::NotLeaderOrFollower,
                code => code,
            };
            PartitionProduceResponse {
                index,
                error_code: code.code(),
                record_errors: refusal.records.iter().map(record_error).collect(),
                error_message: refusal.message.map(Str::from),
                base_offset: -1,
                log_start_offset: -1,
                current_leader: leader.map_or_else(LeaderIdAndEpoch::default, |(leader, epoch)| LeaderIdAndEpoch {
                    leader_id: leader.0,
                    leader_epoch: epoch.0,
                }),
                ..Default::default()
            }
        }
    }
}

fn record_error(error: &RecordError) -> BatchIndexAndErrorMessage {
    let message = Some(Str::from(error.fault.to_string()));
    BatchIndexAndErrorMessage { batch_index: error.index, batch_index_error_message: message }
}

fn node_endpoints(hints: &LeaderHints<'_>) -> Vec<NodeEndpoint> {
    hints.endpoints().map(|e| NodeEndpoint { node_id: e.node.0, host: e.host, port: e.port, rack: e.rack }).collect()
}
