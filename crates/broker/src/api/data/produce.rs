//! Produce (key 0): appends every partition's batch, then waits for the replication that `acks` requires.

use std::hash::Hash;
use std::sync::atomic::Ordering;
use std::time::Duration;

use raftsman_env::task::yield_now;
use raftsman_env::time::Instant;
use raftsman_protocol::Str;
use raftsman_protocol::messages::produce::{
    BatchIndexAndErrorMessage, LeaderIdAndEpoch, NodeEndpoint, PartitionProduceResponse, ProduceRequest,
    ProduceResponse, TopicProduceData, TopicProduceResponse,
};
use raftsman_records::{BatchHeader, Compression};
use raftsman_types::{ErrorCode, TopicId, TopicIdPartition, Uuid};

use crate::api::cluster::leader_hints::LeaderHints;
use crate::api::faults::{RequestFaults, Target};
use crate::api::metadata_lag::await_metadata;
use crate::api::{CloseReason, Context, HandlerResponse};
use crate::clients::{Direction, Work};
use crate::faults::RequestKind;
use raftsman_replica_manager::{
    Acks, AppendError, AppendOrigin, Appended, Appender, HeldWakes, TransactionalBatch, ValidBatch,
};

use super::produce_rejection::{AppendRejection, target};
use super::produce_schemas::{Validated, Validation, validate_inline};
use super::produce_transactions::Transactions;
use crate::api::produce_queue::AppendTurn;

/// The first Produce version that accepts only record format v2.
const V2_ONLY_FROM: i16 = 3;
/// The minimum timeout for the flush that an acks=1 write waits for. As in Kafka, the request's timeout limits only
/// replication.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(30);
/// From this version on clients know KAFKA_STORAGE_ERROR (KIP-112).
const STORAGE_ERROR_FROM: i16 = 4;
/// From this version on zstd may be used (KIP-110).
const ZSTD_FROM: i16 = 7;
/// From this version on a response can name the current leader (KIP-951).
const LEADER_HINTS_FROM: i16 = 10;
/// How long a request may spend on appends before it yields to the other connections of its network thread. The limit
/// is a time rather than a size, because a few kilobytes may decompress to 64 MiB for each partition.
const APPEND_BUDGET: Duration = Duration::from_millis(1);

/// The parameters that apply to all partitions of a request.
#[derive(Clone, Copy)]
struct ProduceParameters {
    acks: Result<Acks, ErrorCode>,
    version: i16,
    arrived: Instant,
}

/// One topic of a produce request, with the append result for each of its partitions.
struct Topic {
    name: Str,
    topic_id: Uuid,
    /// The topic's id, or the error for all its partitions.
    target: Result<TopicId, ErrorCode>,
    appends: Vec<Append>,
}

/// The parameters for appending a batch that has passed the header checks. Its records still have to be validated.
struct Admitted {
    appender: Appender,
    acks: Acks,
    transaction: Option<TransactionalBatch>,
}

/// The outcome for one partition of the request.
struct Append {
    at: TopicIdPartition,
    /// The batch header as the client sent it, or `None` for the message formats v0 and v1.
    batch: Option<BatchHeader>,
    bytes: usize,
    outcome: Result<Appended, AppendRejection>,
}

impl Topic {
    /// Returns the partition's key in `rejected_batches`, where the connection remembers the batches that were
    /// rejected.
    fn partition(&self, index: i32) -> (&str, Uuid, i32) {
        (&self.name, self.topic_id, index)
    }
}

