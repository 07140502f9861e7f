//! A secured cluster with applications that write while a command runs.

use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use raftsman_client::{Client, ClientOptions, NewTopic, Producer, ProducerOptions, ProducerRecord};
use raftsman_testkit::{
    Certificates, ClusterOptions, ProcessCluster, Protection, WAIT_TIMEOUT, raftsman_binary, wait_until,
};
use tempfile::TempDir;
use tokio::runtime::Runtime;

/// The topic that [`Protection::USER`] may describe.
pub const VISIBLE: &str = "visible";

pub struct Stage {
    pub cluster: ProcessCluster,
    pub runtime: Runtime,
    pub client: Client,
    /// The commands' home directory, with the properties of each user.
    home: TempDir,
    _certificates: Certificates,
    topics: usize,
}

impl Stage {
    pub fn start() -> Stage {
        let settings = [
            ("log.cleaner.backoff.ms", "100"),
            ("log.durability", "written"),
            ("group.initial.rebalance.delay.ms", "0"),
            ("offsets.topic.num.partitions", "1"),
            ("transaction.state.log.num.partitions", "1"),
        ];
        let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(3, &settings));
        let certificates = cluster.close(Protection::Scram);
        cluster.start_nodes();
        cluster.tools().create_topic(VISIBLE, 1, 3);
        cluster.allow(Protection::USER, &["--operation", "All", "--cluster"]);
        cluster.allow(Protection::USER, &["--operation", "All", "--topic", VISIBLE]);
        let home = TempDir::new().expect("a directory can be made");
        for user in [Protection::ADMINISTRATOR, Protection::USER] {
            let properties = Protection::Scram.identity(user, &certificates).properties();
            std::fs::write(home.path().join(user), properties).expect("the file can be written");
        }
        let runtime = Runtime::new().expect("a runtime can be made");
        let client = runtime.block_on(cluster.access().connect(ClientOptions::default())).expect("a node responds");
        Stage { cluster, runtime, client, home, _certificates: certificates, topics: 0 }
    }

    pub fn new_topic(&mut self, partitions: i32, settings: &[(&str, &str)]) -> Arc<str> {
        self.topics += 1;
        let name = format!("topic-{}", self.topics);
        let configs = settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let topic = NewTopic { name: name.clone(), partitions: Some(partitions), configs, ..NewTopic::default() };
        self.cluster.tools().create(&topic);
        name.into()
    }

    /// Starts a command whose standard output is a pipe.
    pub fn spawn(&self, user: &str, words: &str) -> Child {
        let properties: PathBuf = self.home.path().join(user);
        let mut command = Command::new(raftsman_binary());
        command.args(words.split_whitespace()).args(["-b", &self.cluster.bootstrap_servers(), "--command-config"]);
        command.arg(properties).env_clear().env("HOME", self.home.path());
        command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn().expect("the command starts")
    }

    /// The output of the administrator's command, if it exits with 0.
    pub fn run(&self, words: &str) -> Option<String> {
        let output = self.spawn(Protection::ADMINISTRATOR, words).wait_with_output().expect("the command ends");
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
    }

    pub fn producer(&self) -> Producer {
        let _runtime = self.runtime.enter();
        Producer::new(self.client.with_own_connections(), ProducerOptions::default())
    }

    /// Returns the records' offsets.
    pub fn write(&self, records: Vec<ProducerRecord>) -> Vec<i64> {
        self.runtime.block_on(acknowledged(&self.producer(), records))
    }

    /// Runs `command` while `application` runs, which ends when its flag is set.
    pub fn beside<A: Send + 'static, C, F: Future<Output = A> + Send + 'static>(
        &self,
        application: impl FnOnce(Arc<AtomicBool>) -> F,
        command: impl FnOnce() -> C,
    ) -> (A, C) {
        let is_over = Arc::new(AtomicBool::new(false));
        let running = self.runtime.spawn(application(is_over.clone()));
        let outcome = command();
        is_over.store(true, Ordering::Relaxed);
        (self.runtime.block_on(running).expect("the application does not panic"), outcome)
    }

    pub fn restart(&mut self, node: i32) {
        self.cluster.node(node).start();
        wait_until("all replicas to be in sync", WAIT_TIMEOUT, || {
            self.cluster.tools().ask(async |client| client.describe_topics(None).await).is_ok_and(|metadata| {
                let mut partitions = metadata.topics.values().flat_map(|topic| &topic.partitions);
                metadata.brokers.len() == 3 && partitions.all(|it| it.isr.len() == it.replicas.len())
            })
        });
    }
}

pub async fn acknowledged(producer: &Producer, records: Vec<ProducerRecord>) -> Vec<i64> {
    let mut deliveries = Vec::new();
    for record in records {
        deliveries.push(producer.send(record).await.expect("the record is sent"));
    }
    let mut offsets = Vec::new();
    for delivery in deliveries {
        offsets.push(delivery.await.expect("the record is acknowledged").offset.expect("it has an offset"));
    }
    offsets
}

pub fn record(topic: &Arc<str>, partition: i32, value: &str) -> ProducerRecord {
    let value = Some(value.to_owned().into());
    ProducerRecord { topic: topic.clone(), partition: Some(partition), value, ..ProducerRecord::default() }
}
