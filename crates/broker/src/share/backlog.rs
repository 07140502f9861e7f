//! The backlog of share groups in the partitions that this broker leads. It is measured whenever a share coordinator
//! reports a group's progress.

use std::ops::Range;
use std::time::Duration;

use raftsman_coordinator::share_partition::{
    Census, DeliveryRules, DueRecord, Inspection, OffsetRanges, OldestDueSearch,
};
use raftsman_coordinator::share_state::EpochHistory;
use raftsman_env::runtime::boxed;
use raftsman_env::task::yield_now;
use raftsman_env::time::Instant;
use raftsman_protocol::Str;
use raftsman_protocol::messages::report_share_progress::ShareProgress;
use raftsman_replica_manager::{Clock, FetchError, FetchRead, Isolation};
use raftsman_types::{ErrorCode, LeaderEpoch, Offset, TopicId, TopicIdPartition, WallTime};

use super::offsets::{EARLIEST, LATEST, common_end, offset_at};
use super::{GroupPartition, ShareGroupSettings, ShareService, decoding, reading};
use crate::quotas::CallerQuotas;

/// A measurement is dropped at this age, because its group was deleted or its share coordinator is unavailable.
const MAX_AGE: Duration = Duration::from_secs(30);
/// How long the logs may be searched for one report, and for one partition. A search resumes with the next report.
const MAX_REPORT_TIME: Duration = Duration::from_secs(1);
const MAX_SEARCH_TIME: Duration = Duration::from_millis(100);
const READ_BYTES: usize = 32 * 1024;
const CENSUS_READ_BYTES: usize = 256 * 1024;
/// The maximum number of entries in one `Census`, and in all censuses on a broker. An entry takes 24 bytes.
const MAX_CENSUS_ENTRIES: usize = 50_000;
const MAX_CENSUS_ENTRIES_PER_BROKER: usize = 500_000;
const MAX_DECODED_RECORDS: usize = 20_000;
/// A search looks at retrying records again after this time, because a setting or a new leader can shorten a backoff.
const MAX_ASSUMED_BACKOFF: Duration = Duration::from_secs(30);

/// The records that a share group has not finished in one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backlog {
    /// In a queue, this excludes the transaction markers and aborted records that the census has read.
    pub records: i64,
    pub running: i64,
    pub retrying: i64,
    pub behind_key: i64,
    /// `None` until the census has read all due times.
    pub scheduled: Option<i64>,
    /// The log end offset minus the unfinished offsets. Only an offset reset lowers it.
    pub finished: i64,
    pub log_start: Offset,
    pub first_unfinished: Offset,
    pub pending_dead_letters: i64,
    /// How long the oldest due record has been due. Zero if no record is due, and `None` if that is unknown. A record
    /// is not due during its retry backoff.
    pub oldest_due_age: Option<Duration>,
    pub oldest_due_offset: Option<Offset>,
    /// Like `oldest_due_age`, but including the records in their backoff.
    pub oldest_age: Option<Duration>,
    /// Since when records have been due while the group has had no share session on this broker.
    pub unattended_since: Option<Instant>,
}

impl Backlog {
    /// The records that a member could acquire now.
    pub fn ready(&self) -> Option<i64> {
        let others = self.running + self.retrying + self.behind_key + self.scheduled? + self.pending_dead_letters;
        Some((self.records - others).max(0))
    }
}

#[derive(Clone)]
pub(super) struct Measurement {
    pub backlog: Backlog,
    taken: Instant,
    searches: Searches,
    basis: SearchBasis,
    census: Census,
}

#[derive(Clone, Copy, Default)]
struct Searches {
    with_retrying: OldestDueSearch,
    without_retrying: OldestDueSearch,
}

/// A search starts from the beginning if any of this changes.
#[derive(Clone, Copy, PartialEq)]
struct SearchBasis {
    leader_epoch: LeaderEpoch,
    state_epoch: i32,
    rules: DeliveryRules,
}

impl ShareService {
    /// The last measured backlog of each group in each partition that this broker leads.
    pub fn backlogs(&self) -> Vec<(Str, TopicIdPartition, Backlog)> {
        let mut all =
            Vec::from_iter(self.0.backlogs.lock().iter().map(|((group, at), it)| (group.clone(), *at, it.backlog)));
        all.retain(|(_, at, _)| self.0.shared.leader_epoch(*at).is_some());
        all
    }

