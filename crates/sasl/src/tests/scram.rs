use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use raftsman_types::ScramMechanism::{Sha256, Sha512};
use raftsman_types::{ScramCredential, ScramMechanism, WallTime};
use ring::{digest, hmac};

use super::{NOW, converse, random, verifier};
use crate::scram::{FirstSent, check_server_signature};
use crate::*;

// The example of RFC 7677, section 3.
const SALT: &str = "W22ZaJ0SNY7soEsUEjb6gQ==";
const CLIENT_NONCE: &str = "rOprNGfwEbeRWgbNEkqO";
const SERVER_NONCE: &str = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
const PROOF: &str = "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
const SIGNATURE: &[u8] = b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=";

/// Users whose password is `pencil`, and two tokens of ann.
struct Metadata;

impl Credentials for Metadata {
    fn user(&self, mechanism: ScramMechanism, name: &str) -> Option<ScramCredential> {
        let salt = STANDARD.decode(SALT).unwrap();
        let credential = || scram_credential(mechanism, &salt_password(mechanism, b"pencil", &salt, 4096), &salt, 4096);
        ["user", "node", "a=b,c=2C"].contains(&name).then(credential)
    }

    fn token(&self, token_id: &str) -> Option<TokenCredential> {
        let expires = [("valid", NOW.0 + 1), ("expired", NOW.0)].into_iter().find(|(id, _)| *id == token_id)?.1;
        let password = token_password(&token_hmac(b"key", token_id));
        Some(TokenCredential { owner: "ann".into(), password, expires: WallTime(expires) })
    }

    fn shared_secret(&self) -> Option<[u8; 16]> {
        Some([7; 16])
    }
}

const METADATA: Option<&dyn Credentials> = Some(&Metadata);

fn authenticate(account: ScramAccount, credentials: Option<&dyn Credentials>) -> Result<Identity, Rejection> {
    let mechanism = Mechanism::Scram(account.mechanism);
    let context = AuthContext { credentials, keys: &KeySet::default(), now: NOW };
    converse(mechanism, ClientAuthenticator::scram(Arc::new(account), &mut random(2)), &verifier(), context)
}

fn first_sent() -> (FirstSent, Vec<u8>) {
    FirstSent::new(Arc::new(ScramAccount::new(Sha256, "user", "pencil", false)), CLIENT_NONCE.to_owned())
}

#[test]
fn both_sides_follow_the_example_of_the_rfc() {
    let (users, (client, first)) = (verifier().scram, first_sent());
    assert_eq!(first, format!("n,,n=user,r={CLIENT_NONCE}").as_bytes());
    let (challenge, response) = users.challenge(Sha256, &first, METADATA, SERVER_NONCE).unwrap();
    assert_eq!(response, format!("r={CLIENT_NONCE}{SERVER_NONCE},s={SALT},i=4096").as_bytes());
    let (last, expected) = client.prove(&response).unwrap();
    assert_eq!(last, format!("c=biws,r={CLIENT_NONCE}{SERVER_NONCE},p={PROOF}").as_bytes());
    let (identity, signature) = users.verify(&challenge, &last, METADATA, NOW).unwrap();
    assert_eq!((&*identity.name, &signature[..]), ("user", SIGNATURE));
    assert_eq!(check_server_signature(&expected, SIGNATURE), Ok(()));
    assert!(users.verify(&challenge, &last, None, NOW).is_err(), "the user was removed in between");
}

#[test]
fn only_the_right_password_passes() {
    for mechanism in ScramMechanism::ALL {
        for (name, password, is_right) in
            [("user", "pencil", true), ("a=b,c=2C", "pencil", true), ("user", "pen", false), ("bob", "pencil", false)]
        {
            let result = authenticate(ScramAccount::new(mechanism, name, password, false), METADATA);
            let credential = Some(StoredCredential::Password { mechanism, user: name.into(), generation: 0 });
            let expected = if is_right { Ok(Identity { credential, ..Identity::user(name) }) } else { Err(None) };
            assert_eq!(result.map_err(|rejection| rejection.message), expected);
            assert_eq!(verifier().has_password(Mechanism::Scram(mechanism), name, password, METADATA), is_right);
        }
    }
}

#[test]
fn an_unknown_user_has_the_same_salt_on_every_node() {
    let respond = |seed: u8, first: &str| {
        ScramUsers::new(None, [seed; 32]).challenge(Sha256, first.as_bytes(), METADATA, "").unwrap().1
    };
    assert_eq!(respond(1, "n,,n=bob,r=x"), respond(2, "n,,n=bob,r=x"));
    assert_ne!(respond(1, "n,,n=bob,r=x"), respond(1, "n,,n=eve,r=x"));
    assert_ne!(respond(1, "n,,n=bob,r=x"), respond(1, "n,,n=bob,r=x,tokenauth=true"));
    let real = format!("r=x,s={},i=4096", STANDARD.encode(new_salt(&mut random(1))));
    assert_eq!(respond(1, "n,,n=bob,r=x").len(), real.len());
}

