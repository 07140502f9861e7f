//! The active controller's server log messages. Each incident, such as a fenced broker, gets one line with its cause
//! and the affected partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use raftsman_metadata::{
    BrokerState, Demotion, Durability, MetadataImage, MetadataRecord, PartitionChange, RecoveryState,
};
use raftsman_types::{BrokerId, MonotonicTime, TopicIdPartition, listed_of};

use super::pipeline::{Internal, Origin};
use crate::decide::{
    BrokerReports, Fitness, Forwarded, KafkaRequest, Outcome, RegisterBroker, ReportedLog, Request, stale_directories,
    why_not_rebalanced,
};
use crate::heartbeat::Expiry;

/// The maximum number of partition names in each list of a log line.
const MAX_NAMED_PARTITIONS: usize = 3;
const REPEAT_AFTER: Duration = Duration::from_secs(60);

/// A server log message that tells the operator about an event in the cluster, such as a fenced broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Incident {
    pub severity: Severity,
    pub text: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    Info,
    Warning,
    Error,
}

/// Builds the server log messages for the controller's decisions. A controlled shutdown or leader rebalance that takes
/// several steps is logged once, after its last step.
#[derive(Debug, Default)]
pub(super) struct Incidents {
    /// The partition changes from the earlier steps of each unfinished leadership transfer. The key is the broker in
    /// controlled shutdown, or `None` for a leader rebalance.
    steps: BTreeMap<Option<BrokerId>, Changes>,
    last_rejection: Option<(MonotonicTime, String)>,
    /// Leaderless partitions whose last leader never created its replica, and therefore acknowledged no record.
    never_created: BTreeSet<TopicIdPartition>,
    /// The brokers that the last rebalance skipped, and why.
    skipped: BTreeSet<(BrokerId, &'static str)>,
}

impl Incidents {
    /// Says why a rebalance skips brokers, unless the previous rebalance had the same reasons.
    pub(super) fn skipped_brokers(&mut self, image: &MetadataImage, fitness: &Fitness) -> Vec<Incident> {
        let before = std::mem::replace(&mut self.skipped, why_not_rebalanced(image, fitness));
        let texts = self
            .skipped
            .difference(&before)
            .map(|(id, reason)| format!("broker {id} does not regain its preferred leaderships yet, because {reason}"));
        texts.map(|text| Incident { severity: Severity::Info, text }).collect()
    }

    /// Returns the log message for a rejected change, or `None` if the same message was logged recently. Brokers repeat
    /// some requests with every heartbeat, which would flood the log.
    pub(super) fn rejection(&mut self, now: MonotonicTime, text: &str) -> Option<Incident> {
        if self.last_rejection.as_ref().is_some_and(|(at, last)| last == text && now < *at + REPEAT_AFTER) {
            return None;
        }
        self.last_rejection = Some((now, text.to_owned()));
        Some(Incident { severity: Severity::Error, text: text.to_owned() })
    }

    /// Returns the log message for an outcome that was decided on `image`, or `None` if there is nothing to log.
    pub(super) fn describe(
        &mut self,
        origin: &Origin,
        request: &Request,
        image: &MetadataImage,
        reports: &dyn BrokerReports,
        outcome: &Outcome,
    ) -> Option<Incident> {
        if let Request::RegisterBroker(registration) = request {
            self.note_never_created(registration, image);
        }
        let key = match request {
            // These requests are not logged here. Partition leaders log their own ISR changes, and the balancer keeps
            // statistics of its moves.
            Request::AlterPartition(_) | Request::Balance(_) | Request::AllocateProducerIds(_) => return None,
            Request::AlterRemoteLogs(_) => return None,
            Request::RebalanceLeaders => Some(None),
            _ if outcome.entries.is_empty() => return None,
            Request::ControlledShutdown(broker) | Request::FenceBroker(broker) => Some(Some(broker.broker)),
            _ => None,
        };
        let mut changes = key.and_then(|key| self.steps.remove(&key)).unwrap_or_default();
        for record in outcome.records() {
            if let MetadataRecord::ChangePartition(change) = record {
                changes.add(image, change, self.is_unused(image, reports, change));
            }
        }
        if let Some(key) = key.filter(|_| outcome.is_step_of(request)) {
            self.steps.insert(key, changes);
            return None;
        }
        let (severity, cause) = cause(origin, request, image, reports, &changes)?;
        let is_harmful = changes.leaderless.count + changes.stranded.count + changes.unclean.count > 0;
        let severity = if is_harmful { Severity::Warning } else { severity };
        Some(Incident { severity, text: format!("{cause}{changes}") })
    }

    fn note_never_created(&mut self, request: &RegisterBroker, image: &MetadataImage) {
        self.never_created.retain(|at| image.partition(*at).is_some_and(|state| state.leader.is_none()));
        self.never_created.extend(request.missing.iter().filter(|at| {
            image.partition(**at).is_some_and(|state| {
                state.last_known_leader == Some(request.broker) && state.durability == Durability::Flushed
            })
        }));
    }

