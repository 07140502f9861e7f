//! AddPartitionsToTxn (key 24): adds partitions to a producer's transaction.
//!
//! Clients send versions 0 to 3. Partition leaders send version 4 and later, which can batch several transactions. A
//! leader either verifies that a partition is in a transaction, or adds it on the producer's first write (KIP-890).

use futures::future::join_all;
use raftsman_coordinator::runtime::TransactionalProducer;
use raftsman_coordinator::transactions::{AddPartitions, Partition, Reply, Request, TopicIds};
use raftsman_protocol::ApiKey;
use raftsman_protocol::messages::add_partitions_to_txn::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, AddPartitionsToTxnResult,
    AddPartitionsToTxnTopic, AddPartitionsToTxnTopicResult, AddPartitionsToTxnTransaction,
};
use raftsman_types::{ErrorCode, ProducerEpoch, ProducerId, TopicId, is_internal_topic};

use super::errors::{close_reason, known_error};
use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context};
use crate::coordinator::has_partition;

/// The first version in which a request can carry several transactions. Only brokers may send such versions.
const OF_BROKERS_FROM: i16 = 4;
/// The first version whose clients understand PRODUCER_FENCED.
const FENCED_FROM: i16 = 2;
/// The first version whose senders (brokers) understand TRANSACTION_ABORTABLE.
const ABORTABLE_FROM: i16 = 5;

/// Adds the partitions to the transaction and then responds. If any partition is rejected, none is added.
pub async fn handle(
    ctx: &Context,
    request: AddPartitionsToTxnRequest,
    version: i16,
) -> Result<AddPartitionsToTxnResponse, CloseReason> {
    if version < OF_BROKERS_FROM {
        let transaction = AddPartitionsToTxnTransaction {
            transactional_id: request.transactional_id,
            producer_id: request.producer_id,
            producer_epoch: request.producer_epoch,
            verify_only: false,
            topics: request.topics,
        };
        let results_by_topic = add(ctx, transaction, version).await?.topic_results;
        return Ok(AddPartitionsToTxnResponse { results_by_topic, ..Default::default() });
    }
    if !ctx.is_authorized(Operation::ClusterAction, Resource::Cluster) {
        let error_code = ErrorCode::ClusterAuthorizationFailed.code();
        return Ok(AddPartitionsToTxnResponse { error_code, ..Default::default() });
    }
    let added = request.transactions.into_iter().map(|transaction| add(ctx, transaction, version));
    let results_by_transaction = join_all(added).await.into_iter().collect::<Result<_, CloseReason>>()?;
    Ok(AddPartitionsToTxnResponse { results_by_transaction, ..Default::default() })
}

async fn add(
    ctx: &Context,
    transaction: AddPartitionsToTxnTransaction,
    version: i16,
) -> Result<AddPartitionsToTxnResult, CloseReason> {
    let transactional_id = transaction.transactional_id.clone();
    let partitions: Vec<Partition> = transaction.topics.iter().flat_map(partitions_of).collect();
    let outcomes = match rejections(ctx, &transaction, &partitions, version) {
        Some(rejected) => rejected,
        None => {
            let asked = Request::AddPartitions(AddPartitions {
                transactional_id: transaction.transactional_id,
                producer: TransactionalProducer {
                    id: ProducerId(transaction.producer_id),
                    epoch: ProducerEpoch(transaction.producer_epoch),
                },
                partitions: partitions.into_iter().collect(),
                topic_ids: topic_ids(ctx, &transaction.topics),
                verify_only: transaction.verify_only,
                bumps_epoch: version >= OF_BROKERS_FROM,
            });
            match ctx.ask_transactions(&asked, version).await {
                Reply::AddPartitions(outcomes) => outcomes,
                other => return Err(close_reason(ApiKey::AddPartitionsToTxn, &other)),
            }
        }
    };
    Ok(AddPartitionsToTxnResult { transactional_id, topic_results: by_topic(outcomes, version) })
}

/// Returns the id of each requested topic. Partition leaders send the ids. For other senders, the ids are looked up in
/// this broker's metadata.
fn topic_ids(ctx: &Context, topics: &[AddPartitionsToTxnTopic]) -> TopicIds {
    let image = ctx.state.metadata.load();
    let id_of = |topic: &AddPartitionsToTxnTopic| match image.topic_by_name(&topic.name) {
        Some(known) if TopicId(topic.topic_id) == TopicId::ZERO => known.id,
        _ => TopicId(topic.topic_id),
    };
    TopicIds(topics.iter().map(|topic| (topic.name.clone(), id_of(topic))).collect())
}

fn partitions_of(topic: &AddPartitionsToTxnTopic) -> impl Iterator<Item = Partition> {
    topic.partitions.iter().map(|partition| (topic.name.clone(), *partition))
}

/// Checks the partitions. If any partition is unauthorized or unknown, returns an error code for every partition.
/// Otherwise returns `None`, and the request goes to the coordinator.
fn rejections(
    ctx: &Context,
    transaction: &AddPartitionsToTxnTransaction,
    partitions: &[Partition],
    version: i16,
) -> Option<Vec<(Partition, ErrorCode)>> {
    let is_client = version < OF_BROKERS_FROM;
    let id = Resource::TransactionalId(&transaction.transactional_id);
    if is_client && !ctx.is_authorized(Operation::Write, id) {
        let rejected = ErrorCode::TransactionalIdAuthorizationFailed;
        return Some(partitions.iter().map(|partition| (partition.clone(), rejected)).collect());
    }
    let image = ctx.state.metadata.load();
    // As in Kafka, clients may not add internal topics. Group offsets are added with AddOffsetsToTxn.
    let may_write =
        |topic: &str| !is_internal_topic(topic) && ctx.is_authorized(Operation::Write, Resource::Topic(topic));
    let check = |partition: &Partition| {
        if is_client && !may_write(&partition.0) {
            ErrorCode::TopicAuthorizationFailed
        } else if has_partition(&image, partition) {
            ErrorCode::None
        } else {
            ErrorCode::UnknownTopicOrPartition
        }
    };
    let mut checked: Vec<_> = partitions.iter().map(|partition| (partition.clone(), check(partition))).collect();
    let is_rejected = checked.iter().any(|(_, error)| *error != ErrorCode::None);
    is_rejected.then(|| {
        let others = checked.iter_mut().filter(|(_, error)| *error == ErrorCode::None);
        others.for_each(|(_, error)| *error = ErrorCode::OperationNotAttempted);
        checked
    })
}

fn by_topic(outcomes: Vec<(Partition, ErrorCode)>, version: i16) -> Vec<AddPartitionsToTxnTopicResult> {
    let mut topics: Vec<AddPartitionsToTxnTopicResult> = Vec::new();
    for ((name, partition_index), error) in outcomes {
        let partition_error_code = known_error(error.code(), version, FENCED_FROM, ABORTABLE_FROM);
        let result = AddPartitionsToTxnPartitionResult { partition_index, partition_error_code };
        match topics.iter_mut().find(|topic| topic.name == name) {
            Some(topic) => topic.results_by_partition.push(result),
            None => topics.push(AddPartitionsToTxnTopicResult { name, results_by_partition: vec![result] }),
        }
    }
    topics
}
