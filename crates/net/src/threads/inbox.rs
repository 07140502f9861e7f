use std::collections::VecDeque;

use raftsman_env::sync::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::threads::serve::Accepted;

/// The queue of new connections and liveness probes for one network thread. The queue needs no bound of its own,
/// because queued connections already count against the connection limits.
#[derive(Default)]
pub(crate) struct Inbox {
    waiting: Mutex<Waiting>,
    changed: Notify,
}

#[derive(Default)]
struct Waiting {
    arrivals: VecDeque<Accepted>,
    probes: Vec<oneshot::Sender<()>>,
    closed: bool,
}

impl Inbox {
    /// Queues a connection for the network thread. Gives the connection back as the error if the inbox is closed.
    pub(crate) fn put(&self, accepted: Accepted) -> Result<(), Box<Accepted>> {
        let mut waiting = self.waiting.lock();
        if waiting.closed {
            return Err(Box::new(accepted));
        }
        waiting.arrivals.push_back(accepted);
        drop(waiting);
        self.changed.notify_one();
        Ok(())
    }

    /// Sends a liveness probe to the network thread. The returned receiver completes when the thread responds, which it
    /// cannot do while a request handler blocks it.
    pub(crate) fn ask(&self) -> oneshot::Receiver<()> {
        let (response, receiver) = oneshot::channel();
        self.waiting.lock().probes.push(response);
        self.changed.notify_one();
        receiver
    }

    /// Closes the inbox, which makes its network thread end. Returns the connections that are still waiting.
    pub(crate) fn close(&self) -> VecDeque<Accepted> {
        let mut waiting = self.waiting.lock();
        waiting.closed = true;
        let left = std::mem::take(&mut waiting.arrivals);
        drop(waiting);
        self.changed.notify_one();
        left
    }

    /// Waits for the next connection, and responds to liveness probes meanwhile. Returns `None` once the inbox is
    /// closed.
    pub(crate) async fn next(&self) -> Option<Accepted> {
        loop {
            {
                let mut waiting = self.waiting.lock();
                for response in waiting.probes.drain(..) {
                    // Ignore a failed send, which means that the sender of the probe has stopped waiting.
                    let _ = response.send(());
                }
                if waiting.closed {
                    return None;
                }
                if let Some(accepted) = waiting.arrivals.pop_front() {
                    return Some(accepted);
                }
            }
            self.changed.notified().await;
        }
    }
}
