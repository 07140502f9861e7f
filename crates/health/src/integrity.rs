//! Corruption, repairs, quarantine and the age of the last scrub.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use futures::future::join_all;
use raftsman_client::{Client, ClusterDescription, NodeDescription};
use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;
use raftsman_protocol::messages::describe_integrity::{DescribeIntegrityResponse, DescribedCorruption};
use raftsman_types::{ErrorCode, listed, listed_of, size, span};
use tokio::time::{Instant, timeout_at};

use super::budgets;
use super::nodes::is_reachable;

const RANGES_PER_NODE: usize = 10;
/// If more nodes have the same finding, the others are summarized.
const MAX_DETAILED_NODES: usize = 5;
const MAX_NAMED_NODES: usize = 10;
const PATHS_PER_NODE: usize = 3;
/// Starts the line about a queue whose jobs are stuck.
pub const QUEUE_BLOCKED: &str = "Queue blocked:";

#[derive(Debug, Default)]
pub struct Integrity {
    /// The lines that fail the check.
    pub problems: Vec<String>,
    /// Brokers that are too old or unreachable from here. They fail only a strict check.
    pub hidden: Vec<String>,
    pub notes: Vec<String>,
}

type Node<'a> = (i32, &'a DescribeIntegrityResponse);

enum Response {
    Described(Box<DescribeIntegrityResponse>),
    Unreachable,
    OldRelease,
    /// The quorum check reports the missing permission.
    Denied,
    Failed(String),
}

/// `server` is connected only to a bootstrap address, which works even if the advertised one does not.
pub async fn ask(
    server: &Client,
    client: &Client,
    cluster: &ClusterDescription,
    deadline: Instant,
    flags: &str,
) -> Integrity {
    let brokers = Vec::from_iter(cluster.brokers.iter().filter(|broker| !broker.is_fenced));
    let responses = join_all(brokers.into_iter().map(|broker| ask_broker(server, client, broker, deadline))).await;
    if responses.iter().any(|(_, response)| matches!(response, Response::OldRelease))
        && let Ok(Ok(described)) = timeout_at(deadline, server.describe_features()).await
        && !described.features.contains_key(RAFTSMAN_METADATA_VERSION)
    {
        // Kafka does not look for corruption.
        return Integrity::default();
    }
    Integrity::of(&responses.into_iter().collect(), flags)
}

async fn ask_broker(server: &Client, client: &Client, broker: &NodeDescription, deadline: Instant) -> (i32, Response) {
    let is_reachable = is_reachable(client, &broker.host, broker.port.try_into().unwrap_or(0)).await;
    let id = broker.node_id;
    match if is_reachable { describe(client, Some(id), deadline).await } else { describe(server, None, deadline).await }
    {
        Response::Described(other) if !is_reachable && other.node_id != id => (id, Response::Unreachable),
        Response::Failed(cause) if !is_reachable => {
            (id, Response::Failed(format!("its address is unreachable, and the bootstrap server failed too: {cause}")))
        }
        response => (id, response),
    }
}

async fn describe(client: &Client, node_id: Option<i32>, deadline: Instant) -> Response {
    match timeout_at(deadline, client.describe_integrity(node_id, false)).await {
        Ok(Ok(response)) => Response::Described(Box::new(response)),
        Ok(Err(error)) => match error.code() {
            Some(ErrorCode::UnsupportedVersion) => Response::OldRelease,
            Some(ErrorCode::ClusterAuthorizationFailed) => Response::Denied,
            _ => Response::Failed(error.to_string()),
        },
        Err(_) => Response::Failed("the request timed out".to_owned()),
    }
}

impl Integrity {
    fn of(responses: &BTreeMap<i32, Response>, connection_flags: &str) -> Integrity {
        let (mut integrity, mut nodes) = (Integrity::default(), Vec::new());
        let mut unknown = BTreeMap::<(bool, &str), Vec<i32>>::new();
        for (id, response) in responses {
            let (is_problem, cause) = match response {
                Response::Described(node) => {
                    integrity.add(*id, node, connection_flags);
                    nodes.push((*id, &**node));
                    continue;
                }
                Response::Unreachable => (false, "its address takes no connection from here"),
                Response::OldRelease => (false, "its release does not scrub. Upgrade it"),
                Response::Denied => continue,
                Response::Failed(cause) => (true, cause.as_str()),
            };
            unknown.entry((is_problem, cause)).or_default().push(*id);
        }
        for ((is_problem, cause), ids) in unknown {
            let lines = if is_problem { &mut integrity.problems } else { &mut integrity.hidden };
            lines.extend(
                ids.iter().take(MAX_DETAILED_NODES).map(|id| format!("Corruption unknown: node {id}: {cause}")),
            );
            let others = listed(ids.iter().skip(MAX_DETAILED_NODES), MAX_NAMED_NODES);
            lines.extend((!others.is_empty()).then(|| format!("Corruption unknown: the same on nodes {others}")));
        }
        integrity.add_budgets(&nodes);
        integrity.add_scrubs(&nodes);
        integrity
    }

