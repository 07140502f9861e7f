use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use raftsman_types::{UserGroups, WallTime};
use ring::hmac;
use ring::signature::{Ed25519KeyPair, KeyPair};
use serde_json::{Value, json};

use super::{NOW, converse, verifier};
use crate::oauth::read_message;
use crate::*;

/// Keys of each kind, and a token for each algorithm that another library has signed with them.
const KEYS: &str = include_str!("../../testdata/keys.json");
const TOKENS: &str = include_str!("../../testdata/tokens.txt");
const SECONDS: i64 = NOW.0 / 1000;

fn rules(trust: Trust) -> TokenRules {
    TokenRules { trust, groups_claim: None, subject_claim: "sub".to_owned(), clock_skew: Duration::from_secs(30) }
}

fn signed() -> TokenRules {
    rules(Trust::Signed { issuer: Some("issuer".to_owned()), audiences: vec!["other".to_owned(), "kafka".to_owned()] })
}

fn authenticate(rules: TokenRules, keys: &KeySet, token: &str) -> Result<Identity, Rejection> {
    let verifier = Verifier { tokens: Some(rules), ..verifier() };
    let extensions = Extensions::new([("traceId", "1")].into_iter()).unwrap();
    let context = AuthContext { credentials: None, keys, now: NOW };
    converse(Mechanism::OauthBearer, ClientAuthenticator::bearer(token, &extensions), &verifier, context)
}

fn key_pair() -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap()
}

fn keys(more: Value) -> Result<KeySet, &'static str> {
    let key = json!({"kty": "OKP", "crv": "Ed25519", "kid": "a", "x": BASE64.encode(key_pair().public_key())});
    KeySet::read(json!({"keys": [{"kty": "oct", "k": "AA"}, merged(key, more)]}).to_string().as_bytes())
}

/// A field that is null in `changes` is removed.
fn merged(mut base: Value, changes: Value) -> Value {
    let fields = base.as_object_mut().unwrap();
    fields.extend(changes.as_object().unwrap().clone());
    fields.retain(|_, value| !value.is_null());
    base
}

fn unsigned(header: Value, claims: Value) -> String {
    let header = merged(json!({"alg": "EdDSA", "kid": "a"}), header);
    let claims =
        merged(json!({"sub": "ann", "iss": "issuer", "aud": ["x", "kafka"], "iat": 1, "exp": SECONDS + 60}), claims);
    [header, claims].map(|part| BASE64.encode(part.to_string())).join(".")
}

fn token(header: Value, claims: Value) -> String {
    let text = unsigned(header, claims);
    format!("{text}.{}", BASE64.encode(key_pair().sign(text.as_bytes())))
}

#[test]
fn every_algorithm_is_verified() {
    let keys = KeySet::read(KEYS.as_bytes()).unwrap();
    assert_eq!(TOKENS.lines().count(), 9);
    let forged_claims = unsigned(json!({}), json!({"sub": "admin"}));
    for token in TOKENS.lines() {
        assert_eq!(&*authenticate(signed(), &keys, token).unwrap().name, "ann");
        let forged = token.replace(token.split('.').nth(1).unwrap(), forged_claims.split('.').nth(1).unwrap());
        assert!(authenticate(signed(), &keys, &forged).unwrap_err().reason.contains("signature"));
    }
}