    pub(crate) fn backlog(&self, group: &Str, at: TopicIdPartition) -> Option<Backlog> {
        let leader_epoch = self.0.shared.leader_epoch(at)?;
        let backlogs = self.0.backlogs.lock();
        backlogs.get(&(group.clone(), at)).filter(|it| it.basis.leader_epoch == leader_epoch).map(|it| it.backlog)
    }

    pub(super) fn expire_backlogs(&self, now: Instant) {
        self.0.backlogs.lock().retain(|_, measurement| now.duration_since(measurement.taken) < MAX_AGE);
    }

    pub(crate) async fn measure_backlogs(&self, reports: &[ShareProgress]) {
        let deadline = Instant::now() + MAX_REPORT_TIME;
        for report in reports {
            let at = TopicIdPartition { topic_id: TopicId(report.topic_id), partition: report.partition };
            let key = (report.group_id.detached(), at);
            match self.measure(&key, report, deadline).await {
                Ok(measurement) => drop(self.0.backlogs.lock().insert(key, measurement)),
                Err(error) => tracing::debug!(group = %key.0, partition = %at, %error, "a backlog is not measured"),
            }
            raftsman_env::task::consume_budget().await;
        }
    }

    async fn measure(
        &self,
        key: &GroupPartition,
        report: &ShareProgress,
        deadline: Instant,
    ) -> Result<Measurement, ErrorCode> {
        let shared = &self.0.shared;
        let (group, at) = key;
        let leader_epoch = shared.leader_epoch(*at).ok_or(ErrorCode::NotLeaderOrFollower)?;
        let image = shared.image();
        let settings = ShareGroupSettings::of(&image, &self.0.config, group);
        let rules = settings.rules(&image, group, at.topic_id);
        let log_start = offset_at(shared, *at, leader_epoch, EARLIEST).await?;
        let truncated = self.truncate_report(*at, leader_epoch, report, deadline).await?;
        let report = truncated.as_ref().unwrap_or(report);
        let start = log_start.max(report.start_offset);
        let has_jobs = image.topic(at.topic_id).is_some_and(|topic| image.has_jobs(group, topic));
        let has_lost_jobs = start > report.start_offset && has_jobs;
        if has_lost_jobs || truncated.is_some() || report.pending_dead_letters > 0 {
            shared.tokio.spawn(boxed(self.clone().catch_up(key.clone(), settings)));
        }
        let end = offset_at(shared, *at, leader_epoch, LATEST).await?;
        let excluded = Vec::from_iter(report.finished.iter().map(|range| range.start_offset..range.end_offset));
        let unfinished = OffsetRanges::new(start..end, excluded.clone());
        let finished = end - unfinished.count();

        let basis = SearchBasis { leader_epoch, state_epoch: report.state_epoch, rules };
        let previous = self.0.backlogs.lock().get(key).cloned();
        let previous = previous.filter(|previous| previous.basis == basis && previous.backlog.finished <= finished);
        let unattended_since = previous.as_ref().and_then(|previous| previous.backlog.unattended_since);
        let (mut searches, mut census) = previous.map(|it| (it.searches, it.census)).unwrap_or_default();
        let now = shared.replicas.wall_time();
        let [oldest, oldest_due] = self.find_oldest(key, &mut searches, basis, start..end, excluded, deadline).await;
        let is_unattended = oldest_due.flatten().is_some() && !self.0.sessions.has(group);
        // The census may use only the first half of a report's time. The second half is reserved for the searches for
        // the oldest due record, because alerts depend on those.
        let deadline = deadline - MAX_REPORT_TIME / 2;
        let is_counted = has_jobs && self.take_census(&mut census, *at, basis, &unfinished, deadline).await == Ok(true);
        let counted = census.count(&unfinished, end, now);
        let records = unfinished.count() - counted.empty;
        let [running, retrying, behind_key] = self.in_flight(key, report.start_offset).map(|count| count.min(records));

        let age = |oldest: DueRecord| Duration::from_millis(now.0.saturating_sub(oldest.since.0).max(0).unsigned_abs());
        let backlog = Backlog {
            records,
            running,
            retrying,
            behind_key,
            scheduled: (is_counted || rules.delay_ms.is_none()).then_some(counted.scheduled),
            finished,
            log_start,
            first_unfinished: start,
            pending_dead_letters: report.pending_dead_letters,
            oldest_due_age: oldest_due.map(|oldest| oldest.map_or(Duration::ZERO, age)),
            oldest_due_offset: oldest_due.flatten().map(|oldest| oldest.offset),
            oldest_age: oldest.map(|oldest| oldest.map_or(Duration::ZERO, age)),
            unattended_since: is_unattended.then(|| unattended_since.unwrap_or_else(Instant::now)),
        };
        Ok(Measurement { backlog, taken: Instant::now(), searches, basis, census })
    }

