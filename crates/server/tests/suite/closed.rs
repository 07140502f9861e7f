//! Nodes whose listeners all have TLS.

use std::path::Path;
use std::sync::Arc;

use raftsman_client::{Client, ClientOptions, ClientTls, NewTopic, SaslCredentials, Security, TlsSettings};
use raftsman_protocol::Str;
use raftsman_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterConfigsResourceResponse, AlterableConfig, IncrementalAlterConfigsRequest,
};
use raftsman_server::{Server, ServerConfig, ServerHandle, StartError};
use raftsman_tls::{CertificateAuthority, days_from_now};

use crate::support::WAIT_TIMEOUT;

const LISTENERS: &str = "CLIENTS://localhost:0,NODES://localhost:0,CONTROLLER://localhost:0";
const SCRAM: &str = "ScramLoginModule required username=\"node\" password=\"node-secret\";";

fn authority(name: &str) -> CertificateAuthority {
    CertificateAuthority::create(name, days_from_now(90)).unwrap()
}

/// Writes a key with its certificate for `localhost`, and returns the file's path.
fn keystore(directory: &Path, file: &str, authority: &CertificateAuthority) -> String {
    let issued = authority.issue("node", &["localhost"], days_from_now(60)).unwrap();
    std::fs::write(directory.join(file), issued.key_pem + &issued.certificate_pem).unwrap();
    directory.join(file).to_str().unwrap().to_owned()
}

fn start(
    directory: &Path,
    authority: &CertificateAuthority,
    settings: &[(&str, &str)],
) -> Result<ServerHandle, StartError> {
    let (data, keystore) = (directory.join("data"), keystore(directory, "node.pem", authority));
    let general = [
        ("listeners", LISTENERS),
        ("listener.security.protocol.map", "CLIENTS:SASL_SSL,NODES:SSL,CONTROLLER:SSL"),
        ("inter.broker.listener.name", "NODES"),
        ("log.dirs", data.to_str().unwrap()),
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.location", &keystore),
        ("ssl.truststore.type", "PEM"),
        ("ssl.truststore.certificates", authority.certificate_pem()),
        ("ssl.client.auth", "required"),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("listener.name.clients.plain.sasl.jaas.config", "PlainLoginModule required user_alice=\"secret\";"),
    ];
    let all: Vec<_> =
        general.iter().chain(settings).map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    Server::start(ServerConfig::load(None, &all, std::iter::empty())?.0, None)
}

async fn ready(node: Result<ServerHandle, StartError>) -> ServerHandle {
    let node = node.unwrap();
    raftsman_env::time::timeout(WAIT_TIMEOUT, node.wait_ready()).await.unwrap().unwrap();
    node
}

fn security(trusted: &CertificateAuthority, keystore: Option<&str>, auth: Option<SaslCredentials>) -> Security {
    let lookup = |key: &str| match key {
        "ssl.truststore.type" | "ssl.keystore.type" => Some("PEM".to_owned()),
        "ssl.truststore.certificates" => Some(trusted.certificate_pem().to_owned()),
        "ssl.keystore.location" => keystore.map(str::to_owned),
        _ => None,
    };
    Security::new(Some(Arc::new(ClientTls::new("test", TlsSettings::read(lookup).unwrap()).unwrap())), auth)
}

fn alice(trusted: &CertificateAuthority) -> Security {
    security(trusted, None, Some(SaslCredentials::plain("alice", "secret")))
}

async fn connect(node: &ServerHandle, listener: &str, security: Security) -> Result<Client, String> {
    let address = format!("localhost:{}", node.client_address(listener).unwrap().port());
    let options =
        ClientOptions { security, at_controllers: listener.starts_with("CONTROLLER"), ..ClientOptions::default() };
    Client::connect(&address, options).await.map_err(|error| error.to_string())
}

async fn until_connected(node: &ServerHandle, listener: &str, security: Security) -> Client {
    let trying = async {
        loop {
            match connect(node, listener, security.clone()).await {
                Ok(client) => return client,
                Err(_) => raftsman_env::time::sleep(std::time::Duration::from_millis(100)).await,
            }
        }
    };
    raftsman_env::time::timeout(WAIT_TIMEOUT, trying).await.expect("the new certificate is served")
}

async fn set_keystore(client: &Client, listener: &str, path: &str) -> AlterConfigsResourceResponse {
    let name = format!("listener.name.{listener}.ssl.keystore.location").into();
    let configs = vec![AlterableConfig { name, config_operation: 0, value: Some(Str::copy_from(path)) }];
    let resources = vec![AlterConfigsResource { resource_type: 4, resource_name: "1".into(), configs }];
    let request = IncrementalAlterConfigsRequest { resources, ..Default::default() };
    client.any_connection().await.unwrap().request(&request, 1).await.unwrap().responses.remove(0)
}

async fn stop(node: ServerHandle) {
    raftsman_env::task::spawn_blocking(move || node.shutdown(false)).await.unwrap();
}

#[tokio::test]
async fn a_closed_node_serves_those_whom_it_knows_and_tells_the_others_why_not() {
    let (directory, ours) = (tempfile::tempdir().unwrap(), authority("ours"));
    let node = ready(start(directory.path(), &ours, &[])).await;
    let client = connect(&node, "CLIENTS", alice(&ours)).await.unwrap();
    client.create_topic(&NewTopic { name: "t".to_owned(), ..NewTopic::default() }, false).await.unwrap();
    let certified = security(&ours, Some(&keystore(directory.path(), "admin.pem", &ours)), None);
    connect(&node, "NODES", certified.clone()).await.unwrap();
    connect(&node, "CONTROLLER", certified).await.unwrap().describe_quorum().await.unwrap();
    for (listener, security, why) in [
        ("CLIENTS", Security::Plaintext, "plaintext on a TLS port"),
        ("CLIENTS", security(&ours, None, None), "requires authentication: set security.protocol=SASL_SSL"),
        ("CONTROLLER", Security::Plaintext, "plaintext on a TLS port"),
        ("CONTROLLER", security(&ours, None, None), "certificate"),
    ] {
        let error = connect(&node, listener, security).await.err().unwrap();
        assert!(error.contains(why), "{listener}: {error}");
    }
    stop(node).await;
}

