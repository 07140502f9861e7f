use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftsman_metadata::{BrokerState, MetadataImage};
use raftsman_types::{BrokerId, MonotonicTime, listed};

use super::{Direction, Report, Stage};
use crate::findings::MAX_NAMED;
use crate::kraft::{KafkaMetadata, Position};
use crate::node_check::no_authorizer;

/// How long the report of a node that has not claimed its directories stays valid. If the node's process exits, its
/// lock is released, and the previous software (Kafka, or Raftsman in a rollback) may run there again.
const READY_FOR: Duration = Duration::from_secs(2);

/// How long a rollback waits for an optional node after that node's last report.
const OPTIONAL_NODE_TIMEOUT: Duration = Duration::from_secs(10);

/// A voter's response to a report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// Another voter decides. The text names the nodes that this voter has no report from, and may be empty.
    Defer(String),
    /// The node must wait. The text says what the deciding voter is waiting for.
    Wait(String),
    /// The migration or rollback cannot proceed. The text describes the obstacle.
    Stop(String),
    Claim,
    /// All nodes have claimed their directories, so the reporting node takes its last step.
    Commit,
}

/// The reports that one controller has, with what its own metadata says about the cluster.
#[derive(Debug)]
pub struct Barrier {
    node_id: BrokerId,
    voters: BTreeSet<BrokerId>,
    brokers: BTreeSet<BrokerId>,
    /// The obstacle that was found in this controller's metadata. It applies only if this controller is the deciding
    /// voter.
    obstacle: Option<String>,
    /// The Kafka metadata that is being migrated. `None` in a rollback.
    kafka: Option<KafkaMetadata>,
    image: MetadataImage,
    own: Report,
    others: BTreeMap<BrokerId, (Report, MonotonicTime)>,
    /// The nodes that are not required, but have sent a report and have not finished yet.
    optional_nodes: BTreeMap<BrokerId, (Stage, MonotonicTime)>,
}

impl Barrier {
    /// `image` is this controller's metadata. In a migration, it is the result of `import`.
    pub fn new(
        own: Report,
        voters: BTreeSet<BrokerId>,
        image: &MetadataImage,
        kafka: Option<KafkaMetadata>,
        obstacle: Option<String>,
    ) -> Barrier {
        // Require only the registered brokers that have replicas or are unfenced, because decommissioned brokers are
        // often still registered.
        let partitions = image.topics.values().flat_map(|topic| topic.partitions.values());
        let mut brokers: BTreeSet<BrokerId> = partitions.flat_map(|partition| &partition.replicas).copied().collect();
        brokers.retain(|id| image.broker(*id).is_some());
        brokers.extend(image.brokers.values().filter(|it| it.state != BrokerState::Fenced).map(|it| it.id));
        let in_service = kafka.iter().flat_map(|kafka| &kafka.brokers).filter(|(_, broker)| !broker.fenced);
        brokers.extend(in_service.map(|(id, _)| *id));
        Barrier {
            node_id: own.node_id,
            voters,
            brokers,
            obstacle,
            kafka,
            image: image.clone(),
            own,
            others: BTreeMap::new(),
            optional_nodes: BTreeMap::new(),
        }
    }

    /// Takes a node's report, which may be this controller's own, and says what that node does next.
    pub fn on_report(&mut self, now: MonotonicTime, report: Report) -> Decision {
        let (node_id, stage) = (report.node_id, report.stage);
        if report.cluster_id != self.own.cluster_id {
            return Decision::Stop(format!(
                "node {node_id} belongs to cluster {}, but controller {} to cluster {}: check controller.quorum.voters, and \
                 which directory is mounted",
                report.cluster_id, self.node_id, self.own.cluster_id
            ));
        }
        if report.direction != self.own.direction {
            return Decision::Defer(format!("controller {}, which migrates in the opposite direction", self.node_id));
        }
        if node_id == self.node_id {
            // This controller's own report may also arrive over the network, and late. Ignore it if it is outdated.
            if stage >= self.own.stage {
                self.own = report;
            }
        } else if self.required().any(|required| required == node_id) {
            self.others.insert(node_id, (report, now));
        } else if node_id.0 >= 0 {
            self.optional_nodes.insert(node_id, (stage, now));
        }
        self.optional_nodes
            .retain(|_, (stage, heard)| *stage < Stage::Done && now.since(*heard) <= OPTIONAL_NODE_TIMEOUT);
        self.others.retain(|_, (report, heard)| report.stage > Stage::Ready || now.since(*heard) <= READY_FOR);
        self.hindrance().unwrap_or_else(|| self.next_step(node_id, stage))
    }

    /// The reports received so far from the required nodes, including this controller's own.
    pub fn reports(&self) -> impl Iterator<Item = &Report> {
        [&self.own].into_iter().chain(self.others.values().map(|(report, _)| report))
    }

