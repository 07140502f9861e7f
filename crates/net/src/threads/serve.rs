//! Serves one incoming connection of a broker or controller: first the TLS handshake, then SASL, and then Kafka's
//! protocol or HTTP/2.

use std::future::poll_fn;
use std::io;
use std::sync::Arc;

use raftsman_env::runtime::BoxFuture;
use raftsman_types::{Caller, Principal};

use crate::certificate_failures::CertificateRejected;
use crate::clock::monotonic_time;
use crate::connection::frame_reader::FrameError;
use crate::connection::grpc::{GrpcService, serve_grpc};
use crate::connection::identity::Identity;
use crate::connection::{Admission, Connection, End, Shared};
use crate::dispatcher::Peer;
use crate::handshake_threads::HandshakeThreads;
use crate::limits::ConnectionPermit;
use crate::limits::pending_authentications::{AuthenticationDeadline, PendingAuthentication, PendingAuthentications};
use crate::listener_security::{ListenerSecurity, PreviousProtocol};
use crate::log_rate::SharedLogLimiter;
use crate::metrics::{ListenerMetrics, OpenConnection};
use crate::stream::{DetachedStream, OpenSockets, Stream, TLS_HANDSHAKE};

/// The maximum number of log lines about rejected connections, per listener in ten seconds.
const MAX_REJECTION_LINES: u32 = 20;

/// What the connections of one listener share.
pub(crate) struct ListenerState {
    pub(crate) security: ListenerSecurity,
    pub(crate) http2: Option<Http2>,
    pub(crate) metrics: Arc<ListenerMetrics>,
    pub(crate) pending_authentications: PendingAuthentications,
    /// Each listener has its own handshake threads, so that brokers do not wait behind another listener's clients.
    pub(crate) handshakes: HandshakeThreads,
    rejections: SharedLogLimiter,
}

/// A callback that passes an HTTP/2 connection to a gRPC server on another runtime.
pub(crate) type HandOver = Box<dyn Fn(Stream, Caller, GrpcSession) + Send + Sync>;

/// Counts a gRPC connection in the limits and metrics, so keep it until the connection closes. It completes if the
/// peer's credential is revoked.
pub(crate) type GrpcSession = BoxFuture<'static, ()>;

/// Where a listener's HTTP/2 is served.
pub(crate) enum Http2 {
    OnNetworkThread(GrpcService),
    Elsewhere(HandOver),
}

/// An accepted connection that is passed to a thread.
pub(crate) struct Accepted {
    socket: DetachedStream,
    peer: Arc<Peer>,
    listener: Arc<ListenerState>,
    place: ConnectionPermit,
    counted: OpenConnection,
    /// The connection's authentication slot and deadline, or `None` on a listener with neither TLS nor SASL.
    auth: Option<(PendingAuthentication, AuthenticationDeadline)>,
}

impl ListenerState {
    pub(crate) fn new(security: ListenerSecurity, http2: Option<Http2>, metrics: Arc<ListenerMetrics>) -> Arc<Self> {
        let pending_authentications = PendingAuthentications::default();
        let rejections = SharedLogLimiter::new(MAX_REJECTION_LINES);
        let handshakes = HandshakeThreads::for_listeners();
        Arc::new(ListenerState { security, http2, metrics, pending_authentications, handshakes, rejections })
    }

    /// Counts a newly accepted connection and prepares to move it to a network thread. Nothing may have been read from
    /// `stream` yet.
    pub(crate) fn accept(
        self: &Arc<Self>,
        stream: Stream,
        peer: Arc<Peer>,
        place: ConnectionPermit,
    ) -> io::Result<Accepted> {
        let socket = stream.detach()?;
        let auth = (!self.security.is_open()).then(|| self.pending_authentications.enter());
        let counted = OpenConnection::count(&self.metrics);
        Ok(Accepted { socket, peer, listener: self.clone(), place, counted, auth })
    }

    fn log_end(&self, peer: &Peer, end: &End, is_known: bool) {
        let client = peer.address;
        let listener = &*peer.listener;
        match end {
            End::Client | End::Io(_) => tracing::debug!(%client, "disconnected"),
            End::Idle(_) | End::FirstRequest(_) | End::Refresh => tracing::debug!(%client, "closed: {end}"),
            End::CloseReason(reason) if reason.is_logged => tracing::debug!(%client, "closed: {end}"),
            // This arm has no rate limit, so it excludes rejected clients, which reconnect immediately and would flood
            // the log. They are left to the next arm, which is rate-limited.
            _ if is_known && !matches!(end, End::Frame(FrameError::Tls) | End::Full | End::Silent(_)) => {
                tracing::info!(%client, %listener, "closed a connection: {end}");
            }
            _ => {
                if let Some(skipped) = self.rejections.admit() {
                    let skipped = (skipped > 0).then_some(skipped);
                    tracing::info!(%client, %listener, skipped, "closed a connection: {end}");
                }
            }
        }
    }
}

