//! Directories, volumes, marker files and the user.

use super::memory::STOCK;
use super::{Facts, check, plan_of};

const OWN: &str = "/var/lib/raftsman";

#[track_caller]
fn check_log_dirs(table: &[(Facts, &str)]) {
    for (facts, expected) in table {
        let plan = plan_of(facts);
        let exported = plan.lines().find_map(|line| line.strip_prefix("export KAFKA_LOG_DIRS="));
        assert!(exported.unwrap_or(OWN) == *expected && plan.contains("start_node"), "{facts:?}:\n{plan}");
    }
}

#[test]
fn a_new_node_uses_the_users_volume() {
    check_log_dirs(&[
        (&[], OWN),
        (&["volume /bitnami"], "/bitnami/kafka/raftsman"),
        (&["volume /bitnami/kafka/data"], "/bitnami/kafka/data"),
        (&["volume /var/lib/kafka", "KAFKA_NODE_ID=2"], "/var/lib/kafka/raftsman-2"),
        (&["volume /kafka", "BROKER_ID=3"], "/kafka/data/raftsman-3"),
        (&["volume /tmp/kafka-logs"], "/tmp/kafka-logs"),
        (&["volume /tmp"], OWN),
        (&["read-only /bitnami"], OWN),
        (&["directory /bitnami/kafka/config"], OWN),
        (&["volume /var/lib/raftsman", "volume /bitnami"], OWN),
        (&["volume /var/lib/raftsman", "volume /var/lib/kafka/data"], "/var/lib/kafka/data/raftsman"),
        (&["volume /bitnami", "user 1000"], "/bitnami/kafka/raftsman"),
        (&["volume /bitnami/kafka", "user 1000"], "/bitnami/kafka/raftsman"),
        (&["volume /data", "KAFKA_LOG_DIR=/data/new"], "/data/new"),
        (&["file /f log.dirs=/nowhere", "run server /f"], OWN),
        (&["file /mnt/shared/config/server.properties log.dirs=/nowhere"], "/nowhere"),
    ]);
}

#[test]
fn existing_data_takes_precedence_over_a_volume() {
    check_log_dirs(&[
        (&["node /var/lib/raftsman", "volume /bitnami"], OWN),
        (&["node /var/lib/raftsman", "directory /data", "KAFKA_LOG_DIR=/data"], OWN),
        (&["node /bitnami/kafka/raftsman", "kafka /bitnami/kafka/data"], "/bitnami/kafka/raftsman"),
        (&["kafka /var/lib/kafka/data", "volume /var/lib/kafka/data"], "/var/lib/kafka/data"),
        (&["kafka /b", "KAFKA_LOGS_DIRS=/a,/b"], "/a,/b"),
        (&["kafka /kafka/kafka-logs-0a1b"], "/kafka/kafka-logs-0a1b"),
        (&["kafka /kafka/data/1", "node /var/lib/raftsman"], OWN),
        (&["node /kafka/data/raftsman-1 0.4", "NODE_ID=2"], "/kafka/data/raftsman-1"),
    ]);
}

#[test]
fn log_dirs_are_read_as_released_images_did() {
    for (text, expected) in [
        ("log.dirs=/a\n#log.dirs=/no\nlog.dirs : \"/b\" , \\\r\n  /c\r\n", "/b,/c"),
        ("log.dir=/a\nlog.dirs=", "/a"),
        ("log_dirs==/a", "/a"),
        (r"log.dirs=c:\users\\logs", r"c:\users\\logs"),
        ("\u{feff}log.dirs=/a", OWN),
    ] {
        check_log_dirs(&[(&[&format!("file /etc/kafka/docker/server.properties {text}")], expected)]);
    }
}

#[test]
fn an_unsafe_choice_is_rejected() {
    let empty = "fail /tmp/kafka-logs has a node's data, but this node would start empty in /other:";
    check(&[
        (&["kafka /tmp/kafka-logs", "KAFKA_LOG_DIRS=/other"], &[empty, "!create_mark"]),
        (&["kafka /tmp/kafka-logs", "run server --override log.dirs=/other"], &[empty]),
        (&["kafka /tmp/kafka-logs", "node /var/lib/raftsman"], &["fail /tmp/kafka-logs and /var/lib/raftsman each"]),
        (&["file /f log.dirs=${env:DIRS}", "run server /f"], &["fail log.dirs in /f has a placeholder"]),
        (
            &["volume /bitnami", "file /bitnami/.raftsman-is-on-another-volume 2c3d\n"],
            &["fail this node's data is on the anonymous volume 2c3d, which"],
        ),
    ]);
}

