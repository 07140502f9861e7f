//! Group ACLs on every path, with tokens that the tests sign.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::{SystemTime, UNIX_EPOCH};

use raftsman_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use raftsman_protocol::{Message, Reader, Writer};
use raftsman_testkit::{
    Need, ProcessCluster, RELEASES, RunningCommand, Tools, WAIT_TIMEOUT, http, released_binary, require, wait_until,
    wait_until_some,
};
use serde_json::{Value, json};

use super::rig::{CONSOLE, PROXY, REGISTRY, add_acls, address, ask, json_of, many_groups, prepare};
use crate::cluster::wire::{connect, frame, read_response};
use crate::security::token_issuer::TokenIssuer;

const CLAIM: &str = "sasl.oauthbearer.groups.claim.name";

/// A topic, its ACLs, and whether ann may use it as a member of `staff` and `a;User:admin`.
const TABLE: [(&str, &str, bool); 9] = [
    ("group", "--allow-principal Group:staff", true),
    ("odd-name", "--allow-principal Group:a;User:admin", true),
    ("other-deny", "--allow-principal Group:staff --deny-principal Group:guests", true),
    ("other-group", "--allow-principal Group:guests --allow-principal Group:Staff --allow-principal Group:*", false),
    ("other-type", "--allow-principal Group:ann --allow-principal User:staff", false),
    ("over-user", "--allow-principal User:ann --deny-principal Group:staff", false),
    ("over-all", "--allow-principal User:* --deny-principal Group:staff", false),
    ("over-group", "--allow-principal Group:staff --deny-principal Group:a;User:admin", false),
    ("user-deny", "--allow-principal Group:staff --deny-principal User:ann", false),
];

struct Rig {
    cluster: ProcessCluster,
    issuer: TokenIssuer,
    files: tempfile::TempDir,
}

impl Rig {
    fn prepare(nodes: usize) -> Rig {
        let files = tempfile::tempdir().expect("a directory can be made");
        let mut rig = Rig { cluster: prepare(nodes), issuer: TokenIssuer::new(), files };
        for node in &mut rig.cluster.nodes {
            rig.issuer.configure(node, "plaintext", &rig.files.path().join("jwks"));
        }
        rig
    }

    /// One node, whose topic `orders` is open to all but the group `guests`.
    fn with_denied_guests() -> Rig {
        let mut rig = Rig::prepare(1);
        rig.cluster.start_nodes();
        rig.cluster.tools().create_topic("orders", 1, 1);
        add_acls(&rig.cluster, "--allow-principal User:* --deny-principal Group:guests --topic orders");
        rig
    }

    fn token(&self, groups: &[&str]) -> String {
        self.issuer.token_with("groups", &json!(many_groups(groups)))
    }

    fn run(&self, token: &str, line: &str) -> Result<String, String> {
        let file = self.files.path().join("token");
        std::fs::write(&file, token).expect("the file can be written");
        self.run_with(
            &format!("sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=file:{}", file.display()),
            line,
        )
    }

    fn run_with(&self, properties: &str, line: &str) -> Result<String, String> {
        let file = self.files.path().join("client.properties").display().to_string();
        std::fs::write(&file, format!("security.protocol=SASL_PLAINTEXT\n{properties}")).expect("it can be written");
        let words = Vec::from_iter(line.split(' ').chain(["--command-config", &file]));
        Tools::at(self.cluster.bootstrap_servers()).run(words[0], &words[1..])
    }

    fn ask(&self, listener: &str, path: &str, token: &str, body: &Value) -> http::Response {
        ask(address(&self.cluster.nodes[0], listener), path, &format!("Authorization: Bearer {token}"), body)
    }
}

