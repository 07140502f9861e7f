//! The values of `--add-scram` and `initial.scram.users`.

use raftsman_sasl::InitialUser;
use rand::SeedableRng;
use rand::rngs::StdRng;

pub(super) fn run(data: &[u8]) {
    let parse = |text: &str| InitialUser::parse_all(text, &mut StdRng::seed_from_u64(0));
    // Each password takes milliseconds to hash.
    let text = String::from_utf8_lossy(&data[..data.len().min(512)]);
    for user in parse(&text).unwrap_or_default() {
        assert_eq!(parse(&user.to_text()), Ok(vec![user]), "a stored user is read back as it was");
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let seeds = [
        "SCRAM-SHA-256=[name=ann,password=\"a,b]\"]",
        "SCRAM-SHA-512=[name=\"a\",iterations=8192,salt=c2FsdA==,saltedpassword=c2FsdA]; \
         SCRAM-SHA-256=[name=b,salt=AA,stored_key=AA,server_key=AA]",
    ];
    seeds.map(|seed| seed.as_bytes().to_vec()).into()
}
