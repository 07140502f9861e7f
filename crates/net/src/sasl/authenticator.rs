use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use raftsman_env::runtime::BoxFuture;
use raftsman_env::time::Instant;
use raftsman_protocol::messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use raftsman_protocol::messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use raftsman_protocol::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use raftsman_protocol::{ApiKey, Frame, Message, Reader, RequestHeader, Str, Writer, encode_response};
use raftsman_sasl::{Identity, Mechanism, Rejection, ServerAuthenticator, ServerStep};
use raftsman_types::{ErrorCode, Principal, UserGroups};

use super::audit::Attempt;
use super::bearer::NO_CURRENT_KEYS;
use super::revocation::Revocation;
use super::server::SaslServer;
use crate::CloseReason;
use crate::clock::time_until;
use crate::dispatcher::MIN_HEADER_BYTES;
use crate::dispatcher::Peer;

/// The first SaslHandshake version with which clients wrap SASL tokens in SaslAuthenticate requests. Clients that use
/// version 0 send the tokens as raw frames.
const TOKENS_AS_REQUESTS_FROM: i16 = 1;
/// The minimum and maximum session lifetime. The minimum exists because zero would tell the client that the session
/// never expires. The maximum exists because the Java client converts the lifetime to nanoseconds in a signed 64-bit
/// integer.
const LIFETIMES: (Duration, Duration) = (Duration::from_millis(1), Duration::from_secs(100 * 365 * 86_400));

/// Authenticates the client of one connection.
pub(crate) struct Authenticator {
    server: Arc<SaslServer>,
    peer: Arc<Peer>,
    stage: Stage,
    session: Option<Session>,
    authentications: u64,
    key_fetch: Option<BoxFuture<'static, bool>>,
    /// The result of the fetch for which the current token has waited.
    are_keys_current: Option<bool>,
}

enum Stage {
    /// No SASL exchange is in progress. A client without a session must choose a mechanism next.
    Begins,
    /// The next frame contains a SASL token, either raw or in a SaslAuthenticate request.
    Token {
        mechanism: Mechanism,
        is_bare: bool,
        auth: Progress,
    },
    Rejected,
}

enum Progress {
    Running(ServerAuthenticator),
    /// An OAuth token was rejected, and the error was sent as a SASL challenge, as RFC 7628 requires. Once the client
    /// acknowledges the challenge, authentication fails with this message.
    Failed(&'static str),
}

struct Session {
    principal: Principal,
    groups: UserGroups,
    mechanism: Mechanism,
    is_by_token: bool,
    ends: Option<Instant>,
    revocation: Option<Revocation>,
}

/// What to do with a frame.
#[derive(Debug)]
pub(crate) enum Step {
    /// Serve the frame as an ordinary request.
    Serve(Bytes),
    Respond(Frame),
    /// The frame has a token with an unknown signing key. Offer it again when [`Authenticator::poll_keys`] is ready.
    AwaitKeys(Bytes),
    /// Send the response, if any, and close the connection.
    Reject(Option<Frame>, CloseReason),
}

/// The result of a SASL token.
enum Reply {
    /// The response, and the lifetime of the new session.
    Token(Vec<u8>, Option<Duration>),
    /// The message for the client.
    Failed(String),
    KeyUnknown,
}

impl Authenticator {
    pub fn new(server: Arc<SaslServer>, peer: Arc<Peer>) -> Authenticator {
        Authenticator {
            server,
            peer,
            stage: Stage::Begins,
            session: None,
            authentications: 0,
            key_fetch: None,
            are_keys_current: None,
        }
    }

    /// The client's principal after authentication.
    pub fn principal(&self) -> Option<&Principal> {
        self.session.as_ref().map(|session| &session.principal)
    }

    /// The groups of the latest authentication.
    pub fn groups(&self) -> UserGroups {
        self.session.as_ref().map(|session| session.groups.clone()).unwrap_or_default()
    }

    /// The number of successful authentications, including re-authentications.
    pub fn authentications(&self) -> u64 {
        self.authentications
    }

    /// Whether the client has authenticated with a delegation token.
    pub fn is_by_token(&self) -> bool {
        self.session.as_ref().is_some_and(|session| session.is_by_token)
    }