#[test]
fn group_acls_give_the_same_results_on_all_five_paths() {
    let mut rig = Rig::prepare(2);
    rig.cluster.start_nodes();
    let token = rig.token(&["staff", "a;User:admin"]);
    for (topic, acls, is_allowed) in TABLE {
        rig.cluster.tools().create_topic(topic, 1, 2);
        add_acls(&rig.cluster, &format!("{acls} --topic {topic}"));
        let through_kafka = |line: String| match rig.run(&token, &line) {
            Ok(output) => assert!(is_allowed, "{line}: {output}"),
            Err(error) => assert!(!is_allowed && error.to_lowercase().contains("authoriz"), "{line}: {error}"),
        };
        // One of the two registries forwards its change to the other.
        for node in &rig.cluster.nodes {
            for (listener, path, body) in [
                (CONSOLE, "/api/record".to_owned(), json!({ "topic": topic, "partition": 0 })),
                (PROXY, format!("/topics/{topic}"), json!({ "records": [{ "value": "YQ==" }] })),
                (
                    REGISTRY,
                    format!("/subjects/{topic}-{}/versions", ["key", "value"][node.id as usize - 1]),
                    json!({ "schema": "\"int\"" }),
                ),
            ] {
                let send = || ask(address(node, listener), &path, &format!("Authorization: Bearer {token}"), &body);
                let response = wait_until_some(&path, WAIT_TIMEOUT, || Some(send()).filter(|it| it.status < 500));
                assert_eq!(response.status, if is_allowed { 200 } else { 403 }, "{topic} at {listener}: {response:?}");
                assert!(json_of(&response)["offsets"][0]["error"].is_null(), "{response:?}");
            }
        }
        through_kafka(format!("consume {topic} --registry none"));
        through_kafka(format!("kafka-configs --alter --topic {topic} --add-config retention.ms=86400000"));
    }
    let has_line = |words: &[&str]| rig.cluster.nodes.iter().any(|node| !node.lines_with(words).is_empty());
    for words in [["login accepted", "staff"], ["audit: changed", "and 280 more"], ["audit: refused", "Group:staff"]] {
        wait_until(words[0], WAIT_TIMEOUT, || has_line(&words));
    }
    assert!(!has_line(&[&token[..40]]));
}

#[test]
fn a_node_whose_listener_would_ignore_its_groups_does_not_start() {
    let mut rig = Rig::prepare(1);
    let node = rig.cluster.node(1);
    node.unset(CLAIM);
    let url = format!("https://{}", node.free_address());
    for key in ["url", "oidc.issuer", "oidc.client.id", "oidc.client.secret", "oidc.groups.claim.name"] {
        node.set(&format!("console.{key}"), &url);
    }
    let output = node.start_expecting_failure();
    assert!(output.contains(CLAIM) && output.contains("PLAINTEXT would ignore"), "{output}");
}

#[test]
fn a_node_with_a_claim_for_only_one_listener_does_not_start() {
    let mut rig = Rig::prepare(1);
    let node = rig.cluster.node(1);
    node.unset(CLAIM);
    node.set(&format!("listener.name.plaintext.{CLAIM}"), "groups");
    let output = node.start_expecting_failure();
    assert!(output.contains("a listener's own groups claim"), "{output}");
}

