//! OAUTHBEARER: a client's message with its token, and a provider's keys and responses.

use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_sasl::{
    AccessToken, AuthContext, ClientAuthenticator, Extensions, KeySet, Mechanism, ScramUsers, ServerAuthenticator,
    ServerStep, TokenRules, Trust, UnsecuredClaims, Verifier,
};
use raftsman_types::WallTime;
use rand::SeedableRng;
use rand::rngs::StdRng;

use crate::input::{Input, piece};

const NOW: WallTime = WallTime(1_800_000_000_000);

pub(super) fn run(data: &[u8]) {
    let mut input = Input::new(data);
    let (message, document) = (input.piece(), input.piece());
    drop(AccessToken::in_response(document, "sub", NOW));
    let keys = KeySet::read(document).unwrap_or_default();
    let unsecured = Trust::Unsecured { scope_claim: "scope".to_owned(), required_scopes: Vec::new() };
    for trust in [Trust::Signed { issuer: None, audiences: vec!["kafka".to_owned()] }, unsecured] {
        let needs_keys = matches!(trust, Trust::Signed { .. });
        let rules = TokenRules {
            trust,
            groups_claim: raftsman_sasl::GroupsClaim::parse("groups").ok(),
            subject_claim: "sub".to_owned(),
            clock_skew: Duration::from_secs(30),
        };
        let verifier = Verifier { plain: BTreeMap::new(), scram: ScramUsers::new(None, [0; 32]), tokens: Some(rules) };
        let context = AuthContext { credentials: None, keys: &keys, now: NOW };
        let auth = ServerAuthenticator::new(Mechanism::OauthBearer);
        if let ServerStep::Accepted(_, identity) = auth.step(message, &verifier, context, &mut StdRng::seed_from_u64(1))
        {
            assert!(identity.expires > Some(NOW) && !identity.name.is_empty(), "a token names a user and ends");
            assert!(!needs_keys || keys != KeySet::default(), "no token is signed by no key");
        }
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let keys = include_bytes!("../../../sasl/testdata/keys.json");
    let options = [("unsecuredLoginStringClaim_sub".to_owned(), "ann".to_owned())].into();
    let unsecured = UnsecuredClaims::from_options(&options).expect("it has a subject").token(NOW).text;
    let tokens = include_str!("../../../sasl/testdata/tokens.txt").lines().chain([&*unsecured]);
    tokens
        .map(|token| [piece(&ClientAuthenticator::bearer(token, &Extensions::default()).1), piece(keys)].concat())
        .collect()
}
