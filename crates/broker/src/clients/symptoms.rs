//! Notices that requests keep failing, whatever the cause.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU8, AtomicU64};
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_protocol::ApiKey;
use raftsman_types::{MonotonicTime, Recurrence, Streak, Streaks};

use super::{Failure, Identity};

/// Requests have to fail for 30 s. The gap allows for an application that restarts after each error.
const FAILURES: Recurrence = Recurrence::of_seconds(21, 30);
/// Further failing clients are not tracked.
const MAX_STREAKS: usize = 256;

/// What an application needs a broker for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Work {
    Writes,
    Commits,
    Membership,
    Transactions,
}

impl Work {
    /// The work of a request to a coordinator.
    pub fn of(api: ApiKey) -> Option<Work> {
        use ApiKey::*;
        match api {
            OffsetCommit => Some(Work::Commits),
            JoinGroup | Heartbeat | ConsumerGroupHeartbeat | ShareGroupHeartbeat | StreamsGroupHeartbeat => {
                Some(Work::Membership)
            }
            InitProducerId | AddPartitionsToTxn | AddOffsetsToTxn | TxnOffsetCommit | EndTxn => {
                Some(Work::Transactions)
            }
            _ => None,
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Work::Writes => "writes",
            Work::Commits => "offset commits",
            Work::Membership => "joins of groups",
            Work::Transactions => "transactions",
        }
    }
}

/// A client whose requests of one kind have all failed for a while.
#[derive(Debug, Clone)]
pub(crate) struct Symptom {
    pub work: Work,
    pub client: Identity,
    pub last: Failure,
    pub age: Duration,
    /// Whether no other client has succeeded meanwhile.
    pub affects_all: bool,
    /// Whether no work of another kind has succeeded either.
    pub is_alone: bool,
}

pub(crate) struct Symptoms {
    /// The second of the last success of each [`Work`], plus one.
    succeeded: [AtomicU64; 4],
    streaks: Mutex<Streaks<(Work, Identity), Failure>>,
}

impl Default for Symptoms {
    fn default() -> Symptoms {
        Symptoms { succeeded: Default::default(), streaks: Mutex::new(Streaks::new(MAX_STREAKS)) }
    }
}

/// The kinds of work whose last request on a connection has not failed, as bits. Their successes take no lock.
#[derive(Default)]
pub struct Working(AtomicU8);

impl Symptoms {
    pub fn on_success(&self, work: Work, connection: &Working, client: impl FnOnce() -> Identity, now: MonotonicTime) {
        let (succeeded, second) = (&self.succeeded[work as usize], now.as_millis() / 1000 + 1);
        // All threads share the cache line, so it is written only once a second.
        if succeeded.load(Relaxed) < second {
            succeeded.store(second, Relaxed);
        }
        if connection.0.load(Relaxed) & 1 << work as u8 == 0 {
            connection.0.fetch_or(1 << work as u8, Relaxed);
            self.streaks.lock().end(&(work, client()));
        }
    }

    pub fn on_failure(&self, work: Work, connection: &Working, client: Identity, failure: Failure) {
        connection.0.fetch_and(!(1 << work as u8), Relaxed);
        self.streaks.lock().record(failure.at, FAILURES, (work, client), failure);
    }

    pub fn lasting(&self, now: MonotonicTime) -> Vec<Symptom> {
        let symptom = |((work, client), Streak { since, latest: last, .. }): (&(Work, Identity), &Streak<Failure>)| {
            let is_long_ago = |second: &AtomicU64| {
                last.at.since(MonotonicTime::from_millis(second.load(Relaxed).saturating_sub(1) * 1000))
                    >= FAILURES.min_length
            };
            let (affects_all, is_alone) =
                (is_long_ago(&self.succeeded[*work as usize]), self.succeeded.iter().all(is_long_ago));
            Symptom {
                work: *work,
                client: client.clone(),
                last: last.clone(),
                age: now.since(*since),
                affects_all,
                is_alone,
            }
        };
        self.streaks.lock().lasting(now).map(symptom).collect()
    }
}

#[cfg(test)]
mod tests {
    use raftsman_types::ErrorCode;

    use super::*;
    use crate::clients::Subject;

    /// One letter every ten seconds: `f` is a failure of the first client, `s` its success, and `o` another's success.
    /// Returns whether all clients are affected, if there is a symptom.
    fn after(history: &str) -> Option<bool> {
        let (symptoms, connections) = (Symptoms::default(), [Working::default(), Working::default()]);
        let client = |id: &str| Identity { host: [127, 0, 0, 1].into(), user: None, client_id: id.into() };
        let mut now = MonotonicTime::default();
        for (letter, step) in history.chars().zip(0..) {
            now = MonotonicTime::from_millis(step * 10_000);
            let failure = Failure::new(None, ErrorCode::InvalidTimestamp, Subject::None, "", now);
            match letter {
                'f' => symptoms.on_failure(Work::Writes, &connections[0], client("first"), failure),
                's' => symptoms.on_success(Work::Writes, &connections[0], || client("first"), now),
                'o' => symptoms.on_success(Work::Writes, &connections[1], || client("other"), now),
                _ => {}
            }
        }
        symptoms.lasting(now).first().map(|symptom| symptom.affects_all)
    }

    #[test]
    fn only_lasting_failures_without_a_success_are_symptoms() {
        for (history, expected) in [
            ("fff", None),
            ("ffff", Some(true)),
            ("sf.f.f", Some(true)),
            ("f..f..f", None),
            ("ffsff", None),
            ("ffffs", None),
            ("ffff...", None),
            ("fofof", Some(false)),
            ("ffffo", Some(false)),
            ("fofff", Some(true)),
        ] {
            assert_eq!(after(history), expected, "{history}");
        }
    }
}
