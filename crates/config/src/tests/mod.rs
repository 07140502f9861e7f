mod beginners;
mod containers;
mod exposure;
mod mistakes;
mod security;
mod tls;
mod zookeeper_files;

use std::path::{Path, PathBuf};

use raftsman_settings::node;

use super::*;

fn load(file: &str, overrides: &[&str], env: &[(&str, &str)]) -> Result<(ServerConfig, Vec<Warning>), ConfigError> {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("server.properties");
    std::fs::write(&path, file).unwrap();
    load_path(Some(&path), overrides, env)
}

fn load_path(
    path: Option<&Path>,
    overrides: &[&str],
    env: &[(&str, &str)],
) -> Result<(ServerConfig, Vec<Warning>), ConfigError> {
    let overrides: Vec<(String, String)> =
        overrides.iter().map(|text| text.split_once('=').unwrap()).map(|(k, v)| (k.to_owned(), v.to_owned())).collect();
    let env = env.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    let (config, mut warnings) = ServerConfig::load(path, &overrides, env)?;
    // Most files here secure one listener only. `exposure` tests this warning.
    warnings.retain(|warning| !warning.to_string().starts_with("unauthenticated listeners"));
    Ok((config, warnings))
}

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures").join(name)
}

#[test]
fn stock_files_start_a_node_unchanged() {
    for name in ["stock-3.9-kraft.properties", "stock-4.x.properties"] {
        let (config, warnings) = load_path(Some(&fixture(name)), &[], &[]).unwrap();
        assert_eq!(config.node_id, 1, "{name}");
        assert_eq!(config.voters, [VoterAddress { node_id: 1, host: "localhost".to_owned(), port: 9093 }], "{name}");
        assert_eq!(config.log_dirs, [PathBuf::from("/tmp/kraft-combined-logs")], "{name}");
        assert_eq!(config.advertised("PLAINTEXT").unwrap().to_string(), "PLAINTEXT://localhost:9092", "{name}");
        assert_eq!(config.listeners.controller.as_ref().unwrap().to_string(), "CONTROLLER://:9093", "{name}");
        assert_eq!(config.offsets_topic_replication_factor, 1, "{name}");
        for warning in &warnings {
            assert!(matches!(warning, Warning::NoEffect { .. }), "{name}: {warning}");
        }
    }
}

#[test]
fn without_a_file_a_node_forms_its_own_cluster() {
    let (config, warnings) = load_path(None, &[], &[]).unwrap();
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    assert!(warnings[0].to_string().contains("localhost"), "{warnings:?}");
    assert_eq!(config.roles, Roles { broker: true, controller: true });
    assert_eq!(config.directories(), [PathBuf::from(DEFAULT_DATA_DIRECTORY)]);
    assert_eq!(config.advertised("PLAINTEXT").unwrap().to_string(), "PLAINTEXT://localhost:9092");
    assert_eq!(config.voters.len(), 1);
    assert_eq!(config.offsets_topic_replication_factor, 1);
}

#[test]
fn the_environment_overrides_the_file_and_the_command_line_overrides_both() {
    let file = "num.partitions=1\nnode.id=1\nlog.retention.ms=5";
    let partitions = |overrides: &[&str], env: &[(&str, &str)]| {
        load(file, overrides, env).unwrap().0.settings.get(node::NUM_PARTITIONS)
    };
    assert_eq!(partitions(&[], &[]), Some(1));
    assert_eq!(partitions(&[], &[("KAFKA_NUM_PARTITIONS", "2"), ("HOME", "/")]), Some(2));
    let both = [("KAFKA_CFG_NUM_PARTITIONS", "3"), ("KAFKA_NUM_PARTITIONS", "2")];
    assert_eq!(partitions(&[], &both), Some(3));
    assert_eq!(partitions(&["num.partitions=4"], &both), Some(4));
}

