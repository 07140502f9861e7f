//! ShareFetch (key 78): a member of a share group acquires records, and acknowledges records that it acquired earlier
//! (KIP-932).

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use futures::{StreamExt, stream};
use raftsman_conditions::Subject;
use raftsman_coordinator::share_partition::{AcquireRequest, Acquired, DeliveryRules};
use raftsman_env::time::Instant;
use raftsman_net::Reservation;
use raftsman_protocol::messages::share_fetch::{
    AcquiredRecords, LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareFetchRequest, ShareFetchResponse,
    ShareFetchableTopicResponse,
};
use raftsman_protocol::{Records, Str};
use raftsman_types::{ErrorCode, TopicId, TopicIdPartition};

use super::acknowledging::{
    AppliedAcknowledgements, PartitionAcknowledgements, apply_acknowledgements, batch, check_renewals,
};
use super::{check_member, resolve};
use crate::api::cluster::leader_hints::LeaderHints;
use crate::api::fetch_memory::await_memory;
use crate::api::{CloseReason, Context, HandlerResponse, internal_topics};
use crate::conditions::operations::SPREAD_JOBS;
use crate::share::{AcquiredBatches, FINAL, FIRST, PartitionFetch, SessionPartitions, ShareGroupSettings};
use crate::steering::waits;

/// The `share_acquire_mode` value that makes `max_records` a strict limit (KIP-1206).
const RECORD_LIMIT: i8 = 1;
/// The backoff before a partition is read again after its share coordinator was unavailable.
const LOOK_AGAIN: Duration = Duration::from_millis(500);
/// The maximum number of share partitions that one request loads concurrently.
const MAX_LOADING: usize = 256;

/// The acquired records or the error of each partition.
type FetchResults = BTreeMap<TopicIdPartition, Result<AcquiredBatches, ErrorCode>>;

/// Responds as soon as there are records, or when `max_wait_ms` expires. A member over its quota acquires no records,
/// but its acknowledgements are applied.
pub async fn handle(
    ctx: &Context,
    request: ShareFetchRequest,
    _version: i16,
) -> Result<HandlerResponse<ShareFetchResponse>, CloseReason> {
    let group = request.group_id.clone();
    let member = request.member_id.clone();
    let space = ctx.quotas.remaining_fetch_quota();
    let mut memory = ctx.state.responses.reservation();
    let response = match check_member(ctx, group.as_ref(), member.as_ref()) {
        Ok((group, member, settings)) => {
            fetch(ctx, group, member, settings, &request, space.ok(), &mut memory).await.unwrap_or_else(rejection)
        }
        Err(error) => rejection(error),
    };
    // Acquired records are sent even if they exceed the quota. Otherwise they would stay locked without being
    // delivered.
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    let bytes = partitions.filter_map(|partition| partition.records.as_ref()).map(Records::len).sum();
    let throttle = space.err().unwrap_or_else(|| ctx.quotas.charge_fetch(bytes));
    Ok(HandlerResponse { response: Some(response), throttle, memory: Some(memory) })
}

fn rejection(error: ErrorCode) -> ShareFetchResponse {
    ShareFetchResponse { error_code: error.code(), ..Default::default() }
}

