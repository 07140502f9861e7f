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
const PATIENCE: Duration = Duration::from_millis(10);
/// Requests to one broker that may take longer than that at a time.
const SLOW_MAX: usize = 4;
/// What goes into one request at most.
const TOGETHER_MAX: usize = 1_000;
/// What may wait for one broker. More is refused.
const WAITING_MAX: usize = 20_000;

/// Something that is asked of another broker, if possible with others of its kind in one request.
pub(crate) trait BatchItem: Sized + Send + Sync + 'static {
    type Answer: Send + 'static;

    /// Asks a broker. There is one answer for each item, in their order.
    fn ask<'a>(peers: &'a Peers, broker: BrokerId, items: &'a [Self]) -> BoxFuture<'a, Vec<Self::Answer>>;

    /// The answer if the broker cannot be asked.
    fn refusal(&self, error: ErrorCode) -> Self::Answer;
}

/// Items for one request, and who waits for the answers.
type Together<I> = (Vec<I>, Vec<oneshot::Sender<<I as BatchItem>::Answer>>);

/// Collects what is asked of each broker while a request to it is under way.
pub(crate) struct Batches<I: BatchItem> {
    peers: Peers,
    tokio: Handle,
    queues: Mutex<HashMap<BrokerId, Queue<I>>>,
}

struct Queue<I: BatchItem> {
    waiting: Vec<(I, oneshot::Sender<I::Answer>)>,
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
    pub async fn ask(self: &Arc<Self>, broker: BrokerId, item: I) -> I::Answer {
        let answer = {
            let mut queues = self.queues.lock();
            let queue = queues.entry(broker).or_default();
            if queue.waiting.len() >= WAITING_MAX {
                return item.refusal(ErrorCode::NetworkException);
            }
            let refusal = item.refusal(ErrorCode::NetworkException);
            let (sender, receiver) = oneshot::channel();
            queue.waiting.push((item, sender));
            self.start(broker, queue);
            async move { receiver.await.unwrap_or(refusal) }
        };
        answer.await
    }

    /// Has what waits asked, unless a request is under way that it should wait for.
    fn start(self: &Arc<Self>, broker: BrokerId, queue: &mut Queue<I>) {
        if !queue.waiting.is_empty() && !queue.is_asking && queue.slow < SLOW_MAX {
            queue.is_asking = true;
            self.tokio.spawn(boxed(Arc::clone(self).ask_all(broker)));
        }
    }

    /// Asks until nothing waits.
    async fn ask_all(self: Arc<Self>, broker: BrokerId) {
        while let Some((items, senders)) = self.next(broker) {
            let mut asked = pin!(I::ask(&self.peers, broker, &items));
            let (answers, was_slow) = match tokio::time::timeout(PATIENCE, &mut asked).await {
                Ok(answers) => (answers, false),
                Err(_) => {
                    self.note(broker, |queue| (queue.is_asking, queue.slow) = (false, queue.slow + 1));
                    (asked.await, true)
                }
            };
            for (answer, sender) in answers.into_iter().zip(senders) {
                // Who asked may have given up.
                let _ = sender.send(answer);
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
        let together = queue.waiting.len().min(TOGETHER_MAX);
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
