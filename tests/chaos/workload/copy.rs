//! Producers, and a consumer group whose members copy their records to another topic. Copies and
//! the group's offsets are committed in one transaction, so each record must be copied exactly
//! once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use raftsman_client::{
    Client, ClientError, Consumer, ConsumerOptions, ConsumerRecord, GroupConsumer, GroupOptions, OffsetReset,
    ProducerRecord, StartAt, TransactionalProducer,
};
use raftsman_testkit::{Access, Found, History, Tools, read_committed_log, try_wait_until};
use raftsman_types::{ErrorCode, TopicPartition};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

use super::produce::{SentRecords, Writers};
use super::transactions::{expected, start};
use super::{
    Coordinated, GROUP, PARTITIONS, READ_TIMEOUT, TOPIC, Waits, Workload, WorkloadResult, ended, is_worth_a_try, judge,
    read_back, short_timeout,
};

const COPIES: &str = "copies";
/// The time between two records of a partition. The members have to keep up on a busy machine.
const PACE: Duration = Duration::from_millis(20);
const MEMBERS: usize = 2;
const POLL: Duration = Duration::from_millis(50);
/// The lowest value that brokers accept (`group.min.session.timeout.ms`).
const SESSION: Duration = Duration::from_secs(6);
const WAIT_TIMEOUT: Duration = Duration::from_secs(150);

pub struct CopyWorkload {
    access: Access,
    runtime: Handle,
    writers: Writers,
    tasks: Vec<JoinHandle<Result<(), String>>>,
    stop: Arc<AtomicBool>,
    /// From sending a record until a `read_committed` consumer gets its copy, for each partition.
    waits: Waits,
}

impl CopyWorkload {
    /// Starts producers, members, and a consumer of the copies.
    ///
    /// # Errors
    /// The topic for the copies cannot be created.
    pub fn start(access: &Access, runtime: &Handle) -> Result<CopyWorkload, String> {
        Tools::at(access).create_topic(COPIES, PARTITIONS as usize, 3);
        let client = access.client(short_timeout()).map_err(|error| error.to_string())?;
        runtime.block_on(client.topic(COPIES)).map_err(|error| error.to_string())?;
        let waits = Waits::of(PARTITIONS as usize);
        let writers = Writers::start(access, runtime, PARTITIONS, PACE, None);
        let stop = Arc::new(AtomicBool::new(false));
        let member = |number| runtime.spawn(copy_until_stopped(access.clone(), number, stop.clone()));
        let mut tasks: Vec<_> = (0..MEMBERS).map(member).collect();
        tasks.push(runtime.spawn(watch(access.clone(), writers.written.clone(), stop.clone(), waits.clone())));
        Ok(CopyWorkload { access: access.clone(), runtime: runtime.clone(), writers, tasks, stop, waits })
    }
}

impl Workload for CopyWorkload {
    fn waits(&self) -> &Waits {
        &self.waits
    }

    fn coordinated(&self) -> &'static [Coordinated] {
        &[Coordinated::Group(GROUP), Coordinated::Transactions("copier-0")]
    }

    fn finish(self: Box<Self>) -> Result<WorkloadResult, String> {
        let written = self.writers.finish(&self.runtime)?;
        let log = read_back(&self.runtime, &self.access, PARTITIONS)?;
        let judged = judge(&self.runtime, &self.access, PARTITIONS, &written.history())?;
        // The copies must equal the log.
        let mut history = History::default();
        log.iter().for_each(|record| history.ack(record.partition, record.name.clone()));
        let mut copies: Result<Vec<Found>, String> = Err("never read".to_owned());
        let copied = try_wait_until("every record to be copied", WAIT_TIMEOUT, || {
            let read = self.runtime.block_on(read_committed_log(&self.access, COPIES, PARTITIONS, READ_TIMEOUT));
            copies = read.map_err(|error| format!("the copies cannot be read: {error}"));
            copies.as_ref().is_ok_and(|copies| copies.len() >= log.len())
        });
        self.stop.store(true, Ordering::Relaxed);
        let mut faults: Vec<String> = copied.err().into_iter().collect();
        faults.extend(ended(&self.runtime, self.tasks, WAIT_TIMEOUT)?);
        let copies = copies?;
        let verdict = history.judge(&copies);
        let mut evidence = judged.evidence.clone();
        if !verdict.is_clean() {
            faults.push(format!("copies: {verdict}"));
            evidence += &format!("log: {log:#?}\ncopies: {copies:#?}\n");
        }
        Ok(WorkloadResult { faults, evidence, ..judged })
    }
}

