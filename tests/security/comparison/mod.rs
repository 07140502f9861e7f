//! Kafka and Raftsman serve the listeners of `cases.txt` in turn, from the same files. They treat each
//! Java client alike, unless `takeover --check` has named the difference.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::Duration;

use raftsman_testkit::{
    ClusterOptions, Need, ProcessCluster, ProcessNode, apache_kafka, java, repository, require, wait_until,
};
use serde_json::json;

use super::token_issuer::TokenIssuer;

const TIMEOUT: Duration = Duration::from_secs(300);
const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
const SCRAM: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required";
const OAUTH: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required";
const OAUTH_HANDLER: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler";
const SETTINGS: [(&str, &str); 13] = [
    ("process.roles", "broker,controller"),
    ("controller.listener.names", "CONTROLLER,CONTROLLER2"),
    ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"),
    ("inter.broker.listener.name", "BROKERS"),
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("super.users", "User:ANONYMOUS;User:ann;User:CN=ec;User:CN=localhost;User:CN=ann,O=Shop"),
    ("ssl.keystore.type", "PEM"),
    ("ssl.truststore.type", "PEM"),
    ("ssl.client.auth", "required"),
    ("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
    ("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-512"),
    ("initial.broker.registration.timeout.ms", "300000"),
    ("log.cleaner.dedupe.buffer.size", "4194304"),
];

#[derive(Default)]
struct Cases {
    clients: Vec<Client>,
    remedies: Vec<(String, String)>,
}

struct Client {
    name: String,
    properties: String,
    on_kafka: &'static str,
    /// Raftsman's outcome, and the words with which the check names it.
    difference: Option<(&'static str, &'static str)>,
}

#[test]
#[ignore = "long: starts Kafka with 29 listeners"]
fn kafka_and_raftsman_admit_the_same_clients() {
    require(&[Need::Jdk]);
    let options = ClusterOptions {
        program: Some(apache_kafka().unwrap()),
        ends_with_thread: true,
        ..ClusterOptions::new(1, &SETTINGS)
    };
    let mut cluster = ProcessCluster::prepare(&options);
    let node = cluster.node(1);
    write_files(node);
    let Cases { clients, remedies } = add_listeners(node);
    let mut command = java("security/comparison", "Probe", "-Xmx256m -Dorg.slf4j.simpleLogger.log.org=off").unwrap();
    let mut probe = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    node.write_settings_file();
    let on_kafka = unexpected_outcomes(node, &mut probe, &clients, |client| client.on_kafka);

    node.run_program(None);
    node.start_command(&["takeover", "--check"]);
    assert_eq!(node.wait_for_exit(TIMEOUT).code(), Some(1));
    let output = node.output();
    let (_, report) = output.rsplit_once("Comes along").unwrap();
    for (_, words) in clients.iter().filter_map(|client| client.difference) {
        assert!(report.contains(words), "the check does not say `{words}`");
    }
    assert_eq!(report.split_once("Stands in the way").unwrap().1.matches("\n  - ").count(), remedies.len());
    remedies.iter().for_each(|(key, value)| node.set(key, value));
    node.write_settings_file();
    let on_raftsman =
        unexpected_outcomes(node, &mut probe, &clients, |it| it.difference.map_or(it.on_kafka, |(outcome, _)| outcome));
    assert!(probe.wait().unwrap().success());
    assert!(on_kafka.is_empty() && on_raftsman.is_empty(), "Kafka: {on_kafka:#?}\nRaftsman: {on_raftsman:#?}");
}

/// Starts the node, runs all clients, and stops the node.
fn unexpected_outcomes(
    node: &mut ProcessNode,
    probe: &mut Child,
    clients: &[Client],
    expected: fn(&Client) -> &str,
) -> Vec<String> {
    let (input, mut output) =
        (probe.stdin.as_mut().expect("a pipe"), BufReader::new(probe.stdout.as_mut().expect("a pipe")).lines());
    let mut run = |properties: &str| {
        writeln!(input, "{properties}").expect("the JVM reads");
        output.next().expect("the JVM runs").expect("a line")
    };
    node.start();
    let first =
        format!("bootstrap.servers={}\trequest.timeout.ms=5000\tdefault.api.timeout.ms=5000", node.client_address);
    wait_until("the node to serve clients", TIMEOUT, || {
        assert!(node.is_running());
        run(&first) == "allowed"
    });
    let outcomes = clients.iter().map(|client| (client, run(&client.properties)));
    let wrong = outcomes.filter(|(client, outcome)| outcome != expected(client));
    let wrong = wrong.map(|(client, outcome)| format!("{}: {outcome}", client.name)).collect();
    node.stop(TIMEOUT);
    wrong
}

fn with_stores(text: &str) -> String {
    text.replace('@', &format!("{}/crates/tls/tests/stores/", repository().display()))
}

/// Writes the JAAS file and the tokens, and sets the JVM's options.
fn write_files(node: &mut ProcessNode) {
    let (directory, issuer) = (node.directory().to_owned(), TokenIssuer::new());
    fs::create_dir_all(&directory).expect("a writable directory");
    issuer.configure(node, "oauth", &directory.join("jwks"));
    for (name, claim, value) in [
        ("ann", "sub", json!("ann")),
        ("bob", "sub", json!("bob")),
        ("large", "groups", json!(vec!["g".repeat(36); 3000])),
        ("other-audience", "aud", json!("other")),
        ("other-issuer", "iss", json!("other")),
        ("not-yet-valid", "nbf", json!(u32::MAX)),
        ("without-iat", "iat", json!(null)),
    ] {
        fs::write(directory.join(name), issuer.token_with(claim, &value)).expect("a writable directory");
    }
    let jaas = format!(
        r#"KafkaServer {{ {SCRAM}; {PLAIN} user_ann="general"; }};
        section.KafkaServer {{ {PLAIN} user_ann="${{password}}"; }};
        nousers.KafkaServer {{ {SCRAM} username="ann" password="scram"; }};"#
    );
    fs::write(directory.join("jaas"), jaas).expect("a writable directory");
    let options = format!(
        "-Xmx512m -Djava.security.auth.login.config={0}/jaas -Dpassword=section -Djavax.net.ssl.trustStore={1} \
         -Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file://{0}/jwks",
        directory.display(),
        with_stores("@trust.jks")
    );
    node.set_environment("KAFKA_HEAP_OPTS", &options);
    node.set_environment("KAFKA_JVM_PERFORMANCE_OPTS", "-XX:+UseSerialGC -XX:TieredStopAtLevel=1");
    node.set_environment("KAFKA_FORMAT_OPTS", "--add-scram SCRAM-SHA-512=[name=ann,password=scram]");
    node.set("ssl.keystore.location", &with_stores("@rsa.pem"));
}

fn add_listeners(node: &mut ProcessNode) -> Cases {
    let mut cases = Cases::default();
    for paragraph in include_str!("cases.txt").split("\n\n").skip(1) {
        let mut lines = paragraph.lines().filter(|line| !line.starts_with('#'));
        let (name, protocol) = lines.next().and_then(|line| line.split_once(' ')).expect("NAME PROTOCOL");
        let (upper, address) = (name.to_uppercase(), node.free_address());
        for (key, entry) in
            [("listeners", format!("//{address}")), ("listener.security.protocol.map", protocol.to_owned())]
        {
            node.set(key, &format!("{},{upper}:{entry}", node.setting(key).expect("a listener setting")));
        }
        let nodes = if name.starts_with("controller") { "controllers" } else { "servers" };
        let common = format!(
            "bootstrap.{nodes}={address} security.protocol={protocol} ssl.endpoint.identification.algorithm= \
             ssl.truststore.type=PEM ssl.truststore.location=@ca.crt"
        );
        for line in lines {
            let (case, difference) = line.split_once(" => ").unwrap_or((line, ""));
            let (kind, rest) = case.split_once(' ').unwrap_or((case, ""));
            let setting =
                rest.split_once('=').map(|(key, value)| (format!("listener.name.{name}.{key}"), with_stores(value)));
            match (kind, setting) {
                ("set", Some((key, value))) => node.set(&key, &value),
                ("confirm", _) => cases.remedies.push(("takeover.clients.verified".into(), "true".into())),
                ("remedy", Some(setting)) => cases.remedies.push(setting),
                _ => {
                    let words = common.split(' ').chain(rest.split_whitespace());
                    let properties = Vec::from_iter(words.map(|word| properties(word, node.directory()))).join("\t");
                    let (name, difference) = (format!("{name}: {line}"), difference.split_once(": "));
                    cases.clients.push(Client { name, properties, on_kafka: kind, difference });
                }
            }
        }
    }
    cases
}

/// Expands a word of `cases.txt` to tab-separated client properties.
fn properties(word: &str, tokens: &Path) -> String {
    let sasl = |mechanism: &str, jaas: &str| format!("sasl.mechanism={mechanism}\tsasl.jaas.config={jaas};");
    match word.split_once('=').expect("KEY=VALUE") {
        ("key", file) => with_stores(&format!("ssl.keystore.type=PEM\tssl.keystore.location=@{file}")),
        ("unsigned", user) => sasl("OAUTHBEARER", &format!("{OAUTH} unsecuredLoginStringClaim_sub={user}")),
        ("token", file) => format!(
            "{}\tsasl.login.callback.handler.class={OAUTH_HANDLER}\tsasl.oauthbearer.token.endpoint.url=file://{}",
            sasl("OAUTHBEARER", OAUTH),
            tokens.join(file).display()
        ),
        (mechanism @ ("PLAIN" | "SCRAM-SHA-256" | "SCRAM-SHA-512"), credentials) => {
            let (user, password) = credentials.split_once(':').expect("USER:PASSWORD");
            let module = if mechanism == "PLAIN" { PLAIN } else { SCRAM };
            sasl(mechanism, &format!("{module} username={user} password={password}"))
        }
        _ => with_stores(word),
    }
}
