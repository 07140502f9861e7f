//! Exposes the broker's coordinators and share sessions to the simulator, without tasks or clocks.

pub use crate::coordinator::stepped::*;
pub use crate::share::decoding::{inspect, only_acquired};
pub use crate::share::reading::{batches, found, with_any};
pub use crate::share::sessions::{FINAL, FIRST, Member, Sessions};
