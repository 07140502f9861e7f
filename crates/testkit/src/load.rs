use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use raftsman_client::{
    Client, ClientOptions, Consumer, ConsumerOptions, Delivery, Found, History, OffsetReset, Outcome, Producer,
    ProducerOptions, ProducerRecord, StartAt, Verdict,
};
use raftsman_types::TopicPartition;
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;

use crate::{Access, read_log};

/// How long to wait for records of a partition before reading ends.
const READ_TIMEOUT: Duration = Duration::from_secs(60);
/// An acked record that is still missing this long after the last record was read counts as lost.
const LOSS_TIMEOUT: Duration = Duration::from_secs(5);
/// A loss also takes this many empty polls, in case the whole machine was paused.
const EMPTY_POLLS: usize = 10;

#[derive(Debug, Clone)]
pub struct LoadOptions {
    /// An existing topic.
    pub topic: String,
    /// The number of partitions of the topic. Each is written by its own producer.
    pub partitions: i32,
    /// The limit of unacknowledged records for each partition.
    pub max_in_flight: usize,
    /// The least size of a record's value. The record's name is padded with blanks to this size.
    pub value_bytes: usize,
    /// The number of keys, which a partition's records use in turn ([`key_of`]). If 0, records have
    /// no key.
    pub keys: usize,
    pub client: ClientOptions,
    /// By default the producers are idempotent and use acks=all.
    pub producer: ProducerOptions,
}

impl LoadOptions {
    /// Options for short records, with up to 50 in flight for each partition.
    pub fn new(topic: &str, partitions: i32) -> LoadOptions {
        LoadOptions {
            topic: topic.to_owned(),
            partitions,
            max_in_flight: 50,
            value_bytes: 0,
            keys: 0,
            client: ClientOptions::default(),
            producer: ProducerOptions::default(),
        }
    }
}

/// A load of numbered records, with one producer for each partition. It remembers every ack, so
/// that lost, repeated and reordered records can be found afterwards.
pub struct Load {
    runtime: Runtime,
    shared: Arc<LoadProgress>,
    writers: Vec<JoinHandle<()>>,
    access: Access,
    options: LoadOptions,
}

#[derive(Debug)]
pub struct LoadReport {
    /// All records that were sent, with their acks.
    pub history: History,
    /// The errors of records that were not acknowledged, one line each. These records may be in the
    /// log or not.
    pub given_up: Vec<String>,
    /// The longest time between two acks of the same partition.
    pub longest_wait: Duration,
}

#[derive(Default)]
struct LoadProgress {
    history: Mutex<History>,
    given_up: Mutex<Vec<String>>,
    longest_wait: Mutex<Duration>,
    acks: AtomicUsize,
    stop: AtomicBool,
}

impl Load {
    pub fn start(access: impl Into<Access>, options: LoadOptions) -> Load {
        let access = access.into();
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime = builder.worker_threads(1).enable_all().build().expect("a runtime can be made");
        let shared = Arc::new(LoadProgress::default());
        let write = |partition| write_until_stopped(access.clone(), partition, options.clone(), shared.clone());
        let writers = (0..options.partitions).map(|partition| runtime.spawn(write(partition))).collect();
        Load { writers, runtime, shared, access, options }
    }

    /// The number of records that have been acknowledged so far.
    pub fn acks(&self) -> usize {
        self.shared.acks.load(Ordering::Relaxed)
    }

    /// Waits for this number of further acks.
    ///
    /// # Panics
    /// They do not arrive within `at_most`.
    #[track_caller]
    pub fn wait_for_acks(&self, more: usize, at_most: Duration) {
        let goal = self.acks() + more;
        crate::wait_until(&format!("{more} acks"), at_most, || self.acks() >= goal);
    }

    /// Stops the producers and waits for the outcome of every record.
    ///
    /// # Panics
    /// A producer's task has panicked.
    pub fn stop(mut self) -> LoadReport {
        self.end()
    }

    fn end(&mut self) -> LoadReport {
        self.shared.stop.store(true, Ordering::Relaxed);
        for writer in self.writers.drain(..) {
            self.runtime.block_on(writer).expect("the producer's task does not panic");
        }
        let take =
            |lines: &Mutex<Vec<String>>| std::mem::take(&mut *lines.lock().unwrap_or_else(PoisonError::into_inner));
        LoadReport {
            history: self.shared.history.lock().unwrap_or_else(PoisonError::into_inner).clone(),
            given_up: take(&self.shared.given_up),
            longest_wait: *self.shared.longest_wait.lock().unwrap_or_else(PoisonError::into_inner),
        }
    }

    /// [Stops](Load::stop) the producers, and checks that every record was acknowledged and is in
    /// the log once and in order.
    #[track_caller]
    pub fn stop_and_check(self) -> LoadReport {
        let (report, found) = self.stop_and_read();
        let verdict = report.history.judge(&found);
        assert!(verdict.is_clean(), "of {} acked: {verdict}", report.history.len());
        assert_eq!(report.given_up, Vec::<String>::new(), "every record is acknowledged in the end");
        report
    }

    /// [Stops](Load::stop) the producers and reads all records of the topic, ordered by partition
    /// and offset.
    ///
    /// # Panics
    /// A producer's task has panicked, or the topic cannot be read.
    pub fn stop_and_read(mut self) -> (LoadReport, Vec<Found>) {
        let report = self.end();
        let reading = read_all(&self.access, &self.options, &report.history);
        let found = self.runtime.block_on(reading);
        (report, found)
    }
}

