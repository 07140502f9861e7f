use std::collections::HashMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use raftsman_env::runtime::{Handle, boxed};
use raftsman_env::sync::Mutex;
use raftsman_env::time::timeout;
use raftsman_types::{BrokerId, ErrorCode};
use tokio::sync::oneshot;

use super::Peers;

/// How long a request in flight delays the next request to the same broker. After this time, the request counts as slow
/// and the next request is sent anyway. So one partition with lagging followers does not delay other partitions.
const SLOW_REQUEST_THRESHOLD: Duration = Duration::from_millis(10);
/// The maximum number of slow requests in flight to one broker.
const MAX_SLOW: usize = 4;
/// The maximum number of items in one request.
const MAX_BATCH_ITEMS: usize = 1_000;
/// The maximum number of items queued for one broker. Further items are rejected.
const MAX_WAITING: usize = 20_000;

/// An operation on another broker, such as writing a transaction marker. Several operations of the same type can be
/// sent in one request.
pub(crate) trait BatchItem: Sized + Send + Sync + 'static {
    type Output: Send + 'static;

    /// Sends the items in one request. Returns one result for each item, in order.
    fn ask<'a>(peers: &'a Peers, broker: BrokerId, items: &'a [Self]) -> BoxFuture<'a, Vec<Self::Output>>;

    /// The item's result if the request fails with `error`.
    fn rejection(&self, error: ErrorCode) -> Self::Output;
}

/// The items of one request, and the channels for their results.
type Together<I> = (Vec<I>, Vec<oneshot::Sender<<I as BatchItem>::Output>>);

/// Combines operations for the same broker into one request. Items that arrive while a request is in flight are queued
/// and sent together in the next one.
pub(crate) struct Batches<I: BatchItem> {
    peers: Peers,
    tokio: Handle,
    queues: Mutex<HashMap<BrokerId, Queue<I>>>,
}

struct Queue<I: BatchItem> {
    waiting: Vec<(I, oneshot::Sender<I::Output>)>,
    /// Whether a request to this broker is in flight and holds back the next request. A request does so for at most
    /// [`SLOW_REQUEST_THRESHOLD`].
    is_asking: bool,
    slow: usize,
}

impl<I: BatchItem> Batches<I> {
    /// Creates empty queues. The tasks that send the requests run on `tokio`.
    pub fn new(peers: Peers, tokio: Handle) -> Arc<Batches<I>> {
        Arc::new(Batches { peers, tokio, queues: Mutex::default() })
    }

    /// Queues an item for a broker and waits for the result. A failure yields [`BatchItem::rejection`].
    pub async fn ask(self: &Arc<Self>, broker: BrokerId, item: I) -> I::Output {
        let response = {
            let mut queues = self.queues.lock();
            let queue = queues.entry(broker).or_default();
            if queue.waiting.len() >= MAX_WAITING {
                return item.rejection(ErrorCode::NetworkException);
            }
            let rejection = item.rejection(ErrorCode::NetworkException);
            let (sender, receiver) = oneshot::channel();
            queue.waiting.push((item, sender));
            self.start(broker, queue);
            async move { receiver.await.unwrap_or(rejection) }
        };
        response.await
    }

    /// Spawns a task to send the queued items, unless they must wait for requests in flight.
    fn start(self: &Arc<Self>, broker: BrokerId, queue: &mut Queue<I>) {
        if !queue.waiting.is_empty() && !queue.is_asking && queue.slow < MAX_SLOW {
            queue.is_asking = true;
            self.tokio.spawn(boxed(Arc::clone(self).ask_all(broker)));
        }
    }

    /// Sends the queued items, one request at a time, until the queue is empty. If a request is slow, a new task sends
    /// the remaining items, and this task ends when the slow request completes.
    async fn ask_all(self: Arc<Self>, broker: BrokerId) {
        while let Some((items, senders)) = self.next(broker) {
            let mut asked = pin!(I::ask(&self.peers, broker, &items));
            let (responses, was_slow) = match timeout(SLOW_REQUEST_THRESHOLD, &mut asked).await {
                Ok(responses) => (responses, false),
                Err(_) => {
                    self.update_queue(broker, |queue| {
                        queue.is_asking = false;
                        queue.slow += 1;
                    });
                    (asked.await, true)
                }
            };
            for (response, sender) in responses.into_iter().zip(senders) {
                // The caller may have stopped waiting.
                let _ = sender.send(response);
            }
            if was_slow {
                self.update_queue(broker, |queue| queue.slow -= 1);
                return;
            }
        }
    }

    fn next(&self, broker: BrokerId) -> Option<Together<I>> {
        let mut queues = self.queues.lock();
        let queue = queues.get_mut(&broker)?;
        let together = queue.waiting.len().min(MAX_BATCH_ITEMS);
        queue.is_asking = together > 0;
        queue.is_asking.then(|| queue.waiting.drain(..together).unzip())
    }

    /// Updates a queue's in-flight state, and sends the next batch if that is now allowed.
    fn update_queue(self: &Arc<Self>, broker: BrokerId, change: impl FnOnce(&mut Queue<I>)) {
        let mut queues = self.queues.lock();
        let queue = queues.entry(broker).or_default();
        change(queue);
        self.start(broker, queue);
    }
}

impl<I: BatchItem> Default for Queue<I> {
    fn default() -> Queue<I> {
        Queue { waiting: Vec::new(), is_asking: false, slow: 0 }
    }
}
