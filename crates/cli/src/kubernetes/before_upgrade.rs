//! `raftsman kubernetes before-upgrade`. It asks the nodes only if pods are to leave, so that an
//! upgrade can still repair a cluster that is down.

use clap::Args;
use raftsman_tools::failure::Failure;
use raftsman_tools::output::count;

use super::api;
use super::layout::NODES_PORT;
use super::release::Release;

#[derive(Debug, Args)]
pub struct BeforeUpgradeArguments {
    #[command(flatten)]
    release: Release,
    /// The namespace of the StatefulSet.
    #[arg(long)]
    namespace: String,
    /// Expected value of the StatefulSet's annotation raftsman/fixed.
    #[arg(long, value_name = "TEXT")]
    fixed: String,
}

pub async fn run(BeforeUpgradeArguments { release, namespace, fixed }: &BeforeUpgradeArguments) -> Result<(), Failure> {
    let (name, wanted) = (&release.layout.stateful_set, release.replicas);
    // Argo CD runs this hook before the first installation, too.
    let Some(running) = api::get(&format!("/apis/apps/v1/namespaces/{namespace}/statefulsets/{name}")).await? else {
        return Ok(());
    };
    let rejection = |why: String| Failure::Message(format!("The upgrade is refused, and nothing has changed: {why}"));
    if let Some(before) = running["metadata"]["annotations"]["raftsman/fixed"].as_str().filter(|it| it != fixed) {
        return Err(rejection(format!(
            "the cluster has {before}, and the new values mean {fixed}.\nIf you left values out, pass them again. \
             To change `tls` or `users`, uninstall and install again; the volumes stay. Keep `controllers` as it is."
        )));
    }
    let pods = running["spec"]["replicas"].as_i64();
    let pods = pods.ok_or_else(|| rejection(format!("StatefulSet {name} has no spec.replicas")))?;
    if pods <= i64::from(wanted) {
        return Ok(());
    }
    let stranded = async { release.stranded_replicas(&release.brokers().await?).await }.await;
    let stranded = stranded.map_err(|why| rejection(format!("the leaving brokers may still hold replicas: {why}")))?;
    if stranded.is_empty() {
        return Ok(());
    }
    let held: Vec<_> = stranded.iter().map(|(id, n)| format!("broker {id} holds {}", count(*n, "replica"))).collect();
    // Empty ones are named, too, or they would get the others' replicas.
    let last = stranded.keys().map(|id| i64::from(*id)).fold(pods - 1, i64::max);
    let leaving: Vec<_> = (i64::from(wanted)..=last).map(|id| id.to_string()).collect();
    Err(rejection(format!(
        "{}. Move them away, then set replicas={wanted} again:\n  kubectl --namespace {namespace} exec {name}-0 -- \
         raftsman balance --bootstrap-server {} --command-config {} --drain {} --execute",
        held.join(", "),
        release.layout.address(0, NODES_PORT),
        release.command_config.display(),
        leaving.join(",")
    )))
}
