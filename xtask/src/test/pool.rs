//! Runs tests side by side, each in a process group and a temporary directory of its own.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::ops::ControlFlow;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process_group};
use signal_hook::consts::{SIGHUP, SIGINT, SIGQUIT, SIGTERM};
use tempfile::TempDir;

use super::catalog::{Test, Tier};
use super::verdict::{Verdict, judge};
use crate::cargo::{CHECKED_PROFILE, TestProgram};
use crate::root::target;

/// How many tests run at a time per core. Tests with clusters wait about half of the time.
const TESTS_PER_CORE: usize = 2;
/// The nodes of these tests exceed their own timeouts beside other tests.
const RUN_ALONE: [&str; 3] = [
    // The nodes are emulated.
    "tests/platforms::the_demo_loses_nothing_on_arm64_linux",
    // The scheduler may give Docker's cgroup only as much CPU time as one thread of another test.
    "tests/docker::compose_",
    // Without optimization, parsing such a schema takes a large part of the registry's 10 s.
    "tests/cluster::proxy::memory::the_largest_schemas_fit",
];
const POLL_INTERVAL: Duration = Duration::from_millis(4);

/// A test that has ended.
pub struct Run {
    pub test: Test,
    pub verdict: Verdict,
    pub took: Duration,
    /// The CPU time of the test and of the processes that it waited for. Unlike `took`, it hardly
    /// depends on the tests beside it.
    pub cpu: Duration,
    /// The file with its output.
    pub log: PathBuf,
}

pub struct Pool {
    /// How many tests run at a time.
    pub at_once: usize,
    /// Replaces the timeouts of the tiers.
    pub timeout: Option<Duration>,
    directory: PathBuf,
    environment: Vec<(&'static str, PathBuf)>,
    /// How long each test took when it last ran, in milliseconds.
    durations: BTreeMap<String, u64>,
    is_interrupted: Arc<AtomicBool>,
}

/// Dropping it ends the test's processes, and removes its temporary files.
struct Running {
    test: Test,
    child: Child,
    began: Instant,
    timeout: Duration,
    log: PathBuf,
    temporary: TempDir,
}

impl Pool {
    /// The output of the tests goes to `tests` in this directory.
    pub fn new(parent: PathBuf) -> Result<Pool, String> {
        let directory = parent.join("tests");
        let durations =
            fs::read(directory.join("durations.json")).ok().and_then(|json| serde_json::from_slice(&json).ok());
        let is_interrupted = Arc::new(AtomicBool::new(false));
        for signal in [SIGINT, SIGTERM, SIGHUP, SIGQUIT] {
            signal_hook::flag::register(signal, is_interrupted.clone()).map_err(|error| error.to_string())?;
        }
        let at_once = TESTS_PER_CORE * std::thread::available_parallelism().map_or(1, usize::from);
        let durations = durations.unwrap_or_default();
        Ok(Pool { at_once, timeout: None, directory, environment: Vec::new(), durations, is_interrupted })
    }

    /// Tells the tests which programs to start, so that they do not build their own.
    pub fn use_programs(&mut self, programs: &[TestProgram], binary: PathBuf) {
        self.environment = vec![("RAFTSMAN_BINARY", binary), ("CARGO_TARGET_DIR", target())];
        let controller = programs.iter().find(|program| program.package == "controller" && program.is_unit);
        self.environment.extend(controller.map(|program| ("RAFTSMAN_CONTROLLER_TESTS", program.path.clone())));
    }

    /// # Errors
    /// A signal has asked this program to end.
    pub fn check_interruption(&self) -> Result<(), String> {
        if self.is_interrupted.load(Ordering::Relaxed) { Err("interrupted".to_owned()) } else { Ok(()) }
    }

    /// Runs the tests, and reports each as it ends. If `ended` breaks, the other tests are killed.
    pub fn run(&mut self, mut tests: Vec<Test>, mut ended: impl FnMut(Run) -> ControlFlow<()>) -> Result<(), String> {
        // The longest tests start first (`pop` takes from the end), so that no core is idle while
        // the last one runs. The tiers stay apart, because JVMs and browsers slow other tests down.
        let duration = |test: &Test| self.durations.get(&test.name).copied().unwrap_or_else(|| guess_ms(test));
        tests.sort_by_key(|test| (runs_alone(test), test.tier == Tier::Rest, duration(test)));
        let mut running: Vec<Running> = Vec::new();
        let mut cpu = cpu_of_ended_children().map_err(|error| error.to_string())?;
        while !tests.is_empty() || !running.is_empty() {
            while running.len() < self.at_once
                && running.iter().all(|other| !runs_alone(&other.test))
                && let Some(test) = tests.pop_if(|test| !runs_alone(test) || running.is_empty())
            {
                let name = test.name.clone();
                running.push(self.start(test).map_err(|error| format!("{name} cannot be started: {error}"))?);
            }
            std::thread::sleep(POLL_INTERVAL);
            self.check_interruption()?;
            for at in (0..running.len()).rev() {
                if let Some(run) = running[at].outcome(cpu).map_err(|error| error.to_string())? {
                    cpu += run.cpu;
                    running.swap_remove(at);
                    self.durations.insert(run.test.name.clone(), run.took.as_millis() as u64);
                    if ended(run).is_break() {
                        return Ok(());
                    }
                }
            }
        }
        let durations = serde_json::to_vec_pretty(&self.durations).map_err(|error| error.to_string())?;
        fs::write(self.directory.join("durations.json"), durations).map_err(|error| error.to_string())
    }

