//! The servers of one registry, as the properties of Confluent's clients describe them.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use percent_encoding::percent_decode_str;
use raftsman_net::{HttpClient, HttpLimits, Method, SaslCredentials, TlsSettings, secure_url};
use raftsman_schemas::registry::CONTENT_TYPE;
use raftsman_settings::syntax::jaas;
use raftsman_types::Backoff;
use serde_json::Value;

use crate::failure::Failure;
use crate::kafka::{ClientProperties, Properties};
use crate::saved_credentials::{CREDENTIALS_FILE, CredentialsFile};

pub const URL: &str = "schema.registry.url";
/// Every other property may be written with or without this prefix.
const PREFIX: &str = "schema.registry.";
const USER_INFO: &str = "basic.auth.user.info";
const SOURCE: &str = "basic.auth.credentials.source";
const BEARER_SOURCE: &str = "bearer.auth.credentials.source";
const INHERIT_TOKEN: &str = "SASL_OAUTHBEARER_INHERIT";

const MAX_RESPONSE_BYTES: usize = 32 << 20;
const MAX_PAUSE: Duration = Duration::from_secs(20);

#[derive(Debug, thiserror::Error)]
pub enum RegistryError {
    /// `code` is the response's `error_code`, or its status if it has none.
    #[error("{text}")]
    Rejected { code: u64, text: String },
    /// The registry has the schema, but it cannot be used here.
    #[error("{0}")]
    Unusable(String),
    #[error("{0}")]
    NoResponse(String),
}

impl RegistryError {
    pub fn code(&self) -> Option<u64> {
        match self {
            RegistryError::Rejected { code, .. } => Some(*code),
            RegistryError::Unusable(_) | RegistryError::NoResponse(_) => None,
        }
    }

    /// Whether the registry says that it has no such subject, version or schema.
    pub fn is_missing(&self) -> bool {
        matches!(self.code(), Some(40401..=40403))
    }
}

impl From<RegistryError> for Failure {
    fn from(error: RegistryError) -> Failure {
        Failure::Message(error.to_string())
    }
}

pub struct Servers {
    servers: Vec<Server>,
    /// The server that responded last, and is asked first.
    current: Cell<usize>,
    retries: u32,
    first_pause: Duration,
}

struct Server {
    http: HttpClient,
    authorization: Option<String>,
    /// Supplies a bearer token, if there is no `authorization`.
    tokens: Option<SaslCredentials>,
}

impl Servers {
    /// Reads the stores for TLS, and connects to nothing.
    pub fn new(properties: &Properties) -> Result<Servers, Failure> {
        let name = |key: &str| prefixed_if_given(properties, key);
        let missing = || Failure::Usage(format!("name the registry, as --property {URL}=http://localhost:8081 does"));
        let urls = properties.resolved(URL)?.unwrap_or_default();
        let urls = Vec::from_iter(urls.split(',').map(str::trim).filter(|url| !url.is_empty()));
        let has_tls = urls.iter().any(|url| url.to_ascii_lowercase().starts_with("https:"));
        let ssl = if has_tls { tls_properties(properties)? } else { BTreeMap::new() };
        let auth = auth(properties)?;
        let limits = HttpLimits {
            connect_timeout: properties.millis(&name("http.connect.timeout.ms"))?.unwrap_or(Duration::from_secs(10)),
            read_timeout: properties.millis(&name("http.read.timeout.ms"))?.unwrap_or(Duration::from_secs(30)),
            response_bytes: MAX_RESPONSE_BYTES,
        };
        let server = |url: &str| -> Result<Server, String> {
            let (url, own_credentials) = split_credentials(url)?;
            if own_credentials.is_some() && auth.is_some() {
                return Err("credentials are set both in the URL and in the properties; remove one".to_owned());
            }
            let auth = own_credentials.or_else(|| auth.clone().map(String::into_bytes));
            Ok(Server {
                tokens: if auth.is_none() {
                    token_source(properties, &url).map_err(|why| why.to_string())?
                } else {
                    None
                },
                http: HttpClient::new(&url, "schema registry", |key| ssl.get(key).cloned(), limits)?,
                authorization: auth.map(|auth| format!("Basic {}", BASE64_STANDARD.encode(auth))),
            })
        };
        let servers = urls.into_iter().map(server).collect::<Result<Vec<_>, _>>();
        let servers = servers.map_err(|why| Failure::Usage(format!("cannot use the registry: {why}")))?;
        Ok(Servers {
            servers: Some(servers).filter(|servers| !servers.is_empty()).ok_or_else(missing)?,
            current: Cell::new(0),
            retries: properties.number(&name("max.retries"))?.unwrap_or(3),
            first_pause: properties.millis(&name("retries.wait.ms"))?.unwrap_or(Duration::from_millis(250)),
        })
    }

