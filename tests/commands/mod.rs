//! Raftsman's own commands while the cluster moves.
//!
//! `random` runs a seeded sequence of the `trials` on a `stage`. `rejections` has the commands that must stop before they
//! do harm.

mod random;
mod rejections;
mod stage;
mod trials;
