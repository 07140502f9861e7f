//! Collects each node's conditions, repairs, quarantine and last scrub.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use raftsman_client::{Client, ClientError, ClusterDescription};
use raftsman_conditions::table::{CHECK_FAILED, CONDITIONS_UNKNOWN, CORRUPTION_UNKNOWN, HIDDEN, JOBS_FAILING_ON_NODE};
use raftsman_conditions::{Condition, reported_by};
use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;
use raftsman_protocol::messages::describe_integrity::DescribeIntegrityResponse;
use raftsman_types::{ErrorCode, listed, listed_of, size, span};
use tokio::time::{Instant, timeout, timeout_at};

use super::Checked;
use super::reachability::Reachability;

/// If more nodes have the same finding, the others are summarized.
const MAX_DETAILED_NODES: usize = 5;
const MAX_NAMED_NODES: usize = 10;
const PATHS_PER_NODE: usize = 3;

#[derive(Debug, Default)]
pub struct NodeReports {
    pub checked: Checked,
    /// The nodes that have reported all their conditions, which Kafka and older releases do not.
    pub complete: BTreeSet<i32>,
    /// The controllers that the brokers know of without asking the quorum.
    pub controllers: BTreeSet<i32>,
}

enum Response {
    Described(Box<DescribeIntegrityResponse>),
    /// Neither this machine nor the bootstrap server reaches the node.
    Unreachable(String),
    OldRelease,
    /// The quorum check reports the missing permission.
    Denied,
    Failed(String),
}

/// `server` and `slow` are connected only to a bootstrap address, which works even if the advertised one does not.
pub async fn ask(
    [server, slow, client]: [&Client; 3],
    cluster: &ClusterDescription,
    reach: &Reachability,
    deadline: Instant,
    flags: &str,
) -> NodeReports {
    let brokers = join_all(cluster.brokers.iter().map(|broker| async move {
        let id = broker.node_id;
        if broker.is_fenced {
            // It is probably stopped. Otherwise it may know why it is fenced.
            let relayed = ask_through(server, id, deadline).await;
            return matches!(relayed, Response::Described(_)).then_some((id, relayed));
        }
        Some((id, ask_broker(server, client, id, reach.reaches(id), deadline).await))
    }));
    let voters = async {
        let quorum = timeout(server.options().request_timeout, slow.describe_quorum()).await.ok()?.ok()?;
        Some(
            ask_controllers(server, quorum.voters.iter().map(|voter| voter.node_id).collect(), cluster, deadline).await,
        )
    };
    let (brokers, voters) = tokio::join!(brokers, voters);
    let brokers = BTreeMap::from_iter(brokers.into_iter().flatten());
    if brokers.values().any(|response| matches!(response, Response::OldRelease))
        && let Ok(Ok(described)) = timeout_at(deadline, server.describe_features()).await
        && !described.features.contains_key(RAFTSMAN_METADATA_VERSION)
    {
        // Kafka has no conditions, and does not look for corruption.
        return NodeReports::default();
    }
    let controllers = match voters {
        Some(voters) => voters,
        // A controller may know why the quorum does not respond. Those that do not report are probably stopped.
        None => {
            let mut reports = ask_controllers(server, known_controllers(&brokers), cluster, deadline).await;
            reports.retain(|_, response| matches!(response, Response::Described(_)));
            reports
        }
    };
    NodeReports::of(&brokers, &controllers, flags)
}

async fn ask_broker(server: &Client, client: &Client, id: i32, is_reachable: bool, deadline: Instant) -> Response {
    if !is_reachable {
        return match ask_through(server, id, deadline).await {
            Response::Unreachable(_) => Response::Unreachable("its address takes no connection from here".to_owned()),
            Response::Failed(cause) => {
                Response::Failed(format!("its address is unreachable, and the bootstrap server failed too: {cause}"))
            }
            response => response,
        };
    }
    match describe(client, Some(id), None, deadline).await {
        // A broker that accepts no more clients, for example, still serves other brokers.
        failed @ Response::Failed(_) => match ask_through(server, id, deadline).await {
            described @ Response::Described(_) => described,
            _ => failed,
        },
        response => response,
    }
}

