//! The tokens of each provider on every path: a group's ALLOW and DENY both apply.

use raftsman_testkit::{ProcessCluster, RunningCommand, WAIT_TIMEOUT, http, wait_until_some};
use serde_json::{Value, json};

use super::mock_provider::{MockProvider, Quirk, form_of};
use super::rig::{CONSOLE, PROXY, REGISTRY, add_acls, address, ask, cookie_of, json_of, prepare};
use crate::security::token_issuer::TokenIssuer;

struct Shape {
    quirk: Quirk,
    /// JSON with the group `staff`, or `{}`.
    claims: &'static str,
    /// What the manual asks for, without the prefix `sasl.oauthbearer.`.
    settings: &'static str,
    flags: &'static str,
}

const PLAIN: Shape = Shape { quirk: Quirk::None, claims: r#"{"groups": ["staff"]}"#, settings: "", flags: "" };

macro_rules! shapes {
    ($($provider:ident: $shape:expr,)*) => {
        $(#[test]
        fn $provider() {
            check_every_path(&$shape);
        })*
    };
}

shapes! {
    keycloak: Shape {
        quirk: Quirk::DeniedScope,
        claims: r#"{"realm_access": {"roles": ["staff"]}}"#,
        settings: "groups.claim.name=$.realm_access.roles",
        ..PLAIN
    },
    okta: Shape { quirk: Quirk::ThinIdToken, ..PLAIN },
    signed_user_info: Shape { quirk: Quirk::SignedUserInfo, ..PLAIN },
    dex: Shape { quirk: Quirk::GroupsScope, ..PLAIN },
    entra: Shape {
        quirk: Quirk::ScopeAtRenewal,
        claims: r#"{"roles": ["staff"], "oid": "ann"}"#,
        settings: "groups.claim.name=roles sub.claim.name=oid",
        flags: " --scope api://kafka/use,offline_access",
    },
    auth0: Shape {
        quirk: Quirk::Audience,
        claims: r#"{"https://example.com/groups": ["staff"]}"#,
        settings: "groups.claim.name=https://example.com/groups",
        flags: " --audience kafka",
    },
    cognito: Shape {
        claims: r#"{"cognito:groups": ["staff"], "aud": null}"#,
        settings: "groups.claim.name=cognito:groups expected.audience= allow.unverified.audience=true",
        ..PLAIN
    },
    zitadel: Shape { quirk: Quirk::SecondAudience, claims: r#"{"groups": ["staff"], "aud": ["a", "kafka"]}"#, ..PLAIN },
    kubernetes: Shape { quirk: Quirk::KeySetMediaType, ..PLAIN },
    delimited_groups: Shape { claims: r#"{"groups": "guests, staff"}"#, settings: "groups.claim.delimiter=,", ..PLAIN },
    missing_groups: Shape { claims: "{}", ..PLAIN },
}

struct Rig {
    cluster: ProcessCluster,
    provider: MockProvider,
    home: tempfile::TempDir,
}

impl Rig {
    fn prepare(shape: &Shape) -> Rig {
        let provider =
            MockProvider::start(shape.quirk, serde_json::from_str(shape.claims).expect("the claims are JSON"));
        let mut cluster = prepare(1);
        let (node, url) = (cluster.node(1), &provider.url);
        let common = format!("jwks.endpoint.url={url}/keys expected.issuer={url} expected.audience=kafka");
        for (key, value) in common.split(' ').chain(shape.settings.split(' ')).filter_map(|pair| pair.split_once('=')) {
            node.set(&format!("sasl.oauthbearer.{key}"), value);
        }
        node.set("console.url", &format!("http://{}/", address(node, CONSOLE)));
        for (key, value) in [("issuer", url.as_str()), ("client.id", "console"), ("client.secret", "a secret")] {
            node.set(&format!("console.oidc.{key}"), value);
        }
        Rig { cluster, provider, home: tempfile::tempdir().expect("a directory can be made") }
    }

    /// Ann may use the topic `open` by her name, and `team` by her group, which is denied `salaries`.
    fn start(mut self) -> Rig {
        self.cluster.start_nodes();
        ["open", "team", "salaries"].iter().for_each(|topic| self.cluster.tools().create_topic(topic, 1, 1));
        add_acls(&self.cluster, "--allow-principal User:ann --topic open --topic salaries");
        add_acls(&self.cluster, "--allow-principal Group:staff --topic team");
        add_acls(&self.cluster, "--deny-principal Group:staff --topic salaries");
        self.cluster.nodes[0].wait_for_line(&["the keys of", &self.provider.url, "have changed"]);
        self.run(&format!("profile create work -b {}", self.cluster.nodes[0].client_address)).expect("it is saved");
        self
    }

    fn run(&self, line: &str) -> Result<String, String> {
        let mut command = RunningCommand::start(&Vec::from_iter(line.split(' ')), |command| {
            command.env("XDG_CONFIG_HOME", self.home.path());
        });
        if command.wait(WAIT_TIMEOUT).success() { Ok(command.output()) } else { Err(command.output()) }
    }

    fn log_in(&self, flags: &str) -> Result<String, String> {
        self.run(&format!("login --profile work --plaintext --client-id cli --issuer {}{flags}", self.provider.url))
    }

    /// Makes the next command fetch a new token.
    fn expire_token(&self) {
        let path = self.home.path().join("raftsman/profiles/work.login");
        let mut saved: Value = serde_json::from_slice(&std::fs::read(&path).expect("it exists")).expect("it is JSON");
        saved["tokens"] =
            json!({ "access_token": "old", "refresh_token": "renew", "renew_at_ms": 0, "expires_at_ms": 0 });
        std::fs::write(&path, saved.to_string()).expect("it can be written");
    }

    fn ask(&self, listener: &str, path: &str, header: &str, body: &Value) -> http::Response {
        ask(address(&self.cluster.nodes[0], listener), path, header, body)
    }

    /// Does what the console's page does, and returns the session's cookie.
    fn sign_on(&self) -> String {
        let mut response = self.ask(CONSOLE, "/api/sso-start", "", &json!({ "returnTo": "#/" }));
        for _ in 0..2 {
            let Some(url) = json_of(&response)["url"].as_str().map(str::to_owned) else { break };
            let mut state = self.provider.state();
            state.request = form_of(url.split_once('?').expect("the URL has a query").1);
            let (field, value) = if state.denies_scope() { ("error", "invalid_scope") } else { ("code", "a code") };
            let redirect = json!({ "state": state.request["state"], field: value });
            drop(state);
            response = self.ask(CONSOLE, "/api/sso-finish", &cookie_of(&response), &redirect);
        }
        assert_eq!(json_of(&response)["user"], "ann", "{response:?}");
        cookie_of(&response)
    }

    fn write_in_console(&self, header: &str, topic: &str) -> u16 {
        self.ask(CONSOLE, "/api/record", header, &json!({ "topic": topic })).status
    }
}

fn bearer(provider: &MockProvider) -> String {
    format!("Authorization: Bearer {}", provider.state().access_token())
}

fn check_every_path(shape: &Shape) {
    let rig = Rig::prepare(shape).start();
    let has_group = shape.claims.contains("staff");
    let (session, bearer) = (rig.sign_on(), bearer(&rig.provider));
    let printed = rig.log_in(shape.flags).expect("the login succeeds");
    let groups = printed.split_once("Principal: User:ann\nGroups: ").unwrap_or_else(|| panic!("{printed}")).1;
    assert!(groups.contains(if has_group { "staff" } else { "unknown" }), "{printed}");
    rig.expire_token();
    for (topic, is_allowed) in [("open", true), ("team", has_group), ("salaries", false)] {
        let subject = format!("/subjects/{topic}-value/versions");
        for (listener, header, path, body) in [
            (CONSOLE, &session, "/api/record", json!({ "topic": topic })),
            (CONSOLE, &bearer, "/api/record", json!({ "topic": topic })),
            (PROXY, &bearer, &format!("/topics/{topic}"), json!({ "records": [{ "value": "YQ==" }] })),
            (REGISTRY, &bearer, &subject, json!({ "schema": "\"int\"" })),
        ] {
            let send = || Some(rig.ask(listener, path, header, &body)).filter(|it| it.status < 500);
            let response = wait_until_some(path, WAIT_TIMEOUT, send);
            assert_eq!(response.status, if is_allowed { 200 } else { 403 }, "{topic} at {listener}: {response:?}");
        }
        // Only the broker filters this list, so it shows which groups the console has passed on.
        assert_eq!(
            rig.ask(CONSOLE, "/api/topics", &session, &Value::Null).body.contains(&format!("\"{topic}\"")),
            is_allowed
        );
        for line in [
            format!("consume {topic} --registry none"),
            format!("kafka-configs --profile work --alter --topic {topic} --add-config retention.ms=-1"),
        ] {
            match rig.run(&line) {
                Ok(output) => assert!(is_allowed, "{line}: {output}"),
                Err(error) => assert!(!is_allowed && error.to_lowercase().contains("authoriz"), "{line}: {error}"),
            }
        }
    }
}

#[test]
fn the_console_applies_every_deny_if_user_info_fails() {
    let rig = Rig::prepare(&Shape { quirk: Quirk::BrokenUserInfo, ..PLAIN }).start();
    let session = rig.sign_on();
    assert_eq!(["open", "team", "salaries"].map(|topic| rig.write_in_console(&session, topic)), [200, 403, 403]);
}

#[test]
fn the_console_applies_every_deny_if_user_info_rejects_its_token() {
    let rig = Rig::prepare(&Shape { quirk: Quirk::NoUserInfo, claims: "{}", ..PLAIN }).start();
    let session = rig.sign_on();
    assert_eq!(["open", "salaries"].map(|topic| rig.write_in_console(&session, topic)), [200, 403]);
}

#[test]
fn logging_in_fails_if_the_cluster_rejects_the_token() {
    let mut rig = Rig::prepare(&Shape { quirk: Quirk::Audience, ..PLAIN }).start();
    rig.log_in(" --audience kafka").unwrap();
    let error = rig.log_in(" --audience=").unwrap_err();
    assert!(error.contains("not a JWT") && error.contains("--audience"), "{error}");
    rig.run("topics list").expect("the earlier login is kept");
    rig.cluster.node(1).stop(WAIT_TIMEOUT);
    assert!(rig.log_in("").unwrap_err().contains("it is unknown whether the cluster accepts"));
}

#[test]
fn a_new_key_is_accepted_at_once_and_an_outage_affects_only_its_own_provider() {
    let (mut rig, other) = (Rig::prepare(&PLAIN), MockProvider::start(Quirk::None, json!({})));
    other.state().is_down = true;
    let node = rig.cluster.node(1);
    let listener = format!("PARTNERS://{}", node.free_address());
    for (key, first) in
        [("listeners", listener.as_str()), ("listener.security.protocol.map", "PARTNERS:SASL_PLAINTEXT")]
    {
        node.set(key, &format!("{first},{}", node.setting(key).unwrap()));
    }
    node.set("listener.name.partners.sasl.enabled.mechanisms", "OAUTHBEARER");
    node.set("listener.name.partners.sasl.oauthbearer.jwks.endpoint.url", &format!("{}/keys", other.url));
    node.set("listener.name.partners.sasl.oauthbearer.expected.issuer", &other.url);
    let rig = rig.start();
    rig.log_in("").unwrap();
    let rotate = |key_id| {
        let mut state = rig.provider.state();
        state.issuer = TokenIssuer::new();
        state.issuer.key_id = key_id;
    };
    rotate("second");
    assert_eq!([&rig.provider, &other].map(|provider| rig.write_in_console(&bearer(provider), "open")), [200, 503]);
    rotate("third");
    rig.expire_token();
    rig.run("topics list").unwrap();
    assert!(rig.cluster.nodes[0].lines_with(&["login failed", "PLAINTEXT"]).is_empty());
}

#[test]
fn bearer_tokens_can_be_kept_off_the_http_listeners() {
    let rig = Rig::prepare(&Shape { settings: "http.enable=false", ..PLAIN }).start();
    rig.log_in("").unwrap();
    for (listener, path) in [(CONSOLE, "/api/topics"), (REGISTRY, "/subjects"), (PROXY, "/topics")] {
        assert_eq!(rig.ask(listener, path, &bearer(&rig.provider), &Value::Null).status, 401, "{listener}");
    }
    assert_eq!(rig.write_in_console(&rig.sign_on(), "team"), 200);
}