async fn fetch(
    ctx: &Context,
    group: &Str,
    member: &Str,
    settings: ShareGroupSettings,
    request: &ShareFetchRequest,
    quota_bytes: Option<usize>,
    memory: &mut Reservation,
) -> Result<ShareFetchResponse, ErrorCode> {
    let acks = acks(request)?;
    check_renewals(&acks, request.is_renew_ack)?;
    let epoch = request.share_session_epoch;
    let asks_for_records =
        request.max_wait_ms != 0 || request.min_bytes != 0 || request.max_bytes != 0 || request.max_records != 0;
    if request.is_renew_ack && asks_for_records || epoch == FIRST && !acks.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    if epoch == FIRST {
        // A new session needs `__share_group_state` to exist, because its acknowledgements are stored there.
        internal_topics::create_share_state_topic(ctx).await;
    }
    let session = ctx.state.share.advance(&ctx.connection.share, &ctx.caller.principal, (group, member), epoch)?;
    let (named, mut results) = named_partitions(ctx, request);
    let applied = apply_acknowledgements(ctx, group, member, &settings, acks).await;
    // With `share.delivery.order=key`, wait for the acknowledgements to be stored before reading, because the next
    // record of a key becomes available only then.
    let stored = if settings.is_ordered { Some(await_stored(&applied).await) } else { None };
    if epoch == FINAL {
        ctx.state.share.end(group, member);
    } else {
        let mut partitions = session.lock_owned().await;
        partitions.remove(&forgotten_partitions(request));
        let added: Vec<TopicIdPartition> = named.into_iter().filter(|at| partitions.add(*at)).collect();
        if !request.is_renew_ack {
            let wait = if applied.is_empty() { request.max_wait_ms.max(0).unsigned_abs() } else { 0 };
            let deadline = Instant::now() + Duration::from_millis(wait.into());
            let failed = load(ctx, group, &settings, &added).await;
            let mut fetch = Fetch {
                ctx,
                group,
                member,
                request,
                settings: &settings,
                partitions: &mut partitions,
                memory,
                results,
                failed,
            };
            if let Some(quota_bytes) = quota_bytes {
                fetch.read_until(deadline, quota_bytes).await;
            }
            results = fetch.results;
            // As in Kafka, the first response of a share session lists all partitions, even those without records.
            for at in added.into_iter().filter(|_| epoch == FIRST) {
                results.entry(at).or_insert_with(|| Ok(AcquiredBatches::default()));
            }
        }
    }
    let sent = results.iter().filter_map(|(at, result)| Some((at.topic_id, result.as_ref().ok()?.bytes(), None)));
    ctx.note_reads(sent);
    let acknowledged = if let Some(stored) = stored { stored } else { await_stored(&applied).await };
    Ok(build_response(ctx, &settings, results, &acknowledged))
}

async fn await_stored(applied: &[AppliedAcknowledgements]) -> BTreeMap<TopicIdPartition, ErrorCode> {
    let outcomes = join_all(applied.iter().map(|applied| applied.stored())).await;
    let partitions = applied
        .iter()
        .map(|applied| TopicIdPartition { topic_id: TopicId(applied.topic), partition: applied.partition });
    partitions.zip(outcomes).collect()
}

fn acks(request: &ShareFetchRequest) -> Result<Vec<PartitionAcknowledgements>, ErrorCode> {
    let partitions =
        request.topics.iter().flat_map(|topic| topic.partitions.iter().map(|asked| (topic.topic_id, asked)));
    let with_any = partitions.filter(|(_, asked)| !asked.acknowledgement_batches.is_empty());
    let acks = with_any.map(|(topic, asked)| {
        let batches = asked.acknowledgement_batches.iter();
        let batches = batches.map(|acks| batch(acks.first_offset, acks.last_offset, &acks.acknowledge_types));
        Ok(PartitionAcknowledgements {
            topic,
            partition: asked.partition_index,
            batches: batches.collect::<Result<_, ErrorCode>>()?,
        })
    });
    acks.collect()
}

/// Splits the requested partitions into those that the member may read, and errors for the rest.
fn named_partitions(ctx: &Context, request: &ShareFetchRequest) -> (Vec<TopicIdPartition>, FetchResults) {
    let mut allowed = Vec::new();
    let mut rejected = FetchResults::new();
    for topic in &request.topics {
        for asked in &topic.partitions {
            let partition = asked.partition_index;
            match resolve(ctx, topic.topic_id, partition) {
                Ok(at) => allowed.push(at),
                Err(error) => {
                    drop(
                        rejected.insert(TopicIdPartition { topic_id: TopicId(topic.topic_id), partition }, Err(error)),
                    );
                }
            }
        }
    }
    (allowed, rejected)
}

