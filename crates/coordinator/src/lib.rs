//! The rules of Kafka's coordinators, without I/O.
//!
//! A coordinator keeps its records in an internal topic. Each name (of a group, or a transactional
//! id) belongs to one partition of it, and the leader of that partition is the name's coordinator.
//! [`runtime`] has what all coordinators share: a [`Shard`](runtime::Shard) decides in memory,
//! appends records, and answers when everything that the answer depends on is committed. The rest
//! is a [`Machine`](runtime::Machine):
//!
//! | machine | topic | coordinates |
//! |---|---|---|
//! | [`Groups`](groups::Groups) | `__consumer_offsets` | consumer groups of both protocols, and committed offsets |
//! | [`Transactions`](transactions::Transactions) | `__transaction_state` | producers with a `transactional.id` |
//! | [`ShareState`](share_state::ShareState) | `__share_group_state` | what share groups have done with records |
//!
//! [`share_partition`] is no coordinator: the leader of a partition keeps it for each share group that reads the partition.
//!
//! Reading order: [`runtime::Machine`], [`runtime::Shard`], then [`groups`] or [`transactions`].

pub mod groups;
mod incident;
mod metrics;
mod pattern;
pub mod runtime;
pub mod share_partition;
pub mod share_state;
pub mod transactions;

pub use incident::{Client, Incident, Missed, RebalanceCause};
pub use metrics::CoordinatorMetrics;
pub use pattern::ClientPattern;
