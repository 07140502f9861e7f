//! `cargo xtask bench`: builds Raftsman and `crates/bench` for release, and runs the benchmarks.

use std::process::Command;

use crate::cargo::{cargo, execute};
use crate::root::target;

/// # Errors
/// The build or a benchmark failed.
pub fn run(arguments: &[String]) -> Result<(), String> {
    let given = std::env::var_os("RAFTSMAN_BINARY");
    let mut build = cargo(&["build", "--release", "--locked", "--package", "raftsman-bench", "--example=bench"]);
    execute(build.args(if given.is_none() { &["--package=raftsman-cli", "--bins"][..] } else { &[] }))?;
    let binary = given.unwrap_or_else(|| target().join("release/raftsman").into());
    execute(Command::new(target().join("release/examples/bench")).args(arguments).env("RAFTSMAN_BINARY", binary))
}