/// Checks the records if the test is failing. A loss must be reported, so that the test is not
/// retried as a mere timeout.
impl Drop for Load {
    fn drop(&mut self) {
        if !std::thread::panicking() || self.writers.is_empty() {
            return;
        }
        let reading = read_log(&self.access, &self.options.topic, self.options.partitions, LOSS_TIMEOUT * 2);
        match self.runtime.block_on(reading) {
            Ok(mut found) => {
                found.iter_mut().for_each(|record| record.name.truncate(record.name.trim_end().len()));
                let verdict = self.shared.history.lock().unwrap_or_else(PoisonError::into_inner).judge(&found);
                // Ignore `unseen`: records are still being acknowledged after the read. Loads with
                // keys are for topics that remove records, so ignore `lost` there, too.
                let lost = if self.options.keys > 0 { Vec::new() } else { verdict.lost.clone() };
                if !(Verdict { unseen: Vec::new(), lost, ..verdict.clone() }).is_clean() {
                    eprintln!("broken: the log of {}: {verdict}", self.options.topic);
                }
            }
            Err(error) => eprintln!("the log of {} cannot be checked: {error}", self.options.topic),
        }
    }
}

/// The key of the record with this name, in a load with this number of keys.
///
/// # Panics
/// The name is not that of a load's record.
pub fn key_of(name: &str, keys: usize) -> usize {
    let number = name.split_once('-').and_then(|(_, number)| number.parse::<usize>().ok());
    number.expect("a load's records are named by partition and number") % keys
}

/// Writes numbered records to one partition, several at a time, and records their acks in order.
async fn write_until_stopped(access: Access, partition: i32, options: LoadOptions, shared: Arc<LoadProgress>) {
    // A node that has just been started may not respond yet.
    let client = access.client(options.client.clone()).expect("addresses are well formed");
    wait_for_topic(&client, &options.topic).await;
    let producer = Producer::new(client, options.producer.clone());
    let mut in_flight: VecDeque<(String, Delivery)> = VecDeque::new();
    let mut next = 0;
    let mut last_ack = Instant::now();
    while !shared.stop.load(Ordering::Relaxed) || !in_flight.is_empty() {
        if !shared.stop.load(Ordering::Relaxed) && in_flight.len() < options.max_in_flight {
            let name = format!("{partition}-{next}");
            let value = name.clone() + &" ".repeat(options.value_bytes.saturating_sub(name.len()));
            next += 1;
            let record = ProducerRecord {
                topic: options.topic.as_str().into(),
                partition: Some(partition),
                key: (options.keys > 0).then(|| key_of(&name, options.keys).to_string().into()),
                value: Some(value.into()),
                ..Default::default()
            };
            shared.history.lock().unwrap_or_else(PoisonError::into_inner).send(partition, &*name);
            in_flight.push_back((name, producer.send(record).await.expect("the topic is there")));
        } else if let Some((name, delivery)) = in_flight.pop_front() {
            match delivery.await {
                Ok(acked) => {
                    let outcome = Outcome::Acked(acked.offset);
                    shared.history.lock().unwrap_or_else(PoisonError::into_inner).settle(&name, outcome);
                    shared.acks.fetch_add(1, Ordering::Relaxed);
                }
                Err(error) => {
                    let line = format!("{name}: {error}");
                    shared.given_up.lock().unwrap_or_else(PoisonError::into_inner).push(line);
                }
            }
            let mut longest = shared.longest_wait.lock().unwrap_or_else(PoisonError::into_inner);
            *longest = longest.max(last_ack.elapsed());
            last_ack = Instant::now();
        }
    }
    producer.close().await;
}

/// Waits until the client can describe the topic. A broker that has just been restarted may not
/// know it yet.
async fn wait_for_topic(client: &Client, topic: &str) {
    let give_up = Instant::now() + READ_TIMEOUT;
    while let Err(error) = client.topic(topic).await {
        assert!(error.is_retriable() && Instant::now() < give_up, "topic {topic} is not known: {error}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Reads all records of all partitions, ordered by partition and offset. If acked records are
/// missing, it keeps reading for a while, because the high watermark of a new leader may lag
/// behind.
async fn read_all(access: &Access, options: &LoadOptions, history: &History) -> Vec<Found> {
    let client = access.client(ClientOptions::default()).expect("addresses are well formed");
    let from_the_start = ConsumerOptions { offset_reset: OffsetReset::Fail, ..Default::default() };
    let mut consumer = Consumer::new(client, from_the_start);
    let at = |partition| TopicPartition { topic: options.topic.as_str().into(), partition };
    let assigned = (0..options.partitions).map(|partition| (at(partition), StartAt::Earliest));
    consumer.assign(assigned.collect()).await.expect("the consumer runs");
    let mut found: Vec<Found> = Vec::new();
    let mut ends = vec![0; options.partitions as usize];
    let mut last_news = Instant::now();
    let mut empty_polls = 0;
    loop {
        let records = consumer.poll(Duration::from_millis(300)).await.expect("the partitions can be read");
        if !records.is_empty() {
            last_news = Instant::now();
            empty_polls = 0;
            for record in records {
                ends[record.partition as usize] = record.offset + 1;
                let value = String::from_utf8_lossy(record.value.as_deref().unwrap_or_default());
                let name = value.trim_end().to_owned();
                found.push(Found { partition: record.partition, offset: record.offset, name });
            }
            continue;
        }
        empty_polls += 1;
        let marks = consumer.high_watermarks().await.expect("the consumer runs");
        let at_the_ends =
            marks.len() == ends.len() && marks.iter().all(|(at, mark)| ends[at.partition as usize] >= *mark);
        if at_the_ends || last_news.elapsed() > READ_TIMEOUT {
            found.sort();
            let verdict = history.judge(&found);
            let all_there = verdict.lost.is_empty() && verdict.unseen.is_empty();
            if all_there || (last_news.elapsed() > LOSS_TIMEOUT && empty_polls >= EMPTY_POLLS) {
                return found;
            }
        }
    }
}
