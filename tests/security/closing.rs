//! Secures a running cluster under load, as `docs/security.md` describes.

use std::time::Duration;

use raftsman_client::ProducerOptions;
use raftsman_testkit::{Access, Load, LoadOptions, ProcessCluster, ProcessNode, Protection, WAIT_TIMEOUT};

use crate::cluster::registry::rig::{JSON, RegistryCluster, ask};

const TOPIC: &str = "orders";
const PREVIOUS: &str = "previous.security.protocol.map";
const DIAL_PREVIOUS: &str = "previous.security.protocol.dial.enable";
const AUTHORIZER: [&str; 2] = ["authorizer.class.name", "super.users"];
const LOG_ONLY: &str = "authorizer.log.only";

#[test]
fn an_open_cluster_is_closed_under_load_and_no_record_fails() {
    let registry = RegistryCluster::start(3, &[]);
    let (registry_address, mut cluster) = (registry.address(1), registry.cluster);
    let status_without_authentication = || ask(registry_address, JSON, "GET", "/subjects", "").expect("it answers").0;
    let open = cluster.access();
    for topic in [TOPIC, "before"] {
        cluster.tools().create_topic(topic, 3, 3);
    }
    let open_load = Load::start(&open, gentle("before"));
    let certificates = cluster.close(Protection::Scram);
    let administrator = std::mem::take(&mut cluster.administrator);
    let authorizer = AUTHORIZER.map(|key| (key, cluster.nodes[0].setting(key).expect("the rig sets it").to_owned()));

    roll(&mut cluster, &open_load, |node| {
        AUTHORIZER.iter().for_each(|key| node.unset(key));
        node.unset("initial.scram.users");
        node.set(PREVIOUS, "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT");
        node.set(DIAL_PREVIOUS, "true");
    });
    let user = Access { identity: Protection::Scram.identity(Protection::USER, &certificates), ..open.clone() };
    for password in [&administrator.password, &user.identity.password].into_iter().flatten() {
        let credential = format!("{}=[password={}]", password.mechanism(), password.secret);
        let alter = ["--alter", "--entity-type", "users", "--entity-name", &password.user, "--add-config", &credential];
        cluster.tools().run("kafka-configs", &alter).expect("everybody may still set passwords");
    }
    roll(&mut cluster, &open_load, |node| node.unset(DIAL_PREVIOUS));
    assert_eq!(status_without_authentication(), 200);

    cluster.administrator = administrator;
    let load = Load::start(&user, gentle(TOPIC));
    open_load.stop_and_check();
    roll(&mut cluster, &load, |node| {
        node.unset(PREVIOUS);
        authorizer.iter().for_each(|(key, value)| node.set(key, value));
        node.set(LOG_ONLY, "true");
    });
    let anonymous = raftsman_testkit::Tools::at(&open).ask(async |client| client.describe_cluster().await);
    anonymous.expect_err("the listener is closed");
    assert_eq!(status_without_authentication(), 401);

    let is_logged =
        || cluster.nodes.iter().any(|node| !node.lines_with(&["kafka-acls", "User:alice", TOPIC]).is_empty());
    raftsman_testkit::wait_until("a node to log what it would refuse", WAIT_TIMEOUT, is_logged);
    cluster.allow(Protection::USER, &["--operation", "Read", "--operation", "Write", "--topic", TOPIC]);
    roll(&mut cluster, &load, |node| node.unset(LOG_ONLY));
    let listed = raftsman_testkit::Tools::at(&user).run("kafka-topics", &["--list"]);
    assert_eq!(listed, Ok(format!("{TOPIC}\n")));
    load.stop_and_check();
}

/// A load that leaves the CPU to the restarts.
fn gentle(topic: &str) -> LoadOptions {
    let producer = ProducerOptions { linger: Duration::from_millis(20), ..ProducerOptions::default() };
    LoadOptions { max_in_flight: 2, producer, ..LoadOptions::new(topic, 3) }
}

/// Restarts one node after the other with changed settings.
fn roll(cluster: &mut ProcessCluster, load: &Load, change: impl Fn(&mut ProcessNode)) {
    for id in 1..=3 {
        let node = cluster.node(id);
        assert!(node.stop(WAIT_TIMEOUT).is_some_and(|status| status.success()), "node {id} stops in order");
        change(node);
        cluster.start_nodes();
        for topic in [TOPIC, "before"] {
            cluster.tools().wait_until_in_sync(topic, 3);
        }
        load.wait_for_acks(30, WAIT_TIMEOUT);
    }
}
