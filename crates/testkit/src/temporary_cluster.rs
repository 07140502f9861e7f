use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use raftsman_client::{
    ConsumerOptions, GroupConsumer, GroupOptions, OffsetReset, Producer, ProducerOptions, ProducerRecord,
    TransactionOptions, TransactionalProducer,
};
use serde_json::Value;

use crate::{Tools, WAIT_TIMEOUT, crash_below, raftsman_binary, report_crash};

/// A running `raftsman cluster --temporary`. Dropping it ends its input and waits for its exit.
pub struct TemporaryCluster {
    pub process: Child,
    /// The first line of the output.
    pub description: Value,
    output: BufReader<ChildStdout>,
}

impl TemporaryCluster {
    /// The command, with further arguments that are separated by spaces.
    pub fn command(arguments: &str) -> Command {
        let mut command = Command::new(raftsman_binary());
        command.args(["cluster", "--temporary"]).args(arguments.split_whitespace()).stdin(Stdio::piped());
        command
    }

    /// Runs a [command](Self::command), and waits until the cluster is ready.
    pub fn start(command: &mut Command) -> TemporaryCluster {
        let mut process = command.stdout(Stdio::piped()).spawn().expect("the raftsman binary can be started");
        let mut output = BufReader::new(process.stdout.take().expect("the output is a pipe"));
        TemporaryCluster { process, description: read(&mut output), output }
    }

    /// Starts and uses `count` clusters at the same time, and then ends them.
    ///
    /// # Panics
    /// A cluster fails, loses a node, or leaves its directory behind.
    pub fn run_concurrently(count: usize, nodes: usize) {
        let start_and_use = move || {
            let cluster = Self::start(&mut Self::command(&format!("--nodes {nodes} --topic orders:6")));
            produce_consume_and_transact(&cluster.tools(), "orders");
            cluster
        };
        let threads: Vec<_> = (0..count).map(|_| std::thread::spawn(start_and_use)).collect();
        let clusters: Vec<_> = threads.into_iter().map(|thread| thread.join().expect("the cluster works")).collect();
        for mut cluster in clusters {
            assert_eq!(cluster.request("status"), cluster.description);
            assert!(cluster.process.wait().is_ok_and(|status| status.success()) && !cluster.directory().exists());
        }
    }

    pub fn request(&mut self, line: &str) -> Value {
        writeln!(self.process.stdin.as_ref().expect("the input is open"), "{line}").expect("the command reads");
        read(&mut self.output)
    }

    pub fn tools(&self) -> Tools {
        Tools::at(self.description["bootstrap_servers"].as_str().expect("the servers are a string").to_owned())
    }

    pub fn directory(&self) -> &Path {
        Path::new(self.description["directory"].as_str().expect("the directory is a string"))
    }
}

impl Drop for TemporaryCluster {
    fn drop(&mut self) {
        let crash = self.directory().exists().then(|| crash_below(self.directory())).flatten();
        self.process.wait().expect("the command is a child process");
        if let Some(crash) = crash {
            report_crash("a node of the temporary cluster", &crash);
        }
    }
}

fn read(output: &mut BufReader<ChildStdout>) -> Value {
    let line = output.lines().next().expect("the command prints a line").expect("the line is text");
    serde_json::from_str(&line).expect("the line is JSON")
}

/// Produces a record, consumes a record in a group, and commits a transaction.
///
/// # Panics
/// One of the steps fails.
pub fn produce_consume_and_transact(tools: &Tools, topic: &str) {
    let record = ProducerRecord { topic: topic.into(), value: Some("first".into()), ..ProducerRecord::default() };
    let started = Instant::now();
    let outcome = tools.ask_within(WAIT_TIMEOUT, async |client| {
        let producer = Producer::new(client.clone(), ProducerOptions::default());
        producer.send(record.clone()).await?.await?;

        let group = GroupOptions { group_id: "first".to_owned(), ..GroupOptions::default() };
        let options = ConsumerOptions { offset_reset: OffsetReset::Earliest, ..ConsumerOptions::default() };
        let mut consumer = GroupConsumer::new(client.clone(), vec![topic.into()], group, options);
        while consumer.poll(Duration::from_secs(1)).await?.is_empty() {
            assert!(started.elapsed() < WAIT_TIMEOUT, "the group received no record");
        }
        consumer.close().await?;

        let options = TransactionOptions { transactional_id: "first".to_owned(), ..TransactionOptions::default() };
        let mut producer = TransactionalProducer::start(client.clone(), options).await?;
        let mut transaction = producer.begin().await?;
        transaction.send(record).await?.await?;
        transaction.commit().await
    });
    outcome.expect("topics, groups and transactions work");
}
