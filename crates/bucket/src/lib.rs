//! Object stores as buckets for tiered storage and backups: S3, GCS, Azure, or a folder.
//!
//! Credentials and proxies come only from where the settings say. Left to itself, the library asks
//! the cloud's metadata service whenever a key is missing, so `clouds` never leaves it the choice.
//!
//! Reading order: `config` (the settings), `clouds` (a store from them), `bucket` (its requests).

mod bucket;
mod clouds;
mod config;
mod http;

pub use bucket::ObjectBucket;
pub use config::{BucketConfig, InvalidBucket, Lookup};
