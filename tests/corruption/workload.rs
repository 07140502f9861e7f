//! Transactions on a plain, a compacted and a tiered topic, and the records that they have to leave.

use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_client::{
    Client, ClientOptions, Consumer, ConsumerOptions, ElectionType, NewTopic, OffsetAt, OffsetReset, ProducerRecord,
    StartAt, TransactionOptions, TransactionalProducer,
};
use raftsman_testkit::{ProcessCluster, WAIT_TIMEOUT, try_wait_until};
use raftsman_types::TopicPartition;
use tokio::runtime::Runtime;

const COMPACTED: &str = "compacted";
const TIERED: &str = "tiered";
const TOPICS: [(&str, &[(&str, &str)]); 3] = [
    ("plain", &[]),
    (COMPACTED, &[("cleanup.policy", "compact"), ("min.cleanable.dirty.ratio", "0.1")]),
    (TIERED, &[("remote.storage.enable", "true"), ("local.retention.bytes", "20000")]),
];
const GROUP: &str = "readers";
const KEYS: u64 = 25;
const RECORD_BYTES: usize = 600;
/// How many records of a partition stay when the older ones are deleted.
const KEPT_RECORDS: usize = 100;

/// A record's offset and number.
type Row = (i64, u64);

pub struct Workload {
    runtime: Runtime,
    client: Client,
    producer: TransactionalProducer,
    committed: BTreeMap<TopicPartition, Vec<Row>>,
    group_offsets: BTreeMap<TopicPartition, i64>,
    next_number: u64,
}

fn record(at: &TopicPartition, number: u64) -> ProducerRecord {
    ProducerRecord {
        topic: at.topic.clone(),
        partition: Some(at.partition),
        key: Some((number % KEYS).to_string().into()),
        value: Some(format!("{number:<RECORD_BYTES$}").into()),
        ..ProducerRecord::default()
    }
}

impl Workload {
    /// Creates the topics. Each node is the preferred leader of one partition of each.
    pub fn start(cluster: &ProcessCluster) -> Workload {
        let mut committed = BTreeMap::new();
        for (name, own) in TOPICS {
            let settings = [("internal.segment.bytes", "12000"), ("index.interval.bytes", "1000")].iter().chain(own);
            let configs = settings.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
            let assignments = vec![vec![1, 2, 3], vec![2, 3, 1], vec![3, 1, 2]];
            cluster.tools().create(&NewTopic { name: name.to_owned(), assignments, configs, ..NewTopic::default() });
            cluster.tools().wait_until_in_sync(name, 3);
            committed.extend((0..3).map(|partition| (TopicPartition { topic: name.into(), partition }, Vec::new())));
        }
        let runtime = Runtime::new().expect("a runtime can be made");
        let connected = runtime.block_on(Client::connect(&cluster.bootstrap_servers(), ClientOptions::default()));
        let client = connected.expect("a node responds");
        let options = TransactionOptions { transactional_id: "writer".to_owned(), ..TransactionOptions::default() };
        let producer = runtime.block_on(TransactionalProducer::start(client.clone(), options)).expect("it starts");
        Workload { runtime, client, producer, committed, group_offsets: BTreeMap::new(), next_number: 0 }
    }

    /// Aborts one transaction and commits another on all partitions, and commits group offsets.
    pub fn write(&mut self) {
        let Workload { runtime, client, producer, committed, group_offsets, next_number } = self;
        runtime.block_on(async {
            for (count, commits) in [(2, false), (4, true)] {
                let mut transaction = producer.begin().await.expect("a transaction begins");
                let mut deliveries = Vec::new();
                for (at, rows) in committed.iter_mut() {
                    let mut sent = Vec::new();
                    for number in *next_number..*next_number + count {
                        sent.push((transaction.send(record(at, number)).await.expect("it is open"), number));
                    }
                    deliveries.push((rows, sent));
                }
                *next_number += count;
                for (rows, sent) in deliveries {
                    for (delivery, number) in sent {
                        let offset = delivery.await.expect("the record is acknowledged").offset.expect("it has one");
                        rows.extend(commits.then_some((offset, number)));
                    }
                }
                let ended = if commits { transaction.commit().await } else { transaction.abort().await };
                ended.expect("the transaction ends");
            }
            *group_offsets = committed.iter().map(|(at, rows)| (at.clone(), rows[rows.len() - 1].0)).collect();
            client.alter_offsets(GROUP, group_offsets).await.expect("the offsets are committed");
        });
    }

