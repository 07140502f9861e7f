//! The program of `cargo xtask sim`: runs seeds or scenarios of the simulator.

use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use clap::{ArgGroup, Parser};
use raftsman_log::sim::{Feature, PairCoverage};
use raftsman_testkit::simulation::{RunReport, Scenario, run, shrink};

#[derive(Parser)]
#[command(bin_name = "cargo xtask sim", group = ArgGroup::new("what").required(true))]
struct Arguments {
    /// Run this many seeds
    #[arg(long, group = "what")]
    seeds: Option<u64>,
    /// Run seeds for this many minutes
    #[arg(long, group = "what")]
    minutes: Option<u64>,
    /// Give every seed the changelog workload, and no other
    #[arg(long)]
    changelog: bool,
    /// Give every seed one fault that stays in place. Consecutive seeds go through all cuts and layouts
    #[arg(long, conflicts_with = "changelog")]
    lasting: bool,
    /// Give every seed a long run in which half of the faults are impairments
    #[arg(long, conflicts_with_all = ["changelog", "lasting"])]
    impaired: bool,
    /// The first of the seeds
    #[arg(long, default_value_t = 0)]
    from: u64,
    /// Threads that run the seeds
    #[arg(long, default_value_t = 1)]
    jobs: u64,
    /// Stop after the first seed that breaks a rule
    #[arg(long)]
    until_failure: bool,
    /// Run one seed
    #[arg(long, group = "what")]
    seed: Option<u64>,
    /// Run a scenario as printed here: "seed=X ..."
    #[arg(long, group = "what")]
    scenario: Option<Scenario>,
    /// Print what happens in the one seed or scenario
    #[arg(long)]
    trace: bool,
    /// Look for a smaller scenario that breaks the same rule as this seed
    #[arg(long, group = "what", value_name = "SEED")]
    shrink: Option<u64>,
}

/// How many scenarios are tried to shrink one.
const SHRINK_RUNS: u32 = 300;
/// A run of at least this many seeds fails if two features never met in a partition.
const LONG_RUN_SEEDS: u64 = 500;

impl Arguments {
    fn scenario_of(&self, seed: u64) -> Scenario {
        if self.lasting {
            let mut all = Scenario::every_lasting(seed);
            all.swap_remove(seed as usize % all.len())
        } else if self.impaired {
            Scenario::impaired(seed)
        } else if self.changelog {
            Scenario::only_changelog(seed)
        } else {
            Scenario::from_seed(seed)
        }
    }
}

#[derive(Default)]
struct Totals {
    seeds: u64,
    failed: u64,
    events: u64,
    faults: u64,
    acked: u64,
    repairs: u64,
    coverage: PairCoverage,
}

impl Totals {
    fn add(&mut self, report: &RunReport) {
        self.seeds += 1;
        self.failed += u64::from(report.violation.is_some());
        self.events += report.events;
        self.faults += u64::from(report.faults);
        self.acked += report.acked;
        self.repairs += report.repairs;
        self.coverage.merge(&report.coverage);
    }
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let single = arguments.scenario.clone().or(arguments.seed.map(|seed| arguments.scenario_of(seed)));
    let has_passed = if let Some(scenario) = single {
        one(&scenario, arguments.trace)
    } else if let Some(seed) = arguments.shrink {
        let small = shrink(&arguments.scenario_of(seed), SHRINK_RUNS);
        println!("cargo xtask sim --scenario \"{small}\"");
        one(&small, false)
    } else {
        many(&arguments)
    };
    if has_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn one(scenario: &Scenario, shows: bool) -> bool {
    if shows {
        // Print the log lines of the product between the events of the simulation.
        let level = tracing_subscriber::filter::LevelFilter::DEBUG;
        tracing_subscriber::fmt().without_time().with_ansi(false).with_max_level(level).init();
    }
    let report = run(scenario, shows);
    println!("{scenario}");
    let RunReport {
        trace_hash,
        events,
        faults,
        acked,
        read,
        blocks_read,
        undeletes,
        rollbacks,
        demotions,
        repairs,
        ..
    } = report;
    println!(
        "{events} events, {faults} faults, {acked} records acknowledged, {read} read, {blocks_read} blocks from the bucket, {undeletes} undeletes, {rollbacks} returns with old data, {demotions} demotions, {repairs} repairs, trace {trace_hash:016x}"
    );
    if let Some(failover) = report.failover {
        println!("{failover:?}");
    }
    println!("{}", report.coverage);
    if let Some(violation) = &report.violation {
        println!("{violation}");
    }
    report.violation.is_none()
}

fn many(arguments: &Arguments) -> bool {
    let from = arguments.from;
    let (next, totals, began) = (AtomicU64::new(from), Mutex::new(Totals::default()), Instant::now());
    let totals = || totals.lock().expect("no thread panics with the lock");
    let is_over = |seed| {
        arguments.seeds.is_some_and(|seeds| seed - from >= seeds)
            || arguments.minutes.is_some_and(|minutes| began.elapsed() >= Duration::from_secs(60 * minutes))
            || arguments.until_failure && totals().failed > 0
    };
    let options =
        [(arguments.changelog, " --changelog"), (arguments.lasting, " --lasting"), (arguments.impaired, " --impaired")];
    let option = options.iter().find(|(is_set, _)| *is_set).map_or("", |(_, option)| option);
    // A panic is reported as a violation, so its own message is not needed.
    std::panic::set_hook(Box::new(|_| {}));
    std::thread::scope(|scope| {
        for _ in 0..arguments.jobs.max(1) {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if is_over(seed) {
                        return;
                    }
                    let report = run(&arguments.scenario_of(seed), false);
                    totals().add(&report);
                    if let Some(violation) = report.violation {
                        println!("seed {seed}: {violation}\n  replay: cargo xtask sim{option} --seed {seed} --trace");
                    }
                }
            });
        }
    });
    let Totals { seeds, failed, events, faults, acked, repairs, coverage } = std::mem::take(&mut *totals());
    println!("{coverage}");
    let missing = if arguments.lasting { Vec::new() } else { coverage.missing(&Feature::ALL) };
    if !missing.is_empty() {
        println!("These features never met: {missing:?}");
    }
    println!(
        "{seeds} seeds from {from}: {failed} broke a rule; {events} events, {faults} faults, {repairs} repairs, {acked} records acknowledged, {:.1} s",
        began.elapsed().as_secs_f64()
    );
    failed == 0 && (missing.is_empty() || seeds < LONG_RUN_SEEDS)
}