    pub fn voter_reports(&self) -> impl Iterator<Item = &Report> {
        self.reports().filter(|report| self.voters.contains(&report.node_id))
    }

    /// Whether a rollback has happened without this controller, so that its metadata is outdated. Only voters that
    /// already have Kafka's metadata, at another position than `export`, are considered. It is enough if one of them
    /// has at least the epoch of `export`, or if they are a majority.
    pub fn is_superseded(&self, export: Position) -> bool {
        let is_kafkas = |report: &&Report| report.stage == Stage::Done && !report.has_raftsman_log;
        let others: Vec<Position> =
            self.voter_reports().filter(is_kafkas).map(|it| it.position).filter(|it| *it != export).collect();
        others.len() * 2 > self.voters.len() || others.iter().any(|other| other.epoch >= export.epoch)
    }

    /// The nodes that are waited for.
    pub fn required(&self) -> impl Iterator<Item = BrokerId> {
        self.voters.union(&self.brokers).copied().filter(|id| !self.own.without.contains(id))
    }

    /// Returns the response to send if this controller cannot decide, or cannot decide yet.
    fn hindrance(&self) -> Option<Decision> {
        let (id, without) = (self.node_id, &self.own.without);
        if !self.voters.contains(&id) || without.contains(&id) {
            return Some(Decision::Defer(String::new()));
        }
        if self.voters.difference(without).count() * 2 <= self.voters.len() {
            return Some(Decision::Stop(format!(
                "takeover.without of controller {id} excludes half of the voters {} or more, and only a majority has \
                 all metadata: bring more of them back",
                listed(&self.voters, MAX_NAMED)
            )));
        }
        let missing: Vec<BrokerId> =
            self.required().filter(|node| *node != id && !self.others.contains_key(node)).collect();
        let waited_for = match missing.as_slice() {
            [] => String::new(),
            [one] => format!("node {one}"),
            several => format!("nodes {}", listed(several, MAX_NAMED)),
        };
        let longest = self.voter_reports().max_by_key(|it| (it.has_raftsman_log, it.position, Reverse(it.node_id)));
        if longest.is_some_and(|longest| longest.node_id != id) {
            return Some(Decision::Defer(waited_for));
        }
        if !missing.is_empty() {
            return Some(Decision::Wait(waited_for));
        }
        // All voters must have the same `takeover.without`. Otherwise two voters could exclude each other, and both
        // would decide.
        if let Some(other) = self.voter_reports().find(|report| report.without != *without) {
            return Some(Decision::Wait(format!(
                "controllers {id} and {} to have the same takeover.without",
                other.node_id
            )));
        }
        self.obstacle.clone().or_else(|| self.reports().find_map(|report| self.objection(report))).map(Decision::Stop)
    }

    /// Returns the obstacle that a node's report reveals, if any. In particular, the metadata must not be older than
    /// the node's replicas, because brokers set aside replicas that are not in the metadata.
    fn objection(&self, report: &Report) -> Option<String> {
        let node = report.node_id;
        let Some(kafka) = &self.kafka else {
            // Report this obstacle only while no node has claimed its directories. After that, Raftsman cannot be
            // started to remove the cause.
            let can_start = self.reports().all(|it| it.stage == Stage::Ready);
            return report.endangered_records(&self.image).filter(|_| can_start);
        };
        if !kafka.acls.is_empty() && !report.has_authorizer {
            return Some(no_authorizer(node));
        }
        if report.position > kafka.position {
            return Some(format!(
                "the metadata of node {node} ends at {}, but that of all voters at {} or before: restore the \
                 controllers' newest metadata, or let Kafka run and stop once more",
                report.position, kafka.position
            ));
        }
        report.replicas_ahead_of(kafka)
    }

    fn next_step(&self, node_id: BrokerId, stage: Stage) -> Decision {
        let behind =
            |stage: Stage| listed(self.reports().filter(|it| it.stage < stage).map(|it| it.node_id), MAX_NAMED);
        let unclaimed = behind(Stage::Claimed);
        let is_own = node_id == self.node_id;
        let unfinished = self.others.values().filter(|(it, _)| it.stage < Stage::Done).map(|(it, _)| it.node_id);
        match (self.own.direction, stage) {
            (_, Stage::Ready) => Decision::Claim,
            _ if !unclaimed.is_empty() => Decision::Wait(format!("the directories of node {unclaimed} to be marked")),
            (Direction::FromKafka, _) if is_own => Decision::Commit,
            (Direction::FromKafka, _) => Decision::Wait(format!("controller {} to form the cluster", self.node_id)),
            // This controller finishes last, because the other nodes need its metadata until they have stored it.
            (Direction::ToKafka, _) => match listed(unfinished.chain(self.optional_nodes.keys().copied()), MAX_NAMED) {
                unfinished if is_own && !unfinished.is_empty() => {
                    Decision::Wait(format!("node {unfinished} to store Kafka's metadata"))
                }
                _ => Decision::Commit,
            },
        }
    }
}
