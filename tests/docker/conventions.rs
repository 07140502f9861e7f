//! The variables of Debezium's image and of `confluent-local`.

use std::fs;

use super::container::{Container, JOINED, ROOT, SERVER, assert_started};

const VARIABLES: [&str; 5] = [
    "NODE_ID=2",
    "NODE_ROLE=broker",
    "ADVERTISED_HOST_NAME=edge",
    "KAFKA_CONTROLLER_QUORUM_VOTERS=1@other:9093",
    "KAFKA_REST_LISTENERS=http://0.0.0.0:8082",
];
const TRANSLATED: [&str; 4] = [
    "KAFKA_NODE_ID=2",
    "KAFKA_PROCESS_ROLES=broker",
    "KAFKA_ADVERTISED_HOST_NAME=edge",
    "KAFKA_HTTP_PROXY_LISTENER=http://0.0.0.0:8082",
];

#[track_caller]
fn assert_not_translated(printed: &str) {
    assert!(TRANSLATED.iter().all(|line| !printed.contains(line)), "{printed}");
}

#[test]
#[ignore = "needs root"]
fn a_new_node_follows_the_variables_at_every_start() {
    let mut container = Container::new();
    let volume = container.mount("data", "/kafka/data");
    assert_started(container.run(ROOT, &VARIABLES, &SERVER), &TRANSLATED);
    fs::write(volume.join("raftsman-2/meta.properties"), JOINED).unwrap();
    let expected = [&TRANSLATED[..], &["words=server", "KAFKA_LOG_DIRS=/kafka/data/raftsman-2"]].concat();
    assert_started(container.run(ROOT, &VARIABLES, &["/docker-entrypoint.sh", "start"]), &expected);
}

#[test]
#[ignore = "needs root"]
fn debeziums_tools_do_not_take_the_directory_from_the_user() {
    let tool = "/kafka/bin/kafka-topics.sh";
    let own_link = format!("mkdir /kafka; ln -s /opt/kafka/bin /kafka/bin; {tool} --list");
    assert_started(Container::new().run(ROOT, &[], &["/entrypoint.sh", tool, "--list"]), &["words=--list"]);
    assert_started(Container::new().run(ROOT, &[], &["/entrypoint.sh", "sh", "-ec", &own_link]), &[]);

    let mut container = Container::new();
    container.mount("data", "/var/lib/raftsman");
    container.write("/my.properties", "log.dirs=/kafka\n");
    let started = container.run(ROOT, &[], &["/entrypoint.sh", "server", "/my.properties"]);
    assert_started(started, &["KAFKA_LOG_DIRS=/var/lib/raftsman"]);
    assert!(!container.path("/kafka").exists());
    assert_started(container.run(ROOT, &["NODE_ROLE=combined"], &SERVER), &[]);
    assert_started(container.run(ROOT, &[], &[tool, "--list"]), &["words=--list"]);

    let mut container = Container::new();
    let volume = container.mount("data", "/kafka");
    assert_started(container.run(ROOT, &["KAFKA_LOG_DIRS=/kafka", "NODE_ROLE=combined"], &SERVER), &[]);
    assert!(!volume.join("bin").exists());
}

#[test]
#[ignore = "needs root"]
fn a_node_that_has_ignored_the_variables_keeps_its_settings_and_its_directory() {
    for (directory, more) in [("/kafka/data/raftsman-1", "A=b"), ("relative", "KAFKA_LOG_DIRS=relative")] {
        let container = Container::new();
        container.write(&format!("/{directory}/meta.properties"), JOINED);
        container.write(&format!("/{directory}/.image-rules"), "");
        for _ in 0..2 {
            let result = container.run(ROOT, &[&VARIABLES[..], &[more]].concat(), &SERVER);
            assert_not_translated(&assert_started(result, &[&format!("KAFKA_LOG_DIRS={directory}"), "PWD=/"]));
        }
    }
}

#[test]
#[ignore = "needs root"]
fn the_variables_neither_override_a_file_nor_drop_a_protection() {
    let container = Container::new();
    container.write("/my.properties", "broker.id=5\nprocess.roles=controller\nadvertised.host.name=mine\n");
    let command = ["KAFKA_REST_AUTHENTICATION_METHOD=BASIC", "/entrypoint.sh", "server", "/my.properties"];
    assert_not_translated(&assert_started(container.run(ROOT, &VARIABLES, &command), &[]));
}