#[test]
fn a_node_accepts_its_own_authentication_before_and_beside_the_metadata() {
    let passes = |name, password, credentials| {
        authenticate(ScramAccount::new(Sha512, name, password, false), credentials).is_ok()
    };
    assert!(passes("node", "of the file", None) && passes("node", "of the file", METADATA));
    assert!(passes("node", "pencil", METADATA));
    assert!(!passes("node", "pencil", None) && !passes("user", "of the file", METADATA));
    assert!(authenticate(ScramAccount::new(Sha512, "node", "of the file", true), None).is_err());
}

#[test]
fn a_token_authenticates_as_its_owner_until_it_expires() {
    let with = |id: &str, of: &str, is_token| {
        authenticate(ScramAccount::new(Sha256, id, &token_password(&token_hmac(b"key", of)), is_token), METADATA)
    };
    let expires = WallTime(NOW.0 + 1);
    let credential = Some(StoredCredential::Token { id: "valid".into(), expires });
    let owner = Identity { is_by_token: true, expires: Some(expires), credential, ..Identity::user("ann") };
    assert_eq!(with("valid", "valid", true), Ok(owner));
    for (id, of, is_token) in
        [("expired", "expired", true), ("valid", "x", true), ("x", "x", true), ("valid", "valid", false)]
    {
        assert_eq!(with(id, of, is_token).unwrap_err().message, None, "{id}");
    }
    assert!(authenticate(ScramAccount::new(Sha256, "user", "pencil", true), METADATA).is_err());
}

#[test]
fn a_session_depends_on_the_metadata_unless_it_has_the_nodes_own_password() {
    let credential =
        |password| authenticate(ScramAccount::new(Sha512, "node", password, false), METADATA).unwrap().credential;
    assert_eq!(
        credential("pencil"),
        Some(StoredCredential::Password { mechanism: Sha512, user: "node".into(), generation: 0 })
    );
    assert_eq!(credential("of the file"), None);
}

#[test]
fn a_credential_is_revoked_if_it_is_gone_or_recreated_or_expires_earlier() {
    let password =
        |user: &str, generation| StoredCredential::Password { mechanism: Sha512, user: user.into(), generation };
    let token = |id: &str, after_ms| StoredCredential::Token { id: id.into(), expires: WallTime(NOW.0 + after_ms) };
    for (credential, expected) in [
        (password("user", 0), false),
        (password("user", 1), true),
        (password("deleted", 0), true),
        (token("valid", 0), false),
        (token("valid", 1), false),
        (token("valid", 2), true),
        (token("deleted", 1), true),
    ] {
        assert_eq!(credential.is_revoked(&Metadata), expected, "{credential:?}");
    }
}

/// CVE-2024-56128.
#[test]
fn a_replayed_proof_fails_and_a_nonce_that_ends_with_ours_passes() {
    let (users, (_, first)) = (verifier().scram, first_sent());
    let recorded = format!("c=biws,r={CLIENT_NONCE}{SERVER_NONCE},p={PROOF}");
    let (challenge, response) = users.challenge(Sha256, &first, METADATA, "new").unwrap();
    for replayed in [recorded.clone(), recorded.replace(SERVER_NONCE, "new")] {
        assert!(users.verify(&challenge, replayed.as_bytes(), METADATA, NOW).is_err());
    }
    let passes = |nonce: String| {
        let sign = |key: &[u8], text: &str| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes());
        let key = sign(&salt_password(Sha256, b"pencil", &STANDARD.decode(SALT).unwrap(), 4096), "Client Key");
        let signed = format!("n=user,r={CLIENT_NONCE},{},c=biws,r={nonce}", String::from_utf8_lossy(&response));
        let signature = sign(digest::digest(&digest::SHA256, key.as_ref()).as_ref(), &signed);
        let proof: Vec<u8> = key.as_ref().iter().zip(signature.as_ref()).map(|(a, b)| a ^ b).collect();
        let last = format!("c=biws,r={nonce},p={}", STANDARD.encode(proof));
        users.verify(&challenge, last.as_bytes(), METADATA, NOW).is_ok()
    };
    assert!(passes(format!("{CLIENT_NONCE}{CLIENT_NONCE}new")));
    assert!(!passes(format!("{CLIENT_NONCE}old")));
}

#[test]
fn malformed_first_messages_are_rejected() {
    let long = format!("n,,n=user,r={}", "x".repeat(5000));
    for first in ["", "n,,", "n,,n=,r=x", "n,,n=a=b,r=x", "p=tls-unique,,n=user,r=x", "n,a=bob,n=user,r=x", &long] {
        assert!(verifier().scram.challenge(Sha256, first.as_bytes(), METADATA, "y").is_err(), "{first}");
    }
    assert!(verifier().scram.challenge(Sha256, b"y,a=user,n=user,r=x,other=1", METADATA, "y").is_ok());
}

#[test]
fn a_client_distrusts_a_server_that_does_not_know_the_password() {
    let client = first_sent().0;
    for (nonce, iterations) in [("other", 4096), (CLIENT_NONCE, 1), (CLIENT_NONCE, u32::MAX)] {
        assert!(client.prove(format!("r={nonce}x,s={SALT},i={iterations}").as_bytes()).is_err());
    }
    let expected = client.prove(format!("r={CLIENT_NONCE}x,s={SALT},i=4096").as_bytes()).unwrap().1;
    for last in [SIGNATURE, b"", b"v=", b"e=other-error"] {
        assert!(check_server_signature(&expected, last).is_err());
    }
}