#[test]
fn one_of_three_combined_nodes_knows_all_controllers() {
    let voters = "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093";
    let (config, _) = load(&format!("node.id=2\n{voters}\nadvertised.listeners=PLAINTEXT://b:9092"), &[], &[]).unwrap();
    assert_eq!(config.controller_endpoints().len(), 3);
    assert_eq!(config.offsets_topic_replication_factor, 3);
}

#[test]
fn inside_and_outside_listeners_are_configured_by_variables_as_in_compose_files() {
    let env = [
        ("KAFKA_NODE_ID", "1"),
        ("KAFKA_CONTROLLER_QUORUM_VOTERS", "1@n1:9094,2@n2:9094,3@n3:9094"),
        ("KAFKA_LISTENERS", "INSIDE://:19092,OUTSIDE://0.0.0.0:9092,CONTROLLER://:9094"),
        ("KAFKA_ADVERTISED_LISTENERS", "INSIDE://n1:19092,OUTSIDE://127.0.0.1:9092"),
        ("KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", "INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT"),
        ("KAFKA_INTER_BROKER_LISTENER_NAME", "INSIDE"),
        ("KAFKA_HEAP_OPTS", "-Xmx1G"),
    ];
    let (config, _) = load_path(None, &[], &env).unwrap();
    assert_eq!(config.listeners.inter_broker, "INSIDE");
    let advertised: Vec<String> = config.listeners.advertised.iter().map(ToString::to_string).collect();
    assert_eq!(advertised, ["INSIDE://n1:19092", "OUTSIDE://127.0.0.1:9092"]);
}

#[test]
fn a_node_with_one_role_has_only_the_listeners_of_that_role() {
    let voters = "controller.quorum.voters=1@c:9093";
    let (controller, _) =
        load(&format!("node.id=1\nprocess.roles=controller\nlisteners=CONTROLLER://:9093\n{voters}"), &[], &[])
            .unwrap();
    assert_eq!(controller.listeners.broker, []);
    assert_eq!(controller.directories().len(), 1);
    let (broker, _) = load(&format!("node.id=2\nprocess.roles=broker\n{voters}"), &[], &[]).unwrap();
    assert_eq!(broker.listeners.controller, None);
    assert_eq!(broker.listeners.broker[0].name, "PLAINTEXT");
    assert_eq!(broker.controller_endpoints(), [("c".to_owned(), 9093)]);
}

#[test]
fn no_setting_is_lost_in_any_encoding_or_to_invisible_characters() {
    let text = "num.partitions=7\r\n\u{a0}log.retention.hours = 5\u{200b}\r\n";
    let utf16 = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    let with_mark = format!("\u{feff}{text}");
    for bytes in [text.as_bytes().to_vec(), with_mark.as_bytes().to_vec(), utf16(&with_mark)] {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), &bytes).unwrap();
        let (config, warnings) = load_path(Some(file.path()), &[], &[]).unwrap();
        let values = [node::NUM_PARTITIONS, node::LOG_RETENTION_HOURS].map(|key| config.settings.get(key).unwrap());
        assert_eq!(values, [7, 5], "{bytes:?}");
        assert!(warnings.iter().all(|warning| matches!(warning, Warning::Assumed(_))), "{warnings:?}");
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), b"\x1f\x8b\x08\0\0\0").unwrap();
    assert!(load_path(Some(file.path()), &[], &[]).unwrap_err().to_string().contains("save it as UTF-8"));
}

