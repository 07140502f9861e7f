//! What all coordinators have in common.
//!
//! A [`Shard`] is one partition of a coordinator's internal topic. It passes each [`Event`] to its [`Machine`], and
//! returns [`Effect`]s. The *driver*, which is the broker or a test harness, performs the effects. Three rules hold for
//! every machine:
//!
//! * Only records in the log change the state. [`Machine::replay`] therefore rebuilds the same state after a
//!   restart and on the next leader.
//! * A response, or a request to another broker, leaves the shard only when the records it depends
//!   on are committed.
//! * If the log rejects a record whose change was already made in memory, the change is not undone step by step. The
//!   machine drops its in-memory state of that group or transactional id, and rebuilds it from the stored state.

mod budgets;
mod deadlines;
mod deferred_responses;
mod event_context;
mod expiry_schedule;
mod machine;
mod partition;
mod pending;
mod shard;
mod stored;
mod versioned;

pub use budgets::{Budget, Budgets, Demand, Priority};
pub use deadlines::Deadlines;
pub use event_context::EventContext;
pub(crate) use expiry_schedule::ExpirySchedule;
pub use machine::{Connection, DeletedTopic, Input, Late, Machine, Origin, Record, RecordError, RequestId, Suspicion};
pub use partition::partition_for;
pub use shard::{Effect, Event, Now, Shard, WriteId};
pub use stored::{Stored, TransactionEnd, TransactionalProducer};
pub(crate) use versioned::{may_write_tags, read_versioned, versioned};