fn known_controllers(brokers: &BTreeMap<i32, Response>) -> BTreeSet<i32> {
    described(brokers).flat_map(|broker| broker.controllers.iter().copied()).collect()
}

/// Asks those of the controllers that are not brokers.
async fn ask_controllers(
    server: &Client,
    mut ids: BTreeSet<i32>,
    cluster: &ClusterDescription,
    deadline: Instant,
) -> BTreeMap<i32, Response> {
    ids.retain(|id| cluster.brokers.iter().all(|broker| broker.node_id != *id));
    let asked = ids.into_iter().map(|id| async move { (id, ask_through(server, id, deadline).await) });
    join_all(asked).await.into_iter().collect()
}

/// Uses a new connection, because a node that does not respond would delay the requests for the others.
async fn ask_through(server: &Client, id: i32, deadline: Instant) -> Response {
    match describe(&server.with_own_connections(), None, Some(id), deadline).await {
        Response::Described(other) if other.node_id != id => {
            Response::Unreachable("the bootstrap server's release cannot ask other nodes".to_owned())
        }
        response => response,
    }
}

/// A node that was merely busy gets a second chance to complete its checks.
async fn describe(client: &Client, node_id: Option<i32>, relay_to: Option<i32>, deadline: Instant) -> Response {
    let mut timeout = client.options().request_timeout * 3 / 4;
    let mut incomplete = None;
    loop {
        let response = match timeout_at(deadline, client.describe_conditions(node_id, relay_to, timeout)).await {
            Ok(Ok(response)) => Box::new(response),
            Ok(Err(error)) => return incomplete.unwrap_or_else(|| of_error(&error)),
            Err(_) => return incomplete.unwrap_or_else(|| Response::Failed("the request timed out".to_owned())),
        };
        let failing = || response.conditions.iter().filter(|condition| condition.fails);
        let was_busy = failing().count() > 0 && failing().all(|condition| condition.name == CHECK_FAILED.name);
        if !was_busy || incomplete.is_some() {
            return Response::Described(response);
        }
        incomplete = Some(Response::Described(response));
        timeout = deadline.saturating_duration_since(Instant::now()) * 3 / 4;
    }
}

fn of_error(error: &ClientError) -> Response {
    match error {
        ClientError::Server { code: ErrorCode::BrokerNotAvailable, message } => Response::Unreachable(message.clone()),
        _ if error.code() == Some(ErrorCode::UnsupportedVersion) => Response::OldRelease,
        _ if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => Response::Denied,
        _ => Response::Failed(error.to_string()),
    }
}

fn described(responses: &BTreeMap<i32, Response>) -> impl Iterator<Item = &DescribeIntegrityResponse> {
    responses
        .values()
        .filter_map(|response| if let Response::Described(node) = response { Some(&**node) } else { None })
}

impl NodeReports {
    fn of(brokers: &BTreeMap<i32, Response>, controllers: &BTreeMap<i32, Response>, flags: &str) -> NodeReports {
        let nodes = || described(brokers).chain(described(controllers));
        let mut conditions = summarize(nodes().flat_map(reported_by).collect());
        for condition in conditions.iter_mut().filter(|condition| condition.ends_with_command) {
            condition.message = format!("{} {flags}", condition.message);
        }
        conditions.extend(unknown_brokers(brokers));
        conditions.extend(controllers.iter().filter_map(|(id, response)| match response {
            Response::Unreachable(cause) | Response::Failed(cause) => {
                let message = format!("controller {id} has not reported its conditions: {cause}");
                Some(Condition::new(&CONDITIONS_UNKNOWN, message).on_node(*id))
            }
            Response::Described(_) | Response::OldRelease | Response::Denied => None,
        }));
        let older = listed(nodes().filter(|node| !node.has_conditions).map(|node| node.node_id), MAX_NAMED_NODES);
        conditions.extend((!older.is_empty()).then(|| {
            let message =
                format!("these brokers report hung disks, certificates and backups only after an upgrade: {older}");
            Condition::new(&CONDITIONS_UNKNOWN, message)
        }));
        let notes = described(brokers).flat_map(repairs).chain(scrubs(described(brokers).collect())).collect();
        let complete = nodes().filter(|node| node.has_conditions).map(|node| node.node_id).collect();
        NodeReports { checked: Checked { conditions, notes }, complete, controllers: known_controllers(brokers) }
    }
}