#[test]
fn a_broker_without_the_claim_is_reported_and_rejects_bearer_tokens_once_a_group_is_denied() {
    let mut rig = Rig::prepare(2);
    rig.cluster.node(1).unset(CLAIM);
    rig.cluster.start_nodes();
    let token = rig.issuer.token("admin");
    let wait_for_responses = |status, text: &str| {
        for (listener, path) in [(CONSOLE, "/api/topics"), (REGISTRY, "/subjects"), (PROXY, "/topics")] {
            let send = || Some(rig.ask(listener, path, &token, &Value::Null)).filter(|it| it.status == status);
            let response = wait_until_some(path, WAIT_TIMEOUT, send);
            assert!(response.body.contains(text), "{response:?}");
        }
    };
    wait_for_responses(200, "[");
    // This also writes the properties file.
    rig.run(&token, "topics list").unwrap();
    let file = rig.files.path().join("client.properties").display().to_string();
    let output_of = |line: &str| {
        let words = Vec::from_iter(line.split(' ').chain(["--command-config", &file]));
        let mut command = RunningCommand::start(&words, |_| {});
        (command.wait(WAIT_TIMEOUT).success(), command.output())
    };
    let servers = rig.cluster.bootstrap_servers();
    let line = format!("kafka-acls --add --deny-principal Group:guests --topic orders --bootstrap-server {servers}");
    wait_until(&line, WAIT_TIMEOUT, || matches!(output_of(&line), (true, text) if text.contains("brokers: 1. Set")));
    wait_for_responses(401, CLAIM);
    let mut properties = std::fs::OpenOptions::new().append(true).open(&file).unwrap();
    properties.write_all(b"\nbearer.auth.credentials.source=SASL_OAUTHBEARER_INHERIT").unwrap();
    let line = format!("schemas list --registry http://{}", address(&rig.cluster.nodes[1], REGISTRY));
    let (_, text) = wait_until_some(&line, WAIT_TIMEOUT, || Some(output_of(&line)).filter(|(is_ok, _)| *is_ok));
    assert!(!text.contains("without effect"), "{text}");
}

#[test]
fn a_listener_without_the_claim_restricts_its_clients_only_while_a_group_is_denied() {
    let mut rig = Rig::prepare(1);
    rig.cluster.node(1).unset(CLAIM);
    rig.cluster.node(1).set(&format!("listener.name.misspelled.{CLAIM}"), "groups");
    rig.cluster.start_nodes();
    rig.cluster.tools().create_topic("orders", 1, 1);
    add_acls(&rig.cluster, "--allow-principal User:* --topic orders --cluster");
    let (token, create) = (rig.token(&["guests"]), "kafka-delegation-tokens --create --max-life-time-period -1");
    let delegated = delegation_properties(&rig.run(&token, create).unwrap());
    let wait_for_access = |is_allowed| {
        for line in ["consume orders --registry none", "kafka-configs --alter --topic orders --add-config flush.ms=9"] {
            wait_until(line, WAIT_TIMEOUT, || {
                [rig.run(&token, line), rig.run_with(&delegated, line)].iter().all(|it| it.is_ok() == is_allowed)
            });
        }
        assert_eq!(rig.run(&token, create).is_ok(), is_allowed);
    };
    wait_for_access(true);
    add_acls(&rig.cluster, "--deny-principal Group:guests --topic orders");
    wait_for_access(false);
    let removal = ["--remove", "--force", "--deny-principal", "Group:guests", "--topic", "orders"];
    rig.cluster.tools().run("kafka-acls", &removal).unwrap();
    wait_for_access(true);
}

/// The client properties for the delegation token that `kafka-delegation-tokens --create` has printed.
fn delegation_properties(printed: &str) -> String {
    let row = Vec::from_iter(printed.trim().lines().last().expect("a token is printed").split_whitespace());
    format!(
        "sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule \
         required tokenauth=true username=\"{}\" password=\"{}\";",
        row[0], row[1]
    )
}

fn exchange(stream: &mut TcpStream, api_key: i16, version: i16, body: &[u8]) -> Vec<u8> {
    stream.write_all(&frame(api_key, version, 1, body)).expect("the connection is open");
    read_response(stream).expect("the broker responds").split_off(4)
}

fn authenticate(stream: &mut TcpStream, token: &str) {
    assert_eq!(exchange(stream, 17, 1, b"\0\x0bOAUTHBEARER")[..2], [0, 0]);
    let message = format!("n,,\x01auth=Bearer {token}\x01\x01");
    assert_eq!(
        exchange(stream, 36, 1, &[&(message.len() as u32).to_be_bytes(), message.as_bytes()].concat())[..2],
        [0, 0]
    );
}

