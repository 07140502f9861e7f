//! What clients do while faults happen, and what must be true afterwards.

pub mod catalog;
mod copy;
mod group;
mod hazards;
mod members;
mod produce;
mod queue;
mod rdkafka;
mod topics;
mod transactions;
mod waits;

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use raftsman_client::{ClientError, ClientOptions, Found, History, Indeterminate, Verdict};
use raftsman_testkit::{Access, read_log};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

pub use rdkafka::Rdkafka;
pub use waits::Waits;

pub const TOPIC: &str = "orders";
pub const PARTITIONS: i32 = 3;
/// The consumer group that reads the topic.
pub const GROUP: &str = "readers";

/// How long to read the log again if acked records are missing. They may be above the high
/// watermark of a new leader.
const READ_AGAIN: Duration = Duration::from_secs(20);
const READ_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a member that ended stays away.
const RESTART_PAUSE: Duration = Duration::from_millis(100);

/// The result of a workload.
#[derive(Debug, Default)]
pub struct WorkloadResult {
    /// The number of acknowledged records, or of acknowledged changes of topics.
    pub acked: usize,
    /// Records whose outcome is not known.
    pub indeterminate: Indeterminate,
    /// Lost, duplicated and reordered records.
    pub verdict: Verdict,
    /// Other errors, one line each.
    pub faults: Vec<String>,
    /// Details for finding the cause. Kept if there are errors.
    pub evidence: String,
}

impl WorkloadResult {
    /// Describes the violations that clients saw, if any.
    pub fn failure(&self) -> Option<String> {
        if self.verdict.is_clean() && self.faults.is_empty() {
            return None;
        }
        Some(format!("{}; {}", self.verdict, self.faults.join("; ")))
    }
}

/// Something that a broker coordinates for clients.
#[derive(Debug, Clone, Copy)]
pub enum Coordinated {
    /// A consumer group.
    Group(&'static str),
    /// The transactions of a transactional id.
    Transactions(&'static str),
}

/// Running clients. [`finish`](Workload::finish) stops them.
pub trait Workload {
    fn waits(&self) -> &Waits;

    /// What the clients use coordinators for.
    fn coordinated(&self) -> &'static [Coordinated] {
        &[]
    }

    /// Begins to kill, pause and add clients, if the workload has such hazards. Called with each
    /// fault of the cluster.
    fn start_hazards(&self) {}

    /// Whether the clients wait until every node knows transactions. Released programs do not.
    fn needs_transactions(&self) -> bool {
        self.coordinated().iter().any(|what| matches!(what, Coordinated::Transactions(_)))
    }

    /// Stops the clients and checks what they saw.
    ///
    /// # Errors
    /// A client does not stop, or the log cannot be read.
    fn finish(self: Box<Self>) -> Result<WorkloadResult, String>;
}

/// Waits until members that were told to stop have ended. Returns their errors.
///
/// # Errors
/// A member panicked.
fn ended(
    runtime: &Handle,
    members: Vec<JoinHandle<Result<(), String>>>,
    at_most: Duration,
) -> Result<Vec<String>, String> {
    let mut faults = Vec::new();
    for member in members {
        match runtime.block_on(async { tokio::time::timeout(at_most, member).await }) {
            Err(_) => faults.push("a member does not stop".to_owned()),
            Ok(ended) => faults.extend(ended.map_err(|error| error.to_string())?.err()),
        }
    }
    Ok(faults)
}

/// Options of a client whose requests time out after a second.
pub fn short_timeout() -> ClientOptions {
    ClientOptions { request_timeout: Duration::from_secs(1), ..ClientOptions::default() }
}

/// Whether a failed call should be retried. It may have taken effect nevertheless.
pub fn is_worth_a_try(error: &ClientError) -> bool {
    error.is_retriable() || matches!(error, ClientError::TimedOut { .. })
}

/// Starts a member again each time that it ends, until all are stopped.
///
/// # Errors
/// It fails for good, or again and again.
async fn until_stopped<F: Future<Output = Result<(), ClientError>>>(
    stop: &AtomicBool,
    member: impl Fn() -> F,
) -> Result<(), String> {
    let mut failures = 0;
    while !stop.load(Ordering::Relaxed) {
        match member().await {
            Ok(()) => {}
            Err(error) if is_worth_a_try(&error) => failures += 1,
            Err(error) => return Err(format!("a member fails: {error}")),
        }
        if failures > 100 {
            return Err("a member fails again and again".to_owned());
        }
        tokio::time::sleep(RESTART_PAUSE).await;
    }
    Ok(())
}

/// Reads the whole log and compares it with the records that were sent, and with those that
/// consumers got meanwhile.
fn judge(runtime: &Handle, access: &Access, partitions: i32, history: &History) -> Result<WorkloadResult, String> {
    let started = Instant::now();
    loop {
        let found = read_back(runtime, access, partitions)?;
        let verdict = history.judge(&found);
        if verdict.unseen.is_empty() || started.elapsed() > READ_AGAIN {
            let evidence =
                if verdict.is_clean() { String::new() } else { format!("{history:#?}\nfound: {found:#?}\n") };
            let (acked, indeterminate) = (history.len(), history.indeterminate(&found));
            return Ok(WorkloadResult { acked, indeterminate, verdict, evidence, ..WorkloadResult::default() });
        }
    }
}

fn read_back(runtime: &Handle, access: &Access, partitions: i32) -> Result<Vec<Found>, String> {
    let started = Instant::now();
    loop {
        match runtime.block_on(read_log(access, TOPIC, partitions, READ_TIMEOUT)) {
            Ok(found) => return Ok(found),
            Err(error) if error.is_retriable() && started.elapsed() < READ_AGAIN => (),
            Err(error) => return Err(format!("the log cannot be read back: {error}")),
        }
    }
}
