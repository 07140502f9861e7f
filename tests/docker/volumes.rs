//! Which volume gets a node's data. The scripts run in the image's own files, without Docker.

use std::fs;

use super::container::{Container, JOINED, ROOT, SERVER, assert_rejected, assert_started};

const OWN: &str = "/var/lib/raftsman";
const WARNING: &str = "is lost when this container is removed";

/// A container with the anonymous volume that the image declares.
fn container() -> Container {
    let mut container = Container::new();
    container.mount(&"a".repeat(64), OWN);
    container
}

#[track_caller]
fn assert_uses(container: &Container, variables: &[&str], directory: &str) -> String {
    assert_started(container.run(ROOT, variables, &SERVER), &[&format!("KAFKA_LOG_DIRS={directory}")])
}

#[test]
#[ignore = "needs root"]
fn a_new_node_uses_the_volume_that_the_user_mounted() {
    let mut container = container();
    // A mounted file makes its parent directories exist, but they are on no volume.
    container.write("/bitnami/kafka/config/log4j.properties", "");
    for (index, (path, variables, directory)) in [
        ("/bitnami", &[][..], "/bitnami/kafka/raftsman"),
        ("/bitnami/kafka/data", &[], "/bitnami/kafka/data"),
        ("/var/lib/kafka", &[], "/var/lib/kafka/raftsman-1"),
        ("/var/lib/kafka/data", &[], "/var/lib/kafka/data/raftsman"),
        ("/tmp/kraft-combined-logs", &[], "/tmp/kraft-combined-logs"),
        ("/tmp/kafka-logs", &[], "/tmp/kafka-logs"),
        ("/kafka", &["KAFKA_BROKER_ID=2"], "/kafka/data/raftsman-2"),
        ("/data", &["KAFKA_LOG_DIR=/data/new"], "/data/new"),
        ("/etc/kafka/secrets", &[], OWN),
    ]
    .into_iter()
    .enumerate()
    {
        container.mount(&format!("volume-{index}"), path);
        let printed = assert_uses(&container, variables, directory);
        assert!(!printed.contains(WARNING), "{printed}");
        container.unmount(path);
    }
    container.mount("named", OWN);
    for (index, path) in ["/kafka", "/bitnami", "/var/lib/kafka", "/tmp/kafka-logs"].into_iter().enumerate() {
        container.mount(&format!("other-{index}"), path);
    }
    assert_uses(&container, &[], OWN);
}

#[test]
#[ignore = "needs root"]
fn brokers_that_share_a_volume_each_have_a_directory() {
    let mut container = container();
    let shared = container.mount("shared", "/var/lib/kafka");
    for id in [1, 2, 1] {
        assert_uses(&container, &[&format!("KAFKA_NODE_ID={id}")], &format!("/var/lib/kafka/raftsman-{id}"));
        fs::write(shared.join(format!("raftsman-{id}/meta.properties")), JOINED).unwrap();
    }
}

#[test]
#[ignore = "needs root"]
fn a_node_warns_if_its_data_is_not_on_the_users_volume() {
    let mut container = container();
    container.mount("unknown", "/data");
    let printed = assert_uses(&container, &[], OWN);
    assert!(printed.contains(WARNING) && printed.contains("/data/raftsman"), "{printed}");

    container.mount("known", "/var/lib/kafka");
    let printed = assert_uses(&container, &["KAFKA_LOG_DIRS=/tmp/logs"], "/tmp/logs");
    assert!(printed.contains("not on the volume at /var/lib/kafka."), "{printed}");

    let anonymous = container.mount(&"b".repeat(64), OWN);
    std::os::unix::fs::chown(&anonymous, Some(1000), None).unwrap();
    assert_rejected(container.run("1000:1000", &[], &SERVER), "user 1000 cannot write /var/lib/kafka/raftsman-1");
    for (file, text) in [("meta.properties", JOINED), (".image-rules", "")] {
        fs::write(anonymous.join(file), text).unwrap();
        std::os::unix::fs::chown(anonymous.join(file), Some(1000), None).unwrap();
    }
    let printed = assert_started(container.run("1000:1000", &[], &SERVER), &["KAFKA_LOG_DIRS=/var/lib/raftsman"]);
    assert!(printed.contains("User 1000 cannot write that volume"), "{printed}");
}

#[test]
#[ignore = "needs root"]
fn data_on_an_anonymous_volume_is_used_and_is_missed_when_the_volume_is_gone() {
    let (mut container, name) = (Container::new(), "a".repeat(64));
    let anonymous = container.mount(&name, OWN);
    fs::write(anonymous.join("meta.properties"), JOINED).unwrap();
    fs::write(anonymous.join(".image-rules"), "").unwrap();
    let named = container.mount("named", "/bitnami");
    assert!(assert_uses(&container, &[], OWN).contains(WARNING));
    assert_rejected(container.run(ROOT, &["KAFKA_LOG_DIRS=/bitnami/new"], &SERVER), "/var/lib/raftsman has a node's");

    container.mount(&"b".repeat(64), OWN);
    assert_rejected(container.run(ROOT, &[], &SERVER), &format!("data is on the anonymous volume {name}"));

    fs::create_dir_all(named.join("kafka/raftsman")).unwrap();
    for file in ["meta.properties", ".image-rules"] {
        fs::rename(anonymous.join(file), named.join("kafka/raftsman").join(file)).unwrap();
    }
    assert_uses(&container, &[], "/bitnami/kafka/raftsman");
    assert_eq!(fs::read_dir(named).unwrap().count(), 1, "the note is deleted");
}

#[test]
#[ignore = "needs root"]
fn a_new_node_finds_kafkas_data_under_kafka() {
    let container = Container::new().with_kafka_in("/kafka/kafka-logs-0a1b", 0, 0);
    assert_uses(&container, &[], "/kafka/kafka-logs-0a1b");
    container.write("/var/lib/raftsman/meta.properties", JOINED);
    container.write("/var/lib/raftsman/.image-rules", "");
    assert_uses(&container, &[], OWN);
}
