//! Both sides of each mechanism against each other, and against the examples of the RFCs.

mod oauth;
mod scram;

use raftsman_types::WallTime;
use rand::SeedableRng;
use rand::rngs::StdRng;

use crate::{
    AuthContext, ClientAuthenticator, Identity, KeySet, Mechanism, Rejection, ScramUsers, ServerAuthenticator,
    ServerStep, Verifier,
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
    (mut client, mut message): (ClientAuthenticator, Vec<u8>),
    verifier: &Verifier,
    context: AuthContext<'_>,
) -> Result<Identity, Rejection> {
    let mut server = ServerAuthenticator::new(mechanism);
    loop {
        match server.step(&message, verifier, context, &mut random(1)) {
            ServerStep::Challenge(response, next) => {
                (client, message) = client.step(&response).unwrap().unwrap();
                server = next;
            }
            ServerStep::Accepted(response, identity) => {
                assert!(client.step(&response).unwrap().is_none());
                return Ok(identity);
            }
            ServerStep::Rejected(rejection) | ServerStep::BadToken { rejection, .. } => return Err(rejection),
        }
    }
}

#[test]
fn plain_takes_only_the_right_password_and_does_not_tell_who_exists() {
    let authenticate = |message: &str| {
        let context = AuthContext { credentials: None, keys: &KeySet::default(), now: NOW };
        converse(Mechanism::Plain, (ClientAuthenticator::plain("", "").0, message.into()), &verifier(), context)
    };
    assert_eq!(ClientAuthenticator::plain("ann", "secret").1, b"\0ann\0secret");
    assert_eq!(authenticate("\0ann\0secret"), Ok(Identity::user("ann")));
    assert_eq!(authenticate("ann\0ann\0secret"), Ok(Identity::user("ann")));
    assert_eq!(authenticate("\0ann\0wrong").unwrap_err().message, authenticate("\0bob\0secret").unwrap_err().message);
    for message in ["\0ann\0", "\0bob\0", "bob\0ann\0secret", "ann secret", "\0\0secret", "\0ann\0secret\0"] {
        assert!(!format!("{:?}", authenticate(message).unwrap_err()).contains("secret"), "{message:?}");
    }
    assert!(!verifier().has_password(Mechanism::Plain, "bob", "", None));
}
