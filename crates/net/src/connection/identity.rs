use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use raftsman_env::time::{Instant, timeout};
use raftsman_protocol::ApiKey;
use raftsman_types::{Caller, Principal};
use tokio::io::AsyncReadExt;

use crate::CloseReason;
use crate::dispatcher::Peer;
use crate::limits::pending_authentications::PendingAuthentication;
use crate::metrics::{ListenerMetrics, OfPreviousProtocol};
use crate::provisional::ProvisionalAuth;
use crate::sasl::{Authenticator, SaslServer, Step};
use crate::stream::Stream;

/// How long a client has to read the response to a failed authentication.
pub(crate) const REJECTION_LINGER: Duration = Duration::from_secs(1);

/// The principal and the authentication state of a connection.
pub(crate) struct Identity {
    caller: Caller,
    peer: Arc<Peer>,
    metrics: Arc<ListenerMetrics>,
    auth: AuthState,
    /// The connection's slot among the listener's unauthenticated connections, held until the client has authenticated.
    pending: Option<PendingAuthentication>,
    previous: Option<OfPreviousProtocol>,
    /// Set when authentication has failed, to whether the client gets a response.
    rejection_response: Option<bool>,
    /// Set if the peer connected during this controller's startup, when the controller could authenticate peers only
    /// against the possibly stale credentials on its disk.
    pub(crate) provisional: Option<ProvisionalAuth>,
}

enum AuthState {
    None,
    /// The listener accepts clients with and without SASL. The first request other than ApiVersions shows which kind
    /// this client is.
    Optional(Arc<SaslServer>),
    Required(Box<Authenticator>, Arc<SaslServer>),
}

impl Identity {
    /// Creates the identity of a client that acts as `principal`, unless it later authenticates with SASL.
    pub(crate) fn new(peer: &Arc<Peer>, principal: Principal, metrics: Arc<ListenerMetrics>) -> Identity {
        let caller = peer.caller(principal);
        Identity {
            caller,
            peer: peer.clone(),
            metrics,
            auth: AuthState::None,
            pending: None,
            previous: None,
            rejection_response: None,
            provisional: None,
        }
    }

    pub(crate) fn require_authentication(&mut self, server: Arc<SaslServer>, pending: Option<PendingAuthentication>) {
        self.auth = AuthState::Required(Box::new(Authenticator::new(server.clone(), self.peer.clone())), server);
        self.pending = pending;
    }

    pub(crate) fn offer_authentication(&mut self, server: Arc<SaslServer>) {
        self.auth = AuthState::Optional(server);
    }

    /// Records in the metrics that this client still uses the security protocol that the listener is migrating from.
    pub(crate) fn count_previous_protocol(&mut self) {
        self.previous = Some(OfPreviousProtocol::count(&self.metrics, &self.peer));
    }

    /// Records that the client does not use SASL, if the listener allows that. Otherwise does nothing.
    pub(crate) fn skip_optional_authentication(&mut self) {
        if matches!(self.auth, AuthState::Optional(_)) {
            self.auth = AuthState::None;
            self.count_previous_protocol();
        }
    }

    pub(crate) fn caller(&self) -> &Caller {
        &self.caller
    }

    /// Whether the client has authenticated, or does not have to.
    pub(crate) fn is_known(&self) -> bool {
        !matches!(&self.auth, AuthState::Required(authenticator, _) if authenticator.principal().is_none())
    }

    /// The minimum and maximum frame length while the client still has to authenticate, or `None` if the normal limits
    /// apply.
    pub(super) fn frame_limits(&self) -> Option<(usize, usize)> {
        match &self.auth {
            AuthState::Required(authenticator, _) => authenticator.frame_limits(),
            AuthState::None | AuthState::Optional(_) => None,
        }
    }

    /// How long the rejection of a failed authentication is delayed.
    pub(super) fn failure_delay(&self) -> Duration {
        match &self.auth {
            AuthState::Required(_, server) => server.failure_delay,
            AuthState::None | AuthState::Optional(_) => Duration::ZERO,
        }
    }

    pub(super) fn has_failed(&self) -> bool {
        self.rejection_response.is_some()
    }

    /// After an authentication error was sent, delays the close until the client closes or sends more, for at most
    /// [`REJECTION_LINGER`]. kafka-python discards a response if it reads the response and the EOF together.
    pub(super) async fn linger_after_rejection(&mut self, stream: &mut Stream) {
        if self.rejection_response != Some(true) {
            return;
        }
        if let Some(pending) = &self.pending {
            pending.set_silent(true);
        }
        // Ignore the result, because the connection is closed in any case.
        let _ = timeout(REJECTION_LINGER, stream.read(&mut [0; 512])).await;
    }

    /// See [`Step::AwaitKeys`].
    pub(super) fn poll_keys(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        match &mut self.auth {
            AuthState::Required(authenticator, _) => authenticator.poll_keys(cx),
            AuthState::None | AuthState::Optional(_) => Poll::Ready(()),
        }
    }

    /// Ready once the client's SCRAM credential or delegation token is revoked.
    pub(crate) fn poll_revoked(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        match &mut self.auth {
            AuthState::Required(authenticator, _) => authenticator.poll_revoked(cx),
            AuthState::None | AuthState::Optional(_) => Poll::Pending,
        }
    }

    /// Processes the frame if it is part of the SASL exchange. Any other frame is returned as [`Step::Serve`].
    ///
    /// # Errors
    /// The client may not send this frame now.
    pub(super) fn take(&mut self, frame: Bytes) -> Result<Step, CloseReason> {
        let step = self.authenticate(frame)?;
        let is_unconfirmed = self.provisional.as_ref().is_some_and(|auth| auth.outcome() != Some(true));
        match &step {
            Step::Serve(frame) if is_unconfirmed && api_key(frame) != Some(ApiKey::ApiVersions) => {
                Err(CloseReason::because(
                    "this controller has not caught up with the quorum yet; its log says what it waits for",
                ))
            }
            _ => Ok(step),
        }
    }

    fn authenticate(&mut self, frame: Bytes) -> Result<Step, CloseReason> {
        if let AuthState::Optional(server) = &self.auth {
            match api_key(&frame) {
                Some(ApiKey::ApiVersions) => {}
                Some(ApiKey::SaslHandshake) => self.require_authentication(server.clone(), None),
                _ => self.skip_optional_authentication(),
            }
        }
        let AuthState::Required(authenticator, _) = &mut self.auth else { return Ok(Step::Serve(frame)) };
        if let Some(pending) = &self.pending {
            pending.set_silent(false);
        }
        let authentications_before = authenticator.authentications();
        let was_known = authentications_before > 0;
        let step = authenticator.take(frame, Instant::now())?;
        let (accepted, failed) = match was_known {
            true => (&self.metrics.reauthentications, &self.metrics.failed_reauthentications),
            false => (&self.metrics.authentications, &self.metrics.failed_authentications),
        };
        if authenticator.authentications() > authentications_before {
            accepted.add(1);
            self.caller.groups = authenticator.groups();
        }
        if let Step::Reject(response, _) = &step {
            failed.add(1);
            self.rejection_response = Some(response.is_some());
        }
        if let Some(principal) = authenticator.principal().filter(|_| !was_known) {
            self.caller.principal = principal.clone();
            self.caller.is_by_token = authenticator.is_by_token();
            self.pending = None;
        }
        Ok(step)
    }
}

fn api_key(frame: &[u8]) -> Option<ApiKey> {
    frame.first_chunk::<2>().and_then(|key| ApiKey::from_code(i16::from_be_bytes(*key)))
}