/// Handles a produce request; with acks=0 there is no response.
///
/// # Errors
/// Ends the connection when an acks=0 request fails: there is no other way to tell such a client (as in Kafka).
pub async fn handle(
    ctx: &Context,
    request: ProduceRequest,
    version: i16,
) -> Result<HandlerResponse<ProduceResponse>, CloseReason> {
    let acks = match request.acks {
        0 => Ok(Acks::None),
        1 => Ok(Acks::Leader),
        -1 => Ok(Acks::All),
        _ => Err(ErrorCode::InvalidRequiredAcks),
    };
    let params = ProduceParameters { acks, version, arrived: Instant::now() };
    let deadline = params.arrived + Duration::from_millis(request.timeout_ms.max(0) as u64);
    let acks_code = request.acks;
    let transactions = Transactions::of(ctx, &request, version);
    let mut topics = match ctx.connection.produced.queue.is_empty() && !transactions.need_coordinator() {
        true => append_all(ctx, request.topic_data, params, &transactions, None).await,
        false => Box::pin(append_in_turn(ctx, request, params)).await,
    };
    let first_batch = topics.iter().flat_map(|topic| &topic.appends).find_map(|append| append.batch.as_ref());
    ctx.connection
        .produced
        .is_idempotent
        .store(first_batch.is_some_and(BatchHeader::has_producer_id), Ordering::Relaxed);
    note_new_producer(ctx, &topics);
    // During shutdown, acks=1 also waits for the commit: unreplicated records would be lost when leadership moves.
    let is_leader_stopping = acks == Ok(Acks::Leader) && ctx.state.broker_status.is_stopping();
    if let Ok(acks @ (Acks::Leader | Acks::All)) = acks {
        for topic in &mut topics {
            await_storage(ctx, topic, acks, is_leader_stopping, deadline).await;
        }
    }
    note_activity(ctx, &topics, acks_code, params.arrived);
    if let Some(faults) = RequestFaults::of(ctx, RequestKind::Produce) {
        let appended = topics.iter().flat_map(|topic| &topic.appends).filter(|append| append.outcome.is_ok());
        let targets = Vec::from_iter(appended.map(|append| Target::Partition(append.at)));
        Box::pin(faults.hold_response(&targets)).await?;
    }
    if acks == Ok(Acks::None) {
        let failed = topics.iter().flat_map(|topic| &topic.appends).find_map(|a| a.outcome.as_ref().err());
        return match failed {
            Some(rejection) => {
                Err(CloseReason::because(format!("an acks=0 produce request failed with {}", rejection.code)))
            }
            None => Ok(HandlerResponse::NOTHING),
        };
    }
    let rejections = topics.iter().flat_map(|topic| &topic.appends).filter_map(|append| append.outcome.as_ref().err());
    await_metadata(ctx, rejections.map(|rejection| rejection.code)).await;
    // Reload the image, because leaders may have changed while the records were replicated.
    let image = ctx.state.metadata.load();
    let mut hints = LeaderHints::new(ctx, &image, version >= LEADER_HINTS_FROM);
    let responses = topics
        .into_iter()
        .map(|topic| TopicProduceResponse {
            name: topic.name,
            topic_id: topic.topic_id,
            partition_responses: topic
                .appends
                .into_iter()
                .map(|append| partition_response(append, &mut hints, version))
                .collect(),
        })
        .collect();
    let response = ProduceResponse { responses, node_endpoints: node_endpoints(&hints), ..Default::default() };
    Ok(response.into())
}

/// Counts the accepted bytes, and notes the first rejection in each topic.
fn note_activity(ctx: &Context, topics: &[Topic], acks: i16, arrived: Instant) {
    let now = ctx.state.clients.time_of(arrived);
    let mut activity = ctx.connection.activity.0.lock();
    activity.on_acks(acks);
    for topic in topics {
        let accepted = topic.appends.iter().filter(|append| append.outcome.is_ok()).map(|append| append.bytes);
        if let Ok(id) = topic.target {
            activity.on_records(id, Direction::Write, accepted.sum(), now);
        }
    }
    drop(activity);
    for topic in topics {
        if let Some(rejection) = topic.appends.iter().find_map(|append| append.outcome.as_ref().err()) {
            let image = ctx.state.metadata.load();
            let name = image.topic(TopicId(topic.topic_id)).map_or(&*topic.name, |found| &found.name);
            ctx.note_rejected_write(name, rejection.code, rejection.summary());
        }
    }
    if topics.iter().flat_map(|topic| &topic.appends).any(|append| append.outcome.is_ok()) {
        ctx.note_successful_work(Work::Writes, now);
    }
}

/// Attributes the producer state that a request has added to its sender.
fn note_new_producer(ctx: &Context, topics: &[Topic]) {
    let is_first =
        |batch: &&BatchHeader| batch.base_sequence == 0 && batch.producer_epoch.0 == 0 && batch.has_producer_id();
    let appended = topics.iter().flat_map(|topic| &topic.appends).filter(|append| append.outcome.is_ok());
    let partitions = appended.filter_map(|append| append.batch.as_ref()).filter(is_first).count();
    if partitions > 0 {
        ctx.state.services.budgets.note_new_producer(&ctx.caller, partitions);
    }
}

/// Waits until the connection's earlier requests have appended their batches. Then verifies any transactional batches
/// with the transaction coordinator, and appends this request's batches.
async fn append_in_turn(ctx: &Context, request: ProduceRequest, params: ProduceParameters) -> Vec<Topic> {
    let turn = ctx.connection.produced.queue.turn().await;
    // Look up the transaction state again, although `handle` already did. An earlier request on this connection may
    // have begun the transaction while this request waited for its turn.
    let mut transactions = Transactions::of(ctx, &request, params.version);
    transactions.ask(ctx, params.version).await;
    append_all(ctx, request.topic_data, params, &transactions, Some(turn)).await
}

