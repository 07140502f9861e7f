//! librdkafka's idempotent producer with default settings. Afterwards the log is compared with the
//! acks.

use std::io::{BufRead, BufReader};
use std::process::{Child, ChildStdout, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use raftsman_testkit::{Access, History, Need, Outcome, WAIT_TIMEOUT, python, try_wait_until};
use tempfile::NamedTempFile;
use tokio::runtime::Handle;

use super::{TOPIC, Waits, Workload, WorkloadResult, judge};

const RECORDS_PER_SECOND: &str = "600";

/// The producer's process and its acks.
pub struct Rdkafka {
    access: Access,
    runtime: Handle,
    child: Child,
    listener: JoinHandle<Result<(), String>>,
    /// The producer's own log.
    log: NamedTempFile,
    history: Arc<Mutex<History>>,
    partitions: i32,
    waits: Waits,
}

impl Rdkafka {
    /// Starts the producer. `settings` override librdkafka's defaults.
    ///
    /// # Errors
    /// librdkafka cannot be installed or started.
    pub fn start(access: &Access, runtime: &Handle, partitions: i32, settings: &[&str]) -> Result<Rdkafka, String> {
        Need::Python.provide()?;
        let log = NamedTempFile::new().map_err(|error| error.to_string())?;
        let said = log.reopen().map_err(|error| error.to_string())?;
        let mut child = python("chaos/python/rdkafka_produce.py")
            .args([&access.servers, TOPIC, &partitions.to_string(), RECORDS_PER_SECOND])
            .args(access.identity.librdkafka_settings())
            .args(settings)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(said)
            .spawn()
            .map_err(|error| format!("the producer cannot be started: {error}"))?;
        let output = child.stdout.take().ok_or("the producer has no output")?;
        let (history, waits) = (Arc::default(), Waits::of(partitions as usize));
        let listener = {
            let (history, waits) = (Arc::clone(&history), waits.clone());
            std::thread::spawn(move || listen(output, &history, &waits))
        };
        let (access, runtime) = (access.clone(), runtime.clone());
        Ok(Rdkafka { access, runtime, child, listener, log, history, partitions, waits })
    }
}

impl Workload for Rdkafka {
    fn waits(&self) -> &Waits {
        &self.waits
    }

    fn finish(mut self: Box<Self>) -> Result<WorkloadResult, String> {
        drop(self.child.stdin.take());
        let child = &mut self.child;
        let ended = try_wait_until("the producer to end", WAIT_TIMEOUT, || {
            child.try_wait().is_ok_and(|status| status.is_some())
        });
        if ended.is_err() {
            self.child.kill().map_err(|error| error.to_string())?;
            self.child.wait().map_err(|error| error.to_string())?;
        }
        self.listener.join().map_err(|_| "the producer's listener panicked")??;
        ended?;
        let history = self.history.lock().unwrap_or_else(PoisonError::into_inner);
        let mut outcome = judge(&self.runtime, &self.access, self.partitions, &history)?;
        if !outcome.evidence.is_empty() {
            outcome.evidence += &std::fs::read_to_string(self.log.path()).map_err(|error| error.to_string())?;
        }
        Ok(outcome)
    }
}

/// Parses the producer's output until it ends.
fn listen(output: ChildStdout, history: &Mutex<History>, waits: &Waits) -> Result<(), String> {
    let clock = ProducerClock::now();
    let mut begun = std::collections::HashMap::new();
    for line in BufReader::new(output).lines().map_while(Result::ok) {
        let unreadable = || format!("the producer printed {line:?}");
        let words: Vec<&str> = line.split(' ').collect();
        let mut history = history.lock().unwrap_or_else(PoisonError::into_inner);
        match words[..] {
            ["send", partition, name, when] => {
                history.send(partition.parse().map_err(|_| unreadable())?, name);
                begun.insert(name.to_owned(), clock.instant(when).ok_or_else(unreadable)?);
            }
            ["ack", partition, name, offset, when] => {
                let offset = offset.parse().map_err(|_| unreadable())?;
                history.settle(name, Outcome::Acked(Some(offset)));
                let lane = partition.parse().map_err(|_| unreadable())?;
                let ended = clock.instant(when).ok_or_else(unreadable)?;
                if let Some(begun) = begun.remove(name) {
                    waits.done_at(lane, begun, ended);
                }
            }
            // The producer gave up, so it is not known whether the record was written.
            ["fail", ..] => (),
            _ => return Err(unreadable()),
        }
    }
    Ok(())
}

/// Converts times of the machine's monotonic clock, which the producer prints, to `Instant`s of
/// this process.
struct ProducerClock {
    instant: Instant,
    milliseconds: f64,
}

impl ProducerClock {
    fn now() -> ProducerClock {
        let now = rustix::time::clock_gettime(rustix::time::ClockId::Monotonic);
        ProducerClock { instant: Instant::now(), milliseconds: now.tv_sec as f64 * 1e3 + now.tv_nsec as f64 / 1e6 }
    }

    fn instant(&self, printed: &str) -> Option<Instant> {
        let later = (printed.parse::<f64>().ok()? - self.milliseconds) / 1e3;
        match later < 0.0 {
            true => self.instant.checked_sub(Duration::from_secs_f64(-later)),
            false => Some(self.instant + Duration::from_secs_f64(later)),
        }
    }
}
