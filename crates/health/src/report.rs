use std::collections::BTreeSet;

use raftsman_client::{ClusterDescription, Metadata, NodeDescription, PartitionMetadata};
use raftsman_conditions::table::{
    BROKEN_LINK, BROKER_DOWN, BROKER_REPLACED, DEMOTED, DISK_HUNG, HIDDEN, MAINTENANCE, NO_CONTROLLER, OFFLINE,
    STALE_METADATA, UNDER_MIN_ISR, UNDER_REPLICATED, UNSERVED, VOTER_MISSING,
};
use raftsman_conditions::{Condition, Finding, Kind, Line, Remedy, Severity, diagnose};
use raftsman_types::listed;

use super::demotions;
use super::quorum::Quorum;

const MAX_NAMES: usize = 10;

const STALE: &str = "the server has no contact with an active controller, so nodes may have failed unnoticed. Start \
                     the stopped controllers, repair the network, or ask another node";

/// What fails the check, apart from problems.
#[derive(Debug, Clone, Copy, Default)]
pub struct Strictness {
    /// Parts of the cluster that were not checked, and shared loopback addresses.
    pub fails_on_unknown: bool,
    pub fails_on_warnings: bool,
}

impl Strictness {
    fn fails(self, severity: Severity) -> bool {
        match severity {
            Severity::Warning => self.fails_on_warnings,
            Severity::Unknown => self.fails_on_unknown || self.fails_on_warnings,
            Severity::Problem | Severity::Critical => true,
        }
    }
}

/// What there is to say about a cluster.
#[derive(Debug)]
pub struct Report {
    pub partitions: usize,
    pub leaderless: Vec<String>,
    pub under_replicated: Vec<String>,
    /// Whether no active controller confirms the metadata that this report is based on.
    pub is_stale: bool,
    pub has_controller: bool,
    pub conditions: Vec<Condition>,
    pub(crate) below_min_in_sync: usize,
    pub(crate) notes: Vec<String>,
    /// Partitions whose leader in stale metadata has not responded.
    pub(crate) unconfirmed: Vec<String>,
    /// The brokers that have responded to this check at their advertised addresses.
    pub(crate) responsive: BTreeSet<i32>,
    pub(crate) strictness: Strictness,
    /// `None` if it was not asked for.
    pub(crate) quorum: Option<Quorum>,
    /// How many brokers may fail, if that is known.
    pub(crate) spare_replicas: Option<usize>,
    pub(crate) zones: Option<String>,
}

/// Whether the metadata alone shows this kind, so that [`Report::of`] has it too.
pub fn is_from_metadata(kind: &Kind) -> bool {
    [&STALE_METADATA, &NO_CONTROLLER, &BROKER_DOWN, &BROKEN_LINK, &DEMOTED, &OFFLINE, &UNDER_REPLICATED, &MAINTENANCE]
        .contains(&kind)
}

/// The names of the matching partitions. Lines name only the first ones, and those of applications say more.
pub(crate) fn partitions_where(topics: &Metadata, matches: impl Fn(&str, &PartitionMetadata) -> bool) -> Vec<String> {
    let all = topics.topics.iter().flat_map(|(name, topic)| topic.partitions.iter().map(move |it| (&**name, it)));
    let mut matching = Vec::from_iter(all.filter(|(name, partition)| matches(name, partition)));
    matching.sort_unstable_by_key(|(name, partition)| (name.starts_with("__"), *name, partition.index));
    matching.into_iter().map(|(name, partition)| format!("{name}-{}", partition.index)).collect()
}

fn about_partitions(kind: &'static Kind, partitions: &[String]) -> Option<Condition> {
    (!partitions.is_empty()).then(|| Condition::new(kind, listed(partitions, MAX_NAMES)))
}

/// Nodes and clients choose parts of the lines.
fn printable(line: &str) -> String {
    line.replace(|sign: char| sign.is_control() && sign != '\t', "?")
}

impl Report {
    /// What the metadata alone shows.
    pub fn of(cluster: &ClusterDescription, topics: &Metadata) -> Report {
        Report::of_view(cluster, topics, cluster.is_stale, "")
    }