    /// Finds the oldest due record among the `offsets` that are not `excluded`. The first result includes the records
    /// that wait for a retry, and the second result excludes them. The outer `None` means that the result is unknown
    /// for now.
    async fn find_oldest(
        &self,
        key: &GroupPartition,
        searches: &mut Searches,
        basis: SearchBasis,
        offsets: Range<Offset>,
        mut excluded: Vec<Range<Offset>>,
        deadline: Instant,
    ) -> [Option<Option<DueRecord>>; 2] {
        let now = self.0.shared.replicas.wall_time();
        let mut next_due = None;
        let mut run = async |search: &mut OldestDueSearch, waiting: Vec<(Range<Offset>, WallTime)>| {
            next_due = waiting.iter().map(|(_, due)| *due).chain(next_due).min();
            excluded.extend(waiting.into_iter().map(|(offsets, _)| offsets));
            let candidates = OffsetRanges::new(offsets.clone(), excluded.clone());
            search.begin(&candidates, next_due, now);
            self.search(search, key.1, basis, &candidates, deadline).await.ok()
        };
        let oldest = run(&mut searches.with_retrying, self.known_delays(key, basis.rules, now)).await;
        let retrying = self.known_backoffs(key, now);
        if !oldest.flatten().is_some_and(|it| retrying.iter().any(|(offsets, _)| offsets.contains(&it.offset))) {
            searches.without_retrying = searches.with_retrying;
            return [oldest, oldest];
        }
        [oldest, run(&mut searches.without_retrying, retrying).await]
    }

    /// The report without the offsets that the log has lost, or `None` if it has no such offsets.
    async fn truncate_report(
        &self,
        at: TopicIdPartition,
        leader_epoch: LeaderEpoch,
        report: &ShareProgress,
        deadline: Instant,
    ) -> Result<Option<ShareProgress>, ErrorCode> {
        let history = EpochHistory::from_pairs(&report.epoch_history);
        let max_wait = deadline.saturating_duration_since(Instant::now()).min(MAX_SEARCH_TIME);
        let end = match common_end(&self.0.shared, at, leader_epoch, &history, max_wait).await {
            // An object storage outage must not hide a backlog that begins there.
            Err(FetchError::Bucket) => None,
            end => end.map_err(|error| error.error_code())?,
        };
        let reported_end = report.finished.last().map_or(report.start_offset, |range| range.end_offset);
        Ok(end.filter(|end| *end < reported_end).map(|end| {
            let mut report = ShareProgress { start_offset: report.start_offset.min(end), ..report.clone() };
            report.finished.retain(|range| range.start_offset < end);
            report.finished.iter_mut().for_each(|range| range.end_offset = range.end_offset.min(end));
            report
        }))
    }

    /// Loads a share partition, so that it drops the state of lost records, counts deleted jobs and writes the dead
    /// letters of an earlier leader, even if no member fetches.
    async fn catch_up(self, (group, at): GroupPartition, settings: ShareGroupSettings) {
        match self.partition(&group, at, &settings).await {
            Ok(driver) if driver.check_for_reset(Duration::ZERO).await.is_none() && driver.is_current() => {
                driver.trim_to_log().await
            }
            Ok(_) => {}
            Err(error) => {
                tracing::debug!(%group, partition = %at, %error, "loading waits for the next progress report")
            }
        }
    }

    /// The offset ranges that the loaded share partition already knows to be delayed, and so not due yet.
    fn known_delays(
        &self,
        (group, at): &GroupPartition,
        rules: DeliveryRules,
        now: WallTime,
    ) -> Vec<(Range<Offset>, WallTime)> {
        let Some(driver) = self.loaded(group, *at).filter(|driver| driver.is_current()) else { return Vec::new() };
        driver.view(|machine, _| machine.delayed().filter(|(_, due)| machine.rules() == rules && *due > now).collect())
    }

    /// The records that wait for a retry, and when to look at them again.
    fn known_backoffs(&self, (group, at): &GroupPartition, now: WallTime) -> Vec<(Range<Offset>, WallTime)> {
        let Some(driver) = self.loaded(group, *at).filter(|driver| driver.is_current()) else { return Vec::new() };
        let due = |rest: Duration| WallTime(now.0.saturating_add(rest.min(MAX_ASSUMED_BACKOFF).as_millis() as i64));
        let monotonic = self.0.shared.clock.monotonic();
        driver.view(|machine, _| machine.retrying(monotonic).map(|(offsets, rest)| (offsets, due(rest))).collect())
    }

