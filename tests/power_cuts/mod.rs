//! Power cuts under load, on disks with a volatile write cache. No acknowledged record may be lost,
//! and every node must start again by itself.
//!
//! For a campaign, `RAFTSMAN_POWER_CUT_TRIALS` sets the number of trials of each test.
//! After a failed trial, the nodes' data and output are copied to the directory
//! `RAFTSMAN_POWER_CUT_EVIDENCE`, if that is set:
//!
//! ```text
//! RAFTSMAN_POWER_CUT_TRIALS=200 cargo xtask test --rest -p tests power_cuts::
//! ```

mod file_systems;
mod leftovers;
mod living;
mod machines;
mod metadata_store;
mod queues;
mod single_node;
mod trials;

/// The probability that a block in a drive's write cache survives the cut of this trial.
fn survival_probability(trial: usize) -> f64 {
    [0.0, 0.5, 0.9][trial % 3]
}

/// The number of trials of a test: `RAFTSMAN_POWER_CUT_TRIALS`, else `usually`.
fn trial_count(usually: usize) -> usize {
    match std::env::var("RAFTSMAN_POWER_CUT_TRIALS") {
        Ok(count) => count.parse().expect("RAFTSMAN_POWER_CUT_TRIALS is a number"),
        Err(_) => usually,
    }
}
