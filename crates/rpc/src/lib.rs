//! The gRPC messages between nodes: code generated from `proto/`, and its conversions to and from
//! our types.
//!
//! `generated/` is written by `cargo xtask proto` and checked in; it is never edited by hand. In
//! the generated types every field may be missing. Therefore they are converted as soon as they
//! arrive, and no rule uses them.

mod authorize;
mod convert;
mod generated;
mod repeated_peers;
pub mod replication;
mod revocable;

pub use authorize::{Authorized, METHODS};
pub use convert::{
    ConvertError, RECORD_VERSION, caller_from_pb, caller_to_pb, features_from_pb, features_to_pb, generations_from_pb,
    generations_to_pb, id_bytes, id_from_bytes, partition_from_pb, partition_to_pb, suspensions_from_pb,
    suspensions_to_pb, users_from_pb, users_to_pb,
};
pub use generated::console::v1 as console;
pub use generated::controller::v1 as controller;
pub use generated::metadata::v1 as metadata;
pub use generated::raft::v1 as raft;
pub use generated::replica::v1 as replica;
pub use generated::schemas::v1 as schemas;
pub use generated::takeover::v1 as takeover;
pub use repeated_peers::RepeatedPeers;

/// The gRPC metadata key under which a controller that is not active names the active one
/// (`host:port`).
pub const ACTIVE_CONTROLLER_KEY: &str = "raftsman-controller";

/// The largest message that a controller takes from a broker, in bytes.
pub const MAX_CONTROLLER_REQUEST_BYTES: usize = 8 << 20;
