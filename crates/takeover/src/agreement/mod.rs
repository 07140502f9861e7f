//! The barrier at which all nodes of a cluster agree on a migration or a rollback.
//!
//! Every node locks its directories and repeatedly sends a [`Report`] to every voter. The voter with the longest
//! metadata log decides, because it has everything that was committed. It waits for all voters and for all brokers with
//! replicas. Their reports also prove that none of them still runs the previous software: Kafka in a migration, or
//! Raftsman in a rollback. Then:
//!
//! 1. Every node *claims* its directories: it marks them, so that the previous software fails to start.
//! 2. When all nodes have done so, no log can change any more, and the deciding voter converts its metadata. In a
//!    migration, it stores the result as the first snapshot, and the other nodes join its cluster. In a rollback,
//!    each node stores the result, and the deciding voter does so last.
//!
//! The mark is the only persistent state. If nodes are killed, they start over by sending their reports. Claimed logs
//! cannot change, so the same voter makes the same decision again.

mod barrier;
mod report;

pub use barrier::{Barrier, Decision};
pub use report::{Direction, FirstMember, ReplicaEpoch, Report, Stage};
