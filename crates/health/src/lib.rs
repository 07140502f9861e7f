//! Checks a cluster's health as a client, for `raftsman health` and for the console.
//!
//! `node_reports` collects the conditions that the nodes know of. Each other check adds conditions that only an outside
//! view shows. `report` diagnoses and prints them.
//! Scripts parse the report: lines keep their form, and new ones avoid the words of the old ones.

mod deletion;
mod demotions;
mod directories;
mod leaders;
mod links;
mod metadata_level;
mod node_reports;
mod nodes;
mod queues;
mod quorum;
mod racks;
mod reachability;
mod redundancy;
mod report;
#[cfg(test)]
mod tests;
mod zones;

use std::time::Duration;

use futures::future::{BoxFuture, join};
use raftsman_client::{Client, ClientError, ClientOptions, ClusterDescription, Metadata};
use raftsman_conditions::Condition;
use raftsman_conditions::table::CONDITIONS_UNKNOWN;
use raftsman_settings::topic::{LEADER_PREFERRED_RACKS, MIN_INSYNC_REPLICAS};
use tokio::time::{Instant, timeout_at};

pub use nodes::CLIENT_ID;
use quorum::Quorum;
use reachability::Reachability;
pub use report::{Report, Strictness, is_from_metadata};

/// The cluster's metadata, as one broker has it.
pub struct View {
    pub cluster: ClusterDescription,
    pub topics: Metadata,
}

impl View {
    /// # Errors
    /// The server does not respond, or rejects a request.
    pub async fn read(server: &Client) -> Result<View, ClientError> {
        Ok(View { cluster: server.describe_cluster().await?, topics: server.describe_topics(None).await? })
    }
}

/// Client options for a check that takes about `timeout` at most. A node that hangs costs a third of the time.
pub fn with_timeout(options: ClientOptions, timeout: Duration) -> ClientOptions {
    ClientOptions {
        connect_timeout: timeout / 3,
        request_timeout: timeout / 3,
        api_timeout: timeout,
        allow_auto_topic_creation: false,
        ..options
    }
}

/// A check of the whole cluster.
pub struct Check<'a> {
    /// A client that never learns of other brokers, so that all its responses come from one server.
    pub server: &'a Client,
    pub client: &'a Client,
    pub bootstrap_servers: &'a str,
    /// Completes the commands that the report recommends.
    pub connection_flags: &'a str,
    pub strictness: Strictness,
}