#[test]
fn a_node_warns_that_it_forms_its_own_cluster_if_it_may_be_one_of_several() {
    let own_cluster = |file: &str| -> Vec<String> {
        let (_, warnings) = load(file, &[], &[]).unwrap();
        let said = warnings.iter().map(ToString::to_string);
        said.filter(|line| !line.starts_with("advertised.listeners")).collect()
    };
    let of_zookeeper = "broker.id=1\nzookeeper.connect=z1:2181,z2:2181/kafka\nzookeeper.connection.timeout.ms=18000";
    for (file, parts) in
        [(of_zookeeper, &["zookeeper.connect", "server.properties:2", "ignored"][..]), ("node.id=2", &[])]
    {
        let said = own_cluster(file);
        assert_eq!(said.len(), 1, "{said:?}");
        for part in parts.iter().chain(&["single-node cluster", "controller.quorum.voters=1@", "node.id"]) {
            assert!(said[0].contains(part), "{part:?} is missing in {said:?}");
        }
    }
    assert_eq!(own_cluster("num.partitions=1"), Vec::<String>::new());
    let voters = "controller.quorum.voters=2@h:9093";
    assert_eq!(own_cluster(&format!("node.id=2\n{voters}")), Vec::<String>::new());
    let said = own_cluster(&format!("{of_zookeeper}\nbroker.id=2\n{voters}"));
    assert!(said.len() == 1 && said[0].contains("no ZooKeeper") && !said[0].contains("of its own"), "{said:?}");
}

#[test]
fn a_file_without_settings_is_warned_about() {
    let warns = |file: &str, overrides: &[&str]| {
        let (_, warnings) = load(file, overrides, &[]).unwrap();
        warnings.iter().any(|warning| warning.to_string().contains("the file sets nothing"))
    };
    assert!(warns("# nothing\n", &[]) && !warns("", &["num.partitions=1"]) && !warns("num.partitions=1", &[]));
}

#[test]
fn an_empty_value_leaves_a_setting_unset() {
    let (config, _) = load("log.retention.ms=\nlog.cleanup.policy=\nbroker.rack=", &[], &[]).unwrap();
    assert_eq!(config.settings.given().into_keys().collect::<Vec<_>>(), ["log.cleanup.policy"]);
}

#[test]
fn warnings_name_the_key_and_where_it_was_set() {
    let file = "node.id=1\nnum.partition=3\nconfluent.balancer=x\nmetrics.num.samples=9\nnum.network.threads=2\nbackground.threads=10\nleader.replication.throttled.rate=5\nlog.roll.ms=0\nlog.retention.ms=-9";
    let (_, warnings) =
        load(file, &["advertised.listeners=PLAINTEXT://h:9092", "controller.quorum.voters=1@h:9093"], &[]).unwrap();
    let shown: Vec<String> = warnings.iter().map(ToString::to_string).collect();
    let expected = [
        ["confluent.balancer", "server.properties:3", "ignored"],
        ["leader.replication.throttled.rate", "server.properties:7", "set dynamically"],
        ["log.roll.ms=0", "server.properties:8", "1 or more"],
        ["metrics.num.samples", "server.properties:4", "no effect"],
        ["num.partition ", "server.properties:2", "did you mean num.partitions?"],
    ];
    let effects: Vec<&String> = shown.iter().filter(|line| !line.contains("advertised.listeners")).collect();
    assert_eq!(effects.len(), expected.len(), "{shown:?}");
    for (line, parts) in effects.iter().zip(expected) {
        for part in parts {
            assert!(line.contains(part), "{line} should have {part}");
        }
    }
}

/// Asserts that each file is rejected with a one-line message that contains all the given parts.
fn assert_errors_name(cases: &[(String, &[&str])]) {
    for (file, parts) in cases {
        let error = load(file, &[], &[]).expect_err(file).to_string();
        assert!(!error.contains('\n'), "{error}");
        for part in *parts {
            assert!(error.contains(part), "{file:?} gave {error:?}, which should have {part:?}");
        }
    }
}

