//! `raftsman kubernetes node`. All pods share one `server.properties`; this adds what differs
//! between them, and what only a running pod can know.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::block_on;
use raftsman_config::{Settings, process_environment};
use raftsman_net::{ServerTls, TlsSettings, join_host_port};
use raftsman_settings::{listener, node};

use super::layout::{CLIENTS_PORT, CONTROLLER_PORT, EXTERNAL_PORT, Layout, Member, NODES_PORT};
use super::users::Users;
use super::{api, quorum_loss};
use crate::server::{self, ServerArguments};

#[derive(Debug, Args)]
pub struct NodeArguments {
    /// The server.properties of all pods.
    properties: PathBuf,
    #[command(flatten)]
    layout: Layout,
    /// This pod.
    #[arg(long, value_name = "NAME")]
    pod: String,
    #[command(flatten)]
    shared: SharedArguments,
    /// Kubernetes node label to use as broker.rack.
    #[arg(long, value_name = "LABEL", requires = "machine")]
    rack_label: Option<String>,
    /// The Kubernetes node on which this pod runs.
    #[arg(long, value_name = "NAME")]
    machine: Option<String>,
}

/// The flags of a node that the hook before an upgrade also gets, in order to validate the same settings.
#[derive(Debug, Args)]
pub struct SharedArguments {
    /// The host for clients outside of Kubernetes; {index} stands for the pod's index.
    #[arg(long, value_name = "HOST")]
    external_host: Option<String>,
    /// External port of pod 0, if each pod has its own port.
    #[arg(long, value_name = "PORT", requires = "external_host")]
    first_node_port: Option<u16>,
    /// A mounted Secret with the users that a new cluster starts with.
    #[arg(long, value_name = "DIR")]
    users: Option<PathBuf>,
}

pub fn run(arguments: &NodeArguments, log_level: Option<&str>) -> Result<ExitCode, Failure> {
    let NodeArguments { properties, layout, shared, .. } = arguments;
    let mut node = shared.server_arguments(properties, layout, arguments.member()?)?;
    if let Some((machine, label)) = arguments.machine.as_ref().zip(arguments.rack_label.as_ref()) {
        node.overrides.push((node::BROKER_RACK.name().to_owned(), rack(machine, label)?));
    }
    quorum_loss::install_check(layout, arguments.member()?);
    Ok(server::run(&node, log_level))
}

impl NodeArguments {
    fn member(&self) -> Result<Member, Failure> {
        let (layout, pod) = (&self.layout, &self.pod);
        let foreign = || Failure::Usage(format!("--pod {pod}: expected a name like {}-0", layout.stateful_set));
        layout.member_of(pod).ok_or_else(foreign)
    }
}

impl SharedArguments {
    pub fn server_arguments(
        &self,
        properties: &Path,
        layout: &Layout,
        member: Member,
    ) -> Result<ServerArguments, Failure> {
        let mut settings = self.settings_of(layout, member)?;
        if let Some(directory) = &self.users {
            // `helm install --wait` runs the hook only when all pods are ready, including applications that need these
            // users to authenticate.
            settings.push((node::INITIAL_SCRAM_USERS.name(), Users::read(directory)?.as_initial_users()));
        }
        settings.extend(super_users(properties)?.map(|users| (node::SUPER_USERS.name(), users)));
        let overrides = settings.into_iter().map(|(key, value)| (key.to_owned(), value)).collect();
        Ok(ServerArguments { properties: Some(properties.to_owned()), overrides, log_format: None, check: false })
    }

    fn settings_of(&self, layout: &Layout, member: Member) -> Result<Vec<(&'static str, String)>, Failure> {
        let inside = |name, port| (name, port, layout.address(member, port));
        let mut listeners = Vec::new();
        if member.is_broker {
            listeners.extend([inside("CLIENTS", CLIENTS_PORT), inside("NODES", NODES_PORT)]);
        }
        listeners.extend(member.is_controller.then(|| inside("CONTROLLER", CONTROLLER_PORT)));
        if let Some(host) = self.external_host.as_ref().filter(|_| member.is_broker) {
            let port = self.first_node_port.map_or(Some(CLIENTS_PORT), |first| first.checked_add(member.index));
            let no_port =
                || Failure::Usage(format!("--first-node-port leaves no port for {}", layout.pod_name(member)));
            let host = host.replace("{index}", &member.index.to_string());
            listeners.push(("EXTERNAL", EXTERNAL_PORT, join_host_port(&host, port.ok_or_else(no_port)?)));
        }
        let texts = listeners.iter().map(|(name, port, at)| (format!("{name}://:{port}"), format!("{name}://{at}")));
        let (bound, advertised): (Vec<_>, Vec<_>) = texts.unzip();
        let roles = [member.is_broker.then_some("broker"), member.is_controller.then_some("controller")];
        Ok(vec![
            (node::NODE_ID.name(), member.node_id().to_string()),
            (node::PROCESS_ROLES.name(), Vec::from_iter(roles.into_iter().flatten()).join(",")),
            (node::CONTROLLER_QUORUM_VOTERS.name(), layout.voters()),
            (node::LISTENERS.name(), bound.join(",")),
            (node::ADVERTISED_LISTENERS.name(), advertised.join(",")),
        ])
    }
}

