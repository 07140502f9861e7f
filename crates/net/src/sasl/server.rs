use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use raftsman_env::runtime::BoxFuture;
use raftsman_sasl::{
    AuthContext, BadToken, Credentials, Identity, Mechanism, NodeNames, ScramUsers, ServerAuthenticator, ServerStep,
    TokenRules, Trust, Verifier,
};
use raftsman_types::{ScramMechanism, UserGroups};
use tokio::sync::Semaphore;

use super::audit::{Attempt, AuthenticationLog};
use super::revocation::{RevocableSessions, Revocation};
use super::signing_keys::{KeyFailure, KeySource, SigningKeys};
use crate::clock::{monotonic_time, wall_time};
use crate::dial::SaslCredentials;
use crate::handshake_threads::HTTP_HANDSHAKES;

/// How clients of a listener authenticate.
#[derive(Clone)]
pub struct SaslSettings {
    /// The enabled mechanisms, each with its `connections.max.reauth.ms`.
    pub mechanisms: Vec<(Mechanism, Option<Duration>)>,
    /// The passwords for SASL/PLAIN, by user name.
    pub users: BTreeMap<String, String>,
    /// The credentials with which this node authenticates to this listener on other nodes. If they are SCRAM
    /// credentials, this node also accepts them from its peers, even if the metadata has no such SCRAM user.
    pub own: Option<SaslCredentials>,
    pub token_rules: Option<TokenRules>,
    pub token_keys: Option<KeySource>,
    /// `sasl.oauthbearer.http.enable`.
    pub shares_tokens_with_http: bool,
    /// `sasl.server.max.receive.size`: the largest request of a client that is not authenticated
    /// yet.
    pub max_receive_bytes: usize,
    /// `connection.failed.authentication.delay.ms`: delays a rejection, to slow down clients that retry.
    pub failure_delay: Duration,
}

impl SaslSettings {
    /// The default request size limit before authentication. It is large enough for passwords, and small enough that
    /// thousands of unauthenticated clients use little memory.
    pub const MAX_RECEIVE_BYTES: usize = 32 << 10;

    /// Returns settings for SASL/PLAIN with these user names and passwords.
    pub fn plain(users: &[(&str, &str)]) -> SaslSettings {
        SaslSettings {
            mechanisms: vec![(Mechanism::Plain, None)],
            users: users.iter().map(|(name, password)| ((*name).to_owned(), (*password).to_owned())).collect(),
            own: None,
            token_rules: None,
            token_keys: None,
            shares_tokens_with_http: true,
            max_receive_bytes: SaslSettings::MAX_RECEIVE_BYTES,
            failure_delay: Duration::from_millis(100),
        }
    }
}

impl fmt::Debug for SaslSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SaslSettings").field("mechanisms", &self.mechanisms).finish_non_exhaustive()
    }
}

/// What a listener has to know about the node's other listeners.
#[derive(Default)]
struct NodeFacts {
    names: NodeNames,
    provider_groups: UserGroups,
}

/// Verifies credentials for all connections of one listener.
pub struct SaslServer {
    pub max_receive_bytes: usize,
    pub failure_delay: Duration,
    mechanisms: Vec<(Mechanism, Option<Duration>)>,
    verifier: Verifier,
    credentials: OnceLock<Arc<dyn Credentials>>,
    sessions: RevocableSessions,
    pub(super) keys: Option<SigningKeys>,
    shares_tokens_with_http: bool,
    node: OnceLock<NodeFacts>,
    /// Whether nodes authenticate to this listener with OAuth tokens.
    has_node_tokens: bool,
    pub(super) log: AuthenticationLog,
    /// Held while a password is hashed, so that a flood of authentication attempts occupies only one thread.
    salting: Arc<Semaphore>,
}

impl SaslServer {
    /// Creates the server. If an OAuth provider is configured, blocks until its signing keys are fetched.
    ///
    /// # Errors
    /// The signing keys are required, and cannot be fetched.
    pub fn start(settings: SaslSettings) -> Result<SaslServer, String> {
        let keys = settings.token_keys.clone().map(SigningKeys::start).transpose()?;
        Ok(SaslServer::new(settings, keys))
    }

    /// See [`SaslSettings::plain`].
    pub fn plain(users: &[(&str, &str)]) -> SaslServer {
        SaslServer::new(SaslSettings::plain(users), None)
    }

