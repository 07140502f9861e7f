use std::io;
use std::sync::Arc;
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::Instant;

use crate::connection::grpc::GrpcService;
use crate::dispatcher::Peer;
use crate::metrics::OpenConnection;
use crate::sasl::SaslServer;
use crate::threads::{Accepted, NetworkThreads};

const FIRST_BACKOFF: Duration = Duration::from_millis(10);
const LONGEST_BACKOFF: Duration = Duration::from_secs(1);
/// Least time between two log lines about the same trouble.
const QUIET: Duration = Duration::from_secs(5);
/// A peer that vanishes without closing its connection is noticed after about 90 seconds.
const KEEP_ALIVE_AFTER: Duration = Duration::from_secs(60);
const KEEP_ALIVE_EVERY: Duration = Duration::from_secs(10);
const KEEP_ALIVE_RETRIES: u32 = 3;
/// Errors of accept(2) that mean: no more open files, of this process or of the whole system (EMFILE, ENFILE).
const NO_MORE_FILES: [i32; 2] = [24, 23];

/// Accepts the connections of one listener and hands them to the network threads.
pub struct Acceptor {
    /// The listener's name.
    pub name: Arc<str>,
    /// Its socket.
    pub listener: TcpListener,
    /// Set on the inter-broker listener alone: what it serves besides Kafka's protocol.
    pub grpc: Option<GrpcService>,
    /// How clients authenticate; without it they are anonymous.
    pub sasl: Option<Arc<SaslServer>>,
    /// Who serves the connections. All listeners of a node share them, and with them the limits.
    pub threads: Arc<NetworkThreads>,
}

impl Acceptor {
    /// Accepts until the network threads are gone or the task is dropped.
    pub async fn accept_all(self) {
        let (limits, rate) = self.threads.limits();
        let own = limits.of_listener(&self.name);
        let metrics = self.threads.metrics().listener(&self.name);
        let mut trouble = Trouble::new();
        let mut spare = SpareFile::new();
        let with_brokers = self.grpc.is_some();
        loop {
            let (socket, address) = match self.listener.accept().await {
                Ok(accepted) => accepted,
                Err(error) => {
                    if trouble.lasts() && error.raw_os_error().is_some_and(|code| NO_MORE_FILES.contains(&code)) {
                        spare.turn_one_away(&self.listener);
                    }
                    trouble.wait_out(&self.name, &error).await;
                    continue;
                }
            };
            trouble.over();
            // Only now, so that a listener without clients holds no place that another could use.
            let Some(room) = limits.room(&own, with_brokers).await else { return };
            tokio::join!(rate.turn(), own.rate.turn());
            let Some(place) = limits.admit(address.ip(), room, with_brokers) else {
                metrics.refused.add(1);
                trouble.say(
                    || tracing::info!(%address, listener = %self.name, "refused: max.connections.per.ip is reached"),
                );
                continue;
            };
            let socket = match configure(socket) {
                Ok(socket) => socket,
                // The client is gone again already.
                Err(error) => {
                    tracing::debug!(%address, "a connection ended at once: {error}");
                    continue;
                }
            };
            let peer = Peer { listener: self.name.clone(), address, connected_at: std::time::Instant::now() };
            let peer = Arc::new(peer.canonical());
            let accepted = Accepted {
                socket,
                peer,
                place,
                grpc: self.grpc.clone(),
                sasl: self.sasl.clone(),
                counted: OpenConnection::count(&metrics),
            };
            if !self.threads.assign(accepted) {
                return;
            }
        }
    }
}

/// Small answers must not wait for more, and a peer that vanished must be noticed.
fn configure(socket: TcpStream) -> io::Result<std::net::TcpStream> {
    socket.set_nodelay(true)?;
    let keep_alive = TcpKeepalive::new()
        .with_time(KEEP_ALIVE_AFTER)
        .with_interval(KEEP_ALIVE_EVERY)
        .with_retries(KEEP_ALIVE_RETRIES);
    SockRef::from(&socket).set_tcp_keepalive(&keep_alive)?;
    socket.into_std()
}

/// A file kept open for the moment when no other can be opened. Closing it makes room to accept a client and hang up,
/// so that the client tries another broker instead of waiting for its own timeout.
struct SpareFile(Option<std::fs::File>);

impl SpareFile {
    fn new() -> SpareFile {
        SpareFile(std::fs::File::open("/dev/null").ok())
    }

    fn turn_one_away(&mut self, listener: &TcpListener) {
        self.0 = None;
        // Dropping the accepted socket closes it. If nobody was waiting, there is nothing to do.
        drop(SockRef::from(listener).accept());
        *self = SpareFile::new();
    }
}

/// Keeps an acceptor from spinning, and the log from flooding, while connections cannot be accepted.
struct Trouble {
    backoff: Duration,
    said: Option<Instant>,
}

impl Trouble {
    fn new() -> Trouble {
        Trouble { backoff: FIRST_BACKOFF, said: None }
    }

    /// Whether the trouble has lasted for some seconds.
    fn lasts(&self) -> bool {
        self.backoff >= LONGEST_BACKOFF
    }

    fn over(&mut self) {
        self.backoff = FIRST_BACKOFF;
    }

    fn say(&mut self, line: impl FnOnce()) {
        if self.said.is_none_or(|said| said.elapsed() >= QUIET) {
            self.said = Some(Instant::now());
            line();
        }
    }

    async fn wait_out(&mut self, listener: &str, error: &io::Error) {
        // The client was gone before its connection was taken: the next one is another's.
        if matches!(error.kind(), io::ErrorKind::ConnectionAborted | io::ErrorKind::ConnectionReset) {
            return;
        }
        self.say(|| {
            tracing::error!(listener, "cannot accept connections: {error}; is the limit of open files too low?")
        });
        tokio::time::sleep(self.backoff).await;
        self.backoff = (self.backoff * 2).min(LONGEST_BACKOFF);
    }
}