fn forgotten_partitions(request: &ShareFetchRequest) -> Vec<TopicIdPartition> {
    let all = request.forgotten_topics_data.iter().flat_map(|topic| {
        topic.partitions.iter().map(|at| TopicIdPartition { topic_id: TopicId(topic.topic_id), partition: *at })
    });
    all.collect()
}

/// Loads the share state of partitions that were added to a session, and returns the errors. Loading does not wait for
/// a partition's first read, because other, busy partitions of the session can delay that read. Loading fixes the
/// position of a group that starts at the latest offset, so the group would skip the records written during the delay.
async fn load(
    ctx: &Context,
    group: &Str,
    settings: &ShareGroupSettings,
    partitions: &[TopicIdPartition],
) -> BTreeMap<TopicIdPartition, ErrorCode> {
    if partitions.is_empty() {
        return BTreeMap::new();
    }
    let each = stream::iter(partitions.to_vec())
        .map(|at| async move { ctx.state.share.refresh(group, at, settings).await.err().map(|error| (at, error)) });
    let failed: Vec<_> = each.buffer_unordered(MAX_LOADING).collect().await;
    failed.into_iter().flatten().collect()
}

/// The state of a ShareFetch request that is acquiring records.
struct Fetch<'a> {
    ctx: &'a Context,
    group: &'a Str,
    member: &'a Str,
    request: &'a ShareFetchRequest,
    settings: &'a ShareGroupSettings,
    partitions: &'a mut SessionPartitions,
    memory: &'a mut Reservation,
    results: FetchResults,
    /// The partitions whose share state failed to [`load`]. The next read of such a partition returns the stored error
    /// instead of loading the state again.
    failed: BTreeMap<TopicIdPartition, ErrorCode>,
}

