//! Measures clients against their quotas, and computes throttle times. Pure: time comes in as
//! `now`.
//!
//! [`Meters`] finds the [`Quota`] of a client: the limit that applies to it, and the meter that it
//! shares with others. A connection keeps its quotas, so its requests lock only their own meters.
//!
//! Reading order: `precedence`, `rate`, `bucket`, `meter`, `meters`.

mod bucket;
mod meter;
mod meters;
mod precedence;
mod rate;

pub use bucket::Balance;
pub use meter::{Quota, Throttled};
pub use meters::Meters;
pub use precedence::Subject;
pub use rate::Window;
