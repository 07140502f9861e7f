//! Producers whose transactions write to every partition, and a `read_committed` consumer. Each
//! transaction must count as a whole or not at all, and the consumer must not be held up.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raftsman_client::{
    Client, ClientError, Consumer, ConsumerOptions, OffsetReset, ProducerOptions, ProducerRecord, StartAt, Transaction,
    TransactionHistory, TransactionOptions, TransactionOutcome, TransactionalProducer,
};
use raftsman_testkit::{Access, Found, read_committed_log, try_wait_until};
use raftsman_types::{ErrorCode, TopicPartition};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tokio::time::MissedTickBehavior;

use super::{
    Coordinated, PARTITIONS, READ_TIMEOUT, TOPIC, Waits, Workload, WorkloadResult, is_worth_a_try, short_timeout,
};

const PRODUCERS: usize = 2;
/// One of this many transactions is aborted on purpose.
const ABORTED_EVERY: usize = 5;
const PACE: Duration = Duration::from_millis(10);
const POLL: Duration = Duration::from_millis(100);
const WAIT_TIMEOUT: Duration = Duration::from_secs(150);

pub struct TransactionsWorkload {
    access: Access,
    runtime: Handle,
    shared: TransactionLog,
    producers: Vec<JoinHandle<Result<(), String>>>,
    reader: JoinHandle<Result<(), String>>,
}

#[derive(Clone)]
struct TransactionLog {
    history: Arc<Mutex<TransactionHistory>>,
    /// When the transaction of each record began.
    begun: Arc<Mutex<HashMap<String, Instant>>>,
    stop: Arc<AtomicBool>,
    stop_reading: Arc<AtomicBool>,
    /// From the beginning of a transaction until the consumer gets its record, for each partition.
    waits: Waits,
}

impl TransactionLog {
    fn history(&self) -> MutexGuard<'_, TransactionHistory> {
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn begun(&self) -> MutexGuard<'_, HashMap<String, Instant>> {
        self.begun.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl TransactionsWorkload {
    pub fn start(access: &Access, runtime: &Handle) -> TransactionsWorkload {
        let shared = TransactionLog {
            history: Arc::default(),
            begun: Arc::default(),
            stop: Arc::default(),
            stop_reading: Arc::default(),
            waits: Waits::of(PARTITIONS as usize),
        };
        let produce = |number| runtime.spawn(produce(access.clone(), number, shared.clone()));
        let producers = (0..PRODUCERS).map(produce).collect();
        let reader = runtime.spawn(read(access.clone(), shared.clone()));
        TransactionsWorkload { access: access.clone(), runtime: runtime.clone(), shared, producers, reader }
    }
}

impl Workload for TransactionsWorkload {
    fn waits(&self) -> &Waits {
        &self.shared.waits
    }

    fn coordinated(&self) -> &'static [Coordinated] {
        &[Coordinated::Transactions("writer-0")]
    }

    fn finish(self: Box<Self>) -> Result<WorkloadResult, String> {
        self.shared.stop.store(true, Ordering::Relaxed);
        let end = |what: &str, task: JoinHandle<Result<(), String>>| {
            let ended = self.runtime.block_on(async { tokio::time::timeout(WAIT_TIMEOUT, task).await });
            ended.map_err(|_| format!("{what} does not stop"))?.map_err(|error| error.to_string())?
        };
        for task in self.producers {
            end("a transactional producer", task)?;
        }
        self.shared.stop_reading.store(true, Ordering::Relaxed);
        end("the read_committed consumer", self.reader)?;
        let history = self.shared.history();
        let mut outcome = WorkloadResult::default();
        // If this fails, the verdict has the records that are missing.
        let _ = try_wait_until("every transaction to be visible", READ_TIMEOUT, || {
            let log = self.runtime.block_on(read_committed_log(&self.access, TOPIC, PARTITIONS, READ_TIMEOUT));
            let Ok(found) = log.inspect_err(|error| outcome.faults = vec![error.to_string()]) else { return false };
            let verdict = history.judge(&found);
            let evidence = if verdict.is_clean() { String::new() } else { format!("{history:#?}\nfound: {found:#?}") };
            let (acked, indeterminate) = (history.committed(), history.indeterminate(&found));
            let is_complete = verdict.lost.is_empty() && verdict.torn.is_empty();
            outcome = WorkloadResult { acked, indeterminate, verdict, evidence, faults: Vec::new() };
            is_complete
        });
        Ok(outcome)
    }
}

/// Options of a transactional producer whose requests time out after a second.
pub fn options(transactional_id: String) -> TransactionOptions {
    TransactionOptions {
        transactional_id,
        timeout: Duration::from_secs(10),
        producer: ProducerOptions { request_timeout: Duration::from_secs(1), ..ProducerOptions::default() },
    }
}

/// Starts a transactional producer, again and again until that succeeds.
pub async fn start(client: &Client, transactional_id: &str) -> Result<TransactionalProducer, String> {
    loop {
        match TransactionalProducer::start(client.clone(), options(transactional_id.to_owned())).await {
            Ok(producer) => return Ok(producer),
            // Released nodes that are being upgraded know no transactions.
            Err(error) if is_worth_a_try(&error) || error.code() == Some(ErrorCode::UnsupportedVersion) => {
                tokio::time::sleep(POLL).await;
            }
            Err(error) => return Err(format!("{transactional_id} does not start: {error}")),
        }
    }
}

