//! The texts of the files for nodes and clients.

use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use raftsman_net::join_host_port;
use raftsman_sasl::{SCRAM_ITERATIONS, new_salt, salt_password, scram_credential};
use raftsman_types::ScramMechanism;

use super::plan::{Plan, escaped};

/// The CN of every node. With one principal for all, a new node needs no change on the others.
pub const NODE_NAME: &str = "raftsman-node";
pub const CA_CERTIFICATE: &str = "ca.crt";
pub const NODE_KEYSTORE: &str = "node.pem";
const MECHANISM: ScramMechanism = ScramMechanism::Sha512;

pub fn node_directory(id: usize) -> String {
    format!("node-{id}")
}

/// The value of `initial.scram.users`. The value can verify the password, but does not reveal it.
pub fn initial_user(name: &str, password: &str) -> String {
    let (salt, iterations) = (new_salt(&mut rand::rng()), *SCRAM_ITERATIONS.start());
    let salted = salt_password(MECHANISM, password.as_bytes(), &salt, iterations);
    let credential = scram_credential(MECHANISM, &salted, &salt, iterations);
    let [salt, stored, server] = [salt, credential.stored_key, credential.server_key].map(|key| STANDARD.encode(key));
    format!(
        "{}=[name={name},salt={salt},stored_key={stored},server_key={server},iterations={iterations}]",
        MECHANISM.name()
    )
}

/// A node's `server.properties`. Only controllers use `initial_user`.
pub fn server(plan: &Plan, id: usize, initial_user: Option<&str>) -> String {
    let (node, directory) = (plan.node(id), plan.install_dir.join(node_directory(id)));
    let is_controller = id <= plan.controllers;
    let listeners = |host: &str| {
        let [clients, nodes] = [plan.port, plan.port.saturating_add(2)].map(|port| join_host_port(host, port));
        format!("CLIENTS://{clients},NODES://{nodes}")
    };
    let bound = if node.is_loopback() { node.advertised() } else { "" };
    let (roles, controller) = match is_controller {
        true => ("broker,controller", format!(",CONTROLLER://{}", join_host_port(bound, plan.port.saturating_add(1)))),
        false => ("broker", String::new()),
    };
    let voter = |id| format!("{id}@{}", join_host_port(plan.node(id).advertised(), plan.port.saturating_add(1)));
    let voters = plan.nodes.range(..=plan.controllers).map(|(id, _)| voter(*id)).collect::<Vec<_>>().join(",");
    let data = if node.is_loopback() { escaped(&directory.join("data")) } else { "/var/lib/raftsman".to_owned() };
    let (replicas, in_sync) = (plan.controllers, plan.controllers.div_ceil(2));
    let (own, advertised) = (listeners(bound), listeners(node.advertised()));
    let [keystore, authority] = [NODE_KEYSTORE, CA_CERTIFICATE].map(|name| escaped(&directory.join(name)));
    let (admin, mechanism) = (&plan.admin, MECHANISM.name());
    let initial_user = initial_user.filter(|_| is_controller).map_or_else(String::new, |user| {
        format!("# The administrator is created when the cluster forms.\ninitial.scram.users={user}\n")
    });
    format!(
        "# Node {id} of a secured cluster. `raftsman secure` wrote this file and will not change it.
node.id={id}
process.roles={roles}
controller.quorum.voters={voters}
log.dirs={data}
default.replication.factor={replicas}
offsets.topic.replication.factor={replicas}
min.insync.replicas={in_sync}

listeners={own}{controller}
advertised.listeners={advertised}
listener.security.protocol.map=CLIENTS:SASL_SSL,NODES:SSL,CONTROLLER:SSL
inter.broker.listener.name=NODES
controller.listener.names=CONTROLLER

# These listeners use TLS, and nodes authenticate each other with mTLS.
ssl.keystore.type=PEM
ssl.keystore.location={keystore}
ssl.truststore.type=PEM
ssl.truststore.location={authority}
listener.name.nodes.ssl.client.auth=required
listener.name.controller.ssl.client.auth=required
listener.name.console.ssl.keystore.location={keystore}
listener.name.registry.ssl.keystore.location={keystore}
listener.name.proxy.ssl.keystore.location={keystore}

# Clients authenticate with SASL/SCRAM.
sasl.enabled.mechanisms={mechanism}
{initial_user}
# ACLs apply to all principals except the super users.
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:{admin};User:CN={NODE_NAME}
"
    )
}

/// Properties for Java clients and our tools. They embed the CA certificate, so they work on any machine.
pub fn java_client(plan: &Plan, password: &str, ca_pem: &str) -> String {
    let (servers, admin, mechanism) = (plan.bootstrap_servers(), &plan.admin, MECHANISM.name());
    let authority = ca_pem.lines().collect::<Vec<_>>().join(" \\\n  ");
    format!(
        "# The administrator, for Kafka's tools and Java's clients. For another user, copy it and change name and password.
bootstrap.servers={servers}
security.protocol=SASL_SSL
sasl.mechanism={mechanism}
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\
  username=\"{admin}\" password=\"{password}\";
ssl.truststore.type=PEM
ssl.truststore.certificates={authority}
"
    )
}

pub fn librdkafka_client(plan: &Plan, password: &str, authority: &Path) -> String {
    let (servers, admin, mechanism) = (plan.bootstrap_servers(), &plan.admin, MECHANISM.name());
    format!(
        "# The administrator, for kcat -F and other clients on librdkafka.
bootstrap.servers={servers}
security.protocol=SASL_SSL
sasl.mechanism={mechanism}
sasl.username={admin}
sasl.password={password}
ssl.ca.location={}
",
        authority.display()
    )
}
