//! The backlog of share groups in the partitions that this broker leads. It is measured whenever a share coordinator
//! reports a group's progress.

use std::ops::Range;
use std::time::{Duration, Instant};

use raftsman_coordinator::share_partition::{DeliveryRules, DueRecord, OffsetRanges, OldestDueSearch};
use raftsman_net::runtime::boxed;
use raftsman_protocol::Str;
use raftsman_protocol::messages::report_share_progress::ShareProgress;
use raftsman_replica::{FetchRead, Isolation};
use raftsman_types::{ErrorCode, LeaderEpoch, Offset, TopicId, TopicIdPartition, WallTime};

use super::offsets::{EARLIEST, LATEST, offset_at};
use super::{GroupPartition, ShareGroupSettings, ShareService, decoding, reading};
use crate::quotas::CallerQuotas;

/// A measurement is dropped at this age, because its group was deleted or its share coordinator is unavailable.
const MAX_AGE: Duration = Duration::from_secs(30);
/// How long the logs may be searched for one report, and for one partition. A search resumes with the next report.
const MAX_REPORT_TIME: Duration = Duration::from_secs(1);
const MAX_SEARCH_TIME: Duration = Duration::from_millis(100);
const READ_BYTES: usize = 32 * 1024;
const MAX_DECODED_RECORDS: usize = 20_000;

/// The records that a share group has not finished in one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backlog {
    pub records: i64,
    pub pending_dead_letters: i64,
    /// How long the oldest due record has been due. Zero if no record is due, and `None` if that is unknown.
    pub oldest_due_age: Option<Duration>,
    pub oldest_due_offset: Option<Offset>,
}

#[derive(Clone, Copy)]
pub(super) struct Measurement {
    pub backlog: Backlog,
    taken: Instant,
    search: OldestDueSearch,
    basis: SearchBasis,
    /// The log end offset minus the backlog. Only an offset reset lowers it.
    finished: i64,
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
            tokio::task::coop::consume_budget().await;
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
        let start = offset_at(shared, *at, leader_epoch, EARLIEST).await?.max(report.start_offset);
        let has_lost_jobs = start > report.start_offset && shared.is_queue(group, *at);
        if has_lost_jobs || report.pending_dead_letters > 0 {
            shared.tokio.spawn(boxed(self.clone().catch_up(key.clone(), settings)));
        }
        let end = offset_at(shared, *at, leader_epoch, LATEST).await?;
        let mut excluded = Vec::from_iter(report.finished.iter().map(|range| range.start_offset..range.end_offset));
        let records = OffsetRanges::new(start..end, excluded.clone()).count();
        let finished = end - records;

        let basis = SearchBasis { leader_epoch, state_epoch: report.state_epoch, rules };
        let previous = self.0.backlogs.lock().get(key).copied();
        let previous = previous.filter(|previous| previous.basis == basis && previous.finished <= finished);
        let mut search = previous.map(|previous| previous.search).unwrap_or_default();
        let now = shared.replicas.wall_time();
        let delayed = self.known_delays(key, rules, now);
        excluded.extend(delayed.iter().map(|(offsets, _)| offsets.clone()));
        let candidates = OffsetRanges::new(start..end, excluded);
        search.begin(&candidates, delayed.iter().map(|(_, due)| *due).min(), now);
        let deadline = deadline.min(Instant::now() + MAX_SEARCH_TIME);
        let oldest = self.search(&mut search, *at, basis, &candidates, deadline).await.ok();

        let age = |oldest: DueRecord| Duration::from_millis(now.0.saturating_sub(oldest.since.0).max(0).unsigned_abs());
        let backlog = Backlog {
            records,
            pending_dead_letters: report.pending_dead_letters,
            oldest_due_age: oldest.map(|oldest| oldest.map_or(Duration::ZERO, age)),
            oldest_due_offset: oldest.flatten().map(|oldest| oldest.offset),
        };
        Ok(Measurement { backlog, taken: Instant::now(), search, basis, finished })
    }

    /// Loads a share partition, so that it counts deleted jobs and writes the dead letters of an earlier leader, even if
    /// no member fetches.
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

    /// The records of which a loaded share partition already knows that they are not due.
    fn known_delays(
        &self,
        (group, at): &GroupPartition,
        rules: DeliveryRules,
        now: WallTime,
    ) -> Vec<(Range<Offset>, WallTime)> {
        let Some(driver) = self.loaded(group, *at).filter(|driver| driver.is_current()) else { return Vec::new() };
        driver.view(|machine, _| machine.delayed().filter(|(_, due)| machine.rules() == rules && *due > now).collect())
    }

    /// Reads the log for `search`. An error means that the result is unknown for now.
    async fn search(
        &self,
        search: &mut OldestDueSearch,
        at: TopicIdPartition,
        SearchBasis { leader_epoch, rules, .. }: SearchBasis,
        candidates: &OffsetRanges,
        deadline: Instant,
    ) -> Result<Option<DueRecord>, ErrorCode> {
        let replicas = &self.0.shared.replicas;
        let isolation = if rules.is_read_committed { Isolation::ReadCommitted } else { Isolation::ReadUncommitted };
        while let Some(from) = search.next_read(candidates) {
            if Instant::now() >= deadline {
                return Err(ErrorCode::RequestTimedOut);
            }
            let read = FetchRead {
                fetch_offset: from,
                current_leader_epoch: Some(leader_epoch),
                last_fetched_epoch: None,
                max_bytes: READ_BYTES,
                at_least_one: true,
                isolation,
                allows_follower: false,
            };
            let fetched = replicas.await_fetch(at, read).await.map_err(|error| error.error_code())?;
            if fetched.is_pending {
                return Err(ErrorCode::RequestTimedOut);
            }
            let batches = reading::batches(&fetched)?;
            if batches.is_empty() {
                break;
            }
            let found = Vec::from_iter(batches.iter().map(|batch| reading::found(batch, &fetched)));
            let bytes = batches.iter().map(decoding::decoded_bytes).sum();
            let now = replicas.wall_time();
            let each_record = DeliveryRules { is_ordered: true, ..rules };
            let inspect = move || decoding::inspect((&batches, &found), from, MAX_DECODED_RECORDS, each_record, now);
            let inspection = decoding::run(bytes, &CallerQuotas::default(), inspect).await?;
            search.observe(candidates, &inspection.map_err(|_| ErrorCode::CorruptMessage)?, rules.delay_ms, now);
            tokio::task::yield_now().await;
        }
        Ok(search.end())
    }
}
