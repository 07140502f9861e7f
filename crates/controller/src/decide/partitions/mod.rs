//! Decisions about partitions: where replicas are, who leads, and who is in sync. Start reading with `election`,
//! because the other modules use it to change a leader or an ISR.

pub(super) mod alter_partition;
pub(super) mod assignment;
pub(super) mod balance;
pub(super) mod balance_plan;
mod corruption;
pub(super) mod deleted;
pub(super) mod election;
#[cfg(test)]
mod election_tests;
pub(super) mod limits;
pub(super) mod lost_brokers;
pub(super) mod min_isr;
pub(super) mod outage;
pub(super) mod placement;
pub(super) mod reassignment;
pub(super) mod rebalance;
pub(super) mod remote_logs;