    /// Returns whether the changed partition has never had records. Forgets the partition once it has a leader.
    fn is_unused(&mut self, image: &MetadataImage, reports: &dyn BrokerReports, change: &PartitionChange) -> bool {
        let at = TopicIdPartition { topic_id: change.topic_id, partition: change.partition };
        let is_never_created = match change.leader {
            Some(_) => self.never_created.remove(&at),
            None => self.never_created.contains(&at),
        };
        let has_records = |id: &BrokerId| matches!(reports.log(at, *id), ReportedLog::Known(log) if log.end > 0);
        is_never_created && image.partition(at).is_some_and(|state| !state.replicas.iter().any(has_records))
    }
}

fn cause(
    origin: &Origin,
    request: &Request,
    image: &MetadataImage,
    reports: &dyn BrokerReports,
    changes: &Changes,
) -> Option<(Severity, String)> {
    let info = |text| Some((Severity::Info, text));
    let warning = |text| Some((Severity::Warning, text));
    match request {
        Request::FenceBroker(fenced) => {
            let id = fenced.broker;
            if image.broker(id)?.state == BrokerState::ControlledShutdown {
                return info(format!("broker {id} has stopped"));
            }
            warning(match origin {
                Origin::Internal(Internal::Fence(_, expiry)) => {
                    format!("broker {id} is fenced, because {}", reason(*expiry))
                }
                _ => format!("broker {id} is fenced"),
            })
        }
        Request::FenceStalled(broker) => {
            warning(format!("broker {} is fenced, because it reports a disk that does not respond", broker.broker))
        }
        Request::UnfenceBroker(broker) => info(format!("broker {} is unfenced", broker.broker)),
        Request::ControlledShutdown(broker) => info(format!("broker {} is in controlled shutdown", broker.broker)),
        Request::DemoteBroker(broker, Demotion { cause, quiet_period_ms, .. }) => warning(format!(
            "broker {} is demoted until it has worked normally for {} s, because {cause}",
            broker.broker,
            quiet_period_ms / 1000
        )),
        Request::RestoreBroker(id) => info(format!("broker {id} is no longer demoted")),
        Request::EnforceDemotions if changes.has_leader_changes() || changes.shrunk.count > 0 => {
            if reports.fitness().has_faults() {
                return info("partitions avoid full disks and broken links".to_owned());
            }
            let demoted = image.demotions.keys().map(|id| format!("broker {id} is still demoted"));
            let in_maintenance = image.maintenance.iter().map(|id| format!("node {id} is in maintenance"));
            info(Vec::from_iter(demoted.chain(in_maintenance)).join(" and "))
        }
        Request::RegisterBroker(request) => describe_restart(request, image, reports),
        Request::ElectLeaderless(_) => info("the logs of the replicas were compared".to_owned()),
        Request::DirectoriesOffline { broker, .. } => {
            warning(format!("a log directory of broker {} has failed", broker.broker))
        }
        Request::Forwarded(forwarded) => by_client(forwarded, image, changes),
        _ if !changes.has_leader_changes() => None,
        Request::AssignDirectories(request) => {
            info(format!("broker {} has reported which of its directories hold its replicas", request.sender.broker))
        }
        Request::ReportRemovals(report) => {
            warning(format!("broker {} no longer has the files of an undeleted topic", report.sender.broker))
        }
        _ => info("preferred leader election".to_owned()),
    }
}

fn reason(expiry: Expiry) -> String {
    match expiry {
        Expiry::Silent(time) => {
            format!("it has sent no heartbeat for {} ms: it hangs or is unreachable", time.as_millis())
        }
        Expiry::ConnectionRefused => "it is disconnected and its advertised address refuses connections".to_owned(),
        Expiry::NoResponse => "its host is down or unreachable: connection attempts time out".to_owned(),
    }
}

/// Describes a broker's restart for the server log. Returns `None` if the broker is registering for the first time.
fn describe_restart(
    request: &RegisterBroker,
    image: &MetadataImage,
    reports: &dyn BrokerReports,
) -> Option<(Severity, String)> {
    let id = request.broker;
    let before = image.broker(request.broker)?;
    let has_new_disk = request.offline_directories == 0
        && before.directories.iter().any(|directory| !request.directories.contains(directory));
    let lacking = request.corrupt.len() + request.missing.len();
    Some(if !stale_directories(image, reports, request).is_empty() {
        let cause = "a stale log directory, such as a restored snapshot";
        (Severity::Warning, format!("broker {id} has restarted with {cause}: its replicas are not eligible to lead"))
    } else if has_new_disk {
        (Severity::Warning, format!("broker {id} has restarted with a missing or replaced log directory"))
    } else if !request.corrupt.is_empty() {
        (Severity::Warning, format!("broker {id} has restarted, and {lacking} of its replicas are corrupt or missing"))
    } else if lacking > 0 {
        (
            Severity::Info,
            format!("broker {id} has restarted, and has yet to create or verify {lacking} of its replicas"),
        )
    } else if request.incarnation == before.incarnation
        && before.offline_directories.iter().any(|directory| request.directories.contains(directory))
    {
        (Severity::Info, format!("a log directory of broker {id} is online again"))
    } else if request.clean_shutdown_epoch == before.broker_epoch {
        (Severity::Info, format!("broker {id} has restarted after a clean shutdown"))
    } else {
        (Severity::Info, format!("broker {id} has restarted after an unclean shutdown"))
    })
}

fn by_client(forwarded: &Forwarded, image: &MetadataImage, changes: &Changes) -> Option<(Severity, String)> {
    let client = forwarded.caller.host();
    let asked = match &forwarded.request {
        KafkaRequest::UnregisterBroker(request) => {
            let id = BrokerId(request.broker_id);
            let partitions = image.topics.values().flat_map(|topic| topic.partitions.values());
            return Some(match partitions.filter(|partition| partition.has_replica(id)).count() {
                0 => (Severity::Info, format!("broker {id} was unregistered by {client}")),
                held => (
                    Severity::Warning,
                    format!(
                        "broker {id} was unregistered by {client}, and its replicas of {held} partitions are out of sync until they are \
                         reassigned"
                    ),
                ),
            });
        }
        _ if !changes.has_leader_changes() => return None,
        KafkaRequest::ElectLeaders(_) => "asked for an election",
        KafkaRequest::AlterPartitionReassignments(_) => "changed reassignments",
        _ => "changed settings",
    };
    Some((Severity::Info, format!("the client at {client} {asked}")))
}

/// The partitions that an incident affected, grouped by effect.
#[derive(Debug, Default)]
struct Changes {
    new_leader: Partitions,
    led_again: Partitions,
    unclean: Partitions,
    /// Partitions whose creation a power failure has interrupted.
    empty: Partitions,
    leaderless: Partitions,
    /// Partitions that were already leaderless and have now lost their last eligible leader replica.
    stranded: Partitions,
    shrunk: Partitions,
}

impl Changes {
    fn add(&mut self, image: &MetadataImage, change: &PartitionChange, is_unused: bool) {
        let Some(topic) = image.topic(change.topic_id) else { return };
        let Some(before) = topic.partition(change.partition) else { return };
        let leadership = match change.leader {
            Some(None) => Some(&mut self.leaderless),
            Some(Some(_)) if is_unused => Some(&mut self.empty),
            None if is_unused => None,
            Some(Some(_)) if change.recovery_state == Some(RecoveryState::Recovering) => Some(&mut self.unclean),
            Some(_) if before.leader.is_none() => Some(&mut self.led_again),
            Some(_) => Some(&mut self.new_leader),
            None if before.leader.is_none() && change.elr.as_ref().is_some_and(Vec::is_empty) => {
                Some(&mut self.stranded)
            }
            None => None,
        };
        if let Some(partitions) = leadership {
            partitions.add(&topic.name, change.partition);
        }
        if change.isr.as_ref().is_some_and(|isr| !isr.is_empty() && isr.len() < before.isr.len()) {
            self.shrunk.add(&topic.name, change.partition);
        }
    }

