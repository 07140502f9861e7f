//! Runs the steps of a transcript with one program, as both the server and the command.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use bytes::Bytes;
use raftsman_client::{Consumer, ConsumerOptions, ConsumerRecord, StartAt};
use raftsman_testkit::http::Request;
use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT};
use raftsman_types::TopicPartition;
use serde_json::{Deserializer, Value};
use tempfile::TempDir;

const SETTINGS: [(&str, &str); 9] = [
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("super.users", "User:ANONYMOUS"),
    ("num.partitions", "1"),
    ("offsets.topic.num.partitions", "1"),
    ("share.coordinator.state.topic.num.partitions", "1"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("link.sync.interval.ms", "200"),
    ("broker.session.timeout.ms", "60000"),
    // Some records have fixed timestamps.
    ("log.retention.ms", "-1"),
];
const LISTENERS: [(&str, &str); 3] =
    [("registry", "schema.registry.listener"), ("proxy", "http.proxy.listener"), ("probes", "health.listener")];

pub struct Session {
    cluster: ProcessCluster,
    other: ProcessCluster,
    listeners: [(&'static str, SocketAddr); 3],
    home: TempDir,
}

#[derive(Default)]
pub struct Outcome {
    pub lines: Vec<String>,
    /// Standard error, which is not compared.
    pub errors: String,
}

impl Session {
    pub fn start(program: &Path) -> Session {
        let options = ClusterOptions { program: Some(program.to_owned()), ..ClusterOptions::new(1, &SETTINGS) };
        let mut cluster = ProcessCluster::prepare(&options);
        let listeners = LISTENERS.map(|(name, setting)| {
            let address = cluster.node(1).free_address();
            cluster.node(1).set(setting, &address.to_string());
            (name, address)
        });
        cluster.start_nodes();
        let home = tempfile::tempdir().expect("a temporary directory can be made");
        std::os::unix::fs::symlink(program, home.path().join("raftsman")).expect("a link can be made");
        Session { cluster, other: ProcessCluster::start(&options), listeners, home }
    }

    pub fn run(&self, step: &str) -> Outcome {
        match step.split_once(' ').expect("a step begins with its kind") {
            ("run", script) => self.shell(script, |_| Vec::new()),
            ("text", script) => self.shell(script, text_lines),
            ("json" | "fields", script) => {
                self.shell(script, |output| json_lines(output).unwrap_or_else(|| text_lines(output)))
            }
            ("stored", topic) => Outcome { lines: self.stored(topic), ..Outcome::default() },
            (method @ ("GET" | "POST" | "PUT" | "DELETE"), rest) => self.request(method, rest),
            (kind, _) => panic!("unknown kind of step: {kind}"),
        }
    }

    fn shell(&self, script: &str, lines_of: fn(&[u8]) -> Vec<String>) -> Outcome {
        let home = self.home.path();
        let path = format!("{}:{}", home.display(), std::env::var("PATH").expect("PATH is set"));
        let mut command = Command::new("timeout");
        command.arg(WAIT_TIMEOUT.as_secs().to_string()).args(["bash", "-e", "-o", "pipefail", "-c", script]);
        command.current_dir(home).env_clear().env("HOME", home).env("PATH", path);
        command.envs(["KAFKA_BOOTSTRAP_SERVERS", "B"].map(|name| (name, self.cluster.bootstrap_servers())));
        let ended = command.env("OTHER", self.other.bootstrap_servers()).output().expect("bash can be started");
        let mut lines = vec![format!("exit {}", ended.status.code().expect("no signal ends the shell"))];
        lines.extend(lines_of(&ended.stdout));
        Outcome { lines, errors: String::from_utf8_lossy(&ended.stderr).into_owned() }
    }

    fn request(&self, method: &str, rest: &str) -> Outcome {
        let mut words = rest.splitn(4, ' ');
        let [listener, path, media_type, body] = std::array::from_fn(|_| words.next().unwrap_or_default());
        let (_, address) = self.listeners.iter().find(|(name, _)| *name == listener).expect("the listener is known");
        let cluster = self.cluster.tools().ask(async |client| client.describe_cluster().await);
        let path = path.replace("CLUSTER", &cluster.expect("the cluster responds").cluster_id);
        let headers = if body.is_empty() { String::new() } else { format!("Content-Type: application/{media_type}") };
        let response = Request { method, path: &path, headers: &headers, body }.send(*address);
        let mut lines = vec![format!("status {}", response.status)];
        match serde_json::from_str::<Value>(&response.body) {
            // The wording of errors may change.
            Ok(error) if response.status >= 400 => lines.push(format!("error_code {}", error["error_code"])),
            _ => lines.extend(json_lines(response.body.as_bytes()).unwrap_or_default()),
        }
        Outcome { lines, errors: response.body + "\n" }
    }

    /// Reads with the client library, so that a change in `consume` cannot hide one in `produce`.
    fn stored(&self, topic: &str) -> Vec<String> {
        let read = self.cluster.tools().ask(async |client| {
            let partitions = client.topic(topic).await?.topics[topic].partitions.len();
            let options = ConsumerOptions { max_wait: Duration::from_millis(10), ..ConsumerOptions::default() };
            let mut consumer = Consumer::new(client.clone(), options);
            let at = |partition| (TopicPartition { topic: topic.into(), partition }, StartAt::Earliest);
            consumer.assign((0..).take(partitions).map(at).collect()).await?;
            let mut records = Vec::new();
            loop {
                let is_at_end = consumer.is_at_end().await?;
                let polled = consumer.poll(Duration::from_millis(10)).await?;
                if is_at_end && polled.is_empty() {
                    return Ok(records);
                }
                records.extend(polled);
            }
        });
        let mut records = read.unwrap_or_else(|error| panic!("cannot read {topic}: {error}"));
        records.sort_unstable_by_key(|record| (record.partition, record.offset));
        records.iter().map(record_line).collect()
    }
}

fn quoted(bytes: &[u8]) -> String {
    format!("'{}'", bytes.escape_ascii()).replace("\\\"", "\"")
}

fn record_line(record: &ConsumerRecord) -> String {
    let shown = |bytes: &Option<Bytes>| bytes.as_deref().map_or("null".to_owned(), quoted);
    let mut line = format!("{}:{} {} {}", record.partition, record.offset, shown(&record.key), shown(&record.value));
    line.extend(record.headers.iter().map(|(name, value)| format!(" {name}={}", shown(value))));
    line
}

fn text_lines(output: &[u8]) -> Vec<String> {
    output.split_inclusive(|byte| *byte == b'\n').map(quoted).collect()
}

fn json_lines(output: &[u8]) -> Option<Vec<String>> {
    Deserializer::from_slice(output).into_iter::<Value>().map(|value| Some(format!("json {}", value.ok()?))).collect()
}
