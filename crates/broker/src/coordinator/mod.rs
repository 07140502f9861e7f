//! Runs the group, transaction and share coordinators. Each has one state machine, called a shard, per partition of its
//! internal topic that this broker leads. The state machines are in [`raftsman_coordinator`]; this module provides
//! their logs, clock and tasks.
//!
//! A request is applied to its shard directly on the calling thread, under the shard's lock. There is one background
//! task for all timers, one for each shard that is being loaded, one for each shard with uncommitted records, and one
//! for each request to another broker. Idle partitions need no task.
//!
//! Reading order: [`CoordinatorService`], [`TransactionService`], [`ShareStateService`], `runtime`, `shard_driver`,
//! `loader`.

mod announced_commits;
mod batches;
mod commit_order;
mod coordinator_log;
mod incident_log;
mod loader;
mod markers;
mod moves;
mod overview;
mod pruning;
mod request_context;
mod response;
mod runtime;
mod service;
mod shard_driver;
mod share_state;
#[cfg(test)]
mod tests;
mod timer;
mod transactions;
mod unknown_partitions;
mod verification;

pub use commit_order::CommitOrder;
use coordinator_log::CoordinatorLog;
pub use loader::is_readable;
pub use markers::MarkerWriter;
pub(crate) use overview::shard_bytes;
pub use raftsman_coordinator::CoordinatorMetrics;
use raftsman_coordinator::groups::Groups;
use raftsman_coordinator::runtime::Machine;
use raftsman_coordinator::share_state::ShareState;
use raftsman_coordinator::transactions::Transactions;
pub(crate) use request_context::CLOCK;
pub use request_context::RequestContext;
pub(crate) use runtime::leader_of;
pub use service::{CoordinatorService, TopicCreator};
pub use share_state::ShareStateService;
pub(crate) use share_state::is_temporary;
pub(crate) use transactions::has_partition;
pub use transactions::{NewProducerId, TransactionOverview, TransactionService};
pub use verification::Verification;

/// The internal topic that stores groups and their offsets.
pub(crate) const OFFSETS_TOPIC: &str = Groups::TOPIC;
/// The internal topic that stores the state of transactions.
pub(crate) const TRANSACTIONS_TOPIC: &str = Transactions::TOPIC;
/// The topic that stores the delivery state of share groups.
pub(crate) const SHARE_STATE_TOPIC: &str = ShareState::TOPIC;