impl Fetch<'_> {
    /// Reads until there are records or errors to return, or the deadline has passed.
    async fn read_until(&mut self, mut deadline: Instant, quota_bytes: usize) {
        self.partitions.use_terms(self.settings, &self.ctx.state.metadata.load().acls);
        self.warn_of_buffered_jobs();
        loop {
            self.partitions.collect_due(Instant::now());
            let (bytes, is_full) = self.read_due(quota_bytes).await;
            self.memory.keep(bytes);
            // The first batch is exempt from the request's size limit. So if the response is reported full while it is
            // still empty, the broker is out of response memory.
            let lacks_memory = is_full && self.results.is_empty();
            if lacks_memory && await_memory(self.memory, deadline).await {
                continue;
            }
            if self.results.is_empty() && self.partitions.has_read_queue && self.visits_brokers_in_turn() {
                deadline = deadline.min(Instant::now() + waits::SHARE_FETCH_IN_TURN);
            }
            let lookups = &self.ctx.connection.lookups;
            if !self.results.is_empty() || self.partitions.is_empty() || lookups.exist() || Instant::now() >= deadline {
                return;
            }
            lookups.interrupt(self.partitions.wait(deadline)).await;
        }
    }

    fn visits_brokers_in_turn(&self) -> bool {
        self.ctx.state.metadata.load().brokers.len() > 1 && self.ctx.library().fetches_in_turn
    }

    /// The maximum number of brokers that send a topic's jobs at the same time to a worker that does not use
    /// `share.acquire.mode=record_limit`.
    fn concurrent_leaders(&self, topic: TopicId) -> u32 {
        if self.ctx.library().fetches_in_turn {
            return 1;
        }
        let image = self.ctx.state.metadata.load();
        let partitions = image.topic(topic).map_or(1, |topic| topic.partitions.len());
        u32::try_from(partitions.min(image.brokers.len())).unwrap_or(1).max(1)
    }

    fn warn_of_buffered_jobs(&self) {
        let group = self.group;
        if self.partitions.pace.is_overdue(Instant::now(), self.settings.limits.lock)
            && self.ctx.state.metadata.load().brokers.len() > 1
            && !self.ctx.library().fetches_in_turn
        {
            let cause = format_args!(
                "a worker of group {group} kept jobs for longer than the job timeout, because it takes jobs from several \
                 brokers at a time; set share.acquire.mode=record_limit in the worker"
            );
            self.ctx.state.services.conditions.failed(&SPREAD_JOBS, Subject::Name(self.member.to_string()), &cause);
        }
    }

    /// Acquires records from each partition that may have new records, until the response is full. If a partition's
    /// first batch does not fit, the next call starts with that partition. Returns the size of the records in bytes,
    /// and whether a batch did not fit.
    async fn read_due(&mut self, quota_bytes: usize) -> (usize, bool) {
        let Fetch { ctx, request, .. } = *self;
        let max_bytes =
            usize::try_from(request.max_bytes).unwrap_or(0).min(ctx.state.config.fetch_max_bytes).min(quota_bytes);
        let mut bytes = 0;
        let mut space = i64::from(request.max_records);
        let mut is_full = false;
        let max_jobs = self.partitions.pace.limit(Instant::now(), self.settings.limits.lock);
        let mut jobs = 0;
        while space > 0
            && jobs < max_jobs
            && !is_full
            && (bytes == 0 || bytes < max_bytes)
            && let Some(at) = self.partitions.take_due()
        {
            // `take_due` has removed the partition from the queue of partitions to read. Put it back before the read,
            // so that the next request still reads it if this request is cancelled meanwhile.
            self.partitions.look_again(at, Some(Duration::ZERO));
            let rules = self.settings.rules(&ctx.state.metadata.load(), self.group, at.topic_id);
            let is_queue = rules.needs_inspection() || !self.settings.limits.backoff.is_zero();
            self.partitions.has_read_queue |= is_queue;
            let is_paced = is_queue && request.share_acquire_mode != RECORD_LIMIT;
            let max_records = if is_paced { space.min(max_jobs - jobs) } else { space };
            let leaders = if is_paced { self.concurrent_leaders(at.topic_id) } else { 1 };
            let lock = self.settings.limits.lock * leaders;
            match self.read_one(at, rules, lock, max_records, max_bytes.saturating_sub(bytes), bytes).await {
                Ok((batches, look_again)) => {
                    self.partitions.look_again(at, look_again);
                    is_full = batches.is_response_full;
                    if !batches.acquired.is_empty() {
                        bytes += batches.bytes();
                        space -= batches.count();
                        jobs += if is_paced { batches.count() } else { 0 };
                        ctx.connection.share.record_lock(lock);
                        ctx.state.replicas.count_sent(at, batches.bytes());
                        self.results.insert(at, Ok(batches));
                    } else if is_full {
                        self.partitions.put_back(at);
                    }
                }
                Err(error) => match known_error(error) {
                    Some(error) => drop(self.results.insert(at, Err(error))),
                    None => self.partitions.look_again(at, Some(LOOK_AGAIN)),
                },
            }
        }
        self.partitions.pace.record_delivery(Instant::now(), jobs);
        (bytes, is_full)
    }

    async fn read_one(
        &mut self,
        at: TopicIdPartition,
        rules: DeliveryRules,
        lock: Duration,
        max_records: i64,
        max_bytes: usize,
        response_bytes: usize,
    ) -> Result<(AcquiredBatches, Option<Duration>), ErrorCode> {
        if let Some(error) = self.failed.remove(&at) {
            return Err(error);
        }
        // Authorize again, because the member may have lost its permission since the partition was added to the
        // session.
        resolve(self.ctx, at.topic_id.0, at.partition)?;
        let news = self.partitions.watch(&self.ctx.state.replicas, at).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let acquire = AcquireRequest {
            member: self.member,
            max_records,
            is_strict: self.request.share_acquire_mode == RECORD_LIMIT,
            batch_size: i64::from(self.request.batch_size.max(1)),
        };
        let driver = self.ctx.state.share.partition(self.group, at, self.settings).await?;
        let quotas = &self.ctx.quotas;
        let fetch = PartitionFetch {
            settings: self.settings,
            rules,
            request: acquire,
            lock,
            max_bytes,
            response_bytes,
            quotas,
        };
        driver.fetch(&fetch, news, self.memory).await
    }
}