/// CVE-2026-33557.
#[test]
fn tokens_without_a_signature_of_the_provider_fail() {
    let with_public_key = unsigned(json!({"alg": "HS256"}), json!({}));
    let mac =
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key_pair().public_key().as_ref()), with_public_key.as_bytes());
    for forged in [
        unsigned(json!({}), json!({})),
        unsigned(json!({}), json!({})) + ".",
        unsigned(json!({"alg": "none"}), json!({})) + ".",
        unsigned(json!({"alg": null}), json!({})) + ".",
        format!("{with_public_key}.{}", BASE64.encode(mac)),
        token(json!({"alg": "ES256"}), json!({})),
        token(json!({"crit": ["b64"]}), json!({})),
    ] {
        let rejection = authenticate(signed(), &keys(json!({})).unwrap(), &forged).unwrap_err();
        assert_eq!((rejection.message, rejection.name), (Some(r#"{"status":"invalid_token"}"#), None), "{forged}");
    }
}

#[test]
fn claims_are_checked() {
    let check = |claims: Value| authenticate(signed(), &keys(json!({})).unwrap(), &token(json!({}), claims));
    assert_eq!(check(json!({})).unwrap().expires, Some(WallTime(NOW.0 + 60_000)));
    let within_skew = json!({"exp": SECONDS - 29, "nbf": SECONDS + 30});
    assert_eq!(check(within_skew).unwrap().expires, Some(WallTime(NOW.0 + 1000)));
    for (claims, why) in [
        (json!({"exp": SECONDS - 30}), "expired"),
        (json!({"exp": -1e300}), "expired"),
        (json!({"iat": null}), "iat"),
        (json!({"iat": "today"}), "iat"),
        (json!({"exp": null}), "expiry"),
        (json!({"nbf": SECONDS + 31}), "not valid yet"),
        (json!({"nbf": "soon"}), "not valid yet"),
        (json!({"iss": "another"}), "issuer"),
        (json!({"iss": null}), "issuer"),
        (json!({"aud": "x"}), "audience"),
        (json!({"aud": null}), "audience"),
        (json!({"sub": " "}), "claim sub"),
    ] {
        assert!(check(claims).unwrap_err().reason.contains(why), "{why}");
    }
    let waived = rules(Trust::Signed { issuer: None, audiences: Vec::new() });
    authenticate(waived, &keys(json!({})).unwrap(), &token(json!({}), json!({"iss": null, "aud": "x"}))).unwrap();
}

#[test]
fn a_key_is_used_only_for_what_it_is_meant() {
    let is_key_unknown = |key: Value, header: Value| {
        signed().check(&token(header, json!({})), &keys(key).unwrap(), NOW).err().map(|bad| bad.is_key_unknown)
    };
    assert_eq!(is_key_unknown(json!({}), json!({"kid": null})), None);
    assert_eq!(is_key_unknown(json!({}), json!({"kid": "b"})), Some(true));
    assert_eq!(is_key_unknown(json!({"alg": "RS256"}), json!({})), Some(true));
    assert_eq!(is_key_unknown(json!({"x": BASE64.encode([9; 32])}), json!({})), Some(false));
    assert!(keys(json!({"use": "enc"})).is_err());
    assert!(KeySet::read(br#"{"jwks_uri": "x"}"#).unwrap_err().contains("jwks_uri"));
}

#[test]
fn unsecured_tokens_pass_only_where_they_are_asked_for() {
    let options = [("unsecuredLoginStringClaim_sub", "ann"), ("unsecuredLoginListClaim_scope", "|read|write")];
    let options = options.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let token = UnsecuredClaims::from_options(&options).unwrap().token(NOW);
    let needing =
        |scope: &str| rules(Trust::Unsecured { scope_claim: "scope".into(), required_scopes: vec![scope.into()] });
    let none = KeySet::default();
    assert_eq!(authenticate(needing("write"), &none, &token.text).unwrap().expires, Some(token.expires));
    assert!(authenticate(needing("alter"), &none, &token.text).unwrap_err().reason.contains("alter"));
    assert!(authenticate(signed(), &none, &token.text).is_err());
}

#[test]
fn the_message_of_the_rfc_is_read() {
    let message = b"n,a=user@example.com,\x01host=server.example.com\x01port=143\x01auth=Bearer vF9dft4q==\x01\x01";
    assert_eq!(read_message(message), Some(("user@example.com".to_owned(), "vF9dft4q==")));
    for malformed in [&b"\x01"[..], b"n,,\x01\x01", b"n,,\x01auth=Basic x\x01\x01", b"n,,auth=Bearer x"] {
        assert_eq!(read_message(malformed), None);
    }
    assert!(Extensions::new([("auth", "x")].into_iter()).is_err());
    assert!(Extensions::new([("a", "x\u{1}")].into_iter()).is_err());
}

#[test]
fn a_token_is_asked_for_and_read() {
    let request = TokenRequest::new("a", "b c", Some("x y/z"), true);
    assert_eq!(request.authorization, "Basic YTpiK2M=");
    assert_eq!(request.form, "grant_type=client_credentials&scope=x+y%2Fz");
    let read = |response: Value| AccessToken::in_response(response.to_string().as_bytes(), "sub", NOW);
    let jwt = read(json!({"access_token": token(json!({}), json!({})), "expires_in": 5})).unwrap();
    assert_eq!((jwt.subject.as_deref(), jwt.expires), (Some("ann"), WallTime(NOW.0 + 60_000)));
    assert_eq!(read(json!({"access_token": "opaque", "expires_in": 5})).unwrap().expires, WallTime(NOW.0 + 5000));
    assert!(read(json!({"access_token": "a\u{1}b"})).is_err() && read(json!([])).is_err());
}

#[test]
fn keys_are_read_as_by_kafka() {
    let ordinary = base64::engine::general_purpose::STANDARD.encode(key_pair().public_key());
    assert!(ordinary.contains(['+', '/']));
    let found = keys(json!({"x": ordinary + "\r\n", "key_ops": ["verify"]})).unwrap();
    assert!(authenticate(signed(), &found, &token(json!({}), json!({}))).is_ok() && !found.has_unsupported_curve());
    assert!(keys(json!({"key_ops": ["encrypt"]})).is_err());
    assert!(KeySet::read(KEYS.replace("P-384", "P-521").as_bytes()).unwrap().has_unsupported_curve());
}

#[test]
fn groups_are_read_whole_or_the_token_is_rejected() {
    for (claim, claims, expected) in [
        ("groups", json!({"groups": ["b", " a", "b"]}), Ok(" a|b")),
        ("groups", json!({"groups": "a,b"}), Ok("a,b")),
        ("groups", json!({"groups": []}), Ok("")),
        ("https://a.example/roles", json!({"https://a.example/roles": ["a"]}), Ok("a")),
        ("$.realm.roles", json!({"realm": {"roles": ["a"]}}), Ok("a")),
        ("roles", json!({"roles": ["a"], "_claim_names": {"groups": "source"}}), Ok("a")),
        ("realm.roles", json!({"realm": {"roles": ["a"]}}), Err("$.realm.roles")),
        ("$.realm.roles", json!({"realm": [{"roles": ["a"]}]}), Err("not a list")),
        ("groups", json!({"groups": ["a", 1]}), Err("not a list")),
        ("groups", json!({"hasgroups": true}), Err("app roles")),
    ] {
        let rules = TokenRules { groups_claim: Some(GroupsClaim::parse(claim).unwrap()), ..signed() };
        match (authenticate(rules, &keys(json!({})).unwrap(), &token(json!({}), claims)), expected) {
            (Ok(identity), Ok(names)) => assert_eq!(identity.groups.names().join("|"), names),
            (Err(rejection), Err(why)) => assert!(rejection.reason.contains(why), "{rejection:?}"),
            other => panic!("{claim}: {other:?}"),
        }
    }
    let member = token(json!({}), json!({"groups": ["a"]}));
    assert!(authenticate(signed(), &keys(json!({})).unwrap(), &member).unwrap().groups.is_none(), "off by default");
}

#[test]
fn only_an_empty_list_means_that_a_user_has_no_groups() {
    for (claim, claims, expected) in [
        ("groups", json!({}), UserGroups::UNKNOWN),
        ("groups", json!({"groups": null}), UserGroups::UNKNOWN),
        ("$.realm.roles", json!({"realm": {}}), UserGroups::UNKNOWN),
        ("groups", json!({"groups": []}), UserGroups::NONE),
    ] {
        let rules = TokenRules { groups_claim: Some(GroupsClaim::parse(claim).unwrap()), ..signed() };
        let identity = authenticate(rules, &keys(json!({})).unwrap(), &token(json!({}), claims.clone())).unwrap();
        assert_eq!(identity.groups, expected, "{claims}");
    }
}

#[test]
fn an_unverified_email_address_is_no_user_name() {
    let rules = IdTokenRules {
        issuer: "issuer".to_owned(),
        client_id: "console".to_owned(),
        user_claim: "email".to_owned(),
        groups_claim: None,
        clock_skew: Duration::ZERO,
        node_names: NodeNames::default(),
    };
    let is_accepted = |verified: Value| {
        let claims = json!({"aud": "console", "nonce": "n", "email": "a@b", "email_verified": verified});
        let token = token(json!({}), claims);
        rules.verify(&token, "n", &keys(json!({})).unwrap(), NOW).and_then(|it| it.identify(NOW)).is_ok()
    };
    assert_eq!([json!(true), json!(false), json!("false")].map(is_accepted), [true, false, false]);
}
