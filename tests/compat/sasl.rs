use raftsman_testkit::{ClusterOptions, Need, ProcessCluster, Tools, require};

use crate::compat::clients::{python, succeed};

const USERS: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"broker\" \
                     password=\"between us\" user_broker=\"between us\" user_alice=\"in wonderland\";";

/// Brokers log in at each other on the same listener, so records reach all replicas.
#[test]
#[ignore = "needs Python"]
fn clients_and_brokers_authenticate_with_a_password() {
    require(&[Need::Python]);
    let settings = [
        ("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
        ("listener.name.plaintext.plain.sasl.jaas.config", USERS),
    ];
    let settings = settings.map(|(key, value)| (key.to_owned(), value.to_owned())).to_vec();
    let mut cluster = ProcessCluster::prepare(&ClusterOptions { settings, ..ClusterOptions::default() });
    cluster.nodes.iter_mut().for_each(|node| node.start());
    let mut clients = python("sasl.py");
    clients.args([&cluster.bootstrap_servers(), "alice", "in wonderland"]);
    succeed(clients);

    let auth = tempfile::NamedTempFile::new().expect("a temporary file can be created");
    let jaas = "sasl.jaas.config=PlainLoginModule required username=alice password=\"in wonderland\";";
    let lines = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", jaas].join("\n");
    std::fs::write(&auth, lines).expect("the file can be written");
    let config = auth.path().to_str().expect("its path is text");
    let arguments = ["--describe", "--topic", "secrets", "--command-config", config];
    let described =
        Tools::at(cluster.bootstrap_servers()).run("kafka-topics", &arguments).expect("alice may see the topic");
    assert!(described.contains("ReplicationFactor: 3"), "{described}");
}
