//! A partition's records in a bucket.

mod bucket;

pub use bucket::{Bucket, BucketError, BucketFuture, Folder};
