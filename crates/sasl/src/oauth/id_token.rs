//! The checks of the authorization code flow: PKCE (RFC 7636), and the ID token (OpenID Connect Core 3.1.3.7).

use std::time::Duration;

use base64::Engine;
use raftsman_types::WallTime;
use ring::digest::{SHA256, digest};
use ring::hmac;
use serde_json::{Map, Value};
use subtle::ConstantTimeEq;

use super::groups::GroupsClaim;
use super::jwt::{BASE64, Jwt};
use super::key_set::KeySet;
use super::rules::{TokenRules, Trust};
use super::user_name::{self, NodeNames};
use crate::outcome::{Identity, Rejection};

/// A random text that one browser keeps during one login. The state, the nonce and the PKCE verifier are derived from
/// it, so none of them can be combined with those of another login.
#[derive(Clone, Copy)]
pub struct FlowSecret<'a>(pub &'a str);

impl FlowSecret<'_> {
    fn derive(self, purpose: &str) -> String {
        BASE64.encode(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, self.0.as_bytes()), purpose.as_bytes()))
    }

    pub fn state(self) -> String {
        self.derive("state")
    }

    pub fn has_state(self, state: &str) -> bool {
        self.state().as_bytes().ct_eq(state.as_bytes()).into()
    }

    pub fn nonce(self) -> String {
        self.derive("nonce")
    }

    pub fn verifier(self) -> String {
        self.derive("verifier")
    }

    /// The challenge for the method S256.
    pub fn challenge(self) -> String {
        BASE64.encode(digest(&SHA256, self.verifier().as_bytes()))
    }
}

/// Which ID tokens a client accepts.
#[derive(Debug, Clone)]
pub struct IdTokenRules {
    pub issuer: String,
    pub client_id: String,
    pub user_claim: String,
    pub groups_claim: Option<GroupsClaim>,
    pub clock_skew: Duration,
    pub node_names: NodeNames,
}

/// What a valid ID token says.
#[derive(Debug)]
pub struct IdToken {
    pub identity: Identity,
    pub claim_names: Vec<String>,
}

/// An ID token whose signature and purpose are checked.
pub struct VerifiedIdToken<'a> {
    rules: &'a IdTokenRules,
    jwt: Jwt<'a>,
}

impl VerifiedIdToken<'_> {
    /// Whether the user's name or groups have to come from UserInfo (OpenID Connect Core 5.4).
    pub fn is_thin(&self) -> bool {
        self.jwt.text(&self.rules.user_claim).is_none() || self.lacks_groups()
    }

    fn lacks_groups(&self) -> bool {
        self.rules.groups_claim.as_ref().is_some_and(|claim| !claim.is_in(&self.jwt.claims))
    }

    /// Adds the claims that the token lacks.
    ///
    /// # Errors
    /// The response is not about this user (section 5.3.2).
    pub fn add_user_info(&mut self, response: &[u8]) -> Result<(), &'static str> {
        // A signed response comes directly from the provider too, so its signature adds nothing.
        let signed = || Some(Jwt::read(str::from_utf8(response).ok()?.trim())?.claims);
        let info: Map<String, Value> =
            serde_json::from_slice(response).ok().or_else(signed).ok_or("its response is neither JSON nor a JWT")?;
        if info.get("sub") != self.jwt.claims.get("sub") {
            return Err("its claim sub is not that of the ID token");
        }
        add_missing(&mut self.jwt.claims, info);
        Ok(())
    }

    /// # Errors
    /// The token has expired, or its user or groups are not acceptable.
    pub fn identify(&self, now: WallTime) -> Result<IdToken, Rejection> {
        let VerifiedIdToken { rules, jwt } = self;
        let identity = rules.general().check_claims(jwt, now).map_err(|bad| bad.rejection)?;
        user_name::check_claim(jwt, &rules.user_claim).map_err(|why| Rejection::because(why).of(&identity.name))?;
        rules.node_names.check(&identity.name)?;
        Ok(IdToken { identity, claim_names: jwt.claims.keys().cloned().collect() })
    }
}

/// Also completes nested objects, because the groups claim may be a path.
fn add_missing(claims: &mut Map<String, Value>, more: Map<String, Value>) {
    for (name, added) in more {
        match (claims.entry(name).or_insert(Value::Null), added) {
            (Value::Object(fields), Value::Object(added)) => add_missing(fields, added),
            (missing @ Value::Null, added) => *missing = added,
            _ => {}
        }
    }
}

impl IdTokenRules {
    /// # Errors
    /// The provider has not issued this token for the login with this nonce.
    pub fn verify<'a>(
        &'a self,
        token: &'a str,
        nonce: &str,
        keys: &KeySet,
        now: WallTime,
    ) -> Result<VerifiedIdToken<'a>, Rejection> {
        let jwt = Jwt::read(token).ok_or_else(|| Rejection::because("the ID token is encrypted, or is not a JWT"))?;
        self.general().check_origin(&jwt, keys).map_err(|bad| bad.rejection)?;
        self.check_purpose(&jwt, nonce, now).map_err(|why| match jwt.text(&self.user_claim) {
            Some(name) => Rejection::because(why).of(name),
            None => Rejection::because(why),
        })?;
        Ok(VerifiedIdToken { rules: self, jwt })
    }

    fn general(&self) -> TokenRules {
        TokenRules {
            // `check_purpose` is stricter about both.
            trust: Trust::Signed { issuer: None, audiences: Vec::new() },
            subject_claim: self.user_claim.clone(),
            groups_claim: self.groups_claim.clone(),
            clock_skew: self.clock_skew,
        }
    }

    fn check_purpose(&self, jwt: &Jwt<'_>, nonce: &str, now: WallTime) -> Result<(), String> {
        let IdTokenRules { issuer, client_id, .. } = self;
        let claim = |name: &str| jwt.claims.get(name).unwrap_or(&Value::Null);
        let skew = i64::try_from(self.clock_skew.as_millis()).unwrap_or(i64::MAX);
        Err(if claim("iss") != issuer {
            format!("the ID token's issuer is {}, not {issuer:?}", claim("iss"))
        } else if jwt.texts("aud").all(|audience| audience != client_id) {
            format!("the ID token's audience is {}, not the client {client_id:?}", claim("aud"))
        } else if claim("azp").is_null() && jwt.texts("aud").any(|audience| audience != client_id) {
            format!("the ID token has the audiences {}, and no claim azp that names its client", claim("aud"))
        } else if !claim("azp").is_null() && claim("azp") != client_id {
            format!("the ID token was issued to the client {} (azp), not to {client_id:?}", claim("azp"))
        } else if claim("nonce") != nonce {
            "the ID token's nonce is not that of this login".to_owned()
        } else if jwt.text("sub").is_none() {
            "the ID token has no claim sub".to_owned()
        } else if jwt.time("iat").is_none_or(|issued| issued.0.saturating_sub(skew) > now.0) {
            "the ID token was issued in the future: compare the clocks of this node and of the provider".to_owned()
        } else {
            return Ok(());
        })
    }
}