    /// Minimum and maximum length of frames from a client that is not authenticated.
    pub fn frame_limits(&self) -> Option<(usize, usize)> {
        let shortest = if matches!(self.stage, Stage::Token { is_bare: true, .. }) { 0 } else { MIN_HEADER_BYTES };
        self.session.is_none().then_some((shortest, self.server.max_receive_bytes))
    }

    /// Pending while a token waits for the provider's signing keys.
    pub fn poll_keys(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if let Some(fetch) = &mut self.key_fetch {
            self.are_keys_current = Some(ready!(fetch.as_mut().poll(cx)));
            self.key_fetch = None;
        }
        Poll::Ready(())
    }

    /// Ready once the session's credential is revoked.
    pub fn poll_revoked(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let revocation = self.session.as_mut().and_then(|session| session.revocation.as_mut());
        revocation.map_or(Poll::Pending, |revocation| revocation.poll(cx))
    }

    /// Handles the next frame.
    ///
    /// # Errors
    /// The frame is not a request, or not one that is allowed before authentication.
    pub fn take(&mut self, frame: Bytes, now: Instant) -> Result<Step, CloseReason> {
        let awaits_token = match self.stage {
            Stage::Rejected => return Err(CloseReason::because("a request after a failed authentication")),
            Stage::Token { is_bare: true, .. } => return Ok(self.bare_token(frame, now)),
            Stage::Token { is_bare: false, .. } => true,
            Stage::Begins => false,
        };
        let key = frame.first_chunk::<2>().and_then(|key| ApiKey::from_code(i16::from_be_bytes(*key)));
        // A SaslHandshake is valid if the client has not authenticated yet, or if its session has an expiry time and
        // may be renewed. Any other SaslHandshake is passed on to the broker, which rejects it.
        let authenticates = self.session.as_ref().is_none_or(|session| session.ends.is_some());
        match key {
            Some(ApiKey::ApiVersions) if self.session.is_none() && awaits_token => self.late_api_versions(frame),
            Some(ApiKey::ApiVersions) if self.session.is_none() => Ok(Step::Serve(frame)),
            Some(ApiKey::SaslHandshake) if authenticates => self.handshake(frame),
            Some(ApiKey::SaslAuthenticate) if awaits_token => self.token(frame, now),
            _ => self.check_session(key, now).map(|()| Step::Serve(frame)),
        }
    }

    fn check_session(&self, key: Option<ApiKey>, now: Instant) -> Result<(), CloseReason> {
        let what = key.map_or("a request", ApiKey::name);
        match &self.session {
            Some(Session { ends: Some(ends), .. }) if *ends <= now => Err(CloseReason::because(format!(
                "{what} after the session expired (connections.max.reauth.ms, or token expiry)"
            ))),
            Some(_) => Ok(()),
            None => Err(CloseReason::because(format!(
                "{what} before authentication: this listener needs SASL, set security.protocol and sasl.mechanism"
            ))),
        }
    }

    fn late_api_versions(&mut self, frame: Bytes) -> Result<Step, CloseReason> {
        let (header, _): (_, ApiVersionsRequest) = decode(frame)?;
        self.stage = Stage::Rejected;
        let response = ApiVersionsResponse { error_code: ErrorCode::IllegalSaslState.code(), ..Default::default() };
        let response = encode(ApiKey::ApiVersions, &header, &response)?;
        Ok(Step::Reject(Some(response), CloseReason::because("ApiVersions during SASL authentication")))
    }

