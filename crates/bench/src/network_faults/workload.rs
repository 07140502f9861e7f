//! The applications and their input during one measurement.

use std::thread::sleep;
use std::time::Duration;

use raftsman_testkit::WAIT_TIMEOUT;

use super::applications::Process;
use super::feeder::Feeder;
use super::progress::Progress;
use crate::meter::monotonic_ms;
use crate::report::Result;

const READ_INTERVAL: Duration = Duration::from_millis(250);

pub struct Workload {
    pub feeder: Feeder,
    pub processes: Vec<Process>,
}

impl Workload {
    /// The name and progress of the feeder and of each application.
    pub fn progress(&self) -> impl Iterator<Item = (&str, &Progress)> {
        let applications = self.processes.iter().flat_map(|process| &process.applications);
        applications.map(|(name, progress)| (name.as_str(), progress)).chain([("feeder", &self.feeder.progress)])
    }

    /// Reads events until all that still run have worked since a time, or until `timeout` after that time.
    pub fn observe(&mut self, since_ms: f64, timeout: Duration) -> Result {
        loop {
            sleep(READ_INTERVAL);
            self.feeder.read_acks()?;
            self.processes.iter_mut().try_for_each(Process::read_events)?;
            let is_done = self.progress().all(|(_, each)| each.has_ended() || each.has_worked_since(since_ms));
            if is_done || monotonic_ms() > since_ms + timeout.as_secs_f64() * 1e3 {
                return Ok(());
            }
        }
    }

    /// Fails unless all applications work after `delay`.
    pub fn wait_until_working(&mut self, delay: Duration) -> Result {
        let since_ms = monotonic_ms() + delay.as_secs_f64() * 1e3;
        self.observe(since_ms, WAIT_TIMEOUT)?;
        match self.progress().find(|(_, progress)| !progress.has_worked_since(since_ms)) {
            Some((name, _)) => Err(format!("{name} does not work before the fault").into()),
            None => Ok(()),
        }
    }
}
