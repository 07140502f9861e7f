//! `cargo xtask sim`: builds the simulator (`tests/sim/campaign.rs`) in the profile `sim` and runs
//! it.

use crate::cargo::{cargo, execute};

/// # Errors
/// The simulator cannot be built, or a seed breaks a rule.
pub(crate) fn run(arguments: &[String]) -> Result<(), String> {
    let mut run = cargo(&["run", "--quiet", "--profile", "sim", "-p", "raftsman-tests", "--example", "sim", "--"]);
    execute(run.args(arguments)).map_err(|_| "the simulator failed: the output above says why".to_owned())
}
