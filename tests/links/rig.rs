//! Operations on either side of a link.

use std::time::Duration;

use raftsman_client::{
    Client, ClientError, ClientOptions, ConsumerRecord, NewTopic, OffsetAt, Producer, ProducerOptions, ProducerRecord,
    ReadRequest, TransactionOptions, TransactionalProducer,
};
use raftsman_testkit::{
    Access, ClusterOptions, ProcessCluster, RunningCommand, Tools, WAIT_TIMEOUT, try_wait_until, wait_until,
};
use raftsman_types::{ErrorCode, TopicPartition};

pub const LINK: &str = "east";
pub const GROUP: &str = "readers";
pub const SETTINGS: [(&str, &str); 5] = [
    ("link.sync.interval.ms", "200"),
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("log.cleaner.backoff.ms", "200"),
];
pub const COMPACTED: [(&str, &str); 3] =
    [("cleanup.policy", "compact"), ("segment.ms", "300"), ("min.cleanable.dirty.ratio", "0.01")];

#[derive(Clone, Copy)]
pub enum End {
    Commit,
    Abort,
    LeaveOpen,
}

/// A source or destination cluster, as one of its users sees it.
pub struct Side(pub Access);

/// Starts a cluster of one node.
pub fn start(settings: &[(&str, &str)]) -> (ProcessCluster, Side) {
    let cluster = ProcessCluster::start(&ClusterOptions::new(1, &[&SETTINGS, settings].concat()));
    let side = Side(cluster.access());
    (cluster, side)
}

pub fn at(topic: &str, partition: i32) -> TopicPartition {
    TopicPartition { topic: topic.into(), partition }
}

/// The key is the value's last character.
pub fn record(topic: &str, partition: i32, value: &str) -> ProducerRecord {
    let (key, value) = (Some(value[value.len() - 1..].to_owned().into()), Some(value.to_owned().into()));
    let headers = vec![("origin".to_owned(), Some("test".into()))];
    ProducerRecord { topic: topic.into(), partition: Some(partition), key, value, headers, timestamp_ms: None }
}

/// Ignores the width of columns.
fn has(printed: &str, expected: &str) -> bool {
    printed.split_whitespace().collect::<Vec<_>>().join(" ").contains(expected)
}

#[track_caller]
pub fn assert_has(printed: &str, expected: &[&str]) {
    for words in expected {
        assert!(has(printed, words), "{words:?} is not in:\n{printed}");
    }
}

/// The command that a link's warning gives for a group with offsets of its own.
pub fn reset_command<'a>(printed: &'a str, group: &str) -> Option<&'a str> {
    let warning = printed.lines().find(|line| line.starts_with(&format!("Warning: {group}: The group's offsets")))?;
    warning.split('`').nth(1)?.strip_prefix("raftsman ")
}

