//! How the image starts on the volumes and variables of Kafka's images. The scripts of `deploy/image`
//! run in the image's own files, without Docker.

use std::fs;
use std::path::PathBuf;

use raftsman_testkit::Certificates;

use super::container::{Container, JOINED, REPORTER, ROOT, SERVER, assert_rejected, assert_started};

#[test]
#[ignore = "needs root"]
fn each_way_to_start_finds_kafkas_volume_and_runs_as_its_owner() {
    let container = Container::new().with_kafka_in("/bitnami/kafka/data", 1001, 0);
    container.write("/my.properties", "node.id=1\n");
    for (command, words) in [
        (&SERVER[..], "words=server /dev/null"),
        (&["/entrypoint.sh", "takeover", "--check"], "words=takeover --check /dev/null"),
        (&["/entrypoint.sh", "sh", "-c", "raftsman takeover --back"], "words=takeover --back /dev/null"),
        (&["/opt/bitnami/scripts/kafka/run.sh"], "words=server /dev/null"),
        (&["/opt/kafka/bin/kafka-server-start.sh", "/my.properties"], "words=kafka-server-start /my.properties"),
    ] {
        let expected = [words, "user=1001:0", "KAFKA_LOG_DIRS=/bitnami/kafka/data"];
        assert_started(container.run(ROOT, &["KAFKA_CFG_PROCESS_ROLES=broker"], command), &expected);
    }
    assert_started(container.run("1001:0", &[], &SERVER), &["user=1001:0", "words=server"]);
    assert_rejected(container.run("1000:1000", &[], &SERVER), "user: \"1001:0\"");
    assert_started(container.run("1000:1000", &[], &["/entrypoint.sh", "takeover", "--check"]), &["user=1000:1000"]);
}

#[test]
#[ignore = "needs root"]
fn a_node_does_not_start_empty_beside_kafkas_data() {
    let container = Container::new().with_kafka_in("/var/lib/kafka/data", 1000, 1000);
    assert_started(container.run(ROOT, &[], &SERVER), &["user=1000:1000", "KAFKA_LOG_DIRS=/var/lib/kafka/data"]);
    let empty = "/var/lib/kafka/data has a node's data, but this node would start empty in /other";
    assert_rejected(container.run(ROOT, &["KAFKA_LOG_DIRS=/other"], &SERVER), empty);
    assert_rejected(container.run(ROOT, &[], &["/entrypoint.sh", "server", "--override", "log.dirs=/other"]), empty);
    let both = ["KAFKA_LISTENERS=SSL://:9092", "KAFKA_CFG_LISTENERS=PLAINTEXT://:9092"];
    assert_rejected(container.run(ROOT, &both, &SERVER), "KAFKA_CFG_LISTENERS and KAFKA_LISTENERS differ");
    assert_rejected(container.run(ROOT, &["KAFKA_EXTRA_FLAGS=-x"], &SERVER), "KAFKA_EXTRA_FLAGS is not read");
    container.write("/var/lib/raftsman/meta.properties", JOINED);
    assert_rejected(container.run(ROOT, &[], &SERVER), "/var/lib/kafka/data and /var/lib/raftsman each have");

    let container = Container::new().with_kafka_in("/b", 1000, 1000);
    assert_started(container.run(ROOT, &["KAFKA_LOGS_DIRS=/b"], &SERVER), &["KAFKA_LOG_DIRS=/b"]);
    assert_rejected(container.run(ROOT, &["KAFKA_LOGS_DIRS=/b", "KAFKA_LOG_DIRS=/c"], &SERVER), "start empty in /c");
    container.write("/mnt/shared/config/server.properties", "#log.dirs=/no\r\nlog.dirs = /a, \\\r\n  /b\r\n");
    let expected = ["words=server /mnt/shared/config/server.properties", "user=1000:1000", "KAFKA_LOG_DIRS=/a,/b"];
    assert_started(container.run(ROOT, &[], &SERVER), &expected);
}

#[test]
#[ignore = "needs root"]
fn a_node_without_kafkas_data_keeps_to_its_own_place() {
    let container = Container::new();
    container.write("/my.properties", "log.dirs=/tmp/kraft-combined-logs\n");
    let with_file = ["/entrypoint.sh", "server", "/my.properties"];
    assert_started(container.run(ROOT, &[], &with_file), &["KAFKA_LOG_DIRS=/var/lib/raftsman"]);
    fs::create_dir_all(container.path("/bitnami/kafka")).unwrap();
    let own = ["words=server", "user=0:0", "KAFKA_LOG_DIRS=/bitnami/kafka/raftsman"];
    assert_started(container.run(ROOT, &[], &SERVER), &own);
    assert_rejected(container.run("1001:0", &[], &SERVER), "user: \"0:0\"");

    container.write("/bitnami/kafka/raftsman/meta.properties", JOINED);
    let container = container.with_kafka_in("/bitnami/kafka/data", 1001, 0);
    let printed = assert_started(container.run(ROOT, &[], &SERVER), &own);
    assert!(printed.contains("/bitnami/kafka/data is not used"), "{printed}");
}