/// Spells out a warning for the first nodes that have it, and only names the others.
fn summarize(conditions: Vec<Condition>) -> Vec<Condition> {
    let mut by_kind = BTreeMap::<_, Vec<Condition>>::new();
    for condition in conditions {
        by_kind.entry((condition.kind.name, condition.setting.clone())).or_default().push(condition);
    }
    let mut summarized = Vec::new();
    for ((_, setting), mut all) in by_kind {
        let kind = all[0].kind;
        let nodes = BTreeSet::from_iter(all.iter().filter_map(|condition| condition.node));
        let may_fail = kind.severity.fails() || kind == &JOBS_FAILING_ON_NODE;
        let others = Vec::from_iter(nodes.into_iter().skip(MAX_DETAILED_NODES).filter(|_| !may_fail));
        all.retain(|condition| condition.node.is_none_or(|node| !others.contains(&node)));
        summarized.extend(all);
        if !others.is_empty() {
            let what = setting.map_or("more of this kind".to_owned(), |setting| format!("the same for {setting}"));
            summarized.push(Condition::new(kind, format!("{what} on nodes {}", listed(others, MAX_NAMED_NODES))));
        }
    }
    summarized
}

fn unknown_brokers(brokers: &BTreeMap<i32, Response>) -> Vec<Condition> {
    let mut unknown = BTreeMap::<(bool, &str), Vec<i32>>::new();
    for (id, response) in brokers {
        let key = match response {
            Response::Described(_) | Response::Denied => continue,
            Response::Unreachable(cause) => (false, cause.as_str()),
            Response::OldRelease => (false, "its release does not scrub. Upgrade it"),
            Response::Failed(cause) => (true, cause.as_str()),
        };
        unknown.entry(key).or_default().push(*id);
    }
    let mut conditions = Vec::new();
    for ((fails, cause), ids) in unknown {
        let condition = |message: String| match fails {
            true => Condition::new(&CORRUPTION_UNKNOWN, message),
            false => Condition::new(&HIDDEN, format!("Corruption unknown: {message}")),
        };
        let (detailed, others) = ids.split_at(ids.len().min(MAX_DETAILED_NODES));
        conditions.extend(detailed.iter().map(|id| condition(format!("node {id}: {cause}")).on_node(*id)));
        if !others.is_empty() {
            conditions.push(condition(format!("the same on nodes {}", listed(others, MAX_NAMED_NODES))));
        }
    }
    conditions
}

fn repairs(node: &DescribeIntegrityResponse) -> Vec<String> {
    let id = node.node_id;
    let mut notes = Vec::new();
    if node.found_count > 0 {
        let (found, repaired) = (node.found_count, node.repaired_count);
        notes.push(format!("Repairs: {repaired} of {found} segments on node {id} since its start"));
    }
    if node.quarantined_count > 0 {
        let paths = Vec::from_iter(node.quarantined_paths.iter().take(PATHS_PER_NODE).map(ToString::to_string));
        let paths = match paths.is_empty() {
            true => "topics that you may not describe, or cannot list from here".to_owned(),
            false => listed_of(&paths, node.quarantined_count as usize),
        };
        notes.push(format!("Quarantine: {} on node {id} in {paths}", size(node.quarantined_bytes.unsigned_abs())));
    }
    notes
}

fn scrubs(mut brokers: Vec<&DescribeIntegrityResponse>) -> Option<String> {
    if brokers.len() > MAX_DETAILED_NODES {
        // The worst come first: disabled, never completed, and then the oldest.
        brokers.sort_by_key(|it| (it.scrub_interval_ms >= 0, it.last_scrub_age_ms >= 0, Reverse(it.last_scrub_age_ms)));
    }
    let scrubs = brokers.iter().map(|node| format!("{} on node {}", last_scrub(node), node.node_id));
    (!brokers.is_empty()).then(|| format!("Scrub: {}", listed(scrubs, MAX_DETAILED_NODES)))
}

