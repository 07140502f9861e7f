use base64::Engine;
use ring::signature::{self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};
use serde_json::Value;

use super::jwt::BASE64;

/// The most keys that are tried on one token. Only a token without a key id fits several.
const MAX_TRIED_KEYS: usize = 8;

/// The public keys with which a provider signs tokens (JWKS, RFC 7517).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KeySet {
    keys: Vec<Key>,
    has_unsupported_curve: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Key {
    id: Option<String>,
    /// The only algorithm that the key is meant for, if the provider names one.
    algorithm: Option<String>,
    public: Public,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Public {
    Rsa { modulus: Vec<u8>, exponent: Vec<u8> },
    P256(Vec<u8>),
    P384(Vec<u8>),
    Ed25519(Vec<u8>),
}

pub(super) enum Unverified {
    /// Also `none` and all that use a shared secret.
    Algorithm,
    NoKey,
    Signature,
}

enum Algorithm {
    Rsa(&'static RsaParameters),
    P256,
    P384,
    Ed25519,
}

impl Algorithm {
    fn from_name(name: &str) -> Option<Algorithm> {
        Some(match name {
            "RS256" => Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
            "RS384" => Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
            "RS512" => Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
            "PS256" => Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA256),
            "PS384" => Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA384),
            "PS512" => Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA512),
            "ES256" => Algorithm::P256,
            "ES384" => Algorithm::P384,
            "EdDSA" | "Ed25519" => Algorithm::Ed25519,
            _ => return None,
        })
    }
}

impl KeySet {
    /// Leaves out keys for encryption, and keys of other kinds.
    ///
    /// # Errors
    /// The text is no key set, or no key is left.
    pub fn read(json: &[u8]) -> Result<KeySet, &'static str> {
        let document: Value = serde_json::from_slice(json).map_err(|_| "it is not JSON")?;
        let listed = document["keys"].as_array().ok_or(match document.get("jwks_uri") {
            Some(_) => "it is an OIDC discovery document, not a JWKS: use the URL in its field jwks_uri",
            None => "it has no list of keys",
        })?;
        let keys: Vec<Key> = listed.iter().filter_map(Key::read).collect();
        if keys.is_empty() {
            return Err("it has no signing key for RSA, P-256, P-384 or Ed25519");
        }
        let is_unsupported =
            |key: &Value| key["use"] != "enc" && matches!(key["crv"].as_str(), Some("P-521" | "Ed448"));
        Ok(KeySet { keys, has_unsupported_curve: listed.iter().any(is_unsupported) })
    }

    /// Whether the provider also has signing keys that only Kafka can use.
    pub fn has_unsupported_curve(&self) -> bool {
        self.has_unsupported_curve
    }

    pub(super) fn verify(
        &self,
        algorithm_name: &str,
        key_id: Option<&str>,
        signed: &[u8],
        signature: &[u8],
    ) -> Result<(), Unverified> {
        let algorithm = Algorithm::from_name(algorithm_name).ok_or(Unverified::Algorithm)?;
        let named = self.keys.iter().filter(|key| key.id.is_none() || key_id.is_none() || key.id.as_deref() == key_id);
        let meant = named.filter(|key| key.algorithm.as_deref().is_none_or(|only| only == algorithm_name));
        let results = meant.filter_map(|key| key.public.verify(&algorithm, signed, signature));
        let mut results = results.take(MAX_TRIED_KEYS).peekable();
        results.peek().ok_or(Unverified::NoKey)?;
        if results.any(|is_right| is_right) { Ok(()) } else { Err(Unverified::Signature) }
    }
}

impl Key {
    fn read(key: &Value) -> Option<Key> {
        let text = |field: &str| key[field].as_str();
        // Some providers use ordinary base64, even with line breaks, and Kafka accepts that.
        let url_safe = |text: &str| text.replace('+', "-").replace('/', "_").replace(char::is_whitespace, "");
        let bytes = |field: &str| BASE64.decode(url_safe(text(field)?)).ok();
        // Some providers write numbers as Java does: with a zero for the sign, or without any.
        let number = |field: &str| Some(bytes(field)?.into_iter().skip_while(|byte| *byte == 0).collect::<Vec<u8>>());
        let coordinate = |field: &str, length: usize| {
            let digits = number(field)?;
            Some([vec![0; length.checked_sub(digits.len())?], digits].concat())
        };
        let point = |length| Some([vec![4], coordinate("x", length)?, coordinate("y", length)?].concat());
        let public = match (text("kty")?, text("crv")) {
            _ if text("use").is_some_and(|purpose| purpose != "sig") => return None,
            _ if key["key_ops"].as_array().is_some_and(|uses| uses.iter().all(|it| it != "verify")) => return None,
            ("RSA", _) => Public::Rsa { modulus: number("n")?, exponent: number("e")? },
            ("EC", Some("P-256")) => Public::P256(point(32)?),
            ("EC", Some("P-384")) => Public::P384(point(48)?),
            ("OKP", Some("Ed25519")) => Public::Ed25519(bytes("x")?),
            _ => return None,
        };
        Some(Key { id: text("kid").map(str::to_owned), algorithm: text("alg").map(str::to_owned), public })
    }
}

impl Public {
    /// Whether the signature is right. `None` if the key is of another kind than the algorithm.
    fn verify(&self, algorithm: &Algorithm, signed: &[u8], signature: &[u8]) -> Option<bool> {
        let (algorithm, key): (&'static dyn VerificationAlgorithm, _) = match (self, algorithm) {
            (Public::Rsa { modulus, exponent }, Algorithm::Rsa(parameters)) => {
                let key = RsaPublicKeyComponents { n: modulus, e: exponent };
                return Some(key.verify(parameters, signed, signature).is_ok());
            }
            (Public::P256(point), Algorithm::P256) => (&signature::ECDSA_P256_SHA256_FIXED, point),
            (Public::P384(point), Algorithm::P384) => (&signature::ECDSA_P384_SHA384_FIXED, point),
            (Public::Ed25519(point), Algorithm::Ed25519) => (&signature::ED25519, point),
            _ => return None,
        };
        Some(UnparsedPublicKey::new(algorithm, key).verify(signed, signature).is_ok())
    }
}
