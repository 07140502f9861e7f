//! Producers. They retry through every fault, so a record that is not acknowledged fails the test.

use std::time::{Duration, SystemTime};

use raftsman_client::{
    ClientError, Delivery, Producer, ProducerOptions, ProducerRecord, TransactionOptions, TransactionalProducer,
};
use raftsman_testkit::{WAIT_TIMEOUT, timed_out};
use raftsman_types::TopicPartition;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::model::{Content, Outcome, Records};
use super::requests::Requests;
use super::steps::Shape;

pub const DAY_MS: i64 = 86_400_000;
pub const SEGMENT_BYTES: usize = 1024;

/// The records of one action for one partition.
#[derive(Clone)]
pub struct Write {
    at: TopicPartition,
    age_days: i64,
    contents: Vec<Content>,
}

impl Write {
    /// `id` makes the values unique.
    pub fn new(id: u64, at: TopicPartition, first_key: u64, age_days: i64, shape: Shape) -> Write {
        let count = match shape {
            Shape::Overwrites => 30,
            Shape::Values => 3,
            Shape::Tombstones => 2,
        };
        let content = |index: u64| Content {
            key: (first_key + index % 6).to_string(),
            value: (shape != Shape::Tombstones && index % 10 != 7).then(|| format!("{id}-{index:.<50}")),
        };
        Write { at, age_days, contents: (0..count).map(content).collect() }
    }

    fn records(&self) -> Vec<ProducerRecord> {
        let now_ms = now_ms();
        let record = |content: &Content| ProducerRecord {
            topic: self.at.topic.clone(),
            partition: Some(self.at.partition),
            timestamp_ms: Some(now_ms - self.age_days * DAY_MS),
            key: Some(content.key.clone().into()),
            value: content.value.clone().map(Into::into),
            headers: Vec::new(),
        };
        self.contents.iter().map(record).collect()
    }

    async fn acknowledged(self, deliveries: Vec<Delivery>) -> Result<Records, ClientError> {
        let mut records = Records::new();
        for (delivery, content) in deliveries.into_iter().zip(self.contents) {
            let offset = delivery.await?.offset.expect("an acknowledgement has an offset");
            assert!(records.insert(offset, content).is_none(), "offset {offset} was acknowledged twice");
        }
        Ok(records)
    }

    pub fn send(self, requests: &Requests) -> Records {
        succeeded(requests.runtime.block_on(async {
            let (producer, mut deliveries) = (Producer::new(requests.client(WAIT_TIMEOUT), options()), Vec::new());
            for record in self.records() {
                deliveries.push(producer.send(record).await?);
            }
            self.acknowledged(deliveries).await
        }))
    }
}

pub fn now_ms() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().expect("the clock is after 1970").as_millis() as i64
}

fn options() -> ProducerOptions {
    ProducerOptions { batch_bytes: SEGMENT_BYTES / 2, linger: Duration::from_millis(5), ..ProducerOptions::default() }
}

fn succeeded<T>(result: Result<T, ClientError>) -> T {
    result.unwrap_or_else(|error| match error {
        ClientError::TimedOut { .. } => panic!("{}: {error}", timed_out("a producer", WAIT_TIMEOUT)),
        _ => panic!("a producer failed: {error}"),
    })
}

enum Command {
    Write(Write),
    End(Outcome),
}

/// A transaction that stays open over several steps. A task owns it, because it borrows its producer.
pub struct OpenTransaction {
    pub id: u64,
    commands: UnboundedSender<Command>,
    results: UnboundedReceiver<Result<Records, ClientError>>,
}

impl OpenTransaction {
    pub fn begin(requests: &Requests, producer: usize, id: u64) -> OpenTransaction {
        let ((commands, mut inbox), (outbox, results)) = (unbounded_channel(), unbounded_channel());
        let (transactional_id, timeout) = (format!("producer-{producer}"), Duration::from_hours(48));
        let options = TransactionOptions { transactional_id, timeout, producer: options() };
        let starting = TransactionalProducer::start(requests.client(WAIT_TIMEOUT), options);
        let mut producer = succeeded(requests.runtime.block_on(starting));
        requests.runtime.spawn(async move {
            let running = async {
                let mut transaction = producer.begin().await?;
                loop {
                    match inbox.recv().await.ok_or(ClientError::Closed)? {
                        Command::Write(write) => {
                            let mut deliveries = Vec::new();
                            for record in write.records() {
                                deliveries.push(transaction.send(record).await?);
                            }
                            let _ = outbox.send(write.acknowledged(deliveries).await);
                        }
                        Command::End(Outcome::Committed) => return transaction.commit().await,
                        Command::End(_) => return transaction.abort().await,
                    }
                }
            };
            let ended = running.await;
            let _ = outbox.send(ended.map(|()| Records::new()));
        });
        OpenTransaction { id, commands, results }
    }

    pub fn send(&mut self, write: Write) -> Records {
        self.execute(Command::Write(write))
    }

    pub fn end(mut self, outcome: Outcome) {
        self.execute(Command::End(outcome));
    }

    fn execute(&mut self, command: Command) -> Records {
        // If the task has ended, its error is the next result.
        let _ = self.commands.send(command);
        succeeded(self.results.blocking_recv().unwrap_or(Err(ClientError::Closed)))
    }
}