fn last_scrub(node: &DescribeIntegrityResponse) -> String {
    match (node.scrub_interval_ms, node.last_scrub_age_ms) {
        (..0, _) => "disabled".to_owned(),
        (_, ..0) => "none yet".to_owned(),
        (_, age_ms) => format!("{} ago", span(age_ms)),
    }
}

#[cfg(test)]
mod tests {
    use raftsman_conditions::table::{BACKUP_FAILING, DISK_HUNG};
    use raftsman_conditions::{diagnose, integrity};
    use raftsman_protocol::messages::describe_integrity::DescribedBudget;

    use super::*;

    fn node(node_id: i32, conditions: &[Condition]) -> Response {
        Response::Described(Box::new(DescribeIntegrityResponse {
            node_id,
            scrub_interval_ms: 1,
            last_scrub_age_ms: 1_000 * i64::from(node_id),
            has_conditions: true,
            conditions: conditions.iter().map(Into::into).collect(),
            ..Default::default()
        }))
    }

    fn lines(reports: &NodeReports) -> Vec<String> {
        diagnose(&reports.checked.conditions).iter().flat_map(|finding| finding.lines()).collect()
    }

    #[test]
    fn a_silent_broker_is_a_problem_and_other_nodes_without_a_report_are_not() {
        let older = DescribeIntegrityResponse { node_id: 5, ..Default::default() };
        let brokers = [
            (1, node(1, &[Condition::new(&BACKUP_FAILING, "run:").with_command("raftsman backup")])),
            (2, Response::OldRelease),
            (3, Response::Failed("broken".to_owned())),
            (4, Response::Denied),
            (5, Response::Described(Box::new(older))),
        ];
        let hung = node(8, &[Condition::new(&DISK_HUNG, "see raftsman docs")]);
        let controllers = [(8, hung), (9, Response::Unreachable("gone".to_owned()))];
        let reports = NodeReports::of(&brokers.into(), &controllers.into(), "--flags");
        let expected = [
            "Disk hung: see raftsman docs",
            "Corruption unknown: node 3: broken",
            "Warning: Corruption unknown: node 2: its release does not scrub. Upgrade it",
            "Warning: run: raftsman backup --flags",
            "Warning: controller 9 has not reported its conditions: gone",
            "Warning: these brokers report hung disks, certificates and backups only after an upgrade: 5",
        ];
        assert_eq!(lines(&reports), expected);
        assert_eq!(reports.complete, [1, 8].into());
        assert!(!reports.checked.notes.concat().contains("node 8"), "controllers do not scrub");
    }

    #[test]
    fn budgets_are_summarized_by_their_setting() {
        let response = |id: i32| {
            let setting = if id < 8 { "groups.max.bytes" } else { "partitions.max.bytes" };
            let budget = DescribedBudget { setting: setting.into(), used: 9, limit: 10, ..Default::default() };
            let figures = DescribeIntegrityResponse { node_id: id, budgets: vec![budget], ..Default::default() };
            (id, node(id, &integrity::conditions(&figures)))
        };
        let lines = lines(&NodeReports::of(&(1..=8).map(response).collect(), &BTreeMap::new(), ""));
        assert_eq!(lines[5], "Warning: the same for groups.max.bytes on nodes 6, 7");
        assert!(lines[6].contains("on node 8") && lines[6].ends_with("partitions.max.bytes"), "{lines:#?}");
    }

    #[test]
    fn sixty_nodes_with_the_same_findings_take_few_lines() {
        let response = |id: i32| match id <= 20 {
            true => (id, Response::Unreachable(String::new())),
            false => (id, node(id, &[Condition::new(&BACKUP_FAILING, format!("node {id}"))])),
        };
        let reports = NodeReports::of(&(1..=60).map(response).collect(), &BTreeMap::new(), "");
        let lines = lines(&reports);
        assert_eq!(lines.len(), 12, "{lines:#?}");
        assert!(
            lines[11].starts_with("Warning: more of this kind on nodes 26, ") && lines[11].ends_with("and 25 more")
        );
        let scrubs = &reports.checked.notes[0];
        assert!(scrubs.contains("node 60,") && scrubs.ends_with("and 35 more"), "{scrubs}");
    }
}
