//! `raftsman kubernetes before-upgrade`. An upgrade must be able to repair a cluster that is down, so this hook asks
//! the nodes only what Kubernetes does not know.

use std::path::PathBuf;

use clap::Args;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{count, say};

use super::layout::NODES_PORT;
use super::node::SharedArguments;
use super::release::Release;
use super::rollout::{Pod, State, Target, obstacles, override_token};
use crate::server;

#[derive(Debug, Args)]
pub struct BeforeUpgradeArguments {
    #[command(flatten)]
    release: Release,
    #[command(flatten)]
    target: Target,
    /// Expected value of the StatefulSet's annotation raftsman/fixed.
    #[arg(long, value_name = "TEXT")]
    fixed: String,
    /// The new server.properties, to validate.
    #[arg(long, value_name = "FILE")]
    properties: Option<PathBuf>,
    #[command(flatten)]
    shared: SharedArguments,
    /// Update the pods of a degraded cluster. The rejection names the token.
    #[arg(long, value_name = "TOKEN")]
    allow_degraded: Option<String>,
}

fn rejection(why: impl std::fmt::Display) -> Failure {
    Failure::Message(format!("The upgrade is refused, and nothing has changed: {why}"))
}

pub async fn run(arguments: &BeforeUpgradeArguments) -> Result<(), Failure> {
    let BeforeUpgradeArguments { release, target, fixed, .. } = arguments;
    let (name, wanted) = (&release.layout.stateful_set, i64::from(release.replicas));
    // Argo CD runs this hook before the first installation, too.
    let Some(running) = target.stateful_set(name).await? else { return Ok(()) };
    if let Some(before) = running["metadata"]["annotations"]["raftsman/fixed"].as_str().filter(|it| it != fixed) {
        return Err(rejection(format!(
            "the cluster has {before}, and the new values mean {fixed}.\nIf you left values out, pass them again. \
             To change `tls` or `users`, uninstall and install again; the volumes stay. Keep `controllers` and \
             `dedicatedControllers.enabled` as they are: only a new cluster can have others."
        )));
    }
    let pods = running["spec"]["replicas"].as_i64();
    let pods = pods.ok_or_else(|| rejection(format!("StatefulSet {name} has no spec.replicas")))?;
    // Validation blocks, and may start a runtime to ask an OAuth provider.
    std::thread::scope(|scope| scope.spawn(|| check_settings(arguments)).join())
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
    check_rollout(arguments).await?;
    if pods > wanted {
        check_drained(arguments, pods).await?;
    }
    Ok(())
}

/// Validates the settings of the first and the last pod of each role.
fn check_settings(
    BeforeUpgradeArguments { release, properties, shared, .. }: &BeforeUpgradeArguments,
) -> Result<(), Failure> {
    let (Some(properties), layout) = (properties, &release.layout) else { return Ok(()) };
    let last = u16::try_from(release.replicas.saturating_sub(1)).unwrap_or(0);
    let controller = layout.dedicated_controllers.then(|| layout.member(true, 0));
    for member in [layout.member(false, 0), layout.member(false, last)].into_iter().chain(controller) {
        let checked = shared.server_arguments(properties, layout, member).and_then(|it| server::validate(&it));
        checked.map_err(|why| {
            rejection(format!(
                "pod {} would not start: {why}\nIf the pod needs a Secret or a volume that this hook cannot have yet, \
                 set checkSettings=false.",
                layout.pod_name(member)
            ))
        })?;
    }
    Ok(())
}

async fn check_rollout(arguments: &BeforeUpgradeArguments) -> Result<(), Failure> {
    let BeforeUpgradeArguments { release, target, allow_degraded, .. } = arguments;
    let sets = target.read(&release.layout, release.replicas).await?;
    let token = override_token(&sets);
    if allow_degraded.as_ref() == Some(&token) {
        say!("allowDegradedUpgrade is set, so the state of the cluster is not checked.");
        return Ok(());
    }
    let degraded = |why: String| {
        rejection(format!(
            "{why}, so restarting the other pods could stop writes. Repair that first. To upgrade anyway, and to \
             replace the pods that are down, add --set allowDegradedUpgrade={token}, which is valid once. To roll back \
             anyway, add --no-hooks."
        ))
    };
    let found = obstacles(&sets);
    let describe = |pod: &&Pod| match pod.state {
        State::Ready | State::Unready => format!("pod {} is not ready", pod.name),
        State::Down => format!("pod {} is down", pod.name),
    };
    if found.is_empty() { Ok(()) } else { Err(degraded(Vec::from_iter(found.iter().map(describe)).join(", "))) }
}

async fn check_drained(
    BeforeUpgradeArguments { release, target, .. }: &BeforeUpgradeArguments,
    pods: i64,
) -> Result<(), Failure> {
    let (layout, namespace, wanted) = (&release.layout, &target.namespace, release.replicas);
    let stranded = async { release.stranded_replicas(&release.brokers().await?).await }.await;
    let stranded = stranded.map_err(|why| rejection(format!("the leaving brokers may still hold replicas: {why}")))?;
    if stranded.is_empty() {
        return Ok(());
    }
    let held: Vec<_> = stranded.iter().map(|(id, n)| format!("broker {id} holds {}", count(*n, "replica"))).collect();
    // List the leaving brokers without replicas too, because they would otherwise receive the drained replicas.
    let last = stranded.keys().map(|id| i64::from(*id)).fold(pods - 1, i64::max);
    let leaving: Vec<_> = (i64::from(wanted)..=last).map(|id| id.to_string()).collect();
    Err(rejection(format!(
        "{}. Move them away, then set replicas={wanted} again:\n  kubectl --namespace {namespace} exec {}-0 -- \
         raftsman balance --bootstrap-server {} --command-config {} --drain {} --execute",
        held.join(", "),
        layout.stateful_set,
        layout.address(layout.member(false, 0), NODES_PORT),
        release.command_config.display(),
        leaving.join(",")
    )))
}
