//! The console, the command line and Confluent's serializers with npm's `oidc-provider`.

use std::os::unix::fs::PermissionsExt;

use raftsman_testkit::{
    Need, Password, RunningCommand, WAIT_TIMEOUT, http, python, require, wait_until, wait_until_some,
};
use serde_json::{Value, json};

use super::provider::{CLIENT_SECRET, Company};
use super::rig::{CONSOLE, REGISTRY, add_acls, address, ask, cookie_of, json_of, prepare};
use crate::compat::browser::Browser;
use crate::compat::clients::succeed;
use crate::security::token_issuer::TokenIssuer;

fn console(company: &Company, path: &str, header: &str, body: &Value) -> http::Response {
    ask(address(&company.cluster.nodes[0], CONSOLE), &format!("/api/{path}"), header, body)
}

/// Returns the cookie of a new login, and the provider's redirect.
fn begin(company: &Company) -> (String, Value) {
    let started = console(company, "sso-start", "", &json!({ "returnTo": "#/" }));
    (cookie_of(&started), company.visit(json_of(&started)["url"].as_str().expect("the provider's URL")))
}

#[test]
#[ignore = "needs Chromium and Node.js"]
fn chromium_logs_in_below_a_sub_path_with_300_groups() {
    require(&[Need::Chromium]);
    let company = Company::start();
    let mut browser = Browser::start();
    browser.call("Security.setIgnoreCertificateErrors", json!({ "ignore": true }));
    let topics = format!("{}#/topics", company.console_url);
    browser.open(&topics);
    browser.wait_for("single sign-on");
    browser.click_and_load("Log in with single sign-on");
    browser.click_and_load("Sign in");
    browser.wait_for("orders");
    assert_eq!(
        browser.evaluate("[location.href, document.body.innerText.includes('salaries')]"),
        json!([topics, false])
    );
    browser.click("ann");
    for words in ["User:ann", "Groups: 300", "Group:staff", "nonce"] {
        browser.wait_for(words);
    }
    browser.click("Close");
    browser.click_and_load("Log out");
    company.set(&json!({ "groups": ["guests"] }));
    browser.click_and_load("Log in with single sign-on");
    browser.wait_for("Groups: guests");
    assert_eq!(browser.evaluate("location.search"), "");
    browser.complaints.retain(|complaint| !complaint.contains("Failed to load resource"));
    assert!(browser.complaints.is_empty(), "{:?}", browser.complaints);
}

#[test]
#[ignore = "needs Node.js"]
fn wrong_redirects_and_id_tokens_are_rejected_with_their_cause() {
    let company = Company::start();
    let node = &company.cluster.nodes[0];
    add_acls(&company.cluster, "--allow-principal User:* --deny-principal Group:guests --topic public");
    let assert_rejected = |cookie: &str, redirect: &Value, cause: &str| {
        let response = console(&company, "sso-finish", cookie, redirect);
        assert!(matches!(response.status, 401 | 403) && response.body.contains(cause), "{cause}: {response:?}");
        assert!(!response.head.contains("raftsman-session"), "{response:?}");
        node.wait_for_line(&["login failed", "OIDC", cause]);
    };
    let (cookie, redirect) = begin(&company);
    assert_rejected("", &redirect, "no login in progress");
    for (field, value, cause) in [
        ("state", json!("other"), "the state"),
        ("iss", json!("other"), "from the issuer"),
        ("iss", Value::Null, "from the issuer"),
        ("error", json!("access_denied"), "access_denied"),
        // PKCE binds a code to the login that asked for it.
        ("code", begin(&company).1["code"].clone(), "invalid_grant"),
    ] {
        let mut changed = redirect.clone();
        changed[field] = value;
        assert_rejected(&cookie, &changed, cause);
    }
    let session = cookie_of(&console(&company, "sso-finish", &cookie, &redirect));
    let write = |topic| console(&company, "record", &session, &json!({ "topic": topic })).status;
    assert_eq!(["orders", "salaries"].map(write), [200, 403]);
    assert_rejected(&cookie, &redirect, "already used");
    for (claims, cause) in [
        (json!({ "nonce": "other" }), "nonce is"),
        (json!({ "nonce": null }), "nonce is"),
        (json!({ "aud": "cli" }), "audience"),
        (json!({ "aud": ["console", "cli"] }), "audience"),
        (json!({ "azp": "cli" }), "(azp)"),
        (json!({ "iss": format!("{}/", company.issuer) }), "issuer is"),
        (json!({ "exp": 1 }), "token expired"),
        (json!({ "iat": 1e11 }), "in the future"),
        (json!({ "sub": "node" }), "node is reserved"),
        (json!({ "sub": "ANONYMOUS" }), "ANONYMOUS is reserved"),
        (json!({ "groups": ["guests"] }), "no ACL allows"),
        (json!({}), "not signed"),
    ] {
        company.set(&json!({ "claims": claims, "isUnsigned": cause == "not signed" }));
        let (cookie, redirect) = begin(&company);
        assert_rejected(&cookie, &redirect, cause);
    }
    for address in ["https://other.example/#/", "//other.example", "/\\other.example", "javascript:0"] {
        assert_eq!(console(&company, "sso-start", "", &json!({ "returnTo": address })).status, 400, "{address}");
    }
    for secret in [CLIENT_SECRET, "proxy-secret", "eyJhbGci", redirect["code"].as_str().unwrap()] {
        assert!(!node.output().contains(secret), "the log has {secret}");
    }
}

