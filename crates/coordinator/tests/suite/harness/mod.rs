//! What the tests of machines share.

mod bench;
pub mod consumer;
pub mod script;
pub mod share;
pub mod story;
pub mod streams;
pub mod transactions;

use raftsman_coordinator::groups::Groups;

pub use bench::{Bench as BenchOf, RequestOutcome as RequestOutcomeOf, Seen as SeenOf};

/// For the tests of groups.
pub type Bench = BenchOf<Groups>;
pub type Seen = SeenOf<Groups>;
pub type RequestOutcome = RequestOutcomeOf<Groups>;
