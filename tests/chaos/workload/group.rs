//! Producers, and a consumer group with two members that reads their records and commits offsets.
//! No record may be skipped, a new owner of a partition must not get committed records again, and
//! no member may jump back or ahead.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use raftsman_client::{ClientError, ConsumerOptions, GroupConsumer, GroupOptions, OffsetReset};
use raftsman_testkit::{Access, Found, try_wait_until};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

use super::produce::{PACE, SentRecords, Writers};
use super::{
    Coordinated, GROUP, PARTITIONS, TOPIC, Waits, Workload, WorkloadResult, ended, judge, read_back, short_timeout,
    until_stopped,
};

const MEMBERS: usize = 2;
const POLL: Duration = Duration::from_millis(100);
const COMMIT_EVERY: Duration = Duration::from_millis(250);
/// The lowest value that brokers accept (`group.min.session.timeout.ms`).
const SESSION: Duration = Duration::from_secs(6);
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

pub struct GroupWorkload {
    access: Access,
    runtime: Handle,
    writers: Writers,
    members: Vec<JoinHandle<Result<(), String>>>,
    stop: Arc<AtomicBool>,
    waits: Waits,
}

impl GroupWorkload {
    /// Starts writers and members.
    pub fn start(access: &Access, runtime: &Handle) -> GroupWorkload {
        // The time from sending a record until the group first reads it.
        let waits = Waits::of(PARTITIONS as usize);
        let writers = Writers::start(access, runtime, PARTITIONS, PACE, None);
        let stop = Arc::new(AtomicBool::new(false));
        let member = |_| {
            let member = GroupReader {
                access: access.clone(),
                written: writers.written.clone(),
                stop: Arc::clone(&stop),
                waits: waits.clone(),
            };
            runtime.spawn(member.run())
        };
        let members = (0..MEMBERS).map(member).collect();
        GroupWorkload { access: access.clone(), runtime: runtime.clone(), writers, members, stop, waits }
    }
}

impl Workload for GroupWorkload {
    fn waits(&self) -> &Waits {
        &self.waits
    }

    fn coordinated(&self) -> &'static [Coordinated] {
        &[Coordinated::Group(GROUP)]
    }

    fn finish(self: Box<Self>) -> Result<WorkloadResult, String> {
        let written = self.writers.finish(&self.runtime)?;
        let log = read_back(&self.runtime, &self.access, PARTITIONS)?;
        // If this fails, the verdict lists the records that were not read.
        let read =
            try_wait_until("the group to read everything", WAIT_TIMEOUT, || written.history().reads().has_all(&log));
        self.stop.store(true, Ordering::Relaxed);
        let mut faults: Vec<String> = read.err().into_iter().collect();
        faults.extend(ended(&self.runtime, self.members, WAIT_TIMEOUT)?);
        let history = written.history();
        let judged = judge(&self.runtime, &self.access, PARTITIONS, &history)?;
        Ok(WorkloadResult { faults, ..judged })
    }
}

struct GroupReader {
    access: Access,
    written: SentRecords,
    stop: Arc<AtomicBool>,
    waits: Waits,
}

impl GroupReader {
    /// Reads until it is stopped. After an error the member starts again with a new client, as a
    /// restarted process would.
    async fn run(self) -> Result<(), String> {
        until_stopped(&self.stop, || self.read()).await
    }

    async fn read(&self) -> Result<(), ClientError> {
        let client = self.access.connect(short_timeout()).await?;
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
        let mut reading = None;
        let mut commit_at = Instant::now() + COMMIT_EVERY;
        while !self.stop.load(Ordering::Relaxed) {
            let floor = self.written.history().reads().floor();
            let records = consumer.poll(POLL).await?;
            let place = (consumer.place().0.to_owned(), consumer.place().1);
            let reading = match &reading {
                Some((at, number)) if *at == place => *number,
                _ => {
                    let number = self.written.history().reads().begin(floor);
                    reading = Some((place, number));
                    number
                }
            };
            for record in &records {
                let name = String::from_utf8_lossy(record.value.as_deref().unwrap_or_default()).into_owned();
                if let Some(begun) = self.written.begun(&name) {
                    self.waits.done(record.partition as usize, begun);
                }
                let found = Found { partition: record.partition, offset: record.offset, name };
                self.written.history().reads().give(reading, found);
                consumer.processed(record);
            }
            if Instant::now() >= commit_at {
                commit_at = Instant::now() + COMMIT_EVERY;
                consumer.commit().await?;
                for (at, offset) in consumer.committed() {
                    self.written.history().reads().commit(at.partition, *offset);
                }
            }
        }
        consumer.close().await
    }
}
