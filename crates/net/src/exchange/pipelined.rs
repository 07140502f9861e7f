use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use raftsman_env::runtime::{BoxFuture, boxed};
use raftsman_env::task::JoinHandle;
use raftsman_protocol::{AnyMessage, ApiKey, Frame, Request, Str};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{mpsc, oneshot};

use super::renewal::{Ask, NoSession, Renewal};
use super::wire::{Encoder, ExchangeError, correlate, decode, read_frame, write_frame};
use crate::stream::Stream;

/// The maximum number of requests that wait for responses.
const MAX_IN_FLIGHT: usize = 64;

/// A client connection that many callers share. Requests are sent, and responses returned, in the order of the calls.
///
/// Calls are cancel safe: background tasks read and write the stream, so dropping a call's future never leaves a
/// partial frame on the wire.
#[derive(Debug)]
pub struct PipelinedExchange {
    encoder: Encoder,
    outgoing: mpsc::Sender<Outgoing>,
    tasks: [JoinHandle<()>; 2],
    /// Why reading failed, to report to callers. Set only for invalid data and TLS errors, not for a lost connection.
    failure: Arc<OnceLock<io::Error>>,
}

#[derive(Debug)]
struct Outgoing {
    frame: Frame,
    reply: Option<oneshot::Sender<Bytes>>,
}

impl PipelinedExchange {
    /// Creates an exchange, and spawns its reading and writing tasks on the caller's runtime.
    pub fn start(stream: Stream, client_id: Option<Str>, max_response_bytes: usize) -> PipelinedExchange {
        PipelinedExchange::start_renewing(stream, client_id, max_response_bytes, NoSession)
    }

    pub(crate) fn start_renewing(
        stream: Stream,
        client_id: Option<Str>,
        max_response_bytes: usize,
        renewal: impl Renewal,
    ) -> PipelinedExchange {
        let (reader, writer) = stream.into_split();
        let (outgoing, to_write) = mpsc::channel(MAX_IN_FLIGHT);
        let (expected, to_read) = mpsc::channel(MAX_IN_FLIGHT);
        let sender = Sender { socket: writer, expected, encoder: Encoder::new(client_id.clone()) };
        let writing = raftsman_env::task::spawn(boxed(sender.write_all(to_write, renewal)));
        let failure = Arc::default();
        let reading =
            raftsman_env::task::spawn(boxed(read_all(reader, to_read, max_response_bytes, Arc::clone(&failure))));
        PipelinedExchange { encoder: Encoder::new(client_id), outgoing, tasks: [writing, reading], failure }
    }

    /// Whether the connection is broken, in which case all further calls fail.
    pub fn is_broken(&self) -> bool {
        self.outgoing.is_closed() || self.tasks.iter().any(JoinHandle::is_finished)
    }

    /// Sends a request and waits for the response.
    ///
    /// # Errors
    /// A timeout closes the connection, because a missing response blocks all later responses.
    pub async fn ask<R: Request>(
        &self,
        request: &R,
        version: i16,
        timeout: Duration,
    ) -> Result<R::Response, ExchangeError> {
        decode::<R>(self.round_trip(R::KEY, request, version, timeout).await, version)
    }

    fn round_trip<'a>(
        &'a self,
        key: ApiKey,
        request: &'a dyn AnyMessage,
        version: i16,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<Bytes, ExchangeError>> {
        Box::pin(async move {
            let (reply, response) = oneshot::channel();
            let exchange = async {
                let correlation_id = self.send(key, request, version, Some(reply)).await?;
                let frame =
                    response.await.map_err(|_| self.failure_or("the peer closed the connection before responding"))?;
                correlate(frame, correlation_id).inspect_err(|_| self.close())
            };
            raftsman_env::time::timeout(timeout, exchange).await.unwrap_or_else(|_| {
                self.close();
                let why = format!("no response to {} within {} ms", key.name(), timeout.as_millis());
                Err(io::Error::new(io::ErrorKind::TimedOut, why).into())
            })
        })
    }

