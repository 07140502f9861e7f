//! Failures and events that leave no trace in a replica's state. `conditions` reports them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_types::{BrokerId, MonotonicTime, TopicIdPartition, TopicPartition};

/// An operation that is retried often counts as failing for this long after its last failure.
const RETRY_GAP: Duration = Duration::from_secs(10);
/// How long a warning about an event lasts.
const EVENT_DURATION: Duration = Duration::from_secs(600);
/// How long a warning about lost records lasts, so that an hourly check sees it.
const LOSS_DURATION: Duration = Duration::from_secs(3600);
const PRUNE_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Trouble {
    OutOfFiles,
    IsrChangeFailed,
    /// The leader is throttling replication to this follower.
    Throttled(BrokerId),
    RemoteReadFailed,
    CopyFailed,
    /// The copier is running, which is a problem only if it takes long.
    Copying,
    PurgeFailed,
    /// Recorded at each retry, until the files are gone.
    RemovalFailed,
    MoveFailed,
    /// This broker has won an unclean election.
    ElectedUncleanly,
    RecordsDropped,
    RemoteGap,
    ReplicaLost,
    /// Replicas were renamed for this reason.
    SetAside(&'static str),
}

impl Trouble {
    /// How long the trouble lasts unless it recurs or is cleared.
    fn duration(self) -> Duration {
        match self {
            Trouble::OutOfFiles | Trouble::IsrChangeFailed | Trouble::Throttled(_) | Trouble::RemoteReadFailed => {
                RETRY_GAP
            }
            Trouble::Copying => 24 * 365 * LOSS_DURATION,
            Trouble::ElectedUncleanly | Trouble::RecordsDropped | Trouble::RemoteGap => LOSS_DURATION,
            Trouble::CopyFailed
            | Trouble::PurgeFailed
            | Trouble::RemovalFailed
            | Trouble::MoveFailed
            | Trouble::ReplicaLost
            | Trouble::SetAside(_) => EVENT_DURATION,
        }
    }
}

/// The occurrences of a trouble without a long gap between them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Streak {
    pub since: MonotonicTime,
    pub last: MonotonicTime,
    until: MonotonicTime,
    /// The cause of the last occurrence.
    pub detail: String,
    /// The names of the affected partitions. Used for troubles whose partitions may be missing from the metadata.
    pub names: BTreeSet<TopicPartition>,
}

/// The streaks of one trouble, for a partition or for the whole broker.
pub(crate) type Streaks = Vec<(Option<TopicIdPartition>, Streak)>;

#[derive(Default)]
pub(crate) struct Troubles(Mutex<TroubleState>);

#[derive(Default)]
struct TroubleState {
    streaks: BTreeMap<(Trouble, Option<TopicIdPartition>), Streak>,
    pruned_at: MonotonicTime,
}

impl Troubles {
    pub fn record(&self, now: MonotonicTime, trouble: Trouble, at: Option<TopicIdPartition>, detail: String) {
        self.record_attempt(now..now, trouble, at, detail);
    }

    /// Records a failed attempt. The streak is extended by the attempt's duration, because the next attempt will
    /// probably take as long to fail.
    pub fn record_attempt(
        &self,
        attempt: std::ops::Range<MonotonicTime>,
        trouble: Trouble,
        at: Option<TopicIdPartition>,
        detail: String,
    ) {
        let now = attempt.end;
        let mut state = self.0.lock();
        let earlier = state.streaks.remove(&(trouble, at)).filter(|earlier| attempt.start < earlier.until);
        let (since, names) = earlier.map_or((attempt.start, BTreeSet::new()), |it| (it.since, it.names));
        let until = now + trouble.duration() + now.since(attempt.start);
        state.streaks.insert((trouble, at), Streak { since, last: now, until, detail, names });
        if now.since(state.pruned_at) >= PRUNE_INTERVAL {
            state.pruned_at = now;
            state.streaks.retain(|_, streak| now < streak.until);
        }
    }

    /// Records a trouble of the whole broker, and adds `name` to the affected partitions.
    pub fn record_named(&self, now: MonotonicTime, trouble: Trouble, name: Option<TopicPartition>) {
        self.record(now, trouble, None, String::new());
        if let Some(streak) = self.0.lock().streaks.get_mut(&(trouble, None)) {
            streak.names.extend(name);
        }
    }

    pub fn clear(&self, trouble: Trouble, at: Option<TopicIdPartition>) {
        self.0.lock().streaks.remove(&(trouble, at));
    }

    pub fn current(&self, now: MonotonicTime) -> BTreeMap<Trouble, Streaks> {
        let mut current = BTreeMap::<_, Streaks>::new();
        for ((trouble, at), streak) in self.0.lock().streaks.iter().filter(|(_, streak)| now < streak.until) {
            current.entry(*trouble).or_default().push((*at, streak.clone()));
        }
        current
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_streak_survives_slow_attempts_and_ends_without_further_ones() {
        let troubles = Troubles::default();
        let at = |seconds: u64| MonotonicTime::from_millis(1000 * seconds);
        let fail = |from, to| troubles.record_attempt(at(from)..at(to), Trouble::RemoteReadFailed, None, String::new());
        let since = |now| troubles.current(at(now)).into_values().next().map(|streaks| streaks[0].1.since);
        fail(1, 21);
        assert_eq!(since(41), Some(at(1)));
        fail(22, 42);
        assert_eq!([since(71), since(72)], [Some(at(1)), None]);
        fail(80, 80);
        assert_eq!([since(89), since(90)], [Some(at(80)), None]);
    }
}