    fn handshake(&mut self, frame: Bytes) -> Result<Step, CloseReason> {
        let (header, request): (_, SaslHandshakeRequest) = decode(frame)?;
        // Re-authentication must use the session's original mechanism.
        let is_offered = |mechanism: &Mechanism| self.session.as_ref().is_none_or(|old| old.mechanism == *mechanism);
        let offered: Vec<Mechanism> = self.server.mechanisms().filter(is_offered).collect();
        let names = || offered.iter().map(|mechanism| mechanism.name());
        let respond = |error: ErrorCode| {
            let mechanisms = names().map(Str::from).collect();
            encode(ApiKey::SaslHandshake, &header, &SaslHandshakeResponse { error_code: error.code(), mechanisms })
        };
        let chosen = Mechanism::from_name(&request.mechanism).filter(|chosen| offered.contains(chosen));
        let (error, reason) = match (std::mem::replace(&mut self.stage, Stage::Rejected), chosen) {
            // OAuth tokens cannot be verified until the provider's signing keys are loaded. Close the connection
            // without a response, so that the client retries. The client would treat an error response as fatal.
            (Stage::Begins, Some(Mechanism::OauthBearer)) if self.server.awaits_keys() => {
                return Ok(Step::Reject(
                    None,
                    CloseReason::because("the OAuth provider's signing keys (JWKS) are not loaded yet"),
                ));
            }
            (Stage::Begins, Some(mechanism)) => {
                let is_bare = header.api_version < TOKENS_AS_REQUESTS_FROM;
                self.stage =
                    Stage::Token { mechanism, is_bare, auth: Progress::Running(ServerAuthenticator::new(mechanism)) };
                return respond(ErrorCode::None).map(Step::Respond);
            }
            (Stage::Begins, None) => {
                let names = names().collect::<Vec<_>>().join(" or ");
                (ErrorCode::UnsupportedSaslMechanism, format!("wrong SASL mechanism: set sasl.mechanism to {names}"))
            }
            _ => (ErrorCode::IllegalSaslState, "a second SaslHandshake during authentication".to_owned()),
        };
        self.server.log.log_failure(self.attempt(&request.mechanism), None, &reason);
        Ok(Step::Reject(Some(respond(error)?), CloseReason::because(reason)))
    }

    fn token(&mut self, frame: Bytes, now: Instant) -> Result<Step, CloseReason> {
        let (header, request): (_, SaslAuthenticateRequest) = decode(frame.clone())?;
        let respond = |response: SaslAuthenticateResponse| encode(ApiKey::SaslAuthenticate, &header, &response);
        match self.reply(&request.auth_bytes, now) {
            Reply::KeyUnknown => Ok(self.on_unknown_key(frame)),
            Reply::Token(token, lifetime) => respond(SaslAuthenticateResponse {
                auth_bytes: token.into(),
                session_lifetime_ms: i64::try_from(lifetime.unwrap_or_default().as_millis()).unwrap_or(i64::MAX),
                error_message: None,
                ..Default::default()
            })
            .map(Step::Respond),
            Reply::Failed(message) => respond(SaslAuthenticateResponse {
                error_code: ErrorCode::SaslAuthenticationFailed.code(),
                error_message: Some(Str::copy_from(&message)),
                ..Default::default()
            })
            .map(|respond| Step::Reject(Some(respond), CloseReason::because(message))),
        }
    }

    fn bare_token(&mut self, frame: Bytes, now: Instant) -> Step {
        match self.reply(&frame, now) {
            Reply::KeyUnknown => self.on_unknown_key(frame),
            Reply::Token(token, _) => {
                let mut response = Writer::new();
                token.iter().for_each(|byte| response.i8(byte.cast_signed()));
                Step::Respond(response.finish())
            }
            Reply::Failed(message) => Step::Reject(None, CloseReason::because(message)),
        }
    }

    fn on_unknown_key(&mut self, frame: Bytes) -> Step {
        if self.are_keys_current.take().is_none() {
            self.key_fetch = Some(self.server.refresh_keys());
            return Step::AwaitKeys(frame);
        }
        // The token may be valid, and the client would treat an error response as fatal.
        self.stage = Stage::Rejected;
        self.server.log.log_failure(self.attempt(Mechanism::OauthBearer.name()), None, NO_CURRENT_KEYS);
        Step::Reject(None, CloseReason::because(NO_CURRENT_KEYS))
    }

