use raftsman_client::{ClusterDescription, Metadata, NodeDescription, describe_unserved};
use raftsman_schemas::registry::TOPIC as SCHEMAS_TOPIC;
use raftsman_types::listed;

use super::deletion::Deletion;
use super::demotions;
use super::directories::Directories;
use super::findings::{STALE, Severity};
use super::integrity::Integrity;
use super::leaders::Leaders;
use super::links::Links;
use super::nodes::Nodes;
use super::quorum::Quorum;

/// What there is to say about a cluster.
#[derive(Debug)]
pub struct Report {
    pub partitions: usize,
    pub leaderless: Vec<String>,
    pub under_replicated: Vec<String>,
    pub below_min_in_sync: Vec<String>,
    pub fenced: Vec<i32>,
    /// The lines about demoted brokers.
    pub demotions: Vec<String>,
    /// The lines about brokers that cannot connect to each other.
    pub broken_links: Vec<String>,
    /// A line for each node in maintenance. Maintenance does not fail the check.
    pub maintenance: Vec<String>,
    /// Whether no active controller confirms the metadata that this report is based on.
    pub is_stale: bool,
    /// Partitions whose leader in stale metadata has not responded.
    pub unconfirmed: Vec<String>,
    pub has_controller: bool,
    pub directories: Directories,
    pub integrity: Integrity,
    pub leaders: Leaders,
    pub links: Links,
    pub nodes: Nodes,
    /// Whether unreachable brokers, hidden parts of the cluster and shared loopback addresses fail the check.
    pub is_strict: bool,
    pub deletion: Deletion,
    /// Advice that does not fail the check.
    pub warning: Option<String>,
    /// `None` if it was not asked for.
    pub quorum: Option<Quorum>,
    /// How many brokers may fail, if that is known.
    pub spare_replicas: Option<usize>,
}

impl Report {
    pub fn of(cluster: &ClusterDescription, topics: &Metadata) -> Report {
        let mut all: Vec<_> =
            topics.topics.iter().flat_map(|(n, t)| t.partitions.iter().map(move |p| (n, p))).collect();
        // Lines name only the first partitions, and those of applications say more.
        all.sort_unstable_by_key(|(name, partition)| (name.starts_with("__"), *name, partition.index));
        let named =
            |(name, p): &(&std::sync::Arc<str>, &raftsman_client::PartitionMetadata)| format!("{name}-{}", p.index);
        Report {
            partitions: all.len(),
            leaderless: all.iter().filter(|(_, p)| p.leader.is_none()).map(named).collect(),
            under_replicated: all.iter().filter(|(_, p)| p.isr.len() < p.replicas.len()).map(named).collect(),
            below_min_in_sync: Vec::new(),
            fenced: cluster.brokers.iter().filter(|b| b.is_fenced).map(|b| b.node_id).collect(),
            demotions: demotions::lines(cluster, topics),
            broken_links: demotions::broken_links(cluster),
            maintenance: cluster.nodes_in_maintenance.iter().map(|id| demotions::maintenance(*id, "")).collect(),
            is_stale: cluster.is_stale,
            unconfirmed: Vec::new(),
            directories: Directories::default(),
            integrity: Integrity::default(),
            leaders: Leaders::default(),
            links: Links::default(),
            nodes: Nodes::default(),
            is_strict: false,
            deletion: Deletion::default(),
            warning: None,
            quorum: None,
            spare_replicas: None,
            has_controller: cluster.controller_id.is_some(),
        }
    }

    pub fn is_well(&self) -> bool {
        let is_complete =
            self.hidden().is_empty() && self.leaders.unreachable.is_empty() && self.nodes.shared_loopback.is_empty();
        (is_complete || !self.is_strict) && self.findings().iter().all(|finding| finding.severity < Severity::Problem)
    }

    /// A line for each part of the cluster that the user may not describe, or the server cannot.
    pub(crate) fn hidden(&self) -> Vec<String> {
        let topics = self.directories.denied_topics;
        let topics = (topics > 0).then(|| format!("all topics, and lacks it on {topics}"));
        let is_denied = matches!(self.quorum, Some(Quorum::Denied(_)));
        let cluster = is_denied.then(|| "the cluster, except with --server-only".to_owned());
        topics
            .into_iter()
            .chain(cluster)
            .map(|it| format!("Permission denied: the check needs Describe on {it}"))
            .chain(self.deletion.unsupported.clone())
            .chain(self.integrity.hidden.iter().cloned())
            .collect()
    }

