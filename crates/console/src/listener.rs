//! Runs the console on its own thread.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use raftsman_broker::BrokerView;
use raftsman_http::HttpThread;
use raftsman_net::listener::{HttpLimits, ListeningSocket};

use crate::{ConsoleOptions, Parts, router};

/// Browsers keep several connections open, and one of them waits for changes all the time.
const CONSOLE_LIMITS: HttpLimits = HttpLimits {
    connections: 128,
    request_bytes: 64 << 10,
    request_timeout: Duration::from_secs(30),
    connection_timeout: Duration::from_secs(3600),
};

/// # Errors
/// The system cannot create a thread or an event queue.
pub fn start(socket: ListeningSocket, broker: &BrokerView, options: ConsoleOptions) -> io::Result<HttpThread> {
    let parts = Arc::new(Parts::new(broker, options));
    let router = router::console(parts.clone());
    let beside = async move {
        tokio::join!(parts.follow_changes(), parts.record_history());
    };
    HttpThread::start("console", socket, router, CONSOLE_LIMITS, beside, async {})
}