#[test]
#[ignore = "needs root"]
fn secrets_of_confluents_image_and_variables_with_dashes_become_settings() {
    let container = Container::new();
    let variables = [
        "KAFKA_ADVERTISED_LISTENERS=SSL://node:9092",
        "KAFKA_SSL_KEYSTORE_FILENAME=node.jks",
        "KAFKA_SSL_KEYSTORE_LOCATION=/ignored",
        "KAFKA_SSL_KEYSTORE_CREDENTIALS=password",
        "KAFKA_LISTENER_NAME_A-B_SSL_CLIENT_AUTH=required",
    ];
    container.write("/etc/kafka/secrets/node.jks", "");
    container.write("/etc/kafka/secrets/password", "open sesame\n");
    let expected = [
        "KAFKA_SSL_KEYSTORE_LOCATION=/etc/kafka/secrets/node.jks",
        "KAFKA_SSL_KEYSTORE_PASSWORD=open sesame",
        "KAFKA_LISTENER_NAME_A___B_SSL_CLIENT_AUTH=required",
    ];
    for command in [&SERVER[..], &["/etc/confluent/docker/run"], &["sh", "-c", "/etc/confluent/docker/run; exit $?"]] {
        assert_started(container.run(ROOT, &variables, command), &expected);
    }
}

#[test]
#[ignore = "needs root"]
fn bitnamis_mounted_files_come_before_its_variables() {
    let container = Container::new();
    container.write("/bitnami/kafka/config/server.properties", "listeners=SASL_SSL://:9092\n");
    container.write("/bitnami/kafka/config/kafka_jaas.conf", "");
    let expected = [
        "words=server /opt/bitnami/kafka/config/server.properties",
        "KAFKA_OPTS= -Djava.security.auth.login.config=/opt/bitnami/kafka/config/kafka_jaas.conf",
    ];
    let variables = ["KAFKA_CFG_LISTENERS=PLAINTEXT://:9092", "KAFKA_HEALTH_LISTENER=:8080"];
    assert_started(container.run(ROOT, &variables, &SERVER), &[variables[1]]);
    // The node keeps the rules that it began with.
    container.write("/bitnami/kafka/raftsman/meta.properties", JOINED);
    let printed = assert_started(container.run(ROOT, &variables, &SERVER), &expected);
    assert!(!printed.contains("PLAINTEXT"), "{printed}");
}

#[test]
#[ignore = "needs root"]
fn a_node_of_an_earlier_image_starts_on_its_variables_alone() {
    let variables = [
        "KAFKA_LISTENERS=SASL_PLAINTEXT://:9092",
        "KAFKA_LOGS_DIRS=/tmp",
        "KAFKA_EXTRA_FLAGS=-x",
        "KAFKA_SSL_KEY_CREDENTIALS=missing",
        "KAFKA_CLIENT_PASSWORDS=leftover",
        "KAFKA_NODE_ID_COMMAND=false",
    ];
    let with_dash = [&variables[..], &["KAFKA_A-B=c"]].concat();
    for (file, data, command, more) in [
        ("/bitnami/kafka/config/server.properties", "/bitnami/kafka/raftsman", &SERVER[..], None),
        ("/mnt/shared/config/server.properties", "/var/lib/raftsman", &SERVER, None),
        ("/bitnami/kafka/config/server.properties", "/var/lib/raftsman", &["/etc/kafka/docker/run"], None),
        ("/bitnami/kafka/config/kafka_jaas.conf", "/var/lib/raftsman", &["kafka-server-start"], Some("KAFKA_A___B=c")),
    ] {
        let container = Container::new();
        container.write(file, "listeners=PLAINTEXT://:9092\n");
        container.write(&format!("{data}/meta.properties"), JOINED);
        let log_dirs = format!("KAFKA_LOG_DIRS={data}");
        let expected: Vec<&str> = variables.into_iter().chain([log_dirs.as_str()]).chain(more).collect();
        let printed = assert_started(container.run(ROOT, &with_dash, command), &expected);
        assert_eq!(printed.lines().filter(|line| line.starts_with("KAFKA_")).count(), expected.len(), "{printed}");
        assert!(!printed.contains("server.properties") && !container.path(data).join(".image-rules").exists());
    }
}