    /// Deletes old records, so that late trials cost as much as early ones.
    pub fn delete_old_records(&mut self) {
        let mut starts = BTreeMap::new();
        for (at, rows) in self.committed.iter_mut().filter(|(at, _)| &*at.topic != COMPACTED) {
            rows.drain(..rows.len().saturating_sub(KEPT_RECORDS));
            starts.insert(at.clone(), rows[0].0);
        }
        for (at, deleted) in self.runtime.block_on(self.client.delete_records(&starts)) {
            deleted.unwrap_or_else(|error| panic!("the old records of {at} cannot be deleted: {error}"));
        }
    }

    /// Whether each tiered partition has records that are only in object storage.
    pub fn has_remote_records(&self) -> bool {
        let tiered = self.committed.keys().filter(|at| &*at.topic == TIERED).cloned();
        let starts = self.runtime.block_on(self.client.list_offsets(tiered, OffsetAt::EarliestLocal));
        starts.into_values().all(|start| start.is_ok_and(|start| start.is_some_and(|start| start.offset > 0)))
    }

    /// Lets each node lead again, so that clients read its files. A replica that is under repair may
    /// lose the election.
    pub fn elect_preferred_leaders(&self) {
        if let Err(error) = self.runtime.block_on(self.client.elect_leaders(ElectionType::Preferred, None)) {
            eprintln!("  no preferred leaders: {error}");
        }
    }

    /// Checks that a `read_committed` consumer gets every committed record and no other, and that the
    /// group has its offsets. `meanwhile` is called between polls.
    pub fn assert_readable(&self, mut meanwhile: impl FnMut()) {
        let (offset_reset, max_wait) = (OffsetReset::Fail, Duration::from_millis(50));
        let options = ConsumerOptions { offset_reset, max_wait, read_committed: true, ..ConsumerOptions::default() };
        let mut consumer = self.runtime.block_on(async { Consumer::new(self.client.clone(), options) });
        let starts = self.committed.iter().map(|(at, rows)| (at.clone(), StartAt::Offset(rows[0].0))).collect();
        self.runtime.block_on(consumer.assign(starts)).expect("the consumer runs");
        let mut read: BTreeMap<_, Vec<Row>> = self.committed.keys().map(|at| (at.clone(), Vec::new())).collect();
        let reached = try_wait_until("the last record of each partition", WAIT_TIMEOUT, || {
            meanwhile();
            let polled = self.runtime.block_on(consumer.poll(Duration::from_millis(200)));
            for record in polled.expect("a consumer gets retriable errors at most") {
                let number = String::from_utf8_lossy(record.value.as_deref().unwrap_or_default()).trim().parse();
                let at = TopicPartition { topic: record.topic, partition: record.partition };
                read.entry(at).or_default().push((record.offset, number.expect("the value is a number")));
            }
            self.committed.iter().all(|(at, rows)| read[at].last() >= rows.last())
        });
        for (at, rows) in &self.committed {
            let newest: BTreeMap<u64, &Row> = rows.iter().map(|row| (row.1 % KEYS, row)).collect();
            let may_be_gone = |row: &Row| &*at.topic == COMPACTED && newest[&(row.1 % KEYS)] != row;
            let expected = rows.iter().filter(|row| !may_be_gone(row) || read[at].binary_search(row).is_ok());
            assert_eq!(read[at], expected.copied().collect::<Vec<_>>(), "{at}: {reached:?}");
        }
        let offsets = self.runtime.block_on(self.client.committed_offsets(GROUP)).expect("the coordinator responds");
        assert_eq!(offsets.into_iter().map(|(at, it)| (at, it.offset)).collect::<BTreeMap<_, _>>(), self.group_offsets);
    }
}
