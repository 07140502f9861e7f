//! A node's log has logins and changes, but no password, key or token, even at the most verbose level.

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use raftsman_testkit::{
    Access, ClusterOptions, Identity, Password, ProcessCluster, Protection, Tools, WAIT_TIMEOUT, wait_until,
};

use super::matrix::create_delegation_token;

const TOKEN_KEY: &str = "key-of-all-delegation-tokens";
const LATER_PASSWORD: &str = "set-while-the-nodes-run";
const WRONG_PASSWORD: &str = "mistyped-but-nearly-right";
const DYNAMIC_PASSWORD: &str = "in-a-dynamic-setting";
/// As long as the keys of SCRAM-SHA-256.
const STORED_KEY: &str = "what-the-metadata-has-of-a-user!";

#[test]
fn no_secret_is_logged() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(2, &[("delegation.token.secret.key", TOKEN_KEY)]));
    let certificates = cluster.close(Protection::Scram);
    let key = format!("{}=", STANDARD_NO_PAD.encode(STORED_KEY));
    let carol = format!("SCRAM-SHA-256=[name=carol,salt=c2FsdA==,stored_key={key},server_key={key},iterations=4096]");
    for node in &mut cluster.nodes {
        node.set_environment("RUST_LOG", "trace");
        let initial_users = format!("{},{carol}", node.setting("initial.scram.users").expect("there are first users"));
        node.set("initial.scram.users", &initial_users);
    }
    cluster.start_nodes();

    // At least one of the nodes forwards these requests to the active controller.
    let mut secrets = Vec::new();
    for node in &cluster.nodes {
        let access = cluster.access().at(node.client_address);
        let alter = |entity: [&str; 2], setting: String| {
            let arguments =
                ["--alter", "--entity-type", entity[0], "--entity-name", entity[1], "--add-config", &setting];
            // A controller that logs everything can be silent for so long that a broker gives a request up.
            let is_changed = || match Tools::at(&access).run("kafka-configs", &arguments) {
                Err(error) if error.contains("the active controller did not respond") => false,
                outcome => outcome.map(|_| true).expect("the administrator may change settings"),
            };
            wait_until("the controller answers", WAIT_TIMEOUT, is_changed);
        };
        alter(["users", "bob"], format!("SCRAM-SHA-512=[password={LATER_PASSWORD}]"));
        alter(
            ["brokers", &node.id.to_string()],
            format!("listener.name.plaintext.ssl.key.password={DYNAMIC_PASSWORD}"),
        );
        secrets.push(create_delegation_token(&access).secret);

        let right = Protection::Scram.identity(Protection::USER, &certificates);
        let wrong = right.password.clone().map(|password| Password { secret: WRONG_PASSWORD.to_owned(), ..password });
        let authenticate = |identity| Tools::at(Access { identity, ..access.clone() }).run("kafka-topics", &["--list"]);
        authenticate(Identity { password: wrong, ..right.clone() }).expect_err("the password is wrong");
        authenticate(right).expect("the password is right");

        let keystore = std::fs::read_to_string(node.setting("ssl.keystore.location").expect("it has a certificate"));
        // The second line of the private key has its secret part.
        secrets.extend(keystore.expect("it can be read").lines().nth(2).map(str::to_owned));
    }
    secrets.extend([TOKEN_KEY, LATER_PASSWORD, WRONG_PASSWORD, DYNAMIC_PASSWORD, STORED_KEY].map(str::to_owned));
    secrets.extend([Protection::ADMINISTRATOR, Protection::USER, "node"].map(|user| Password::of(user, None).secret));

    for words in [
        ["audit: login accepted", "User:alice", "SCRAM-SHA-512"],
        ["audit: login failed", "User:alice", "wrong password"],
        ["audit: changed", "User:admin", "password of User:bob"],
    ] {
        let is_logged = || cluster.nodes.iter().any(|node| !node.lines_with(&words).is_empty());
        wait_until(&format!("a line with {words:?}"), WAIT_TIMEOUT, is_logged);
    }

    cluster.kill_all_at_once();
    for node in &cluster.nodes {
        let log = node.output();
        assert!(log.contains("TRACE") || log.contains("DEBUG"), "the log is verbose");
        for spelling in secrets.iter().flat_map(|secret| spellings(secret)) {
            let line = log.lines().find(|line| line.contains(&spelling));
            assert_eq!(line, None, "node {} has logged {spelling}", node.id);
        }
    }
}

/// A secret as text, in base64, in hexadecimal, and as `Debug` prints bytes.
pub fn spellings(secret: &str) -> [String; 4] {
    let hexadecimal = secret.bytes().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat();
    let numbers = format!("{:?}", secret.as_bytes()).trim_matches(['[', ']']).to_owned();
    [secret.to_owned(), STANDARD_NO_PAD.encode(secret), hexadecimal, numbers]
}