    /// How many more nodes may fail, whichever they are, without an outage.
    pub fn spare_nodes(&self) -> Option<usize> {
        let voters = self.quorum.as_ref()?.spare_voters();
        let brokers = self.spare_brokers();
        if [voters, brokers].contains(&Some(0)) { Some(0) } else { voters.min(brokers) }
    }

    fn spare_brokers(&self) -> Option<usize> {
        let is_serving = self.leaderless.is_empty() && self.leaders.unserved.is_empty();
        let is_isr_reliable = !self.is_stale && self.broken_links.is_empty();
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
        } else if is_doubtful && !self.nodes.responsive.contains(&broker.node_id) {
            "unknown"
        } else {
            "up"
        }
    }

    pub fn lines(&self, cluster: &ClusterDescription) -> Vec<String> {
        let mut lines = self.details(cluster);
        lines.push(if self.is_well() { "OK" } else { "NOT OK" }.to_owned());
        lines
    }

    /// The lines before the verdict.
    pub fn details(&self, cluster: &ClusterDescription) -> Vec<String> {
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
        for (what, named) in [
            ("Failed directories", &self.directories.failed),
            ("Full directories", &self.directories.full),
            ("Under-replicated", &self.under_replicated),
            ("Below min.insync.replicas", &self.below_min_in_sync),
            ("Without leader", &self.leaderless),
            ("Leader unconfirmed", &self.unconfirmed),
        ] {
            if !named.is_empty() {
                lines.push(format!("{what}: {}", listed(named, 10)));
            }
        }
        lines.extend(self.is_stale.then(|| STALE.to_owned()));
        lines.extend(self.broken_links.iter().chain(&self.demotions).chain(&self.maintenance).cloned());
        match self.is_strict {
            true => lines.extend(self.hidden().into_iter().chain(self.nodes.shared_loopback.iter().cloned())),
            false => lines.extend(self.hidden().iter().map(|line| format!("Warning: {line}"))),
        }
        lines.extend(describe_unserved(&self.leaders.unserved).map(|named| format!("Not served: {named}")));
        if !self.leaders.unreachable.is_empty() {
            lines.push(format!("Not checked, unreachable from here: {}", listed(&self.leaders.unreachable, 10)));
        }
        lines.extend(self.nodes.problems.iter().chain(&self.deletion.problems).chain(&self.warning).cloned());
        lines.extend(self.integrity.problems.iter().chain(&self.integrity.notes).cloned());
        lines.extend(self.nodes.warnings.iter().cloned());
        lines.extend(self.links.summaries.iter().chain(&self.links.errors).cloned());
        if let Some(quorum) = &self.quorum {
            lines.extend([quorum.line(), self.survival(quorum)]);
        }
        lines
    }
}

/// Internal topics keep the replication factor that they were created with when a cluster grows.
pub fn internal_topics_warning(
    cluster: &ClusterDescription,
    topics: &Metadata,
    connection_flags: &str,
) -> Option<String> {
    let internal = topics.topics.iter().filter(|(name, topic)| topic.is_internal || ***name == *SCHEMAS_TOPIC);
    let unreplicated = internal.filter(|(_, topic)| topic.partitions.iter().any(|p| p.replicas.len() == 1));
    let names = unreplicated.map(|(name, _)| &**name).collect::<Vec<_>>().join(",");
    let factor = cluster.brokers.len().min(3);
    (factor > 1 && !names.is_empty()).then(|| {
        format!(
            "Warning: internal topics have one replica, so they depend on a single broker. To add replicas, run: \
             raftsman balance {connection_flags} --min-replication-factor {factor} --only-topics {names} --execute"
        )
    })
}

#[cfg(test)]
pub(super) mod tests {
    use std::sync::Arc;

