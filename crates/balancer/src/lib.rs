//! Plans which replicas have to move so that the brokers of a cluster carry the same load.
//!
//! Pure: from a [`Cluster`] to a [`Plan`]. `raftsman balance` and the active controller use it.
//!
//! # Rules
//!
//! - A partition keeps its number of replicas. Only [`add_replicas`] raises the number.
//! - It ends up in fewer racks only if all brokers that could prevent that are leaving or cordoned.
//! - Decommissioned and lost brokers are drained, and full disks are relieved. Brokers that are
//!   down, cordoned, impaired or full get nothing.
//! - Apart from that, a replica moves only if the gain in evenness exceeds the cost. The cost grows
//!   with the replica's size, so the load ends up nearly even, not exactly.
//! - Replicas stay sorted by `leader.preferred.racks`, and one of them is in the best rack.
//! - A hot broker hands over leaderships. It gives up a replica only if that has been a gain in each
//!   of the last periods. No move for evenness makes the traffic less even, so none undoes these.
//! - Whether a move is worth it depends only on where the replicas are. A plan ends when no such
//!   move is left, so the next plan is empty, unless this one has freed space on a full broker.
//!
//! Reading order: `cluster` (what goes in), `plan` (the order of the steps), `placement` (the state
//! that they change, and what a move is worth), then a file for each step.

mod cluster;
mod drain;
mod hot_brokers;
mod leaders;
mod load;
mod moves;
mod placement;
mod plan;
mod racks;
mod relieve;
mod replicate;
mod space;
mod spread;
#[cfg(test)]
mod tests;
mod traffic;
#[cfg(test)]
mod traffic_tests;

pub use cluster::{Broker, BrokerAvailability, Cluster, Partition, Traffic};
pub use load::{Load, hottest, loads};
pub use moves::{Move, Reason};
pub use plan::{Plan, Stuck, plan, plan_relief, plan_repair, plan_step};
pub use replicate::add_replicas;
pub use space::{MAX_BYTES, Space};
