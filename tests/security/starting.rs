//! A starting node grants nothing that was revoked before its start.

use raftsman_client::ClientOptions;
use raftsman_testkit::{
    Access, Certificates, ClusterOptions, Identity, ProcessCluster, Protection, Tools, WAIT_TIMEOUT, wait_until,
};

const DESCRIBE_CLUSTER: [&str; 5] = ["--operation", "Alter", "--operation", "Describe", "--cluster"];

/// Whether the node serves the requests with which a client bootstraps.
fn is_served_by_controller(access: &Access) -> bool {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let timeout = std::time::Duration::from_secs(2);
    let options = ClientOptions {
        at_controllers: true,
        connect_timeout: timeout,
        api_timeout: timeout,
        ..ClientOptions::default()
    };
    runtime.block_on(async { access.connect(options).await?.describe_cluster().await }).is_ok()
}

#[test]
fn a_controller_that_missed_a_revocation_does_not_serve_the_user() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::default());
    let certificates = cluster.close(Protection::Scram);
    cluster.start_nodes();
    cluster.allow(Protection::USER, &DESCRIBE_CLUSTER);
    let listeners = cluster.nodes[2].setting("listeners").expect("it has listeners");
    let address = listeners.split(',').find_map(|listener| listener.strip_prefix("CONTROLLER://"));
    let administrator = cluster.access().at(address.expect("it is a controller"));
    let user =
        Access { identity: Protection::Scram.identity(Protection::USER, &certificates), ..administrator.clone() };
    wait_until("the user to be served", WAIT_TIMEOUT, || is_served_by_controller(&user));
    cluster.nodes[2].stop(WAIT_TIMEOUT);
    let removal = [&["--remove", "--force", "--allow-principal", "User:alice"], &DESCRIBE_CLUSTER[..]].concat();
    wait_until("the ACLs to be removed", WAIT_TIMEOUT, || cluster.tools().run("kafka-acls", &removal).is_ok());
    cluster.nodes[..2].iter_mut().for_each(|node| node.kill());
    cluster.nodes[2].start();
    wait_until("the controller to refuse the user", WAIT_TIMEOUT, || {
        assert!(!is_served_by_controller(&user));
        !cluster.nodes[2].lines_with(&["has not caught up with the quorum"]).is_empty()
    });
    cluster.start_nodes();
    wait_until("the controller to catch up", WAIT_TIMEOUT, || is_served_by_controller(&administrator));
    assert!(!is_served_by_controller(&user));
}

#[test]
fn a_broker_never_falls_back_to_a_replaced_truststore() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(2, &[]));
    let kept = cluster.close(Protection::MutualTls);
    let removed = Certificates::create(&kept.trusted().with_file_name("removed"));
    let [both, only_kept] = ["both.pem", "kept.pem"].map(|name| kept.trusted().with_file_name(name));
    let pems = [&kept, &removed].map(|authority| std::fs::read(authority.trusted()).expect("the file exists"));
    std::fs::write(&both, pems.concat()).expect("the file can be written");
    std::fs::write(&only_kept, &pems[0]).expect("the file can be written");
    cluster.nodes[0].set("ssl.truststore.location", &both.display().to_string());
    cluster.start_nodes();
    let administrator = cluster.access().at(cluster.nodes[0].client_address);
    let certificate = Some(removed.issue(Protection::ADMINISTRATOR, &[]));
    let former =
        Access { identity: Identity { certificate, ..administrator.identity.clone() }, ..administrator.clone() };
    let connects =
        |access: &Access| Tools::at(access).ask(async |client| client.any_connection().await.map(drop)).is_ok();
    wait_until("both authorities to be trusted", WAIT_TIMEOUT, || connects(&former));
    let setting = format!("listener.name.plaintext.ssl.truststore.location={}", only_kept.display());
    cluster
        .tools()
        .run("kafka-configs", &["--alter", "--broker", "1", "--add-config", &setting])
        .expect("the store is valid");
    cluster.kill_all_at_once();

    cluster.nodes[0].start();
    cluster.nodes[0].wait_for_line(&["no active controller"]);
    assert!(!connects(&former), "without metadata");
    cluster.start_nodes();
    wait_until("the broker to serve", WAIT_TIMEOUT, || connects(&administrator));
    assert!(!connects(&former), "with metadata");

    cluster.nodes[0].kill();
    std::fs::remove_file(&only_kept).expect("the file exists");
    let output = cluster.nodes[0].start_expecting_failure();
    assert!(output.contains("ssl.truststore.location was set with kafka-configs"), "{output}");
}
