//! ShareFetch (key 78): a member of a share group gets records, and says what has become of earlier ones (KIP-932).

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::time::Duration;

use futures::future::join_all;
use raftsman_coordinator::share_partition::{Acquired, Wish};
use raftsman_protocol::messages::share_fetch::{
    AcquiredRecords, LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareFetchRequest, ShareFetchResponse,
    ShareFetchableTopicResponse,
};
use raftsman_protocol::{Records, Str};
use raftsman_replica::DataWaiter;
use raftsman_types::{ErrorCode, TopicId, TopicIdPartition};
use tokio::time::Instant;

use super::acknowledging::{Said, batch, check_renewals, note};
use super::{check_member, resolve};
use crate::api::cluster::leader_hints::LeaderHints;
use crate::api::groups::internal_topics;
use crate::api::{Close, Context};
use crate::share::{Change, FINAL, FIRST, Portion, Terms};

/// The mode in which a member gets at most as many records as it asks for (KIP-1206).
const RECORD_LIMIT: i8 = 1;
/// How often locks that may have expired are looked at while a member waits.
const LOOK_AGAIN: Duration = Duration::from_millis(500);

/// What was found in each partition.
type Portions = BTreeMap<TopicIdPartition, Result<Portion, ErrorCode>>;

/// Answers as soon as there are records, or when the member's time is over.
///
/// # Errors
/// None that end the connection.
pub async fn handle(ctx: &Context, request: ShareFetchRequest, _version: i16) -> Result<ShareFetchResponse, Close> {
    let (group, member) = (request.group_id.clone(), request.member_id.clone());
    Ok(match check_member(ctx, group.as_ref(), member.as_ref()) {
        Ok(who) => fetch(ctx, who, &request).await.unwrap_or_else(refusal),
        Err(error) => refusal(error),
    })
}

fn refusal(error: ErrorCode) -> ShareFetchResponse {
    ShareFetchResponse { error_code: error.code(), ..Default::default() }
}

async fn fetch(
    ctx: &Context,
    (group, member): (&Str, &Str),
    request: &ShareFetchRequest,
) -> Result<ShareFetchResponse, ErrorCode> {
    let terms = Terms::of(&ctx.state.metadata.load(), &ctx.state.config.share, group);
    let said = said(request)?;
    check_renewals(&said, request.is_renew_ack)?;
    let epoch = request.share_session_epoch;
    let asks_for_records =
        request.max_wait_ms != 0 || request.min_bytes != 0 || request.max_bytes != 0 || request.max_records != 0;
    if request.is_renew_ack && asks_for_records || epoch == FIRST && !said.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    if epoch == FIRST {
        // What members do is stored there.
        internal_topics::create_share_state_topic(ctx).await;
    }
    let (change, mut portions) = changes(ctx, request);
    let partitions = ctx.state.share.advance(&ctx.share, (group, member), epoch, change, terms.limits)?;
    let noted = note(ctx, group, member, &terms, said).await;
    if epoch == FINAL {
        ctx.state.share.end(group, member);
    } else if !request.is_renew_ack {
        let answers_soon = !noted.is_empty() || !portions.is_empty();
        read(ctx, (group, member), request, &terms, &partitions, answers_soon, &mut portions).await;
        if epoch == FIRST {
            // As in Kafka, the first answer names all partitions.
            for at in partitions {
                portions.entry(at).or_insert_with(|| Ok(Portion::default()));
            }
        }
    }
    let outcomes = join_all(noted.iter().map(|noted| noted.stored())).await;
    let mut acknowledged: BTreeMap<TopicIdPartition, ErrorCode> = BTreeMap::new();
    for (noted, outcome) in noted.iter().zip(outcomes) {
        acknowledged.insert(TopicIdPartition { topic_id: TopicId(noted.topic), partition: noted.partition }, outcome);
    }
    Ok(respond(ctx, &terms, portions, &acknowledged))
}

