//! A partition's records in object storage (KIP-405), for tiered storage and for backups.
//!
//! Object storage holds immutable objects: *pieces* of the log, and *manifests* that list them. The cluster's metadata
//! names each partition's current manifest (`RemoteLog`). Only the partition's leader changes that name, through the
//! controller. No other fencing is needed, because an object that no committed manifest lists is ignored. An object
//! that a new manifest drops is *retired*, and is deleted after a delay.
//!
//! The crate has no runtime, clock or socket. Its futures wait only for a [`Bucket`] and a
//! [`Leader`], so a simulation decides when each step ends and whether it fails.
//!
//! Reading order: `manifest` and `piece` (the formats), `reading`, `policy`, `copier`; for
//! backups also `snapshots` and `stored_log`. `writers` detects a copy of the cluster.
//! `repair` handles corrupt objects.

#![allow(missing_docs, reason = "an item whose name says it all has no comment")]

mod bucket;
mod copier;
mod encoding;
mod manifest;
mod object;
mod piece;
mod policy;
mod reading;
mod repair;
pub mod sim;
mod snapshots;
mod stored_log;
mod transactions;
mod writers;

pub use bucket::{Bucket, BucketError, BucketFuture, ObjectPrefix};
pub use copier::{Batches, Copier, CopyError, Leader, LocalLog, Progress, is_incomplete};
pub use manifest::{Manifest, Piece};
pub use object::{Address, Object};
pub use piece::{Aborted, Block, PieceIndex};
pub use policy::{CopyLag, Policy, Retention, Span};
pub use reading::{FoundRecord, Reader, RemoteBatches, RemoteReadError};
pub use repair::{Examined, ObjectRepair, examine};
pub use snapshots::{ListedBackups, SnapshotName};
pub use stored_log::{Destination, PieceContent, StoredLog};
pub use writers::{WriterMarker, WriterOrigin};