impl<'a> Check<'a> {
    /// Runs all checks, and then updates `view`. The checks wait for nodes, and a node that returns in the
    /// meantime may have lost its replicas.
    ///
    /// # Errors
    /// The server has stopped responding.
    pub fn run(self, view: &'a mut View) -> BoxFuture<'a, Result<Report, ClientError>> {
        Box::pin(check_cluster(self, view))
    }
}

async fn check_cluster(check: Check<'_>, view: &mut View) -> Result<Report, ClientError> {
    let Check { server, client, bootstrap_servers, connection_flags: flags, strictness } = check;
    let deadline = Instant::now() + client.options().api_timeout;
    // Responses keep their order, so the requests that wait for a controller get another connection.
    let slow = &server.with_own_connections();
    // Brokers are probed after the quorum, so that the probe reaches a voter that has just restarted.
    let membership = async {
        let quorum = quorum::ask(slow, deadline).await;
        (nodes::ask(client, &view.cluster, bootstrap_servers.split(',').collect(), &quorum).await, quorum)
    };
    let brokers = async {
        let reach = Reachability::probe(client, &view.cluster).await;
        let (mut reports, unserved) = tokio::join!(
            node_reports::ask([server, slow, client], &view.cluster, &reach, deadline, flags),
            leaders::ask(server, client, &view.topics, &reach, deadline),
        );
        queues::correct(client, &view.topics, &mut reports.checked.conditions, deadline).await;
        (reports, unserved, reach)
    };
    let setting = |name| leaders::setting(server, &view.topics, name, deadline);
    let ((mut reports, unserved, reach), deletion, links, directories, (nodes, quorum), settings, level) = tokio::join!(
        brokers,
        deletion::ask(server, deadline, flags),
        links::ask(slow, deadline),
        directories::ask(server, client, &view.cluster, &view.topics, deadline),
        membership,
        join(setting(MIN_INSYNC_REPLICAS.name()), setting(LEADER_PREFERRED_RACKS.name())),
        metadata_level::ask(server, deadline, flags),
    );
    let (min_in_sync, preferred_racks) = settings;
    refresh(server, view, &quorum, deadline).await?;

    let is_stale = view.cluster.is_stale || matches!(quorum, Quorum::Silent(_));
    let mut report = Report::of_view(&view.cluster, &view.topics, is_stale, flags);
    report.strictness = strictness;
    report.conditions.extend(quorum.conditions(&reports).into_iter().chain(reach.conditions()).chain(unserved));
    report.conditions.extend(directories.conditions(&reports.complete));
    // A missing voter is not expected to report.
    let is_of_missing =
        |it: &Condition| it.kind == &CONDITIONS_UNKNOWN && it.node.is_some_and(|node| quorum.is_missing(node.0));
    reports.checked.conditions.retain(|condition| !is_of_missing(condition));
    for checked in [reports.checked, deletion, links, nodes.checked] {
        report.conditions.extend(checked.conditions);
        report.notes.extend(checked.notes);
    }
    report.conditions.extend(nodes.shared_loopback.into_iter().filter(|_| strictness.fails_on_unknown));
    report.conditions.extend(level.into_iter().chain(racks::warning(&view.topics, flags)));
    report.conditions.extend(redundancy::single_replicas(&view.cluster, &view.topics, flags));
    if let Some(min_in_sync) = &min_in_sync {
        report.add_below_min_in_sync(&leaders::below_min_in_sync(&view.topics, min_in_sync));
        report.conditions.extend(redundancy::low_min_in_sync(&view.topics, min_in_sync, flags));
        report.spare_replicas = leaders::least_spare(&view.topics, min_in_sync);
    }
    if is_stale {
        report.unconfirmed = leaders::unconfirmed(&view.topics, &nodes.responsive);
    }
    let zones = zones::Zones::of(&view.cluster);
    report.conditions.extend(zones.conditions(&quorum));
    report.conditions.extend(preferred_racks.iter().flat_map(|values| zones.unmet_preferences(&view.topics, values)));
    report.zones = zones.line(&quorum, &view.topics, min_in_sync.as_ref().filter(|_| !is_stale));
    report.excuse_replaced_brokers(&view.topics);
    report.responsive = nodes.responsive;
    report.quorum = Some(quorum);
    Ok(report)
}

/// The result of one check.
#[derive(Debug, Default)]
struct Checked {
    conditions: Vec<Condition>,
    /// Lines that inform, and report no problem.
    notes: Vec<String>,
}

impl From<Condition> for Checked {
    fn from(condition: Condition) -> Checked {
        Checked { conditions: vec![condition], notes: Vec::new() }
    }
}

/// Reads the view again. A view that shows a problem is kept, because the checks have skipped its fenced brokers.
async fn refresh(server: &Client, view: &mut View, quorum: &Quorum, deadline: Instant) -> Result<(), ClientError> {
    if !Report::of_view(&view.cluster, &view.topics, false, "").is_well() || matches!(quorum, Quorum::Silent(_)) {
        return Ok(());
    }
    let current = async {
        if matches!(quorum, Quorum::Known { .. }) {
            // The broker responds once it has caught up with the active controller.
            server.describe_quorum().await?;
        }
        View::read(server).await
    };
    let options = server.options();
    match timeout_at(deadline.max(Instant::now() + options.request_timeout), current).await {
        Ok(Ok(current)) => *view = current,
        // The report on the quorum explains more than this error would.
        _ if !quorum.is_well() => {}
        Ok(Err(error)) => return Err(error),
        Err(_) => {
            let what = "the server has stopped responding".to_owned();
            return Err(ClientError::TimedOut { ms: options.api_timeout.as_millis(), what });
        }
    }
    Ok(())
}