    fn has_leader_changes(&self) -> bool {
        self.new_leader.count + self.led_again.count + self.unclean.count + self.empty.count + self.leaderless.count > 0
    }
}

impl fmt::Display for Changes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kinds = [
            ("No leader", &self.leaderless),
            ("No leader, and no replica known to have all records", &self.stranded),
            ("Leader that may lack acknowledged records", &self.unclean),
            ("Leader with a new, empty log", &self.empty),
            ("New leader", &self.new_leader),
            ("Led again", &self.led_again),
            ("Smaller ISR", &self.shrunk),
        ];
        for (kind, Partitions { count, names }) in kinds {
            let names = listed_of(names, *count);
            match *count {
                0 => {}
                1..=MAX_NAMED_PARTITIONS => write!(f, ". {kind}: {names}")?,
                _ => write!(f, ". {kind}: {count} partitions ({names})")?,
            }
        }
        Ok(())
    }
}

/// The affected partitions as a log message shows them: the total count, and the first few names.
#[derive(Debug, Default)]
struct Partitions {
    count: usize,
    names: Vec<String>,
}

impl Partitions {
    fn add(&mut self, topic: &str, partition: i32) {
        self.count += 1;
        if self.names.len() < MAX_NAMED_PARTITIONS {
            self.names.push(format!("{topic}-{partition}"));
        }
    }
}