pub(super) async fn serve(accepted: Accepted, sockets: Arc<OpenSockets>, shared: Shared) {
    let Accepted { socket, peer, listener, place, counted, auth } = accepted;
    let stream = match socket.attach(&sockets) {
        Ok(stream) => stream,
        Err(error) => return tracing::warn!(client = %peer.address, "a connection cannot be served: {error}"),
    };
    tracing::debug!(client = %peer.address, listener = %peer.listener, "connected");
    let (pending, deadline) = auth.unzip();
    let allowed = shared.config.first_request_timeout;
    let overdue = async move {
        let Some(deadline) = deadline else { return std::future::pending().await };
        Box::pin(deadline.passed(allowed)).await
    };
    let admission = Admission { takes_http2: listener.http2.is_some(), is_reserved: place.is_reserved() };
    let serving = async {
        let (stream, identity) = Box::pin(begin(stream, &peer, &listener, pending)).await?;
        Ok(Connection::new(stream, identity, &peer, shared.clone(), admission).serve().await)
    };
    let served = tokio::select! {
        biased;
        served = serving => served,
        overdue = overdue => Err(End::Overdue(overdue)),
    };
    let (end, stream, mut identity) = match served {
        Ok(served) => served,
        Err(end) => return listener.log_end(&peer, &end, false),
    };
    if let (End::Full, Some(limit)) = (&end, place.reserved_because) {
        listener.metrics.rejected.add(1);
        shared.limits.shortages.record_rejection(&peer.listener, limit, peer.address.ip());
    }
    let (End::Frame(FrameError::Http2Preface), Some(http2)) = (&end, &listener.http2) else {
        return listener.log_end(&peer, &end, identity.is_known());
    };
    identity.skip_optional_authentication();
    let caller = identity.caller().clone();
    let session = Box::pin({
        let (listener, peer) = (listener.clone(), peer.clone());
        async move {
            let _counted = (place, counted);
            poll_fn(|cx| identity.poll_revoked(cx)).await;
            listener.log_end(&peer, &End::Revoked, true);
        }
    });
    match http2 {
        Http2::Elsewhere(hand_over) => hand_over(stream, caller, session),
        Http2::OnNetworkThread(service) => {
            let serving = Box::pin(serve_grpc(stream, caller, service.clone(), shared.config.grpc_silence_limit));
            tokio::select! {
                biased;
                () = session => {}
                served = serving => if let Err(error) = served {
                    tracing::debug!(peer = %peer.address, "a gRPC connection ended: {error}");
                },
            }
        }
    }
}

/// Performs the TLS handshake, if any, and decides whether the client has to authenticate with SASL.
async fn begin(
    mut stream: Stream,
    peer: &Arc<Peer>,
    listener: &ListenerState,
    pending: Option<PendingAuthentication>,
) -> Result<(Stream, Identity), End> {
    let security = &listener.security;
    let mut principal = security.default_principal();
    let mut previous = None;
    let provisional = security.provisional.clone().filter(|auth| auth.outcome().is_none());
    if let Some(tls) = &security.tls {
        let mut first = [0];
        if stream.peek(&mut first).await? == 0 {
            return Err(End::Client);
        }
        previous = security.previous.filter(|_| first[0] != TLS_HANDSHAKE[0]);
        if previous.is_none() {
            if let Some(pending) = &pending {
                pending.set_silent(false);
            }
            if provisional.is_none() {
                tls.wait_until_current().await;
            }
            let tls = tls.clone();
            let names_user = security.sasl.is_none();
            let handshake = listener.handshakes.run(async move {
                let stream = stream.accept_tls(&tls).await?;
                let user = if names_user { stream.certified_user(&tls)? } else { None };
                Ok((stream, user))
            });
            let (encrypted, user) =
                handshake.await.map_err(|error| failed_handshake(error, peer, &listener.metrics))?;
            stream = encrypted;
            principal = user.map_or(principal, |name| Principal::User(name.into()));
        }
    }
    let mut identity = Identity::new(peer, principal, listener.metrics.clone());
    stream.provisional = provisional.clone();
    identity.provisional = provisional;
    if previous.is_some() {
        identity.count_previous_protocol();
    }
    if let Some(sasl) = security.sasl.clone().filter(|_| previous != Some(PreviousProtocol::Plaintext)) {
        if let Some(mut knows_users) = security.knows_users.clone() {
            // The wait fails only if the sender was dropped, which means that the broker is stopping.
            knows_users.wait_for(|knows| *knows).await.map(drop).map_err(|_| End::Client)?;
        }
        match security.tls.is_none() && security.previous == Some(PreviousProtocol::Plaintext) {
            true => identity.offer_authentication(sasl),
            false => identity.require_authentication(sasl, pending),
        }
    }
    Ok((stream, identity))
}

fn failed_handshake(error: io::Error, peer: &Peer, metrics: &ListenerMetrics) -> End {
    if error.kind() != io::ErrorKind::PermissionDenied {
        return End::Io(error);
    }
    if let Some(CertificateRejected(reason)) = error.get_ref().and_then(|error| error.downcast_ref()) {
        metrics.certificate_failures.record(monotonic_time(), peer.address.ip(), reason);
    }
    metrics.failed_handshakes.add(1);
    End::Handshake(error)
}
