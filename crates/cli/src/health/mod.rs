//! `raftsman health`: checks cluster health.

mod output;

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use futures::future::select_ok;
use output::Checked;
use raftsman_cli_support::addressing::{ClusterArguments, DEFAULT_SERVER};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::{ConnectionArguments, block_on, connect_within};
use raftsman_cli_support::output::{complain, say};
use raftsman_client::{Client, ClientError, ClusterDescription};
use raftsman_health::{CLIENT_ID, Check, Report, Strictness, View, with_timeout};
use tokio::time::{Instant, timeout_at};

/// `raftsman health`.
#[derive(Debug, Args)]
pub struct HealthArguments {
    #[command(flatten)]
    target: ClusterArguments,
    /// Response timeout in milliseconds.
    #[arg(long, default_value_t = 5000, value_name = "MS")]
    pub timeout_ms: u64,
    /// Check only that the server responds and has joined its cluster, ignoring failures of
    /// other nodes. Does not wait for a starting server. Suitable for a container health check.
    #[arg(long)]
    pub server_only: bool,
    /// Also fail if a broker is unreachable from here, if missing permissions or an older release hide a part
    /// of the cluster, or if brokers advertise the same loopback address on any listener.
    #[arg(long, conflicts_with = "server_only")]
    pub strict: bool,
    /// Also fail on warnings, such as a late backup or a certificate that expires soon, and if a part of the
    /// cluster was not checked. Suitable for a cron job.
    #[arg(long, conflicts_with = "server_only")]
    fail_on_warnings: bool,
    /// Print the result as one JSON object.
    #[arg(long)]
    json: bool,
}

/// Prints the nodes, the quorum and the partitions that have problems. Exits with 0 only if there are no problems.
pub fn run(arguments: &HealthArguments) -> Result<ExitCode, Failure> {
    let connection = arguments.connection()?;
    let result = check(arguments, &connection);
    let passes = |report: &Report| if arguments.server_only { report.has_controller } else { report.is_well() };
    let is_well = result.as_ref().is_ok_and(|(report, _)| passes(report));
    let checked = Checked { servers: connection.bootstrap_server.unwrap_or_default(), is_well, result };
    let mut lines = if arguments.json { vec![checked.to_json().to_string()] } else { checked.lines()? };
    if !is_well && !arguments.json {
        // Scripts expect the verdict on the last line.
        lines.insert(lines.len() - 1, "Help: raftsman docs troubleshooting health-findings".to_owned());
    }
    lines.iter().for_each(|line| say!("{line}"));
    Ok(if is_well { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn check(
    arguments: &HealthArguments,
    connection: &ConnectionArguments,
) -> Result<(Report, ClusterDescription), Failure> {
    let timeout = Duration::from_millis(arguments.timeout_ms);
    let servers = connection.bootstrap_server()?;
    let properties = connection.properties()?;
    let options = with_timeout(properties.client_options(CLIENT_ID)?, timeout);
    properties.warn_of_unused("this tool");
    block_on(async {
        let deadline = Instant::now() + timeout;
        let connected = async {
            let attempts = servers.split(',').map(|address| {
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
        let check = Check {
            server: &server,
            client: &client,
            bootstrap_servers: servers,
            connection_flags: &connection_flags(servers, connection.command_config.as_deref()),
            strictness: Strictness {
                fails_on_unknown: arguments.strict,
                fails_on_warnings: arguments.fail_on_warnings,
            },
        };
        let report = match arguments.server_only {
            true => Report::of(&view.cluster, &view.topics),
            false => check.run(&mut view).await.map_err(|error| match error {
                ClientError::TimedOut { .. } => arguments.timed_out(),
                other => other.into(),
            })?,
        };
        Ok((report, view.cluster))
    })
}

impl HealthArguments {
    /// A container's health check always targets the container's own node, even if the environment or the credentials
    /// file names another cluster.
    fn connection(&self) -> Result<ConnectionArguments, Failure> {
        let mut target = self.target.clone();
        if self.server_only && target.profile.is_none() && !target.connection.has_address() {
            if target.uses_address_in_file()? {
                complain!(
                    "WARN --server-only checks {DEFAULT_SERVER}, not the address in the file. --bootstrap-server selects another node."
                );
            }
            target.connection.bootstrap_server = Some(DEFAULT_SERVER.to_owned());
        }
        Ok(target.resolve()?.connection)
    }

    fn timed_out(&self) -> Failure {
        Failure::Message(format!(
            "no answer within {} ms. If the node is running, it may have reached max.connections, or a firewall may \
             block it. Read its log, or ask another broker with --bootstrap-server",
            self.timeout_ms
        ))
    }
}

/// The flags with which another command reaches the same cluster.
pub fn connection_flags(bootstrap_server: &str, command_config: Option<&Path>) -> String {
    let config = command_config.map(|path| format!(" --command-config {}", path.display()));
    format!("--bootstrap-server {bootstrap_server}{}", config.unwrap_or_default())
}