    fn add(&mut self, id: i32, node: &DescribeIntegrityResponse, connection_flags: &str) {
        let shown = &node.corrupt_ranges[..node.corrupt_ranges.len().min(RANGES_PER_NODE)];
        self.problems.extend(shown.iter().map(|range| describe_range(id, range, connection_flags)));
        let more = i64::from(node.corrupt_count) - shown.len() as i64;
        self.problems.extend((more > 0).then(|| format!("Corrupt: {more} more ranges on node {id}")));
        for finding in &node.findings {
            let message = with_flags(&finding.message.replace(char::is_control, "?"), connection_flags);
            let (lines, line) = match finding.blocks_queue {
                true => (&mut self.problems, format!("{QUEUE_BLOCKED} {message}")),
                false => (&mut self.notes, format!("Warning: {message}")),
            };
            // A partition's leader and its share coordinator can report the same dead letters.
            if !lines.contains(&line) {
                lines.push(line);
            }
        }
        if node.found_count > 0 {
            let (found, repaired) = (node.found_count, node.repaired_count);
            self.notes.push(format!("Repairs: {repaired} of {found} segments on node {id} since its start"));
        }
        if node.quarantined_count > 0 {
            let paths = Vec::from_iter(node.quarantined_paths.iter().take(PATHS_PER_NODE).map(ToString::to_string));
            let paths = match paths.is_empty() {
                true => "topics that you may not describe".to_owned(),
                false => listed_of(&paths, node.quarantined_count as usize),
            };
            let bytes = size(node.quarantined_bytes.unsigned_abs());
            self.notes.push(format!("Quarantine: {bytes} on node {id} in {paths}"));
        }
    }