#[test]
fn data_that_is_not_on_the_users_volume_is_reported() {
    let lost = "warn the data in /var/lib/raftsman (anonymous volume 0a1b) is lost";
    let note = "file /bitnami/.raftsman-is-on-another-volume 0a1b";
    check(&[
        (&["volume /data"], &[lost, "To keep it in /data/raftsman,", "!write_note"]),
        (&["volume /bitnami", "user 1000"], &["require_writable /bitnami/kafka/raftsman .lock", "!warn"]),
        (&["volume /bitnami", "user 1000", "node /var/lib/raftsman"], &[lost, "User 1000 cannot write that volume"]),
        (&["volume /etc/kafka/secrets", "volume /my-config"], &["!warn"]),
        (
            &["volume /bitnami", "node /var/lib/raftsman"],
            &[lost, "write_note /bitnami/.raftsman-is-on-another-volume 0a1b"],
        ),
        (&["volume /bitnami", "node /bitnami/kafka/raftsman", note], &["rm -f /bitnami/.raftsman-is-on", "!warn"]),
        (&["node /var/lib/kafka/raftsman-2"], &["warn /var/lib/kafka/raftsman-2 has a node's data, which is not used"]),
    ]);
}

#[test]
fn marker_files_record_the_rules_that_a_node_began_with() {
    let both = ["create_mark /var/lib/raftsman .image-rules\n", "create_mark /var/lib/raftsman .image-rules-2\n"];
    check(&[
        (&[], &both),
        (&["run takeover"], &["run takeover", "!create_mark"]),
        (&["kafka /var/lib/raftsman"], &["!create_mark"]),
        (&["node /a 0.4", "KAFKA_LOG_DIRS=/a,/b"], &["create_mark /b .image-rules\n", "!.image-rules-2"]),
        (&["node /a", "KAFKA_LOG_DIRS=/a", "KAFKA_METADATA_LOG_DIR=/b"], &["create_mark /b .image-rules-2"]),
        (
            &["node /var/lib/raftsman 0.2", "file /mnt/shared/config/server.properties", "KAFKA_EXTRA_FLAGS=-x"],
            &["start_node server\n", "!create_mark", "!warn"],
        ),
    ]);
}

#[test]
fn a_stock_file_starts_only_a_node_that_has_run_with_one() {
    let stock = &format!("file /config/server.properties {STOCK}");
    let edited = &format!("{stock}zookeeper.connect=z\n");
    let run = "run kafka-server-start /config/server.properties";
    let mark = "file /var/lib/raftsman/.stock-settings";
    check(&[
        (&[stock, run], &["create_mark_if_directory /var/lib/raftsman .stock-settings"]),
        (&[stock, run, "node /var/lib/raftsman"], &["fail /config/server.properties comes from the image"]),
        (&[stock, run, "node /var/lib/raftsman 0.2"], &["fail /config/server.properties comes from the image"]),
        (&[stock, run, "node /var/lib/raftsman", mark], &["start_node", "!.stock-settings"]),
        (&[edited, run, "volume /config", "node /var/lib/raftsman", mark], &["remove_mark /var/lib/raftsman .stock"]),
        (&[edited, run], &["log.dirs=/tmp/kafka-logs\nzookeeper.connect=z\n\n", "start /tmp/raftsman-without-stock"]),
        (&[run], &["explain_missing_file /config/server.properties"]),
    ]);
}

#[test]
fn a_migrated_node_runs_as_the_owner_of_its_data() {
    let kafka = "kafka /bitnami/kafka/data";
    check(&[
        (&[kafka], &["switch_user 1001 0 ", "start_node server\n"]),
        (&[kafka, "KAFKA_PROCESS_ROLES=broker"], &["start_node server /dev/null\n"]),
        (&[kafka, "KAFKA_PROCESS_ROLES=broker", "run kafka-storage format"], &["run kafka-storage format\n"]),
        (&[kafka, "user 1001"], &["!switch_user", "!require_writable"]),
        (&[kafka, "user 1000"], &["require_writable /bitnami/kafka/data meta.properties", "--user 1001:0"]),
        (&[kafka, "user 1000", "run takeover --check"], &["!require_writable"]),
        (&["user 1000"], &["require_writable /var/lib/raftsman .lock"]),
    ]);
}
