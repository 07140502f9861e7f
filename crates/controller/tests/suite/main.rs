//! Tests of the controller through its public interface.

#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod acls;
mod deleted_topics;
mod features;
mod invalid_requests;
mod limits;
mod links;
mod maintenance;
mod properties;
mod quorum;
mod quotas;
mod racks;
mod rejections;
mod replication_defaults;
mod support;
mod takeover;
mod transcripts;
mod users;
