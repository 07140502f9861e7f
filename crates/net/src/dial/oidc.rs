//! Requests to an OpenID Connect provider, for the console's single sign-on and for `raftsman login`.

use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use hyper::StatusCode;
use raftsman_sasl::{Discovery, ErrorResponse, KeySet, TokenRequest};
use reqwest::Url;

use super::http::{HttpClient, HttpLimits};
use super::provider::ACCEPTED_TYPES;

const LIMITS: HttpLimits = HttpLimits {
    connect_timeout: Duration::from_secs(10),
    read_timeout: Duration::from_secs(20),
    response_bytes: 1 << 20,
};

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.trim_matches(['[', ']']).parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

/// Parses a URL to which codes, tokens or secrets are sent (RFC 9700, section 2.6).
///
/// # Errors
/// What was expected instead.
pub fn secure_url(text: &str) -> Result<Url, &'static str> {
    let is_secure =
        |url: &Url| url.scheme() == "https" || (url.scheme() == "http" && url.host_str().is_some_and(is_loopback));
    let url = Url::parse(text).ok().filter(is_secure).ok_or("an https:// URL, or an http:// URL of localhost")?;
    if !url.username().is_empty() || url.password().is_some() || url.fragment().is_some() {
        return Err("a URL without credentials and without #");
    }
    Ok(url)
}

/// A failed request. The message contains no secret.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
pub struct OidcError {
    pub text: String,
    /// The provider's error code, such as `invalid_grant`.
    pub code: Option<String>,
    /// Whether the same request would fail again.
    pub is_final: bool,
}

impl OidcError {
    pub fn rejects_scope(&self) -> bool {
        self.code.as_deref() == Some("invalid_scope")
    }
}

impl From<String> for OidcError {
    fn from(text: String) -> OidcError {
        OidcError { text, code: None, is_final: true }
    }
}

#[derive(Clone)]
pub struct OidcProvider {
    issuer: String,
    is_https: bool,
    http: HttpClient,
}

impl OidcProvider {
    /// Reads the truststore that the `ssl.*` settings name, or else the system's. Connects to nothing.
    ///
    /// # Errors
    /// A URL or the truststore is invalid.
    pub fn new(
        issuer: &str,
        ssl: &dyn Fn(&str) -> Option<String>,
        proxy: Option<&str>,
    ) -> Result<OidcProvider, String> {
        let url = secure_url(issuer).map_err(|expected| format!("the issuer must be {expected}"))?;
        if url.query().is_some() || url.path().contains("/.well-known/") {
            return Err("the issuer must be a URL without /.well-known/openid-configuration and without ?".to_owned());
        }
        let http = HttpClient::new(url.as_str(), "identity provider", ssl, LIMITS)?.through(proxy)?;
        Ok(OidcProvider { issuer: issuer.to_owned(), is_https: url.scheme() == "https", http })
    }

    /// The same provider behind the proxy of a variable such as `HTTPS_PROXY`. `exceptions` has the syntax of
    /// `NO_PROXY`. `None` if the issuer is on this machine, or if `url` is not that of an HTTP proxy.
    pub fn behind(&self, url: &str, exceptions: &str) -> Option<OidcProvider> {
        let is_local = Url::parse(&self.issuer).is_ok_and(|url| url.host_str().is_some_and(is_loopback));
        let http = self.http.clone().through_unless(url, exceptions).filter(|_| !is_local)?;
        Some(OidcProvider { http, ..self.clone() })
    }

    /// Parses a URL that the provider has named.
    ///
    /// # Errors
    /// The URL is less secure than the issuer.
    pub fn check_url(&self, text: &str) -> Result<Url, String> {
        let url = secure_url(text).ok().filter(|url| url.scheme() == "https" || !self.is_https);
        url.ok_or_else(|| format!("the provider's endpoint {text:?} is not a valid https:// URL"))
    }

    pub async fn discover(&self) -> Result<Discovery, OidcError> {
        let url = format!("{}/.well-known/openid-configuration", self.issuer.trim_end_matches('/'));
        Ok(Discovery::read(&self.send(&url, None, None).await?, &self.issuer)?)
    }

    pub async fn fetch_keys(&self, discovery: &Discovery) -> Result<KeySet, OidcError> {
        let response = self.send(discovery.endpoint("jwks_uri")?, None, None).await?;
        Ok(KeySet::read(&response).map_err(|why| format!("the provider's JWKS is unusable: {why}"))?)
    }

    /// Posts a form, without retries. `authorization` is the value of that header.
    pub async fn post(
        &self,
        url: &str,
        authorization: Option<&str>,
        form: &[(&str, &str)],
    ) -> Result<Bytes, OidcError> {
        self.send(url, authorization, Some(&TokenRequest::encode_form(form))).await
    }

    /// The claims of the user for whom `access_token` was issued (OpenID Connect Core 5.3).
    pub async fn user_info(&self, url: &str, access_token: &str) -> Result<Bytes, OidcError> {
        self.send(url, Some(&format!("Bearer {access_token}")), None).await
    }

    async fn send(&self, url: &str, authorization: Option<&str>, form: Option<&str>) -> Result<Bytes, OidcError> {
        let http = self.http.at(&self.check_url(url)?)?;
        let mut headers = vec![("accept", ACCEPTED_TYPES)];
        headers.extend(authorization.map(|value| ("authorization", value)));
        headers.extend(form.map(|_| ("content-type", "application/x-www-form-urlencoded")));
        let body = form.map(|form| form.to_owned().into());
        let (status, body) = http.send("", &headers, body).await.map_err(|error| OidcError {
            text: format!("cannot reach {http}: {error}"),
            code: None,
            is_final: error.is_final,
        })?;
        if status.is_success() {
            return Ok(body);
        }
        let cause = ErrorResponse::read(&body, authorization, form.unwrap_or_default());
        let is_final = !status.is_server_error() && status != StatusCode::TOO_MANY_REQUESTS;
        Err(OidcError { text: format!("{http} responded with {status}{cause}"), code: cause.code, is_final })
    }
}
