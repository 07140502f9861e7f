use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

use raftsman_testkit::{java, timed_out};

use super::job::{Job, said};

const RECORDS_PER_SECOND: &str = "300";
/// Longer than any of the jobs needs to go on after a fault.
const WAIT_TIMEOUT: Duration = Duration::from_secs(300);

/// The program that writes a job's input and checks its output (`tests/ecosystem/judge`).
pub struct Judge {
    child: Child,
    commands: Option<ChildStdin>,
    lines: Receiver<String>,
    written: u64,
    seen: u64,
}

impl Judge {
    pub fn start(bootstrap: &str, input: &str, output: &str, directory: &Path) -> Result<Judge, String> {
        let log = File::create(directory.join("judge.log")).map_err(said)?;
        let mut command = java("ecosystem/judge", "Judge", "-Xmx128m")?;
        command.args([bootstrap, input, output, RECORDS_PER_SECOND]);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log);
        let mut child = command.spawn().map_err(said)?;
        let commands = child.stdin.take();
        let printed = child.stdout.take().ok_or("the judge has no output")?;
        let (sender, lines) = mpsc::channel();
        std::thread::spawn(move || {
            // Ends when either side has ended.
            BufReader::new(printed).lines().map_while(Result::ok).all(|line| sender.send(line).is_ok())
        });
        Ok(Judge { child, commands, lines, written: 0, seen: 0 })
    }

    /// Waits until the output has a record whose input is written after this call.
    pub fn wait_for_output(&mut self, job: &mut Job) -> Result<(), String> {
        // Older lines may not count all input that has been written.
        while self.lines.try_recv().is_ok() {}
        self.wait(job, |_, line| line.starts_with("written "))?;
        let wanted = self.written + 1;
        self.wait(job, |judge, _| judge.seen >= wanted)
    }

    /// Stops the input and waits until the output has everything.
    pub fn complete(&mut self, job: &mut Job) -> Result<(), String> {
        let commands = self.commands.as_mut().ok_or("the judge has finished")?;
        commands.write_all(b"stop\n").map_err(said)?;
        self.wait(job, |_, line| line == "complete")
    }

    /// Checks what the job wrote until it ended, and returns the number of records in its output.
    pub fn finish(mut self) -> Result<u64, String> {
        self.commands = None;
        while !self.next_line(WAIT_TIMEOUT)?.starts_with("exact ") {}
        Ok(self.seen)
    }

    /// Reads lines until one ends the wait. Fails if the job has ended, or the output stands still.
    fn wait(&mut self, job: &mut Job, mut is_over: impl FnMut(&Judge, &str) -> bool) -> Result<(), String> {
        let mut last_progress = Instant::now();
        loop {
            let before = self.seen;
            let line = self.next_line(WAIT_TIMEOUT.saturating_sub(last_progress.elapsed()))?;
            if self.seen > before {
                last_progress = Instant::now();
            }
            if is_over(self, &line) {
                return Ok(());
            }
            job.check()?;
        }
    }

    fn next_line(&mut self, at_most: Duration) -> Result<String, String> {
        let line = self.lines.recv_timeout(at_most).map_err(|error| {
            let counts = format!("{} of {} records", self.seen, self.written);
            match error {
                mpsc::RecvTimeoutError::Timeout => timed_out(&format!("more output than {counts}"), WAIT_TIMEOUT),
                mpsc::RecvTimeoutError::Disconnected => format!("the output is wrong after {counts}: see judge.log"),
            }
        })?;
        self.note(&line);
        Ok(line)
    }

    /// Takes the numbers from a line such as `written 100 seen 90`.
    fn note(&mut self, line: &str) {
        if let ["written", written, "seen", seen] = line.split(' ').collect::<Vec<_>>()[..] {
            self.written = written.parse().unwrap_or(self.written);
            self.seen = seen.parse().unwrap_or(self.seen);
        }
    }
}

impl Drop for Judge {
    fn drop(&mut self) {
        // Fails only if the program has ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
