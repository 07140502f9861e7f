//! The client's side of SASL.

use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use raftsman_env::runtime::BoxFuture;
use raftsman_env::time::Instant;
use raftsman_protocol::Str;
use raftsman_protocol::messages::sasl_authenticate::SaslAuthenticateRequest;
use raftsman_protocol::messages::sasl_handshake::SaslHandshakeRequest;
use raftsman_sasl::{ClientAuthenticator, Extensions, Mechanism, ScramAccount, UnsecuredClaims};
use raftsman_types::{ErrorCode, ScramMechanism};

use super::tokens::{TokenSource, Tokens};
use crate::clock::wall_time;
use crate::exchange::{Ask, Exchange, PipelinedExchange, Renewal};
use crate::redaction::Redaction;
use crate::stream::Stream;

const MAX_RESPONSE_BYTES: usize = 64 << 10;
/// The fraction of a session's lifetime after which it is renewed, as in Kafka's clients.
const RENEWED_AFTER: f64 = 0.85;

/// Returns a current OAuth token for each authentication.
pub type TokenSupplier = Arc<dyn Fn() -> BoxFuture<'static, io::Result<Arc<str>>> + Send + Sync>;

/// A client's credentials for one SASL mechanism. Clones share the cached SCRAM salted passwords and OAuth tokens.
#[derive(Clone)]
pub struct SaslCredentials {
    secret: Secret,
    redaction: Arc<Redaction>,
}

#[derive(Clone)]
enum Secret {
    Plain { name: Arc<str>, password: Arc<str> },
    Scram(Arc<ScramAccount>),
    Bearer(Arc<Tokens>, Extensions),
    Supplied(TokenSupplier),
    Unsecured(Arc<UnsecuredClaims>, Extensions),
}

impl SaslCredentials {
    fn of(secret: Secret) -> SaslCredentials {
        SaslCredentials { secret, redaction: Arc::default() }
    }

    #[must_use]
    pub fn with_redaction(self, redaction: Redaction) -> SaslCredentials {
        SaslCredentials { redaction: Arc::new(redaction), ..self }
    }

    pub fn plain(name: &str, password: &str) -> SaslCredentials {
        SaslCredentials::of(Secret::Plain { name: name.into(), password: password.into() })
    }

    pub fn scram(mechanism: ScramMechanism, name: &str, password: &str) -> SaslCredentials {
        SaslCredentials::of(Secret::Scram(Arc::new(ScramAccount::new(mechanism, name, password, false))))
    }

    /// Creates SCRAM credentials for a delegation token. `hmac` is the token's HMAC in base64.
    pub fn delegation_token(mechanism: ScramMechanism, token_id: &str, hmac: &str) -> SaslCredentials {
        SaslCredentials::of(Secret::Scram(Arc::new(ScramAccount::new(mechanism, token_id, hmac, true))))
    }

    pub fn bearer(source: TokenSource, extensions: Extensions) -> SaslCredentials {
        SaslCredentials::of(Secret::Bearer(Arc::new(Tokens::new(source)), extensions))
    }

    pub fn supplied_bearer(supplier: TokenSupplier) -> SaslCredentials {
        SaslCredentials::of(Secret::Supplied(supplier))
    }

    pub fn unsecured_bearer(claims: UnsecuredClaims, extensions: Extensions) -> SaslCredentials {
        SaslCredentials::of(Secret::Unsecured(Arc::new(claims), extensions))
    }

    pub fn mechanism(&self) -> Mechanism {
        match &self.secret {
            Secret::Plain { .. } => Mechanism::Plain,
            Secret::Scram(account) => Mechanism::Scram(account.mechanism),
            Secret::Bearer(..) | Secret::Supplied(_) | Secret::Unsecured(..) => Mechanism::OauthBearer,
        }
    }

    /// For OAUTHBEARER with a token provider, blocks until the first token is fetched. Does nothing for other
    /// credentials. Without this call, the first connection fetches the token.
    ///
    /// # Errors
    /// The provider returned no token.
    pub fn prepare(&self) -> Result<(), String> {
        if let Secret::Bearer(tokens, _) = &self.secret { tokens.prepare() } else { Ok(()) }
    }

    /// The user name that these credentials authenticate as. `None` for a delegation token, and until an OAuth token
    /// has been fetched.
    pub fn user_name(&self) -> Option<Arc<str>> {
        match &self.secret {
            Secret::Plain { name, .. } => Some(name.clone()),
            Secret::Scram(_) => self.scram_password().map(|(name, _)| name.into()),
            Secret::Bearer(tokens, _) => tokens.subject(),
            Secret::Supplied(_) => None,
            Secret::Unsecured(claims, _) => claims.token(wall_time()).subject,
        }
    }

    /// Returns the user name and password if these are a SCRAM user's credentials, and `None` otherwise.
    pub fn scram_password(&self) -> Option<(&str, &str)> {
        let Secret::Scram(account) = &self.secret else { return None };
        (!account.is_token).then_some((&account.name, &account.password))
    }

