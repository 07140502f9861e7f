//! Runs the two HTTP listeners of a node.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use raftsman_broker::api::BrokerState;
use raftsman_net::listener::{Acceptor, HttpLimits, ListeningSocket, serve_http};
use raftsman_net::panics::contain;
use tokio::sync::oneshot;

use crate::console::{ConsoleOptions, LOGGER, Parts};
use crate::health::NodeHandles;
use crate::router;

const HEALTH_LIMITS: HttpLimits = HttpLimits {
    connections: 64,
    request_bytes: 16 << 10,
    request_timeout: Duration::from_secs(5),
    connection_timeout: Duration::from_secs(300),
};

/// Browsers keep several connections open, and one of them waits for changes all the time.
const CONSOLE_LIMITS: HttpLimits = HttpLimits {
    connections: 128,
    request_bytes: 64 << 10,
    request_timeout: Duration::from_secs(30),
    connection_timeout: Duration::from_secs(3600),
};

/// Serves health and metrics on the caller's runtime, until that ends.
///
/// # Errors
/// The runtime does not take the socket.
pub fn serve_health(socket: ListeningSocket, node: NodeHandles) -> io::Result<()> {
    let acceptor = Acceptor::new("health".into(), socket)?;
    tokio::spawn(serve_http(acceptor, router::health(node), HEALTH_LIMITS));
    Ok(())
}

/// The running console of a node. It ends when this is dropped. It has its own thread, because
/// searches would delay the node's supervision.
pub struct Console {
    pub address: SocketAddr,
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Console {
    /// # Errors
    /// The system refuses a thread or an event queue.
    pub fn start(socket: ListeningSocket, broker: &BrokerState, options: ConsoleOptions) -> io::Result<Console> {
        let address = socket.local_addr()?;
        let parts = Arc::new(Parts::new(broker, options));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().max_blocking_threads(2).build()?;
        let acceptor = {
            let _entered = runtime.enter();
            Acceptor::new("console".into(), socket)?
        };
        let (stop, stopped) = oneshot::channel();
        let run = move || {
            let serving = async {
                tokio::join!(
                    serve_http(acceptor, router::console(parts.clone()), CONSOLE_LIMITS),
                    parts.follow_changes()
                )
            };
            let until_stopped = async {
                tokio::select! {
                    _ = serving => (),
                    _ = stopped => (),
                }
            };
            // All tasks of this runtime run in this call, and change the cluster only as a client
            // does.
            if let Err(panicked) = contain("a task of the console", || runtime.block_on(until_stopped)) {
                tracing::error!(target: LOGGER, "this node has no console any more: {panicked}");
            }
            // A name that is being looked up must not hold up the stop.
            runtime.shutdown_background();
        };
        let thread = std::thread::Builder::new().name("console".to_owned()).spawn(run)?;
        Ok(Console { address, stop: Some(stop), thread: Some(thread) })
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        drop(self.stop.take());
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!(target: LOGGER, "the console has panicked");
        }
    }
}
