//! The tokens of `raftsman login`, in a private file beside the profile.
//!
//! A provider may accept each refresh token only once, and end the login if it sees one again (RFC 9700, section 4.14).
//! So all commands renew the tokens under one file lock.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Once};
use std::time::{Duration, SystemTime};

use raftsman_env::runtime::boxed;
use raftsman_net::{OidcError, OidcProvider, SaslCredentials};
use raftsman_sasl::{AccessToken, Discovery, ErrorResponse};
use raftsman_settings::node;
use raftsman_types::WallTime;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::sync::{Mutex, MutexGuard};
use tokio::time::{sleep, timeout};

use crate::environment::variable;
use crate::failure::Failure;
use crate::output::complain;
use crate::private_file::write_private;

/// The client property that names the file.
pub const CREDENTIALS_FILE: &str = "raftsman.login.file";
/// Until this long before the token expires, commands do not contact the provider.
const RENEWAL_MARGIN_MS: i64 = 30_000;
/// How long a command waits for a renewal before it uses the old token, if that token is still valid. This is shorter
/// than the connection timeout, whose error message would name only the broker and not the provider.
const SLOW_RENEWAL: Duration = Duration::from_secs(2);
const LOCK_RETRY: Duration = Duration::from_millis(20);

/// Locked from sending a refresh token until its successor is saved.
static ROTATION: Mutex<()> = Mutex::const_new(());

/// Call this before the runtime ends. Otherwise the new refresh token could be lost, and the login with it.
pub async fn finish_renewal() {
    drop(ROTATION.lock().await);
}

#[derive(Serialize, Deserialize)]
pub struct SavedCredentials {
    pub provider: ProviderOptions,
    /// `None` after a logout.
    pub tokens: Option<Tokens>,
}

#[derive(Default, Serialize, Deserialize)]
pub struct ProviderOptions {
    pub issuer: String,
    pub client_id: String,
    pub scope: Option<String>,
    pub audience: Option<String>,
    pub ca_file: Option<PathBuf>,
    /// The URL of the proxy, or `none`. The default is the value of `HTTPS_PROXY`.
    pub proxy: Option<String>,
}

#[derive(Serialize, Deserialize)]
pub struct Tokens {
    access_token: String,
    refresh_token: Option<String>,
    renew_at_ms: i64,
    expires_at_ms: i64,
}

fn now_ms() -> i64 {
    WallTime::from(SystemTime::now()).0
}

fn denied(failure: Failure) -> io::Error {
    io::Error::new(ErrorKind::PermissionDenied, failure.to_string())
}

impl Tokens {
    /// Reads the response of a token endpoint.
    pub fn read(response: &[u8]) -> Result<Tokens, String> {
        let now = now_ms();
        let token = AccessToken::in_response(response, "sub", WallTime(now));
        let token = token.map_err(|why| {
            format!("the provider sent no usable token: {why}{}", ErrorResponse::read(response, None, ""))
        })?;
        let fields: Value = serde_json::from_slice(response).unwrap_or_default();
        if !fields["token_type"].as_str().is_some_and(|name| name.eq_ignore_ascii_case("Bearer")) {
            return Err("the provider's token_type is not Bearer".to_owned());
        }
        // Unlike the token's own expiry time, `expires_in` does not depend on this machine's clock being right.
        let lifetime_ms =
            fields["expires_in"].as_i64().map_or(token.expires.0.saturating_sub(now), |it| it.saturating_mul(1000));
        Ok(Tokens {
            access_token: token.text.to_string(),
            refresh_token: fields["refresh_token"].as_str().map(str::to_owned),
            renew_at_ms: now.saturating_add(lifetime_ms - RENEWAL_MARGIN_MS.min(lifetime_ms / 4)),
            expires_at_ms: now.saturating_add(lifetime_ms),
        })
    }

    pub fn access_token(&self) -> &str {
        &self.access_token
    }

    pub fn is_renewable(&self) -> bool {
        self.refresh_token.is_some()
    }
}

