use std::iter::once_with;

use raftsman_protocol::Records;
use raftsman_protocol::messages::fetch::{
    AbortedTransaction, EpochEndOffset, FetchResponse, FetchTopic, FetchableTopicResponse, LeaderIdAndEpoch,
    NodeEndpoint, PartitionData,
};
use raftsman_replica_manager::Isolation;
use raftsman_types::ErrorCode;

use super::reading::{FetchParameters, PartitionRead, PartitionReads};
use crate::api::Context;
use crate::api::cluster::leader_hints::LeaderHints;
use crate::api::fetch_sessions::{Fetch, SentOffsets, TopicKey};

/// The first versions whose responses carry the current leader (KIP-595) and its endpoint (KIP-951).
const LEADER_HINTS_FROM: i16 = 12;
const ENDPOINTS_FROM: i16 = 16;

/// Builds the response, and returns the fetch session to the cache for the client's next request.
pub(super) fn build_response(
    ctx: &Context,
    mut fetch: Fetch<'_>,
    mut replies: PartitionReads,
    FetchParameters { version, isolation, .. }: FetchParameters<'_>,
) -> FetchResponse {
    let image = ctx.state.metadata.load();
    let mut hints = LeaderHints::new(ctx, &image, version >= LEADER_HINTS_FROM);
    let is_incremental = fetch.is_incremental();
    let is_kept = fetch.is_kept();
    let partitions = &mut fetch.session.partitions;
    if is_kept {
        partitions.rotate(replies.len(), |number| {
            let result = replies.get(&number).map(|response| &response.result);
            matches!(result, Some(Ok(fetched)) if fetched.bytes() > 0)
        });
    }
    let numbers = if is_incremental {
        let mut read = Vec::from_iter(replies.keys().copied());
        read.sort_unstable();
        read
    } else {
        partitions.listed().to_vec()
    };
    let mut responses: Vec<FetchableTopicResponse> = Vec::new();
    // Most fetches have only one topic, so preallocate the first topic's list for all partitions of the response.
    let mut capacity = numbers.len();
    for number in numbers {
        // For a consumer at the log end, most partitions were not read and so are not in `replies`. Their response
        // entries are built in place, because an entry is large.
        if replies.is_empty() || !replies.contains_key(&number) {
            if let Some(wanted) = partitions.get(number)
                && let Some(offsets) = wanted.sent_offsets
            {
                let entries = entries_of(&mut responses, &wanted.topic, &mut capacity);
                entries.extend(once_with(|| unchanged(wanted.partition.partition, offsets, isolation)));
            }
        } else if let Some(reply) = replies.remove(&number) {
            let is_new = partitions.record_sent(number, &reply.result) || reply.nearest.is_some();
            let Some(wanted) = partitions.get(number).filter(|_| is_new || !is_incremental) else { continue };
            let data = partition_data(wanted.partition.partition, reply, &mut hints);
            entries_of(&mut responses, &wanted.topic, &mut capacity).push(data);
        }
    }
    let node_endpoints = hints
        .endpoints()
        .filter(|_| version >= ENDPOINTS_FROM)
        .map(|e| NodeEndpoint { node_id: e.node.0, host: e.host, port: e.port, rack: e.rack })
        .collect();
    FetchResponse { session_id: fetch.close(), responses, node_endpoints, ..Default::default() }
}

/// Builds a response with this error for every requested partition.
pub(super) fn reject_all(topics: Vec<FetchTopic>, error: ErrorCode) -> FetchResponse {
    let responses = topics.into_iter().map(|topic| FetchableTopicResponse {
        partitions: topic.partitions.iter().map(|asked| rejected(asked.partition, error)).collect(),
        topic: topic.topic,
        topic_id: topic.topic_id,
    });
    FetchResponse { responses: responses.collect(), ..Default::default() }
}

fn rejected(partition_index: i32, error: ErrorCode) -> PartitionData {
    PartitionData {
        partition_index,
        error_code: error.code(),
        high_watermark: -1,
        last_stable_offset: -1,
        log_start_offset: -1,
        // The record set is empty rather than null, because some clients treat null as a malformed response.
        records: Some(Records::default()),
        ..Default::default()
    }
}

/// The entry of a partition that has not changed since `offsets` were sent, and was at its end then.
fn unchanged(partition_index: i32, offsets: SentOffsets, isolation: Isolation) -> PartitionData {
    PartitionData {
        partition_index,
        high_watermark: offsets.high_watermark,
        last_stable_offset: offsets.last_stable_offset,
        log_start_offset: offsets.log_start_offset,
        aborted_transactions: (isolation == Isolation::ReadCommitted).then(Vec::new),
        preferred_read_replica: -1,
        records: Some(Records::default()),
        ..Default::default()
    }
}

fn is_of(response: &FetchableTopicResponse, topic: &TopicKey) -> bool {
    match topic {
        TopicKey::Id(id) => response.topic_id == id.0,
        TopicKey::Name(name) => response.topic == *name,
    }
}

/// Returns the list to which the topic's next partition is added, and starts a new list if the last one belongs to
/// another topic. A new list preallocates `capacity` entries and sets `capacity` to 1 for later lists.
fn entries_of<'a>(
    responses: &'a mut Vec<FetchableTopicResponse>,
    topic: &TopicKey,
    capacity: &mut usize,
) -> &'a mut Vec<PartitionData> {
    if !responses.last().is_some_and(|last| is_of(last, topic)) {
        responses.push(of(topic, std::mem::replace(capacity, 1)));
    }
    let last = responses.len() - 1;
    &mut responses[last].partitions
}

fn of(topic: &TopicKey, capacity: usize) -> FetchableTopicResponse {
    let mut response = FetchableTopicResponse { partitions: Vec::with_capacity(capacity), ..Default::default() };
    match topic {
        TopicKey::Id(id) => response.topic_id = id.0,
        TopicKey::Name(name) => response.topic = name.clone(),
    }
    response
}

fn aborted_transaction(aborted: raftsman_log::AbortedTransaction) -> AbortedTransaction {
    AbortedTransaction { producer_id: aborted.producer_id.0, first_offset: aborted.first_offset }
}

fn partition_data(partition_index: i32, response: PartitionRead, hints: &mut LeaderHints<'_>) -> PartitionData {
    match response.result {
        Ok(fetched) => PartitionData {
            partition_index,
            high_watermark: fetched.high_watermark,
            last_stable_offset: fetched.last_stable_offset,
            log_start_offset: fetched.log_start_offset,
            diverging_epoch: fetched.diverging.map_or_else(EpochEndOffset::default, |(epoch, end_offset)| {
                EpochEndOffset { epoch: epoch.0, end_offset }
            }),
            aborted_transactions: fetched.aborted.map(|aborted| aborted.into_iter().map(aborted_transaction).collect()),
            preferred_read_replica: response.nearest.map_or(-1, |nearest| nearest.0),
            records: Some(Records::with_pinned(fetched.pinned, fetched.chunks)),
            ..Default::default()
        },
        Err(error) => {
            let leader = match (error, response.at) {
                (ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch, Some(at)) => hints.leader_of(at),
                _ => None,
            };
            PartitionData {
                current_leader: leader.map_or_else(LeaderIdAndEpoch::default, |(leader, epoch)| LeaderIdAndEpoch {
                    leader_id: leader.0,
                    leader_epoch: epoch.0,
                }),
                ..rejected(partition_index, error)
            }
        }
    }
}