#[test]
#[ignore = "needs Node.js"]
fn a_console_without_a_groups_claim_admits_nobody_once_a_group_is_denied() {
    let mut company = Company::prepare();
    company.cluster.node(1).unset("sasl.oauthbearer.groups.claim.name");
    company.cluster.start_nodes();
    add_acls(&company.cluster, "--allow-principal User:ann --topic orders");
    let log_in = || {
        let (cookie, redirect) = begin(&company);
        console(&company, "sso-finish", &cookie, &redirect)
    };
    let session = cookie_of(&wait_until_some("a login", WAIT_TIMEOUT, || Some(log_in()).filter(|it| it.status == 200)));
    add_acls(&company.cluster, "--deny-principal Group:staff --topic orders");
    let is_rejected = |response: http::Response| response.status == 401 && response.body.contains("groups.claim.name");
    wait_until("the session to end", WAIT_TIMEOUT, || is_rejected(console(&company, "topics", &session, &Value::Null)));
    assert!(is_rejected(log_in()));
}

#[test]
#[ignore = "needs Node.js"]
fn a_node_starts_and_accepts_passwords_while_the_provider_is_stalled() {
    let mut company = Company::prepare();
    company.set(&json!({ "isStalled": true }));
    // A node that waited for its first request would never start.
    company.cluster.node(1).set("sasl.login.connect.timeout.ms", "3600000");
    company.cluster.start_nodes();
    let password = json!({ "name": "admin", "password": Password::of("admin", None).secret });
    assert_eq!(console(&company, "login", "", &password).status, 200);
    let bearer = |issuer| format!("Authorization: Bearer {}", TokenIssuer::new().token_with("iss", &json!(issuer)));
    let statuses =
        [&company.issuer, "other"].map(|issuer| console(&company, "topics", &bearer(issuer), &Value::Null).status);
    assert_eq!(statuses, [503, 401]);
    company.set(&json!({ "isStalled": false, "user": "admin" }));
    company.wait_for_keys();
    let (cookie, redirect) = begin(&company);
    assert_eq!(console(&company, "sso-finish", &cookie, &redirect).status, 200);
}

#[test]
fn settings_that_would_fail_open_prevent_startup() {
    for (key, value, cause) in [
        ("authorizer.class.name", "", "needs enforced ACLs"),
        ("authorizer.log.only", "true", "needs enforced ACLs"),
        ("console.login.enable", "false", "console.oidc.issuer is set"),
        ("console.oidc.issuer", "", "single sign-on needs"),
        ("console.url", "http://console.example/", "console.url must be an https"),
        ("console.oidc.groups.claim.name", "$.roles[*]", "path of names"),
        ("console.oidc.ca.location", "no-such.pem", "no-such.pem"),
        ("sasl.oauthbearer.proxy.url", "user:hidden@127.0.0.1", "must have the form"),
    ] {
        let mut cluster = prepare(1);
        let node = cluster.node(1);
        node.unset("listener.name.plaintext.sasl.enabled.mechanisms");
        let url = &format!("https://{}", node.free_address());
        for (key, value) in [
            ("console.oidc.client.id", "a"),
            ("console.oidc.client.secret", "hidden"),
            ("console.oidc.issuer", url),
            ("console.url", url),
            (key, value),
        ] {
            node.set(key, value);
        }
        let output = node.start_expecting_failure();
        assert!(output.contains(cause) && !output.contains("hidden"), "{key}: {output}");
    }
}

