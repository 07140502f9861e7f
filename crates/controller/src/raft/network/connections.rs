use std::time::Duration;

use raftsman_net::{KeepAlive, Security, Stream, connector, endpoint};
use tokio::io::AsyncReadExt;
use tonic::transport::Channel;

pub(crate) const SILENCE_LIMIT: Duration = Duration::from_secs(3);
const PING_INTERVAL: Duration = Duration::from_secs(1);
/// How long a new connection must stay open before the peer is considered alive.
pub(crate) const LIVENESS_WINDOW: Duration = Duration::from_millis(50);

/// Creates a gRPC channel to `address`, which connects on first use.
pub(crate) fn channel(address: &str, security: &Security) -> Result<Channel, tonic::transport::Error> {
    let keep_alive = KeepAlive::new(SILENCE_LIMIT, PING_INTERVAL);
    Ok(endpoint(address)?.connect_with_connector_lazy(connector(keep_alive, security.clone())))
}

/// The result of an attempt to connect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Dial {
    Connected,
    /// The connection was refused or closed immediately, or the host is unreachable or unknown.
    ConnectionRefused,
    /// The connection attempt timed out.
    NoResponse,
}

/// Connects to an address to check whether a process is alive there. Skips TLS and authentication, because their
/// outcome does not matter: a node that rejects a client is still alive.
///
/// For a process that is being killed, the kernel still accepts connections until the listener is closed, and then
/// resets them. A new connection therefore has to stay open for `LIVENESS_WINDOW`.
pub(crate) async fn dial(host: &str, port: u16, timeout: Duration) -> Dial {
    match raftsman_env::time::timeout(timeout, raftsman_net::connect(host, port, &Security::Plaintext)).await {
        Ok(Ok(connection)) => watch(connection).await,
        Ok(Err(_)) => Dial::ConnectionRefused,
        Err(_) => Dial::NoResponse,
    }
}

/// Watches a new connection for `LIVENESS_WINDOW`, and reports it as refused if the peer closes it in that time.
async fn watch(mut connection: Stream) -> Dial {
    let mut first = [0];
    match raftsman_env::time::timeout(LIVENESS_WINDOW, connection.read(&mut first)).await {
        Ok(Ok(0) | Err(_)) => Dial::ConnectionRefused,
        // The peer has sent data or has kept the connection open, so it is alive.
        Ok(Ok(_)) | Err(_) => Dial::Connected,
    }
}

#[cfg(test)]
mod tests {
    use raftsman_net::ControllerLimiter;
    use raftsman_net::listener::{Acceptor, ListeningSocket, serve_controller};
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_listener_that_closes_after_the_dial_is_dead() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let timeout = Duration::from_secs(10);
        // The listener never calls `accept`, but the kernel completes the connection. That must count as alive, because
        // the process may just be paused or busy.
        assert_eq!(dial("127.0.0.1", port, timeout).await, Dial::Connected);
        // Dial again, but this time the listener and its connections are closed right after the accept.
        let (dialled, ()) = tokio::join!(dial("127.0.0.1", port, timeout), async {
            let (_connection, _) = listener.accept().await.unwrap();
            let (_connection, _) = listener.accept().await.unwrap();
            drop(listener);
        });
        assert_eq!(dialled, Dial::ConnectionRefused);
        assert_eq!(dial("127.0.0.1", port, timeout).await, Dial::ConnectionRefused);
    }

    /// A controller at its connection limit must not be mistaken for dead, because the other controllers would then
    /// elect a new leader.
    #[tokio::test]
    async fn a_controller_that_rejects_further_connections_is_alive() {
        let socket = ListeningSocket::bind("127.0.0.1", 0).unwrap();
        let (port, timeout) = (socket.local_addr().unwrap().port(), Duration::from_secs(60));
        let (acceptor, full) = (Acceptor::new("TEST".into(), socket).unwrap(), ControllerLimiter::new(0, timeout));
        raftsman_env::task::spawn(serve_controller(acceptor, full.into(), tonic::service::Routes::default(), None));
        assert_eq!(dial("127.0.0.1", port, timeout).await, Dial::Connected);
    }
}
