//! The parts that need no tasks and no clock, for simulations.

pub use super::reading::{batches, found, with_any};
pub use super::sessions::{FINAL, FIRST, Member, Sessions};
