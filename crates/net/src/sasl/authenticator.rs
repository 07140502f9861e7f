use std::sync::Arc;

use bytes::Bytes;
use raftsman_protocol::messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use raftsman_protocol::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use raftsman_protocol::{ApiKey, Frame, Message, Reader, RequestHeader, Str, Writer, encode_response};
use raftsman_types::{ErrorCode, Principal};
use tokio::time::Instant;

use super::{PLAIN, SaslServer, plain};
use crate::Close;
use crate::connection::frame_reader::HEADER_BYTES_MIN;

/// The first version of SaslHandshake whose tokens follow as SaslAuthenticate requests. Those of
/// version 0 follow bare.
const TOKENS_AS_REQUESTS_FROM: i16 = 1;

/// Authenticates the client of one connection.
pub(crate) struct Authenticator {
    server: Arc<SaslServer>,
    stage: Stage,
    session: Option<Session>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The client has to choose a mechanism, unless it has a session.
    Begins,
    /// The next frame contains the token, alone or in a request.
    Token {
        is_bare: bool,
    },
    Refused,
}

struct Session {
    principal: Principal,
    ends: Option<Instant>,
}

/// What to do with a frame.
#[derive(Debug)]
pub(crate) enum Step {
    /// Serve it as an ordinary request.
    Serve(Bytes),
    Answer(Frame),
    /// Close the connection after the answer, if there is one.
    Refuse(Option<Frame>, Close),
}

impl Authenticator {
    pub fn new(server: Arc<SaslServer>) -> Authenticator {
        Authenticator { server, stage: Stage::Begins, session: None }
    }

    /// The client's principal after authentication.
    pub fn principal(&self) -> Option<&Principal> {
        self.session.as_ref().map(|session| &session.principal)
    }

    /// Minimum and maximum length of frames from a client that is not authenticated.
    pub fn frame_limits(&self) -> Option<(usize, usize)> {
        let shortest = if self.stage == (Stage::Token { is_bare: true }) { 0 } else { HEADER_BYTES_MIN };
        self.session.is_none().then_some((shortest, self.server.max_receive_bytes))
    }

    /// Handles the next frame.
    ///
    /// # Errors
    /// The frame is not a request, or not one that is allowed before authentication.
    pub fn take(&mut self, frame: Bytes, now: Instant) -> Result<Step, Close> {
        match self.stage {
            Stage::Refused => return Err(Close::because("a request after a failed authentication")),
            Stage::Token { is_bare: true } => return Ok(self.bare_token(&frame, now)),
            Stage::Begins | Stage::Token { is_bare: false } => {}
        }
        let key = frame.first_chunk::<2>().and_then(|key| ApiKey::from_code(i16::from_be_bytes(*key)));
        // If sessions have no time limit, there is no reason to authenticate again, and the broker
        // refuses such requests.
        let has_session = self.session.is_some();
        let authenticates = !has_session || self.server.session_lifetime.is_some();
        match key {
            Some(ApiKey::ApiVersions) if !has_session => Ok(Step::Serve(frame)),
            Some(ApiKey::SaslHandshake) if authenticates => self.handshake(frame),
            Some(ApiKey::SaslAuthenticate) if self.stage == (Stage::Token { is_bare: false }) => self.token(frame, now),
            _ => self.check_session(key, now).map(|()| Step::Serve(frame)),
        }
    }

    fn check_session(&self, key: Option<ApiKey>, now: Instant) -> Result<(), Close> {
        let what = key.map_or("a request", ApiKey::name);
        match &self.session {
            Some(Session { ends: Some(ends), .. }) if *ends <= now => {
                Err(Close::because(format!("{what} after the session's end (connections.max.reauth.ms)")))
            }
            Some(_) => Ok(()),
            None => Err(Close::because(format!(
                "{what} before authentication: this listener needs SASL, set security.protocol and sasl.mechanism"
            ))),
        }
    }

    fn handshake(&mut self, frame: Bytes) -> Result<Step, Close> {
        let (header, request): (_, SaslHandshakeRequest) = decode(frame)?;
        let is_served = &*request.mechanism == PLAIN;
        let error = if is_served { ErrorCode::None } else { ErrorCode::UnsupportedSaslMechanism };
        let response = SaslHandshakeResponse { error_code: error.code(), mechanisms: vec![PLAIN.into()] };
        let answer = encode(ApiKey::SaslHandshake, &header, &response)?;
        if is_served {
            self.stage = Stage::Token { is_bare: header.api_version < TOKENS_AS_REQUESTS_FROM };
            return Ok(Step::Answer(answer));
        }
        self.stage = Stage::Refused;
        Ok(Step::Refuse(Some(answer), Close::because(format!("SASL mechanism {} is not served", request.mechanism))))
    }

    fn token(&mut self, frame: Bytes, now: Instant) -> Result<Step, Close> {
        let (header, request): (_, SaslAuthenticateRequest) = decode(frame)?;
        let refusal = self.authenticate(&request.auth_bytes, now).err();
        let error = if refusal.is_none() { ErrorCode::None } else { ErrorCode::SaslAuthenticationFailed };
        let lifetime = self.server.session_lifetime.filter(|_| refusal.is_none()).unwrap_or_default();
        let response = SaslAuthenticateResponse {
            error_code: error.code(),
            error_message: refusal.map(Str::from),
            session_lifetime_ms: i64::try_from(lifetime.as_millis()).unwrap_or(i64::MAX),
            ..Default::default()
        };
        let answer = encode(ApiKey::SaslAuthenticate, &header, &response)?;
        Ok(match refusal {
            None => Step::Answer(answer),
            Some(why) => Step::Refuse(Some(answer), Close::because(why)),
        })
    }

    fn bare_token(&mut self, token: &[u8], now: Instant) -> Step {
        match self.authenticate(token, now) {
            // An empty answer without a header.
            Ok(()) => Step::Answer(Writer::new().finish()),
            Err(why) => Step::Refuse(None, Close::because(why)),
        }
    }

    fn authenticate(&mut self, token: &[u8], now: Instant) -> Result<(), &'static str> {
        let principal = plain::check(&self.server, token).map(|name| Principal::User(name.into()));
        let checked = principal.and_then(|principal| match self.principal() {
            Some(earlier) if *earlier != principal => Err("Cannot change principals during re-authentication"),
            _ => Ok(principal),
        });
        self.stage = if checked.is_ok() { Stage::Begins } else { Stage::Refused };
        let ends = self.server.session_lifetime.map(|lifetime| now + lifetime);
        self.session = Some(Session { principal: checked?, ends });
        Ok(())
    }
}

fn decode<M: Message>(frame: Bytes) -> Result<(RequestHeader, M), Close> {
    let mut reader = Reader::new(frame);
    let header = RequestHeader::decode(&mut reader);
    let request = header.and_then(|header| Ok((M::decode(&mut reader, header.api_version)?, header)));
    let (request, header) = request.map_err(|error| Close::because(format!("a malformed {}: {error}", M::NAME)))?;
    Ok((header, request))
}

fn encode<M: Message>(key: ApiKey, header: &RequestHeader, response: &M) -> Result<Frame, Close> {
    encode_response(key, header.api_version, header.correlation_id, response)
        .map_err(|error| Close::because(format!("the {key} answer cannot be written: {error}")))
}
