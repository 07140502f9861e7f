//! What the requests of one connection share.

use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::Poll;

use futures::task::AtomicWaker;

use super::fetch_sessions::LastFetch;
use super::produce_queue::ProduceHistory;
use super::steering::{Disconnect, Liveness};
use crate::clients::{Clients, SharedActivity, Working};
use crate::coordinator::CommitOrder;
use crate::share::ShareConnection;
use crate::steering::Software;

#[derive(Default)]
pub struct ConnectionState {
    /// The client's software, if the client has named it in ApiVersions.
    pub software: OnceLock<Software>,
    pub produced: ProduceHistory,
    pub commit_order: CommitOrder,
    pub last_fetch: LastFetch,
    pub share: ShareConnection,
    /// Whether the client has closed the connection.
    pub is_closed: AtomicBool,
    pub liveness: Liveness,
    pub disconnect: Disconnect,
    pub lookups: QueuedLookups,
    pub activity: Arc<SharedActivity>,
    pub working: Working,
    /// `None` on a controller's listener, which records no activity.
    pub clients: Option<Arc<Clients>>,
}

/// The Metadata and FindCoordinator requests (lookups) that wait for earlier requests of their connection.
///
/// A fetch stops waiting for records when a lookup is queued, because the client is probably looking for a new leader
/// or coordinator. librdkafka even drops a new coordinator repeatedly, for as long as FindCoordinator takes longer than
/// `retry.backoff.ms` and an offset commit is being retried.
#[derive(Default)]
pub struct QueuedLookups {
    count: AtomicUsize,
    fetch: AtomicWaker,
}

impl QueuedLookups {
    pub(super) fn on_queued(&self) {
        self.count.fetch_add(1, Ordering::Relaxed);
        self.fetch.wake();
    }

    pub(super) fn on_started(&self) {
        self.count.fetch_sub(1, Ordering::Relaxed);
    }

    pub(super) fn exist(&self) -> bool {
        self.count.load(Ordering::Relaxed) > 0
    }

    /// Completes with `wait`, or as soon as a lookup is queued.
    pub(super) async fn interrupt(&self, wait: impl Future) {
        let mut wait = std::pin::pin!(wait);
        poll_fn(|cx| {
            self.fetch.register(cx.waker());
            if self.exist() { Poll::Ready(()) } else { wait.as_mut().poll(cx).map(drop) }
        })
        .await;
    }
}
