//! A producer and a consumer group with default settings.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use raftsman_client::{
    Client, ClientError, ClientOptions, ConsumerOptions, GroupConsumer, GroupOptions, OffsetReset, Producer,
    ProducerOptions, ProducerRecord, Security,
};
use raftsman_testkit::WAIT_TIMEOUT;
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::chaos::Waits;

pub const TOPIC: &str = "orders";
const GROUP: &str = "billing";
/// The time between two records of a partition.
const PACE: Duration = Duration::from_millis(50);
const POLL: Duration = Duration::from_millis(100);
const RESTART_PAUSE: Duration = Duration::from_millis(200);
const LEAVE_TIMEOUT: Duration = Duration::from_secs(10);

/// A client that fails is restarted, as a supervisor would restart its process.
#[derive(Clone)]
pub struct Applications {
    pub servers: String,
    pub security: Security,
    partitions: i32,
    /// For each partition, the records that the group has read, with the times when they were sent.
    progress: Waits,
    /// A record's value is the time from this instant until it was sent, in microseconds.
    epoch: Instant,
}

pub struct RunningApplications {
    runtime: Runtime,
    consumer: JoinHandle<()>,
    is_stopping: Arc<AtomicBool>,
}

impl Applications {
    pub fn new(servers: String, partitions: usize) -> Applications {
        let (security, progress) = (Security::Plaintext, Waits::of(partitions));
        Applications { servers, security, partitions: partitions as i32, progress, epoch: Instant::now() }
    }

    pub fn start(&self) -> RunningApplications {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("a runtime starts");
        for partition in 0..self.partitions {
            let applications = self.clone();
            runtime.spawn(async move {
                while let Err(error) = applications.produce(partition).await {
                    eprintln!("the producer of partition {partition} failed: {error}");
                    sleep(RESTART_PAUSE).await;
                }
            });
        }
        let is_stopping = Arc::new(AtomicBool::new(false));
        let consumer = runtime.spawn(self.clone().consume(is_stopping.clone()));
        RunningApplications { runtime, consumer, is_stopping }
    }

    /// Whether the group has read, from every partition, a record that was sent after this instant.
    pub fn have_worked_since(&self, instant: Instant) -> bool {
        self.progress.behind(instant).is_empty()
    }

    fn client(&self) -> Client {
        let options = ClientOptions { security: self.security.clone(), ..ClientOptions::default() };
        Client::unconnected(&self.servers, options).expect("the addresses are well formed")
    }

    async fn produce(&self, partition: i32) -> Result<(), ClientError> {
        let producer = Producer::new(self.client(), ProducerOptions::default());
        loop {
            let value = Some(self.epoch.elapsed().as_micros().to_string().into());
            let record =
                ProducerRecord { topic: TOPIC.into(), partition: Some(partition), value, ..Default::default() };
            producer.send(record).await?.await?;
            sleep(PACE).await;
        }
    }

    async fn consume(self, is_stopping: Arc<AtomicBool>) {
        while !is_stopping.load(Ordering::Relaxed) {
            let group = GroupOptions { group_id: GROUP.to_owned(), ..GroupOptions::default() };
            let options = ConsumerOptions { offset_reset: OffsetReset::Earliest, ..ConsumerOptions::default() };
            let mut consumer = GroupConsumer::new(self.client(), vec![TOPIC.into()], group, options);
            if let Err(error) = self.poll(&mut consumer, &is_stopping).await {
                eprintln!("the consumer failed: {error}");
            }
            if !matches!(timeout(LEAVE_TIMEOUT, consumer.close()).await, Ok(Ok(()))) {
                eprintln!("the consumer could not leave its group");
            }
            sleep(RESTART_PAUSE).await;
        }
    }

    async fn poll(&self, consumer: &mut GroupConsumer, is_stopping: &AtomicBool) -> Result<(), ClientError> {
        while !is_stopping.load(Ordering::Relaxed) {
            for record in consumer.poll(POLL).await? {
                // Tests write other values, too.
                if let Ok(micros) = String::from_utf8_lossy(record.value.as_deref().unwrap_or_default()).parse() {
                    self.progress.done(record.partition as usize, self.epoch + Duration::from_micros(micros));
                }
                consumer.processed(&record);
            }
        }
        Ok(())
    }
}

impl RunningApplications {
    /// Commits and leaves the group, so that the next member does not wait for this one's session to expire.
    pub fn stop(self) {
        self.is_stopping.store(true, Ordering::Relaxed);
        let stopped = self.runtime.block_on(async { timeout(WAIT_TIMEOUT, self.consumer).await });
        stopped.expect("the consumer stops").expect("the consumer does not panic");
    }
}