/// Appends the records of every partition, in the order of the request. `turn` may be `None` only if the connection's
/// produce queue is empty.
async fn append_all<'a>(
    ctx: &'a Context,
    topics: Vec<TopicProduceData>,
    params: ProduceParameters,
    transactions: &Transactions,
    mut turn: Option<AppendTurn<'a>>,
) -> Vec<Topic> {
    let image = ctx.state.metadata.load();
    let mut validation = Validation::of_request(params.arrived);
    let mut faults = RequestFaults::of(ctx, RequestKind::Produce);
    let mut yield_at = None;
    let mut held = HeldWakes::begin();
    let mut appended = Vec::with_capacity(topics.len());
    for data in topics {
        let target = target(ctx, &image, &data.name, TopicId(data.topic_id), params.version);
        // The topic name shares the request's buffer. Replace it with a copy, because the records can be modified in
        // place only if nothing else references that buffer.
        let name = data.name.detached();
        drop(data.name);
        let appends = Vec::with_capacity(data.partition_data.len());
        let mut topic = Topic { name, topic_id: data.topic_id, target, appends };
        for partition in data.partition_data {
            let now = Instant::now();
            if now >= *yield_at.get_or_insert(now + APPEND_BUDGET) {
                drop(held);
                keep_turn(ctx, &mut turn).await;
                yield_now().await;
                yield_at = Some(Instant::now() + APPEND_BUDGET);
                held = HeldWakes::begin();
            }
            let at =
                TopicIdPartition { topic_id: target.unwrap_or(TopicId(topic.topic_id)), partition: partition.index };
            let records = partition.records.map(|records| records.into_contiguous()).unwrap_or_default();
            let (batch, bytes) = (BatchHeader::parse(&records).ok(), records.len());
            let ready = match admit(ctx, &topic, at, batch.as_ref(), params, transactions, faults.as_mut()) {
                Ok(admitted) => {
                    let appender = &admitted.appender;
                    let accepts_legacy = params.version < V2_ONLY_FROM;
                    let valid = match validate_inline(ctx, appender, at.topic_id, records, accepts_legacy) {
                        Validated::Done(valid) => valid,
                        Validated::NeedsFullCheck(unchecked) => {
                            drop(held);
                            keep_turn(ctx, &mut turn).await;
                            let valid = Box::pin(validation.check_fully(ctx, unchecked, admitted.acks)).await;
                            yield_at = None;
                            held = HeldWakes::begin();
                            valid
                        }
                    };
                    valid.map(|valid| (admitted, valid))
                }
                Err(rejection) => Err(rejection),
            };
            let outcome = append_in_order(ctx, &topic.partition(at.partition), batch.as_ref(), ready);
            topic.appends.push(Append { at, batch, bytes, outcome });
        }
        appended.push(topic);
    }
    appended
}

/// A connection's produce requests append one at a time. Acquires that turn, unless this request already holds it, so
/// that later requests cannot overtake this request while it waits.
async fn keep_turn<'a>(ctx: &'a Context, turn: &mut Option<AppendTurn<'a>>) {
    if turn.is_none() {
        *turn = Some(ctx.connection.produced.queue.turn().await);
    }
}

/// Runs the checks that need only the batch header.
fn admit(
    ctx: &Context,
    topic: &Topic,
    at: TopicIdPartition,
    batch: Option<&BatchHeader>,
    params: ProduceParameters,
    transactions: &Transactions,
    faults: Option<&mut RequestFaults<'_>>,
) -> Result<Admitted, AppendRejection> {
    if let Some(rejection) = transactions.rejection() {
        return Err(rejection);
    }
    let acks = params.acks?;
    topic.target?;
    let uses_zstd = batch.is_some_and(|batch| batch.compression() == Ok(Compression::Zstd));
    if params.version < ZSTD_FROM && uses_zstd {
        return Err(ErrorCode::UnsupportedCompressionType.into());
    }
    if ctx.state.metadata.load().partition(at).is_none() {
        return Err(ErrorCode::UnknownTopicOrPartition.into());
    }
    let transaction = batch.is_some_and(BatchHeader::is_transactional).then(|| transactions.batch(at)).transpose()?;
    let appender = ctx.state.replicas.appender(at)?;
    if let Some(error) = faults.and_then(|faults| faults.rejection(Target::Partition(at))) {
        return Err(error.into());
    }
    Ok(Admitted { appender, acks, transaction })
}

