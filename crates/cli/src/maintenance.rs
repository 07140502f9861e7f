//! `raftsman maintenance`: prepares a node or a rack for being stopped, and returns it to service.

use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Subcommand};
use raftsman_cli_support::addressing::ClusterArguments;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::block_on;
use raftsman_cli_support::output::say;
use raftsman_client::{Client, ClientError, MaintenanceAction, MaintenanceTarget};
use raftsman_protocol::messages::alter_maintenance::AlterMaintenanceResponse;
use raftsman_types::{ErrorCode, shell_word};
use tokio::time::{Instant, sleep, timeout};

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long the node must stay ready. With default settings, brokers notice a silently cut link within this time.
const CONFIRMATION_TIME: Duration = Duration::from_secs(3);

#[derive(Debug, Args)]
pub struct Arguments {
    #[command(flatten)]
    target: ClusterArguments,
    /// How long to wait, in milliseconds, beyond 3 s for the checks. A started maintenance continues after a timeout.
    #[arg(long, default_value_t = 120_000, value_name = "MS", global = true)]
    timeout_ms: u64,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Move all leaderships off a node or rack; exits with 0 once it can be stopped safely.
    Start(Subject),
    /// End the maintenance, so that the node or rack can lead again.
    Stop(Subject),
}

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
struct Subject {
    /// The node.id of a broker or controller.
    node: Option<i32>,
    /// All brokers with this broker.rack, instead of one node.
    #[arg(long, value_name = "RACK")]
    rack: Option<String>,
}

pub fn run(arguments: &Arguments) -> Result<ExitCode, Failure> {
    let cluster = arguments.target.resolve()?;
    let (Action::Start(Subject { node, rack }) | Action::Stop(Subject { node, rack })) = &arguments.action;
    let target = node.map(MaintenanceTarget::Node).or(rack.clone().map(MaintenanceTarget::Rack));
    let target = &target.ok_or_else(|| Failure::Usage("name a node or a rack".to_owned()))?;
    let mut pending = None;
    block_on(async {
        let client = cluster.admin().await?;
        let work = async {
            match arguments.action {
                Action::Start(_) => start(&client, target, &mut pending).await,
                Action::Stop(_) => stop(&client, target).await,
            }
        };
        let result = timeout(Duration::from_millis(arguments.timeout_ms) + CONFIRMATION_TIME, work).await;
        result.map_err(|_| timed_out(target, arguments.timeout_ms, pending.as_deref()))?
    })?;
    Ok(ExitCode::SUCCESS)
}

/// The target at the beginning of a sentence, and as the arguments of a command.
fn names(target: &MaintenanceTarget) -> (String, String) {
    match target {
        MaintenanceTarget::Node(id) => (format!("Node {id}"), id.to_string()),
        MaintenanceTarget::Rack(rack) => (format!("Rack {rack}"), format!("--rack {}", shell_word(rack))),
    }
}

/// Keeps the latest reason for waiting in `pending`.
async fn start(client: &Client, target: &MaintenanceTarget, pending: &mut Option<String>) -> Result<(), Failure> {
    let mut response = send(client, target, MaintenanceAction::Start).await?;
    let mut ready_since = None;
    loop {
        ready_since = response.pending.is_none().then(|| ready_since.unwrap_or_else(Instant::now));
        if ready_since.is_some_and(|since: Instant| since.elapsed() >= CONFIRMATION_TIME) {
            break;
        }
        let confirming = || format!("the other nodes must stay healthy for {} s", CONFIRMATION_TIME.as_secs());
        let reason = response.pending.map_or_else(confirming, String::from);
        if pending.as_ref() != Some(&reason) {
            say!("Waiting for {target}: {reason}.");
        }
        *pending = Some(reason);
        sleep(POLL_INTERVAL).await;
        response = send(client, target, MaintenanceAction::Check).await?;
        if !response.was_in_maintenance {
            return Err(Failure::Message(format!("Do not stop {target}: another command has ended its maintenance")));
        }
    }
    say!("{} is in maintenance, and can be stopped safely.", names(target).0);
    Ok(())
}

async fn stop(client: &Client, target: &MaintenanceTarget) -> Result<(), Failure> {
    match send(client, target, MaintenanceAction::Stop).await?.was_in_maintenance {
        true => say!("The maintenance of {target} has ended. It can lead again once it is in sync."),
        false => say!("{} is not in maintenance.", names(target).0),
    }
    Ok(())
}

/// Repeats the request until the active controller responds.
async fn send(
    client: &Client,
    target: &MaintenanceTarget,
    action: MaintenanceAction,
) -> Result<AlterMaintenanceResponse, Failure> {
    loop {
        match client.alter_maintenance(target, action).await {
            Err(ClientError::TimedOut { .. }) => sleep(POLL_INTERVAL).await,
            Err(error) if error.code() == Some(ErrorCode::UnsupportedVersion) => {
                let message = "This cluster does not support maintenance yet. Upgrade all nodes, and then run \
                               `raftsman kafka-features upgrade --feature raftsman.metadata.version=5`";
                return Err(Failure::Message(message.to_owned()));
            }
            // A controller of 0.6.0 ignores the rack, and finds no node -1.
            Err(error)
                if error.code() == Some(ErrorCode::InvalidRequest) && matches!(target, MaintenanceTarget::Rack(_)) =>
            {
                return Err(Failure::Message("Maintenance of a rack needs Raftsman 0.7.0 on all nodes".to_owned()));
            }
            result => return Ok(result?),
        }
    }
}

fn timed_out(target: &MaintenanceTarget, timeout_ms: u64, pending: Option<&str>) -> Failure {
    let (subject, arguments) = names(target);
    Failure::Message(match pending {
        Some(reason) => format!(
            "{subject} cannot be stopped safely after {timeout_ms} ms: {reason}. It remains in maintenance. Repeat \
             this command to wait longer, or cancel with `raftsman maintenance stop {arguments}`"
        ),
        None => format!(
            "No active controller responded within {timeout_ms} ms, so {target} may or may not be in maintenance. \
             Check the cluster with `raftsman health`, and repeat this command"
        ),
    })
}
