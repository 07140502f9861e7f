//! Leader election for a partition in which no in-sync replica can lead. Each replica's broker reports the state of its
//! log, and the controller compares these reports to choose the leader.
//!
//! A broker reports a log only after it sees that the partition has no leader. So if a report is missing, the
//! controller leaves the partition without a leader, and repeats the election later.

use std::time::Duration;

use raftsman_metadata::{BrokerState, LogSummary, MetadataImage, PartitionImage, RecoveryState, TopicImage};
use raftsman_types::{BrokerId, DirectoryId, TopicIdPartition};

use super::election::{Election, Target, directory_of, is_in_missing_directory};
use crate::decide::context::{Liveness, Motive, ReportedLog};

/// How long an election waits for other replicas to report their logs if the only candidate has just rejoined. After an
/// outage of several brokers, the first broker to rejoin may not have the most complete log.
const SECOND_CANDIDATE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long an election waits for a running broker to report its log or to be unfenced, before it continues without
/// that broker.
const RUNNING_BROKER_TIMEOUT: Duration = Duration::from_secs(5);
/// How long an automatic unclean election is delayed so that a crashed broker can return with its replica. The delay
/// applies only if electing now could lose much of the log: the only candidate may have been restored from an old disk
/// snapshot, or all candidates are still being added by a reassignment.
const FAILED_BROKER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long an automatic unclean election waits for an unavailable replica whose broker is not known to have crashed,
/// for example after a controlled shutdown. It applies instead of `FAILED_BROKER_TIMEOUT`. The value is Kafka's
/// `unclean.recovery.timeout.ms`.
const MAINTENANCE_TIMEOUT: Duration = Duration::from_secs(300);

/// The controller retries a leaderless partition's election after each of these delays, measured from the partition's
/// last log report. Must be in ascending order.
pub const ELECTION_TIMEOUTS: [Duration; 4] =
    [SECOND_CANDIDATE_TIMEOUT, RUNNING_BROKER_TIMEOUT, FAILED_BROKER_TIMEOUT, MAINTENANCE_TIMEOUT];

pub(super) struct Elected {
    pub leader: BrokerId,
    /// Whether the leader may lack committed records.
    pub is_unclean: bool,
}

pub(super) struct Outage<'a> {
    election: &'a Election<'a>,
    image: &'a MetadataImage,
    topic: &'a TopicImage,
    before: &'a PartitionImage,
    wanted: &'a Target,
    logs: Vec<(BrokerId, ReportedLog)>,
    since_last_log: Duration,
}

