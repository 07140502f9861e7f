use std::collections::HashMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use raftsman_net::runtime::boxed;
use raftsman_types::{BrokerId, ErrorCode};
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use super::Peers;

/// After this time a request no longer holds up the next one: what it waits for may be one partition's followers.
const WAIT_TIMEOUT: Duration = Duration::from_millis(10);
/// Requests to one broker that may take longer than that at a time.
const MAX_SLOW: usize = 4;
/// What goes into one request at most.
const MAX_TOGETHER: usize = 1_000;
/// What may wait for one broker. More is refused.
const MAX_WAITING: usize = 20_000;

/// Something that is asked of another broker, if possible with others of its kind in one request.
pub(crate) trait BatchItem: Sized + Send + Sync + 'static {
    type Output: Send + 'static;

    /// Asks a broker. There is one answer for each item, in their order.
    fn ask<'a>(peers: &'a Peers, broker: BrokerId, items: &'a [Self]) -> BoxFuture<'a, Vec<Self::Output>>;

    /// The answer if the broker cannot be asked.
    fn rejection(&self, error: ErrorCode) -> Self::Output;
}

/// Items for one request, and who waits for the answers.
type Together<I> = (Vec<I>, Vec<oneshot::Sender<<I as BatchItem>::Output>>);

/// Collects what is asked of each broker while a request to it is under way.
pub(crate) struct Batches<I: BatchItem> {
    peers: Peers,
    tokio: Handle,
    queues: Mutex<HashMap<BrokerId, Queue<I>>>,
}

struct Queue<I: BatchItem> {
    waiting: Vec<(I, oneshot::Sender<I::Output>)>,
    /// Whether a request is under way that is not slow yet.
    is_asking: bool,
    slow: usize,
}

impl<I: BatchItem> Batches<I> {
    /// Requests are made by tasks on `tokio`.
    pub fn new(peers: Peers, tokio: Handle) -> Arc<Batches<I>> {
        Arc::new(Batches { peers, tokio, queues: Mutex::default() })
    }

    /// Asks a broker. A failure is an answer, too.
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

    /// Has what waits asked, unless a request is under way that it should wait for.
    fn start(self: &Arc<Self>, broker: BrokerId, queue: &mut Queue<I>) {
        if !queue.waiting.is_empty() && !queue.is_asking && queue.slow < MAX_SLOW {
            queue.is_asking = true;
            self.tokio.spawn(boxed(Arc::clone(self).ask_all(broker)));
        }
    }

    /// Asks until nothing waits.
    async fn ask_all(self: Arc<Self>, broker: BrokerId) {
        while let Some((items, senders)) = self.next(broker) {
            let mut asked = pin!(I::ask(&self.peers, broker, &items));
            let (responses, was_slow) = match tokio::time::timeout(WAIT_TIMEOUT, &mut asked).await {
                Ok(responses) => (responses, false),
                Err(_) => {
                    self.note(broker, |queue| (queue.is_asking, queue.slow) = (false, queue.slow + 1));
                    (asked.await, true)
                }
            };
            for (response, sender) in responses.into_iter().zip(senders) {
                // Who asked may have given up.
                let _ = sender.send(response);
            }
            if was_slow {
                self.note(broker, |queue| queue.slow -= 1);
                return;
            }
        }
    }

    fn next(&self, broker: BrokerId) -> Option<Together<I>> {
        let mut queues = self.queues.lock();
        let queue = queues.get_mut(&broker)?;
        let together = queue.waiting.len().min(MAX_TOGETHER);
        queue.is_asking = together > 0;
        queue.is_asking.then(|| queue.waiting.drain(..together).unzip())
    }

    /// Notes a change of what is under way, and asks on if that is possible now.
    fn note(self: &Arc<Self>, broker: BrokerId, change: impl FnOnce(&mut Queue<I>)) {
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