/// Writes one transaction after the other.
async fn produce(access: Access, number: usize, shared: TransactionLog) -> Result<(), String> {
    let client = access.client(short_timeout()).map_err(|error| error.to_string())?;
    let transactional_id = format!("writer-{number}");
    let mut producer = start(&client, &transactional_id).await?;
    let mut pace = tokio::time::interval(PACE);
    pace.set_missed_tick_behavior(MissedTickBehavior::Skip);
    for count in 0.. {
        pace.tick().await;
        if shared.stop.load(Ordering::Relaxed) {
            break;
        }
        let transaction = match producer.begin().await {
            Ok(transaction) => transaction,
            // Its transaction took too long, or its coordinator was away for too long.
            Err(error) if error.is_fenced() || is_worth_a_try(&error) => {
                producer = start(&client, &transactional_id).await?;
                continue;
            }
            Err(error) => return Err(format!("{transactional_id} cannot begin: {error}")),
        };
        write(transaction, number, count, &shared).await.map_err(|error| format!("{transactional_id}: {error}"))?;
    }
    // Its last transaction may be open.
    let settled = producer.settle().await;
    if settled.is_err() {
        start(&client, &transactional_id).await?;
    }
    Ok(())
}

/// Writes two records to each partition and ends the transaction.
async fn write(
    mut transaction: Transaction<'_>,
    number: usize,
    count: usize,
    shared: &TransactionLog,
) -> Result<(), String> {
    let noted = shared.history().begin(number);
    let begun = Instant::now();
    for index in 0..2 * PARTITIONS {
        let partition = index % PARTITIONS;
        let name = format!("{number}-{count}-{index}");
        shared.history().send(noted, partition, name.clone());
        shared.begun().insert(name.clone(), begun);
        let record = ProducerRecord {
            topic: TOPIC.into(),
            partition: Some(partition),
            value: Some(name.into()),
            ..ProducerRecord::default()
        };
        if let Err(error) = transaction.send(record).await {
            // The next transaction aborts this one first, whatever becomes of the call here.
            let _ = transaction.abort().await;
            shared.history().end(noted, TransactionOutcome::Aborted);
            return expected(&error);
        }
    }
    if count % ABORTED_EVERY == ABORTED_EVERY - 1 {
        let aborted = transaction.abort().await;
        shared.history().end(noted, TransactionOutcome::Aborted);
        return aborted.or_else(|error| expected(&error));
    }
    match transaction.commit().await {
        Ok(()) => shared.history().end(noted, TransactionOutcome::Committed),
        Err(ClientError::Aborted { cause }) => {
            shared.history().end(noted, TransactionOutcome::Aborted);
            return expected(&cause);
        }
        Err(error) => return expected(&error),
    }
    Ok(())
}

/// Fails for errors that no fault explains.
pub fn expected(error: &ClientError) -> Result<(), String> {
    let is_explained = is_worth_a_try(error) || error.is_fenced() || matches!(error, ClientError::Closed);
    if is_explained { Ok(()) } else { Err(error.to_string()) }
}

/// Reads every partition with `read_committed` until it is stopped. After an error it goes on with
/// a new consumer.
async fn read(access: Access, shared: TransactionLog) -> Result<(), String> {
    let client = access.client(short_timeout()).map_err(|error| error.to_string())?;
    let mut next: BTreeMap<i32, i64> = (0..PARTITIONS).map(|partition| (partition, 0)).collect();
    while !shared.stop_reading.load(Ordering::Relaxed) {
        match read_on(&client, &mut next, &shared).await {
            Ok(()) => return Ok(()),
            Err(error) if is_worth_a_try(&error) => tokio::time::sleep(POLL).await,
            Err(error) => return Err(format!("the read_committed consumer fails: {error}")),
        }
    }
    Ok(())
}

async fn read_on(client: &Client, next: &mut BTreeMap<i32, i64>, shared: &TransactionLog) -> Result<(), ClientError> {
    let options =
        ConsumerOptions { read_committed: true, offset_reset: OffsetReset::Fail, ..ConsumerOptions::default() };
    let mut consumer = Consumer::new(client.clone(), options);
    let at = |(partition, offset): (&i32, &i64)| {
        (TopicPartition { topic: TOPIC.into(), partition: *partition }, StartAt::Offset(*offset))
    };
    consumer.assign(next.iter().map(at).collect()).await?;
    while !shared.stop_reading.load(Ordering::Relaxed) {
        for record in consumer.poll(POLL).await? {
            next.insert(record.partition, record.offset + 1);
            let name = String::from_utf8_lossy(record.value.as_deref().unwrap_or_default()).into_owned();
            if let Some(begun) = shared.begun().get(&name) {
                shared.waits.done(record.partition as usize, *begun);
            }
            shared.history().give(Found { partition: record.partition, offset: record.offset, name });
        }
    }
    Ok(())
}
