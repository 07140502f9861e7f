//! The harness that the tests of all coordinator state machines share.

mod bench;
pub mod consumer;
pub mod script;
pub mod share;
pub mod story;
pub mod streams;
pub mod transactions;

use raftsman_coordinator::groups::Groups;

pub use bench::{Bench as BenchOf, RequestOutcome as RequestOutcomeOf, Seen as SeenOf};

/// The test bench of the group coordinator.
pub type Bench = BenchOf<Groups>;
pub type Seen = SeenOf<Groups>;
pub type RequestOutcome = RequestOutcomeOf<Groups>;