    use raftsman_client::{ClientError, PartitionMetadata, TopicMetadata};
    use raftsman_types::{ErrorCode, TopicId, TopicPartition};

    use super::*;

    pub fn cluster(fenced: bool, controller: Option<i32>) -> ClusterDescription {
        let broker = |node_id, is_fenced| NodeDescription {
            node_id,
            host: "h".to_owned(),
            port: 9092,
            is_fenced,
            ..Default::default()
        };
        ClusterDescription {
            cluster_id: "c".to_owned(),
            controller_id: controller,
            brokers: vec![broker(2, fenced), broker(1, false)],
            ..Default::default()
        }
    }

    pub fn topics(leader: Option<i32>, isr: &[i32]) -> Metadata {
        let partition = PartitionMetadata {
            index: 0,
            error: ErrorCode::None,
            leader,
            leader_epoch: 0,
            replicas: vec![1, 2],
            isr: isr.to_vec(),
            offline: Vec::new(),
        };
        let topic = TopicMetadata {
            error: ErrorCode::None,
            id: TopicId::ZERO,
            is_internal: false,
            partitions: vec![partition],
        };
        Metadata { topics: [(Arc::from("t"), topic)].into(), ..Metadata::default() }
    }

    #[test]
    fn anything_amiss_is_not_ok() {
        assert!(Report::of(&cluster(false, Some(1)), &topics(Some(1), &[1, 2])).is_well());
        for (cluster, topics) in [
            (cluster(true, Some(1)), topics(Some(1), &[1, 2])),
            (cluster(false, None), topics(Some(1), &[1, 2])),
            (cluster(false, Some(1)), topics(Some(1), &[1])),
            (cluster(false, Some(1)), topics(None, &[1, 2])),
        ] {
            let report = Report::of(&cluster, &topics);
            assert!(!report.is_well());
            assert_eq!(report.lines(&cluster).last().unwrap(), "NOT OK");
        }
    }

    #[test]
    fn failed_and_full_directories_are_named() {
        let cluster = cluster(false, Some(1));
        let directories = Directories { failed: vec!["/b of node 2".to_owned()], ..Directories::default() };
        let report = Report { directories, ..Report::of(&cluster, &topics(Some(1), &[1, 2])) };
        let lines = report.lines(&cluster);
        assert!(lines.contains(&"Failed directories: /b of node 2".to_owned()), "{lines:?}");
        assert_eq!(lines.last().unwrap(), "NOT OK");
        let directories =
            Directories { full: vec!["/a of node 1 (7 bytes left)".to_owned()], ..Directories::default() };
        let lines = Report { directories, ..report }.lines(&cluster);
        assert!(lines.contains(&"Full directories: /a of node 1 (7 bytes left)".to_owned()), "{lines:?}");
        assert_eq!(lines.last().unwrap(), "NOT OK");
    }

    #[test]
    fn a_leader_that_does_not_serve_is_not_ok() {
        let cluster = cluster(false, Some(1));
        let quorum = Some(Quorum::Known { voters: 3, leader: 1, missing: Vec::new() });
        let mut report = Report { quorum, spare_replicas: Some(2), ..Report::of(&cluster, &topics(Some(1), &[1, 2])) };
        assert_eq!(report.lines(&cluster)[5..], ["Failures it survives: 1\tOf voters: 1\tOf brokers: 2", "OK"]);
        report.leaders.unserved.insert(TopicPartition { topic: "t".into(), partition: 0 }, ClientError::Closed);
        let lines = report.lines(&cluster);
        assert!(lines[4].starts_with("Not served: t-0 ("), "{lines:?}");
        assert_eq!(lines[6..], ["Failures it survives: 0\tOf voters: 1\tOf brokers: 0", "NOT OK"]);
    }