#[test]
#[ignore = "needs Node.js"]
fn after_the_device_flow_commands_need_no_flags_and_renew_the_token_once() {
    let company = Company::start();
    let start = |line: &str| {
        RunningCommand::start(&Vec::from_iter(line.split(' ')), |command| {
            command.env("XDG_CONFIG_HOME", company.home.path());
        })
    };
    let finish = |mut command: RunningCommand| match command.wait(WAIT_TIMEOUT).success() {
        true => Ok(command.output()),
        false => Err(command.output()),
    };
    let run = |line: &str| finish(start(line));
    let node = &company.cluster.nodes[0];
    run(&format!("profile create work -b {}", node.client_address)).unwrap();
    let sign_on = format!(
        "login --profile work --plaintext --client-id cli --ca-file {} --proxy {} --issuer {}",
        company.ca_file,
        company.proxy_url(),
        company.issuer
    );
    assert!(run(&format!("{sign_on}/")).unwrap_err().contains("but the configured one is"));
    let mut sign_on = start(&sign_on);
    company.visit(&sign_on.wait_for("the address", WAIT_TIMEOUT, |text| {
        Some(text.split_once("Or open ")?.1.split_once(' ')?.0.to_owned())
    }));
    assert!(finish(sign_on).unwrap().contains("Principal: User:ann"));

    let path = company.home.path().join("raftsman/profiles/work.login");
    assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    let mut saved: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    let [renewal, expiry] = ["renew_at_ms", "expires_at_ms"].map(|key| saved["tokens"][key].as_i64().unwrap());
    assert_eq!(expiry - renewal, 30_000, "until then, commands do not depend on the provider");
    saved["tokens"]["renew_at_ms"] = 0.into();
    std::fs::write(&path, saved.to_string()).unwrap();
    company.set(&json!({ "isStalled": true }));
    let listed = run("topics list").unwrap();
    assert!(listed.contains("Waiting for the identity provider") && listed.contains("orders"), "{listed}");
    company.set(&json!({ "isStalled": false }));
    saved["tokens"]["expires_at_ms"] = 0.into();
    saved["tokens"]["access_token"] = "outdated".into();
    std::fs::write(&path, saved.to_string()).unwrap();
    for listed in ["topics list"; 4].map(start).map(finish).map(Result::unwrap) {
        assert!(listed.contains("orders") && !listed.contains("salaries") && !listed.contains("WARN"), "{listed}");
    }
    assert_eq!(company.set(&json!({}))["renewals"], 1);

    let bearer = format!("Authorization: Bearer {}", run("login --print-token").unwrap());
    let schema = json!({ "schema": "\"int\"" });
    assert_eq!(ask(address(node, REGISTRY), "/subjects/orders-value/versions", &bearer, &schema).status, 200);
    assert!(run("schemas list").unwrap().contains("orders-value"));
    run("logout").unwrap();
    assert_eq!(company.set(&json!({}))["revocations"], 1);
    assert!(run("topics list").unwrap_err().contains("raftsman login --profile work"));
    run("profile delete work --yes").unwrap();
    assert!(!path.exists());
}

#[test]
#[ignore = "needs Python and Node.js"]
fn confluents_serializers_authenticate_with_tokens() {
    require(&[Need::Python]);
    let company = Company::start();
    let mut script = python("security/identity/serializers.py");
    script.args([
        format!("http://{}", address(&company.cluster.nodes[0], REGISTRY)),
        format!("{}/token", company.issuer),
    ]);
    script.env("SSL_CERT_FILE", &company.ca_file);
    assert_eq!(succeed(script), "hello\n403\n");
}