impl<'a> Outage<'a> {
    pub fn new(
        election: &'a Election<'a>,
        topic: &'a TopicImage,
        partition: i32,
        before: &'a PartitionImage,
        wanted: &'a Target,
    ) -> Outage<'a> {
        let at = TopicIdPartition { topic_id: topic.id, partition };
        let reports = election.context.reports;
        // Ignore a registering broker's last log report, because it was sent before the broker restarted.
        let log = |id| if wanted.registering == Some(id) { ReportedLog::Pending } else { reports.log(at, id) };
        let logs = before.replicas.iter().map(|id| (*id, log(*id))).collect();
        let since_last_log = reports.since_last_log(at);
        Outage { election, image: election.draft.image(), topic, before, wanted, logs, since_last_log }
    }

    /// Whether the reported logs prove that replica `id` lacks committed records that another replica has.
    pub fn is_proven_incomplete(&self, id: BrokerId) -> bool {
        self.witnesses_against(id).next().is_some()
    }

    fn witnesses_against(&self, id: BrokerId) -> impl Iterator<Item = BrokerId> {
        let log = self.log(id);
        let witnesses = self.known_logs().filter(move |(_, other)| log.is_some_and(|log| other.proves_incomplete(log)));
        witnesses.map(|(witness, _)| witness)
    }

    /// Looks for a leader in four stages: the ELR, the last known leader, the most complete replica if log directories
    /// were restored from older copies, and an unclean election. The first stage that has a candidate decides. Returns
    /// `None` if there is no candidate, or if that stage has to wait for other brokers.
    pub fn elect(&self, leaderless: &PartitionImage) -> Option<Elected> {
        let eligible: Vec<BrokerId> = leaderless.elr.iter().copied().filter(|id| self.is_acceptable(*id)).collect();
        if !eligible.is_empty() {
            let has_space = Vec::from_iter(eligible.iter().copied().filter(|id| !self.may_be_full(*id)));
            let trusted = if self.awaits_last_leader(leaderless) { has_space } else { eligible };
            return Some(Elected { leader: self.best_of_trusted(&trusted)?, is_unclean: false });
        }
        let leader = match self.last_known_candidate(leaderless) {
            Some(last_known) => self.best_of_trusted(&[last_known]),
            None => self.elect_after_rollback(leaderless).or_else(|| self.elect_unclean(leaderless)),
        };
        leader.map(|leader| Elected { leader, is_unclean: true })
    }

    /// Whether a broker's disk is full, or a newly active controller has yet to hear from the broker.
    fn may_be_full(&self, id: BrokerId) -> bool {
        let context = self.election.context;
        context.reports.fitness().is_full(id) || (context.liveness)(id) == Liveness::Unheard
    }

    /// Whether the last leader was stopped gracefully, and so is expected back. It has the records that it acknowledged
    /// with `acks=1` while its followers were full. A full replica would discard those, and accept no write in return.
    fn awaits_last_leader(&self, leaderless: &PartitionImage) -> bool {
        let Some(id) = leaderless.last_known_leader.filter(|id| leaderless.elr.contains(id)) else { return false };
        let context = self.election.context;
        // A leader that is still active in the metadata is being removed by this decision.
        let is_restarting = match self.image.is_active(id) {
            true => (context.is_stopping)(id),
            false => !context.reports.has_failed(id),
        };
        is_restarting && !self.is_acceptable(id) && !self.wanted.unclean
    }

    /// Returns the last known leader as a candidate, if the ELR is empty and that broker can serve.
    ///
    /// If the log reports prove that it lacks committed records, it is a candidate only while a replica with those
    /// records can serve too. `best_of_trusted` then elects that more complete replica in its place.
    fn last_known_candidate(&self, leaderless: &PartitionImage) -> Option<BrokerId> {
        let id = leaderless.last_known_leader?;
        if !leaderless.elr.is_empty() || !self.can_serve(id) {
            return None;
        }
        if !self.is_proven_incomplete(id) {
            return Some(id);
        }
        self.witnesses_against(id).any(|witness| self.can_serve(witness)).then_some(id)
    }

    /// Returns the `trusted` candidate (an ELR member or the last known leader) with the most complete log, or `None`
    /// if the election has to wait. A replica outside `trusted` is chosen only if it provably has more records. A
    /// higher leader epoch alone is no proof, because it can belong to a divergent log.
    fn best_of_trusted(&self, trusted: &[BrokerId]) -> Option<BrokerId> {
        let best = self.most_complete(trusted)?;
        let Some(log) = self.log(best) else { return (!self.must_wait(trusted, &[])).then_some(best) };
        let better = self.known_logs().filter(|(_, other)| other.extends(log) || other.proves_incomplete(log));
        let better: Vec<BrokerId> = better.map(|(id, _)| id).collect();
        if self.must_wait(trusted, &better) {
            return None;
        }
        let serving: Vec<BrokerId> = better.into_iter().filter(|id| self.can_serve(*id)).collect();
        self.most_complete(&serving).or(Some(best))
    }

    /// Picks the most complete replica of a partition that has lost its ELR and its last known leader because log
    /// directories were rolled back to an older state. Returns `None` until all replicas are available, because an
    /// absent replica could have more records.
    fn elect_after_rollback(&self, leaderless: &PartitionImage) -> Option<BrokerId> {
        let replicas = &leaderless.replicas;
        let best = self.most_complete(replicas)?;
        if !leaderless.elr.is_empty() || leaderless.last_known_leader.is_some() {
            return None;
        }
        if leaderless.recovery_state != RecoveryState::Recovering {
            return None;
        }
        let is_available = |id: &BrokerId| self.can_serve(*id) && (replicas.len() == 1 || self.log(*id).is_some());
        replicas.iter().all(is_available).then_some(best)
    }

    fn elect_unclean(&self, leaderless: &PartitionImage) -> Option<BrokerId> {
        let awaited: Vec<BrokerId> = leaderless.elr.iter().copied().chain(leaderless.last_known_leader).collect();
        let unclean_default = self.election.context.settings.unclean_leader_election;
        let is_enabled = self.image.unclean_leader_election(&self.topic.name, unclean_default);
        let is_starting = self.before.leader.is_none() && awaited.iter().any(|id| self.is_arriving(*id));
        if !self.wanted.unclean && (!is_enabled || is_starting) {
            return None;
        }
        let candidates: Vec<BrokerId> = leaderless.replicas.iter().copied().filter(|id| self.can_serve(*id)).collect();
        let Some(best) = self.best_unclean_candidate(leaderless, &candidates) else {
            return self.empty_candidate();
        };
        if self.awaits_absent_replica(leaderless, &candidates, &awaited, best) {
            return None;
        }
        let is_better = |log: &LogSummary| self.log(best).is_some_and(|best| log.position() > best.position());
        let better: Vec<BrokerId> = self.known_logs().filter(|(_, log)| is_better(log)).map(|(id, _)| id).collect();
        (!self.must_wait(&candidates, &better)).then_some(best)
    }

    /// Returns the candidate with the most complete log. On a tie, an original replica wins over a replica that a
    /// reassignment is adding. The added replica may be nearly empty, and electing it can complete the reassignment,
    /// which deletes the original replicas.
    fn best_unclean_candidate(&self, leaderless: &PartitionImage, candidates: &[BrokerId]) -> Option<BrokerId> {
        candidates.iter().copied().min_by_key(|id| {
            let is_added = leaderless.adding_replicas.contains(id);
            (std::cmp::Reverse(self.position(*id, candidates)), is_added)
        })
    }

    /// Whether an automatic unclean election should wait for an absent replica, because the candidates may be stale or
    /// nearly empty. Replicas that a reassignment is adding are not waited for. `awaited` holds the ELR members and the
    /// last known leader.
    fn awaits_absent_replica(
        &self,
        leaderless: &PartitionImage,
        candidates: &[BrokerId],
        awaited: &[BrokerId],
        best: BrokerId,
    ) -> bool {
        if self.wanted.unclean {
            return false;
        }
        // A partition is `Recovering` after an unclean election, and also after a replica was restored from an older
        // copy of its disk. If there is only one candidate, it may be such a stale replica.
        let may_be_stale = candidates.len() == 1 && leaderless.recovery_state == RecoveryState::Recovering;
        let is_added = |id: &BrokerId| leaderless.adding_replicas.contains(id);
        if !may_be_stale && !candidates.iter().all(is_added) {
            return false;
        }
        let mut absent = leaderless.replicas.iter().filter(|id| !candidates.contains(id) && !is_added(id));
        absent.any(|id| self.may_return(*id, awaited.contains(id), best))
    }

    /// Whether the election must wait, either for more log reports or for a broker in `better` to be unfenced. `better`
    /// lists the brokers with more complete logs. If an operator forces an unclean election, it waits only for the log
    /// reports of `candidates`.
    fn must_wait(&self, candidates: &[BrokerId], better: &[BrokerId]) -> bool {
        if self.wanted.is_immediate || self.has_unsupported(candidates) {
            return false;
        }
        let is_overdue = self.since_last_log >= RUNNING_BROKER_TIMEOUT;
        if self.wanted.unclean {
            return candidates.len() > 1 && candidates.iter().any(|id| self.is_pending(*id)) && !is_overdue;
        }
        if !is_overdue && (self.awaits_log_report() || self.awaits_unfencing(better)) {
            return true;
        }
        self.since_last_log < SECOND_CANDIDATE_TIMEOUT && self.awaits_second_candidate(candidates)
    }

    /// Whether a running broker has yet to report its log. False if that would be the only log, because there is then
    /// nothing to compare.
    fn awaits_log_report(&self) -> bool {
        let pending = self.before.replicas.iter().filter(|id| self.is_running(**id) && self.is_pending(**id)).count();
        pending > 0 && pending + self.known_logs().count() > 1
    }

    fn awaits_unfencing(&self, brokers: &[BrokerId]) -> bool {
        brokers.iter().any(|id| self.is_running(*id) && !self.is_acceptable(*id))
    }

    /// Whether the only candidate has just rejoined the cluster, and another replica has yet to report its log.
    fn awaits_second_candidate(&self, candidates: &[BrokerId]) -> bool {
        let [only] = candidates else { return false };
        if !(self.election.context.is_just_back)(*only) {
            return false;
        }
        self.before.replicas.iter().any(|id| id != only && self.is_pending(*id))
    }

    fn is_pending(&self, id: BrokerId) -> bool {
        self.logs.contains(&(id, ReportedLog::Pending))
    }

    fn most_complete(&self, candidates: &[BrokerId]) -> Option<BrokerId> {
        let best = candidates.iter().map(|id| self.position(*id, candidates)).max()?;
        let complete = candidates.iter().copied().filter(|id| self.position(*id, candidates) == best);
        self.election.successor((self.topic, self.before), complete, Motive::Failover)
    }

    /// Returns a sort key that is greater for a more complete log. If any candidate's broker is unable to report its
    /// logs, the key is `None` for every candidate, so that they all compare equal.
    fn position(&self, id: BrokerId, candidates: &[BrokerId]) -> Option<impl Ord + use<>> {
        let log = self.log(id).filter(|_| !self.has_unsupported(candidates))?;
        Some((!self.is_proven_incomplete(id), log.position()))
    }

    fn has_unsupported(&self, brokers: &[BrokerId]) -> bool {
        self.logs.iter().any(|(id, log)| *log == ReportedLog::Unsupported && brokers.contains(id))
    }

    fn known_logs(&self) -> impl Iterator<Item = (BrokerId, &LogSummary)> {
        self.logs.iter().filter_map(|(id, log)| match log {
            ReportedLog::Known(log) => Some((*id, &**log)),
            _ => None,
        })
    }

    fn log(&self, id: BrokerId) -> Option<&LogSummary> {
        self.known_logs().find(|(other, _)| *other == id).map(|(_, log)| log)
    }

    fn is_acceptable(&self, id: BrokerId) -> bool {
        (self.election.acceptable)(id)
    }

    /// Whether the broker may lead and can access the directory of its replica.
    fn can_serve(&self, id: BrokerId) -> bool {
        let directory = directory_of(self.before, id).unwrap_or(DirectoryId::ZERO);
        self.is_acceptable(id) && self.image.broker(id).is_none_or(|broker| broker.reaches(directory))
    }

    /// Whether a broker is running or starting, and is not about to stop.
    fn is_running(&self, id: BrokerId) -> bool {
        let context = self.election.context;
        let is_alive = self.is_acceptable(id) || (context.liveness)(id) != Liveness::Gone;
        self.wanted.registering == Some(id) || (is_alive && !(context.is_stopping)(id))
    }

    /// In a cluster that was taken over from Kafka, whether a broker has yet to register, or is alive but still fenced.
    /// An automatic unclean election waits while such a broker is in the ELR or is the last known leader. All
    /// partitions are leaderless after a takeover, so the first broker to register would otherwise lead them all.
    fn is_arriving(&self, id: BrokerId) -> bool {
        let Some((origin, broker)) = self.image.origin.zip(self.image.broker(id)) else { return false };
        let is_starting = broker.state == BrokerState::Fenced && (self.election.context.liveness)(id) != Liveness::Gone;
        origin.is_source_of(broker) || is_starting
    }

    /// Whether the election should wait for the `absent` replica instead of electing a `candidate` that may be stale or
    /// nearly empty. The wait has no timeout if `absent` has all committed records (`is_complete`) and its broker is
    /// running, for example while a disk is repaired.
    fn may_return(&self, absent: BrokerId, is_complete: bool, candidate: BrokerId) -> bool {
        let is_running = self.is_running(absent);
        let is_missing = is_in_missing_directory(self.image, self.before, absent);
        if self.wanted.registering == Some(absent) || (is_running && is_complete && !is_missing) {
            return true;
        }
        let has_failed = !is_running && self.election.context.reports.has_failed(absent);
        let timeout = if has_failed { FAILED_BROKER_TIMEOUT } else { MAINTENANCE_TIMEOUT };
        // Do not wait if the candidate's broker is unable to report its log. The controller schedules the retry of an
        // election when a log report arrives, so without a report nothing would end the wait.
        self.image.broker(absent).is_some() && self.since_last_log < timeout && !self.has_unsupported(&[candidate])
    }

    /// The last resort: returns a replica whose log directory is missing, which would lead with an empty log. Returns
    /// `None` while any registered broker, running or not, may still have records of the partition, unless an operator
    /// forces the election.
    fn empty_candidate(&self) -> Option<BrokerId> {
        let image = self.image;
        let replicas = &self.before.replicas;
        let is_missing = |id: &BrokerId| is_in_missing_directory(image, self.before, *id);
        let is_last_resort =
            self.wanted.unclean || replicas.iter().all(|id| is_missing(id) || image.broker(*id).is_none());
        if !is_last_resort {
            return None;
        }
        replicas.iter().copied().find(|id| is_missing(id) && self.is_acceptable(*id))
    }
}