impl Side {
    pub fn call<T>(&self, call: impl AsyncFnOnce(Client) -> Result<T, ClientError>) -> Result<T, ClientError> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime starts");
        let options = ClientOptions { allow_auto_topic_creation: true, ..ClientOptions::default() };
        runtime.block_on(async { call(self.0.connect(options).await?).await })
    }

    /// Runs a `raftsman` command line.
    pub fn try_run(&self, line: &str) -> Result<String, String> {
        let words: Vec<&str> = line.split_whitespace().collect();
        Tools::at(&self.0).run(words[0], &words[1..])
    }

    #[track_caller]
    pub fn run(&self, line: &str) -> String {
        self.try_run(line).expect("the command succeeds")
    }

    #[track_caller]
    pub fn wait_for_output(&self, line: &str, expected: &str) -> String {
        let mut printed = String::new();
        let waited = try_wait_until(expected, WAIT_TIMEOUT, || {
            std::thread::sleep(Duration::from_millis(if printed.is_empty() { 0 } else { 100 }));
            printed = self.try_run(line).unwrap_or_else(|error| error);
            has(&printed, expected)
        });
        assert_eq!(waited, Ok(()), "{printed}");
        printed
    }

    #[track_caller]
    pub fn follow(&self, source: &Side, flags: &str) -> String {
        self.run(&format!("link create {LINK} --from {} {flags}", source.0.servers))
    }

    #[track_caller]
    pub fn promote(&self, flags: &str) -> String {
        self.run(&format!("link promote {LINK} --timeout-ms {} {flags}", WAIT_TIMEOUT.as_millis()))
    }

    /// Waits for a row of `describe`: topic, partition, state, copied offset, source end and lag, or a prefix of these.
    #[track_caller]
    pub fn wait_for_row(&self, row: &str) -> String {
        self.wait_for_output("link describe --partitions", &format!(" {row} "))
    }

    pub fn failing_health_check(&self) -> String {
        let mut health =
            RunningCommand::start(&["health", "--bootstrap-server", &self.0.servers, "--timeout-ms", "60000"], |_| {});
        assert_eq!(health.wait(WAIT_TIMEOUT).code(), Some(1));
        health.output()
    }

    pub fn create_topic(&self, name: &str, partitions: i32, settings: &[(&str, &str)]) {
        let configs = settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        Tools::at(&self.0).create(&NewTopic {
            name: name.to_owned(),
            partitions: Some(partitions),
            configs,
            ..NewTopic::default()
        });
    }

    /// Writes each word as a batch to partition 0.
    pub fn try_write(&self, topic: &str, values: &str) -> Result<(), ClientError> {
        self.call(async |client| {
            let producer = Producer::new(client, ProducerOptions::default());
            for value in values.split(' ') {
                producer.send(record(topic, 0, value)).await?.await?;
            }
            Ok(())
        })
    }

    #[track_caller]
    pub fn write(&self, topic: &str, values: &str) {
        self.try_write(topic, values).expect("the topic is writable");
    }

    #[track_caller]
    pub fn assert_read_only(&self, topic: &str) {
        let error = self.try_write(topic, "rejected").expect_err("the topic is a mirror");
        assert_has(&error.to_string(), &[LINK]);
        assert_eq!(error.code(), Some(ErrorCode::PolicyViolation));
    }

    /// Aborts any open transaction, and writes each word to the first partitions of `orders` in a new one.
    pub fn transact(&self, partitions: i32, values: &str, end: End) -> Result<(), ClientError> {
        self.call(async |client| {
            let options = TransactionOptions {
                transactional_id: "writer".to_owned(),
                timeout: 5 * WAIT_TIMEOUT,
                ..Default::default()
            };
            let mut producer = TransactionalProducer::start(client, options).await?;
            let mut transaction = producer.begin().await?;
            for partition in 0..partitions {
                for value in values.split(' ') {
                    transaction.send(record("orders", partition, value)).await?.await?;
                }
            }
            match end {
                End::Commit => transaction.commit().await,
                End::Abort => transaction.abort().await,
                End::LeaveOpen => Ok(()),
            }
        })
    }

    pub fn offset(&self, at: &TopicPartition, wanted: OffsetAt) -> i64 {
        let listed =
            self.call(async |client| client.list_offsets([at.clone()], wanted).await.remove(at).expect("a result"));
        listed.expect("the leader responds").expect("the offset exists").offset
    }

    /// All records of a partition without their leader epochs, which differ between clusters.
    pub fn records(&self, at: &TopicPartition, read_committed: bool) -> Vec<ConsumerRecord> {
        let from = self.offset(at, OffsetAt::Earliest);
        let mut request = ReadRequest { from, max_bytes: 1 << 20, max_wait: Duration::ZERO, read_committed };
        let records = self.call(async |client| {
            let mut records = Vec::new();
            loop {
                let read = client.read_records(at, request).await?;
                records.extend(read.records.into_iter().map(|record| ConsumerRecord { leader_epoch: 0, ..record }));
                if read.next >= read.end {
                    return Ok(records);
                }
                request.from = read.next;
            }
        });
        records.expect("the partition is readable")
    }

    /// The committed records of partition 0, as `OFFSET:VALUE` words.
    pub fn read(&self, topic: &str) -> String {
        let word = |record: &ConsumerRecord| {
            format!("{}:{}", record.offset, String::from_utf8_lossy(record.value.as_deref().unwrap_or_default()))
        };
        self.records(&at(topic, 0), true).iter().map(word).collect::<Vec<_>>().join(" ")
    }

    pub fn delete_records(&self, topic: &str, before: i64) {
        let at = at(topic, 0);
        wait_until("records to be deleted", WAIT_TIMEOUT, || {
            let deleted = self.call(async |client| {
                client.delete_records(&[(at.clone(), before)].into()).await.remove(&at).expect("a result")
            });
            match deleted {
                Ok(_) => true,
                // Kafka can time out this request after a broker has restarted.
                Err(error) if error.code() == Some(raftsman_types::ErrorCode::RequestTimedOut) => false,
                Err(error) => panic!("{error}"),
            }
        });
    }

    /// Overwrites a key of partition 0 until compaction has left a gap after the current end.
    pub fn compact(&self, topic: &str) {
        let end = self.offset(&at(topic, 0), OffsetAt::Latest);
        wait_until("compaction", WAIT_TIMEOUT, || {
            self.write(topic, "z z z");
            std::thread::sleep(Duration::from_millis(100));
            self.records(&at(topic, 0), false).iter().all(|record| record.offset != end)
        });
    }

    pub fn commit(&self, topic: &str, offset: i64) {
        self.call(async |client| client.alter_offsets(GROUP, &[(at(topic, 0), offset)].into()).await)
            .expect("the group can commit");
    }

    pub fn committed(&self, topic: &str) -> Option<i64> {
        let offsets = self.call(async |client| client.committed_offsets(GROUP).await).expect("offsets are readable");
        offsets.get(&at(topic, 0)).map(|committed| committed.offset)
    }
}
