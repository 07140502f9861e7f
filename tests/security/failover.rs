//! Three nodes that are closed on every listener lose nodes and get new certificates under load.

use raftsman_testkit::{
    Access, Certificates, ClusterOptions, Identity, Load, LoadOptions, ProcessCluster, Protection, Tools, WAIT_TIMEOUT,
    wait_until, wait_until_some,
};

const TOPIC: &str = "orders";
const PARTITIONS: i32 = 3;

#[test]
fn scram_among_controllers_and_brokers_loses_nothing() {
    let (mut cluster, _, user) = start(Protection::Scram);
    let load = start_load(user);
    kill_leader_and_controller(&mut cluster, &load);
    // Nobody can ask for the metadata's users while all nodes start.
    cluster.kill_all_at_once();
    cluster.start_nodes();
    load.wait_for_acks(100, WAIT_TIMEOUT);
    load.stop_and_check();
}

/// The kills make all nodes connect to each other with the new certificates.
#[test]
fn mutual_tls_with_replaced_certificates_loses_nothing() {
    let (mut cluster, first, user) = start(Protection::MutualTls);
    // Everybody trusts a second authority, too. Clients read that only when they start.
    let second = Certificates::create(&first.trusted().with_file_name("second"));
    let both = [&first, &second].map(|authority| std::fs::read_to_string(authority.trusted()).expect("it is there"));
    std::fs::write(first.trusted(), both.concat()).expect("the file can be written");
    let load = start_load(user);
    replace_certificates(&cluster, &first, &second);
    kill_leader_and_controller(&mut cluster, &load);
    load.stop_and_check();
}

/// Starts a cluster with a user who may only read and write one topic.
fn start(protection: Protection) -> (ProcessCluster, Certificates, Access) {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::default());
    let certificates = cluster.close(protection);
    cluster.start_nodes();
    cluster.tools().create_topic(TOPIC, PARTITIONS as usize, 3);
    cluster.allow(Protection::USER, &["--operation", "Read", "--operation", "Write", "--topic", TOPIC]);
    let user = Access { identity: protection.identity(Protection::USER, &certificates), ..cluster.access() };
    let rejection = Tools::at(&user).ask(async |client| client.delete_topic(TOPIC).await).expect_err("she may not");
    assert_eq!(rejection.code(), Some(raftsman_types::ErrorCode::TopicAuthorizationFailed), "{rejection}");
    (cluster, certificates, user)
}

fn start_load(user: Access) -> Load {
    let load = Load::start(user, LoadOptions::new(TOPIC, PARTITIONS));
    load.wait_for_acks(100, WAIT_TIMEOUT);
    load
}

fn kill_leader_and_controller(cluster: &mut ProcessCluster, load: &Load) {
    let leader = |tools: &Tools| tools.leader(TOPIC, 0);
    let controller = |tools: &Tools| wait_until_some("a controller", WAIT_TIMEOUT, || tools.active_controller().ok());
    for choose in [leader, controller] {
        let victim = choose(&cluster.tools());
        cluster.kill_and_wait_until_missed(victim, TOPIC);
        load.wait_for_acks(100, WAIT_TIMEOUT);
        cluster.start_nodes();
        cluster.tools().wait_until_in_sync(TOPIC, 3);
    }
}

/// Waits until the nodes trust the second authority, and then gives them certificates of that.
fn replace_certificates(cluster: &ProcessCluster, first: &Certificates, second: &Certificates) {
    let new_client = Protection::MutualTls.identity(Protection::ADMINISTRATOR, second);
    let wait_until_served = |what: &str, identity: &Identity| {
        for node in &cluster.nodes {
            let tools = Tools::at(Access { servers: node.client_address.to_string(), identity: identity.clone() });
            let is_served = || tools.ask(async |client| client.describe_cluster().await).is_ok();
            wait_until(&format!("node {} to {what}", node.id), WAIT_TIMEOUT, is_served);
        }
    };
    wait_until_served("trust the second authority", &Identity { trusted: Some(first.trusted()), ..new_client.clone() });
    for node in &cluster.nodes {
        let replacement = second.issue(&node.name(), &[&node.client_address.ip().to_string()]);
        let keystore = node.setting("ssl.keystore.location").expect("a closed node has a certificate");
        std::fs::rename(replacement, keystore).expect("the file can be replaced");
    }
    wait_until_served("show its new certificate", &new_client);
}
