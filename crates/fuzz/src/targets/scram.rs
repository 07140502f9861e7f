//! SCRAM's messages, as a server and as a client reads them.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_sasl::{
    AuthContext, ClientLogin, KeySet, Mechanism, ScramAccount, ScramUsers, ServerLogin, ServerStep, Verifier,
};
use raftsman_types::{ScramMechanism, WallTime};
use rand::SeedableRng;
use rand::rngs::StdRng;

use crate::input::{Input, piece};

fn client() -> (ClientLogin, Vec<u8>) {
    let account = ScramAccount::new(ScramMechanism::Sha256, "a=b,c", "password", true);
    ClientLogin::scram(Arc::new(account), &mut StdRng::seed_from_u64(1))
}

fn server_step(login: ServerLogin, message: &[u8]) -> ServerStep {
    let verifier = Verifier { plain: BTreeMap::new(), scram: ScramUsers::new(None, [0; 32]), tokens: None };
    let context = AuthContext { credentials: None, keys: &KeySet::default(), now: WallTime(0) };
    login.step(message, &verifier, context, &mut StdRng::seed_from_u64(2))
}

fn server() -> ServerLogin {
    ServerLogin::new(Mechanism::Scram(ScramMechanism::Sha256))
}

pub(super) fn run(data: &[u8]) {
    let mut input = Input::new(data);
    let (first, last) = (input.piece(), input.piece());
    if let ServerStep::Challenge(_, login) = server_step(server(), first) {
        assert!(matches!(server_step(login, last), ServerStep::Refused(_)), "a server without users accepts nobody");
    }
    if let Ok(Some((login, _))) = client().0.step(first) {
        assert!(login.step(last).is_err(), "a server cannot sign without the password");
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let (login, first) = client();
    let ServerStep::Challenge(challenge, _) = server_step(server(), &first) else {
        panic!("the first message is good")
    };
    let (_, proof) = login.step(&challenge).expect("the challenge is good").expect("a proof follows");
    vec![[piece(&first), piece(&proof)].concat(), [piece(&challenge), piece(b"v=AAAA")].concat()]
}