fn said(request: &ShareFetchRequest) -> Result<Vec<Said>, ErrorCode> {
    let partitions =
        request.topics.iter().flat_map(|topic| topic.partitions.iter().map(|asked| (topic.topic_id, asked)));
    let with_any = partitions.filter(|(_, asked)| !asked.acknowledgement_batches.is_empty());
    let said = with_any.map(|(topic, asked)| {
        let batches = asked.acknowledgement_batches.iter();
        let batches = batches.map(|said| batch(said.first_offset, said.last_offset, &said.acknowledge_types));
        Ok(Said { topic, partition: asked.partition_index, batches: batches.collect::<Result<_, ErrorCode>>()? })
    });
    said.collect()
}

/// What the request changes in the session, and the partitions that it cannot have.
fn changes(ctx: &Context, request: &ShareFetchRequest) -> (Change, Portions) {
    let (mut change, mut refused) = (Change::default(), Portions::new());
    for topic in &request.topics {
        for asked in &topic.partitions {
            let partition = asked.partition_index;
            match resolve(ctx, topic.topic_id, partition) {
                Ok(at) => change.added.push(at),
                Err(error) => {
                    drop(refused.insert(TopicIdPartition { topic_id: TopicId(topic.topic_id), partition }, Err(error)));
                }
            }
        }
    }
    for topic in &request.forgotten_topics_data {
        let gone = topic.partitions.iter();
        change.removed.extend(gone.map(|at| TopicIdPartition { topic_id: TopicId(topic.topic_id), partition: *at }));
    }
    (change, refused)
}

/// Acquires records until there are some, or the member's time is over.
async fn read(
    ctx: &Context,
    who: (&Str, &Str),
    request: &ShareFetchRequest,
    terms: &Terms,
    partitions: &[TopicIdPartition],
    answers_soon: bool,
    portions: &mut Portions,
) {
    let deadline = Instant::now() + Duration::from_millis(request.max_wait_ms.max(0).unsigned_abs().into());
    let mut waiter = DataWaiter::default();
    for (number, at) in (0..).zip(partitions) {
        waiter.watch(&ctx.state.replicas, *at, number);
    }
    loop {
        let mut released = pin!(ctx.state.share.released().notified());
        released.as_mut().enable();
        waiter.take_news();
        read_once(ctx, who, request, terms, partitions, portions).await;
        if !portions.is_empty() || answers_soon || partitions.is_empty() || Instant::now() >= deadline {
            return;
        }
        tokio::select! {
            () = waiter.woken() => {}
            () = released => {}
            () = tokio::time::sleep_until(deadline.min(Instant::now() + LOOK_AGAIN)) => {}
        }
    }
}

/// Goes through the partitions once, within the request's limits.
async fn read_once(
    ctx: &Context,
    (group, member): (&Str, &Str),
    request: &ShareFetchRequest,
    terms: &Terms,
    partitions: &[TopicIdPartition],
    portions: &mut Portions,
) {
    let bytes_max = usize::try_from(request.max_bytes).unwrap_or(0).min(ctx.state.config.fetch_max_bytes);
    let (mut bytes, mut count) = (0, 0);
    for at in partitions {
        let room = i64::from(request.max_records) - count;
        if room <= 0 || bytes > 0 && bytes >= bytes_max {
            return;
        }
        let wish = Wish {
            member,
            records_max: room,
            is_strict: request.share_acquire_mode == RECORD_LIMIT,
            batch_size: i64::from(request.batch_size.max(1)),
        };
        let portion = match ctx.state.share.partition(group, *at, terms).await {
            Ok(driver) => driver.fetch(terms, wish, bytes_max.saturating_sub(bytes), bytes == 0).await,
            Err(error) => Err(error),
        };
        match portion.or_else(|error| known_error(error).map_or_else(|| Ok(Portion::default()), Err)) {
            Ok(portion) if portion.acquired.is_empty() => {}
            portion => {
                if let Ok(portion) = &portion {
                    (bytes, count) = (bytes + portion.bytes(), count + portion.count());
                    ctx.state.replicas.count_sent(*at, portion.bytes());
                }
                portions.insert(*at, portion);
            }
        }
    }
}