/// Maps an error to one that share consumers know, because an unknown error makes `poll` throw and ends the
/// application. Returns `None` if the share coordinator is temporarily unavailable. The member then gets no error and
/// fetches again.
///
/// A full `offsets.max.bytes` is meant to make `poll` throw. The start offset cannot be stored, so a group that waited
/// would silently skip the records that are written meanwhile.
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
        | ErrorCode::ThrottlingQuotaExceeded
        | ErrorCode::TopicAuthorizationFailed
        | ErrorCode::UnknownLeaderEpoch
        | ErrorCode::UnknownTopicId
        | ErrorCode::UnknownTopicOrPartition => Some(error),
        _ => {
            tracing::debug!(%error, "a share group cannot read a partition");
            Some(ErrorCode::UnknownServerError)
        }
    }
}

fn build_response(
    ctx: &Context,
    settings: &ShareGroupSettings,
    mut results: FetchResults,
    acknowledged: &BTreeMap<TopicIdPartition, ErrorCode>,
) -> ShareFetchResponse {
    let image = ctx.state.metadata.load();
    let mut hints = LeaderHints::new(ctx, &image, true);
    for at in acknowledged.keys() {
        results.entry(*at).or_insert_with(|| Ok(AcquiredBatches::default()));
    }
    let mut responses: Vec<ShareFetchableTopicResponse> = Vec::new();
    for (at, result) in results {
        let (error, batches) = match result {
            Ok(batches) => (ErrorCode::None, batches),
            Err(error) => (error, AcquiredBatches::default()),
        };
        let acknowledge_error = acknowledged.get(&at).copied().unwrap_or(ErrorCode::None);
        let has_moved = [error, acknowledge_error].contains(&ErrorCode::NotLeaderOrFollower);
        let leader = if has_moved { hints.leader_of(at) } else { None };
        let data = PartitionData {
            partition_index: at.partition,
            error_code: error.code(),
            acknowledge_error_code: acknowledge_error.code(),
            current_leader: leader.map_or_else(LeaderIdAndEpoch::default, |(leader, epoch)| LeaderIdAndEpoch {
                leader_id: leader.0,
                leader_epoch: epoch.0,
            }),
            records: Some(Records::from(batches.records)),
            acquired_records: batches.acquired.iter().map(acquired).collect(),
            ..Default::default()
        };
        match responses.last_mut().filter(|last| last.topic_id == at.topic_id.0) {
            Some(last) => last.partitions.push(data),
            None => responses.push(ShareFetchableTopicResponse { topic_id: at.topic_id.0, partitions: vec![data] }),
        }
    }
    let endpoints = hints.endpoints();
    ShareFetchResponse {
        acquisition_lock_timeout_ms: i32::try_from(settings.limits.lock.as_millis()).unwrap_or(i32::MAX),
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
    fn share_consumers_get_only_errors_that_they_know() {
        assert_eq!(known_error(ErrorCode::CoordinatorNotAvailable), None);
        assert_eq!(known_error(ErrorCode::NotLeaderOrFollower), Some(ErrorCode::NotLeaderOrFollower));
        assert_eq!(known_error(ErrorCode::ThrottlingQuotaExceeded), Some(ErrorCode::ThrottlingQuotaExceeded));
        assert_eq!(known_error(ErrorCode::OffsetOutOfRange), Some(ErrorCode::UnknownServerError));
    }
}
