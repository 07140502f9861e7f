//! What ends a takeover before it has changed anything, and what `--check` says about it.

use std::fs;

use raftsman_testkit::{ClusterOptions, Load, LoadOptions, ProcessCluster, ProcessNode, WAIT_TIMEOUT, repository};

use super::{files, give_back, kafkas_cluster, metadata_directory};

/// The exit code and the report.
fn check(node: &mut ProcessNode) -> (Option<i32>, String) {
    let before = node.output().len();
    node.start_command(&["takeover", "--check"]);
    (node.wait_for_exit(WAIT_TIMEOUT).code(), node.output()[before..].to_owned())
}

/// Both commands name the cause, and change nothing.
#[track_caller]
fn assert_rejected(node: &mut ProcessNode, words: &[&str]) {
    let before = files(node.directory().join("data").as_path());
    let (code, report) = check(node);
    assert_eq!(code, Some(1), "{report}");
    for said in [report, node.start_expecting_failure()] {
        assert!(words.iter().all(|word| said.contains(word)), "{words:?}: {said}");
    }
    assert!(files(node.directory().join("data").as_path()) == before);
}

#[test]
fn corrupt_metadata_and_wrong_directories_are_named() {
    let mut cluster = kafkas_cluster(1);
    let node = cluster.node(1);
    let (code, report) = check(node);
    assert_eq!(code, Some(0), "{report}");
    for words in ["topics: 1, partitions: 2", "log.durability is flushed", "Nothing stands in the way"] {
        assert!(report.contains(words), "{report}");
    }

    let (snapshot, whole) = files(&metadata_directory(node)).pop_first().unwrap();
    let name = snapshot.to_str().unwrap();
    fs::write(&snapshot, &whole[..whole.len() - 9]).unwrap();
    assert_rejected(node, &[name, "truncated"]);
    fs::write(&snapshot, [&whole[..200], b"x", &whole[201..]].concat()).unwrap();
    assert_rejected(node, &[name, "corrupt"]);
    fs::write(&snapshot, whole).unwrap();

    let epochs = node.data().join("orders-0/leader-epoch-checkpoint");
    let whole = fs::read(&epochs).unwrap();
    fs::write(&epochs, "0\n1\n77 0\n").unwrap();
    assert_rejected(node, &["orders-0 in leader epoch 77"]);
    fs::write(&epochs, whole).unwrap();

    let (data, other) = (node.data().display().to_string(), node.directory().join("other").display().to_string());
    node.set("log.dirs", &format!("{other},{data}"));
    assert_rejected(node, &[&format!("set metadata.log.dir={data}")]);
    node.set("log.dirs", &format!("{data},{other}"));
    assert_rejected(node, &[&other, "has no meta.properties"]);
    node.set("log.dirs", &data);

    let lock = fs::File::create(node.data().join(".lock")).unwrap();
    lock.lock().unwrap();
    assert!(node.start_expecting_failure().contains("Kafka or Raftsman still runs on it"));
    drop(lock);

    let (directory, elsewhere) = (metadata_directory(node), node.directory().join("elsewhere"));
    fs::rename(&directory, &elsewhere).unwrap();
    assert_rejected(node, &["has Kafka's records", "metadata.log.dir"]);
    let properties = fs::read_to_string(node.data().join("meta.properties")).unwrap();
    let of_zookeeper = properties.replace("version=1", "version=0").replace("node.id", "broker.id");
    fs::write(node.data().join("meta.properties"), of_zookeeper).unwrap();
    assert_rejected(node, &["ZooKeeper", "KRaft", "raftsman link", "MirrorMaker 2"]);

    // Kafka's migration to KRaft leaves that file as it is.
    fs::rename(&elsewhere, &directory).unwrap();
    cluster.start_nodes();
    cluster.tools().wait_until_in_sync(super::TOPIC, 1);
}

#[test]
fn a_closed_cluster_does_not_come_up_open() {
    let authorizer = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[authorizer, ("super.users", "User:ANONYMOUS")]));
    cluster.allow("alice", &["--operation", "Read", "--topic", "orders"]);
    give_back(&mut cluster.nodes);
    let node = cluster.node(1);
    node.unset(authorizer.0);
    node.set("authoriser.class.name", authorizer.1);
    assert_rejected(node, &["authoriser.class.name", "resembles authorizer.class.name"]);
    node.unset("authoriser.class.name");
    node.unset("super.users");
    assert_rejected(node, &["has ACLs", "authorizer.class.name"]);
}

#[test]
fn controllers_with_empty_directories_are_not_joined() {
    let mut cluster = kafkas_cluster(3);
    let before = files(&cluster.node(3).data());
    let voters = cluster.node(1).setting("controller.quorum.voters").expect("they are listed").to_owned();
    for node in &mut cluster.nodes[..2] {
        node.wipe();
        // Otherwise they wait for the third node, and form no cluster.
        node.set("controller.quorum.voters", voters.rsplit_once(',').expect("there are three").0);
        node.start();
    }
    let said = cluster.node(3).start_expecting_failure();
    assert!(said.contains("which was not taken over from this Kafka"), "{said}");
    assert!(files(&cluster.node(3).data()) == before);
}

