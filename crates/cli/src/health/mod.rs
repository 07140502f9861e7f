//! `raftsman health`: checks cluster health.
//!
//! `report` evaluates the results, and each other module runs one check.
//! Scripts parse the output: lines keep their form, and new ones avoid the words of the old ones.

mod deletion;
mod demotions;
mod directories;
mod integrity;
mod leaders;
mod links;
mod nodes;
mod quorum;
mod report;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use futures::future::select_ok;
use raftsman_client::{Client, ClientError, ClientOptions, ClusterDescription, Metadata};
use raftsman_tools::failure::Failure;
use raftsman_tools::kafka::{ClientProperties, block_on, connect_within};
use raftsman_tools::output::say;
use tokio::time::{Instant, timeout_at};

use deletion::Deletion;
use quorum::Quorum;
use report::Report;

/// `raftsman health`.
#[derive(Debug, Args)]
pub struct HealthArguments {
    /// Brokers to connect to, as a comma-separated list of host:port.
    #[arg(long, default_value = "127.0.0.1:9092", value_name = "HOST:PORT", value_parser = raftsman_tools::kafka::servers)]
    pub bootstrap_server: String,
    /// Client properties file, for example with TLS and authentication settings.
    #[arg(long, value_name = "FILE")]
    pub command_config: Option<PathBuf>,
    /// Response timeout in milliseconds.
    #[arg(long, default_value_t = 5000, value_name = "MS")]
    pub timeout_ms: u64,
    /// Check only that the server responds and has joined its cluster, ignoring failures of
    /// other nodes. Does not wait for a starting server. Suitable for a container health check.
    #[arg(long)]
    pub server_only: bool,
    /// Also fail if missing permissions or an older release hide a part of the cluster, or if brokers
    /// advertise the same loopback address on any listener.
    #[arg(long, conflicts_with = "server_only")]
    pub strict: bool,
}

/// Prints nodes, quorum and partitions that miss something. Ends with 0 only if nothing is amiss.
pub fn run(arguments: &HealthArguments) -> Result<ExitCode, Failure> {
    let timeout = Duration::from_millis(arguments.timeout_ms);
    let properties = ClientProperties::read(arguments.command_config.as_deref(), &[])?;
    // A node that hangs costs a third of the time.
    let options = ClientOptions {
        connect_timeout: timeout / 3,
        request_timeout: timeout / 3,
        api_timeout: timeout,
        allow_auto_topic_creation: false,
        ..properties.client_options("raftsman-health")?
    };
    properties.warn_of_unused("this tool");
    block_on(async {
        let deadline = Instant::now() + timeout;
        let connected = async {
            let attempts = arguments.servers().map(|address| {
                // A container runtime repeats its probe, and kills a probe that waits.
                let connecting = connect_within(arguments.server_only.then_some(0), address, options.clone());
                Box::pin(async move { Ok::<_, Failure>((address, connecting.await?)) })
            });
            let ((address, client), _) = select_ok(attempts).await?;
            // This client never learns of other brokers, so all its responses come from one server.
            let server = Client::unconnected(address, options.clone())?;
            Ok::<_, Failure>((View::read(&server).await?, server, client))
        };
        let (mut view, server, client) = timeout_at(deadline, connected).await.map_err(|_| arguments.timed_out())??;
        let report = match arguments.server_only {
            true => Report::of(&view.cluster, &view.topics),
            false => check_cluster(arguments, &server, &client, &mut view).await?,
        };
        report.lines(&view.cluster).iter().for_each(|line| say!("{line}"));
        let is_well = if arguments.server_only { report.has_controller } else { report.is_well() };
        Ok(if is_well { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    })
}

impl HealthArguments {
    /// The bootstrap addresses. There is at least one.
    fn servers(&self) -> impl Iterator<Item = &str> {
        self.bootstrap_server.split(',')
    }

    fn timed_out(&self) -> Failure {
        Failure::Message(format!("no answer within {} ms", self.timeout_ms))
    }
}

/// The flags with which another command reaches the same cluster.
pub fn connection_flags(bootstrap_server: &str, command_config: Option<&Path>) -> String {
    let config = command_config.map(|path| format!(" --command-config {}", path.display()));
    format!("--bootstrap-server {bootstrap_server}{}", config.unwrap_or_default())
}

/// The cluster's metadata, as one broker has it.
struct View {
    cluster: ClusterDescription,
    topics: Metadata,
}

impl View {
    async fn read(server: &Client) -> Result<View, ClientError> {
        Ok(View { cluster: server.describe_cluster().await?, topics: server.describe_topics(None).await? })
    }
}

/// Runs all checks, and then updates `view`. The checks wait for nodes, and a node that returns in the
/// meantime may have lost its replicas.
async fn check_cluster(
    arguments: &HealthArguments,
    server: &Client,
    client: &Client,
    view: &mut View,
) -> Result<Report, Failure> {
    let options = client.options();
    let deadline = Instant::now() + options.api_timeout;
    // Brokers are probed after the quorum, so that the probe reaches a voter that has just restarted.
    let membership = async {
        let quorum = quorum::ask(server, deadline).await;
        (nodes::ask(client, &view.cluster, arguments.servers().collect(), &quorum).await, quorum)
    };
    let flags = connection_flags(&arguments.bootstrap_server, arguments.command_config.as_deref());
    let (integrity, deletion, links, directories, leaders, (nodes, quorum), min_in_sync) = tokio::join!(
        integrity::ask(server, client, &view.cluster, deadline, &flags),
        deletion::ask(server, deadline, &flags),
        links::ask(server, deadline),
        directories::ask(client, &view.cluster, &view.topics, deadline),
        leaders::ask(client, &view.topics, deadline),
        membership,
        leaders::min_in_sync(client, &view.topics, deadline),
    );
    // A view that shows a problem is kept, because the checks have skipped its fenced brokers.
    if Report::of(&view.cluster, &view.topics).is_well() && !matches!(quorum, Quorum::Silent(_)) {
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
            Ok(Err(error)) => return Err(error.into()),
            Err(_) => return Err(arguments.timed_out()),
        }
    }
    Ok(Report {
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
        is_strict: arguments.strict,
        quorum: Some(quorum),
        spare_replicas: min_in_sync.and_then(|least| leaders::least_spare(&view.topics, &least)),
        warning: report::internal_topics_warning(&view.cluster, &view.topics, &flags),
        ..Report::of(&view.cluster, &view.topics)
    })
}
