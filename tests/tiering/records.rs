//! Numbered records, written and read with our own client.

use std::ops::Range;
use std::sync::LazyLock;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use raftsman_client::{
    Consumer, ConsumerOptions, Delivery, Lane, OffsetReset, Producer, ProducerOptions, ProducerRecord, StartAt,
    Transaction, TransactionOptions, TransactionalProducer,
};
use raftsman_protocol::Request;
use raftsman_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic, PartitionData};
use raftsman_testkit::{WAIT_TIMEOUT, wait_until};
use raftsman_types::TopicPartition;

use super::rig::Rig;

/// A batch has up to two records.
pub const RECORD_BYTES: usize = 8_000;

/// The number of a record whose time is in half an hour. Searches by time also find the markers of
/// transactions, unless the records are newer.
pub const FUTURE: i64 = 540_000;

/// A record's offset and number.
pub type Row = (i64, i64);

pub fn at(topic: &str) -> TopicPartition {
    TopicPartition { topic: topic.into(), partition: 0 }
}

/// Record 0 is an hour old, and each further one ten milliseconds newer.
pub fn time_of(number: i64) -> i64 {
    static NOW: LazyLock<Duration> =
        LazyLock::new(|| SystemTime::now().duration_since(UNIX_EPOCH).expect("it is later than 1970"));
    NOW.as_millis() as i64 - 3_600_000 + 10 * number
}

pub fn record(at: &TopicPartition, number: i64) -> ProducerRecord {
    ProducerRecord {
        topic: at.topic.clone(),
        partition: Some(at.partition),
        timestamp_ms: Some(time_of(number)),
        value: Some(format!("{number:<RECORD_BYTES$}").into()),
        ..ProducerRecord::default()
    }
}

pub fn number_in(value: &[u8]) -> i64 {
    String::from_utf8_lossy(value.trim_ascii()).parse().expect("the value is a number")
}

/// A request that does not wait, for about one batch from each of these offsets.
pub fn fetch_of(offsets: &[(&TopicPartition, i64)]) -> FetchRequest {
    let topic = |&(at, fetch_offset): &(&TopicPartition, i64)| {
        let wanted =
            FetchPartition { partition: at.partition, fetch_offset, partition_max_bytes: 20_000, ..Default::default() };
        FetchTopic { topic: at.topic.clone().into(), partitions: vec![wanted], ..FetchTopic::default() }
    };
    let topics = offsets.iter().map(topic).collect();
    FetchRequest {
        replica_id: -1,
        session_epoch: -1,
        max_bytes: 1 << 20,
        isolation_level: 1,
        topics,
        ..Default::default()
    }
}

/// The same request, but it waits for this many bytes.
pub fn waiting_for(min_bytes: i32, request: FetchRequest) -> FetchRequest {
    FetchRequest { min_bytes, max_wait_ms: WAIT_TIMEOUT.as_millis() as i32 / 2, ..request }
}

pub fn bytes_in(fetched: &PartitionData) -> usize {
    fetched.records.as_ref().map_or(0, |records| records.len())
}

async fn acknowledged(deliveries: Vec<(Delivery, i64)>) -> Vec<Row> {
    let mut rows = Vec::new();
    for (delivery, number) in deliveries {
        let offset = delivery.await.expect("the record is acknowledged").offset;
        rows.push((offset.expect("the answer has its offset"), number));
    }
    rows
}

impl Rig {
    pub fn write(&self, at: &TopicPartition, numbers: Range<i64>) -> Vec<Row> {
        self.write_records(numbers, |number| record(at, number))
    }

    pub fn write_records(&self, numbers: Range<i64>, record: impl Fn(i64) -> ProducerRecord) -> Vec<Row> {
        self.runtime.block_on(async {
            let (producer, mut deliveries) =
                (Producer::new(self.client.clone(), ProducerOptions::default()), Vec::new());
            for number in numbers {
                deliveries.push((producer.send(record(number)).await.expect("the topic is there"), number));
            }
            acknowledged(deliveries).await
        })
    }

    pub fn transactional_producer(&self, id: &str) -> TransactionalProducer {
        let options = TransactionOptions { transactional_id: id.to_owned(), ..TransactionOptions::default() };
        self.runtime.block_on(TransactionalProducer::start(self.client.clone(), options)).expect("a producer starts")
    }

    pub fn write_in(&self, transaction: &mut Transaction<'_>, at: &TopicPartition, numbers: Range<i64>) -> Vec<Row> {
        self.runtime.block_on(async {
            let mut deliveries = Vec::new();
            for number in numbers {
                deliveries.push((transaction.send(record(at, number)).await.expect("it is open"), number));
            }
            acknowledged(deliveries).await
        })
    }

    /// A `read_committed` consumer that fails if its offset is out of range.
    pub fn consumer(&self, at: &TopicPartition, start: StartAt) -> Consumer {
        let (offset_reset, max_wait) = (OffsetReset::Fail, Duration::from_millis(50));
        let options = ConsumerOptions { offset_reset, max_wait, read_committed: true, ..ConsumerOptions::default() };
        self.runtime.block_on(async {
            let consumer = Consumer::new(self.client.clone(), options);
            consumer.assign(vec![(at.clone(), start)]).await.expect("it runs");
            consumer
        })
    }

    /// What a consumer gets until it has this record, which is the partition's last.
    #[track_caller]
    pub fn read_through(&self, mut consumer: Consumer, last: i64) -> Vec<Row> {
        let mut rows: Vec<Row> = Vec::new();
        wait_until(&format!("record {last}"), WAIT_TIMEOUT, || {
            let records = self.runtime.block_on(consumer.poll(Duration::from_secs(1))).expect("it is in range");
            rows.extend(records.iter().map(|it| (it.offset, number_in(it.value.as_deref().unwrap_or_default()))));
            rows.last().is_some_and(|(_, number)| *number == last)
        });
        rows
    }

    /// Checks that these are all committed records from a start on.
    #[track_caller]
    pub fn assert_reads(&self, at: &TopicPartition, start: StartAt, rows: &[Row]) {
        assert_eq!(self.read_through(self.consumer(at, start), rows[rows.len() - 1].1), rows);
    }

    /// Sends one request to a partition's leader.
    pub fn request<R: Request>(&self, at: &TopicPartition, request: &R, version: i16) -> R::Response {
        let leader = self.cluster.tools().leader(&at.topic, at.partition);
        let response = self.runtime.block_on(async {
            self.client.connection(leader, Lane::Fetch).await?.request_slow(request, version, WAIT_TIMEOUT).await
        });
        response.expect("the leader answers")
    }

    pub fn fetch(&self, at: &TopicPartition, request: &FetchRequest) -> Vec<PartitionData> {
        self.request(at, request, 12).responses.into_iter().flat_map(|topic| topic.partitions).collect()
    }
}
