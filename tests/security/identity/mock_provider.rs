//! Imitates what the documentation of an identity provider describes. Its user approves every login at once.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};

use crate::security::token_issuer::TokenIssuer;

pub type Form = BTreeMap<String, String>;

/// How a provider differs from the plainest one.
#[derive(Clone, Copy, PartialEq)]
pub enum Quirk {
    None,
    /// ID tokens have no claims about the user, who has to be looked up at UserInfo.
    ThinIdToken,
    /// The same, and UserInfo is down.
    BrokenUserInfo,
    /// The same, and UserInfo responds with a JWT.
    SignedUserInfo,
    /// UserInfo rejects the access token, which is for another API.
    NoUserInfo,
    /// Tokens have the claims only with the scope `groups`.
    GroupsScope,
    /// Discovery offers the scope `groups`, but the clients may not request it.
    DeniedScope,
    /// Renewal fails without a scope.
    ScopeAtRenewal,
    /// Access tokens are opaque without the parameter `audience`.
    Audience,
    SecondAudience,
    KeySetMediaType,
}

pub struct State {
    pub issuer: TokenIssuer,
    /// What tokens say about the user.
    pub claims: Value,
    pub is_down: bool,
    /// The last authorization request.
    pub request: Form,
    quirk: Quirk,
    url: String,
}

pub struct MockProvider {
    pub url: String,
    state: Arc<Mutex<State>>,
}

pub fn form_of(text: &str) -> Form {
    form_urlencoded::parse(text.as_bytes()).into_owned().collect()
}

impl MockProvider {
    pub fn start(quirk: Quirk, claims: Value) -> MockProvider {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
        let url = format!("http://{}", listener.local_addr().expect("it is bound"));
        let state = State { issuer: TokenIssuer::new(), claims, is_down: false, request: Form::new(), quirk, url };
        let provider = MockProvider { url: state.url.clone(), state: Arc::new(Mutex::new(state)) };
        let state = provider.state.clone();
        // An error means that the client has left.
        std::thread::spawn(move || listener.incoming().flatten().for_each(|stream| drop(serve(stream, &state))));
        provider
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no thread has panicked")
    }
}

fn serve(stream: TcpStream, state: &Mutex<State>) -> io::Result<()> {
    let (mut stream, mut head) = (BufReader::new(stream), String::new());
    while stream.read_line(&mut head)? > 2 {}
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    stream.read_exact(&mut body)?;
    let form = form_of(&String::from_utf8_lossy(&body));
    let (status, body) = state.lock().expect("no thread has panicked").respond(&head, form);
    let body = body.as_str().map_or_else(|| body.to_string(), str::to_owned);
    write!(stream.get_mut(), "HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}", body.len())
}

fn error(code: &str, description: &str) -> (u16, Value) {
    (400, json!({ "error": code, "error_description": description }))
}

impl State {
    /// An access token as an application gets it.
    pub fn access_token(&self) -> String {
        self.sign(true, &json!({}))
    }

    pub fn denies_scope(&self) -> bool {
        self.quirk == Quirk::DeniedScope && self.requests_groups()
    }

    fn requests_groups(&self) -> bool {
        self.request.get("scope").is_some_and(|scopes| scopes.split(' ').any(|scope| scope == "groups"))
    }

    fn sign(&self, has_claims: bool, more: &Value) -> String {
        let mut claims = if has_claims { self.claims.clone() } else { json!({}) };
        claims["iss"] = self.url.clone().into();
        more.as_object().into_iter().flatten().for_each(|(name, value)| claims[name] = value.clone());
        self.issuer.token_with_all(&claims)
    }

    fn respond(&mut self, head: &str, form: Form) -> (u16, Value) {
        let at = |path: &str| format!("{}/{path}", self.url);
        match head.split(' ').nth(1).unwrap_or_default() {
            _ if self.is_down => (503, json!({})),
            "/.well-known/openid-configuration" => {
                let metadata = json!({
                    "issuer": self.url, "jwks_uri": at("keys"), "authorization_endpoint": at("authorize"),
                    "token_endpoint": at("token"), "device_authorization_endpoint": at("device"),
                    "userinfo_endpoint": at("userinfo"), "scopes_supported": ["openid", "groups", "offline_access"],
                });
                (200, metadata)
            }
            "/keys" if self.quirk == Quirk::KeySetMediaType && !head.contains("jwk-set+json") => (406, json!({})),
            "/keys" => (200, self.issuer.key_set()),
            "/device" => {
                self.request = form;
                match self.denies_scope() {
                    true => error("invalid_scope", "Invalid scopes: groups"),
                    false => (
                        200,
                        json!({ "device_code": "d", "user_code": "U", "verification_uri": "", "expires_in": 600, "interval": 1 }),
                    ),
                }
            }
            "/token" => self.tokens(&form),
            "/userinfo" if self.quirk == Quirk::BrokenUserInfo => (503, json!({})),
            "/userinfo" if self.quirk == Quirk::SignedUserInfo => (200, self.access_token().into()),
            "/userinfo" if self.quirk != Quirk::NoUserInfo && head.contains("Bearer ") => {
                let mut claims = self.claims.clone();
                claims["sub"] = "ann".into();
                (200, claims)
            }
            _ => (404, json!({})),
        }
    }

    fn tokens(&self, form: &Form) -> (u16, Value) {
        let challenge = form.get("code_verifier").map(|it| URL_SAFE_NO_PAD.encode(digest(&SHA256, it.as_bytes())));
        if form["grant_type"] != "refresh_token" && challenge.as_ref() != Some(&self.request["code_challenge"]) {
            return error("invalid_grant", "PKCE verification failed");
        }
        if form["grant_type"] == "refresh_token" && self.quirk == Quirk::ScopeAtRenewal && !form.contains_key("scope") {
            return error("invalid_request", "AADSTS90009");
        }
        let has_claims = self.quirk != Quirk::GroupsScope || self.requests_groups();
        let is_opaque = self.quirk == Quirk::Audience && !self.request.contains_key("audience");
        let audience =
            if self.quirk == Quirk::SecondAudience { json!(["console", "project"]) } else { json!("console") };
        let is_thin = [Quirk::ThinIdToken, Quirk::BrokenUserInfo, Quirk::SignedUserInfo].contains(&self.quirk);
        let purpose = json!({ "aud": audience, "azp": "console", "nonce": self.request.get("nonce") });
        let tokens = json!({
            "token_type": "Bearer", "expires_in": 600, "refresh_token": "renew",
            "access_token": if is_opaque { "opaque".to_owned() } else { self.sign(has_claims, &json!({})) },
            "id_token": self.sign(has_claims && !is_thin, &purpose),
        });
        (200, tokens)
    }
}
