//! The client's side of SASL.

use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use raftsman_protocol::Str;
use raftsman_protocol::messages::sasl_authenticate::SaslAuthenticateRequest;
use raftsman_protocol::messages::sasl_handshake::SaslHandshakeRequest;
use raftsman_sasl::{ClientLogin, Extensions, Mechanism, ScramAccount, UnsecuredClaims};
use raftsman_types::{ErrorCode, ScramMechanism};
use tokio::time::Instant;

use super::tokens::{TokenSource, Tokens};
use crate::clock::wall_time;
use crate::exchange::{Ask, Exchange, PipelinedExchange, Renewal};
use crate::stream::Stream;

/// Limit for a server's answers.
const ANSWER_BYTES_MAX: usize = 64 << 10;
/// The part of a session's lifetime after which it is renewed, as in Kafka's clients.
const RENEWED_AFTER: f64 = 0.85;

/// A client's credentials for one mechanism. Clones share salted passwords and tokens.
#[derive(Clone)]
pub struct Login(Secret);

#[derive(Clone)]
enum Secret {
    Plain { name: Arc<str>, password: Arc<str> },
    Scram(Arc<ScramAccount>),
    Bearer(Arc<Tokens>, Extensions),
    Unsecured(Arc<UnsecuredClaims>, Extensions),
}

impl Login {
    pub fn plain(name: &str, password: &str) -> Login {
        Login(Secret::Plain { name: name.into(), password: password.into() })
    }

    pub fn scram(mechanism: ScramMechanism, name: &str, password: &str) -> Login {
        Login(Secret::Scram(Arc::new(ScramAccount::new(mechanism, name, password, false))))
    }

    /// `hmac` is in base64.
    pub fn delegation_token(mechanism: ScramMechanism, token_id: &str, hmac: &str) -> Login {
        Login(Secret::Scram(Arc::new(ScramAccount::new(mechanism, token_id, hmac, true))))
    }

    pub fn bearer(source: TokenSource, extensions: Extensions) -> Login {
        Login(Secret::Bearer(Arc::new(Tokens::new(source)), extensions))
    }

    pub fn unsecured_bearer(claims: UnsecuredClaims, extensions: Extensions) -> Login {
        Login(Secret::Unsecured(Arc::new(claims), extensions))
    }

    pub fn mechanism(&self) -> Mechanism {
        match &self.0 {
            Secret::Plain { .. } => Mechanism::Plain,
            Secret::Scram(account) => Mechanism::Scram(account.mechanism),
            Secret::Bearer(..) | Secret::Unsecured(..) => Mechanism::OauthBearer,
        }
    }

    /// Blocks until the first OAuth token is there, if this login needs one. Otherwise the first
    /// connection fetches it.
    ///
    /// # Errors
    /// The provider gives none.
    pub fn prepare(&self) -> Result<(), String> {
        if let Secret::Bearer(tokens, _) = &self.0 { tokens.prepare() } else { Ok(()) }
    }

    /// The user that a server takes this login for. It is unknown for a delegation token, and until
    /// an OAuth token is there.
    pub fn user_name(&self) -> Option<Arc<str>> {
        match &self.0 {
            Secret::Plain { name, .. } => Some(name.clone()),
            Secret::Scram(_) => self.scram_password().map(|(name, _)| name.into()),
            Secret::Bearer(tokens, _) => tokens.subject(),
            Secret::Unsecured(claims, _) => claims.token(wall_time()).subject,
        }
    }

    /// Name and password of a user of SCRAM.
    pub fn scram_password(&self) -> Option<(&str, &str)> {
        let Secret::Scram(account) = &self.0 else { return None };
        (!account.is_token).then_some((&account.name, &account.password))
    }

    /// Like [`PipelinedExchange::start`], for a stream with this login. The exchange logs in again
    /// before the session ends.
    pub fn start_exchange(&self, stream: Stream, client_id: Option<Str>, answer_bytes_max: usize) -> PipelinedExchange {
        let session = Session { login: self.clone(), renew_at: stream.renew_session_at };
        PipelinedExchange::start_renewing(stream, client_id, answer_bytes_max, session)
    }

    pub(crate) async fn begin(&self) -> io::Result<(ClientLogin, Vec<u8>)> {
        Ok(match &self.0 {
            Secret::Plain { name, password } => ClientLogin::plain(name, password),
            Secret::Scram(account) => ClientLogin::scram(account.clone(), &mut rand::rng()),
            Secret::Bearer(tokens, extensions) => {
                let token = tokens.current().await;
                let token =
                    token.map_err(|error| io::Error::new(error.kind(), format!("no OAuth token from {error}")))?;
                ClientLogin::bearer(&token.text, extensions)
            }
            Secret::Unsecured(claims, extensions) => ClientLogin::bearer(&claims.token(wall_time()).text, extensions),
        })
    }

    /// Returns when the session has to be renewed.
    async fn run(&self, connection: &mut impl Ask) -> io::Result<Option<Instant>> {
        let (mut login, mut token) = self.begin().await?;
        let mechanism = self.mechanism();
        let answer = connection.ask(&SaslHandshakeRequest { mechanism: mechanism.name().into() }, 1).await?;
        if answer.error_code != ErrorCode::None.code() {
            let served = answer.mechanisms.iter().map(Str::as_ref).collect::<Vec<&str>>().join(", ");
            return Err(refused(match served.is_empty() {
                true => {
                    "the listener does not use SASL authentication: use a security.protocol without SASL".to_owned()
                }
                false => format!("the broker does not enable SASL/{mechanism}, only {served}"),
            }));
        }
        loop {
            // The server's session begins no earlier.
            let asked = Instant::now();
            let answer = connection.ask(&SaslAuthenticateRequest { auth_bytes: token.into() }, 1).await?;
            if answer.error_code != ErrorCode::None.code() {
                return Err(self.failure(answer.error_message.as_deref().unwrap_or("without a reason")));
            }
            let Some(next) = login.step(&answer.auth_bytes).map_err(|error| self.failure(error))? else {
                let lifetime = u64::try_from(answer.session_lifetime_ms).ok().filter(|ms| *ms > 0);
                return Ok(lifetime.and_then(|ms| asked.checked_add(Duration::from_millis(ms).mul_f64(RENEWED_AFTER))));
            };
            (login, token) = next;
        }
    }

    fn failure(&self, why: impl fmt::Display) -> io::Error {
        if let Secret::Bearer(tokens, _) = &self.0 {
            tokens.replace_soon();
        }
        let name = self.user_name();
        refused(format!("the broker rejected the authentication of {}: {why}", name.as_deref().unwrap_or("this token")))
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut login = f.debug_struct("Login");
        login.field("mechanism", &self.mechanism()).field("name", &self.user_name()).finish_non_exhaustive()
    }
}

struct Session {
    login: Login,
    renew_at: Option<Instant>,
}

impl Renewal for Session {
    async fn renew_if_due(&mut self, connection: &mut impl Ask) -> io::Result<()> {
        if self.renew_at.is_some_and(|due| due <= Instant::now()) {
            self.renew_at = self.login.run(connection).await?;
        }
        Ok(())
    }
}

/// Authenticates on a new connection.
///
/// # Errors
/// The other side refuses the login, or does not speak SASL.
pub(super) async fn log_in(stream: Stream, login: &Login) -> io::Result<Stream> {
    let mut exchange = Exchange::new(stream, None, ANSWER_BYTES_MAX);
    let renew_at = login.run(&mut exchange).await?;
    let mut stream = exchange.into_stream();
    stream.renew_session_at = renew_at;
    Ok(stream)
}

fn refused(why: String) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, why)
}
