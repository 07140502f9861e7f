//! Alters settings of a running broker through the protocol, and checks that they are in force.

use crate::support::{Node, WAIT_TIMEOUT};
use raftsman_client::{ClientError, ConfigChange, ConfigResource, ResourceKind};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const KEY: &str = "max.connections.per.ip.overrides";

fn broker(name: &str) -> ConfigResource {
    ConfigResource { kind: ResourceKind::Broker, name: name.to_owned() }
}

/// Whether the broker closes a new connection instead of responding. It waits for the first request, because
/// another broker would be let in.
async fn refuses_connections(address: &str) -> bool {
    /// ApiVersions, version 0, without a client id.
    const REQUEST: [u8; 14] = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff];
    let mut socket = TcpStream::connect(address).await.unwrap();
    // It may be closed before it is written to.
    let written = socket.write_all(&REQUEST).await;
    written.is_err() || !socket.read(&mut [0; 1]).await.is_ok_and(|count| count > 0)
}

async fn until_rejected(address: &str, rejected: bool) {
    let wait = async { while refuses_connections(address).await != rejected {} };
    raftsman_env::time::timeout(WAIT_TIMEOUT, wait).await.expect("the limit of connections changes");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn limits_of_connections_follow_the_settings_of_all_brokers_and_of_one() {
    let root = tempfile::tempdir().unwrap();
    let node = Node::start(&root.path().join("data"), &[]).await;
    // Opens the client's connections, which are needed after the limit.
    node.client.describe_configs(&broker("1")).await.unwrap();
    let address = node.address();
    let set = |value: &str| [ConfigChange::Set(KEY.to_owned(), value.to_owned())];
    node.client.alter_configs(&broker(""), &set("127.0.0.1:0")).await.unwrap();
    until_rejected(&address, true).await;
    node.client.alter_configs(&broker("1"), &set("127.0.0.1:50")).await.unwrap();
    until_rejected(&address, false).await;
    let described = node.client.describe_configs(&broker("1")).await.unwrap();
    let entry = described.iter().find(|entry| entry.name == KEY).unwrap();
    assert_eq!((entry.value.as_deref(), entry.source.name()), (Some("127.0.0.1:50"), "DYNAMIC_BROKER_CONFIG"));
    let sources: Vec<_> = entry.synonyms.iter().map(|synonym| synonym.source.name()).collect();
    assert_eq!(sources, ["DYNAMIC_BROKER_CONFIG", "DYNAMIC_DEFAULT_BROKER_CONFIG", "DEFAULT_CONFIG"]);
    node.client.alter_configs(&broker("1"), &[ConfigChange::Delete(KEY.to_owned())]).await.unwrap();
    until_rejected(&address, true).await;

    let only_at_start = [ConfigChange::Set("node.id".to_owned(), "2".to_owned())];
    let rejected: Result<(), ClientError> = node.client.alter_configs(&broker("1"), &only_at_start).await;
    assert!(rejected.unwrap_err().to_string().contains("Cannot update these configs dynamically"));
    node.stop().await;
}
