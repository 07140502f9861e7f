use std::io::{self, Write};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use raftsman_net::{PING_INTERVAL, PING_TIMEOUT, Peer};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use tokio_stream::wrappers::ReceiverStream;

use super::connection::Connection;
use super::connection_limiter::{ConnectionLimiter, Place};
use crate::config::KafkaClients;

/// The pause after a failed accept. Usually there are no file descriptors left.
const ACCEPT_RETRY: Duration = Duration::from_millis(50);
/// The least time between two log lines about the same problem.
const QUIET: Duration = Duration::from_secs(5);
const MAX_STREAMS: u32 = 1024;
/// As the length of a Kafka frame this would be more than a gibibyte.
const HTTP2_BEGINS: [u8; 4] = *b"PRI ";
/// An HTTP/2 refusal: SETTINGS, with which every server begins, and GOAWAY with `ENHANCE_YOUR_CALM`
/// (RFC 9113, sections 6.5 and 6.8).
const NO_PLACE: &[u8; 26] =
    &[0, 0, 0, 4, 0, 0, 0, 0, 0, /* GOAWAY */ 0, 0, 8, 7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 11];

/// The pause until the rest of a connection's first four bytes is looked for.
const REST_OF_FIRST_BYTES: Duration = Duration::from_millis(5);

/// Serves a listener until the task is dropped. The listener is then closed first, so that new
/// connections are refused. HTTP/2 is for other nodes, and everything else for `clients`.
///
/// # Errors
/// The server could not run at all.
pub(crate) async fn serve(
    listener: TcpListener,
    limiter: Arc<ConnectionLimiter>,
    routes: tonic::service::Routes,
    clients: Option<KafkaClients>,
) -> Result<(), tonic::transport::Error> {
    let (sender, connections) = mpsc::channel(64);
    let accepting = async move {
        let mut trouble = Trouble::default();
        // As many at a time as the limiter has places.
        let mut beginning = JoinSet::new();
        loop {
            let accepted = accept(&listener, &limiter, &mut trouble).await;
            while beginning.try_join_next().is_some() {}
            beginning.spawn(accepted.hand_over(sender.clone(), clients.clone()));
        }
    };
    let serving = tonic::transport::Server::builder()
        .max_concurrent_streams(MAX_STREAMS)
        .http2_keepalive_interval(Some(PING_INTERVAL))
        .http2_keepalive_timeout(Some(PING_TIMEOUT))
        .add_routes(routes)
        .serve_with_incoming(ReceiverStream::new(connections));
    tokio::select! {
        () = accepting => Ok(()),
        served = serving => served,
    }
}

/// An accepted connection that has not said yet which protocol it speaks.
struct Accepted {
    stream: TcpStream,
    address: SocketAddr,
    place: Place,
    /// When the protocol must have begun.
    until: Instant,
}

impl Accepted {
    /// Passes the connection on according to its first bytes: the beginning of HTTP/2's preface, or
    /// the length of one of Kafka's frames.
    async fn hand_over(self, http2: mpsc::Sender<io::Result<Connection>>, clients: Option<KafkaClients>) {
        let Accepted { stream, address, place, until } = self;
        let first = match timeout_at(until, first_bytes(&stream)).await {
            Ok(Ok(Some(first))) => first,
            // It said nothing in time, or is gone.
            Ok(Ok(None) | Err(_)) | Err(_) => return,
        };
        if first == HTTP2_BEGINS {
            // The server ends only with the controller.
            let _ = http2.send(Ok(Connection::new(stream, place, until))).await;
            return;
        }
        let Some(KafkaClients { listener, threads, .. }) = clients else { return };
        match stream.into_std() {
            Ok(stream) => {
                let peer = Peer { listener, address, connected_at: std::time::Instant::now() };
                // The threads end only with the controller.
                let _ = threads.adopt(stream, peer, Box::new(place));
            }
            Err(error) => tracing::debug!(%address, %error, "a connection ended at once"),
        }
    }
}

/// The first four bytes, which stay in the socket. `None` if the other side closes before.
async fn first_bytes(stream: &TcpStream) -> io::Result<Option<[u8; 4]>> {
    let mut bytes = [0; 4];
    loop {
        match stream.peek(&mut bytes).await? {
            0 => return Ok(None),
            4.. => return Ok(Some(bytes)),
            // The socket is readable already, so it cannot be waited for.
            _ => tokio::time::sleep(REST_OF_FIRST_BYTES).await,
        }
    }
}

/// The next connection that is admitted. Others are closed at once. If they waited in the socket's
/// queue, admitted ones would wait behind them.
async fn accept(listener: &TcpListener, limiter: &ConnectionLimiter, trouble: &mut Trouble) -> Accepted {
    loop {
        let (stream, address) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                trouble.say(|| tracing::warn!(%error, "the controller cannot accept a connection"));
                tokio::time::sleep(ACCEPT_RETRY).await;
                continue;
            }
        };
        let Some(place) = limiter.admit(address.ip()) else {
            trouble.say(|| {
                tracing::warn!(
                    %address,
                    "the controller's listener has no place for another connection of this address: who holds them?"
                );
            });
            hang_up(stream);
            continue;
        };
        // If the socket refuses the setting, it is about to break, which its first read will show.
        let _ = stream.set_nodelay(true);
        let _ = rustix::net::sockopt::set_socket_keepalive(&stream, true);
        return Accepted { stream, address, place, until: Instant::now() + limiter.handshake_timeout() };
    }
}

/// Closes a connection with a refusal. Without it, a node that connects to check on this controller
/// would take it for dead.
fn hang_up(stream: TcpStream) {
    if let Ok(mut stream) = stream.into_std() {
        // A new socket has room for this. If the other side is gone, nobody needs it.
        let _ = stream.write(NO_PLACE);
    }
}

/// Limits how often a problem is logged.
#[derive(Default)]
struct Trouble {
    said: Option<Instant>,
}

impl Trouble {
    fn say(&mut self, line: impl FnOnce()) {
        if self.said.is_none_or(|said| said.elapsed() >= QUIET) {
            self.said = Some(Instant::now());
            line();
        }
    }
}
