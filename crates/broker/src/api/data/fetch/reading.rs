use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_protocol::messages::fetch::{FetchPartition, FetchRequest};
use raftsman_replica::{FetchRead, Fetched, Isolation};
use raftsman_types::{BrokerId, ErrorCode, LeaderEpoch, TopicIdPartition};
use tokio::time::Instant;

use super::empty_batches::fetch_records;
use super::nearest::{is_in_sync, nearest};
use crate::api::Context;
use crate::api::authorize::{Operation, Resource};
use crate::api::data::down_conversion;
use crate::api::fetch_sessions::{PartitionNumber, Session, TopicKey};

/// From this version on a request has a limit for the whole answer, and one batch may exceed it
/// (KIP-74).
const RESPONSE_LIMIT_FROM: i16 = 3;
/// From this version on clients know KAFKA_STORAGE_ERROR (KIP-112).
const STORAGE_ERROR_FROM: i16 = 6;
/// From this version on clients read from followers (KIP-392).
const FOLLOWERS_FROM: i16 = 11;
/// After this many bytes a fetch lets the other connections of its thread go first.
const BYTES_IN_A_ROW: usize = 512 << 10;

/// The parameters that apply to all partitions of a request.
#[derive(Clone, Copy)]
pub(super) struct FetchParameters<'a> {
    pub version: i16,
    /// The client's rack, if it has one.
    rack: &'a str,
    pub isolation: Isolation,
    pub bytes_max: usize,
    bytes_min: usize,
    /// When the client is answered even if there is nothing.
    deadline: Instant,
    /// Whether the answer may leave out partitions, because the request continues a session.
    is_incremental: bool,
}