    pub(crate) fn of_view(cluster: &ClusterDescription, topics: &Metadata, is_stale: bool, flags: &str) -> Report {
        let leaderless = partitions_where(topics, |_, partition| partition.leader.is_none());
        let under_replicated = partitions_where(topics, |_, partition| partition.isr.len() < partition.replicas.len());
        let mut conditions = demotions::conditions(cluster, topics, flags);
        conditions.extend(is_stale.then(|| Condition::new(&STALE_METADATA, STALE)));
        if cluster.controller_id.is_none() {
            conditions.push(Condition::new(&NO_CONTROLLER, "Leaders cannot change. Start the missing controllers"));
        }
        let fenced = cluster.brokers.iter().filter(|broker| broker.is_fenced);
        let down = Condition::new(&BROKER_DOWN, "A broker is fenced until it runs and reaches the controllers");
        conditions.extend(fenced.map(|broker| down.clone().on_node(broker.node_id)));
        conditions.extend(about_partitions(&OFFLINE, &leaderless));
        conditions.extend(about_partitions(&UNDER_REPLICATED, &under_replicated));
        Report {
            partitions: topics.topics.values().map(|topic| topic.partitions.len()).sum(),
            leaderless,
            under_replicated,
            is_stale,
            has_controller: cluster.controller_id.is_some(),
            conditions,
            below_min_in_sync: 0,
            notes: Vec::new(),
            unconfirmed: Vec::new(),
            responsive: BTreeSet::new(),
            strictness: Strictness::default(),
            quorum: None,
            spare_replicas: None,
            zones: None,
        }
    }

    pub(crate) fn add_below_min_in_sync(&mut self, partitions: &[String]) {
        self.below_min_in_sync = partitions.len();
        self.conditions.extend(about_partitions(&UNDER_MIN_ISR, partitions));
    }

    /// Once the controller has replaced a lost broker, a fenced broker without replicas is no problem.
    pub(crate) fn excuse_replaced_brokers(&mut self, topics: &Metadata) {
        if self.has(&BROKER_REPLACED) {
            let partitions = topics.topics.values().flat_map(|topic| &topic.partitions);
            let holders = BTreeSet::from_iter(partitions.flat_map(|partition| &partition.replicas));
            self.conditions.retain(|it| it.kind != &BROKER_DOWN || it.node.is_none_or(|id| holders.contains(&id.0)));
        }
    }

    pub fn is_well(&self) -> bool {
        !self.conditions.iter().any(|condition| self.strictness.fails(condition.kind.severity))
    }

    fn has(&self, kind: &Kind) -> bool {
        self.conditions.iter().any(|condition| condition.kind == kind)
    }

    /// The cause comes first.
    pub fn findings(&self) -> Vec<Finding> {
        let mut findings = diagnose(&self.conditions);
        for finding in &mut findings {
            finding.title = self.title(finding);
        }
        findings
    }

    /// Titles are the console's headline, so the most common ones have figures.
    fn title(&self, finding: &Finding) -> String {
        let partitions = |count: usize, state: &str| match count {
            1 => format!("1 partition is {state}"),
            count => format!("{count} partitions are {state}"),
        };
        match finding.kind {
            kind if kind == &BROKER_DOWN => {
                // The title precedes the remedy, which is only for the brokers without another cause.
                let is_named = |it: &&Condition| finding.cause.is_some() || finding.unexplained().any(|own| own == *it);
                let named = BTreeSet::from_iter(finding.conditions.iter().filter(is_named).filter_map(|it| it.node));
                match &Vec::from_iter(named)[..] {
                    [id] => format!("Broker {id} is down"),
                    ids => format!("Brokers {} are down", listed(ids, MAX_NAMES)),
                }
            }
            kind if kind == &OFFLINE => partitions(self.leaderless.len(), "offline"),
            kind if kind == &UNDER_REPLICATED => partitions(self.under_replicated.len(), "under-replicated"),
            kind if kind == &UNDER_MIN_ISR => partitions(self.below_min_in_sync, "rejecting writes with acks=all"),
            kind if kind == &VOTER_MISSING && self.quorum.as_ref().and_then(Quorum::spare_voters) == Some(0) => {
                "The quorum survives no further failure".to_owned()
            }
            _ => finding.title.clone(),
        }
    }

    /// How many more nodes may fail, whichever they are, without an outage.
    pub fn spare_nodes(&self) -> Option<usize> {
        let voters = self.quorum.as_ref()?.spare_voters();
        let brokers = self.spare_brokers();
        if [voters, brokers].contains(&Some(0)) { Some(0) } else { voters.min(brokers) }
    }

