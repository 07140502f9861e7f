//! Runs the HTTP listeners of a node.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use axum::Router;
use raftsman_broker::BrokerView;
use raftsman_env::runtime::current_thread;
use raftsman_env::thread::{self, JoinHandle};
use raftsman_net::listener::{Acceptor, HttpLimits, ListeningSocket, serve_http};
use raftsman_net::panics::contain;
use tokio::sync::oneshot;

use crate::health::NodeHandles;
use crate::registry::RegistryEndpoint;
use crate::{ProxyMetrics, router};

/// Work on a schema alone can take a stack of 2 MiB.
const STACK_BYTES: usize = 8 << 20;

const HEALTH_LIMITS: HttpLimits = HttpLimits {
    connections: 64,
    request_bytes: 16 << 10,
    request_timeout: Duration::from_secs(5),
    connection_timeout: Duration::from_secs(300),
};

/// For the registry and the proxy, where every producer and consumer has a connection. An idle one
/// is closed after the timeout of a request.
pub const API_LIMITS: HttpLimits = HttpLimits {
    connections: 1024,
    request_bytes: 64 << 10,
    request_timeout: Duration::from_secs(30),
    connection_timeout: Duration::from_secs(7 * 86_400),
};

/// Serves health and metrics on the caller's runtime, until that ends.
///
/// # Errors
/// The runtime does not take the socket.
pub fn serve_health(socket: ListeningSocket, node: NodeHandles) -> io::Result<()> {
    let acceptor = Acceptor::new("health".into(), socket)?;
    raftsman_env::task::spawn(serve_http(acceptor, router::health(node), HEALTH_LIMITS));
    Ok(())
}

/// A running console, registry or proxy. It ends when this is dropped. Each has its own thread,
/// because its work would delay the node's supervision.
pub struct HttpThread {
    pub address: SocketAddr,
    pub proxy_metrics: Option<ProxyMetrics>,
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl HttpThread {
    /// # Errors
    /// The system cannot create a thread or an event queue.
    pub fn registry(
        socket: ListeningSocket,
        broker: &BrokerView,
        needs_authentication: bool,
    ) -> io::Result<HttpThread> {
        let router = router::registry(RegistryEndpoint::new(broker, needs_authentication));
        HttpThread::start("registry", socket, router, API_LIMITS, async {}, async {})
    }

    /// Whether a panic has ended the listener.
    pub fn has_stopped(&self) -> bool {
        self.thread.as_ref().is_none_or(JoinHandle::is_finished)
    }

    /// Serves `router`. `beside` runs until the listener stops, and `at_stop` after that.
    ///
    /// # Errors
    /// The system cannot create a thread or an event queue.
    pub fn start(
        name: &'static str,
        socket: ListeningSocket,
        router: Router,
        limits: HttpLimits,
        beside: impl Future<Output = ()> + Send + 'static,
        at_stop: impl Future<Output = ()> + Send + 'static,
    ) -> io::Result<HttpThread> {
        let address = socket.local_addr()?;
        let runtime = current_thread().max_blocking_threads(4).thread_stack_size(STACK_BYTES).build()?;
        let acceptor = {
            let _entered = runtime.enter();
            Acceptor::new(name.into(), socket)?
        };
        let (stop, stopped) = oneshot::channel();
        let run = move || {
            let serving = async { tokio::join!(serve_http(acceptor, router, limits), beside) };
            let until_stopped = async {
                tokio::select! {
                    _ = serving => (),
                    _ = stopped => (),
                }
                at_stop.await;
            };
            // All tasks of this runtime run in this call, and change the cluster only as a client
            // does.
            if let Err(panicked) = contain("a task of an HTTP listener", || runtime.block_on(until_stopped)) {
                tracing::error!("the {name} of this node has stopped: {panicked}");
            }
            // A name that is being looked up must not hold up the stop.
            runtime.shutdown_background();
        };
        let thread = thread::Builder::new().name(name.to_owned()).stack_size(STACK_BYTES).spawn(run)?;
        Ok(HttpThread { address, proxy_metrics: None, stop: Some(stop), thread: Some(thread) })
    }
}

impl Drop for HttpThread {
    fn drop(&mut self) {
        drop(self.stop.take());
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("the thread of an HTTP listener has panicked");
        }
    }
}