fn rack(machine: &str, label: &str) -> Result<String, Failure> {
    let object = block_on(api::get(&format!("/api/v1/nodes/{machine}")))?.unwrap_or_default();
    let rack = object["metadata"]["labels"][label].as_str().filter(|rack| !rack.is_empty()).map(str::to_owned);
    rack.ok_or_else(|| Failure::Message(format!("node {machine} has no label {label}: add it, or change rackLabel")))
}

/// `super.users` with the subject of the nodes' certificate, which the hooks and the tools in the
/// pods use. `None` without an authorizer or a certificate.
fn super_users(properties: &Path) -> Result<Option<String>, Failure> {
    let (settings, _) = Settings::gather(Some(properties), &[], process_environment())?;
    if !settings.is_given(node::AUTHORIZER_CLASS_NAME) || !settings.is_given(node::SSL_KEYSTORE_LOCATION) {
        return Ok(None);
    }
    let lookup = |key: &str| {
        settings.as_written(&listener::name_of("NODES", key)).or_else(|| settings.as_written(key)).map(str::to_owned)
    };
    let tls = TlsSettings::read(lookup).and_then(|tls| ServerTls::new("listener NODES", tls));
    let user = tls.map_err(|error| Failure::Message(error.to_string()))?.own_principal();
    // cert-manager leaves the subject empty by default, so many certificates would be nodes.
    let Some(user) = user.filter(|user| !user.is_empty() && !user.contains(';')) else {
        let words = "the certificate in tls.existingSecret needs a subject that only the nodes have, without a \
                     semicolon: issue it with a common name such as raftsman-node";
        return Err(Failure::Message(words.to_owned()));
    };
    Ok(Some(format!("User:{user};{}", settings.text(node::SUPER_USERS).unwrap_or_default())))
}

#[cfg(test)]
mod tests {
    use clap::{Command, FromArgMatches};

    use super::*;

    fn values(flags: &str) -> Result<Vec<String>, Failure> {
        let line = format!("node file --stateful-set k-1 --domain d --controllers 2 {flags}");
        let matches = NodeArguments::augment_args(Command::new("node")).try_get_matches_from(line.split(' ')).unwrap();
        let arguments = NodeArguments::from_arg_matches(&matches).unwrap();
        let settings = arguments.shared.settings_of(&arguments.layout, arguments.member()?)?;
        Ok(settings.into_iter().map(|(_, value)| value).collect())
    }

    #[test]
    fn only_the_first_pods_vote() {
        let (voters, bound) = ("0@k-1-0.d:9093,1@k-1-1.d:9093", "CLIENTS://:9092,NODES://:9094");
        let of_controller = format!("{bound},CONTROLLER://:9093");
        assert_eq!(values("--pod k-1-1").unwrap()[..4], ["1", "broker,controller", voters, &of_controller]);
        let advertised = "CLIENTS://k-1-2.d:9092,NODES://k-1-2.d:9094";
        assert_eq!(values("--pod k-1-2").unwrap(), ["2", "broker", voters, bound, advertised]);
        assert!(values("--pod k-1").is_err());
    }

    #[test]
    fn dedicated_controllers_have_their_own_ids_and_no_broker() {
        let of = |pod| values(&format!("--dedicated-controllers --external-host h --pod {pod}")).unwrap();
        let voters = "1000@k-1-controller-0.d:9093,1001@k-1-controller-1.d:9093";
        assert_eq!(of("k-1-controller-1")[..4], ["1001", "controller", voters, "CONTROLLER://:9093"]);
        assert_eq!(of("k-1-0")[..3], ["0", "broker", voters]);
        assert!(values("--pod k-1-controller-1").is_err());
    }

    #[test]
    fn each_pod_has_its_own_external_address() {
        let external = |flags| values(&format!("--pod k-1-12 --external-host {flags}"));
        assert!(external("k{index}.example").unwrap()[4].ends_with("EXTERNAL://k12.example:9092"));
        assert!(external("fd00::1 --first-node-port 30000").unwrap()[4].ends_with("EXTERNAL://[fd00::1]:30012"));
        assert!(external("h --first-node-port 65530").is_err());
    }
}
