//! The listener and the topic. The API's rules are tested in the crate `schemas`.

use std::io::Write;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use raftsman_client::{ClientError, Producer, ProducerOptions, ProducerRecord};
use raftsman_testkit::{Password, Protection, WAIT_TIMEOUT, http, wait_until};
use serde_json::json;

use super::rig::{JSON, LISTENER, RegistryCluster, ask, record_named};

fn write_to_schemas(registry: &RegistryCluster, key: &'static str, value: &'static str) -> Result<(), ClientError> {
    registry.cluster.tools().ask(async |client| {
        let (key, value) = (Some(key.into()), Some(value.into()));
        let record = ProducerRecord { topic: "_schemas".into(), key, value, ..Default::default() };
        Producer::new(client.clone(), ProducerOptions::default()).send(record).await?.await.map(drop)
    })
}

#[test]
fn the_topic_of_another_registry_is_served_and_then_closed_to_clients() {
    let mut registry = RegistryCluster::prepare(1, &[]);
    registry.cluster.node(1).unset(LISTENER);
    registry.cluster.start_nodes();
    let tools = registry.cluster.tools();
    tools.create_topic("_schemas", 1, 1);
    let key = r#"{"subject":"old","version":1,"magic":0,"keytype":"SCHEMA"}"#;
    write_to_schemas(&registry, key, r#"{"subject":"old","version":1,"id":41,"schema":"\"int\""}"#).unwrap();
    write_to_schemas(&registry, "no JSON", "nor this").unwrap();
    let address = registry.address(1).to_string();
    registry.cluster.node(1).set(LISTENER, &address);
    registry.cluster.node(1).stop(WAIT_TIMEOUT);
    registry.cluster.start_nodes();

    let (status, rejection) = registry.ask(1, "GET", "/subjects", "");
    assert!(status == 500 && rejection.to_string().contains("--add-config cleanup.policy=compact"), "{rejection}");
    tools.run("kafka-configs", &["--alter", "--topic", "_schemas", "--add-config", "cleanup.policy=compact"]).unwrap();
    assert_eq!(registry.ask(1, "GET", "/schemas/ids/41", ""), (200, json!({ "schema": "\"int\"" })));
    registry.cluster.node(1).wait_for_line(&["skips records of _schemas", "offset 1"]);
    assert_eq!(registry.register("new", "AVRO", "\"string\""), 42);

    assert!(write_to_schemas(&registry, key, "{}").is_err());
    registry.cluster.node(1).wait_for_line(&["may not write to _schemas", "schema.registry.listener=none"]);
    for (tool, change) in [
        ("kafka-topics", &["--delete"][..]),
        ("kafka-topics", &["--alter", "--partitions", "2"]),
        ("kafka-configs", &["--alter", "--delete-config", "cleanup.policy"]),
        ("kafka-configs", &["--alter", "--add-config", "cleanup.policy=[compact,delete]"]),
    ] {
        tools.run(tool, &[change, &["--topic", "_schemas"]].concat()).unwrap_err();
    }
    assert_eq!(registry.cluster.node(1).lines_with(&["not done", "schema.registry.listener=none"]).len(), 4);

    let large = json!({ "type": "record", "name": "r", "fields": [], "doc": "x".repeat(2 << 20) });
    let large = json!({ "schema": large.to_string() }).to_string();
    let (status, rejection) = registry.ask(1, "POST", "/subjects/large/versions", &large);
    assert!(status == 500 && rejection.to_string().contains("max.message.bytes"), "{status} {rejection}");
    let huge = ask(registry.address(1), JSON, "POST", "/subjects/large/versions", &" ".repeat(40 << 20));
    assert_eq!(huge.expect("the refusal comes after the body").0, 413);
    let post = |headers| registry.ask_with(1, headers, "POST", "/subjects/s/versions", &record_named("a")).0;
    assert_eq!(post("Content-Type: application/x-www-form-urlencoded"), 415);
    assert_eq!(post("Origin: https://shop.example"), 403);
    let get_as = |host: &str, header: &str| {
        let mut stream = std::net::TcpStream::connect(registry.address(1)).unwrap();
        write!(stream, "GET /subjects HTTP/1.0\r\nHost: {host}\r\n{header}: *\r\n\r\n").unwrap();
        std::io::read_to_string(stream).unwrap()
    };
    assert!(get_as("shop.example", "Accept-Language").starts_with("HTTP/1.0 403"));
    assert!(get_as("shop.example", "Accept").starts_with("HTTP/1.0 200"));
    assert!(get_as("localhost", "Accept-Language").starts_with("HTTP/1.0 200"));
    assert_eq!(post("Content-Type: Application/JSON; charset=utf-8"), 200);

    assert_eq!(registry.ask(1, "DELETE", "/subjects/old", ""), (200, json!([1])));
    assert_eq!(registry.ask(1, "GET", "/subjects/old/versions/1", "").1["error_code"], 40401);
    registry.cluster.node(1).kill();
    registry.cluster.start_nodes();
    assert_eq!(registry.ask(1, "GET", "/subjects", ""), (200, json!(["new", "s"])));
}

#[test]
fn a_broker_without_the_listener_protects_the_topic_and_a_copy_guesses_no_context() {
    let mut registry = RegistryCluster::prepare(1, &[]);
    let health = registry.cluster.node(1).free_address();
    registry.cluster.node(1).set("health.listener", &health.to_string());
    registry.cluster.add_broker().unset(LISTENER);
    registry.cluster.node(2).unset("health.listener");
    registry.cluster.start_nodes();
    let on_2 = ["--create", "--topic", "_schemas", "--replica-assignment", "2", "--config", "cleanup.policy=compact"];
    registry.cluster.tools().run("kafka-topics", &on_2).unwrap();
    assert_eq!(registry.register("other", "AVRO", "\"int\""), 1);
    assert!(write_to_schemas(&registry, "key", "value").is_err());
    registry.cluster.node(2).wait_for_line(&["may not write to _schemas, because broker 1 serves"]);

    assert_eq!(registry.register(":.test:orders", "AVRO", "\"long\""), 1);
    assert_eq!(registry.ask(1, "GET", "/schemas/ids/1?subject=orders", "").1["schema"], "\"long\"");
    let shows = |sample: &str| http::get(health, "/metrics").contains(&format!("_schema_registry_{sample}\n"));
    for sample in ["available 1", "subjects 2", "versions 2", "offset 3", "requests_total{status=\"200\"} 3"] {
        wait_until(sample, WAIT_TIMEOUT, || shows(sample));
    }
    registry.cluster.node(2).kill();
    wait_until("the leader to be missed", WAIT_TIMEOUT, || shows("available 0"));
    let status = |subject| registry.ask(1, "GET", &format!("/schemas/ids/1?subject={subject}"), "").0;
    assert_eq!(["other", ":.test:orders", "unknown"].map(status), [200, 200, 500]);
}

#[test]
fn a_subject_has_the_permissions_of_its_topic_at_every_node() {
    let mut registry = RegistryCluster::prepare(2, &[]);
    let _certificates = registry.cluster.close(Protection::Scram);
    registry.cluster.start_nodes();
    registry.cluster.allow(Protection::USER, &["--operation", "Write", "--topic", "orders"]);
    let auth = |user: &str, password: &str| {
        format!("{JSON}\r\nAuthorization: Basic {}", STANDARD.encode(format!("{user}:{password}")))
    };
    let [alice, admin] =
        [Protection::USER, Protection::ADMINISTRATOR].map(|it| auth(it, &Password::of(it, None).secret));
    let register = |node, user: &str, subject: &str, name: &str| {
        registry.ask_with(node, user, "POST", &format!("/subjects/{subject}/versions"), &record_named(name))
    };
    assert_eq!(register(1, &admin, "payroll-value", "Salary"), (200, json!({ "id": 1 })));
    for (node, subject) in [(1, "orders-key"), (2, "orders-value")] {
        let status = |user: &str, method, path| registry.ask_with(node, user, method, path, "").0;
        assert_eq!([status(JSON, "GET", "/subjects"), status(&auth("alice", "guess"), "GET", "/subjects")], [401; 2]);
        wait_until("alice's right", WAIT_TIMEOUT, || register(node, &alice, subject, "Order").0 == 200);
        assert_eq!(register(node, &alice, "payroll-value", "Salary").1["error_code"], 40301);
        assert_eq!([&admin, &alice].map(|user| status(user, "GET", "/schemas/ids/1")), [200, 404]);
        assert_eq!([status(&alice, "DELETE", "/subjects/orders-key"), status(&alice, "DELETE", "/config")], [403; 2]);
    }
    assert_eq!(registry.ask_with(1, &alice, "GET", "/subjects", "").1, json!(["orders-key", "orders-value"]));
    registry.cluster.nodes[0].wait_for_line(&["refused", "User:alice", "kafka-acls", "Describe", "payroll"]);

    let tools = registry.cluster.tools();
    let change = ["--alter", "--entity-type", "users", "--entity-name", Protection::USER, "--add-config"];
    tools.run("kafka-configs", &[&change[..], &["SCRAM-SHA-512=[password=another]"]].concat()).unwrap();
    wait_until("the password to end", WAIT_TIMEOUT, || registry.ask_with(1, &alice, "GET", "/subjects", "").0 == 401);
    registry.cluster.node(2).wait_for_line(&["User:alice", "Write", "payroll"]);
    let leader = tools.leader("_schemas", 0);
    registry.cluster.node(leader).wait_for_line(&["audit: changed", "User:alice", "orders-value/versions id=2"]);
}

#[test]
fn what_changes_write_counts_towards_a_quota_and_lookups_go_on() {
    let mut registry = RegistryCluster::start(1, &[]);
    let quota = ["--alter", "--client", "raftsman-schema-registry", "--add-config", "producer_byte_rate=1000"];
    registry.cluster.tools().run("kafka-configs", &quota).unwrap();
    let large = json!({ "type": "record", "name": "r", "fields": [], "doc": "x".repeat(200_000) }).to_string();
    let id = registry.register("large", "AVRO", &large);
    let (status, rejection) = registry.ask(1, "POST", "/subjects/next/versions", &record_named("a"));
    assert!(status == 429 && rejection.to_string().contains("producer_byte_rate"), "{status} {rejection}");
    registry.cluster.node(1).wait_for_line(&["is throttled", "raftsman-schema-registry"]);
    assert_eq!(registry.register("large", "AVRO", &large), id, "a known schema writes nothing");
    assert_eq!(registry.ask(1, "GET", "/subjects", ""), (200, json!(["large"])));
}