fn fetch(stream: &mut TcpStream, request: &FetchRequest) -> FetchResponse {
    let mut writer = Writer::new();
    request.encode(&mut writer, 11).expect("the request is valid");
    let response = exchange(stream, 1, 11, &writer.finish().into_contiguous()[4..]);
    FetchResponse::decode(&mut Reader::new(response.into()), 11).expect("the response is valid")
}

#[test]
fn new_groups_apply_to_an_open_fetch_session_and_to_a_proxy_consumer() {
    let rig = Rig::with_denied_guests();
    let [staff, guest] = ["staff", "guests"].map(|group| rig.token(&[group]));
    let mut stream = connect(rig.cluster.nodes[0].client_address);
    authenticate(&mut stream, &staff);
    let topics =
        vec![FetchTopic { topic: "orders".into(), partitions: vec![FetchPartition::default()], ..Default::default() }];
    let first = FetchRequest { session_epoch: 0, topics, ..Default::default() };
    let session_id = wait_until_some("a fetch session", WAIT_TIMEOUT, || {
        Some(fetch(&mut stream, &first))
            .filter(|it| it.responses[0].partitions[0].error_code == 0)
            .map(|it| it.session_id)
    });
    let next = |session_epoch| FetchRequest { session_id, session_epoch, ..Default::default() };
    for epoch in 1..=2 {
        assert_eq!(fetch(&mut stream, &next(epoch)).error_code, 0);
    }
    authenticate(&mut stream, &guest);
    assert_eq!(fetch(&mut stream, &next(3)).responses[0].partitions[0].error_code, 29, "TOPIC_AUTHORIZATION_FAILED");

    add_acls(&rig.cluster, "--allow-principal User:ann --group g");
    assert_eq!(rig.ask(PROXY, "/consumers/g", &staff, &json!({ "name": "c" })).status, 200);
    let status = |token| rig.ask(PROXY, "/consumers/g/instances/c/subscription", token, &Value::Null).status;
    assert_eq!([&rig.token(&["staff"]), &guest].map(|token| status(token)), [200, 404]);
}

#[test]
fn a_delegation_token_misses_no_deny() {
    let rig = Rig::with_denied_guests();
    let create = "kafka-delegation-tokens --create --max-life-time-period -1";
    for token in [rig.token(&["guests"]), rig.issuer.token("alice")] {
        assert!(rig.run(&token, create).unwrap_err().contains("with groups"));
    }
    // Neither user has groups yet, and only alice has a password.
    for (owner, is_allowed) in [("ann", false), ("alice", true)] {
        let created = rig.run(&rig.issuer.token_with_all(&json!({ "sub": owner, "groups": [] })), create).unwrap();
        let properties = delegation_properties(&created);
        for line in
            ["consume orders --registry none", "kafka-configs --alter --topic orders --add-config retention.ms=-1"]
        {
            let result = rig.run_with(&properties, line);
            assert_eq!(result.is_ok(), is_allowed, "{owner}, {line}: {result:?}");
        }
    }
    rig.cluster.nodes[0].wait_for_line(&["refused User:ann", "principal=Group:guests"]);
}

