//! An idempotent producer for each partition. Afterwards the log is compared with the acks.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raftsman_client::{Delivery, Producer, ProducerOptions, ProducerRecord};
use raftsman_testkit::{Access, History, Outcome};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::MissedTickBehavior;

use super::{PARTITIONS, TOPIC, Waits, Workload, WorkloadResult, judge, short_timeout};

const MAX_IN_FLIGHT: usize = 20;
/// The usual time between two records of a partition. It limits the rate, so that clients leave
/// enough CPU to the brokers.
pub const PACE: Duration = Duration::from_millis(3);
const WAIT_TIMEOUT: Duration = Duration::from_secs(150);

/// The records that the producers have sent. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct SentRecords {
    history: Arc<Mutex<History>>,
    /// When each record was sent.
    begun: Arc<Mutex<HashMap<String, Instant>>>,
    stop: Arc<AtomicBool>,
}

/// The producers, one for each partition.
#[derive(Debug)]
pub struct Writers {
    pub written: SentRecords,
    tasks: Vec<JoinHandle<Result<(), String>>>,
}

impl SentRecords {
    /// The records that were sent so far, with their outcomes.
    pub fn history(&self) -> MutexGuard<'_, History> {
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// When a record was sent.
    pub fn begun(&self, name: &str) -> Option<Instant> {
        self.begun.lock().unwrap_or_else(PoisonError::into_inner).get(name).copied()
    }

    fn begin(&self, partition: i32, name: &str) -> Instant {
        self.history().send(partition, name);
        let now = Instant::now();
        self.begun.lock().unwrap_or_else(PoisonError::into_inner).insert(name.to_owned(), now);
        now
    }

    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }
}

impl Writers {
    /// Starts the producers, which send a record in each `pace`. `acks` records the time from
    /// sending each record to its ack.
    pub fn start(access: &Access, runtime: &Handle, partitions: i32, pace: Duration, acks: Option<Waits>) -> Writers {
        let written = SentRecords::default();
        let task = |partition| runtime.spawn(write(access.clone(), partition, pace, written.clone(), acks.clone()));
        let tasks = (0..partitions).map(task).collect();
        Writers { written, tasks }
    }

    /// Stops the producers and waits for the outcome of every record.
    ///
    /// # Errors
    /// A producer fails or does not stop.
    pub fn finish(self, runtime: &Handle) -> Result<SentRecords, String> {
        self.written.stop.store(true, Ordering::Relaxed);
        for task in self.tasks {
            let ended = runtime.block_on(async { tokio::time::timeout(WAIT_TIMEOUT, task).await });
            ended.map_err(|_| "a producer does not stop")?.map_err(|error| error.to_string())??;
        }
        Ok(self.written)
    }
}

/// Writes numbered records to one partition, several at a time.
async fn write(
    access: Access,
    partition: i32,
    pace: Duration,
    written: SentRecords,
    acks: Option<Waits>,
) -> Result<(), String> {
    let client = access.client(short_timeout()).map_err(|error| error.to_string())?;
    let options = ProducerOptions { request_timeout: Duration::from_secs(1), ..ProducerOptions::default() };
    let producer = Producer::new(client, options);
    let (sent, to_settle) = mpsc::channel(MAX_IN_FLIGHT);
    let settling = tokio::spawn(settle(partition, to_settle, written.clone(), acks));
    let mut pace = tokio::time::interval(pace);
    pace.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let mut number = 0;
    while !written.is_stopped() {
        pace.tick().await;
        let name = format!("{partition}-{number}");
        number += 1;
        let record = ProducerRecord {
            topic: TOPIC.into(),
            partition: Some(partition),
            value: Some(name.clone().into()),
            ..ProducerRecord::default()
        };
        let begun = written.begin(partition, &name);
        let delivery = producer.send(record).await.map_err(|error| format!("sending {name}: {error}"))?;
        sent.send((name, begun, delivery)).await.map_err(|_| "the task that waits for acks has ended")?;
    }
    drop(sent);
    settling.await.map_err(|error| error.to_string())?;
    producer.close().await;
    Ok(())
}

/// Waits for the acks of a partition's records. If a delivery fails, the record's outcome stays
/// unknown.
async fn settle(
    partition: i32,
    mut sent: mpsc::Receiver<(String, Instant, Delivery)>,
    written: SentRecords,
    acks: Option<Waits>,
) {
    while let Some((name, begun, delivery)) = sent.recv().await {
        let Ok(acked) = delivery.await else { continue };
        written.history().settle(&name, Outcome::Acked(acked.offset));
        if let Some(acks) = &acks {
            acks.done(partition as usize, begun);
        }
    }
}

pub struct ProduceWorkload {
    access: Access,
    runtime: Handle,
    writers: Writers,
    waits: Waits,
}

impl ProduceWorkload {
    pub fn start(access: &Access, runtime: &Handle) -> ProduceWorkload {
        let waits = Waits::of(PARTITIONS as usize);
        let writers = Writers::start(access, runtime, PARTITIONS, PACE, Some(waits.clone()));
        ProduceWorkload { access: access.clone(), runtime: runtime.clone(), writers, waits }
    }
}

impl Workload for ProduceWorkload {
    fn waits(&self) -> &Waits {
        &self.waits
    }

    fn finish(self: Box<Self>) -> Result<WorkloadResult, String> {
        let written = self.writers.finish(&self.runtime)?;
        let history = written.history();
        judge(&self.runtime, &self.access, PARTITIONS, &history)
    }
}