    /// Like [`PipelinedExchange::start`], for a stream that was authenticated with these credentials. The exchange
    /// re-authenticates before the session expires.
    pub fn start_exchange(
        &self,
        stream: Stream,
        client_id: Option<Str>,
        max_response_bytes: usize,
    ) -> PipelinedExchange {
        let session = Session { auth: self.clone(), renew_at: stream.renew_session_at };
        PipelinedExchange::start_renewing(stream, client_id, max_response_bytes, session)
    }

    /// The current OAuth token.
    ///
    /// # Errors
    /// The provider issues no token, or these credentials are a password.
    pub async fn token(&self) -> io::Result<Arc<str>> {
        match &self.secret {
            Secret::Plain { .. } | Secret::Scram(_) => Err(rejected("sasl.mechanism is not OAUTHBEARER".to_owned())),
            Secret::Bearer(tokens, _) => match tokens.current().await {
                Ok(token) => Ok(token.text),
                Err(error) => Err(io::Error::new(error.kind(), format!("no OAuth token from {error}"))),
            },
            Secret::Supplied(supplier) => supplier().await,
            Secret::Unsecured(claims, _) => Ok(claims.token(wall_time()).text),
        }
    }

    pub(crate) async fn begin(&self) -> io::Result<(ClientAuthenticator, Vec<u8>)> {
        Ok(match &self.secret {
            Secret::Plain { name, password } => ClientAuthenticator::plain(name, password),
            Secret::Scram(account) => ClientAuthenticator::scram(account.clone(), &mut raftsman_env::random::rng()),
            Secret::Bearer(_, extensions) | Secret::Unsecured(_, extensions) => {
                ClientAuthenticator::bearer(&self.token().await?, extensions)
            }
            Secret::Supplied(_) => ClientAuthenticator::bearer(&self.token().await?, &Extensions::default()),
        })
    }

    /// Runs the SASL exchange. Returns the time at which to re-authenticate, if any.
    async fn run(&self, connection: &mut impl Ask) -> io::Result<Option<Instant>> {
        let (mut auth, mut token) = self.begin().await?;
        let mechanism = self.mechanism();
        let response = connection.ask(&SaslHandshakeRequest { mechanism: mechanism.name().into() }, 1).await?;
        if response.error_code != ErrorCode::None.code() {
            let served = response.mechanisms.iter().map(Str::as_ref).collect::<Vec<&str>>().join(", ");
            return Err(rejected(match served.is_empty() {
                true => {
                    "the listener does not use SASL authentication: use a security.protocol without SASL".to_owned()
                }
                false => format!("the broker does not enable SASL/{mechanism}, only {served}"),
            }));
        }
        loop {
            // Count the session lifetime from before the request is sent. The server's session starts later, so
            // re-authentication is never late.
            let asked = Instant::now();
            let response = connection.ask(&SaslAuthenticateRequest { auth_bytes: token.into() }, 1).await?;
            if response.error_code != ErrorCode::None.code() {
                return Err(self.failure(response.error_message.as_deref().unwrap_or("without a reason")));
            }
            let Some(next) = auth.step(&response.auth_bytes).map_err(|error| self.failure(error))? else {
                let lifetime = u64::try_from(response.session_lifetime_ms).ok().filter(|ms| *ms > 0);
                return Ok(lifetime.and_then(|ms| asked.checked_add(Duration::from_millis(ms).mul_f64(RENEWED_AFTER))));
            };
            (auth, token) = next;
        }
    }

    fn failure(&self, why: impl fmt::Display) -> io::Error {
        if let Secret::Bearer(tokens, _) = &self.secret {
            tokens.replace_soon();
        }
        let name = self.user_name();
        let details = self.redaction.apply(&format!("{}: {why}", name.as_deref().unwrap_or("this token")));
        rejected(format!("the broker rejected the authentication of {details}"))
    }
}

impl fmt::Debug for SaslCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut auth = f.debug_struct("SaslCredentials");
        auth.field("mechanism", &self.mechanism()).field("name", &self.user_name()).finish_non_exhaustive()
    }
}

struct Session {
    auth: SaslCredentials,
    renew_at: Option<Instant>,
}

impl Renewal for Session {
    async fn renew_if_due(&mut self, connection: &mut impl Ask) -> io::Result<()> {
        if self.renew_at.is_some_and(|due| due <= Instant::now()) {
            self.renew_at = self.auth.run(connection).await?;
        }
        Ok(())
    }
}

/// Authenticates on a new connection.
///
/// # Errors
/// The server rejects the credentials, or does not use SASL.
pub(super) async fn authenticate(stream: Stream, auth: &SaslCredentials) -> io::Result<Stream> {
    let mut exchange = Exchange::new(stream, None, MAX_RESPONSE_BYTES);
    let renew_at = auth.run(&mut exchange).await?;
    let mut stream = exchange.into_stream();
    stream.renew_session_at = renew_at;
    Ok(stream)
}

fn rejected(why: String) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, why)
}
