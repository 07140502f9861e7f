//! Migrates a cluster from Apache Kafka in place, and rolls it back. The crate `server` does the
//! I/O.
//!
//! Kafka and Raftsman use the same partition files, so only the metadata is converted. [`kraft`] reads Kafka's metadata
//! log and writes its snapshots. [`import`] turns Kafka's metadata into an image, and [`export`] turns an image into
//! Kafka's records. [`check_node`] compares a node's settings with those that it had under Kafka. [`agreement`] decides
//! when the nodes may change their directories.

pub mod agreement;
mod export;
mod findings;
mod import;
mod kept_records;
pub mod kraft;
mod node_check;
mod share_states;
mod topic_defaults;

pub use export::{Export, ExportOptions, export, export_position};
pub use findings::Findings;
pub use import::{ImportOptions, import};
pub use node_check::{NodeFacts, check_node, different_defaults, missing_directories, no_authorizer};
pub use share_states::{SharePosition, ShareStateReader};