    fn spare_brokers(&self) -> Option<usize> {
        let is_serving = self.leaderless.is_empty() && !self.has(&UNSERVED) && !self.has(&DISK_HUNG);
        let is_isr_reliable = !self.is_stale && !self.has(&BROKEN_LINK);
        if is_serving { self.spare_replicas.filter(|spare| *spare == 0 || is_isr_reliable) } else { Some(0) }
    }

    fn survival(&self, quorum: &Quorum) -> String {
        let [both, voters, brokers] = [self.spare_nodes(), quorum.spare_voters(), self.spare_brokers()]
            .map(|n| n.map_or("unknown".to_owned(), |n| n.to_string()));
        format!("Failures it survives: {both}\tOf voters: {voters}\tOf brokers: {brokers}")
    }

    /// A broker is up if it has responded, or if current metadata says so and the quorum does not miss its node.
    pub fn state(&self, broker: &NodeDescription) -> &'static str {
        let is_doubtful = self.is_stale || self.quorum.as_ref().is_some_and(|it| it.is_missing(broker.node_id));
        if broker.is_fenced {
            "fenced"
        } else if is_doubtful && !self.responsive.contains(&broker.node_id) {
            "unknown"
        } else {
            "up"
        }
    }

    /// The whole report, with the verdict on its last line.
    pub fn lines(&self, cluster: &ClusterDescription) -> Vec<String> {
        [self.details(cluster), self.remedies(), vec![self.verdict().to_owned()]].concat()
    }

    pub fn verdict(&self) -> &'static str {
        if self.is_well() { "OK" } else { "NOT OK" }
    }

    /// The lines before the remedies.
    pub fn details(&self, cluster: &ClusterDescription) -> Vec<String> {
        let mut lines = self.summary(cluster);
        lines.extend(self.findings().iter().flat_map(|finding| self.lines_of(finding)));
        if !self.unconfirmed.is_empty() {
            lines.push(format!("Leader unconfirmed: {}", listed(&self.unconfirmed, MAX_NAMES)));
        }
        lines.extend(self.notes.iter().cloned());
        if let Some(quorum) = &self.quorum {
            lines.extend([quorum.line(), self.survival(quorum)]);
        }
        lines.extend(self.zones.clone());
        lines.iter().map(|line| printable(line)).collect()
    }

    /// The lines for the causes that fail the check.
    pub fn remedies(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for finding in self.findings().iter().filter(|finding| self.strictness.fails(finding.kind.severity)) {
            lines.extend(finding.remedies().into_iter().map(|remedy| match remedy {
                Remedy::General(text) => format!("Remedy: {}. {text}", finding.title),
                Remedy::Specific(text) => format!("Remedy: {}", printable(&text)),
            }));
        }
        lines
    }

    fn lines_of(&self, finding: &Finding) -> Vec<String> {
        let Finding { kind, .. } = *finding;
        let mut lines =
            if kind == &HIDDEN && self.strictness.fails_on_unknown { finding.details() } else { finding.lines() };
        if !self.strictness.fails(kind.severity) && matches!(kind.line, Line::Each(_) | Line::Joined(_)) {
            lines.extend(finding.remedy().map(|remedy| format!("Advice: {remedy}")));
        }
        lines
    }

    fn summary(&self, cluster: &ClusterDescription) -> Vec<String> {
        let controller = match cluster.controller_id {
            None => "none".to_owned(),
            Some(_) if self.is_stale => "unknown".to_owned(),
            Some(id) => id.to_string(),
        };
        let mut lines = vec![format!("Cluster: {}\tController: {controller}", cluster.cluster_id)];
        let mut brokers: Vec<_> = cluster.brokers.iter().collect();
        brokers.sort_by_key(|broker| broker.node_id);
        lines.extend(brokers.iter().map(|b| {
            let state = self.state(b);
            format!("Node: {}\tAddress: {}:{}\tState: {state}", b.node_id, b.host, b.port)
        }));
        if brokers.len() > 10 {
            let others = Vec::from_iter(brokers.iter().filter(|it| self.state(it) != "up").map(|it| it.node_id));
            let named = if others.is_empty() { "none".to_owned() } else { listed(others, 30) };
            lines.push(format!("Brokers in total: {}\tMissing: {named}", brokers.len()));
        }
        lines.push(format!(
            "Partitions: {}\tUnder-replicated: {}\tWithout leader: {}",
            self.partitions,
            self.under_replicated.len(),
            self.leaderless.len()
        ));
        lines
    }
}