    /// The numbers of records that are acquired, wait for a retry, and wait for their key.
    fn in_flight(&self, (group, at): &GroupPartition, stored_start: Offset) -> [i64; 3] {
        let Some(driver) = self.loaded(group, *at).filter(|driver| driver.is_current()) else { return [0; 3] };
        let shared = &self.0.shared;
        driver.view(|machine, limits| {
            // A driver notices a purge only with the next periodic check.
            if machine.start() < stored_start {
                return [0; 3];
            }
            let waiting = machine.waiting(shared.clock.monotonic(), shared.replicas.wall_time(), limits);
            [machine.acquired_count(), waiting.backoff, waiting.blocked]
        })
    }

    /// Reads the log for `search`. An error means that the result is unknown for now.
    async fn search(
        &self,
        search: &mut OldestDueSearch,
        at: TopicIdPartition,
        basis: SearchBasis,
        candidates: &OffsetRanges,
        deadline: Instant,
    ) -> Result<Option<DueRecord>, ErrorCode> {
        let deadline = deadline.min(Instant::now() + MAX_SEARCH_TIME);
        let each_record = SearchBasis { rules: DeliveryRules { is_ordered: true, ..basis.rules }, ..basis };
        while let Some(from) = search.next_read(candidates)
            && let Some(inspection) = self.inspect(at, each_record, from, READ_BYTES, deadline).await?
        {
            search.observe(candidates, &inspection, basis.rules.delay_ms, self.0.shared.replicas.wall_time());
            yield_now().await;
        }
        Ok(search.end())
    }

    /// Continues reading the log for `census`. Returns whether the census has covered all records that the group may
    /// read.
    async fn take_census(
        &self,
        census: &mut Census,
        at: TopicIdPartition,
        basis: SearchBasis,
        unfinished: &OffsetRanges,
        deadline: Instant,
    ) -> Result<bool, ErrorCode> {
        let deadline = deadline.min(Instant::now() + MAX_SEARCH_TIME);
        let max_entries = MAX_CENSUS_ENTRIES.min(MAX_CENSUS_ENTRIES_PER_BROKER / self.0.backlogs.lock().len().max(1));
        let without_keys = SearchBasis { rules: DeliveryRules { is_ordered: false, ..basis.rules }, ..basis };
        while let Some(from) = census.next_read(unfinished) {
            if census.is_full(unfinished, max_entries) {
                return Ok(false);
            }
            let Some(inspection) = self.inspect(at, without_keys, from, CENSUS_READ_BYTES, deadline).await? else {
                break;
            };
            census.observe(&inspection, basis.rules, self.0.shared.replicas.wall_time());
            yield_now().await;
        }
        Ok(true)
    }

    /// Reads the records from an offset on. Returns `None` if the group may read no further.
    async fn inspect(
        &self,
        at: TopicIdPartition,
        SearchBasis { leader_epoch, rules, .. }: SearchBasis,
        from: Offset,
        max_bytes: usize,
        deadline: Instant,
    ) -> Result<Option<Inspection>, ErrorCode> {
        if Instant::now() >= deadline {
            return Err(ErrorCode::RequestTimedOut);
        }
        let replicas = &self.0.shared.replicas;
        let read = FetchRead {
            fetch_offset: from,
            current_leader_epoch: Some(leader_epoch),
            last_fetched_epoch: None,
            max_bytes,
            at_least_one: true,
            isolation: if rules.is_read_committed { Isolation::ReadCommitted } else { Isolation::ReadUncommitted },
            allows_follower: false,
        };
        let fetched = replicas.await_fetch(at, read).await.map_err(|error| error.error_code())?;
        if fetched.is_pending {
            return Err(ErrorCode::RequestTimedOut);
        }
        let batches = reading::batches(&fetched)?;
        if batches.is_empty() {
            return Ok(None);
        }
        let found = Vec::from_iter(batches.iter().map(|batch| reading::found(batch, &fetched)));
        let bytes = batches.iter().map(decoding::decoded_bytes).sum();
        let now = replicas.wall_time();
        let inspect = move || decoding::inspect((&batches, &found), from, MAX_DECODED_RECORDS, rules, now);
        decoding::run(bytes, &CallerQuotas::default(), inspect).await?.map(Some).map_err(|_| ErrorCode::CorruptMessage)
    }
}
