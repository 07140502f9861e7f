//! The requests to the simulated object store and its responses, as events.

use std::ops::Range;

use bytes::Bytes;
use raftsman_tiering::BucketError;
use raftsman_types::WallTime;
use tokio::sync::oneshot;

#[derive(Debug, Clone)]
pub(crate) enum BucketOperation {
    Put(String, Vec<Bytes>),
    Get(String, Option<Range<u64>>),
    Delete(Vec<String>),
    List(String),
}

/// The bytes of a `Get` or the keys of a `List`.
#[derive(Debug, Default)]
pub(crate) struct BucketResponse {
    pub bytes: Bytes,
    pub keys: Vec<String>,
}

#[derive(Debug)]
pub(crate) struct BucketRequest {
    pub operation: BucketOperation,
    /// The sender's wall clock.
    pub sent: WallTime,
    /// `None` if the sender is told that the request has failed.
    pub caller: Option<BucketCaller>,
    /// Whether it takes effect after the sender was told that.
    pub is_late: bool,
}

/// The process that waits for a response.
#[derive(Debug)]
pub(crate) struct BucketCaller {
    pub node: i32,
    pub life: u64,
    pub reply: oneshot::Sender<Result<BucketResponse, BucketError>>,
}

#[derive(Debug)]
pub(crate) enum BucketEvent {
    TakesEffect(BucketRequest),
    Reply(BucketCaller, Result<BucketResponse, BucketError>),
    /// The bucket gets better or worse.
    Changes,
}