impl<'a> FetchParameters<'a> {
    /// `room` is the number of bytes that the client's quota has left.
    pub fn new(ctx: &Context, request: &FetchRequest, rack: &'a str, version: i16, room: usize) -> FetchParameters<'a> {
        let bytes_max = (request.max_bytes.max(0) as usize).min(ctx.state.config.fetch_max_bytes).min(room);
        FetchParameters {
            version,
            rack,
            isolation: if request.isolation_level == 1 { Isolation::ReadCommitted } else { Isolation::ReadUncommitted },
            bytes_max,
            bytes_min: (request.min_bytes.max(0) as usize).min(bytes_max),
            deadline: Instant::now() + Duration::from_millis(request.max_wait_ms.max(0) as u64),
            is_incremental: request.session_epoch > 0,
        }
    }
}

/// The result of reading one partition.
pub(super) struct PartitionRead {
    /// The partition, if the broker knows it.
    pub at: Option<TopicIdPartition>,
    pub result: Result<Fetched, ErrorCode>,
    /// The follower that the client should ask instead.
    pub nearest: Option<BrokerId>,
}

pub(super) type PartitionReads = BTreeMap<PartitionNumber, PartitionRead>;

/// The result of reading all due partitions once.
#[derive(Default)]
struct Pass {
    bytes: usize,
    /// Whether a partition has something other than records that the client should get at once.
    is_urgent: bool,
    has_remote_records: bool,
    /// Whether records are still being loaded from the bucket.
    is_pending: bool,
}

/// Reads the due partitions until there is enough for an answer or the deadline has passed. With
/// `is_kept`, partitions without news are not due in the session's next request.
pub(super) async fn read(
    ctx: &Context,
    session: &mut Session,
    terms: FetchParameters<'_>,
    is_kept: bool,
) -> PartitionReads {
    let mut answers = PartitionReads::new();
    // Most requests are answered at once, and watching costs something for each partition.
    let mut watches = is_kept;
    loop {
        for number in session.waiter.take_changed() {
            session.partitions.make_due(number);
        }
        let pass = read_due(ctx, session, terms, watches, &mut answers).await;
        let is_enough = pass.is_urgent || pass.bytes >= terms.bytes_min || session.partitions.len() == 0;
        // As in Kafka, a completed read from the bucket does not wait for `fetch.min.bytes`.
        if is_enough || (pass.has_remote_records && !pass.is_pending) || Instant::now() >= terms.deadline {
            return answers;
        }
        if !watches {
            // Another pass sees what was committed since the first.
            watches = true;
            continue;
        }
        // After the deadline the next pass is the last one.
        let _ = tokio::time::timeout_at(terms.deadline, session.waiter.woken()).await;
    }
}

/// Reads each due partition once, within the limits. Those that are watched and have nothing more to
/// read are not due any more. An incremental fetch stops reading when its answer is full.
async fn read_due(
    ctx: &Context,
    session: &mut Session,
    terms: FetchParameters<'_>,
    watches: bool,
    answers: &mut PartitionReads,
) -> Pass {
    let mut pass = Pass::default();
    // A later pass has to replace all answers of the one before.
    let may_stop = terms.is_incremental && answers.is_empty();
    let (mut unfinished, mut is_full) = (Vec::new(), false);
    let mut bytes_at_last_pause = 0;
    while !is_full && let Some(number) = session.partitions.next_due() {
        if pass.bytes >= bytes_at_last_pause + BYTES_IN_A_ROW {
            bytes_at_last_pause = pass.bytes;
            tokio::task::yield_now().await;
        }
        let Some(wanted) = session.partitions.get(number) else { continue };
        let partition = &wanted.partition;
        let at = resolve(ctx, &wanted.topic, partition.partition);
        if let Ok(at) = at
            && watches
        {
            session.waiter.watch(&ctx.state.replicas, at, number);
        }
        let nearest = at.ok().and_then(|at| nearest(ctx, at, partition.fetch_offset, terms.rack));
        let room = if nearest.is_some() { 0 } else { terms.bytes_max.saturating_sub(pass.bytes) };
        // A batch larger than every limit still has to be sent, or the consumer would be stuck
        // (KIP-74). In earlier versions this applies to each partition, because those consumers
        // do not rotate their partitions.
        let at_least_one = pass.bytes == 0 || (terms.version < RESPONSE_LIMIT_FROM && room > 0);
        let result = match at {
            Ok(at) => read_one(ctx, at, partition, terms, room, at_least_one && nearest.is_none()).await,
            Err(error) => Err(error),
        };
        let is_over = watches && result.as_ref().is_ok_and(|fetched| is_at_end(partition, fetched, terms.isolation));
        if !is_over {
            unfinished.push(number);
        }
        match &result {
            Ok(fetched) => {
                pass.bytes += fetched.bytes();
                pass.has_remote_records |= fetched.is_remote && fetched.bytes() > 0;
                pass.is_pending |= fetched.is_pending;
                let has_run_out_of_room = nearest.is_none()
                    && !fetched.is_pending
                    && room <= partition.partition_max_bytes.max(0) as usize
                    && fetched.next_offset < fetched.end_for(terms.isolation);
                is_full = may_stop && has_run_out_of_room && pass.bytes >= terms.bytes_min.max(1);
                pass.is_urgent |= fetched.diverging.is_some() || nearest.is_some();
            }
            Err(_) => pass.is_urgent = true,
        }
        answers.insert(number, PartitionRead { at: at.ok(), result, nearest });
    }
    session.partitions.put_back(&unfinished);
    pass
}

/// Whether the client has everything that it may read now.
fn is_at_end(partition: &FetchPartition, fetched: &Fetched, isolation: Isolation) -> bool {
    fetched.diverging.is_none() && partition.fetch_offset >= fetched.end_for(isolation)
}

/// Finds a partition that the client may read.
fn resolve(ctx: &Context, topic: &TopicKey, partition: i32) -> Result<TopicIdPartition, ErrorCode> {
    let image = ctx.state.metadata.load();
    let (name, found): (&str, _) = match topic {
        TopicKey::Id(id) => {
            let found = image.topic(*id).ok_or(ErrorCode::UnknownTopicId)?;
            (&found.name, Some(found))
        }
        TopicKey::Name(name) => (name, image.topic_by_name(name)),
    };
    // A refused client must not learn whether the name exists.
    if !ctx.is_authorized(Operation::Read, Resource::Topic(name)) {
        return Err(ErrorCode::TopicAuthorizationFailed);
    }
    let topic = found.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    topic.partition(partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    Ok(TopicIdPartition { topic_id: topic.id, partition })
}

async fn read_one(
    ctx: &Context,
    at: TopicIdPartition,
    partition: &FetchPartition,
    terms: FetchParameters<'_>,
    room: usize,
    at_least_one: bool,
) -> Result<Fetched, ErrorCode> {
    down_conversion::check(ctx, at, terms.version)?;
    let read = FetchRead {
        fetch_offset: partition.fetch_offset,
        current_leader_epoch: epoch(partition.current_leader_epoch),
        last_fetched_epoch: epoch(partition.last_fetched_epoch),
        max_bytes: room.min(partition.partition_max_bytes.max(0) as usize),
        at_least_one,
        isolation: terms.isolation,
        allows_follower: terms.version >= FOLLOWERS_FROM && is_in_sync(ctx, at),
    };
    let fetched = fetch_records(&ctx.state.replicas, at, read).await;
    fetched.map_err(|error| as_known_in(terms.version, error.error_code()))
}

/// The error code, or a similar one that older clients know and after which they look for the
/// leader again.
fn as_known_in(version: i16, code: ErrorCode) -> ErrorCode {
    match code {
        ErrorCode::KafkaStorageError | ErrorCode::OffsetNotAvailable if version < STORAGE_ERROR_FROM => {
            ErrorCode::NotLeaderOrFollower
        }
        code => code,
    }
}

/// Converts an epoch of the protocol, where -1 means "not given".
fn epoch(value: i32) -> Option<LeaderEpoch> {
    (value >= 0).then_some(LeaderEpoch(value))
}
