//! Stores what brokers report in heartbeats, and schedules the decisions that use it. A log summary describes a replica
//! of a leaderless partition, for electing a leader. A log directory's generation is a counter that reveals whether the
//! directory was restored from an older copy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use raftsman_metadata::{BudgetForecast, Generations, LogReport, LogSummary, MetadataImage, NodeLimits, features};
use raftsman_types::{BrokerEpoch, BrokerId, LeaderEpoch, MonotonicTime, TopicIdPartition};
use rand::Rng;

use super::Actor;
use super::pipeline::Internal;
use super::returns::Returns;
use crate::decide::{
    BrokerReference, BrokerReports, ELECTION_TIMEOUTS, Fitness, MemoryReports, ReportedLog, limits_record,
};
use crate::heartbeat::Heartbeat;

/// How often the log directory generations of running brokers are written to the metadata log. A generation is a
/// counter that reveals whether a directory was restored from an older copy.
const GENERATIONS_INTERVAL: Duration = Duration::from_secs(10);
/// The interval between further election attempts for a partition that is still leaderless after the first retries
/// (`ELECTION_TIMEOUTS`).
const ELECTION_INTERVAL: Duration = Duration::from_secs(300);
/// The maximum number of partitions in one `ElectLeaderless` request, so that elections cannot delay other requests.
const MAX_ELECTIONS: usize = 2000;

#[derive(Debug, Default)]
pub(super) struct Reports {
    pub received: ReceivedReports,
    record_generations_at: Option<MonotonicTime>,
    /// The leaderless partitions, ordered by the time of their next election attempt.
    elections: BTreeSet<(MonotonicTime, TopicIdPartition)>,
}

/// The log directory generations and log summaries that brokers have reported. Each decision gets a copy.
#[derive(Debug, Clone, Default)]
pub(super) struct ReceivedReports {
    pub fitness: Arc<Fitness>,
    pub limits: BTreeMap<BrokerId, NodeLimits>,
    memory: MemoryReports,
    generations: BTreeMap<BrokerId, Generations>,
    partitions: imbl::OrdMap<TopicIdPartition, LeaderlessPartition>,
}

#[derive(Debug, Clone)]
struct LeaderlessPartition {
    leader_epoch: LeaderEpoch,
    logs: BTreeMap<BrokerId, (BrokerEpoch, Option<Arc<LogSummary>>)>,
    last_log_at: MonotonicTime,
    election_at: MonotonicTime,
}

impl Reports {
    pub(super) fn next_deadline(&self) -> Option<MonotonicTime> {
        self.elections.first().map(|(due, _)| *due)
    }

    /// Makes the elections of all leaderless partitions due now. Activation needs this too, because deactivating the
    /// controller drops its queued election requests.
    pub(super) fn repeat_elections(&mut self, now: MonotonicTime) {
        self.elections = self.received.partitions.keys().map(|at| (now, *at)).collect();
        for (_, at) in &self.elections {
            if let Some(partition) = self.received.partitions.get_mut(at) {
                partition.election_at = now;
            }
        }
    }

    fn insert_log(&mut self, now: MonotonicTime, sender: BrokerReference, report: LogReport) {
        let LogReport { at, leader_epoch, log } = report;
        let empty = || LeaderlessPartition { leader_epoch, logs: BTreeMap::new(), last_log_at: now, election_at: now };
        let partition = self.received.partitions.entry(at).or_insert_with(empty);
        if leader_epoch < partition.leader_epoch {
            return;
        }
        if leader_epoch > partition.leader_epoch {
            partition.leader_epoch = leader_epoch;
            partition.logs.clear();
        }
        let entry = (sender.broker_epoch, log);
        if partition.logs.insert(sender.broker, entry.clone()) != Some(entry) {
            self.elections.remove(&(partition.election_at, at));
            self.elections.insert((now, at));
            partition.last_log_at = now;
            partition.election_at = now;
        }
    }

    /// Returns the partitions whose elections are due, and schedules their next attempts. Drops the reports of
    /// partitions that were deleted or whose leader epoch has increased since the reports arrived.
    fn take_due(&mut self, now: MonotonicTime, image: &MetadataImage) -> Vec<TopicIdPartition> {
        let mut due = Vec::new();
        while let Some((time, at)) = self.elections.first().copied().filter(|(time, _)| *time <= now) {
            self.elections.remove(&(time, at));
            let Some(partition) = self.received.partitions.get_mut(&at) else { continue };
            if image.partition(at).is_none_or(|state| state.leader_epoch > partition.leader_epoch) {
                self.received.partitions.remove(&at);
                continue;
            }
            let mut timeouts = ELECTION_TIMEOUTS.iter().map(|timeout| partition.last_log_at + *timeout);
            partition.election_at = timeouts.find(|time| *time > now).unwrap_or(now + ELECTION_INTERVAL);
            self.elections.insert((partition.election_at, at));
            due.push(at);
        }
        due
    }
}

