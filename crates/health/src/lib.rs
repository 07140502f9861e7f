//! Checks a cluster's health as a client, for `raftsman health` and for the console.
//!
//! `report` holds the results and prints them, `findings` evaluates them, and each other module runs one check.
//! Scripts parse the report: lines keep their form, and new ones avoid the words of the old ones.

mod budgets;
mod deletion;
mod demotions;
mod directories;
mod findings;
mod integrity;
mod leaders;
mod links;
mod metadata_level;
mod nodes;
mod quorum;
mod racks;
mod report;

use std::time::Duration;

use futures::future::BoxFuture;
use raftsman_client::{Client, ClientError, ClientOptions, ClusterDescription, Metadata};
use tokio::time::{Instant, timeout_at};

use deletion::Deletion;
pub use findings::{Finding, Severity};
pub use integrity::with_flags;
pub use nodes::CLIENT_ID;
use quorum::Quorum;
pub use report::Report;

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
    pub is_strict: bool,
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
    let Check { server, client, bootstrap_servers, connection_flags: flags, is_strict } = check;
    let options = client.options();
    let deadline = Instant::now() + options.api_timeout;
    // Brokers are probed after the quorum, so that the probe reaches a voter that has just restarted.
    let membership = async {
        let quorum = quorum::ask(server, deadline).await;
        (nodes::ask(client, &view.cluster, bootstrap_servers.split(',').collect(), &quorum).await, quorum)
    };
    let (integrity, deletion, links, directories, leaders, (mut nodes, quorum), min_in_sync, level) = tokio::join!(
        integrity::ask(server, client, &view.cluster, deadline, flags),
        deletion::ask(server, deadline, flags),
        links::ask(server, deadline),
        directories::ask(client, &view.cluster, &view.topics, deadline),
        leaders::ask(client, &view.topics, deadline),
        membership,
        leaders::min_in_sync(client, &view.topics, deadline),
        metadata_level::ask(server, deadline, flags),
    );
    nodes.warnings.extend(level);
    nodes.warnings.extend(racks::warning(&view.topics, flags));
    // A view that shows a problem is kept, because the checks have skipped its fenced brokers.
    let first = Report { is_stale: false, ..Report::of(&view.cluster, &view.topics) };
    let is_quorum_silent = matches!(quorum, Quorum::Silent(_));
    if first.is_well() && !is_quorum_silent {
        let current = async {
            if matches!(quorum, Quorum::Known { .. }) {
                // The broker responds once it has caught up with the active controller.
                server.describe_quorum().await?;
            }
            View::read(server).await
        };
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
    }
    let is_stale = view.cluster.is_stale || is_quorum_silent;
    Ok(Report {
        is_stale,
        unconfirmed: if is_stale { leaders::unconfirmed(&view.topics, &nodes.responsive) } else { Vec::new() },
        maintenance: view.cluster.nodes_in_maintenance.iter().map(|id| demotions::maintenance(*id, flags)).collect(),
        // A quorum that does not work explains why the state is unknown.
        deletion: deletion.unwrap_or_else(|unknown| Deletion {
            problems: Vec::from_iter(quorum.is_well().then_some(unknown)),
            unsupported: None,
        }),
        directories,
        integrity,
        leaders,
        links,
        nodes,
        is_strict,
        quorum: Some(quorum),
        below_min_in_sync: min_in_sync.iter().flat_map(|it| leaders::below_min_in_sync(&view.topics, it)).collect(),
        spare_replicas: min_in_sync.and_then(|least| leaders::least_spare(&view.topics, &least)),
        warning: report::internal_topics_warning(&view.cluster, &view.topics, flags),
        ..Report::of(&view.cluster, &view.topics)
    })
}
