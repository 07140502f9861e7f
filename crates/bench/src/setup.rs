//! Prepares clusters in the same way for Raftsman and for Apache Kafka.

use std::thread::sleep;
use std::time::Duration;

use raftsman_client::NewTopic;
use raftsman_testkit::{Access, Certificates, Identity, ProcessCluster, Tools, try_wait_until};

use crate::report::Result;

/// Kafka rejects a request for 10,000 new partitions.
const PARTITIONS_AT_ONCE: usize = 5_000;
/// How long brokers may need to create thousands of logs, or to copy gigabytes.
const READY_WITHIN: Duration = Duration::from_secs(600);
/// Asking more often would be a load of its own.
const ASKS_EVERY: Duration = Duration::from_millis(250);

/// Gives nodes that have not started a second listener, with TLS, and returns the access to it.
pub fn add_tls_listeners(cluster: &mut ProcessCluster) -> Access {
    let certificates = Certificates::create(&cluster.nodes[0].directory().join("certificates"));
    let mut servers = Vec::new();
    for node in &mut cluster.nodes {
        let address = node.free_address();
        let keystore = certificates.issue(&node.name(), &[&address.ip().to_string()]);
        node.set("listeners", &format!("{},SSL://{address}", node.setting("listeners").unwrap_or_default()));
        node.set("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT");
        node.set("ssl.keystore.type", "PEM");
        node.set("ssl.keystore.location", &keystore.display().to_string());
        servers.push(address.to_string());
    }
    let identity = Identity { trusted: Some(certificates.trusted()), ..Identity::default() };
    Access { servers: servers.join(","), identity }
}

/// Creates a topic, and waits until all its partitions are served.
pub fn create_topic(cluster: &ProcessCluster, topic: &str, partitions: usize, replicas: usize) -> Result {
    let first = partitions.min(PARTITIONS_AT_ONCE);
    cluster.tools().create_topic(topic, first, replicas);
    grow_topic(cluster, topic, first, partitions)
}

/// Creates a topic with one partition on a single node.
pub fn create_small_topic(cluster: &ProcessCluster, name: &str, settings: &[(&str, &str)]) {
    let configs = settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    cluster.tools().create(&NewTopic { name: name.to_owned(), partitions: Some(1), configs, ..NewTopic::default() });
    cluster.tools().wait_until_in_sync(name, 1);
}

/// Adds partitions to a topic, and waits until all are served.
pub fn grow_topic(cluster: &ProcessCluster, topic: &str, from: usize, to: usize) -> Result {
    let tools = cluster.tools();
    // The offsets are known once the leaders have created their logs.
    let wait_for = |count: usize| {
        wait_slowly(&format!("{count} partitions of {topic}"), || {
            tools.run("kafka-get-offsets", &["--topic", topic]).is_ok_and(|offsets| offsets.lines().count() == count)
        })
    };
    for before in (from..to).step_by(PARTITIONS_AT_ONCE) {
        wait_for(before)?;
        let count = to.min(before + PARTITIONS_AT_ONCE).to_string();
        tools.run("kafka-topics", &["--alter", "--topic", topic, "--partitions", &count])?;
    }
    wait_for(to)
}

/// Waits until the first node knows all replicas of a topic as in sync.
pub fn wait_until_in_sync(cluster: &ProcessCluster, topic: &str) -> Result {
    let tools = Tools::at(cluster.access().at(cluster.nodes[0].client_address));
    wait_slowly(&format!("all replicas of {topic} to be in sync"), || {
        tools.describe(topic).is_ok_and(|all| all.iter().all(|one| one.isr.len() == one.replicas.len()))
    })
}

pub fn wait_slowly(what: &str, condition: impl Fn() -> bool) -> Result {
    Ok(try_wait_until(what, READY_WITHIN, || {
        let is_met = condition();
        if !is_met {
            sleep(ASKS_EVERY);
        }
        is_met
    })?)
}