#[test]
fn every_listener_rejects_bad_tokens_and_logs_the_cause() {
    let rig = Rig::with_denied_guests();
    let node = &rig.cluster.nodes[0];
    let with = |claim, value: Value| rig.issuer.token_with(claim, &value);
    let unsigned = format!("eyJhbGciOiJub25lIn0.{}.", rig.token(&[]).split('.').nth(1).unwrap());
    for (token, cause) in [
        (with("aud", json!("other")), "audience"),
        (with("iss", json!("other")), "issuer"),
        (with("exp", json!(1)), "expired"),
        (unsigned, "not signed"),
        (TokenIssuer::new().token("ann"), "signature is invalid"),
        (with("sub", json!("node")), "node is reserved"),
        (with("sub", json!("ANONYMOUS")), "ANONYMOUS is reserved"),
        (with("sub", json!("admin ")), "blanks"),
        (with("groups", json!(vec!["a"; 1001])), "1001 groups"),
        (with("groups", json!("a".repeat(28_001))), "28001 bytes"),
        (with("groups", json!(["a\0;User:admin"])), "control characters"),
        (with("_claim_names", json!({ "groups": "source" })), "app roles"),
    ] {
        for (listener, name, path) in
            [(CONSOLE, "console", "/api/topics"), (REGISTRY, "registry", "/subjects"), (PROXY, "proxy", "/topics")]
        {
            assert_eq!(rig.ask(listener, path, &token, &Value::Null).status, 401, "{cause} at {name}");
            node.wait_for_line(&["login failed", name, cause]);
        }
        assert!(rig.run(&token, "consume orders").unwrap_err().contains("invalid_token"), "{cause}");
    }
    assert!(!node.output().contains("eyJ"), "a token is in the log");
    let largest = with("groups", (0..1000).map(|number| format!("{number:028}")).collect());
    assert_eq!(rig.ask(CONSOLE, "/api/record", &largest, &json!({ "topic": "orders" })).status, 200);
}

#[test]
fn a_stream_ends_when_its_token_expires() {
    let rig = Rig::with_denied_guests();
    let clusters = json_of(&rig.ask(PROXY, "/v3/clusters", &rig.token(&[]), &Value::Null));
    let path = &format!("/v3/clusters/{}/topics/orders/records", clusters["data"][0]["cluster_id"].as_str().unwrap());
    // On a slow machine, a token can expire before its stream begins.
    let (token, mut lines) = wait_until_some("a stream to begin", WAIT_TIMEOUT, || {
        let expires = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs() + 3;
        let token = rig.issuer.token_with_all(&json!({ "exp": expires, "groups": [] }));
        let headers =
            &format!("Authorization: Bearer {token}\nContent-Type: application/json\nTransfer-Encoding: chunked");
        let mut stream = http::Request { method: "POST", path, headers, body: "" }
            .send_head(address(&rig.cluster.nodes[0], PROXY))
            .ok()?;
        stream.write_all(b"2\r\n{}\r\n").ok()?;
        let mut lines = BufReader::new(stream).lines().map_while(Result::ok);
        lines.next()?.contains("200").then_some((token, lines))
    });
    assert!(lines.any(|line| line.contains("the bearer token has expired")));
    wait_until("the cached token to expire", WAIT_TIMEOUT / 4, || {
        rig.ask(PROXY, "/topics", &token, &Value::Null).status == 401
    });
}

#[test]
#[ignore = "long: builds release 0.4.0"]
fn no_request_with_groups_is_passed_on_until_the_upgrade_is_finalized() {
    require(&[Need::History]);
    let mut rig = Rig::prepare(1);
    rig.cluster.node(1).run_program(Some(released_binary(RELEASES[5]).unwrap()));
    rig.cluster.start_nodes();
    rig.cluster.tools().create_topic("orders", 1, 1);
    add_acls(&rig.cluster, "--allow-principal Group:staff --topic orders");
    rig.cluster.node(1).stop(WAIT_TIMEOUT);
    rig.cluster.node(1).run_program(None);
    rig.cluster.start_nodes();
    let token = rig.token(&["staff"]);
    let alter = || rig.run(&token, "kafka-configs --alter --topic orders --add-config retention.ms=-1");
    let statuses = || {
        [(CONSOLE, "/api/topics"), (REGISTRY, "/subjects"), (PROXY, "/topics")]
            .map(|(listener, path)| rig.ask(listener, path, &token, &Value::Null).status)
    };
    rig.run(&token, "consume orders --registry none").unwrap();
    assert!(alter().unwrap_err().contains("raftsman.metadata.version=6"));
    assert_eq!(statuses(), [503; 3]);
    rig.cluster.tools().run("kafka-features", &["upgrade", "--feature", "raftsman.metadata.version=6"]).unwrap();
    alter().unwrap();
    wait_until("all services to accept the token", WAIT_TIMEOUT, || statuses() == [200; 3]);
}
