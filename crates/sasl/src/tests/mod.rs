//! Both sides of each mechanism against each other, and against the examples of the RFCs.

mod oauth;
mod scram;

use raftsman_types::WallTime;
use rand::SeedableRng;
use rand::rngs::StdRng;

use crate::{
    AuthContext, ClientLogin, Identity, KeySet, Mechanism, Refusal, ScramUsers, ServerLogin, ServerStep, Verifier,
};

const NOW: WallTime = WallTime(1_800_000_000_000);

fn random(seed: u64) -> StdRng {
    StdRng::seed_from_u64(seed)
}

fn verifier() -> Verifier {
    let plain = [("ann".to_owned(), "secret".to_owned())].into();
    Verifier { plain, scram: ScramUsers::new(Some(("node", "of the file")), [1; 32]), tokens: None }
}

fn converse(
    mechanism: Mechanism,
    (mut client, mut message): (ClientLogin, Vec<u8>),
    verifier: &Verifier,
    context: AuthContext<'_>,
) -> Result<Identity, Refusal> {
    let mut server = ServerLogin::new(mechanism);
    loop {
        match server.step(&message, verifier, context, &mut random(1)) {
            ServerStep::Challenge(answer, next) => {
                (client, message) = client.step(&answer).unwrap().unwrap();
                server = next;
            }
            ServerStep::Accepted(answer, identity) => {
                assert!(client.step(&answer).unwrap().is_none());
                return Ok(identity);
            }
            ServerStep::Refused(refusal) | ServerStep::BadToken { refusal, .. } => return Err(refusal),
        }
    }
}

#[test]
fn plain_takes_only_the_right_password_and_does_not_tell_who_exists() {
    let log_in = |message: &str| {
        let context = AuthContext { credentials: None, keys: &KeySet::default(), now: NOW };
        converse(Mechanism::Plain, (ClientLogin::plain("", "").0, message.into()), &verifier(), context)
    };
    assert_eq!(ClientLogin::plain("ann", "secret").1, b"\0ann\0secret");
    assert_eq!(log_in("\0ann\0secret"), Ok(Identity::user("ann")));
    assert_eq!(log_in("ann\0ann\0secret"), Ok(Identity::user("ann")));
    assert_eq!(log_in("\0ann\0wrong").unwrap_err().message, log_in("\0bob\0secret").unwrap_err().message);
    for message in ["\0ann\0", "\0bob\0", "bob\0ann\0secret", "ann secret", "\0\0secret", "\0ann\0secret\0"] {
        assert!(!format!("{:?}", log_in(message).unwrap_err()).contains("secret"), "{message:?}");
    }
    assert!(!verifier().has_password(Mechanism::Plain, "bob", "", None));
}
