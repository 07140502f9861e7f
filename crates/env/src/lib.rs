//! A node's only access to clocks, random numbers, tasks, threads, locks and sockets.
//!
//! The modules mirror tokio, `std` and `parking_lot`, and call them unless the thread runs a [`simulation`].
//! Builds without debug assertions cannot be simulated, and do not check for it.

pub mod disk;
pub mod net;
mod platform;
pub mod process;
pub mod random;
pub mod runtime;
pub mod simulation;
pub mod sync;
pub mod task;
pub mod thread;
pub mod time;
