//! Configurations copied from tutorials and similar sources. Each works, or one message says what to change.

use crate::{ConfigError, ServerConfig, Warning};

type Variables<'a> = &'a [(&'a str, &'a str)];

fn load(file: &str, env: Variables<'_>) -> Result<(ServerConfig, Vec<String>), ConfigError> {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("server.properties");
    std::fs::write(&path, file).unwrap();
    let env = env.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    let path = (!file.is_empty()).then_some(path.as_path());
    let (config, warnings) = ServerConfig::load(path, &[], env)?;
    let shown = warnings.iter().filter(|warning| !matches!(warning, Warning::NoEffect { .. }));
    Ok((config, shown.map(ToString::to_string).collect()))
}

fn listeners(config: &ServerConfig) -> Vec<String> {
    let all = config.listeners.broker.iter().chain(config.listeners.controller.as_ref());
    all.map(ToString::to_string).collect()
}

#[test]
fn a_compose_environment_from_the_time_of_zookeeper_starts_a_node() {
    let env = [
        ("KAFKA_BROKER_ID", "1"),
        ("KAFKA_ZOOKEEPER_CONNECT", "zookeeper:2181"),
        ("KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT://kafka:29092,PLAINTEXT_HOST://localhost:9092"),
        ("KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", "PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT"),
        ("KAFKA_INTER_BROKER_LISTENER_NAME", "PLAINTEXT"),
        ("KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR", "1"),
        ("container", "oci"),
    ];
    let (config, warnings) = load("", &env).unwrap();
    assert_eq!(listeners(&config), ["PLAINTEXT://:29092", "PLAINTEXT_HOST://:9092", "CONTROLLER://127.0.0.1:9093"]);
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    assert!(warnings[0].contains("there is no ZooKeeper"), "{warnings:?}");
    // The same with `listeners`, one of which uses the default controller port.
    let listening =
        [&env[..], &[("KAFKA_LISTENERS", "PLAINTEXT://0.0.0.0:29092,PLAINTEXT_HOST://0.0.0.0:9093")]].concat();
    let (config, _) = load("", &listening).unwrap();
    assert_eq!(listeners(&config)[2], "CONTROLLER://127.0.0.1:9094");
}

#[test]
fn an_advertised_port_of_a_proxy_does_not_move_the_listener() {
    let (config, _) = load("", &[("KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT://example.org:30092")]).unwrap();
    assert_eq!(listeners(&config), ["PLAINTEXT://:9092", "CONTROLLER://127.0.0.1:9093"]);
}

#[test]
fn a_controller_on_all_addresses_needs_no_advertised_one() {
    let file = "node.id=1\nprocess.roles=broker,controller\ncontroller.quorum.voters=1@kafka:9093\n\
                listeners=PLAINTEXT://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093\nadvertised.listeners=PLAINTEXT://kafka:9092";
    let (config, warnings) = load(file, &[]).unwrap();
    assert_eq!(warnings, Vec::<String>::new());
    assert_eq!(config.controller_endpoints(), [("kafka".to_owned(), 9093)]);
}

#[test]
fn a_listener_without_an_advertised_address_is_named() {
    let file = |host: &str| {
        format!(
            "listeners=IN://:9091,OUT://{host}:9092,CONTROLLER://:9093\nadvertised.listeners=IN://kafka:9091\n\
             inter.broker.listener.name=IN\nlistener.security.protocol.map=IN:PLAINTEXT,OUT:PLAINTEXT,CONTROLLER:PLAINTEXT"
        )
    };
    let (_, warnings) = load(&file(""), &[]).unwrap();
    assert!(warnings.iter().any(|w| w.starts_with("advertised.listeners has no entry for OUT:")), "{warnings:?}");
    let error = load(&file("0.0.0.0"), &[]).unwrap_err().to_string();
    assert!(error.contains("has no entry for OUT") && error.contains("add OUT://"), "{error}");
}

#[test]
fn variables_of_a_kubernetes_service_give_no_warnings() {
    let env = [
        ("KAFKA_PORT", "tcp://10.0.0.7:9092"),
        ("KAFKA_SERVICE_HOST", "10.0.0.7"),
        ("KAFKA_SERVICE_PORT", "9092"),
        ("KAFKA_PORT_9092_TCP_ADDR", "10.0.0.7"),
    ];
    assert_eq!(load("advertised.listeners=PLAINTEXT://kafka:9092", &env).unwrap().1, Vec::<String>::new());
}

#[test]
fn who_asks_for_jmx_is_told_where_the_metrics_are() {
    let file = |rest: &str| format!("advertised.listeners=PLAINTEXT://kafka:9092\n{rest}");
    let (_, warnings) = load(&file(""), &[("JMX_PORT", "9999")]).unwrap();
    assert!(warnings[0].starts_with("JMX_PORT is ignored") && warnings[0].contains("health.listener="), "{warnings:?}");
    let (_, warnings) = load(&file("health.listener=127.0.0.1:7070"), &[("KAFKA_JMX_PORT", "9999")]).unwrap();
    assert!(warnings[0].contains("http://127.0.0.1:7070/metrics"), "{warnings:?}");
}

#[test]
fn a_first_consumer_of_a_single_node_does_not_wait_for_others() {
    let delay = |file: &str| load(file, &[]).unwrap().0.group_initial_rebalance_delay_ms;
    assert_eq!(delay("node.id=1"), 0);
    assert_eq!(delay("group.initial.rebalance.delay.ms=70"), 70);
    assert_eq!(delay("node.id=1\ncontroller.quorum.voters=1@a:9093,2@b:9093,3@c:9093"), 3000);
}

#[test]
fn one_of_several_brokers_of_a_zookeeper_does_not_form_a_new_cluster_of_its_own() {
    let data = tempfile::tempdir().unwrap();
    let file = |line| format!("zookeeper.connect=zookeeper:2181\nlog.dirs={}\n{line}", data.path().display());
    for line in ["broker.id=2", "default.replication.factor=3", "offsets.topic.replication.factor=2"] {
        let error = load(&file(line), &[]).unwrap_err().to_string();
        assert!(error.contains(line) && error.contains("controller.quorum.voters=1@"), "{error}");
    }
    std::fs::write(data.path().join("meta.properties"), "").unwrap();
    assert!(load(&file("broker.id=2"), &[]).is_ok(), "one that has run before goes on");
}