#[test]
fn every_error_names_the_key_its_value_and_the_allowed_values() {
    let voters = "controller.quorum.voters=1@a:9093,2@b:9093";
    let broker = "process.roles=broker\nnode.id=7\ncontroller.quorum.bootstrap.servers=c:9093\n";
    let cases: &[(String, &[&str])] = &[
        ("num.partitions=x".into(), &["num.partitions=x", ":1", "an integer from 1 to 2147483647"]),
        ("group.consumer.migration.policy=sideways".into(), &["sideways", "one of DISABLED, DOWNGRADE"]),
        ("num.partitions=0".into(), &["num.partitions=0", "from 1"]),
        ("auto.create.topics.enable=yes".into(), &["auto.create.topics.enable=yes", "true or false"]),
        ("log.durability=eventually".into(), &["log.durability=eventually", "flushed, written"]),
        ("process.roles=broker,zookeeper".into(), &["process.roles=broker,zookeeper", "broker, controller"]),
        ("log.cleaner.min.cleanable.ratio=2".into(), &["log.cleaner.min.cleanable.ratio=2", "a number from 0 to 1"]),
        ("node.id=-1".into(), &["node.id=-1", "from 0"]),
        ("broker.id=-2".into(), &["broker.id=-2", "0 or more"]),
        ("node.id=1\nbroker.id=2".into(), &["node.id and broker.id", "differ"]),
        (voters.into(), &["node.id is not set"]),
        (format!("node.id=3\n{voters}"), &["controller.quorum.voters", "node.id 3 in the list"]),
        ("node.id=1\ncontroller.quorum.voters=a:9093".into(), &["controller.quorum.voters=a:9093", "id@host:port"]),
        ("node.id=1\ncontroller.quorum.voters=1@a:1,1@b:1".into(), &["each id once", "1 is listed twice"]),
        ("node.id=1\ncontroller.quorum.voters=1@a:1,2@a:1".into(), &["each address once", "a:1"]),
        (
            "node.id=1\ncontroller.quorum.bootstrap.servers=x".into(),
            &["controller.quorum.bootstrap.servers=x", "host:port"],
        ),
        ("process.roles=broker\nnode.id=7".into(), &["controller.quorum.voters is not set", "bootstrap"]),
        (format!("{broker}{}", "controller.quorum.voters=7@c:1"), &["no node.id 7"]),
        ("log.dirs=,".into(), &["log.dirs=,", "at least one"]),
        ("log.dirs=/a,/b,/a".into(), &["log.dirs=/a,/b,/a", "/a is listed twice"]),
        (
            "broker.session.timeout.ms=150".into(),
            &["broker.session.timeout.ms=150", "twice broker.heartbeat.interval.ms (200)"],
        ),
        ("broker.heartbeat.interval.ms=0".into(), &["broker.heartbeat.interval.ms=0", "1 or more"]),
        ("health.listener=8080".into(), &["health.listener=8080", "host:port"]),
        ("a=\\uzzzz".into(), &["server.properties", "line 1", "hexadecimal"]),
    ];
    assert_errors_name(cases);
    let error = load_path(Some(Path::new("no-such-file.properties")), &[], &[]).unwrap_err().to_string();
    assert!(error.contains("cannot read no-such-file.properties"), "{error}");
    let error = load("", &["num.partitions=-1"], &[]).unwrap_err().to_string();
    assert!(error.contains("num.partitions=-1 (--override)"), "{error}");
    let error = load("", &[], &[("KAFKA_NUM_PARTITIONS", "a")]).unwrap_err().to_string();
    assert!(error.contains("environment variable KAFKA_NUM_PARTITIONS"), "{error}");
}

