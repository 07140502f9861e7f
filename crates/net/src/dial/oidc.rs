//! Requests to an OpenID Connect provider, for the console's single sign-on and for `raftsman login`.

use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use hyper::StatusCode;
use raftsman_sasl::{Discovery, KeySet, TokenRequest};
use reqwest::Url;

use super::http::{HttpClient, HttpLimits};

const LIMITS: HttpLimits = HttpLimits {
    connect_timeout: Duration::from_secs(10),
    read_timeout: Duration::from_secs(20),
    response_bytes: 1 << 20,
};

/// Parses a URL to which codes, tokens or secrets are sent (RFC 9700, section 2.6).
///
/// # Errors
/// What was expected instead.
pub fn secure_url(text: &str) -> Result<Url, &'static str> {
    let is_loopback = |host: &str| {
        host == "localhost" || host.trim_matches(['[', ']']).parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    };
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
        Ok(Discovery::read(&self.send(&url, Vec::new(), None).await?, &self.issuer)?)
    }

    pub async fn fetch_keys(&self, discovery: &Discovery) -> Result<KeySet, OidcError> {
        let response = self.send(discovery.endpoint("jwks_uri")?, Vec::new(), None).await?;
        Ok(KeySet::read(&response).map_err(|why| format!("the provider's JWKS is unusable: {why}"))?)
    }

    /// Posts a form, without retries. `authorization` is the value of that header.
    pub async fn post(
        &self,
        url: &str,
        authorization: Option<&str>,
        form: &[(&str, &str)],
    ) -> Result<Bytes, OidcError> {
        let mut headers = vec![("content-type", "application/x-www-form-urlencoded")];
        headers.extend(authorization.map(|value| ("authorization", value)));
        self.send(url, headers, Some(TokenRequest::encode_form(form).into())).await
    }

    async fn send(&self, url: &str, mut headers: Vec<(&str, &str)>, body: Option<Bytes>) -> Result<Bytes, OidcError> {
        let http = self.http.at(&self.check_url(url)?)?;
        headers.push(("accept", "application/json"));
        let (status, body) = http.send("", &headers, body).await.map_err(|error| OidcError {
            text: format!("cannot reach {http}: {error}"),
            code: None,
            is_final: error.is_final,
        })?;
        if status.is_success() {
            return Ok(body);
        }
        let code = TokenRequest::error_in(&body);
        let shown = code.as_ref().map(|code| format!(" ({code})")).unwrap_or_default();
        let is_final = !status.is_server_error() && status != StatusCode::TOO_MANY_REQUESTS;
        Err(OidcError { text: format!("{http} responded with {status}{shown}"), code, is_final })
    }
}
