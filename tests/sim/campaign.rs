//! The program of `cargo xtask sim`: runs seeds or scenarios of the simulator.

use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use clap::{ArgGroup, Parser};
use raftsman_testkit::simulation::{RunReport, Scenario, run, shrink};

#[derive(Parser)]
#[command(bin_name = "cargo xtask sim", group = ArgGroup::new("what").required(true))]
struct Arguments {
    /// Run this many seeds
    #[arg(long, group = "what")]
    seeds: Option<u64>,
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

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let has_passed = if let Some(scenario) = arguments.scenario.or(arguments.seed.map(Scenario::from_seed)) {
        one(&scenario, arguments.trace)
    } else if let Some(seed) = arguments.shrink {
        let small = shrink(&Scenario::from_seed(seed), SHRINK_RUNS);
        println!("cargo xtask sim --scenario \"{small}\"");
        one(&small, false)
    } else {
        let seeds = arguments.seeds.expect("clap requires one option of the group");
        many(arguments.from, seeds, arguments.jobs, arguments.until_failure)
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
    let RunReport { trace_hash, events, faults, acked, read, blocks_read, undeletes, rollbacks, demotions, violation } =
        report;
    println!(
        "{events} events, {faults} faults, {acked} records acknowledged, {read} read, {blocks_read} blocks from the bucket, {undeletes} undeletes, {rollbacks} returns with old data, {demotions} demotions, trace {trace_hash:016x}"
    );
    if let Some(violation) = &violation {
        println!("{violation}");
    }
    violation.is_none()
}

fn many(from: u64, seeds: u64, jobs: u64, stops: bool) -> bool {
    let (next, failed, acked) = (AtomicU64::new(from), AtomicU64::new(0), AtomicU64::new(0));
    let (events, faults) = (AtomicU64::new(0), AtomicU64::new(0));
    let began = Instant::now();
    // A panic is reported as a violation, so its own message is not needed.
    std::panic::set_hook(Box::new(|_| {}));
    std::thread::scope(|scope| {
        for _ in 0..jobs.max(1) {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= from + seeds || stops && failed.load(Ordering::Relaxed) > 0 {
                        return;
                    }
                    let report = run(&Scenario::from_seed(seed), false);
                    acked.fetch_add(report.acked, Ordering::Relaxed);
                    events.fetch_add(report.events, Ordering::Relaxed);
                    faults.fetch_add(report.faults.into(), Ordering::Relaxed);
                    if let Some(violation) = report.violation {
                        failed.fetch_add(1, Ordering::Relaxed);
                        println!("seed {seed}: {violation}\n  replay: cargo xtask sim --seed {seed} --trace");
                    }
                }
            });
        }
    });
    let failed = failed.into_inner();
    println!(
        "{seeds} seeds from {from}: {failed} broke a rule; {} events, {} faults, {} records acknowledged, {:.1} s",
        events.into_inner(),
        faults.into_inner(),
        acked.into_inner(),
        began.elapsed().as_secs_f64()
    );
    failed == 0
}