    /// Spells out the fullest nodes for each budget, and only names the others.
    fn add_budgets(&mut self, nodes: &[Node<'_>]) {
        let mut alike = BTreeMap::<_, Vec<_>>::new();
        for (id, node) in nodes {
            for budget in &node.budgets {
                let Some(line) = budgets::describe(*id, budget, &node.budgets) else { continue };
                let kind = (line.starts_with(budgets::EXHAUSTED), &budget.setting);
                alike.entry(kind).or_default().push((budget.limit.saturating_sub(budget.used), *id, line));
            }
        }
        for ((is_exhausted, setting), mut found) in alike {
            found.sort_unstable();
            let (lines, start) =
                if is_exhausted { (&mut self.problems, budgets::EXHAUSTED) } else { (&mut self.notes, "Warning:") };
            let others = listed(found.iter().skip(MAX_DETAILED_NODES).map(|(_, id, _)| id), MAX_NAMED_NODES);
            lines.extend(found.into_iter().take(MAX_DETAILED_NODES).map(|(.., line)| line));
            lines.extend((!others.is_empty()).then(|| format!("{start} the same for {setting} on nodes {others}")));
        }
    }

    fn add_scrubs(&mut self, nodes: &[Node<'_>]) {
        let overdue = Vec::from_iter(nodes.iter().filter(|(_, node)| node.is_scrub_overdue).map(|(id, _)| id));
        let subjects = match overdue.len() <= MAX_DETAILED_NODES {
            true => overdue.iter().map(|id| format!("node {id} has")).collect(),
            false => vec![format!("nodes {} have", listed(overdue, MAX_NAMED_NODES))],
        };
        for subject in subjects {
            self.notes.push(format!(
                "Warning: {subject} completed no scrub for twice log.scrub.interval.ms. Raise that setting or \
                 log.scrub.max.bytes.per.second"
            ));
        }
        let mut nodes = nodes.to_vec();
        if nodes.len() > MAX_DETAILED_NODES {
            // The worst come first: disabled, never completed, and then the oldest.
            nodes.sort_by_key(|(_, it)| {
                (it.scrub_interval_ms >= 0, it.last_scrub_age_ms >= 0, Reverse(it.last_scrub_age_ms))
            });
        }
        let scrubs =
            listed(nodes.iter().map(|(id, node)| format!("{} on node {id}", last_scrub(node))), MAX_DETAILED_NODES);
        self.notes.extend((!nodes.is_empty()).then(|| format!("Scrub: {scrubs}")));
    }
}

fn last_scrub(node: &DescribeIntegrityResponse) -> String {
    match (node.scrub_interval_ms, node.last_scrub_age_ms) {
        (..0, _) => "disabled".to_owned(),
        (_, ..0) => "none yet".to_owned(),
        (_, age_ms) => format!("{} ago", span(age_ms)),
    }
}

fn describe_range(node_id: i32, range: &DescribedCorruption, connection_flags: &str) -> String {
    let DescribedCorruption { topic, partition, start_offset, end_offset, .. } = range;
    let label = if range.is_unrecoverable { "Unrecoverable" } else { "Corrupt" };
    let offsets =
        if start_offset < end_offset { format!(", offsets {start_offset}-{}", end_offset - 1) } else { String::new() };
    format!("{label}: {topic}-{partition} on node {node_id}{offsets}: {}", with_flags(&range.message, connection_flags))
}

/// Completes a broker's message that ends with a command.
pub fn with_flags(message: &str, connection_flags: &str) -> String {
    if message.contains("raftsman ") { format!("{message} {connection_flags}") } else { message.to_owned() }
}

#[cfg(test)]
mod tests {
    use raftsman_protocol::messages::describe_integrity::{DescribedBudget, DescribedFinding};

    use super::*;

    #[test]
    fn a_finding_of_two_brokers_is_printed_once() {
        let node = |message: &'static str| {
            let findings = vec![DescribedFinding { blocks_queue: true, message: message.into() }];
            Response::Described(Box::new(DescribeIntegrityResponse { findings, ..Default::default() }))
        };
        let integrity = Integrity::of(&[(1, node("a")), (2, node("b")), (3, node("a"))].into(), "");
        assert_eq!(integrity.problems, ["Queue blocked: a", "Queue blocked: b"]);
    }

    #[test]
    fn corruption_and_silent_brokers_are_problems_and_old_releases_are_hidden() {
        let message = "run: raftsman skip-corrupt".into();
        let range = DescribedCorruption {
            topic: "t".into(),
            partition: 0,
            start_offset: 5,
            end_offset: 8,
            is_unrecoverable: true,
            message,
        };
        let node = DescribeIntegrityResponse {
            scrub_interval_ms: 1,
            corrupt_count: 3,
            corrupt_ranges: vec![range],
            ..Default::default()
        };
        let responses = [
            (1, Response::Described(Box::new(node))),
            (2, Response::OldRelease),
            (3, Response::Failed("broken".to_owned())),
            (4, Response::Denied),
        ];
        let integrity = Integrity::of(&responses.into(), "--flags");
        let first = "Unrecoverable: t-0 on node 1, offsets 5-7: run: raftsman skip-corrupt --flags";
        assert_eq!(
            integrity.problems,
            [first, "Corrupt: 2 more ranges on node 1", "Corruption unknown: node 3: broken"]
        );
        assert_eq!(integrity.hidden, ["Corruption unknown: node 2: its release does not scrub. Upgrade it"]);
        assert_eq!(integrity.notes, ["Scrub: none yet on node 1"]);
    }

    #[test]
    fn sixty_nodes_with_the_same_findings_take_few_lines_that_start_with_the_worst() {
        let node = |id: i32| {
            let budget = DescribedBudget {
                name: "groups".into(),
                used: 900 + i64::from(id),
                limit: 1_000,
                ..Default::default()
            };
            let node = DescribeIntegrityResponse {
                scrub_interval_ms: 1,
                last_scrub_age_ms: 1_000 * i64::from(id),
                is_scrub_overdue: true,
                budgets: vec![budget],
                ..Default::default()
            };
            (id, if id <= 20 { Response::Unreachable } else { Response::Described(Box::new(node)) })
        };
        let Integrity { notes, hidden, .. } = Integrity::of(&(1..=60).map(node).collect(), "");
        assert_eq!((notes.len(), hidden.len()), (8, 6));
        assert!(notes.iter().all(|line| line.len() < 200), "{notes:#?}");
        assert!(notes[0].contains("node 60") && notes[7].contains("node 60,") && notes[7].ends_with("and 35 more"));
    }
}
