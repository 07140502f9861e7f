//! The campaign of `cargo xtask chaos`: many runs, one after the other. It is not one of the
//! ordinary tests.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Instant;

use raftsman_testkit::Protection;

use crate::chaos::fault::{FAULTS, Fault, LAYOUTS};
use crate::chaos::run::Run;
use crate::chaos::table::Table;
use crate::chaos::workload::catalog::{WORKLOADS, suits_released_programs};

/// A number from an environment variable, or `otherwise` if that is not set.
pub fn number(variable: &str, otherwise: u64) -> u64 {
    match std::env::var(variable) {
        Ok(text) => text.parse().unwrap_or_else(|_| panic!("{variable} is {text:?}, not a number")),
        Err(_) => otherwise,
    }
}

/// The values whose names are listed in an environment variable, or all if that is not set.
pub fn chosen<T: Copy>(variable: &str, all: &[(&'static str, T)]) -> Vec<T> {
    let Ok(wanted) = std::env::var(variable) else { return all.iter().map(|(_, value)| *value).collect() };
    let names: Vec<&str> = all.iter().map(|(name, _)| *name).collect();
    let find = |name: &str| all.iter().find(|(known, _)| *known == name).map(|(_, value)| *value);
    let choose = |name: &str| find(name).unwrap_or_else(|| panic!("{name} is none of {}", names.join(", ")));
    wanted.split(',').map(choose).collect()
}

#[test]
#[ignore = "run by cargo xtask chaos"]
fn campaign() {
    let mut faults: Vec<Fault> = chosen("RAFTSMAN_CHAOS_FAULT", FAULTS);
    faults.retain(|fault| fault.provide().inspect_err(|why| println!("left out: {}: {why}", fault.name())).is_ok());
    let workloads: Vec<(&str, &str)> = WORKLOADS.iter().map(|name| (*name, *name)).collect();
    let workloads: Vec<&'static str> = chosen("RAFTSMAN_CHAOS_WORKLOAD", &workloads);
    let cells = faults.iter().flat_map(|fault| workloads.iter().map(|workload| (*fault, *workload)));
    let is_possible = |(fault, workload): &(Fault, &str)| !fault.is_upgrade() || suits_released_programs(workload);
    let cells: Vec<(Fault, &'static str)> = cells.filter(is_possible).collect();
    let runs = number("RAFTSMAN_CHAOS_RUNS", cells.len() as u64);
    let first_seed = number("RAFTSMAN_CHAOS_SEED", 1);
    let named = |name: String| Protection::named(&name).unwrap_or_else(|| panic!("{name} is no protection"));
    let protection = std::env::var("RAFTSMAN_CHAOS_CLOSED").ok().map(named);
    let named = |name: String| {
        LAYOUTS.into_iter().find(|layout| layout.name == name).unwrap_or_else(|| panic!("{name} is no layout"))
    };
    let layout = std::env::var("RAFTSMAN_CHAOS_LAYOUT").map_or(LAYOUTS[0], named);
    let started = Instant::now();
    let mut table = Table::default();
    for (index, (fault, workload)) in (0..runs).zip(cells.into_iter().cycle()) {
        let run = Run { fault, layout, workload, seed: first_seed + index, strikes: fault.strikes(), protection };
        let begun = Instant::now();
        let result = catch_unwind(AssertUnwindSafe(|| run.execute())).unwrap_or_else(|panic| Err(words_of(&*panic)));
        let outcome = match &result {
            Ok(report) => {
                let story = report.story.join("; ");
                format!("ok, {} acked, waits {:?}: {story}", report.outcome.acked, report.waits)
            }
            Err(error) => format!("FAILED: {}", error.chars().take(400).collect::<String>()),
        };
        println!("{}/{runs} {} ({:.0?}): {outcome}", index + 1, run.command(), begun.elapsed());
        table.add(run, result);
    }
    println!("\n{}\n{} runs in {:.0?}", table.markdown(), table.len(), started.elapsed());
    assert!(table.len() > 0, "nothing could be run");
    let failures = table.failures();
    assert!(failures.is_empty(), "{} of {} runs failed:\n{}", failures.len(), table.len(), failures.join("\n"));
}

pub fn words_of(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()))
        .unwrap_or_else(|| "panicked".to_owned())
}
