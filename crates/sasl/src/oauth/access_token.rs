//! How a client obtains its OAuth access token.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use raftsman_types::WallTime;
use serde_json::{Map, Value};

use super::jwt::{BASE64, Jwt};

/// The lifetime of a token that does not tell its own.
const ASSUMED_LIFETIME_SECONDS: i64 = 60;

/// A request for a token with the grant "client credentials" (RFC 6749, section 4.4).
#[derive(Clone, PartialEq, Eq)]
pub struct TokenRequest {
    /// The value of the header `Authorization`.
    pub authorization: String,
    /// The body.
    pub form: String,
}

impl TokenRequest {
    /// The RFC wants id and secret URL-encoded, but not all providers decode them.
    pub fn new(client_id: &str, secret: &str, scope: Option<&str>, is_url_encoded: bool) -> TokenRequest {
        let encode = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
        let pair = [client_id, secret].map(|text| if is_url_encoded { encode(text) } else { text.to_owned() });
        let scope = scope.map(|scope| format!("&scope={}", encode(scope))).unwrap_or_default();
        TokenRequest {
            authorization: format!("Basic {}", STANDARD.encode(pair.join(":"))),
            form: format!("grant_type=client_credentials{scope}"),
        }
    }

    /// Encodes the body of a request with another grant.
    pub fn encode_form(fields: &[(&str, &str)]) -> String {
        form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish()
    }
}

/// A client's token. What it says about itself is not checked.
#[derive(Clone)]
pub struct AccessToken {
    pub text: Arc<str>,
    pub subject: Option<Arc<str>>,
    pub expires: WallTime,
}

impl AccessToken {
    /// Reads the response to a [`TokenRequest`].
    pub fn in_response(response: &[u8], subject_claim: &str, now: WallTime) -> Result<AccessToken, &'static str> {
        let response: Value = serde_json::from_slice(response).map_err(|_| "its response is not JSON")?;
        let text = response["access_token"].as_str().ok_or("its response has no access_token")?;
        AccessToken::new(text, response["expires_in"].as_i64(), subject_claim, now)
    }

    /// Reads a file that holds only the token.
    pub fn in_file(bytes: &[u8], subject_claim: &str, now: WallTime) -> Result<AccessToken, &'static str> {
        AccessToken::new(&String::from_utf8_lossy(bytes), None, subject_claim, now)
    }

    fn new(text: &str, seconds: Option<i64>, subject_claim: &str, now: WallTime) -> Result<AccessToken, &'static str> {
        let text = text.trim();
        if text.is_empty() || !text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~+/=".contains(&byte)) {
            return Err("the token is empty, or has characters that a bearer token cannot have");
        }
        let jwt = Jwt::read(text);
        let told = WallTime(now.0.saturating_add(seconds.unwrap_or(ASSUMED_LIFETIME_SECONDS).saturating_mul(1000)));
        Ok(AccessToken {
            text: text.into(),
            subject: jwt.as_ref().and_then(|jwt| jwt.text(subject_claim)).map(Arc::from),
            expires: jwt.and_then(|jwt| jwt.time("exp")).unwrap_or(told),
        })
    }
}

/// What a token says about itself, for messages. `None` if it is not a JWT.
pub fn unverified_claims(token: &str) -> Option<Map<String, Value>> {
    Jwt::read(token).map(|jwt| jwt.claims)
}

/// The claims of tokens without a signature, which a client makes for itself. For tests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnsecuredClaims {
    claims: Map<String, Value>,
    subject: Arc<str>,
    lifetime_seconds: u32,
}

impl UnsecuredClaims {
    /// Reads Kafka's options `unsecuredLogin…` of a login module.
    pub fn from_options(options: &BTreeMap<String, String>) -> Result<UnsecuredClaims, String> {
        let mut claims = Map::new();
        for (option, value) in options {
            let Some((kind, claim)) = option.split_once("Claim_") else { continue };
            let mut characters = value.chars();
            let value = match (kind, characters.next()) {
                ("unsecuredLoginString", _) => value.as_str().into(),
                ("unsecuredLoginNumber", _) => {
                    value.parse::<f64>().map_err(|_| format!("{option} is not a number"))?.into()
                }
                // The first character separates the elements.
                ("unsecuredLoginList", Some(separator)) => characters.as_str().split(separator).collect(),
                _ => continue,
            };
            claims.insert(claim.to_owned(), value);
        }
        let subject_claim = options.get("unsecuredLoginPrincipalClaimName").map_or("sub", String::as_str);
        let subject = claims.get(subject_claim).and_then(Value::as_str).map(Arc::from);
        let subject =
            subject.ok_or_else(|| format!("the login module lacks unsecuredLoginStringClaim_{subject_claim}"))?;
        let lifetime = options.get("unsecuredLoginLifetimeSeconds").map_or(Ok(3600), |seconds| seconds.parse());
        let lifetime_seconds = lifetime.map_err(|_| "unsecuredLoginLifetimeSeconds is not an integer")?;
        Ok(UnsecuredClaims { claims, subject, lifetime_seconds })
    }

    pub fn token(&self, now: WallTime) -> AccessToken {
        let expires = WallTime(now.0.saturating_add(i64::from(self.lifetime_seconds) * 1000));
        let mut claims = self.claims.clone();
        for (claim, time) in [("iat", now), ("exp", expires)] {
            claims.insert(claim.to_owned(), (time.0 as f64 / 1000.0).into());
        }
        let [header, claims] =
            [r#"{"alg":"none"}"#, &Value::Object(claims).to_string()].map(|part| BASE64.encode(part));
        AccessToken { text: format!("{header}.{claims}.").into(), subject: Some(self.subject.clone()), expires }
    }
}