    fn start(&self, test: Test) -> io::Result<Running> {
        let log = self.directory.join(format!("{}.log", test.name.replace("::", ".")));
        fs::create_dir_all(log.parent().unwrap_or(&self.directory))?;
        let output = File::create(&log)?;
        let temporary = tempfile::Builder::new().prefix("raftsman-").tempdir()?;
        let mut command = Command::new(&test.program);
        command.args(&test.arguments).current_dir(&test.directory).process_group(0);
        command.envs(self.environment.iter().cloned()).envs([CHECKED_PROFILE]).env("TMPDIR", temporary.path());
        if test.tier == Tier::OnlyRust {
            command.env("RAFTSMAN_TEST_NEEDS_ONLY_RUST", "1");
        }
        let child = command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output).spawn()?;
        let timeout = self.timeout.unwrap_or_else(|| timeout_of(test.tier));
        Ok(Running { test, child, began: Instant::now(), timeout, log, temporary })
    }
}

fn runs_alone(test: &Test) -> bool {
    RUN_ALONE.iter().any(|start| test.name.starts_with(start))
}

/// The time after which a test counts as hung.
fn timeout_of(tier: Tier) -> Duration {
    Duration::from_mins(match tier {
        Tier::OnlyRust => 10,
        Tier::Rest => 40,
        Tier::Long | Tier::RunByOthers => 120,
    })
}

/// Estimates the duration of a test that has not run here yet. Tests that build something take
/// longest, then the other system tests.
fn guess_ms(test: &Test) -> u64 {
    match &test.name {
        name if [
            "docker",
            "upgrade",
            "conformance/",
            "kafka_directory",
            "takeover::cases",
            "links::kills",
            "corpus",
        ]
        .iter()
        .any(|part| name.contains(part)) =>
        {
            600_000
        }
        name if name.starts_with("tests/") || name.starts_with("cli/") => 10_000,
        _ if test.reason == "slow" => 2_000,
        _ => 0,
    }
}

/// The sum of the fields `cutime` and `cstime`, which count hundredths of a second.
fn cpu_of_ended_children() -> io::Result<Duration> {
    let status = fs::read_to_string("/proc/self/stat")?;
    let after_name = status.rsplit(')').next().unwrap_or_default();
    let ticks: Result<u64, _> = after_name.split_whitespace().skip(13).take(2).map(str::parse::<u64>).sum();
    Ok(Duration::from_millis(10 * ticks.map_err(io::Error::other)?))
}

impl Running {
    fn outcome(&mut self, cpu_of_earlier: Duration) -> io::Result<Option<Run>> {
        let took = self.began.elapsed();
        let verdict = match self.child.try_wait()? {
            Some(status) => judge(status.code(), &String::from_utf8_lossy(&fs::read(&self.log)?)),
            None if took > self.timeout => Verdict::TimedOut(self.timeout),
            None => return Ok(None),
        };
        let cpu = cpu_of_ended_children()?.saturating_sub(cpu_of_earlier);
        Ok(Some(Run { test: self.test.clone(), verdict, took, cpu, log: self.log.clone() }))
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // Both calls fail only if the test's processes have already ended.
        let _ = kill_process_group(Pid::from_child(&self.child), Signal::KILL);
        let _ = self.child.wait();
        // A test that was killed has not unmounted its disks.
        let mounts = fs::read_to_string("/proc/self/mounts").unwrap_or_default();
        let mount_points = mounts.lines().rev().filter_map(|line| line.split(' ').nth(1));
        for mount_point in mount_points.filter(|path| Path::new(path).starts_with(self.temporary.path())) {
            if !Command::new("umount").args(["--lazy", mount_point]).status().is_ok_and(|status| status.success()) {
                eprintln!("{mount_point} stays mounted");
            }
        }
    }
}