    /// Sends a POST request if there is a body, and otherwise a GET request. If a server is down or busy, the request
    /// is retried on the next server, so the request must be idempotent.
    pub async fn ask(&self, path: &str, body: Option<&Value>) -> Result<Value, RegistryError> {
        self.request(if body.is_some() { Method::POST } else { Method::GET }, path, body).await
    }

    pub async fn request(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Value, RegistryError> {
        let body = body.map(|body| Bytes::from(body.to_string()));
        let backoff = Backoff { initial: self.first_pause, max: MAX_PAUSE };
        let (mut retries, mut pause) = (self.retries, self.first_pause);
        loop {
            let (mut reasons, mut may_pass) = (Vec::new(), false);
            for index in (0..self.servers.len()).cycle().skip(self.current.get()).take(self.servers.len()) {
                let Server { http, authorization, tokens } = &self.servers[index];
                let authorization = match tokens {
                    Some(tokens) => {
                        let token = tokens.token().await.map_err(|why| RegistryError::NoResponse(why.to_string()))?;
                        Some(format!("Bearer {token}"))
                    }
                    None => authorization.clone(),
                };
                let mut headers = vec![("accept", CONTENT_TYPE)];
                headers.extend(body.is_some().then_some(("content-type", CONTENT_TYPE)));
                headers.extend(authorization.as_deref().map(|value| ("authorization", value)));
                match http.request(method.clone(), path, &headers, body.clone()).await {
                    Ok((status, response)) => {
                        let response = read_response(status.as_u16(), &response, &format!("the registry at {http}"));
                        match response {
                            Err(busy) if matches!(status.as_u16(), 408 | 429 | 500..) => {
                                may_pass = true;
                                reasons.push(busy.to_string());
                            }
                            response => {
                                self.current.set(index);
                                return response;
                            }
                        }
                    }
                    Err(error) => {
                        may_pass |= !error.is_final;
                        reasons.push(format!("no response from the registry at {http}: {error}"));
                    }
                }
            }
            if retries == 0 || !may_pass {
                return Err(RegistryError::NoResponse(reasons.join("; ")));
            }
            tokio::time::sleep(pause).await;
            (retries, pause) = (retries - 1, backoff.after(pause));
        }
    }
}

fn read_response(status: u16, body: &[u8], server: &str) -> Result<Value, RegistryError> {
    let json = serde_json::from_slice::<Value>(body);
    if matches!(status, 200..300) {
        return json
            .map_err(|error| RegistryError::NoResponse(format!("{server} does not respond with JSON: {error}")));
    }
    let json = json.unwrap_or_default();
    let code = json["error_code"].as_u64().unwrap_or(status.into());
    let message = json["message"].as_str().map(|message| format!(": {}", message.trim_end_matches('.')));
    let remedy = match status {
        300..=399 => "; redirects are not followed, so give the URL that it points to",
        401 => {
            "; it needs valid credentials, such as basic.auth.user.info=USER:PASSWORD in the properties file. To send \
                it your SASL user and password, set basic.auth.credentials.source=SASL_INHERIT. To send it your \
                OAuth token, set bearer.auth.credentials.source=SASL_OAUTHBEARER_INHERIT"
        }
        _ => "",
    };
    let text = format!("{server} returned {code}{}{remedy}", message.unwrap_or_default());
    Err(RegistryError::Rejected { code, text })
}

fn prefixed_if_given(properties: &Properties, key: &str) -> String {
    Some(format!("{PREFIX}{key}")).filter(|key| properties.raw(key).is_some()).unwrap_or_else(|| key.to_owned())
}

/// `schema.registry.ssl.*`, or `ssl.*` if there is none. The two are never mixed, because a check
/// that is off for the brokers would be off for the registry too.
fn tls_properties(properties: &Properties) -> Result<BTreeMap<&'static str, String>, Failure> {
    let mut values = BTreeMap::new();
    for prefix in [PREFIX, ""] {
        for key in TlsSettings::KEYS {
            values.extend(properties.resolved(&format!("{prefix}{key}"))?.map(|value| (*key, value)));
        }
        if !values.is_empty() {
            break;
        }
    }
    Ok(values)
}

