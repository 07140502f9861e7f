//! Corruption, repairs, quarantine and the age of the last scrub.

use std::collections::BTreeMap;

use futures::future::join_all;
use raftsman_client::{Client, ClusterDescription, NodeDescription};
use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;
use raftsman_protocol::messages::describe_integrity::{DescribeIntegrityResponse, DescribedCorruption};
use raftsman_types::{CollectMap, ErrorCode, listed_of, size, span};
use tokio::time::{Instant, timeout_at};

use super::budgets;
use super::nodes::is_reachable;

const RANGES_PER_NODE: usize = 10;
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
    Integrity::of(&responses.into_iter().collect_map(), flags)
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
        let (mut integrity, mut scrubs) = (Integrity::default(), Vec::new());
        for (id, response) in responses {
            let unknown = |cause: &str| format!("Corruption unknown: node {id}: {cause}");
            match response {
                Response::Described(node) => {
                    integrity.add(*id, node, connection_flags);
                    scrubs.push(format!("{} on node {id}", last_scrub(node)));
                }
                Response::Unreachable => integrity.hidden.push(unknown("its address takes no connection from here")),
                Response::OldRelease => integrity.hidden.push(unknown("its release does not scrub. Upgrade it")),
                Response::Denied => {}
                Response::Failed(cause) => integrity.problems.push(unknown(cause)),
            }
        }
        integrity.notes.extend((!scrubs.is_empty()).then(|| format!("Scrub: {}", scrubs.join(", "))));
        integrity
    }

    fn add(&mut self, id: i32, node: &DescribeIntegrityResponse, connection_flags: &str) {
        let shown = &node.corrupt_ranges[..node.corrupt_ranges.len().min(RANGES_PER_NODE)];
        self.problems.extend(shown.iter().map(|range| describe_range(id, range, connection_flags)));
        let more = i64::from(node.corrupt_count) - shown.len() as i64;
        self.problems.extend((more > 0).then(|| format!("Corrupt: {more} more ranges on node {id}")));
        for budget in &node.budgets {
            let lines = if budget.is_exceeded { &mut self.problems } else { &mut self.notes };
            lines.extend(budgets::describe(id, budget));
        }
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
        if node.is_scrub_overdue {
            self.notes.push(format!(
                "Warning: node {id} has completed no scrub for twice log.scrub.interval.ms. Raise that setting or \
                 log.scrub.max.bytes.per.second"
            ));
        }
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
    use raftsman_protocol::messages::describe_integrity::DescribedFinding;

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
}