    #[test]
    fn hidden_parts_and_shared_loopback_addresses_fail_only_a_strict_check() {
        let cluster = cluster(false, Some(1));
        let healthy = || Report::of(&cluster, &topics(Some(1), &[1, 2]));
        let directories = Directories { denied_topics: 2, ..Directories::default() };
        let nodes = Nodes { shared_loopback: vec!["share localhost:1".to_owned()], ..Nodes::default() };
        let deletion = Deletion { unsupported: Some("Deletion unknown".to_owned()), ..Deletion::default() };
        for (report, text, is_warning) in [
            (Report { deletion, ..healthy() }, "Deletion unknown", true),
            (Report { directories, ..healthy() }, "Describe on all topics, and lacks it on 2", true),
            (Report { quorum: Some(Quorum::Denied(String::new())), ..healthy() }, "Describe on the cluster", true),
            (Report { nodes, ..healthy() }, "share localhost:1", false),
        ] {
            let lines = report.lines(&cluster);
            let line = lines.iter().find(|line| line.contains(text));
            assert_eq!(line.map(|line| line.starts_with("Warning: ")), is_warning.then_some(true), "{lines:?}");
            assert_eq!(lines.last().unwrap(), "OK");
            let lines = Report { is_strict: true, ..report }.lines(&cluster);
            assert!(lines.iter().any(|line| line.contains(text)) && lines.last().unwrap() == "NOT OK", "{lines:?}");
        }
    }

    #[test]
    fn a_node_is_up_only_on_current_evidence() {
        for (is_stale, missing, expected) in [
            (false, vec![], ["2", "up", "up", "OK"]),
            (true, vec![], ["unknown", "up", "unknown", "NOT OK"]),
            (false, vec![(1, None), (2, None)], ["2", "up", "unknown", "NOT OK"]),
        ] {
            let cluster = ClusterDescription { is_stale, ..cluster(false, Some(2)) };
            let mut report = Report::of(&cluster, &topics(Some(2), &[1, 2]));
            report.quorum = Some(Quorum::Known { voters: 5, leader: 3, missing });
            report.nodes.responsive.insert(1);
            let lines = report.lines(&cluster);
            assert_eq!([0, 1, 2, lines.len() - 1].map(|index| lines[index].rsplit(": ").next().unwrap()), expected);
        }
    }

    #[test]
    fn a_broken_link_fails_the_check_even_if_all_replicas_are_in_sync() {
        let mut cluster = cluster(false, Some(1));
        cluster.brokers[0].unreachable_from = vec![1];
        let lines = Report::of(&cluster, &topics(Some(1), &[1, 2])).lines(&cluster);
        assert_eq!(lines[4], "Broken link: broker 1 cannot connect to broker 2");
        assert_eq!(lines.last().unwrap(), "NOT OK");
    }

    #[test]
    fn each_cause_of_a_demotion_has_a_remedy() {
        use raftsman_metadata::DemotionCause::{DiskFull, Flapping, Slow, Unreachable};
        use raftsman_metadata::{SlowResource, Slowness};
        let slow = |resource| Slow(Slowness { resource, delay_ms: 500, peer_delay_ms: 1 });
        for cause in [slow(SlowResource::Disk), slow(SlowResource::Cpu), Unreachable, DiskFull, Flapping] {
            let mut cluster = cluster(false, Some(1));
            cluster.brokers[0].demotion_reason = Some(cause.to_string());
            cluster.brokers[0].demotion_cause = Some(cause.name().to_owned());
            let lines = Report::of(&cluster, &topics(Some(1), &[1, 2])).lines(&cluster);
            assert!(lines[4].starts_with("Demoted: broker 2") && lines[5].starts_with("Remedy: "), "{lines:?}");
            assert_eq!(lines[6], "NOT OK");
        }
    }

    #[test]
    fn an_unreachable_broker_fails_only_a_strict_check() {
        let mut report = Report::of(&cluster(false, Some(1)), &topics(Some(1), &[1, 2]));
        report.leaders.unreachable.push("node 1 at h:9092".to_owned());
        assert!(report.is_well());
        assert!(!Report { is_strict: true, ..report }.is_well());
    }

    #[test]
    fn nodes_are_listed_in_order() {
        let report = Report::of(&cluster(false, Some(1)), &topics(Some(1), &[1]));
        let lines = report.lines(&cluster(false, Some(1)));
        assert!(lines[1].starts_with("Node: 1\t") && lines[2].starts_with("Node: 2\t"), "{lines:?}");
        assert!(lines.contains(&"Under-replicated: t-0".to_owned()), "{lines:?}");
    }
}
