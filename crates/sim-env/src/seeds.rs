//! Runs a test's scenario with several seeds, each in a new real process.

use std::ops::Range;
use std::process::Command;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::layer::SubscriberExt;

use crate::directories::remove_directories;
use crate::executor::{POLLS, run, with_scheduler};

/// Chooses other seeds, as in `100..200`. A single number replays that seed, and prints the logs.
const SEEDS: &str = "SIM_SEEDS";
const TRACE_PREFIX: &str = "trace: ";
const DEFAULT_LOGS: &str = "error,raftsman=info,suite=info";
/// How many lines of a failed seed's output are shown.
const SHOWN_LINES: usize = 40;
const MAX_POLL_TIME: Duration = Duration::from_secs(120);

/// Runs `scenario` with each seed. Call it once, from the test's own thread: the test is started again for each seed.
///
/// # Panics
/// A seed has failed.
pub fn for_each_seed<F: Future<Output = ()> + 'static>(seeds: Range<u64>, scenario: impl FnOnce() -> F + Send) {
    let seeds = match chosen_seeds() {
        Some(Ok(seed)) => return run_here(seed, scenario),
        chosen => chosen.and_then(Result::err).unwrap_or(seeds),
    };
    assert!(!seeds.is_empty(), "{SEEDS} is an empty range");
    let failed = Vec::from_iter(seeds.filter(|seed| run_in_child(*seed, DEFAULT_LOGS).is_none()));
    assert!(failed.is_empty(), "seeds {failed:?} have failed: replay one with {SEEDS}={}", failed[0]);
}

/// Like [`for_each_seed`], but checks that each seed has its own trace, and the same one with more logging.
///
/// # Panics
/// A seed has failed or does not repeat.
pub fn assert_replays<F: Future<Output = ()> + 'static>(seeds: Range<u64>, scenario: impl FnOnce() -> F + Send) {
    let seeds = match chosen_seeds() {
        Some(Ok(seed)) => return run_here(seed, scenario),
        chosen => chosen.and_then(Result::err).unwrap_or(seeds),
    };
    let mut traces = Vec::new();
    for seed in seeds {
        let [first, second] = [DEFAULT_LOGS, "raftsman=debug"].map(|logs| run_in_child(seed, logs));
        assert!(first.is_some(), "seed {seed} has failed");
        assert_eq!(first, second, "seed {seed} does not repeat");
        assert!(!traces.contains(&first), "seed {seed} has the trace of another one");
        traces.push(first);
    }
}

/// A single seed, or else a range.
fn chosen_seeds() -> Option<Result<u64, Range<u64>>> {
    let text = std::env::var(SEEDS).ok()?;
    let number = |text: &str| text.trim().parse().expect("SIM_SEEDS is a number, or a range such as 0..100");
    Some(text.split_once("..").map_or_else(|| Ok(number(&text)), |(first, end)| Err(number(first)..number(end))))
}

/// Returns the trace, or `None` if the seed has failed.
fn run_in_child(seed: u64, logs: &str) -> Option<String> {
    let test = std::thread::current().name().expect("a test's thread has the test's name").to_owned();
    let mut child = Command::new(std::env::current_exe().expect("the test binary is known"));
    child
        .args([&test, "--exact", "--include-ignored", "--nocapture"])
        .env(SEEDS, seed.to_string())
        .env("RUST_LOG", logs)
        .env("RUST_BACKTRACE", "0");
    let output = child.output().expect("the test binary can be started");
    let text = String::from_utf8_lossy(&output.stderr);
    let trace = text.lines().rev().find_map(|line| line.strip_prefix(TRACE_PREFIX)).filter(|_| output.status.success());
    match trace {
        Some(trace) => println!("seed {seed}: {trace}"),
        None => {
            let lines = Vec::from_iter(text.lines());
            println!("seed {seed} has failed:\n{}", lines[lines.len().saturating_sub(SHOWN_LINES)..].join("\n"));
        }
    }
    trace.map(str::to_owned)
}

fn run_here<F: Future<Output = ()> + 'static>(seed: u64, scenario: impl FnOnce() -> F + Send) {
    // As in a node, a panic ends the process. Here that also applies to those that a node would contain.
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        report(panic);
        remove_directories(|_| true);
        std::process::exit(101);
    }));
    std::thread::spawn(end_if_stuck);
    let ((), trace) = run(seed, || {
        print_logs();
        scenario()
    });
    eprintln!("{TRACE_PREFIX}{:016x}, {} polls in {:.1?}", trace.hash, trace.polls, trace.duration);
}

fn end_if_stuck() {
    loop {
        let before = POLLS.load(Ordering::Relaxed);
        std::thread::sleep(MAX_POLL_TIME); // tidy: the thread has no other work
        assert_ne!(POLLS.load(Ordering::Relaxed), before, "a poll does not end: it loops, or waits for a real lock");
    }
}

/// Does not use `EnvFilter`, whose `HashMap`s would change the keys of all later ones.
fn print_logs() {
    let prefix: fn(&mut Writer<'_>) -> std::fmt::Result = |out| {
        with_scheduler(|it| write!(out, "{:.4} {} {}", it.now.as_secs_f64(), { it.process().host }, it.task().name))
    };
    let filter = std::env::var("RUST_LOG").unwrap_or_else(|_| DEFAULT_LOGS.to_owned());
    let filter: Targets = filter.parse().expect("RUST_LOG lists levels, as in warn,raftsman_broker=debug");
    let format = tracing_subscriber::fmt::layer().with_timer(prefix).with_target(false).with_ansi(false);
    let subscriber = tracing_subscriber::registry().with(filter).with(format.with_writer(std::io::stderr));
    // It applies to this thread until its end.
    std::mem::forget(tracing::subscriber::set_default(subscriber));
}