/// What a share consumer is told of an error. With one that it does not know, its `poll` throws, and the application ends. `None` if
/// there is nothing to tell: the coordinator of the group's state moves, and the member will ask again.
fn known_error(error: ErrorCode) -> Option<ErrorCode> {
    match error {
        ErrorCode::NotCoordinator
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::CoordinatorLoadInProgress
        | ErrorCode::NetworkException
        | ErrorCode::RequestTimedOut
        | ErrorCode::NotEnoughReplicas
        | ErrorCode::NotEnoughReplicasAfterAppend => None,
        ErrorCode::CorruptMessage
        | ErrorCode::FencedLeaderEpoch
        | ErrorCode::KafkaStorageError
        | ErrorCode::NotLeaderOrFollower
        | ErrorCode::OffsetNotAvailable
        | ErrorCode::UnknownLeaderEpoch
        | ErrorCode::UnknownTopicId
        | ErrorCode::UnknownTopicOrPartition => Some(error),
        _ => {
            tracing::debug!(%error, "a share group cannot read a partition");
            Some(ErrorCode::UnknownServerError)
        }
    }
}

fn respond(
    ctx: &Context,
    terms: &Terms,
    mut portions: Portions,
    acknowledged: &BTreeMap<TopicIdPartition, ErrorCode>,
) -> ShareFetchResponse {
    let image = ctx.state.metadata.load();
    let mut hints = LeaderHints::new(ctx, &image, true);
    let all: BTreeSet<TopicIdPartition> = portions.keys().chain(acknowledged.keys()).copied().collect();
    let mut responses: Vec<ShareFetchableTopicResponse> = Vec::new();
    for at in all {
        let (error, portion) = match portions.remove(&at) {
            Some(Ok(portion)) => (ErrorCode::None, portion),
            Some(Err(error)) => (error, Portion::default()),
            None => (ErrorCode::None, Portion::default()),
        };
        let acknowledge_error = acknowledged.get(&at).copied().unwrap_or(ErrorCode::None);
        let has_moved = [error, acknowledge_error].contains(&ErrorCode::NotLeaderOrFollower);
        let leader = Some(at).filter(|_| has_moved).and_then(|at| hints.leader_of(at));
        let data = PartitionData {
            partition_index: at.partition,
            error_code: error.code(),
            acknowledge_error_code: acknowledge_error.code(),
            current_leader: leader.map_or_else(LeaderIdAndEpoch::default, |(leader, epoch)| LeaderIdAndEpoch {
                leader_id: leader.0,
                leader_epoch: epoch.0,
            }),
            records: Some(Records::from(portion.records)),
            acquired_records: portion.acquired.iter().map(acquired).collect(),
            ..Default::default()
        };
        match responses.last_mut().filter(|last| last.topic_id == at.topic_id.0) {
            Some(last) => last.partitions.push(data),
            None => responses.push(ShareFetchableTopicResponse { topic_id: at.topic_id.0, partitions: vec![data] }),
        }
    }
    let endpoints = hints.endpoints();
    ShareFetchResponse {
        acquisition_lock_timeout_ms: i32::try_from(terms.limits.lock.as_millis()).unwrap_or(i32::MAX),
        responses,
        node_endpoints: endpoints
            .map(|e| NodeEndpoint { node_id: e.node.0, host: e.host, port: e.port, rack: e.rack })
            .collect(),
        ..Default::default()
    }
}

fn acquired(acquired: &Acquired) -> AcquiredRecords {
    AcquiredRecords { first_offset: acquired.first, last_offset: acquired.last, delivery_count: acquired.deliveries }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_only_hear_of_errors_that_they_survive() {
        assert_eq!(known_error(ErrorCode::CoordinatorNotAvailable), None);
        assert_eq!(known_error(ErrorCode::NotLeaderOrFollower), Some(ErrorCode::NotLeaderOrFollower));
        assert_eq!(known_error(ErrorCode::OffsetOutOfRange), Some(ErrorCode::UnknownServerError));
    }
}
