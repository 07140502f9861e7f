//! SCRAM's messages, as a server and as a client reads them.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_sasl::{
    AuthContext, ClientAuthenticator, KeySet, Mechanism, ScramAccount, ScramUsers, ServerAuthenticator, ServerStep,
    Verifier,
};
use raftsman_types::{ScramMechanism, WallTime};
use rand::SeedableRng;
use rand::rngs::StdRng;

use crate::input::{Input, piece};

fn client() -> (ClientAuthenticator, Vec<u8>) {
    let account = ScramAccount::new(ScramMechanism::Sha256, "a=b,c", "password", true);
    ClientAuthenticator::scram(Arc::new(account), &mut StdRng::seed_from_u64(1))
}

fn server_step(auth: ServerAuthenticator, message: &[u8]) -> ServerStep {
    let verifier = Verifier { plain: BTreeMap::new(), scram: ScramUsers::new(None, [0; 32]), tokens: None };
    let context = AuthContext { credentials: None, keys: &KeySet::default(), now: WallTime(0) };
    auth.step(message, &verifier, context, &mut StdRng::seed_from_u64(2))
}

fn server() -> ServerAuthenticator {
    ServerAuthenticator::new(Mechanism::Scram(ScramMechanism::Sha256))
}

pub(super) fn run(data: &[u8]) {
    let mut input = Input::new(data);
    let (first, last) = (input.piece(), input.piece());
    if let ServerStep::Challenge(_, auth) = server_step(server(), first) {
        assert!(matches!(server_step(auth, last), ServerStep::Rejected(_)), "a server without users accepts nobody");
    }
    if let Ok(Some((auth, _))) = client().0.step(first) {
        assert!(auth.step(last).is_err(), "a server cannot sign without the password");
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let (auth, first) = client();
    let ServerStep::Challenge(challenge, _) = server_step(server(), &first) else {
        panic!("the first message is good")
    };
    let (_, proof) = auth.step(&challenge).expect("the challenge is good").expect("a proof follows");
    vec![[piece(&first), piece(&proof)].concat(), [piece(&challenge), piece(b"v=AAAA")].concat()]
}
