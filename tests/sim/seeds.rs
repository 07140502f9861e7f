//! The first seeds, in parts that can run side by side. `cargo xtask sim` runs more.
//!
//! A seed produces a different run whenever the simulator or the product changes, so a seed that
//! found a bug is not a regression test. Write a test next to the fixed code instead.

use std::ops::Range;

use raftsman_testkit::simulation::{RunReport, Scenario, run};

fn check(seed: u64) -> RunReport {
    let report = run(&Scenario::from_seed(seed), false);
    if let Some(violation) = &report.violation {
        panic!("seed {seed}: {violation}\nreplay it with: cargo xtask sim --seed {seed} --trace");
    }
    report
}

fn check_all(seeds: Range<u64>) {
    let acked: u64 = seeds.clone().map(|seed| check(seed).acked).sum();
    assert!(acked > (seeds.end - seeds.start) * 10, "hardly anything was written: {acked} records");
}

#[test]
fn seeds_0_to_16_break_no_rule() {
    check_all(0..17);
}

#[test]
#[ignore = "long: more of the same"]
fn seeds_17_to_33_break_no_rule() {
    check_all(17..34);
}

#[test]
#[ignore = "long: more of the same"]
fn seeds_34_to_49_break_no_rule() {
    check_all(34..50);
}

#[test]
#[ignore = "long: more of the same"]
fn seeds_50_to_199_break_no_rule() {
    check_all(50..200);
}

#[test]
fn a_seed_always_gives_the_same_run() {
    for seed in 1000..1004 {
        assert_eq!(check(seed), check(seed), "seed {seed}");
    }
}