/// Uses the SASL user and password for the registry, if there are any and the registry has no credentials.
pub fn inherit_sasl_credentials(properties: &mut Properties) {
    let mut inheriting = properties.clone();
    inheriting.set_default(SOURCE, "SASL_INHERIT");
    if matches!(auth(properties), Ok(None)) && auth(&inheriting).is_ok() {
        *properties = inheriting;
    }
}

/// The client's OAuth credentials, if the registry at `url` gets its token. The token of a login is sent by default,
/// unless the registry's connection would be less secure than the brokers'.
fn token_source(properties: &Properties, url: &str) -> Result<Option<SaslCredentials>, Failure> {
    let is = |key: &str, value: &str| properties.get(key).is_some_and(|it| it.eq_ignore_ascii_case(value));
    let is_requested = is(&prefixed_if_given(properties, BEARER_SOURCE), INHERIT_TOKEN);
    if let Some(file) = properties.resolved(CREDENTIALS_FILE)? {
        let is_sent = is_requested || secure_url(url).is_ok() || is("security.protocol", "SASL_PLAINTEXT");
        return Ok(is_sent.then(|| CredentialsFile(file.into()).credentials()));
    }
    if !is_requested || !is("sasl.mechanism", "OAUTHBEARER") {
        return Ok(None);
    }
    properties.ignore_prefixes(&["sasl.", "security.protocol"]);
    Ok(ClientProperties::of(properties.values().clone())?.security()?.auth().cloned())
}

/// The `USER:PASSWORD` that applies to all URLs. Error messages contain neither the user nor the password.
fn auth(properties: &Properties) -> Result<Option<String>, Failure> {
    let value = |key: &str| properties.resolved(&prefixed_if_given(properties, key));
    let reject = |why: &str| Failure::Usage(why.to_owned());
    match value(SOURCE)?.unwrap_or_default().to_ascii_uppercase().as_str() {
        "URL" => Ok(None),
        source @ ("" | "USER_INFO") => match value(USER_INFO)?.filter(|auth| !auth.is_empty()) {
            None if source.is_empty() => Ok(None),
            Some(auth) if auth.contains(':') => Ok(Some(auth)),
            _ => Err(reject(&format!("{USER_INFO} must be USER:PASSWORD"))),
        },
        "SASL_INHERIT" => {
            let modules = jaas::parse(&value("sasl.jaas.config")?.unwrap_or_default());
            let modules = modules.map_err(|why| reject(&format!("sasl.jaas.config: {why}")))?;
            let auth = modules.iter().find_map(|module| {
                Some(format!("{}:{}", module.options.get("username")?, module.options.get("password")?))
            });
            auth.map(Some).ok_or_else(|| reject("SASL_INHERIT needs a sasl.jaas.config with username and password"))
        }
        other => Err(reject(&format!("{SOURCE}={other} is not allowed: expected URL, USER_INFO or SASL_INHERIT"))),
    }
}

