//! The rules of Kafka's coordinators, without I/O.
//!
//! A coordinator keeps its records in an internal topic. Each group id or transactional id belongs to one partition of
//! that topic, and the partition's leader is the id's coordinator. [`runtime`] has what all coordinators share: a
//! [`Shard`](runtime::Shard) handles a request in memory, appends records, and responds once all records that the
//! response depends on are committed. The logic specific to each coordinator is a [`Machine`](runtime::Machine):
//!
//! | machine | topic | coordinates |
//! |---|---|---|
//! | [`Groups`](groups::Groups) | `__consumer_offsets` | groups of all types, and their committed offsets |
//! | [`Transactions`](transactions::Transactions) | `__transaction_state` | producers with a `transactional.id` |
//! | [`ShareState`](share_state::ShareState) | `__share_group_state` | the delivery state of share partitions |
//!
//! [`share_partition`] is not a coordinator. It holds the delivery state that a partition's leader keeps for each share
//! group that reads the partition.
//!
//! Reading order: [`runtime::Machine`], [`runtime::Shard`], then [`groups`] or [`transactions`].
//!
//! # Rules for changes
//!
//! - Log I/O, timers and the delivery of responses belong in `crates/broker/src/coordinator`.
//! - If the log rejects a record, the group's in-memory state is rebuilt from the stored state. If
//!   it is unknown whether the record was appended, the whole shard is reloaded.
//! - Records of an open transaction are pending until its marker is in the log.
//! - A heartbeat or join costs the same in a group of any size. Groups keep running counts over their members, and
//!   check their topics only when a topic has changed or an assignment is due. Only computing an assignment and writing
//!   a classic group's record take time in proportion to the group's size.
//! - A new coordinator implements [`runtime::Machine`] and is added to `tests/suite/laws`, whose
//!   tests apply to all coordinators. `errands.rs` there is a small example.

mod group_event;
pub mod groups;
mod history;
mod incident;
mod metrics;
mod pattern;
pub mod runtime;
pub mod share_partition;
pub mod share_state;
pub mod transactions;

pub use group_event::{Client, GroupEvent, Missed};
pub use history::GroupHistories;
pub use incident::Incident;
pub use metrics::CoordinatorMetrics;
pub use pattern::ClientPattern;
