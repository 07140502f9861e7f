//! Everything that can be wrong with a cluster, as data. `raftsman health`, its JSON, the console, the metric
//! `raftsman_condition`, its alert and the manual's table of findings all derive from one [`table`].
//!
//! The component that knows of a problem reports a [`Condition`] to its node's [`NodeConditions`]. `raftsman health`
//! collects those of all nodes, adds what only an outside view shows, and [`diagnose`]s the causes.
//!
//! Reading order: `kind`, `table`, `condition`, `node`, `failures`, `diagnosis`.

mod condition;
mod diagnosis;
mod failures;
pub mod integrity;
mod kind;
mod node;
pub mod table;
mod wire;

pub use condition::Condition;
pub use diagnosis::{Finding, Remedy, diagnose};
pub use failures::{Failures, Operation, Subject, of_partitions};
pub use kind::{Kind, Line, Severity};
pub use node::NodeConditions;
pub use wire::reported_by;
