//! The network threads. Each accepted connection is assigned to one thread, which serves it.

mod inbox;
pub(crate) mod serve;

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use raftsman_env::runtime::{block_on_local, current_thread};
use raftsman_env::sync::Mutex;
use raftsman_env::thread::{self, JoinHandle};
use raftsman_env::time::{Instant, timeout_at};

use crate::NetworkConfig;
use crate::connection::Shared;
#[cfg(test)]
use crate::connection::byte_budget::ByteBudget;
use crate::dispatcher::Dispatcher;
use crate::limits::ConnectionLimits;
use crate::limits::creation_rate::CreationRate;
use crate::limits::shortage::{ConnectionUsage, Shortage};
use crate::metrics::NetworkMetrics;
use crate::stream::OpenSockets;
use crate::threads::inbox::Inbox;
use crate::threads::serve::{Accepted, serve};

/// The maximum number of concurrent disk reads for the connections of one network thread.
const MAX_DISK_READERS: usize = 16;

/// The pool of `num.network.threads` network threads, each with its own Tokio runtime. A connection stays on one thread
/// until it is closed.
pub struct NetworkThreads {
    shared: Shared,
    threads: Mutex<Vec<NetworkThread>>,
    /// The number of threads that get new connections. More threads may be running if `num.network.threads` was
    /// reduced.
    active: AtomicUsize,
    next: AtomicUsize,
}

struct NetworkThread {
    index: usize,
    inbox: Arc<Inbox>,
    sockets: Arc<OpenSockets>,
    thread: JoinHandle<()>,
}

impl NetworkThreads {
    /// Starts the threads.
    ///
    /// # Errors
    /// A thread or its Tokio runtime cannot be created.
    pub fn start(config: NetworkConfig, dispatcher: Arc<dyn Dispatcher>) -> io::Result<NetworkThreads> {
        let shared = Shared::new(dispatcher, config);
        let count = shared.config.num_network_threads.max(1);
        let threads = (0..count).map(|index| NetworkThread::start(index, &shared)).collect::<io::Result<_>>()?;
        Ok(NetworkThreads {
            shared,
            threads: Mutex::new(threads),
            active: AtomicUsize::new(count),
            next: AtomicUsize::new(0),
        })
    }

    /// Changes the limits for new connections, and the number of threads. Open connections stay on
    /// their thread.
    ///
    /// # Errors
    /// A thread or its Tokio runtime cannot be created. The new limits still apply.
    pub fn reconfigure(&self, config: &NetworkConfig) -> io::Result<()> {
        self.shared.limits.reconfigure(config);
        self.shared.rate.set(config.max_connection_creation_rate);
        let mut threads = self.threads.lock();
        let count = config.num_network_threads.max(1);
        // An empty `threads` means that `stop` was called, so start no new thread in that case.
        while !threads.is_empty() && threads.len() < count {
            let next = NetworkThread::start(threads.len(), &self.shared)?;
            threads.push(next);
        }
        self.active.store(count, Ordering::Relaxed);
        Ok(())
    }

    /// Changes the memory for requests. Requests that were already read keep theirs.
    pub fn set_request_limit(&self, bytes: usize) {
        self.shared.budget.set_limit(bytes);
    }

    /// The request memory budget that all connections share.
    #[cfg(test)]
    pub(crate) fn budget(&self) -> &Arc<ByteBudget> {
        &self.shared.budget
    }

    #[cfg(test)]
    pub(crate) fn responses(&self) -> &crate::ResponseBudget {
        &self.shared.responses
    }

    pub fn metrics(&self) -> &Arc<NetworkMetrics> {
        &self.shared.metrics
    }

    /// The limits that keep rejecting or delaying new connections, sorted by listener and limit.
    pub fn shortages(&self) -> Vec<Shortage> {
        self.shared.limits.shortages.lasting(crate::monotonic_time())
    }

    pub fn connection_usage(&self) -> Vec<ConnectionUsage> {
        self.shared.limits.usage()
    }

    /// The number of open connections of each address.
    pub fn connections_by_address(&self) -> Vec<(std::net::IpAddr, usize)> {
        self.shared.limits.by_address()
    }

    /// Whether `queued.max.request.bytes` is exhausted at this moment.
    pub fn lacks_request_memory(&self) -> bool {
        self.shared.budget.is_spent()
    }

