//! The console and the metrics of a secured cluster whose nodes are no super users.

use std::net::SocketAddr;

use base64::prelude::{BASE64_STANDARD, Engine};
use raftsman_client::NewTopic;
use raftsman_testkit::{ClusterOptions, Password, ProcessCluster, Protection, WAIT_TIMEOUT, http, wait_until};
use serde_json::json;

const NO_HEADER: &str = "Accept: */*";

/// The status and the whole response. A request with a body is a POST.
fn ask(address: SocketAddr, path: &str, header: &str, body: &str) -> (u16, String) {
    let method = if body.is_empty() { "GET" } else { "POST" };
    let headers = &format!("X-Raftsman-Console: 1\n{header}");
    let response = http::Request { method, path, headers, body }.send(address);
    (response.status, format!("{}\n\n{}", response.head, response.body))
}

/// The header with the session's cookie.
fn log_in(console: SocketAddr, user: &str) -> String {
    let login = json!({ "name": user, "password": Password::of(user, None).secret }).to_string();
    let (_, response) = ask(console, "/api/login", NO_HEADER, &login);
    let cookie = response.lines().find_map(|line| line.strip_prefix("set-cookie: ")?.split(';').next());
    format!("Cookie: {}", cookie.unwrap_or_else(|| panic!("no cookie in {response}")))
}

