//! Decides whether failed attempts show that a queue's workers are broken, rather than a few of its jobs.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use raftsman_conditions::table::MIN_FAILING_JOBS;
use raftsman_env::time::Instant;
use raftsman_types::Offset;

/// The minimum number of different jobs that must fail on a broker before that broker reports a streak, regardless of
/// how many brokers lead the queue's partitions.
const MIN_JOBS_PER_LEADER: usize = 3;
/// Attempts must fail in this many periods of `ROUND`, so that one bad batch and one late failure do not count as a
/// streak.
const MIN_ROUNDS: u32 = 3;
const ROUND: Duration = Duration::from_secs(10);
/// A streak ends after this time without a failure. It exceeds the usual job timeouts.
const MAX_PAUSE: Duration = Duration::from_secs(90);

/// Failed attempts without a success between them.
#[derive(Clone)]
pub(super) struct Streak {
    pub began: Instant,
    pub attempts: u64,
    /// The number of jobs that had succeeded before the streak.
    succeeded: u64,
    /// The partitions and offsets of the first [`MIN_FAILING_JOBS`] jobs.
    jobs: BTreeSet<(i32, Offset)>,
    /// For each partition, the offset after the last job that has failed.
    failed_ends: BTreeMap<i32, Offset>,
    /// `failed_ends` when the streak began. Earlier jobs failed while others succeeded, so their retries prove nothing.
    retries_below: BTreeMap<i32, Offset>,
    rounds: u32,
    round_began: Instant,
    last_failure: Instant,
}

impl Streak {
    /// `previous` is the streak that has ended last.
    pub fn new(previous: Option<Streak>, succeeded: u64, now: Instant) -> Streak {
        let recent = previous.filter(|previous| now.duration_since(previous.last_failure) < MAX_PAUSE);
        let failed_ends = recent.map(|previous| previous.failed_ends).unwrap_or_default();
        Streak {
            began: now,
            attempts: 0,
            succeeded,
            jobs: BTreeSet::new(),
            retries_below: failed_ends.clone(),
            failed_ends,
            rounds: 1,
            round_began: now,
            last_failure: now,
        }
    }

    pub fn add(&mut self, partition: i32, failed: &[Range<Offset>], now: Instant) {
        for offsets in failed {
            self.attempts += offsets.end.abs_diff(offsets.start);
            let end = self.failed_ends.entry(partition).or_default();
            *end = offsets.end.max(*end);
            let first_new = self.retries_below.get(&partition).map_or(offsets.start, |end| offsets.start.max(*end));
            for offset in first_new..offsets.end {
                if self.jobs.len() == MIN_FAILING_JOBS {
                    break;
                }
                self.jobs.insert((partition, offset));
            }
        }
        if now.duration_since(self.round_began) >= ROUND {
            self.rounds += 1;
            self.round_began = now;
        }
        self.last_failure = now;
    }

    pub fn has_ended(&self, succeeded: u64, now: Instant) -> bool {
        succeeded != self.succeeded || now.duration_since(self.last_failure) >= MAX_PAUSE
    }

    /// The number of different jobs that have failed, up to [`MIN_FAILING_JOBS`]. Returns 0 until the streak has lasted
    /// for `MIN_ROUNDS` rounds.
    pub fn failing_jobs(&self) -> usize {
        if self.rounds >= MIN_ROUNDS { self.jobs.len() } else { 0 }
    }

    /// Whether this broker has seen its share of the failing jobs, if the topic has this many `leaders`.
    pub fn is_significant(&self, leaders: usize) -> bool {
        self.failing_jobs() >= MIN_FAILING_JOBS.div_ceil(leaders.max(1)).max(MIN_JOBS_PER_LEADER)
    }
}
