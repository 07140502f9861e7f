//! Producers, and a share group with members that process their records. No record may be left out,
//! held by two members at the same time, or accepted twice.

mod ledger;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raftsman_client::{
    Acknowledgement, ClientError, ClientOptions, ConfigChange, ConfigResource, ResourceKind, Settled, ShareConsumer,
    ShareOffset, ShareOptions, ShareRecord,
};
use raftsman_types::ErrorCode;
use tokio::runtime::Handle;

use raftsman_testkit::{Access, try_wait_until};

use super::hazards::{self, Pause, RunningMembers, sessions_of};
use super::produce::{PACE, SentRecords, Writers};
use super::{
    Coordinated, PARTITIONS, TOPIC, Waits, Workload, WorkloadResult, ended, judge, read_back, short_timeout,
    until_stopped,
};
use ledger::{HeldPeriod, Ledger, RecordId};

const GROUP: &str = "workers";
/// How many members there are without hazards.
const MEMBERS: usize = 6;
const POLL: Duration = Duration::from_millis(100);
const WAIT_TIMEOUT: Duration = Duration::from_secs(90);
/// After this many polls a member leaves and rejoins, without acknowledging its last records.
const POLLS: usize = 40;
/// The lock duration if members are paused. It is shorter than a pause.
const LOCK_MS: &str = "5000";

/// Settings that the nodes need if members are killed and paused.
pub fn settings() -> Vec<(String, String)> {
    let names = ["min.record.lock.duration.ms", "record.lock.duration.ms"];
    let locks = names.map(|name| (format!("group.share.{name}"), LOCK_MS.to_owned()));
    sessions_of("share").into_iter().chain(locks).collect()
}

pub struct QueueWorkload {
    access: Access,
    runtime: Handle,
    writers: Writers,
    members: RunningMembers,
    has_hazards: bool,
    ledger: Arc<Mutex<Ledger>>,
    stop: Arc<AtomicBool>,
    waits: Waits,
}

impl QueueWorkload {
    /// Starts writers and members. With `hazards`, the seed of their choices, members are killed,
    /// paused and added.
    ///
    /// # Errors
    /// The group cannot be told to begin with the first record.
    pub fn start(access: &Access, runtime: &Handle, hazards: Option<u64>) -> Result<QueueWorkload, String> {
        runtime.block_on(configure(access)).map_err(|error| error.to_string())?;
        // The time from sending a record until a member gets it.
        let waits = Waits::of(PARTITIONS as usize);
        // Each acknowledgement is stored by three brokers, too.
        let writers = Writers::start(access, runtime, PARTITIONS, PACE * 3, None);
        let (stop, ledger) = (Arc::new(AtomicBool::new(false)), Arc::<Mutex<Ledger>>::default());
        let member = QueueWorker {
            access: access.clone(),
            written: writers.written.clone(),
            ledger: Arc::clone(&ledger),
            stop: Arc::clone(&stop),
            waits: waits.clone(),
            pause: Pause::default(),
            started: Instant::now(),
        };
        let spawner = runtime.clone();
        let start = move |pause| spawner.spawn(QueueWorker { pause, ..member.clone() }.run());
        let count = if hazards.is_some() { hazards::MEMBERS } else { MEMBERS };
        let members = RunningMembers::start(runtime, count, hazards.unwrap_or_default(), start);
        let (access, runtime, has_hazards) = (access.clone(), runtime.clone(), hazards.is_some());
        Ok(QueueWorkload { access, runtime, writers, members, has_hazards, ledger, stop, waits })
    }
}

/// Waits until the group has finished all records, also those whose holders are gone.
fn wait_for_the_end(runtime: &Handle, access: &Access) -> Result<(), String> {
    let client = access.client(short_timeout()).map_err(|error| error.to_string())?;
    let mut offsets = None;
    let is_at_end = || {
        offsets = runtime.block_on(client.share_offsets(GROUP)).ok();
        let is_done = |offset: &ShareOffset| offset.lag == Some(0);
        offsets.as_ref().is_some_and(|all| all.len() == PARTITIONS as usize && all.values().all(is_done))
    };
    try_wait_until("the share group to finish all records", WAIT_TIMEOUT, is_at_end)
        .map_err(|error| format!("{error}: {offsets:?}"))
}

async fn configure(access: &Access) -> Result<(), ClientError> {
    let client = access.client(ClientOptions::default())?;
    let group = ConfigResource { kind: ResourceKind::Group, name: GROUP.to_owned() };
    let set = |name: &str, value: &str| ConfigChange::Set(name.to_owned(), value.to_owned());
    // A high limit, so that records which faults cause to be redelivered are not given up.
    let changes = [set("share.auto.offset.reset", "earliest"), set("share.delivery.count.limit", "10")];
    client.alter_configs(&group, &changes).await
}

impl Workload for QueueWorkload {
    fn waits(&self) -> &Waits {
        &self.waits
    }

