//! The barrier at which all nodes of a cluster agree on a migration or a rollback.
//!
//! Every node locks its directories and repeats a [`Report`] to every voter. The voter with the
//! longest metadata log decides, because it has everything that was committed. It waits for all voters
//! and for all brokers with replicas, which also proves that none of them runs on the old side. Then:
//!
//! 1. Every node *claims* its directories: it marks them, so that the old side fails to start.
//! 2. When all have, no log can change any more, and the voter converts its metadata. In a
//!    migration it stores the result as the first snapshot, and the others join its cluster. In a
//!    rollback each node stores the result, the deciding voter last.
//!
//! The mark is the only state. After a kill the nodes begin again with their reports, and since claimed
//! logs are frozen, the same voter decides the same.

mod barrier;
mod report;

pub use barrier::{Barrier, Decision};
pub use report::{Direction, FirstMember, ReplicaEpoch, Report, Stage};