impl ProviderOptions {
    pub fn open(&self) -> Result<OidcProvider, String> {
        let ssl = |key: &str| {
            self.ca_file
                .as_ref()
                .filter(|_| key == node::SSL_TRUSTSTORE_LOCATION.name())
                .map(|path| path.display().to_string())
        };
        OidcProvider::new(&self.issuer, &ssl, self.proxy.as_deref().filter(|proxy| *proxy != "none"))
    }

    /// Reads the provider's metadata, and returns the route on which that worked. The proxy of the environment may not
    /// reach an internal provider, so a direct connection is tried next.
    pub async fn discover(&self) -> Result<(OidcProvider, Discovery), OidcError> {
        let direct = self.open()?;
        let either = |name: &str| variable(&name.to_ascii_lowercase()).or_else(|| variable(name));
        let url = either("HTTPS_PROXY").filter(|url| self.proxy.is_none() && !url.is_empty());
        let mut through_proxy = String::new();
        if let Some(proxied) = url.and_then(|url| direct.behind(&url, &either("NO_PROXY").unwrap_or_default())) {
            match proxied.discover().await {
                Ok(discovery) => return Ok((proxied, discovery)),
                Err(error) => through_proxy = format!("; with HTTPS_PROXY: {error}"),
            }
        }
        let discovery = direct.discover().await;
        let discovery = discovery.map_err(|error| OidcError { text: error.text + &through_proxy, ..error })?;
        Ok((direct, discovery))
    }

    /// The scopes of `--scope`, separated by blanks.
    pub fn given_scopes(&self) -> Option<String> {
        Some(Vec::from_iter(self.scope.as_ref()?.split([',', ' ']).filter(|name| !name.is_empty())).join(" "))
    }

    /// The caller keeps the returned lock until it has saved the tokens.
    async fn renew(&self, old: &Tokens) -> Result<(Tokens, MutexGuard<'static, ()>), OidcError> {
        let token = old.refresh_token.as_deref().ok_or_else(|| "it has no refresh token".to_owned())?;
        let (provider, discovery) = self.discover().await?;
        let (endpoint, scopes) = (discovery.endpoint("token_endpoint")?, self.given_scopes());
        let mut form = vec![("grant_type", "refresh_token"), ("refresh_token", token), ("client_id", &self.client_id)];
        // Entra requires the scopes in a refresh request. Other providers reject them if they granted only some.
        form.extend(scopes.as_deref().map(|scopes| ("scope", scopes)));
        let rotation = ROTATION.lock().await;
        let mut response = provider.post(endpoint, None, &form).await;
        if scopes.is_some() && response.as_ref().is_err_and(OidcError::rejects_scope) {
            form.pop();
            response = provider.post(endpoint, None, &form).await;
        }
        let mut new = Tokens::read(&response?)?;
        new.refresh_token.get_or_insert_with(|| token.to_owned());
        Ok((new, rotation))
    }

    /// RFC 7009.
    async fn revoke(&self, refresh_token: &str) -> Result<(), OidcError> {
        let (provider, discovery) = self.discover().await?;
        let form = [("token", refresh_token), ("token_type_hint", "refresh_token"), ("client_id", &self.client_id)];
        match discovery.endpoint("revocation_endpoint") {
            Ok(endpoint) => drop(provider.post(endpoint, None, &form).await?),
            Err(why) => complain!("WARN the refresh token is deleted, but not revoked: {why}"),
        }
        Ok(())
    }
}

#[derive(Clone)]
pub struct CredentialsFile(pub PathBuf);

impl CredentialsFile {
    pub fn beside(profile: &Path) -> CredentialsFile {
        CredentialsFile(profile.with_extension("login"))
    }

    pub fn credentials(self) -> SaslCredentials {
        SaslCredentials::supplied_bearer(Arc::new(move || {
            let file = self.clone();
            boxed(async move { file.current_token().await })
        }))
    }

