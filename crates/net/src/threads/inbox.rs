use std::collections::VecDeque;

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::threads::serve::Accepted;

/// New connections and liveness probes for one network thread. The connection limits bound the queue, because queued
/// connections count against them.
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
    /// Passes a connection to the thread. Returns the connection if the thread is ending.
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

    /// Sends a liveness probe. The thread responds unless a request blocks it.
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

    /// The next connection. `None` means that the thread has to end.
    pub(crate) async fn next(&self) -> Option<Accepted> {
        loop {
            {
                let mut waiting = self.waiting.lock();
                for response in waiting.probes.drain(..) {
                    // The prober may have stopped waiting.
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
