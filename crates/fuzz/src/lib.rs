//! The fuzz targets. Each is a function that checks rules which no input may break, with its seeds.
//! `fuzz/` runs them under libFuzzer; this crate's test runs the seeds and simple mutations without
//! it.
//!
//! A target fails by panicking: in the code under test, at a rule of its own, or in
//! [`memory::bounded`], which limits a decode's memory to a multiple of its input.

pub mod input;
pub mod memory;
#[cfg(test)]
mod schema_memory;
pub mod seeds;
mod targets;

pub use targets::{TARGETS, Target};

/// Runs the target of this name.
///
/// # Panics
/// There is no such target, or the target fails.
pub fn run(name: &str, data: &[u8]) {
    let target = TARGETS.iter().find(|target| target.name == name).expect("the name of a target");
    (target.run)(data);
}