    fn reply(&mut self, token: &[u8], now: Instant) -> Reply {
        let (mechanism, is_bare, auth) = match std::mem::replace(&mut self.stage, Stage::Rejected) {
            Stage::Token { mechanism, is_bare, auth: Progress::Running(auth) } => (mechanism, is_bare, auth),
            Stage::Token { auth: Progress::Failed(message), .. } => return Reply::Failed(message.to_owned()),
            Stage::Begins | Stage::Rejected => return Reply::Failed("a SASL token without a SaslHandshake".to_owned()),
        };
        let step = self.server.step(auth, token);
        if matches!(step, ServerStep::BadToken { is_key_unknown: true, .. }) && self.are_keys_current != Some(true) {
            self.stage =
                Stage::Token { mechanism, is_bare, auth: Progress::Running(ServerAuthenticator::new(mechanism)) };
            return Reply::KeyUnknown;
        }
        self.are_keys_current = None;
        let (challenge, auth) = match step {
            ServerStep::Accepted(response, identity) => {
                let lifetime = self.begin_session(mechanism, &identity, now);
                return lifetime.map_or_else(Reply::Failed, |lifetime| Reply::Token(response, lifetime));
            }
            ServerStep::Rejected(rejection) => return Reply::Failed(self.reject(mechanism, &rejection)),
            ServerStep::Challenge(challenge, auth) => (challenge, Progress::Running(auth)),
            ServerStep::BadToken { rejection, .. } => (
                self.reject(mechanism, &rejection).into_bytes(),
                Progress::Failed(rejection.message.unwrap_or_default()),
            ),
        };
        self.stage = Stage::Token { mechanism, is_bare, auth };
        Reply::Token(challenge, None)
    }

    /// Logs the rejection, and returns the message for the client.
    fn reject(&self, mechanism: Mechanism, rejection: &Rejection) -> String {
        self.server.log.log_failure(self.attempt(mechanism.name()), rejection.name.as_deref(), &rejection.reason);
        let during = if self.session.is_some() { "re-authentication" } else { "authentication" };
        let invalid = || {
            format!("Authentication failed during {during} due to invalid credentials with SASL mechanism {mechanism}")
        };
        rejection.message.map_or_else(invalid, str::to_owned)
    }

    /// Starts the session of an authenticated client, and returns the session's lifetime.
    fn begin_session(
        &mut self,
        mechanism: Mechanism,
        identity: &Identity,
        now: Instant,
    ) -> Result<Option<Duration>, String> {
        let principal = Principal::User(identity.name.clone());
        let is_by_token = identity.is_by_token;
        let attempt = self.attempt(mechanism.name());
        match &self.session {
            None => self.server.log.log_success(attempt, identity),
            Some(old) if old.principal == principal && old.is_by_token == is_by_token => {
                if old.groups != identity.groups {
                    self.server.log.log_success(attempt, identity);
                }
            }
            Some(old) => {
                let [old, new] = [&old.principal, &principal].map(|it| it.to_string().replacen(':', ".", 1));
                let message = format!("Cannot change principals during re-authentication from {old}: {new}");
                self.server.log.log_failure(attempt, Some(&identity.name), &message);
                return Err(message);
            }
        }
        let limits = [self.server.session_lifetime(mechanism), identity.expires.map(time_until)];
        let lifetime = limits.into_iter().flatten().min().map(|lifetime| lifetime.clamp(LIFETIMES.0, LIFETIMES.1));
        self.session = Some(Session {
            principal,
            groups: identity.groups.clone(),
            mechanism,
            is_by_token,
            ends: lifetime.map(|lifetime| now + lifetime),
            revocation: self.server.revocation_of(identity),
        });
        self.stage = Stage::Begins;
        self.authentications += 1;
        Ok(lifetime)
    }

    fn attempt<'a>(&'a self, mechanism: &'a str) -> Attempt<'a> {
        Attempt { listener: &self.peer.listener, address: Some(self.peer.address.ip()), mechanism }
    }
}

fn decode<M: Message>(frame: Bytes) -> Result<(RequestHeader, M), CloseReason> {
    let mut reader = Reader::new(frame);
    let header = RequestHeader::decode(&mut reader);
    let request = header.and_then(|header| Ok((M::decode(&mut reader, header.api_version)?, header)));
    let (request, header) =
        request.map_err(|error| CloseReason::because(format!("a malformed {}: {error}", M::NAME)))?;
    Ok((header, request))
}

fn encode<M: Message>(key: ApiKey, header: &RequestHeader, response: &M) -> Result<Frame, CloseReason> {
    encode_response(key, header.api_version, header.correlation_id, response)
        .map_err(|error| CloseReason::because(format!("the {key} response cannot be encoded: {error}")))
}