#[test]
fn errors_of_listeners_name_the_key_its_value_and_what_is_missing() {
    let broker = "process.roles=broker\nnode.id=7\ncontroller.quorum.bootstrap.servers=c:9093\n";
    assert_errors_name(&[
        ("listeners=9092".into(), &["listeners=9092", "NAME://host:port"]),
        ("process.roles=broker,controller\nlisteners=PLAINTEXT://:9092".into(), &["listeners=", "CONTROLLER", "process.roles has controller"]),
        ("listeners=CONTROLLER://:9093".into(), &["listeners=", "a listener for clients"]),
        ("listeners=PLAINTEXT://:1,PLAINTEXT://:2,CONTROLLER://:3".into(), &["PLAINTEXT is listed twice"]),
        ("listeners=PLAINTEXT://:1,CONTROLLER://:1".into(), &["each port once"]),
        (format!("{broker}listeners=PLAINTEXT://:1,CONTROLLER://:2"), &["no listener of controller.listener.names"]),
        ("process.roles=controller\nlisteners=PLAINTEXT://:1,CONTROLLER://:2".into(), &["process.roles has no broker"]),
        ("listeners=OUT://:1,CONTROLLER://:2".into(), &["no security protocol", "OUT:PLAINTEXT"]),
        ("listener.security.protocol.map=PLAINTEXT".into(), &["listener.security.protocol.map=PLAINTEXT", "NAME:PROTOCOL"]),
        ("listener.security.protocol.map=PLAINTEXT:TCP".into(), &["listener.security.protocol.map=PLAINTEXT:TCP"]),
        ("inter.broker.listener.name=INSIDE".into(), &["inter.broker.listener.name=INSIDE", "PLAINTEXT"]),
        (
            "inter.broker.listener.name=PLAINTEXT\nsecurity.inter.broker.protocol=PLAINTEXT".into(),
            &["both set", "keep one"],
        ),
        ("listeners=PLAINTEXT://0.0.0.0:1,CONTROLLER://:2".into(), &["advertised.listeners is not set", "0.0.0.0"]),
        ("advertised.listeners=PLAINTEXT://0.0.0.0:9092".into(), &["advertised.listeners=PLAINTEXT://0.0.0.0:9092", "all addresses"]),
        (
            "listeners=PLAINTEXT://:1,CONTROLLER://:2\nadvertised.listeners=OUT://h:9092".into(),
            &["advertised.listeners=OUT://h:9092", "OUT does not"],
        ),
        (
            "listeners=PLAINTEXT://:1,B://:2,CONTROLLER://:3\nlistener.security.protocol.map=PLAINTEXT:PLAINTEXT,B:PLAINTEXT,CONTROLLER:PLAINTEXT\n\
             advertised.listeners=PLAINTEXT://h:1,B://h:1"
                .into(),
            &["PLAINTEXT and B share one"],
        ),
    ]);
}

#[test]
fn a_default_retention_of_zero_is_rejected_unless_it_is_overridden() {
    for file in ["log.retention.hours=0", "log.retention.ms=-0", "log.retention.ms=\nlog.retention.minutes=00"] {
        assert!(load(file, &[], &[]).unwrap_err().to_string().contains("-1 for unlimited"), "{file}");
    }
    load("log.retention.hours=0\nlog.retention.minutes=5", &[], &[]).unwrap();
}

#[test]
fn an_empty_advertised_host_is_the_machines_name() {
    let expected = load("listeners=PLAINTEXT://:1", &[], &[]).unwrap().0.listeners.advertised.remove(0).host;
    let (config, _) = load_path(None, &["advertised.listeners=PLAINTEXT://:19092,CONTROLLER://:9093"], &[]).unwrap();
    assert_eq!(config.listeners.advertised[0].to_string(), format!("PLAINTEXT://{expected}:19092"));
    assert_eq!(config.host_of("CONTROLLER"), Some(expected.as_str()));
}

#[test]
fn the_quorum_uses_the_controller_listener_with_its_port_or_else_the_first_name() {
    let file = "node.id=1\nprocess.roles=controller\nlisteners=B://h:2,A://h:1\ncontroller.listener.names=A,B";
    for (voters, expected) in [("1@h:1", ["A", "B"]), ("1@h:2", ["B", "A"]), ("", ["A", "B"])] {
        let (config, _) = load(&format!("{file}\ncontroller.quorum.voters={voters}"), &[], &[]).unwrap();
        assert_eq!(Vec::from_iter(config.listeners.controllers().map(|it| it.name.as_str())), expected);
    }
}