    fn new(settings: SaslSettings, keys: Option<SigningKeys>) -> SaslServer {
        let scram = ScramUsers::new(
            settings.own.as_ref().and_then(SaslCredentials::scram_password),
            raftsman_env::random::random(),
        );
        SaslServer {
            max_receive_bytes: settings.max_receive_bytes,
            failure_delay: settings.failure_delay,
            mechanisms: settings.mechanisms,
            verifier: Verifier { plain: settings.users, scram, tokens: settings.token_rules },
            credentials: OnceLock::new(),
            sessions: RevocableSessions::default(),
            keys,
            shares_tokens_with_http: settings.shares_tokens_with_http,
            node: OnceLock::new(),
            has_node_tokens: settings.own.is_some_and(|own| own.mechanism() == Mechanism::OauthBearer),
            log: AuthenticationLog::default(),
            salting: Arc::new(Semaphore::new(1)),
        }
    }

    /// Provides the users and delegation tokens from the metadata. Only the first call has an effect.
    pub fn use_credentials(&self, credentials: Arc<dyn Credentials>) {
        self.credentials.get_or_init(|| credentials);
    }

    /// Closes the connections whose credentials are revoked. Call this after each change of the users or tokens.
    pub fn end_revoked_sessions(&self) {
        if let Some(credentials) = self.credentials() {
            self.sessions.end_revoked(credentials);
        }
    }

    /// Returns `None` if the client's credential is not in the metadata.
    pub(super) fn revocation_of(&self, identity: &Identity) -> Option<Revocation> {
        Some(self.sessions.add(identity.credential.clone()?, self.credentials()?))
    }

    /// Provides the node's own user names, and the groups of a delegation token's owner who may be a user of the
    /// identity provider. Only the first call has an effect.
    pub fn use_node_facts(&self, names: NodeNames, provider_groups: UserGroups) {
        self.node.get_or_init(|| NodeFacts { names, provider_groups });
    }

    pub fn has_groups_claim(&self) -> bool {
        self.verifier.tokens.as_ref().is_some_and(|rules| rules.groups_claim.is_some())
    }

    pub fn takes_signed_tokens(&self) -> bool {
        self.signed_token_rules().is_some()
    }

    /// Whether the HTTP listeners accept the tokens that this listener accepts.
    pub fn takes_bearer_tokens(&self) -> bool {
        self.shares_tokens_with_http && self.takes_signed_tokens()
    }

    pub(super) fn signed_token_rules(&self) -> Option<&TokenRules> {
        self.verifier.tokens.as_ref().filter(|rules| matches!(rules.trust, Trust::Signed { .. }))
    }

    pub fn mechanisms(&self) -> impl Iterator<Item = Mechanism> {
        self.mechanisms.iter().map(|(mechanism, _)| *mechanism)
    }

    /// Whether a SCRAM mechanism is enabled, in which case the listener needs the credentials in the cluster metadata.
    pub fn has_scram(&self) -> bool {
        self.mechanisms().any(|mechanism| matches!(mechanism, Mechanism::Scram(_)))
    }

    /// Whether the listener has a password-based mechanism (PLAIN or SCRAM). Without one,
    /// [`check_password`](SaslServer::check_password) always fails.
    pub fn takes_passwords(&self) -> bool {
        self.mechanisms().any(|mechanism| mechanism != Mechanism::OauthBearer)
    }

    /// Checks a user name and password that were sent to an HTTP listener. Returns whether any of `servers` accepts
    /// them. Writes one audit log line.
    pub async fn check_password(
        servers: &[Arc<SaslServer>],
        name: &str,
        password: &str,
        listener: &str,
        from: Option<IpAddr>,
    ) -> bool {
        let attempt = |mechanism| Attempt { listener, address: from, mechanism };
        for server in servers {
            if let Some(mechanism) = server.clone().mechanism_with(name.to_owned(), password.to_owned()).await {
                server.log.log_success(attempt(mechanism.name()), &Identity::user(name));
                return true;
            }
        }
        if let Some(server) = servers.first() {
            server.log.log_failure(attempt(""), Some(name), "no such user, or a wrong password");
        }
        false
    }

    /// Checks whether this listener would accept `auth`, by running the SASL exchange in memory.
    ///
    /// # Errors
    /// Why the client would be rejected.
    pub async fn check_authentication(
        &self,
        auth: &SaslCredentials,
        credentials: &dyn Credentials,
    ) -> Result<(), String> {
        let (mut client, mut message) = auth.begin().await.map_err(|error| error.to_string())?;
        let mut server = ServerAuthenticator::new(auth.mechanism());
        let keys = self.keys.as_ref().and_then(SigningKeys::current).unwrap_or_default();
        let context = AuthContext { credentials: Some(credentials), keys: &keys, now: wall_time() };
        loop {
            match server.step(&message, &self.verifier, context, &mut raftsman_env::random::rng()) {
                ServerStep::Accepted(..) => return Ok(()),
                ServerStep::Rejected(rejection) | ServerStep::BadToken { rejection, .. } => {
                    return Err(rejection.reason);
                }
                ServerStep::Challenge(challenge, next) => {
                    let response = client.step(&challenge).map_err(|error| error.to_string())?;
                    (client, message) = response.ok_or("the exchange ended early")?;
                    server = next;
                }
            }
        }
    }