/// Takes `USER:PASSWORD@` out of a URL, and decodes it.
fn split_credentials(url: &str) -> Result<(String, Option<Vec<u8>>), &'static str> {
    const AMBIGUOUS: &str =
        "in credentials, write / ? # and % as %2F %3F %23 and %25; the rest of the URL has no @ ? or #";
    let parts = url.split_once("://").and_then(|(scheme, rest)| Some((scheme, rest.rsplit_once('@')?)));
    if url.contains(['?', '#']) || parts.is_some_and(|(_, (auth, _))| auth.contains('/')) {
        return Err(AMBIGUOUS);
    }
    let Some((scheme, (auth, rest))) = parts else { return Ok((url.to_owned(), None)) };
    let decoded: Vec<u8> = percent_decode_str(auth).collect();
    // The decoder passes a malformed escape through. Each valid one shortens the text by two bytes.
    if decoded.len() + 2 * auth.matches('%').count() != auth.len() {
        return Err(AMBIGUOUS);
    }
    Ok((format!("{scheme}://{rest}"), Some(decoded)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each server with its decoded credentials, or the error.
    fn read(urls: &str, others: &[(&str, &str)]) -> String {
        let shown = |Server { http, authorization, .. }: &Server| {
            let auth = authorization.as_ref().map(|value| BASE64_STANDARD.decode(&value["Basic ".len()..]).unwrap());
            format!("[{http} {}]", String::from_utf8(auth.unwrap_or_default()).unwrap())
        };
        match Servers::new(&Properties::of(&[&[(URL, urls)][..], others].concat())) {
            Ok(servers) => servers.servers.iter().map(shown).collect(),
            Err(rejection) => rejection.to_string(),
        }
    }

    #[test]
    fn urls_and_credentials() {
        let jaas = ("sasl.jaas.config", "PlainLoginModule required username=\"ann\" password=\"secret\";");
        let placeholder = [
            ("config.providers", "env"),
            ("config.providers.env.class", "EnvVarConfigProvider"),
            (USER_INFO, "ann:${env:PATH}"),
        ];
        let resolved = format!("[http://a/ ann:{}]", std::env::var("PATH").unwrap());
        for (urls, others, expected) in [
            ("http://a:1, http://b/api/,", &[][..], "[http://a:1/ ][http://b/api/ ]"),
            ("http://ann:p%2Fw@d@a,http://b", &[], "[http://a/ ann:p/w@d][http://b/ ]"),
            ("http://a", &[(USER_INFO, "ann:secret")], "[http://a/ ann:secret]"),
            ("http://a", &[("schema.registry.basic.auth.user.info", "a:b"), (SOURCE, "user_info")], "[http://a/ a:b]"),
            ("http://a", &[(SOURCE, "SASL_INHERIT"), jaas], "[http://a/ ann:secret]"),
            ("http://a", &[jaas], "[http://a/ ]"),
            ("http://a", &placeholder, resolved.as_str()),
        ] {
            assert_eq!(read(urls, others), expected);
        }
    }

    #[test]
    fn a_401_names_the_setting_that_sends_the_sasl_credentials() {
        let error = read_response(401, b"{}", "https://a").unwrap_err().to_string();
        assert!(error.contains(&format!("{SOURCE}=SASL_INHERIT")), "{error}");
    }

    #[test]
    fn rejections_quote_no_password() {
        for (urls, others, expected) in [
            (" ,", &[][..], "name the registry"),
            ("localhost:8081", &[], "begins with https://"),
            ("http://a:80811", &[], "port must be"),
            ("http://ann:1/secret@a", &[], "%2F"),
            ("http://ann:secret%@a", &[], "%25"),
            ("http://ann:secret@a", &[(USER_INFO, "bob:secret")], "remove one"),
            ("http://a", &[(USER_INFO, "secret")], "USER:PASSWORD"),
            ("http://a", &[(SOURCE, "USER_INFO")], "USER:PASSWORD"),
            ("http://a", &[(SOURCE, "my.Provider")], "expected URL, USER_INFO"),
            ("https://a", &[("schema.registry.ssl.truststore.location", "no-such.jks")], "no-such.jks"),
        ] {
            let rejection = read(urls, others);
            assert!(rejection.contains(expected) && !rejection.contains("secret"), "{urls}: {rejection}");
        }
    }

    #[test]
    fn the_brokers_tls_properties_are_not_mixed_with_the_registrys() {
        let for_brokers = ("ssl.endpoint.identification.algorithm", "");
        let keys = |values: &[_]| Vec::from_iter(tls_properties(&Properties::of(values)).unwrap().into_keys());
        assert_eq!(keys(&[for_brokers]), [for_brokers.0]);
        assert_eq!(keys(&[for_brokers, ("schema.registry.ssl.truststore.location", "a")]), ["ssl.truststore.location"]);
    }
}
