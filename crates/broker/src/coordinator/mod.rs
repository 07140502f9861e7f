//! Runs coordinators: a shard for each partition of their topics that this broker leads. Their rules are in
//! [`raftsman_coordinator`]; this module provides the logs, time and tasks.
//!
//! A request steps its shard immediately, under the shard's lock, on the thread it came in on.
//! Besides that there is one task for all timers, one for each shard that is being loaded, one for
//! each shard with uncommitted records, and one for each request to another broker. Idle partitions
//! cost nothing. `shell` starts these tasks; in a simulation `stepped` takes their place.
//!
//! Reading order: [`CoordinatorService`], [`TransactionService`], [`ShareStateService`], `runtime`, `shard_driver`,
//! `loader`.

mod batches;
mod coordinator_log;
mod incident_log;
mod loader;
mod markers;
mod moves;
mod overview;
mod pruning;
mod request_context;
mod runtime;
mod service;
mod shard_driver;
mod share_state;
mod shell;
pub(crate) mod stepped;
#[cfg(test)]
mod tests;
mod timer;
mod transactions;
mod verification;

use raftsman_coordinator::groups::Groups;
use raftsman_coordinator::runtime::Machine;
use raftsman_coordinator::share_state::ShareState;
use raftsman_coordinator::transactions::Transactions;

use coordinator_log::CoordinatorLog;
pub use loader::is_readable;
pub use markers::MarkerWriter;
pub use overview::CommittedOffset;
pub use raftsman_coordinator::CoordinatorMetrics;
pub use request_context::RequestContext;
pub(crate) use runtime::leader_of;
pub use service::{CoordinatorService, TopicCreator};
pub use share_state::ShareStateService;
pub(crate) use share_state::is_temporary;
pub(crate) use transactions::has_partition;
pub use transactions::{NewProducerId, TransactionOverview, TransactionService};
pub use verification::Verification;

/// The topic that keeps groups and their offsets.
pub(crate) const OFFSETS_TOPIC: &str = Groups::TOPIC;
/// The topic that keeps transactions.
pub(crate) const TRANSACTIONS_TOPIC: &str = Transactions::TOPIC;
/// The topic that stores the delivery state of share groups.
pub(crate) const SHARE_STATE_TOPIC: &str = ShareState::TOPIC;
