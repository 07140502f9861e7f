//! The simulator's interface to the broker: coordinators and share sessions without tasks or clocks.

pub use crate::coordinator::stepped::*;
pub use crate::share::decoding::{inspect, only_acquired};
pub use crate::share::reading::{batches, found, with_any};
pub use crate::share::sessions::{FINAL, FIRST, Member, Sessions};