/// The nodes' own user may describe neither the topics nor the groups.
fn charts_and_findings_have_only_what_the_user_may_describe(
    cluster: &ProcessCluster,
    console: SocketAddr,
    alice: &str,
    admin: &str,
) {
    cluster.allow(Protection::USER, &["--operation", "Describe", "--group", "charted"]);
    let record = json!({ "topic": "payroll", "partition": 0 }).to_string();
    assert_eq!(ask(console, "/api/record", admin, &record).0, 200);
    let offsets = ["orders", "payroll"].map(|topic| json!({ "topic": topic, "partition": 0, "offset": 0 }));
    let reset = json!({ "offsets": offsets }).to_string();
    for path in ["/api/reset-offsets?name=private", "/api/reset-offsets?name=charted"] {
        wait_until("the offsets to be committed", WAIT_TIMEOUT, || ask(console, path, admin, &reset).0 == 200);
    }
    let get = |path: &str, user: &str| ask(console, path, user, "").1;
    for (user, lag, group) in [(admin, 2, "private"), (admin, 2, "charted"), (alice, 1, "charted")] {
        let expected = format!(r#"{lag}.0],"name":"{group}""#);
        wait_until(&expected, WAIT_TIMEOUT, || get("/api/history", user).contains(&expected));
    }
    assert!(!get("/api/history", alice).contains("private"));
    for path in ["/api/history?group=private", "/api/history?topic=payroll"] {
        let response = get(path, alice);
        let (_, values) = response.split_once(r#""groups""#).expect("it is a history");
        assert!(!values.contains('.'), "{path} has a lag or rate: {response}");
    }
    for (user, words) in [(alice, "needs Describe on the cluster"), (admin, r#""spareNodes":0"#)] {
        wait_until(words, WAIT_TIMEOUT, || get("/api/health", user).contains(words));
    }
}

/// Alice may read and write the topic `orders`, and nothing of `payroll`.
fn a_subject_has_the_permissions_of_its_topic(cluster: &ProcessCluster, console: SocketAddr, alice: &str, admin: &str) {
    let configs = [("cleanup.policy".to_owned(), "compact".to_owned())].into();
    cluster.tools().create(&NewTopic {
        name: "_schemas".to_owned(),
        partitions: Some(1),
        configs,
        ..NewTopic::default()
    });
    let key = json!({ "keytype": "SCHEMA", "subject": "payroll-value", "version": 1, "magic": 1 }).to_string();
    let value = json!({ "subject": "payroll-value", "version": 1, "id": 1, "schema": "\"int\"" }).to_string();
    let schema = json!({ "topic": "_schemas", "key": { "text": key }, "value": { "text": value } }).to_string();
    wait_until("the schema to be written", WAIT_TIMEOUT, || ask(console, "/api/record", admin, &schema).0 == 200);
    let value = json!({ "json": { "subject": "payroll-value", "text": "987654" } });
    let record = json!({ "topic": "orders", "partition": 0, "value": value }).to_string();
    for (user, may_read) in [(admin, true), (alice, false)] {
        let (status, response) = ask(console, "/api/record", user, &record);
        assert_eq!(status, if may_read { 200 } else { 403 }, "{response}");
        for (path, secret) in [
            ("/api/schemas", "payroll"),
            ("/api/schema?subject=payroll-value", "AVRO"),
            ("/api/record?topic=orders&partition=0&offset=1", "\"987654\""),
            ("/api/record-part?topic=orders&partition=0&offset=1&part=value&decoded=1", "987654"),
            ("/api/records?topic=orders&text=987654", "\"offset\":1"),
        ] {
            let (_, response) = ask(console, path, user, "");
            assert_eq!(response.contains(secret), may_read, "{path}: {response}");
        }
    }
}

/// The nodes' own user may do none of this. Brokers take the console's requests in turn.
fn changes_are_made_in_the_name_of_the_user(cluster: &ProcessCluster, console: SocketAddr, alice: &str) {
    cluster.allow(Protection::USER, &["--operation", "All", "--topic", "drafts", "--group", "readers"]);
    let offsets = r#"{"offsets":[{"topic":"orders","partition":0,"offset":1}]}"#;
    let stale =
        r#"{"offsets":[{"topic":"orders","partition":0,"offset":0},{"topic":"orders","partition":9,"offset":0}]}"#;
    for (path, body, status, words) in [
        ("create-topic?name=other", "{}", 403, "needs the permission Create"),
        ("create-topic?name=drafts", r#"{"partitions":1}"#, 200, ""),
        ("create-topic?name=drafts", "{}", 409, "already exists"),
        ("topic-settings?name=drafts", r#"{"retention.ms":"soon"}"#, 400, "retention.ms"),
        ("add-partitions?name=drafts", r#"{"total":2}"#, 200, ""),
        ("delete-records?name=drafts", r#"{"0":-1}"#, 400, "negative"),
        ("delete-topic?name=drafts", "{}", 200, ""),
        ("reset-offsets?name=readers", offsets, 200, ""),
        ("reset-offsets?name=readers", offsets, 409, "has committed other offsets meanwhile"),
        ("reset-offsets?name=readers", stale, 404, "no partition 9"),
        ("reset-offsets?name=readers&to=shift&value=-5", "", 200, "-4 is before the start"),
        ("reset-offsets?name=readers&to=latest&topic=payroll", "", 403, "needs the permission Describe"),
        ("delete-group?name=readers", "{}", 200, ""),
    ] {
        let (code, response) = ask(console, &format!("/api/{path}"), alice, body);
        assert!(code == status && response.contains(words), "{path}: {response}");
    }
}

#[test]
fn without_an_authorizer_the_audit_log_still_names_the_user() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[("console.write.enable", "true")]));
    let _certificates = cluster.close(Protection::Scram);
    let console = cluster.node(1).free_address();
    cluster.node(1).set("console.listener", &console.to_string());
    cluster.node(1).unset("authorizer.class.name");
    cluster.node(1).unset("super.users");
    cluster.start_nodes();
    let alice = log_in(console, Protection::USER);
    let password = r#"{"password":"another","mechanisms":["SCRAM-SHA-512"]}"#;
    let offsets = r#"{"offsets":[{"topic":"drafts","partition":0,"offset":0}]}"#;
    for (path, body, line) in [
        ("/api/create-topic?name=drafts", "{}", "drafts"),
        ("/api/delete-records?name=drafts", r#"{"0":0}"#, "deleted records of topic drafts"),
        ("/api/reset-offsets?name=readers", offsets, "reset offsets of group readers for topic drafts"),
        ("/api/delete-group?name=readers", "{}", "deleted group readers"),
        ("/api/user?name=alice", password, "password of User:alice"),
    ] {
        let (status, response) = ask(console, path, &alice, body);
        assert_eq!(status, 200, "{response}");
        cluster.node(1).wait_for_line(&["audit: changed", "User:alice", line]);
    }
}

#[test]
fn changing_a_compatibility_level_needs_more_than_read_permission() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[("console.write.enable", "true")]));
    let _certificates = cluster.close(Protection::Scram);
    let (console, registry) = (cluster.node(1).free_address(), cluster.node(1).free_address());
    cluster.node(1).set("console.listener", &console.to_string());
    cluster.node(1).set("schema.registry.listener", &registry.to_string());
    cluster.start_nodes();
    cluster.allow(Protection::USER, &["--operation", "Read", "--topic", "orders"]);
    let (alice, admin) = (log_in(console, Protection::USER), log_in(console, Protection::ADMINISTRATOR));
    let login = format!("{}:{}", Protection::ADMINISTRATOR, Password::of(Protection::ADMINISTRATOR, None).secret);
    let credentials = format!("Content-Type: application/json\nAuthorization: Basic {}", BASE64_STANDARD.encode(login));
    let (status, response) = ask(registry, "/subjects/orders-value/versions", &credentials, r#"{"schema":"\"int\""}"#);
    assert_eq!(status, 200, "{response}");
    for (user, expected) in [(&alice, 403), (&admin, 200)] {
        let change = r#"{"compatibility":"FULL_TRANSITIVE"}"#;
        let (status, response) = ask(console, "/api/schema-settings?subject=orders-value", user, change);
        assert_eq!(status, expected, "{response}");
        let (status, response) = ask(console, "/api/schema?subject=orders-value", &alice, "");
        assert_eq!((status, response.contains("FULL_TRANSITIVE")), (200, expected == 200), "{response}");
    }
}

#[test]
fn the_console_has_the_permissions_of_its_user() {
    let settings = [("console.write.enable", "true"), ("metrics.bearer.token", "for-prometheus")];
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(2, &settings));
    let _certificates = cluster.close(Protection::Scram);
    let (console, health) = (cluster.node(1).free_address(), cluster.node(1).free_address());
    cluster.node(1).set("console.listener", &console.to_string());
    cluster.node(1).set("health.listener", &health.to_string());
    cluster.node(2).set("console.listener", "none");
    cluster.start_nodes();
    for topic in ["orders", "payroll"] {
        cluster.tools().create_topic(topic, 2, 2);
    }
    cluster.allow(Protection::USER, &["--operation", "Read", "--operation", "Write", "--topic", "orders"]);

    assert_eq!(ask(console, "/api/topics", NO_HEADER, "").0, 401);
    let (alice, admin) = (log_in(console, Protection::USER), log_in(console, Protection::ADMINISTRATOR));
    assert!(ask(console, "/api/topics", &admin, "").1.contains("payroll"));
    let (_, topics) = ask(console, "/api/topics", &alice, "");
    assert!(topics.contains("orders") && !topics.contains("payroll"), "{topics}");
    // The nodes' own user may neither write nor read these topics.
    for (topic, status) in [("orders", 200), ("payroll", 403)] {
        for partition in 0..2 {
            let record = json!({ "topic": topic, "partition": partition, "value": { "text": "by hand" } });
            let (written, response) = ask(console, "/api/record", &alice, &record.to_string());
            assert_eq!(written, status, "{response}");
            let path = format!("/api/record?topic={topic}&partition={partition}&offset=0");
            let (read, response) = ask(console, &path, &alice, "");
            assert_eq!((read, response.contains("by hand")), (status, status == 200), "{response}");
            let original = json!({ "topic": topic, "partition": partition, "offset": 99 });
            let resent = json!({ "topic": "orders", "original": original, "value": { "copy": "value" } });
            let (copied, response) = ask(console, "/api/record", &alice, &resent.to_string());
            assert_eq!(copied, if status == 200 { 404 } else { 403 }, "resending needs Read: {response}");
        }
    }
    cluster.node(1).wait_for_line(&["User:alice", "Write", "payroll"]);
    charts_and_findings_have_only_what_the_user_may_describe(&cluster, console, &alice, &admin);
    a_subject_has_the_permissions_of_its_topic(&cluster, console, &alice, &admin);
    changes_are_made_in_the_name_of_the_user(&cluster, console, &alice);

    let change = ["--alter", "--entity-type", "users", "--entity-name", Protection::USER, "--add-config"];
    let change = [&change[..], &["SCRAM-SHA-512=[password=another]"]].concat();
    cluster.tools().run("kafka-configs", &change).expect("the administrator may change passwords");
    wait_until("the session to end", WAIT_TIMEOUT, || ask(console, "/api/topics", &alice, "").0 == 401);

    assert_eq!((ask(health, "/health", NO_HEADER, "").0, ask(health, "/metrics", NO_HEADER, "").0), (200, 401));
    let (status, metrics) = ask(health, "/metrics", "Authorization: Bearer for-prometheus", "");
    assert_eq!(status, 200);
    assert!(metrics.contains("raftsman_certificate_expiry_time_seconds{listener="), "{metrics}");
}
