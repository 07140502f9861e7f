//! One file of one node is corrupted, truncated or removed. The cluster has to lose nothing, and to
//! become healthy again.
//!
//! `files` chooses and changes a file, `workload` writes and checks records, `operator` follows the
//! remedy of a node that exits, and `trials` combines them. `metadata` tests the metadata store,
//! and `repair` corrupt batches.

mod files;
mod metadata;
mod operator;
mod repair;
mod trials;
mod workload;