    fn coordinated(&self) -> &'static [Coordinated] {
        &[Coordinated::Group(GROUP)]
    }

    fn start_hazards(&self) {
        if self.has_hazards {
            self.members.start_hazards();
        }
    }

    fn finish(self: Box<Self>) -> Result<WorkloadResult, String> {
        let written = self.writers.finish(&self.runtime)?;
        let members = self.members.finish()?;
        let log = read_back(&self.runtime, &self.access, PARTITIONS)?;
        let is_processed = || {
            let ledger = lock(&self.ledger);
            log.iter().all(|found| ledger.has((found.partition, found.offset)))
        };
        let processed = try_wait_until("the share group to process everything", WAIT_TIMEOUT, is_processed);
        let processed = processed.and_then(|()| wait_for_the_end(&self.runtime, &self.access));
        self.stop.store(true, Ordering::Relaxed);
        let mut faults: Vec<String> = processed.err().into_iter().collect();
        faults.extend(ended(&self.runtime, members, WAIT_TIMEOUT)?);
        let ledger = lock(&self.ledger);
        let left_out = log.iter().filter(|found| !ledger.has((found.partition, found.offset)));
        faults.extend(left_out.take(5).map(|found| format!("nobody has processed {found:?}")));
        faults.extend(ledger.faults().into_iter().take(5));
        let judged = judge(&self.runtime, &self.access, PARTITIONS, &written.history())?;
        let evidence = if faults.is_empty() { judged.evidence } else { format!("{ledger:#?}\n{}", judged.evidence) };
        Ok(WorkloadResult { faults, evidence, ..judged })
    }
}

fn lock(ledger: &Mutex<Ledger>) -> MutexGuard<'_, Ledger> {
    ledger.lock().unwrap_or_else(PoisonError::into_inner)
}

#[derive(Clone)]
struct QueueWorker {
    access: Access,
    written: SentRecords,
    ledger: Arc<Mutex<Ledger>>,
    stop: Arc<AtomicBool>,
    waits: Waits,
    pause: Pause,
    /// All times are counted from here.
    started: Instant,
}

impl QueueWorker {
    /// Joins again and again until it is stopped.
    async fn run(self) -> Result<(), String> {
        until_stopped(&self.stop, || self.process()).await
    }

    async fn process(&self) -> Result<(), ClientError> {
        let client = self.access.connect(short_timeout()).await?;
        let options = ShareOptions { group_id: GROUP.to_owned(), max_wait: POLL, max_records: 50, is_strict: false };
        let mut consumer = ShareConsumer::new(client, vec![TOPIC.into()], options);
        let number = lock(&self.ledger).number();
        let mut held = BTreeMap::new();
        let mut result = Ok(());
        for _ in 0..POLLS {
            let records = match consumer.poll(POLL).await {
                Ok(records) => records,
                Err(error) => {
                    result = Err(error);
                    break;
                }
            };
            // Before the new records, because one of them may have been released.
            self.settle(&mut held, consumer.settled());
            let from = self.started.elapsed();
            for record in &records {
                let Some(said) = self.process_one(record) else { continue };
                let record_id = (record.record.partition, record.record.offset);
                let hold = HeldPeriod { member: number, from, until: self.started.elapsed(), said };
                lock(&self.ledger).said(record_id, &hold);
                held.insert(record_id, hold);
                consumer.acknowledge(record, said);
            }
            if self.stop.load(Ordering::Relaxed) {
                break;
            }
            // Other members get the records while this one still believes that it holds them.
            self.pause.take().await;
        }
        self.settle(&mut held, consumer.close().await);
        result
    }

    /// Enters the outcomes of acknowledgements in the ledger.
    fn settle(&self, held: &mut BTreeMap<RecordId, HeldPeriod>, settled: Vec<Settled>) {
        let mut ledger = lock(&self.ledger);
        for settled in settled {
            let record_id = (settled.partition.partition, settled.offset);
            let Some(hold) = held.remove(&record_id) else { continue };
            match settled.error {
                None => ledger.stored(record_id, hold),
                // Others have the record.
                Some(error) if error.code() == Some(ErrorCode::InvalidRecordState) => ledger.rejected(record_id, &hold),
                Some(_) => {}
            }
        }
    }

    /// Chooses the acknowledgement for a record, if any.
    fn process_one(&self, record: &ShareRecord) -> Option<Acknowledgement> {
        let name = String::from_utf8_lossy(record.record.value.as_deref().unwrap_or_default()).into_owned();
        if let Some(begun) = self.written.begun(&name) {
            self.waits.done(record.record.partition as usize, begun);
        }
        // On their first delivery some records are released, and some are not acknowledged.
        match (record.deliveries, record.record.offset % 10) {
            (1, 3) => Some(Acknowledgement::Release),
            (1, 7) if self.stop.load(Ordering::Relaxed) => None,
            _ => Some(Acknowledgement::Accept),
        }
    }
}
