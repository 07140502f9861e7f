//! Aggregated log messages about replica events, which operators see at the default log level.
//!
//! One cause often affects thousands of partitions within a moment. The affected partitions are counted, and logged in
//! one line once the incident stops recurring.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_types::{BrokerId, MonotonicTime, TopicIdPartition, listed_of, plural};
use tracing::Level;

use crate::conditions::events::Event;

/// An incident's aggregated line is logged once the incident has not recurred for this long.
const QUIET: Duration = Duration::from_millis(500);
/// An incident that keeps recurring is logged at this interval.
const MAX_DELAY: Duration = Duration::from_secs(5);
const MAX_EXAMPLES: usize = 3;
/// The minimum time between two log lines about a lost connection to the same broker.
const LOST_INTERVAL: Duration = Duration::from_secs(1);

/// Something that happened to a partition.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Incident {
    LeftIsr {
        broker: BrokerId,
        cause: &'static str,
        /// Whether fewer replicas than `min.insync.replicas` are left.
        too_few: bool,
    },
    JoinedIsr(BrokerId),
    Truncated {
        leader: BrokerId,
        /// Whether records below the high watermark were dropped.
        committed: bool,
    },
    Restarted {
        leader: BrokerId,
    },
    RestartedAtRemoteEnd,
    RemoteGap,
    ProducersWait,
    NoBucket,
    LeaderEpochBehindLog,
    LeaderEpochFarBehindLog,
    EpochUsedTwice {
        follower: BrokerId,
    },
    Deleted(&'static str),
    SetAside(&'static str),
    Retained,
    InvalidSetting(String),
    Lost,
    NeverCreated,
    Leaderless(&'static str),
}

impl Incident {
    fn level(&self) -> Level {
        match self {
            Incident::JoinedIsr(_) | Incident::Truncated { committed: false, .. } | Incident::Deleted(_) => Level::INFO,
            Incident::LeftIsr { cause: STOPS, too_few: false, .. } | Incident::Restarted { .. } => Level::INFO,
            Incident::LeaderEpochFarBehindLog | Incident::Lost | Incident::Leaderless(_) | Incident::NoBucket => {
                Level::ERROR
            }
            _ => Level::WARN,
        }
    }

    /// The event to record, if the incident causes a temporary health warning.
    pub fn event(&self) -> Option<Event> {
        match self {
            Incident::Truncated { committed: true, .. } => Some(Event::RecordsDropped),
            Incident::RemoteGap => Some(Event::RemoteGap),
            Incident::Lost => Some(Event::ReplicaLost),
            _ => None,
        }
    }

    fn line(&self, partitions: &str) -> String {
        match self {
            Incident::LeftIsr { broker, cause, too_few } => {
                let effect = if *too_few { BELOW_MIN_ISR } else { "" };
                format!("broker {broker} left the in-sync replicas of {partitions}: {cause}{effect}")
            }
            Incident::JoinedIsr(broker) => {
                format!("broker {broker} joined the in-sync replicas of {partitions}: it has caught up")
            }
            Incident::Truncated { leader, committed: true } => format!(
                "dropped committed records of {partitions} to follow broker {leader}: those that it lacks, as after an \
                 unclean election or a restored backup, are lost"
            ),
            Incident::Truncated { leader, committed: false } => {
                format!("truncated the logs of {partitions}: their leader, broker {leader}, lacks these records")
            }
            Incident::Restarted { leader } => format!(
                "emptied the logs of {partitions} to copy them again: their leader, broker {leader}, has deleted or compacted \
                 the records that would continue them"
            ),
            Incident::RestartedAtRemoteEnd => format!(
                "emptied the local logs of {partitions} to lead them: object storage has committed records that they \
                 lack, as after an unclean election"
            ),
            Incident::RemoteGap => {
                format!("neither object storage nor the disk has some records of {partitions}: consumers skip them")
            }
            Incident::ProducersWait => format!("a file of {partitions} is corrupt: {PRODUCERS_WAIT}"),
            Incident::NoBucket => format!(
                "this broker has no object storage, so it neither reads nor expires the older records of \
                 {partitions}: set remote.log.storage.system.enable and remote.storage.url on every broker"
            ),
            Incident::LeaderEpochBehindLog => format!(
                "asking the controller for higher leader epochs of {partitions}: the logs are newer than the metadata, as \
                 after a restored backup. This is normal when a mirror topic moves to its source's log start"
            ),
            Incident::LeaderEpochFarBehindLog => format!(
                "this broker neither leads nor follows {partitions} and waits for a new leader epoch: that of the \
                 log is so far above the metadata's that the files are probably corrupt"
            ),
            Incident::EpochUsedTwice { follower } => format!(
                "broker {follower} has to drop records of {partitions}: this leader has others under the same offsets and \
                 leader epochs, as after a restored backup"
            ),
            Incident::Deleted(reason) => format!("deleted the replicas of {partitions}: {reason}"),
            Incident::SetAside(reason) => format!("the replicas of {partitions} are renamed and kept: {reason}"),
            Incident::Retained => format!("the outdated metadata assigns {partitions} to other brokers: {RETAINED}"),
            Incident::InvalidSetting(error) => {
                format!("records of {partitions} may not expire until this is corrected with kafka-configs: {error}")
            }
            Incident::Lost => {
                format!("the replicas of {partitions} are lost, and their records: this broker registers without them")
            }
            Incident::Leaderless(remedy) => format!("there is no leader for {partitions}: {remedy}"),
            Incident::NeverCreated => {
                format!("the replicas of {partitions} were never created: this broker registers without them")
            }
        }
    }
}

pub(crate) const UNKNOWN_TOPIC: &str =
    "the cluster has no topic with the id in their partition.metadata; remove them if their topics were deleted";
pub(crate) const REPLICA_MISSING: &str = "this broker's replicas, or their log directory, are missing; mount the disk, check log.dirs and restart the \
     broker; an unclean leader election discards their records";
pub(crate) const REPLICA_UNCONFIRMED: &str = "no replica is known to be complete, but this broker has records; start the brokers \
    of all replicas; only if some are lost, run kafka-leader-election --election-type unclean, which elects the most \
    complete running replica";
pub(crate) const EMPTY_LEADER: &str =
    "their leaders have none of their records, as after an unclean election of an empty replica";
const RETAINED: &str = "the replicas stay until deletion is resumed, and then become *-stray; to use them, reassign the partitions to this broker";
const PRODUCERS_WAIT: &str = "idempotent producers and transactions wait for a repair or another leader, because \
    this broker may not know their last batches; run raftsman health";
const BELOW_MIN_ISR: &str = "; fewer than min.insync.replicas are left, so acks=all is rejected";
/// The cause of [`Incident::LeftIsr`] in a controlled shutdown. It is logged at INFO level, unless the ISR falls
/// below `min.insync.replicas`.
pub(crate) const STOPS: &str = "it is stopping";
/// The cause of [`Incident::LeftIsr`] if neither the leader nor the metadata shows a more specific cause.
pub(crate) const TAKEN_OUT: &str = "the controller removed it; the active controller's log says why";

struct IncidentCount {
    count: usize,
    /// The partitions that are already included in `count`, so that a repeated incident counts each partition once.
    counted: BTreeSet<TopicIdPartition>,
    /// The examples for the log line. Each has its text, and its partition if that partition is in `counted`.
    examples: Vec<(Option<TopicIdPartition>, String)>,
    first: MonotonicTime,
    last: MonotonicTime,
}

impl IncidentCount {
    fn due(&self) -> MonotonicTime {
        (self.last + QUIET).min(self.first + MAX_DELAY)
    }

    fn partitions(&self) -> String {
        let partitions = format!("{} partition{}", self.count, plural(self.count));
        let examples: Vec<String> = self.examples.iter().map(|(_, text)| text.clone()).collect();
        if examples.is_empty() { partitions } else { format!("{partitions} ({})", listed_of(&examples, self.count)) }
    }
}

/// The last logged loss of the replication connections to another broker.
struct LostConnection {
    at: MonotonicTime,
    is_back: bool,
}

#[derive(Default)]
pub(crate) struct Incidents {
    tallies: Mutex<BTreeMap<Incident, IncidentCount>>,
    connections: Mutex<BTreeMap<BrokerId, LostConnection>>,
}

impl Incidents {
    /// Records why `broker` left ISRs. `cause` replaces the generic cause in the broker's `LeftIsr` incidents that have
    /// not been logged yet.
    pub fn explain_leaving(&self, broker: BrokerId, cause: &'static str) {
        let mut tallies = self.tallies.lock();
        for too_few in [false, true] {
            if let Some(tally) = tallies.remove(&Incident::LeftIsr { broker, cause: TAKEN_OUT, too_few }) {
                let explained = tallies.entry(Incident::LeftIsr { broker, cause, too_few });
                let count = tally.count;
                explained.and_modify(|known| known.count += count).or_insert(tally);
            }
        }
    }

    pub fn next_due(&self) -> Option<MonotonicTime> {
        self.tallies.lock().values().map(IncidentCount::due).min()
    }

    /// Removes the incidents that are due to be logged, and returns one log line for each, oldest incident first.
    pub fn take_due(&self, now: MonotonicTime) -> Vec<(Level, String)> {
        let mut due: Vec<_> = self.tallies.lock().extract_if(.., |_, tally| tally.due() <= now).collect();
        due.sort_by_key(|(_, tally)| tally.first);
        due.iter().map(|(incident, tally)| (incident.level(), incident.line(&tally.partitions()))).collect()
    }

    pub fn log_due(&self, now: MonotonicTime) {
        for (level, line) in self.take_due(now) {
            match level {
                Level::ERROR => tracing::error!("{line}"),
                Level::WARN => tracing::warn!("{line}"),
                _ => tracing::info!("{line}"),
            }
        }
    }

    /// Logs all incidents, due or not. Call it when the broker stops.
    pub fn log_all(&self, now: MonotonicTime) {
        self.log_due(now + QUIET);
    }

    /// Records an incident for one partition. If `at` is given, that partition is counted only once per log line.
    /// `example` returns the partition's name and any details. Returns whether the example was added to the pending log
    /// line, which lists at most `MAX_EXAMPLES`.
    pub fn count(
        &self,
        now: MonotonicTime,
        at: Option<TopicIdPartition>,
        incident: Incident,
        example: impl FnOnce() -> String,
    ) -> bool {
        let mut tallies = self.tallies.lock();
        let empty = IncidentCount { count: 0, counted: BTreeSet::new(), examples: Vec::new(), first: now, last: now };
        let tally = tallies.entry(incident).or_insert(empty);
        tally.count += usize::from(at.is_none_or(|at| tally.counted.insert(at)));
        tally.last = now;
        let example = (tally.examples.len() < MAX_EXAMPLES).then(example);
        let example = example.filter(|example| tally.examples.iter().all(|(_, text)| text != example));
        example.map(|example| tally.examples.push((at, example))).is_some()
    }

    /// Removes a partition from an incident that has not been logged yet, because the problem is already over.
    pub fn withdraw(&self, at: TopicIdPartition, incident: &Incident) {
        let mut tallies = self.tallies.lock();
        let Some(tally) = tallies.get_mut(incident) else { return };
        tally.count -= usize::from(tally.counted.remove(&at));
        tally.examples.retain(|(partition, _)| *partition != Some(at));
        if tally.count == 0 {
            tallies.remove(incident);
        }
    }

    /// Logs that a replication stream to or from `broker` broke or cannot be opened. The streams in both directions
    /// share one warning. An expected loss is logged only at debug level.
    pub fn connection_lost(
        &self,
        now: MonotonicTime,
        broker: BrokerId,
        cause: &str,
        is_expected: bool,
        has_contact: bool,
    ) {
        let mut connections = self.connections.lock();
        let is_news = connections.get(&broker).is_none_or(|lost| lost.is_back && now.since(lost.at) >= LOST_INTERVAL);
        if !is_news || is_expected {
            return tracing::debug!(%broker, "no replication stream: {cause}");
        }
        connections.insert(broker, LostConnection { at: now, is_back: false });
        drop(connections);
        // HTTP/2 and the operating system use these words for a socket that the other side closed.
        let is_closed = ["broken pipe", "connection reset"].iter().any(|words| cause.to_lowercase().contains(words));
        let cause = match (is_closed, has_contact) {
            (false, _) => cause,
            (true, true) => "it closed the connection without notice, as a killed process does",
            (true, false) => "it closed the connection, perhaps because this broker was stalled or unreachable",
        };
        tracing::warn!("lost the replication connection to broker {broker}: {cause}");
    }

    /// Logs that a stream to or from another broker is open again, if its loss was logged.
    pub fn connection_opened(&self, now: MonotonicTime, broker: BrokerId) {
        let mut connections = self.connections.lock();
        if let Some(lost) = connections.get_mut(&broker).filter(|lost| !lost.is_back) {
            lost.is_back = true;
            let seconds = now.since(lost.at).as_secs_f64();
            tracing::info!("replicating with broker {broker} again, after {seconds:.1} s");
        }
    }
}