    /// Sends a request that gets no response (Produce with acks=0).
    pub async fn send_without_response<R: Request>(&self, request: &R, version: i16) -> Result<(), ExchangeError> {
        self.send(R::KEY, request, version, None).await.map(|_| ())
    }

    /// Queues a request for sending, and returns its correlation ID.
    async fn send(
        &self,
        key: ApiKey,
        request: &dyn AnyMessage,
        version: i16,
        reply: Option<oneshot::Sender<Bytes>>,
    ) -> Result<i32, ExchangeError> {
        let (correlation_id, frame) = self.encoder.encode(key, request, version)?;
        self.outgoing.send(Outgoing { frame, reply }).await.map_err(|_| self.failure_or("closed"))?;
        Ok(correlation_id)
    }

    fn failure_or(&self, closed: &'static str) -> io::Error {
        self.failure.get().map_or_else(|| io::Error::other(closed), |why| io::Error::new(why.kind(), why.to_string()))
    }

    fn close(&self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

impl Drop for PipelinedExchange {
    fn drop(&mut self) {
        self.close();
    }
}

/// The writing half of a [`PipelinedExchange`].
struct Sender<W> {
    socket: W,
    expected: mpsc::Sender<oneshot::Sender<Bytes>>,
    /// Encodes the re-authentication requests of a [`Renewal`].
    encoder: Encoder,
}

impl<W: AsyncWrite + Unpin + Send> Sender<W> {
    /// Writes the queued frames. Ends when a write or a SASL re-authentication fails, or the `frames` channel closes.
    async fn write_all(mut self, mut frames: mpsc::Receiver<Outgoing>, mut renewal: impl Renewal) {
        while let Some(outgoing) = frames.recv().await {
            if let Err(error) = renewal.renew_if_due(&mut self).await {
                // Log the failed re-authentication only at debug level. The caller reconnects, and a persistent error
                // is reported when the new connection authenticates.
                tracing::debug!("a session was not renewed: {error}");
                return;
            }
            if self.write(outgoing).await.is_err() {
                return;
            }
        }
    }

    async fn write(&mut self, Outgoing { frame, reply }: Outgoing) -> io::Result<()> {
        if let Some(reply) = reply {
            self.expected.send(reply).await.map_err(|_| io::Error::other("closed"))?;
        }
        write_frame(&mut self.socket, frame).await
    }
}

impl<W: AsyncWrite + Unpin + Send> Ask for Sender<W> {
    async fn ask<R: Request>(&mut self, request: &R, version: i16) -> Result<R::Response, ExchangeError> {
        let (correlation_id, frame) = self.encoder.encode(R::KEY, request, version)?;
        let (reply, response) = oneshot::channel();
        self.write(Outgoing { frame, reply: Some(reply) }).await?;
        decode::<R>(correlate(response.await.map_err(|_| io::Error::other("closed"))?, correlation_id), version)
    }
}

/// Reads responses and passes each to the oldest waiting caller. When the connection ends, the remaining callers see
/// their channels close.
async fn read_all(
    mut socket: impl AsyncRead + Unpin,
    mut expected: mpsc::Receiver<oneshot::Sender<Bytes>>,
    max_response_bytes: usize,
    failure: Arc<OnceLock<io::Error>>,
) {
    let mut buffer = BytesMut::new();
    loop {
        let frame = match read_frame(&mut socket, &mut buffer, max_response_bytes).await {
            Ok(frame) => frame,
            Err(error) => {
                if matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::PermissionDenied) {
                    failure.get_or_init(|| error);
                }
                return;
            }
        };
        // An unsolicited response makes the connection unusable.
        let Ok(reply) = expected.try_recv() else { return };
        // The response is dropped if the caller has stopped waiting.
        let _ = reply.send(frame);
    }
}
