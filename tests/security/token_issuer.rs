//! Stands in for an identity provider: a key, its JWKS file, and tokens that it signs.

use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use raftsman_testkit::ProcessNode;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use serde_json::{Value, json};

pub const LOGIN_MODULE: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;";
const VALIDATOR: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler";
const ISSUER: &str = "https://login.example";
const AUDIENCE: &str = "kafka";

pub struct TokenIssuer {
    key: EcdsaKeyPair,
    pub key_id: &'static str,
}

impl TokenIssuer {
    pub fn new() -> TokenIssuer {
        let (algorithm, random) = (&ECDSA_P256_SHA256_FIXED_SIGNING, SystemRandom::new());
        let stored = EcdsaKeyPair::generate_pkcs8(algorithm, &random).expect("a key can be made");
        let key = EcdsaKeyPair::from_pkcs8(algorithm, stored.as_ref(), &random).expect("it can be read");
        TokenIssuer { key, key_id: "first" }
    }

    pub fn key_set(&self) -> Value {
        // The public key is a marker byte and two coordinates.
        let (x, y) = self.key.public_key().as_ref()[1..].split_at(32);
        let [x, y] = [x, y].map(|coordinate| URL_SAFE_NO_PAD.encode(coordinate));
        json!({"keys": [{"kty": "EC", "crv": "P-256", "alg": "ES256", "use": "sig", "kid": self.key_id, "x": x, "y": y}]})
    }

    /// Writes the JWKS file, and has a node's listener check tokens with it.
    pub fn configure(&self, node: &mut ProcessNode, listener: &str, jwks: &Path) {
        std::fs::write(jwks, self.key_set().to_string()).expect("the file can be written");
        node.set("sasl.oauthbearer.jwks.endpoint.url", &format!("file://{}", jwks.display()));
        node.set("sasl.oauthbearer.expected.issuer", ISSUER);
        node.set("sasl.oauthbearer.expected.audience", AUDIENCE);
        node.set(&format!("listener.name.{listener}.oauthbearer.sasl.jaas.config"), LOGIN_MODULE);
        node.set(&format!("listener.name.{listener}.oauthbearer.sasl.server.callback.handler.class"), VALIDATOR);
    }

    /// A token that is valid for an hour.
    pub fn token(&self, user: &str) -> String {
        self.token_with("sub", &json!(user))
    }

    /// A token for ann with one claim changed. Null removes the claim.
    pub fn token_with(&self, claim: &str, value: &Value) -> String {
        self.token_with_all(&json!({ claim: value }))
    }

    pub fn token_with_all(&self, changes: &Value) -> String {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("it is after 1970").as_secs();
        let header = json!({"alg": "ES256", "typ": "JWT", "kid": self.key_id});
        let mut claims = json!({"iss": ISSUER, "aud": AUDIENCE, "sub": "ann", "iat": now, "exp": now + 3_600});
        for (claim, value) in changes.as_object().expect("the changes are an object") {
            claims[claim] = value.clone();
        }
        claims.as_object_mut().expect("the claims are an object").retain(|_, value| !value.is_null());
        let signed = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        let signature = self.key.sign(&SystemRandom::new(), signed.as_bytes()).expect("the key signs");
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature))
    }
}