    pub fn read(&self) -> Result<Option<SavedCredentials>, Failure> {
        let shown = self.0.display();
        let bytes = match fs::read(&self.0) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            bytes => bytes.map_err(Failure::system(format!("cannot read {shown}")))?,
        };
        // The parser's message could quote a token.
        serde_json::from_slice(&bytes)
            .map_err(|_| Failure::Message(format!("{shown} is corrupt: delete it, and log in again")))
    }

    pub fn write(&self, saved: &SavedCredentials) -> Result<(), Failure> {
        let text = serde_json::to_string(saved).map_err(io::Error::from);
        write_private(&self.0, &text.map_err(Failure::system("cannot save the login"))?)
    }

    /// Locks a separate lock file, because writing the credentials replaces the credentials file.
    pub async fn lock(&self) -> Result<File, Failure> {
        let path = self.0.with_extension("lock");
        let failed = Failure::system(format!("cannot lock {}", path.display()));
        let locking = async {
            let file = OpenOptions::new().append(true).create(true).mode(0o600).open(&path)?;
            // A thread that is blocked in `File::lock` would keep the command from exiting.
            loop {
                match file.try_lock() {
                    Ok(()) => return Ok(file),
                    Err(TryLockError::WouldBlock) => sleep(LOCK_RETRY).await,
                    Err(TryLockError::Error(error)) => return Err(error),
                }
            }
        };
        locking.await.map_err(failed)
    }

    fn remedy_command(&self) -> String {
        format!("`raftsman login --profile {}`", self.0.file_stem().unwrap_or_default().display())
    }

    fn read_tokens(&self) -> io::Result<(ProviderOptions, Tokens)> {
        match self.read().map_err(denied)? {
            Some(SavedCredentials { provider, tokens: Some(tokens) }) => Ok((provider, tokens)),
            _ => Err(denied(Failure::Message(format!("you are not logged in: run {}", self.remedy_command())))),
        }
    }

    /// # Errors
    /// The kind is `PermissionDenied` unless a retry may help.
    pub async fn current_token(&self) -> io::Result<Arc<str>> {
        let (provider, old) = self.read_tokens()?;
        if now_ms() < old.renew_at_ms {
            return Ok(old.access_token.into());
        }
        // The renewal runs in its own task, so that the new tokens are saved even if the caller stops waiting.
        let file = self.clone();
        let mut renewal = tokio::spawn(boxed(async move { file.renewed_token().await }));
        if let Ok(renewed) = timeout(SLOW_RENEWAL, &mut renewal).await {
            return renewed?;
        }
        static NOTICE: Once = Once::new();
        NOTICE.call_once(|| complain!("Waiting for the identity provider {} to renew the login", provider.issuer));
        if now_ms() < old.expires_at_ms { Ok(old.access_token.into()) } else { renewal.await? }
    }

    async fn renewed_token(&self) -> io::Result<Arc<str>> {
        let _lock = self.lock().await.map_err(denied)?;
        let (provider, old) = self.read_tokens()?;
        // Another command may have renewed the tokens meanwhile.
        if now_ms() < old.renew_at_ms {
            return Ok(old.access_token.into());
        }
        match provider.renew(&old).await {
            Ok((new, _rotation)) => {
                let token = new.access_token.as_str().into();
                self.write(&SavedCredentials { provider, tokens: Some(new) }).map_err(denied)?;
                Ok(token)
            }
            Err(error) if (error.code.is_none() || !error.is_final) && now_ms() < old.expires_at_ms => {
                complain!("WARN the login expires soon, and cannot be renewed: {error}");
                Ok(old.access_token.into())
            }
            Err(error) if error.is_final => {
                let command = self.remedy_command();
                Err(denied(Failure::Message(format!("the login cannot be renewed: {error}; run {command}"))))
            }
            Err(error) => Err(io::Error::other(format!("the login cannot be renewed: {error}"))),
        }
    }

    /// Deletes and revokes the tokens. Returns whether there were any.
    pub async fn log_out(&self) -> Result<bool, Failure> {
        let _lock = self.lock().await?;
        let Some(mut saved) = self.read()? else { return Ok(false) };
        let Some(tokens) = saved.tokens.take() else { return Ok(false) };
        self.write(&saved)?;
        if let Some(token) = &tokens.refresh_token {
            saved.provider.revoke(token).await.map_err(|error| {
                Failure::Message(format!(
                    "the tokens are deleted, but not revoked: {error}. End the session at the provider"
                ))
            })?;
        }
        Ok(true)
    }
}