    /// The longest time for which a connection has now been unable to read, for lack of request memory.
    pub fn longest_memory_wait(&self) -> Option<Duration> {
        self.shared.budget.longest_wait(Instant::now())
    }

    pub(crate) fn dispatcher(&self) -> &dyn Dispatcher {
        &*self.shared.dispatcher
    }

    pub(crate) fn config(&self) -> &NetworkConfig {
        &self.shared.config
    }

    /// The limits that all listeners share.
    pub(crate) fn limits(&self) -> &ConnectionLimits {
        &self.shared.limits
    }

    /// The limit on new connections per second that all listeners share.
    pub(crate) fn creation_rate(&self) -> &CreationRate {
        &self.shared.rate
    }

    /// Passes a connection to a network thread, in round-robin order. Returns false after shutdown.
    pub(crate) fn assign(&self, accepted: Accepted) -> bool {
        let threads = self.threads.lock();
        let turn = self.next.fetch_add(1, Ordering::Relaxed);
        match threads.len().min(self.active.load(Ordering::Relaxed)) {
            0 => false,
            count => threads[turn % count].inbox.put(accepted).is_ok(),
        }
    }

    /// Replaces each network thread that does not respond to a probe within `max_wait`, because a request blocks it.
    /// The blocked thread's connections are closed, so that clients reconnect immediately instead of timing out. The
    /// blocked thread ends when its request returns.
    pub async fn replace_stuck(&self, max_wait: Duration) {
        let probes: Vec<(usize, Arc<Inbox>, _)> = {
            let threads = self.threads.lock();
            threads.iter().map(|thread| (thread.index, Arc::clone(&thread.inbox), thread.inbox.ask())).collect()
        };
        let deadline = Instant::now() + max_wait;
        for (index, inbox, receiver) in probes {
            if timeout_at(deadline, receiver).await.is_err() {
                self.replace(index, &inbox);
            }
        }
    }

    fn replace(&self, index: usize, stuck: &Arc<Inbox>) {
        let mut threads = self.threads.lock();
        let Some(place) = threads.iter_mut().find(|thread| Arc::ptr_eq(&thread.inbox, stuck)) else { return };
        let fresh = match NetworkThread::start(index, &self.shared) {
            Ok(fresh) => fresh,
            Err(error) => {
                return tracing::error!("network thread {index} is stalled and cannot be replaced: {error}");
            }
        };
        let old = std::mem::replace(place, fresh);
        for accepted in old.inbox.close() {
            // If the new thread is already stopping, the connection is dropped.
            let _ = place.inbox.put(accepted);
        }
        drop(threads);
        let connections = old.sockets.hang_up();
        tracing::warn!(connections, "network thread {index} is stalled: replacing it; its clients will reconnect");
    }

    /// Closes all connections and ends the threads. Blocks until the threads have ended, but does not wait for those
    /// that [`Self::replace_stuck`] has replaced.
    pub fn stop(&self) {
        let threads = std::mem::take(&mut *self.threads.lock());
        for thread in &threads {
            drop(thread.inbox.close());
        }
        for thread in threads {
            if thread.thread.join().is_err() {
                tracing::error!("a network thread panicked");
            }
        }
    }
}

impl NetworkThread {
    fn start(index: usize, shared: &Shared) -> io::Result<NetworkThread> {
        let runtime = current_thread().max_blocking_threads(MAX_DISK_READERS).thread_name("disk-reader").build()?;
        let inbox = Arc::new(Inbox::default());
        let sockets = Arc::new(OpenSockets::default());
        let serving = serve_arrivals(Arc::clone(&inbox), Arc::clone(&sockets), shared.clone());
        let run = move || block_on_local(runtime, serving);
        let thread = thread::Builder::new().name(format!("network-{index}")).spawn(run)?;
        Ok(NetworkThread { index, inbox, sockets, thread })
    }
}

/// Serves new connections until the inbox is closed. The thread then ends, which closes all its connections.
async fn serve_arrivals(inbox: Arc<Inbox>, sockets: Arc<OpenSockets>, shared: Shared) {
    while let Some(accepted) = inbox.next().await {
        raftsman_env::task::spawn_local(serve(accepted, sockets.clone(), shared.clone()));
    }
}
