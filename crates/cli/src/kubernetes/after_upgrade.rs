//! `raftsman kubernetes after-upgrade`. Pods may still be starting and stopping meanwhile, so each
//! step can be repeated.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{count, say};
use raftsman_client::{ClientError, ConfigChange, ConfigResource, ResourceKind};
use raftsman_settings::node;
use raftsman_types::ErrorCode;

use super::release::Release;
use super::users::Users;

const WAIT_TIMEOUT: Duration = Duration::from_mins(10);
const PAUSE: Duration = Duration::from_secs(2);

#[derive(Debug, Args)]
pub struct AfterUpgradeArguments {
    #[command(flatten)]
    release: Release,
    /// A mounted Secret with users and their passwords.
    #[arg(long, value_name = "DIR")]
    users: Option<PathBuf>,
    /// Delete all other SCRAM users.
    #[arg(long, requires = "users")]
    delete_other_users: bool,
    /// Wait until all brokers have registered, so that new topics are spread over all of them.
    #[arg(long)]
    await_brokers: bool,
}

pub async fn run(arguments: &AfterUpgradeArguments) -> Result<(), Failure> {
    let (release, deadline) = (&arguments.release, Instant::now() + WAIT_TIMEOUT);
    if let Some(directory) = &arguments.users {
        let users = Users::read(directory)?;
        persist(deadline, async || Ok(users.set_passwords(&release.brokers().await?).await?)).await?;
        if arguments.delete_other_users {
            persist(deadline, async || Ok(users.delete_others(&release.brokers().await?).await?)).await?;
        }
    }
    while let Some(id) = persist(deadline, async || unregister_stopped(release).await).await? {
        if Instant::now() >= deadline {
            return Err(Failure::Message(format!("broker {id} still runs: upgrade again when its pod has ended")));
        }
        tokio::time::sleep(PAUSE).await;
    }
    while arguments.await_brokers
        && let Some(id) = persist(deadline, async || first_unregistered(release).await).await?
    {
        if Instant::now() >= deadline {
            return Err(Failure::Message(format!("broker {id} has not joined the cluster: check its pod")));
        }
        tokio::time::sleep(PAUSE).await;
    }
    Ok(())
}

async fn first_unregistered(release: &Release) -> Result<Option<i32>, Failure> {
    let brokers = release.brokers().await?.registered_brokers().await?;
    Ok((0..release.replicas).find(|id| brokers.iter().all(|broker| broker.node_id != *id)))
}

/// Repeats a step while the cluster does not respond.
async fn persist<T>(deadline: Instant, step: impl AsyncFn() -> Result<T, Failure>) -> Result<T, Failure> {
    let may_pass = |error: &ClientError| error.is_retriable() || error.code().is_none();
    loop {
        match step().await {
            Err(Failure::Client(error)) if may_pass(&error) && Instant::now() < deadline => {
                say!("Waiting for the cluster: {error}");
            }
            outcome => return outcome,
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Unregisters the leaving brokers that have stopped. Returns one that still runs.
async fn unregister_stopped(release: &Release) -> Result<Option<i32>, Failure> {
    let client = release.brokers().await?;
    if let Some((id, replicas)) = release.stranded_replicas(&client).await?.pop_last() {
        return Err(Failure::Message(format!(
            "broker {id} holds {} and has no pod. Its volume is kept: set replicas={}, and drain it before it leaves",
            count(replicas, "replica"),
            id.saturating_add(1)
        )));
    }
    let brokers = client.registered_brokers().await?;
    for broker in brokers.iter().filter(|broker| broker.node_id >= release.replicas) {
        let id = broker.node_id;
        if !broker.is_fenced {
            return Ok(Some(id));
        }
        // `balance --drain` has cordoned the broker, and the cordon would also apply to a later pod with this index.
        let resource = ConfigResource { kind: ResourceKind::Broker, name: id.to_string() };
        let uncordon = ConfigChange::Delete(node::CORDONED_LOG_DIRS.name().to_owned());
        let controllers = release.controllers().await?;
        controllers.alter_configs(&resource, &[uncordon]).await?;
        match controllers.unregister_broker(id).await {
            Err(error) if error.code() != Some(ErrorCode::BrokerIdNotRegistered) => return Err(error.into()),
            _ => say!("Broker {id} has left the cluster."),
        }
    }
    Ok(None)
}