/// Copies until it is stopped. After an error the member starts again, as a restarted process
/// would.
async fn copy_until_stopped(access: Access, number: usize, stop: Arc<AtomicBool>) -> Result<(), String> {
    while !stop.load(Ordering::Relaxed) {
        let client = match access.connect(short_timeout()).await {
            Ok(client) => client,
            Err(_) => {
                tokio::time::sleep(POLL).await;
                continue;
            }
        };
        let producer = start(&client, &format!("copier-{number}")).await?;
        match copy(client, producer, &stop).await {
            Ok(()) => return Ok(()),
            Err(error) => expected(&error).map_err(|error| format!("member {number} fails: {error}"))?,
        }
    }
    Ok(())
}

async fn copy(client: Client, mut producer: TransactionalProducer, stop: &AtomicBool) -> Result<(), ClientError> {
    let options = GroupOptions {
        group_id: GROUP.to_owned(),
        session_timeout: SESSION,
        rebalance_timeout: SESSION,
        heartbeat_interval: Duration::from_millis(500),
        auto_commit: false,
        ..GroupOptions::default()
    };
    let consumer = ConsumerOptions { offset_reset: OffsetReset::Earliest, ..ConsumerOptions::default() };
    let mut consumer = GroupConsumer::new(client, vec![TOPIC.into()], options, consumer);
    while !stop.load(Ordering::Relaxed) {
        let records = consumer.poll(POLL).await?;
        if records.is_empty() {
            continue;
        }
        if let Err(error) = copy_all(&mut producer, &consumer, &records).await {
            let is_replaced = matches!(
                error.code(),
                Some(ErrorCode::IllegalGeneration | ErrorCode::UnknownMemberId | ErrorCode::RebalanceInProgress)
            );
            if !is_replaced && !is_worth_a_try(&error) && !matches!(error, ClientError::Aborted { .. }) {
                return Err(error);
            }
            // Offsets that are fetched before the last transaction is settled could be stale.
            producer.settle().await?;
            consumer.rewind().await?;
        }
    }
    consumer.close().await
}

/// Copies records in one transaction, which also commits the offsets after them.
async fn copy_all(
    producer: &mut TransactionalProducer,
    consumer: &GroupConsumer,
    records: &[ConsumerRecord],
) -> Result<(), ClientError> {
    let mut offsets = BTreeMap::new();
    let mut transaction = producer.begin().await?;
    for record in records {
        let copy = ProducerRecord {
            topic: COPIES.into(),
            partition: Some(record.partition),
            value: record.value.clone(),
            ..ProducerRecord::default()
        };
        transaction.send(copy).await?;
        let at = TopicPartition { topic: record.topic.clone(), partition: record.partition };
        offsets.insert(at, record.offset + 1);
    }
    transaction.send_offsets(&consumer.group_metadata(), &offsets).await?;
    transaction.commit().await
}

/// Measures how long it takes until copies can be read.
async fn watch(access: Access, written: SentRecords, stop: Arc<AtomicBool>, waits: Waits) -> Result<(), String> {
    let client = access.client(short_timeout()).map_err(|error| error.to_string())?;
    let options = ConsumerOptions { read_committed: true, ..ConsumerOptions::default() };
    let mut consumer = Consumer::new(client, options);
    let at = |partition| (TopicPartition { topic: COPIES.into(), partition }, StartAt::Earliest);
    consumer.assign((0..PARTITIONS).map(at).collect()).await.map_err(|error| error.to_string())?;
    while !stop.load(Ordering::Relaxed) {
        let records = consumer.poll(POLL).await.map_err(|error| format!("the copies cannot be read: {error}"))?;
        for record in records {
            let name = String::from_utf8_lossy(record.value.as_deref().unwrap_or_default()).into_owned();
            if let Some(begun) = written.begun(&name) {
                waits.done(record.partition as usize, begun);
            }
        }
    }
    Ok(())
}
