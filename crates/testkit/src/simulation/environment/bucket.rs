//! The object store. Its requests take time, fail before or after they take effect, and take effect
//! after they have failed or their process has died.

use std::ops::Range;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use raftsman_replica::Clock;
use raftsman_tiering::sim::MemoryBucket;
use raftsman_tiering::{Bucket, BucketError, BucketFuture};
use tokio::sync::oneshot;

use super::Environment;
use super::bucket_event::{BucketCaller, BucketEvent, BucketOperation, BucketRequest, BucketResponse};
use super::event::Event;
use super::time::NodeClock;

/// How long a broker waits for a bucket that does not respond.
const DEADLINE: Duration = Duration::from_millis(1500);

#[derive(Debug, Default)]
pub(crate) struct SimBucket {
    pub objects: MemoryBucket,
    pub health: BucketHealth,
    /// How many blocks of records were read for consumers.
    pub blocks_read: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum BucketHealth {
    #[default]
    Well,
    Slow,
    /// A third of the requests fail.
    Failing,
    /// No request gets a response.
    Down,
}

/// The bucket as one process uses it. Holds the requests until the process sends them.
#[derive(Debug)]
pub(crate) struct BucketClient {
    node: i32,
    life: u64,
    clock: Arc<NodeClock>,
    unsent: Mutex<Vec<BucketRequest>>,
}

impl BucketClient {
    pub fn new(node: i32, life: u64, clock: Arc<NodeClock>) -> BucketClient {
        BucketClient { node, life, clock, unsent: Mutex::default() }
    }

    pub fn send_requests(&self, env: &mut Environment) {
        let unsent = std::mem::take(&mut *self.unsent.lock());
        unsent.into_iter().for_each(|request| env.send_to_bucket(request));
    }

    async fn request(&self, operation: BucketOperation) -> Result<BucketResponse, BucketError> {
        let (reply, response) = oneshot::channel();
        let caller = Some(BucketCaller { node: self.node, life: self.life, reply });
        self.unsent.lock().push(BucketRequest { operation, sent: self.clock.wall(), caller, is_late: false });
        response.await.expect("every request is answered")
    }
}

impl Bucket for BucketClient {
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>) -> BucketFuture<'a, ()> {
        Box::pin(async move { self.request(BucketOperation::Put(key.to_owned(), parts)).await.map(drop) })
    }

    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> BucketFuture<'a, Bytes> {
        Box::pin(async move { Ok(self.request(BucketOperation::Get(key.to_owned(), range)).await?.bytes) })
    }

    fn delete(&self, keys: Vec<String>) -> BucketFuture<'_, ()> {
        Box::pin(async move { self.request(BucketOperation::Delete(keys)).await.map(drop) })
    }

    fn list<'a>(&'a self, prefix: &'a str) -> BucketFuture<'a, Vec<String>> {
        Box::pin(async move { Ok(self.request(BucketOperation::List(prefix.to_owned())).await?.keys) })
    }
}

impl SimBucket {
    pub fn apply(&mut self, operation: BucketOperation) -> Result<BucketResponse, BucketError> {
        let mut response = BucketResponse::default();
        match operation {
            BucketOperation::Put(key, parts) => at_once(self.objects.put(&key, parts))?,
            BucketOperation::Get(key, range) => {
                self.blocks_read += u64::from(range.is_some());
                response.bytes = at_once(self.objects.get(&key, range))?;
            }
            BucketOperation::Delete(keys) => at_once(self.objects.delete(keys))?,
            BucketOperation::List(prefix) => response.keys = at_once(self.objects.list(&prefix))?,
        }
        Ok(response)
    }
}

impl Environment {
    /// The time that a request or a response takes.
    pub fn bucket_latency(&mut self) -> Duration {
        if self.bucket.health == BucketHealth::Slow { self.millis(10, 700) } else { self.millis(0, 6) }
    }

    fn send_to_bucket(&mut self, mut request: BucketRequest) {
        let mut arrives_in = self.bucket_latency();
        let health = self.bucket.health;
        let fails = health == BucketHealth::Down || health == BucketHealth::Failing && self.one_in(3);
        if let Some(caller) = request.caller.take_if(|_| fails) {
            let fails_in = arrives_in + if health == BucketHealth::Down { DEADLINE } else { self.bucket_latency() };
            let failure = BucketError::Failed("the simulated bucket fails".to_owned());
            self.after(fails_in, Event::Bucket(BucketEvent::Reply(caller, Err(failure))));
            match self.between(0, 3) {
                0 => return,
                1 => (request.is_late, arrives_in) = (true, fails_in + self.millis(1, 3000)),
                _ => {}
            }
        }
        self.after(arrives_in, Event::Bucket(BucketEvent::TakesEffect(request)));
    }
}

/// The result of a future that waits for nothing but a [`MemoryBucket`].
pub(crate) fn at_once<T>(future: impl Future<Output = T>) -> T {
    match std::pin::pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result,
        Poll::Pending => unreachable!("a bucket in memory answers at once"),
    }
}