impl<R: Rng> Actor<R> {
    /// Stores a heartbeat's log summaries and log directory generations, unless its broker epoch is stale.
    pub(super) fn take_reports(&mut self, now: MonotonicTime, heartbeat: &mut Heartbeat) {
        let sender = heartbeat.sender;
        let Some(broker) = self.applied.broker(sender.broker) else { return };
        if broker.broker_epoch != sender.broker_epoch {
            return;
        }
        heartbeat.generations.retain(|directory, _| broker.directories.contains(directory));
        self.reports.received.generations.insert(sender.broker, std::mem::take(&mut heartbeat.generations));
        for report in std::mem::take(&mut heartbeat.logs) {
            if self.applied.partition(report.at).is_some_and(|state| state.has_replica(sender.broker)) {
                self.reports.insert_log(now, sender, report);
            }
        }
        if now >= *self.reports.record_generations_at.get_or_insert(now + GENERATIONS_INTERVAL) {
            self.reports.record_generations_at = None;
            self.reports.received.generations.retain(|id, _| self.applied.brokers.contains_key(id));
            self.reports.received.memory.0.retain(|id, _| self.applied.is_active(*id));
            self.request_internally(Internal::RecordGenerations);
        }
        self.take_limits(sender.broker, heartbeat.condition.limits);
        self.reports.received.memory.0.extend(heartbeat.condition.memory.take().map(|memory| (sender.broker, memory)));
    }

    /// For each of a broker's budgets, the failure of another broker that would fill it most.
    pub fn budget_forecasts(&self, broker: BrokerId) -> Vec<BudgetForecast> {
        self.reports.received.memory.worst_cases(&self.applied, broker)
    }

    /// Stores the controllers' limits. A node that is also a running broker reports more exact ones in its heartbeats.
    pub(super) fn take_surveyed_limits(&mut self, all: Vec<(BrokerId, NodeLimits)>) {
        for (node, limits) in all {
            if !self.applied.is_active(node) {
                self.take_limits(node, limits);
            }
        }
    }

    /// Stores a node's limits, which apply immediately. They are also written to the metadata if its level allows that,
    /// so that the next active controller knows the limits of a node that is down.
    fn take_limits(&mut self, node: BrokerId, limits: NodeLimits) {
        self.reports.received.limits.insert(node, limits);
        if limits_record(&self.applied, node, limits).is_some() {
            self.request_internally(Internal::RecordLimits);
        }
    }

    pub(super) fn request_due_elections(&mut self, now: MonotonicTime) {
        if !self.is_active() {
            return;
        }
        // Queue the election directly, because `request_internally` would drop it as a duplicate while an identical
        // request is uncommitted. The election has to run again, because the earlier one did not see the brokers'
        // newest log reports.
        for partitions in self.reports.take_due(now, &self.applied).chunks(MAX_ELECTIONS) {
            self.urgent.push_back(Internal::ElectLeaderless(partitions.to_vec()));
        }
    }
}

/// A view of the brokers' reports at the time of one decision.
pub(super) struct CurrentReports<'a> {
    pub now: MonotonicTime,
    pub image: &'a MetadataImage,
    pub reports: &'a ReceivedReports,
    pub returns: &'a Returns,
}

impl CurrentReports<'_> {
    fn partition(&self, at: TopicIdPartition) -> Option<&LeaderlessPartition> {
        let state = self.image.partition(at).filter(|state| state.leader.is_none())?;
        self.reports.partitions.get(&at).filter(|partition| partition.leader_epoch == state.leader_epoch)
    }
}

impl BrokerReports for CurrentReports<'_> {
    fn fitness(&self) -> &Fitness {
        &self.reports.fitness
    }

    fn log(&self, at: TopicIdPartition, id: BrokerId) -> ReportedLog {
        let Some(broker) = self.image.broker(id).filter(|broker| features::reports_logs(broker)) else {
            return ReportedLog::Unsupported;
        };
        let reported = self.partition(at).and_then(|partition| partition.logs.get(&id));
        match reported.filter(|(broker_epoch, _)| *broker_epoch == broker.broker_epoch) {
            Some((_, Some(log))) => ReportedLog::Known(Arc::clone(log)),
            Some((_, None)) => ReportedLog::Missing,
            None => ReportedLog::Pending,
        }
    }

    fn since_last_log(&self, at: TopicIdPartition) -> Duration {
        self.partition(at).map_or(Duration::ZERO, |partition| self.now.since(partition.last_log_at))
    }

    fn generations(&self, broker: BrokerId) -> Option<&Generations> {
        self.reports.generations.get(&broker)
    }

    fn limits(&self, node: BrokerId) -> Option<NodeLimits> {
        self.reports.limits.get(&node).copied()
    }

    fn memory(&self) -> &MemoryReports {
        &self.reports.memory
    }

    fn has_failed(&self, broker: BrokerId) -> bool {
        self.returns.has_failed(broker)
    }
}