#[tokio::test]
async fn a_controller_takes_its_own_scram_authentication_before_it_has_users() {
    let (directory, ours) = (tempfile::tempdir().unwrap(), authority("ours"));
    let scram = [
        ("listener.security.protocol.map", "CLIENTS:SASL_SSL,NODES:SSL,CONTROLLER:SASL_SSL"),
        ("sasl.mechanism.controller.protocol", "SCRAM-SHA-512"),
        ("listener.name.controller.sasl.enabled.mechanisms", "SCRAM-SHA-512"),
        ("listener.name.controller.scram-sha-512.sasl.jaas.config", SCRAM),
    ];
    stop(ready(start(directory.path(), &ours, &scram)).await).await;
}

#[tokio::test]
async fn an_authorizer_without_super_users_does_not_lock_the_node_out() {
    let (directory, ours) = (tempfile::tempdir().unwrap(), authority("ours"));
    let authorizer = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let error = start(directory.path(), &ours, &[authorizer, ("ssl.client.auth", "none")]).unwrap_err().to_string();
    assert!(error.contains("User:ANONYMOUS"), "{error}");
    stop(ready(start(directory.path(), &ours, &[authorizer])).await).await;
}

#[tokio::test]
async fn a_certificate_is_replaced_by_its_file_or_by_a_setting() {
    let directory = tempfile::tempdir().unwrap();
    let [first, second, third] = ["first", "second", "third"].map(authority);
    let own = keystore(directory.path(), "clients.pem", &first);
    let node = ready(start(directory.path(), &first, &[("listener.name.clients.ssl.keystore.location", &own)])).await;
    assert!(connect(&node, "CLIENTS", alice(&second)).await.is_err());
    keystore(directory.path(), "clients.pem", &second);
    let client = until_connected(&node, "CLIENTS", alice(&second)).await;
    let alter = async |path: &str| set_keystore(&client, "clients", path).await;
    let rejection = alter("/no/such.pem").await.error_message.unwrap();
    assert!(rejection.contains("CLIENTS") && rejection.contains("no such file"), "{rejection}");
    assert_eq!(alter(&keystore(directory.path(), "next.pem", &third)).await.error_code, 0);
    until_connected(&node, "CLIENTS", alice(&third)).await;
    stop(node).await;
}

#[test]
fn a_listener_without_a_usable_key_ends_the_start() {
    let (directory, ours) = (tempfile::tempdir().unwrap(), authority("ours"));
    for location in ["", "no-such.pem"] {
        let settings = [("listener.name.clients.ssl.keystore.location", location)];
        let error = start(directory.path(), &ours, &settings).unwrap_err().to_string();
        assert!(error.contains("CLIENTS") && error.contains("ssl.keystore"), "{error}");
    }
    assert!(!directory.path().join("data").exists());
}

#[tokio::test]
async fn a_controller_serves_a_second_listener_and_rotates_its_keystore() {
    let (directory, [first, second]) = (tempfile::tempdir().unwrap(), ["first", "second"].map(authority));
    let settings = [
        ("process.roles", "controller"),
        ("controller.listener.names", "CONTROLLER,CONTROLLER2"),
        ("listeners", "CONTROLLER://localhost:0,CONTROLLER2://localhost:0"),
        ("listener.security.protocol.map", "CONTROLLER:SSL,CONTROLLER2:SASL_SSL"),
        ("sasl.jaas.config", "PlainLoginModule required user_alice=secret;"),
    ];
    let node = ready(start(directory.path(), &first, &settings)).await;
    assert!(
        connect(&node, "CONTROLLER2", security(&first, None, Some(SaslCredentials::plain("alice", "wrong"))))
            .await
            .is_err()
    );
    let client = connect(&node, "CONTROLLER2", alice(&first)).await.unwrap();
    assert!(set_keystore(&client, "controller2", "/no/such.pem").await.error_message.unwrap().contains("no such file"));
    assert_eq!(
        set_keystore(&client, "controller2", &keystore(directory.path(), "next.pem", &second)).await.error_code,
        0
    );
    until_connected(&node, "CONTROLLER2", alice(&second)).await.describe_quorum().await.unwrap();
    stop(node).await;
}

#[tokio::test]
async fn the_keystore_of_a_removed_listener_does_not_block_a_rotation() {
    let (directory, ours) = (tempfile::tempdir().unwrap(), authority("ours"));
    let next = keystore(directory.path(), "next.pem", &ours);
    for name in ["earlier", "present"] {
        let (listeners, map) = (
            format!("{LISTENERS},{name}://localhost:0"),
            format!("CLIENTS:SASL_SSL,NODES:SSL,CONTROLLER:SSL,{name}:SSL"),
        );
        let node = ready(start(
            directory.path(),
            &ours,
            &[("listeners", &listeners), ("listener.security.protocol.map", &map)],
        ))
        .await;
        let client = connect(&node, "CLIENTS", alice(&ours)).await.unwrap();
        assert_eq!(set_keystore(&client, name, &next).await.error_code, 0);
        assert!(set_keystore(&client, "typo", &next).await.error_message.unwrap().contains("no such listener"));
        stop(node).await;
    }
}
