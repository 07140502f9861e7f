//! The object storage of all nodes: `MemoryBucket`, with delays and failures.

use std::ops::Range;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use raftsman_env::sync::Mutex;
use raftsman_env::time::sleep;
use raftsman_sim_env::{choose, millis, one_in, uptime};
use raftsman_tiering::sim::MemoryBucket;
use raftsman_tiering::{Bucket, BucketError, BucketFuture};

#[derive(Debug, Default)]
pub struct ObjectStore {
    /// Requests to it take no time and never fail.
    pub objects: MemoryBucket,
    state: Mutex<State>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Availability {
    #[default]
    Up,
    /// Some requests are slow or fail. A failed write may take effect, even seconds later.
    Unreliable,
    Down,
}

#[derive(Debug)]
pub enum ObjectChange {
    /// A late put has taken effect after its writer got an error.
    Put {
        key: String,
        is_late: bool,
    },
    Deleted(String),
}

#[derive(Debug, Default)]
struct State {
    availability: Availability,
    /// Failed writes, and when they take effect.
    late: Vec<(Duration, Write)>,
    changes: Vec<ObjectChange>,
}

#[derive(Debug)]
enum Write {
    Put(String, Vec<Bytes>),
    Delete(Vec<String>),
}

impl ObjectStore {
    /// A simulation has one store, as it has one network.
    pub fn shared() -> Arc<ObjectStore> {
        static STORE: LazyLock<Arc<ObjectStore>> = LazyLock::new(Arc::default);
        STORE.clone()
    }

    pub fn set_availability(&self, availability: Availability) {
        tracing::info!("object storage is {availability:?}");
        self.state.lock().availability = availability;
    }

    /// The changes since the last call.
    pub fn take_changes(&self) -> Vec<ObjectChange> {
        std::mem::take(&mut self.state.lock().changes)
    }

    /// Waits until a request has arrived, and decides whether it fails.
    async fn arrive(&self) -> Result<(), BucketError> {
        let availability = self.state.lock().availability;
        let is_unreliable = availability == Availability::Unreliable;
        sleep(millis(1..if is_unreliable { choose(&[20, 20, 20, 400]) } else { 20 })).await;
        let due = Vec::from_iter(self.state.lock().late.extract_if(.., |(at, _)| *at <= uptime()));
        due.into_iter().for_each(|(_, write)| self.apply(write, true));
        if availability == Availability::Down || (is_unreliable && one_in(6)) {
            return Err(BucketError::Failed("simulated failure".to_owned()));
        }
        Ok(())
    }

    async fn write(&self, write: Write) -> Result<(), BucketError> {
        let outcome = self.arrive().await;
        let is_down = self.state.lock().availability == Availability::Down;
        if outcome.is_ok() {
            self.apply(write, false);
        } else if !is_down && one_in(2) {
            self.state.lock().late.push((uptime() + millis(0..3000), write));
        }
        sleep(millis(1..10)).await;
        outcome
    }

    fn apply(&self, write: Write, is_late: bool) {
        match write {
            Write::Put(key, parts) => {
                immediately(self.objects.put(&key, parts));
                self.state.lock().changes.push(ObjectChange::Put { key, is_late });
            }
            Write::Delete(keys) => {
                immediately(self.objects.delete(keys.clone()));
                self.state.lock().changes.extend(keys.into_iter().map(ObjectChange::Deleted));
            }
        }
    }
}

/// The result of a request to [`ObjectStore::objects`].
pub fn immediately<T>(request: impl Future<Output = Result<T, BucketError>>) -> T {
    request.now_or_never().unwrap().unwrap()
}

impl Bucket for ObjectStore {
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>) -> BucketFuture<'a, ()> {
        Box::pin(self.write(Write::Put(key.to_owned(), parts)))
    }

    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> BucketFuture<'a, Bytes> {
        Box::pin(async move { self.arrive().await.and(self.objects.get(key, range).await) })
    }

    fn delete(&self, keys: Vec<String>) -> BucketFuture<'_, ()> {
        Box::pin(self.write(Write::Delete(keys)))
    }

    fn list<'a>(&'a self, prefix: &'a str) -> BucketFuture<'a, Vec<String>> {
        Box::pin(async move { self.arrive().await.and(self.objects.list(prefix).await) })
    }
}
