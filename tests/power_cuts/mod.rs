//! Power cuts under load, on ext4 file systems on loop devices. No acknowledged record may be lost,
//! and every node must start again by itself.
//!
//! For a campaign, `RAFTSMAN_POWER_CUT_TRIALS` sets the number of trials of each test.
//! After a failed trial, the nodes' data and output are copied to the directory
//! `RAFTSMAN_POWER_CUT_EVIDENCE`, if that is set:
//!
//! ```text
//! RAFTSMAN_POWER_CUT_TRIALS=200 cargo xtask test --rest -p tests power_cuts::
//! ```

mod leftovers;
mod living;
mod machines;
mod metadata_store;
mod trials;

/// The number of trials of a test: `RAFTSMAN_POWER_CUT_TRIALS`, else `usually`.
fn trial_count(usually: usize) -> usize {
    match std::env::var("RAFTSMAN_POWER_CUT_TRIALS") {
        Ok(count) => count.parse().expect("RAFTSMAN_POWER_CUT_TRIALS is a number"),
        Err(_) => usually,
    }
}
