use std::fs::File;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use raftsman_testkit::wait_until;
use rustix::process::{Pid, Signal, kill_process};

/// A running job, which can be killed and started again.
pub struct Job {
    command: Command,
    child: Child,
}

impl Job {
    /// Starts a job with its output in `directory`.
    pub fn start(command: &mut Command, directory: &Path) -> Result<Job, String> {
        // A new command, because one with pipes or files of its own could not be started twice.
        let mut own = Command::new(command.get_program());
        own.args(command.get_args()).stdin(Stdio::null());
        let log = File::options().create(true).append(true).open(directory.join("job.log")).map_err(said)?;
        own.stdout(log.try_clone().map_err(said)?).stderr(log);
        let child = own.spawn().map_err(said)?;
        Ok(Job { command: own, child })
    }

    /// # Errors
    /// The job has ended by itself.
    pub fn check(&mut self) -> Result<(), String> {
        match self.child.try_wait().map_err(said)? {
            Some(status) => Err(format!("the job ended by itself with {status}")),
            None => Ok(()),
        }
    }

    /// Sends SIGKILL to the job and starts it again.
    pub fn kill_and_restart(&mut self) -> Result<(), String> {
        self.check()?;
        self.child.kill().map_err(said)?;
        self.child.wait().map_err(said)?;
        self.child = self.command.spawn().map_err(said)?;
        Ok(())
    }

    /// Sends SIGTERM and waits until the job has ended.
    pub fn stop(mut self, at_most: Duration) -> Result<(), String> {
        self.check()?;
        let pid = Pid::from_child(&self.child);
        kill_process(pid, Signal::TERM).map_err(said)?;
        wait_until("the job to end", at_most, || !matches!(self.child.try_wait(), Ok(None)));
        Ok(())
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        // Fails only if the job has ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

pub fn said(error: impl std::fmt::Display) -> String {
    error.to_string()
}
