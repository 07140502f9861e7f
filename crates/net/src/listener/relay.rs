//! A TCP proxy that forwards connections to one of several servers, so that clients can keep using one address when a
//! server stops.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::ops::ControlFlow;
use std::sync::Arc;

use raftsman_env::net::TcpStream;
use raftsman_env::runtime::{BoxFuture, boxed};
use socket2::TcpKeepalive;
use tokio::sync::watch;

use super::acceptor::{Acceptor, Protocol, Rejection, Retry};
use crate::{Peer, Stream};

/// Forwards each connection to the first of `servers` that accepts it. Closes the connection when that server is
/// removed from `servers`. The relay has no connection limit of its own.
pub fn serve_relay(acceptor: Acceptor, servers: watch::Receiver<Vec<SocketAddr>>) -> BoxFuture<'static, ()> {
    Box::pin(acceptor.run(Relay(servers)))
}

struct Relay(watch::Receiver<Vec<SocketAddr>>);

impl Protocol for Relay {
    type Permit = ();

    const RETRY: Retry = Retry::BackOffAndDisconnect;
    const KEEP_ALIVE: Option<TcpKeepalive> = None;

    async fn admit(&mut self, _: IpAddr) -> Result<(), Rejection> {
        Ok(())
    }

    fn serve(&mut self, stream: Stream, _: Arc<Peer>, (): ()) -> io::Result<ControlFlow<()>> {
        let servers = self.0.clone();
        raftsman_env::task::spawn(boxed(async move {
            if let Err(error) = forward(stream, servers).await {
                tracing::debug!("a forwarded connection failed: {error}");
            }
        }));
        Ok(ControlFlow::Continue(()))
    }
}

async fn forward(mut client: Stream, mut servers: watch::Receiver<Vec<SocketAddr>>) -> io::Result<()> {
    let candidates = servers.borrow().clone();
    let server = TcpStream::connect(&candidates).await?;
    let address = server.peer_addr()?;
    let mut server = Stream::new(server)?;
    tokio::select! {
        copied = tokio::io::copy_bidirectional(&mut client, &mut server) => copied.map(drop),
        _ = servers.wait_for(|servers| !servers.contains(&address)) => Ok(()),
    }
}
