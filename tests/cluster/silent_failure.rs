//! What the remaining brokers do for clients when a broker stops responding without closing its connections.

use raftsman_client::{ClientOptions, Connection};
use raftsman_protocol::messages::api_versions::ApiVersionsRequest;
use raftsman_protocol::messages::fetch::FetchRequest;
use raftsman_testkit::{ClusterOptions, ProcessCluster, ProcessNode, WAIT_TIMEOUT, wait_until};
use rustix::process::Signal;

async fn consumer(node: &ProcessNode, software: &'static str) -> Connection {
    let (host, port) = (node.client_address.ip().to_string(), node.client_address.port());
    let connection = Connection::open(&host, port, &ClientOptions::default()).await.expect("the broker listens");
    let request = ApiVersionsRequest {
        client_software_name: software.into(),
        client_software_version: "2.11.0".into(),
        ..Default::default()
    };
    connection.request(&request, 3).await.expect("the connection works");
    connection.request(&FetchRequest::default(), 12).await.expect("the connection works");
    connection
}

#[test]
#[ignore = "long: waits until Metadata omits the broker"]
fn librdkafka_is_disconnected_unless_the_setting_is_off() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(3, &[]));
    // Otherwise broker 1 would close its connections before broker 2.
    cluster.node(1).set("connections.failover.close.enable", "false");
    cluster.start_nodes();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let [turned_off, java, librdkafka] = [(1, "librdkafka"), (2, "apache-kafka-java"), (2, "librdkafka")]
        .map(|(id, software)| runtime.block_on(consumer(cluster.node(id), software)));
    cluster.node(3).signal(Signal::STOP);
    let is_served =
        |connection: &Connection| runtime.block_on(connection.request(&FetchRequest::default(), 12)).is_ok();
    wait_until("broker 2 to close the connection", WAIT_TIMEOUT, || !is_served(&librdkafka));
    assert!(is_served(&turned_off) && is_served(&java));
    cluster.node(3).kill();
}