#[test]
#[ignore = "needs root"]
fn leftover_variables_do_not_stop_a_new_node_or_replace_its_settings() {
    let container = Container::new();
    container.write("/my.properties", "listener.name.sasl_ssl.plain.sasl.jaas.config=mine\n");
    let leftovers = [
        "KAFKA_LISTENERS=SASL_SSL://:9092",
        "KAFKA_LOG_DIRS=/mine",
        "KAFKA_LOGS_DIRS=/tmp",
        "KAFKA_EXTRA_FLAGS=-x",
        "KAFKA_SSL_KEY_CREDENTIALS=missing",
        "KAFKA_CLIENT_PASSWORDS=leftover",
    ];
    for words in [
        &["/entrypoint.sh", "server", "/my.properties"][..],
        &["KAFKA_SASL_JAAS_CONFIG=mine", "/entrypoint.sh", "server"],
        &["KAFKA_OPTS=-Djava.security.auth.login.config=/jaas.conf", "/entrypoint.sh", "server"],
    ] {
        let printed = assert_started(container.run(ROOT, &leftovers, words), &["KAFKA_LOG_DIRS=/mine"]);
        assert!(!printed.contains("leftover") && !printed.contains("=/tmp"), "{printed}");
    }
}

#[test]
#[ignore = "needs root"]
fn the_program_works_without_the_scripts() {
    let container = Container::new();
    assert!(fs::read_to_string(container.path("/usr/local/bin/raftsman")).unwrap().ends_with(REPORTER));
    fs::create_dir_all(container.path("/bitnami/kafka")).unwrap();
    let bare = ["/entrypoint.sh", "/usr/local/bin/raftsman", "server"];
    assert_started(container.run(ROOT, &[], &bare), &["KAFKA_LOG_DIRS=/bitnami/kafka/raftsman"]);
    fs::remove_dir_all(container.path("/usr/local/lib")).unwrap();
    assert_started(container.run(ROOT, &[], &["kafka-server-start.sh", "f"]), &["words=kafka-server-start f"]);
}

/// Starts a node, and prints which clients it serves. All processes end with the first one.
const TRY_CLIENTS: &str = r#"
/opt/bitnami/scripts/kafka/run.sh &
try() {
    port=$1 && shift
    printf '%s\n' ssl.truststore.location=/bitnami/kafka/config/certs/kafka.truststore.pem "$@" >/tmp/client
    raftsman health --server-only --bootstrap-server localhost:$port --command-config /tmp/client
}
login() { try 9092 security.protocol=SASL_SSL sasl.mechanism=PLAIN "sasl.jaas.config=$plain username=$1 password='$2';"; }
plain='org.apache.kafka.common.security.plain.PlainLoginModule required'
tries=0
until login bob 'b"b' >/dev/null 2>&1; do
    tries=$((tries + 1))
    kill -0 $! && [ $tries -lt 600 ] || exit 1
    sleep 0.1
done
login alice wrong || echo 'refused: a wrong password'
login user bitnami || echo 'refused: the default user'
try 9094 security.protocol=SSL ssl.keystore.location=/alice.pem && echo 'served: a certificate'
try 9094 security.protocol=SSL || echo 'refused: no certificate'
"#;

#[test]
#[ignore = "needs root"]
fn bitnamis_variables_close_a_node() {
    let container = Container::new().with_real_program();
    let certificates = Certificates::create(&container.path("/authority"));
    let read = |path: PathBuf| fs::read_to_string(path).unwrap();
    let node = read(certificates.issue("node", &["localhost", "node"]));
    container.write("/bitnami/kafka/config/certs/kafka.keystore.pem", &node);
    container.write("/bitnami/kafka/config/certs/kafka.keystore.key", &node);
    container.write("/alice.pem", &read(certificates.issue("alice", &[])));
    container.write("/run/secrets/passwords", "aaa,b\"b\n");
    let variables = [
        "KAFKA_CFG_NODE_ID=0",
        "KAFKA_CFG_PROCESS_ROLES=controller,broker",
        "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@node:9093",
        "KAFKA_CFG_LISTENERS=SASL_SSL://:9092,CONTROLLER://:9093,MUTUAL://:9094",
        "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,MUTUAL:SSL",
        "KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER",
        "KAFKA_CFG_INTER_BROKER_LISTENER_NAME=SASL_SSL",
        "KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN",
        "KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512",
        "KAFKA_CLIENT_USERS=alice,bob",
        "KAFKA_CLIENT_PASSWORDS_FILE=/run/secrets/passwords",
        "KAFKA_INTER_BROKER_USER=node",
        "KAFKA_INTER_BROKER_PASSWORD=nnn",
        "KAFKA_TLS_TYPE=PEM",
        "KAFKA_CONTROLLER_PASSWORD=ccc",
    ];
    assert_rejected(container.run(ROOT, &variables, &SERVER), "kafka.truststore.pem");
    container.write("/bitnami/kafka/config/certs/kafka.truststore.pem", &read(certificates.trusted()));
    assert_rejected(container.run(ROOT, &variables[..14], &SERVER), "KAFKA_CONTROLLER_PASSWORD is not set");
    let expected =
        ["refused: a wrong password", "refused: the default user", "served: a certificate", "refused: no certificate"];
    let printed = assert_started(container.run(ROOT, &variables, &["sh", "-c", TRY_CLIENTS]), &expected);
    assert!(!printed.contains("unknown key"), "{printed}");
}