#[test]
fn whatever_changes_who_can_connect_is_an_obstacle() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    let user = ["--alter", "--user", "node", "--add-config", "SCRAM-SHA-512=[password=current]"];
    cluster.tools().run("kafka-configs", &user).unwrap();
    give_back(&mut cluster.nodes);
    let node = cluster.node(1);
    let store = |name: &str| repository().join("crates/tls/tests/stores").join(name).display().to_string();
    let jaas = |user: &str, password: &str| {
        format!("ScramLoginModule required username={user} password={password}; PlainLoginModule required user_a=b;")
    };
    node.set("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SSL");
    node.set("ssl.keystore.location", &store("ec.pem"));
    node.set("ssl.client.auth", "required");
    node.set("ssl.endpoint.identification.algorithm", "");
    node.set_environment("KAFKA_OPTS", &format!("-Djavax.net.ssl.trustStore={}", store("ca.crt")));
    node.set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512");
    node.set("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-512");
    node.set("sasl.jaas.config", &jaas("node", "current"));
    for (key, value, words) in [
        ("ssl.keystore.location", store("sha1.pem").as_str(), ["handshake with itself", "SHA-1"]),
        ("ssl.endpoint.identification.algorithm", "https", ["handshake with itself", "lacks the host"]),
        ("sasl.enabled.mechanisms", "GSSAPI,SCRAM-SHA-512", ["GSSAPI would not be offered", "Kerberos"]),
        ("sasl.enabled.mechanisms", "PLAIN,OAUTHBEARER,SCRAM-SHA-512", ["listener PLAINTEXT", "jwks.endpoint.url"]),
        ("sasl.mechanism.inter.broker.protocol", "PLAIN", ["authenticate to itself", "no such user"]),
        ("sasl.jaas.config", &jaas("node", "replaced"), ["password of user node", "Kafka rejects"]),
        ("sasl.jaas.config", &jaas("deleted", "current"), ["password of user deleted", "Kafka rejects"]),
    ] {
        let before = node.setting(key).unwrap().to_owned();
        node.set(key, value);
        assert_rejected(node, &words);
        node.set(key, &before);
    }
    let (code, report) = check(node);
    assert!(
        code == Some(0) && report.contains("lacks the advertised host") && report.contains("directory names"),
        "{report}"
    );
    node.start();
    raftsman_testkit::wait_until("the node to be ready again", WAIT_TIMEOUT, || {
        node.output().rsplit("Nothing stands in the way").next().unwrap().contains("INFO ready")
    });
}

#[test]
fn unreadable_coordinator_records_are_skipped_only_on_request() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    cluster.tools().create_topic("keyed", 1, 1);
    let load = Load::start(cluster.access(), LoadOptions { keys: 1, max_in_flight: 1, ..LoadOptions::new("keyed", 1) });
    load.wait_for_acks(1, WAIT_TIMEOUT);
    load.stop_and_check();
    give_back(&mut cluster.nodes);
    let node = cluster.node(1);
    let (offsets, segment) = (node.data().join("__consumer_offsets-0"), "00000000000000000000.log");
    fs::create_dir(&offsets).unwrap();
    fs::copy(node.data().join("keyed-0").join(segment), offsets.join(segment)).unwrap();
    assert_rejected(node, &["__consumer_offsets-0 would be skipped", "takeover.skip.unreadable.records=true"]);
    node.set("takeover.skip.unreadable.records", "true");
    let (code, report) = check(node);
    assert!(code == Some(0) && report.contains("would be skipped"), "{report}");
}

/// Adds a listener and returns its address.
fn add_listener(node: &mut ProcessNode, protocol: &str) -> String {
    let address = node.free_address().to_string();
    node.set("listeners", &format!("{},EXTRA://{address}", node.setting("listeners").expect("listeners")));
    node.set("listener.security.protocol.map", &format!("PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,EXTRA:{protocol}"));
    address
}

#[test]
fn every_mechanism_of_a_client_listener_is_tried() {
    let mut cluster = kafkas_cluster(1);
    let node = cluster.node(1);
    let (crates, token) = (repository().join("crates"), node.directory().join("token"));
    let path = |name: &str| crates.join(name).display().to_string();
    fs::write(&token, fs::read_to_string(path("sasl/testdata/tokens.txt")).unwrap().lines().next().unwrap()).unwrap();
    add_listener(node, "SASL_SSL");
    node.set("ssl.keystore.location", &path("tls/tests/stores/ec.pem"));
    node.set("ssl.truststore.location", &path("tls/tests/stores/ca.crt"));
    node.set("listener.name.extra.ssl.client.auth", "required");
    node.set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,OAUTHBEARER");
    node.set("sasl.jaas.config", "PlainLoginModule required user_a=b;");
    node.set(
        "listener.name.extra.oauthbearer.sasl.server.callback.handler.class",
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
    );
    node.set("sasl.oauthbearer.jwks.endpoint.url", &format!("file:{}", path("sasl/testdata/keys.json")));
    node.set("sasl.oauthbearer.token.endpoint.url", &format!("file:{}", token.display()));
    node.set("sasl.oauthbearer.expected.issuer", "issuer");
    node.set("sasl.oauthbearer.expected.audience", "kafka");
    let (code, report) = check(node);
    assert_eq!((code, report.matches(": accepted\n").count()), (Some(0), 4), "{report}");

    node.set("sasl.oauthbearer.expected.audience", "other");
    assert_rejected(node, &["itself with OAUTHBEARER", "takeover.clients.verified=true"]);
    node.set("takeover.clients.verified", "true");
    let (code, report) = check(node);
    assert!(code == Some(0) && report.contains("OAUTHBEARER: rejected"), "{report}");
}

#[test]
fn an_unusable_secondary_controller_listener_blocks_a_takeover_but_not_startup() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    let address = add_listener(cluster.node(1), "SASL_PLAINTEXT");
    cluster.node(1).set("controller.listener.names", "CONTROLLER,EXTRA");
    cluster.start_nodes();
    cluster.tools().create_topic("served", 1, 1);
    assert!(std::net::TcpStream::connect(address).is_err());
    give_back(&mut cluster.nodes);
    assert_rejected(cluster.node(1), &["EXTRA: it would stay closed", "Kerberos"]);
}