    /// Whether the OAuth provider has signing keys with an unsupported elliptic curve, which this listener cannot use.
    pub fn lacks_some_keys(&self) -> bool {
        self.keys.as_ref().and_then(SigningKeys::current).is_some_and(|keys| keys.has_unsupported_curve())
    }

    /// Returns the first enabled mechanism that accepts this user name and password. Concurrent calls are serialized,
    /// so that only one password is hashed at a time.
    async fn mechanism_with(self: Arc<Self>, name: String, password: String) -> Option<Mechanism> {
        let turn = self.salting.clone().acquire_owned().await.ok()?;
        let checked = HTTP_HANDSHAKES.run(async move {
            let _turn = turn;
            let fits = |mechanism| self.verifier.has_password(mechanism, &name, &password, self.credentials());
            Ok(self.mechanisms().find(|mechanism| fits(*mechanism)))
        });
        checked.await.inspect_err(|error| tracing::warn!("a password cannot be checked: {error}")).ok().flatten()
    }

    pub(super) fn session_lifetime(&self, mechanism: Mechanism) -> Option<Duration> {
        self.mechanisms.iter().find(|(served, _)| *served == mechanism)?.1
    }

    /// Whether the listener needs its OAuth provider's signing keys, but has not been able to fetch them yet.
    pub fn awaits_keys(&self) -> bool {
        self.keys.as_ref().is_some_and(|keys| keys.current().is_none())
    }

    /// Why the last attempt to fetch the signing keys has not succeeded.
    pub fn key_failure(&self) -> Option<KeyFailure> {
        self.keys.as_ref()?.failure(monotonic_time())
    }

    /// See [`SigningKeys::refresh`]. A failure counts towards the node's condition.
    pub(super) fn refresh_keys(self: &Arc<Self>) -> BoxFuture<'static, bool> {
        let (server, refreshed) = (self.clone(), self.keys.as_ref().map(SigningKeys::refresh));
        Box::pin(async move {
            let Some((keys, refreshed)) = server.keys.as_ref().zip(refreshed) else { return true };
            let is_current = refreshed.await;
            if !is_current {
                keys.record_unknown_key(monotonic_time());
            }
            is_current
        })
    }

    pub(super) fn step(&self, auth: ServerAuthenticator, message: &[u8]) -> ServerStep {
        let keys = self.keys.as_ref().and_then(SigningKeys::current).unwrap_or_default();
        let context = AuthContext { credentials: self.credentials(), keys: &keys, now: wall_time() };
        let step = auth.step(message, &self.verifier, context, &mut raftsman_env::random::rng());
        match step {
            ServerStep::Accepted(response, identity) => self.admit(response, identity),
            step => step,
        }
    }

    /// Applies the rules that come with groups to a client whose credentials are valid.
    fn admit(&self, response: Vec<u8>, mut identity: Identity) -> ServerStep {
        let node = self.node_facts();
        let is_oauth = !identity.is_by_token && identity.expires.is_some();
        if is_oauth
            && self.has_groups_claim()
            && !self.has_node_tokens
            && let Err(rejection) = node.names.check(&identity.name)
        {
            return ServerStep::BadToken { rejection: BadToken::from(rejection).rejection, is_key_unknown: false };
        }
        if is_oauth && !self.has_groups_claim() {
            identity.groups = UserGroups::UNREAD;
        }
        // A delegation token does not record whether its owner is a user of the provider.
        let has_password =
            |mechanism| self.credentials().is_some_and(|it| it.user(mechanism, &identity.name).is_some());
        if identity.is_by_token && !ScramMechanism::ALL.into_iter().any(has_password) {
            identity.groups = node.provider_groups.clone();
        }
        ServerStep::Accepted(response, identity)
    }

    pub(super) fn node_names(&self) -> &NodeNames {
        &self.node_facts().names
    }

    fn node_facts(&self) -> &NodeFacts {
        self.node.get_or_init(NodeFacts::default)
    }

    fn credentials(&self) -> Option<&dyn Credentials> {
        self.credentials.get().map(|credentials| &**credentials)
    }
}

impl fmt::Debug for SaslServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SaslServer").field("mechanisms", &self.mechanisms).finish_non_exhaustive()
    }
}