/// Appends a partition's batch. If the batch is out of sequence because an earlier batch on this connection was
/// rejected, returns the earlier batch's error instead of OUT_OF_ORDER_SEQUENCE_NUMBER.
fn append_in_order(
    ctx: &Context,
    partition: &impl Hash,
    batch: Option<&BatchHeader>,
    ready: Result<(Admitted, ValidBatch), AppendRejection>,
) -> Result<Appended, AppendRejection> {
    let mut rejected = ctx.connection.produced.rejected_batches.lock();
    let before = batch.and_then(|batch| rejected.rejection_before(partition, batch));
    let outcome = ready.and_then(|(Admitted { appender, acks, transaction }, valid)| {
        let origin = match (transaction, before.is_some()) {
            (Some(batch), follows_rejection) => {
                AppendOrigin::Transaction(TransactionalBatch { follows_rejection, ..batch })
            }
            (None, true) => AppendOrigin::ClientAfterRejection,
            (None, false) => AppendOrigin::Client,
        };
        Ok(appender.append(valid, acks, origin)?)
    });
    let outcome = match (outcome, before) {
        (Err(rejection), Some(code)) if rejection.code == ErrorCode::OutOfOrderSequenceNumber => {
            Err(AppendRejection::because(code, "an earlier batch of the producer was rejected: retry that one first"))
        }
        (outcome, _) => outcome,
    };
    if let Some(batch) = batch {
        rejected.record_result(partition, batch, outcome.as_ref().err().map(|rejection| rejection.code));
    }
    outcome
}

/// Waits for the flush or the commit that each partition's response depends on.
async fn await_storage(ctx: &Context, topic: &mut Topic, acks: Acks, is_leader_stopping: bool, deadline: Instant) {
    for i in 0..topic.appends.len() {
        let append = &topic.appends[i];
        let at = append.at;
        let batch = append.batch;
        let Ok(appended) = append.outcome else { continue };
        let mut stored = Ok(());
        if acks == Acks::Leader && appended.awaits_flush {
            stored = ctx.state.replicas.await_flush(at, appended, deadline.max(Instant::now() + FLUSH_TIMEOUT)).await;
        }
        if stored.is_ok() && (acks == Acks::All || is_leader_stopping) {
            stored = ctx.state.replicas.await_commit(at, appended.leader_epoch, appended.last_offset, deadline).await;
        }
        if let Err(error) = stored {
            // An acks=1 write waits for its commit only because the broker is stopping. Do not fail it for having too
            // few in-sync replicas, because `min.insync.replicas` does not apply to acks=1.
            if is_leader_stopping && error == AppendError::NotEnoughReplicasAfterAppend {
                continue;
            }
            let rejection = AppendRejection::from(error);
            if let Some(batch) = batch {
                let mut rejected = ctx.connection.produced.rejected_batches.lock();
                rejected.record_result(&topic.partition(at.partition), &batch, Some(rejection.code));
            }
            topic.appends[i].outcome = Err(rejection);
        }
    }
}

fn partition_response(append: Append, hints: &mut LeaderHints<'_>, version: i16) -> PartitionProduceResponse {
    let index = append.at.partition;
    match append.outcome {
        Ok(appended) => PartitionProduceResponse {
            index,
            base_offset: appended.base_offset,
            log_append_time_ms: appended.log_append_time_ms,
            log_start_offset: appended.log_start_offset,
            ..Default::default()
        },
        Err(rejection) => {
            let leader = match rejection.code {
                ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch => hints.leader_of(append.at),
                _ => None,
            };
            let code = match rejection.code {
                // Older clients do not know KAFKA_STORAGE_ERROR. NOT_LEADER_OR_FOLLOWER makes them refresh metadata and
                // retry.
                ErrorCode::KafkaStorageError if version < STORAGE_ERROR_FROM => ErrorCode::NotLeaderOrFollower,
                code => code,
            };
            PartitionProduceResponse {
                index,
                error_code: code.code(),
                record_errors: rejection.records.into_iter().map(record_error).collect(),
                error_message: rejection.message.map(Str::from),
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

fn record_error((batch_index, message): (i32, String)) -> BatchIndexAndErrorMessage {
    BatchIndexAndErrorMessage { batch_index, batch_index_error_message: Some(Str::from(message)) }
}

fn node_endpoints(hints: &LeaderHints<'_>) -> Vec<NodeEndpoint> {
    hints.endpoints().map(|e| NodeEndpoint { node_id: e.node.0, host: e.host, port: e.port, rack: e.rack }).collect()
}
