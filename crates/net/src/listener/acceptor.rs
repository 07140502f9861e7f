use std::io;
use std::net::{IpAddr, SocketAddr};
use std::ops::ControlFlow;
use std::os::fd::AsFd;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::net::{TcpListener, TcpStream};
use raftsman_env::process::PerProcess;
use raftsman_env::sync::Mutex;
use raftsman_env::time::{Instant, sleep};
use raftsman_tls::ServerTls;
use raftsman_types::{Backoff, LogLimiter, Recurrence, Streaks};
use socket2::{SockRef, TcpKeepalive};

use super::socket::ListeningSocket;
use crate::clock::monotonic_time;
use crate::dispatcher::Peer;
use crate::stream::Stream;

const BACKOFF: Backoff = Backoff { initial: Duration::from_millis(10), max: Duration::from_secs(1) };
/// The minimum time between two log lines of an acceptor.
const LOG_INTERVAL: Duration = Duration::from_secs(5);
/// EMFILE and ENFILE: the process or the whole system can open no more files.
const NO_MORE_FILES: [i32; 2] = [24, 23];

/// All listeners share this, because the usual cause is the process's limit of open files.
static ACCEPT_ERRORS: PerProcess<Mutex<Streaks<(), String>>> = PerProcess::new(|| Mutex::new(Streaks::new(1)));

/// The last error and the time since the first, if this process keeps failing to accept connections.
pub fn lasting_accept_error() -> Option<(String, Duration)> {
    let now = monotonic_time();
    ACCEPT_ERRORS.lock().lasting(now).next().map(|((), streak)| (streak.latest.clone(), now.since(streak.since)))
}

/// The behavior of one kind of listener: how it limits connections, and how it serves an admitted connection.
pub(super) trait Protocol: Send {
    /// A guard that counts a connection against the listener's limits until the guard is dropped.
    type Permit: Send;

    const RETRY: Retry;
    const KEEP_ALIVE: Option<TcpKeepalive>;

    /// Admits or rejects a new connection according to the limits. While this call waits, further clients stay in the
    /// accept queue.
    fn admit(&mut self, address: IpAddr) -> impl Future<Output = Result<Self::Permit, Rejection>> + Send;

    /// Passes a connection to the task or thread that serves it. `Break` ends the listener.
    ///
    /// # Errors
    /// The connection is broken already.
    fn serve(&mut self, stream: Stream, peer: Arc<Peer>, permit: Self::Permit) -> io::Result<ControlFlow<()>>;
}

/// The retry policy after a failed accept, which usually means that no file descriptors are left.
#[derive(PartialEq, Eq)]
pub(super) enum Retry {
    After(Duration),
    /// Retries with exponential backoff. Once the backoff has reached one second, each retry that finds no free file
    /// descriptor disconnects one queued client. That client can then try another node instead of timing out.
    BackOffAndDisconnect,
}

/// How a connection beyond the limits is closed.
pub(super) struct Rejection {
    /// The bytes to send before the connection is closed.
    pub response: &'static [u8],
    /// Logs the rejection, given the listener's name and the peer's address.
    pub log: fn(&str, SocketAddr),
}

/// Accepts the connections of one listener.
pub struct Acceptor {
    pub(super) name: Arc<str>,
    pub(super) https: Option<Arc<ServerTls>>,
    socket: TcpListener,
    log_limiter: LogLimiter,
}

impl Acceptor {
    /// Creates an acceptor, and registers the socket with the caller's Tokio runtime.
    ///
    /// # Errors
    /// The socket cannot be registered with the runtime.
    pub fn new(name: Arc<str>, socket: ListeningSocket) -> io::Result<Acceptor> {
        let log_limiter = LogLimiter::new(1, LOG_INTERVAL);
        Ok(Acceptor { name, https: socket.https.clone(), socket: socket.socket.attach()?, log_limiter })
    }

    /// Accepts connections until [`Protocol::serve`] returns `Break` or the future is dropped. The port is closed in
    /// both cases.
    pub(super) async fn run<P: Protocol>(mut self, mut protocol: P) {
        let mut spare = (P::RETRY == Retry::BackOffAndDisconnect).then(SpareFile::new);
        loop {
            let (socket, address) = self.accept(&P::RETRY, &mut spare).await;
            let permit = match protocol.admit(address.ip()).await {
                Ok(permit) => permit,
                Err(rejection) => {
                    self.reject(socket, address, &rejection);
                    continue;
                }
            };
            let served = socket.local_addr().and_then(|local| {
                let peer = Peer::new(self.name.clone(), address, local.ip(), Instant::now());
                protocol.serve(open::<P>(socket)?, Arc::new(peer), permit)
            });
            match served {
                Ok(ControlFlow::Continue(())) => {}
                Ok(ControlFlow::Break(())) => return,
                Err(error) => tracing::debug!(%address, "a connection closed immediately: {error}"),
            }
        }
    }

    async fn accept(&mut self, retry: &Retry, spare: &mut Option<SpareFile>) -> (TcpStream, SocketAddr) {
        let mut backoff = BACKOFF.initial;
        loop {
            let error = match self.socket.accept().await {
                Ok(accepted) => return accepted,
                Err(error) => error,
            };
            // These errors affect only one client, so accept the next without a backoff.
            if matches!(error.kind(), io::ErrorKind::ConnectionAborted | io::ErrorKind::ConnectionReset) {
                continue;
            }
            ACCEPT_ERRORS.lock().record(monotonic_time(), Recurrence::RETRIES, (), error.to_string());
            if let (Some(spare), TcpListener::Real(listener)) = (&mut *spare, &self.socket)
                && backoff == BACKOFF.max
                && error.raw_os_error().is_some_and(|code| NO_MORE_FILES.contains(&code))
            {
                spare.disconnect_one(listener);
            }
            if self.log_limiter.admit(monotonic_time()).is_some() {
                let listener = &*self.name;
                tracing::error!(listener, "cannot accept connections: {error}; is the limit of open files too low?");
            }
            let pause = match retry {
                Retry::After(pause) => *pause,
                Retry::BackOffAndDisconnect => backoff,
            };
            sleep(pause).await;
            backoff = BACKOFF.after(backoff);
        }
    }

    fn reject(&mut self, socket: TcpStream, address: SocketAddr, rejection: &Rejection) {
        if self.log_limiter.admit(monotonic_time()).is_some() {
            (rejection.log)(&self.name, address);
        }
        // The response fits into a new socket's send buffer, so the write does not block.
        if let Err(error) = socket.close_with(rejection.response) {
            tracing::debug!(%address, "a rejected connection had ended already: {error}");
        }
    }
}

fn open<P: Protocol>(socket: TcpStream) -> io::Result<Stream> {
    if let (Some(keep_alive), Some(real)) = (P::KEEP_ALIVE, socket.real()) {
        SockRef::from(real).set_tcp_keepalive(&keep_alive)?;
    }
    Stream::new(socket)
}

/// A spare file descriptor. When the process runs out of descriptors, it closes the spare so that it can accept and
/// disconnect a waiting client.
struct SpareFile(Option<std::fs::File>);

impl SpareFile {
    fn new() -> SpareFile {
        SpareFile(std::fs::File::open("/dev/null").ok())
    }

    fn disconnect_one(&mut self, listener: &impl AsFd) {
        self.0 = None;
        // Dropping the accepted socket closes it. If no client was waiting, there is nothing to do.
        drop(SockRef::from(listener).accept());
        *self = SpareFile::new();
    }
}
