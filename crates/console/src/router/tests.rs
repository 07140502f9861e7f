//! Walks all routes as callers without credentials or without permissions.

use std::net::TcpListener;
use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::http::header::{COOKIE, HeaderName, ORIGIN, RETRY_AFTER, SET_COOKIE};
use raftsman_metadata::{Acl, MetadataImage};
use raftsman_net::listener::IsEncrypted;
use raftsman_types::{ScramCredential, ScramMechanism};
use serde_json::{Value, json};
use tempfile::TempDir;
use tower::ServiceExt;

use super::*;
use crate::sample;

const ANONYMOUS: &str = "ANONYMOUS";

/// A request for each data route that needs a user, with its status for a user without permissions.
/// `NAME` stands for a topic or group.
const WALK: &[(&str, &str, u16)] = &[
    ("/identity", "", 200),
    ("/permissions?type=topic&name=NAME", "", 200),
    ("/cluster", "", 200),
    ("/health", "", 502),
    ("/history?topic=NAME", "", 200),
    ("/disks", "", 200),
    ("/broker-settings?id=1", "", 403),
    ("/moves", "", 200),
    ("/integrity", "", 200),
    ("/links", "", 403),
    ("/topics?find=NAME", "", 200),
    ("/topic?name=NAME", "", 403),
    ("/topic-settings?name=NAME", "", 403),
    ("/records?topic=NAME", "", 403),
    ("/record?topic=NAME&partition=0&offset=0", "", 403),
    ("/record", r#"{"topic":"NAME"}"#, 403),
    ("/record-part?topic=NAME&partition=0&offset=0&part=value", "", 403),
    ("/resend-dead-letter?topic=NAME&partition=0&offset=0", "{}", 403),
    ("/schemas?find=NAME", "", 200),
    ("/schema?subject=hidden-NAME", "", 403),
    ("/schema?subject=hidden-NAME", "{}", 403),
    ("/schema-sample?subject=hidden-NAME", "", 403),
    ("/schema-settings?subject=hidden-NAME", "{}", 403),
    // The list comes from brokers, and those of this test do not respond.
    ("/groups?topic=NAME", "", 502),
    ("/group?name=NAME", "", 403),
    ("/clients?topic=NAME", "", 403),
    ("/queues?find=NAME", "", 502),
    ("/queue?name=NAME", "", 403),
    ("/failed-jobs?name=NAME", "", 403),
    ("/redrive?name=NAME", "{}", 403),
    ("/discard?name=NAME", "", 403),
    ("/discard?name=NAME", "{}", 403),
    ("/typed?text=ann", "", 200),
    ("/create-topic?name=NAME", "{}", 403),
    ("/topic-change?name=NAME", "", 403),
    ("/topic-settings?name=NAME", "{}", 403),
    ("/add-partitions?name=NAME", "{}", 403),
    ("/delete-records?name=NAME", "", 403),
    ("/delete-records?name=NAME", "{}", 403),
    ("/delete-topic?name=NAME", "{}", 403),
    ("/reset-offsets?name=NAME", "", 403),
    ("/reset-offsets?name=NAME", "{}", 403),
    ("/delete-group?name=NAME", "", 403),
    ("/delete-group?name=NAME", "{}", 403),
    ("/users", "", 403),
    ("/user?name=NAME", "{}", 403),
    ("/delete-user?name=NAME", "{}", 403),
    ("/acls?topic=NAME", "", 403),
    ("/create-acls", "{}", 403),
    ("/delete-acls", "{}", 403),
    ("/quotas", "", 403),
    ("/quota", "{}", 403),
];

/// Sends a POST if there is a body. `user` is the principal of the connection.
async fn send(router: &Router, user: &str, uri: &str, body: &str, header: Option<(HeaderName, &str)>) -> Response {
    let request = if body.is_empty() { axum::http::Request::get(uri) } else { axum::http::Request::post(uri) };
    let request = header.into_iter().fold(request, |request, (name, value)| request.header(name, value));
    let request = request.header("host", "localhost").header("x-raftsman-console", "1");
    let request = request.extension(Caller::of(Principal::User(user.into()))).extension(IsEncrypted(true));
    router.clone().oneshot(request.body(Body::from(body.to_owned())).unwrap()).await.unwrap()
}

async fn read(response: Response) -> (u16, String) {
    let status = response.status().as_u16();
    (status, String::from_utf8(to_bytes(response.into_body(), usize::MAX).await.unwrap().to_vec()).unwrap())
}

/// A console with a login for alice and an authorizer. Its broker never responds.
fn closed(acls: impl IntoIterator<Item = Acl>) -> (Router, Shared, (TcpListener, TempDir)) {
    let image = sample::image(&[("orders", &[[1, 2, 3]]), ("payroll", &[[1, 2, 3], [2, 3, 1]])]);
    let (broker, log_dir) = (TcpListener::bind("127.0.0.1:0").unwrap(), tempfile::tempdir().unwrap());
    let image = MetadataImage { acls: acls.into_iter().collect(), ..image };
    let parts = sample::closed_console(image, broker.local_addr().unwrap(), log_dir.path(), true);
    (console(parts.clone()), parts, (broker, log_dir))
}

async fn log_in(router: &Router, password: &str) -> Response {
    send(router, ANONYMOUS, "/api/login", &json!({ "name": "alice", "password": password }).to_string(), None).await
}

async fn session(router: &Router) -> String {
    let response = log_in(router, "secret").await;
    let (cookie, attributes) = response.headers()[SET_COOKIE].to_str().unwrap().split_once("; ").unwrap();
    assert_eq!(attributes, "Max-Age=43200; HttpOnly; SameSite=Strict; Secure");
    cookie.to_owned()
}

#[test]
fn the_walk_covers_every_route() {
    let walked: Vec<_> = WALK.iter().filter_map(|(uri, ..)| uri.split('?').next()).collect();
    let (open, checked): (Vec<_>, Vec<_>) =
        data_routes().into_iter().chain(page_routes()).partition(|(.., needs)| matches!(needs, Needs::Nothing));
    assert_eq!(checked.iter().map(|(path, ..)| *path).collect::<Vec<_>>(), walked);
    assert_eq!(
        open.iter().map(|(path, ..)| *path).collect::<Vec<_>>(),
        ["/login", "/logout", "/sso-start", "/sso-finish", "/", "/{file}"]
    );
}

#[tokio::test]
async fn a_user_without_permissions_learns_no_name_and_not_whether_one_exists() {
    let (router, _, _broker) = closed([]);
    let cookie = session(&router).await;
    for &(uri, body, status) in WALK {
        for (user, cookie, status) in [
            (ANONYMOUS, "", 401),
            (ANONYMOUS, "raftsman-session-1=guessed", 401),
            (ANONYMOUS, cookie.as_str(), status),
            ("CN=bob", "", status),
        ] {
            let mut responses = Vec::new();
            for name in ["orders", "missing"] {
                let (uri, body) = (format!("/api{uri}").replace("NAME", name), body.replace("NAME", name));
                let (code, text) = read(send(&router, user, &uri, &body, Some((COOKIE, cookie))).await).await;
                assert!(code == status && !text.contains("payroll"), "{user}, {uri}: {code} {text}");
                let mut response: Value = serde_json::from_str(&text.replace(name, "NAME")).unwrap();
                response["now"] = Value::Null;
                responses.push(response);
            }
            assert!(status == 502 || responses[0] == responses[1], "{user}, {uri}: {responses:?}");
        }
    }
}

/// The changes of the walk, for the topic or group `orders`.
fn changes() -> impl Iterator<Item = (String, String)> {
    let posts = WALK.iter().filter(|(_, body, _)| !body.is_empty());
    posts.map(|(uri, body, _)| (format!("/api{uri}").replace("NAME", "orders"), body.replace("NAME", "orders")))
}

fn permissions_of_alice(operation: Operation) -> [Acl; 3] {
    [Resource::Cluster, Resource::Topic("*"), Resource::Group("*")].map(|on| Acl::allow("alice", operation, on))
}

#[tokio::test]
async fn no_change_passes_a_read_only_console_another_site_or_the_right_to_look() {
    let (writable, parts, (broker, _log_dir)) = closed(permissions_of_alice(Operation::All));
    let (looking, _, _broker) = closed([Describe, DescribeConfigs].into_iter().flat_map(permissions_of_alice));
    let (image, log_dir) = ((*parts.metadata.load()).clone(), tempfile::tempdir().unwrap());
    let read_only = console(sample::closed_console(image, broker.local_addr().unwrap(), log_dir.path(), false));
    for (uri, body) in changes() {
        let uri = uri.replace("hidden-", "");
        assert_ne!(send(&writable, "alice", &uri, &body, None).await.status(), 403, "{uri}");
        let mut rejections =
            vec![(&read_only, None, "is read-only"), (&writable, Some((ORIGIN, "http://other.example")), "cross-site")];
        // The registry authorizes changes to subjects, and this test's registry has no ACLs.
        if !uri.contains("subject=") {
            rejections.push((&looking, None, "needs the permission"));
        }
        for (router, header, reason) in rejections {
            let (status, text) = read(send(router, "alice", &uri, &body, header).await).await;
            assert!(status == 403 && text.contains(reason), "{uri}: {status} {text}");
        }
    }
}

#[tokio::test]
async fn permissions_follow_the_acls() {
    let (router, _, _broker) = closed([
        Acl::allow("alice", Delete, Resource::Topic("orders")),
        Acl::allow("alice", Read, Resource::Group("g")),
    ]);
    for (query, expected) in [
        ("topic&name=orders", json!(["Delete"])),
        ("topic&name=payroll", json!([])),
        ("any-topic", json!(["Delete"])),
        ("group&name=g", json!(["Read"])),
        ("cluster", json!([])),
    ] {
        let (_, text) = read(send(&router, "alice", &format!("/api/permissions?type={query}"), "", None).await).await;
        assert_eq!(text, json!({ "operations": expected }).to_string(), "{query}");
    }
}

#[tokio::test]
async fn a_discard_needs_a_selection() {
    let (router, _, _broker) = closed(permissions_of_alice(Operation::All));
    for body in ["{}", r#"{"selection":null}"#] {
        assert_eq!(send(&router, "alice", "/api/discard?name=jobs", body, None).await.status(), 400);
    }
}

#[tokio::test]
async fn a_reset_needs_the_right_on_each_of_its_topics() {
    let (router, _, _broker) =
        closed([Resource::Group("g"), Resource::Topic("orders")].map(|on| Acl::allow("alice", Read, on)));
    for hidden in ["payroll", "missing"] {
        let offsets = ["orders", hidden].map(|topic| json!({ "topic": topic, "partition": 0, "offset": 0 }));
        let body = json!({ "offsets": offsets }).to_string();
        assert_eq!(send(&router, "alice", "/api/reset-offsets?name=g", &body, None).await.status(), 403);
    }
}

#[tokio::test]
async fn lists_and_totals_have_only_what_the_user_may_describe() {
    let (router, _, _broker) = closed([Acl::allow("alice", Describe, Resource::Topic("orders"))]);
    let ask = async |uri| read(send(&router, "alice", uri, "", None).await).await;
    let cluster: Value = serde_json::from_str(&ask("/api/cluster").await.1).unwrap();
    assert_eq!([&cluster["topics"], &cluster["partitions"], &cluster["brokers"][1]["replicas"]], [1, 1, 1]);
    let topics: Value = serde_json::from_str(&ask("/api/topics").await.1).unwrap();
    assert_eq!((&topics["found"], &topics["topics"][0]["name"]), (&json!(1), &json!("orders")));
    for uri in ["/api/records?topic=orders", "/api/record?topic=orders", "/api/topic-settings?name=orders"] {
        assert_eq!(ask(uri).await.0, 403, "{uri}");
    }
    assert_eq!(send(&router, "alice", "/api/record", r#"{"topic":"orders"}"#, None).await.status(), 403);
}

#[tokio::test]
async fn a_session_ends_with_a_logout_or_a_new_password() {
    let (router, parts, _broker) = closed([]);
    let status = async |uri, body, cookie: &String| {
        send(&router, ANONYMOUS, uri, body, Some((COOKIE, cookie.as_str()))).await.status().as_u16()
    };
    let (first, second) = (session(&router).await, session(&router).await);
    assert_eq!(status("/api/logout", "{}", &first).await, 200);
    assert_eq!((status("/api/topics", "", &first).await, status("/api/topics", "", &second).await), (401, 200));
    let mut image = (*parts.metadata.load()).clone();
    let credential =
        ScramCredential { salt: vec![1], iterations: 4096, stored_key: vec![2], server_key: vec![3], generation: 0 };
    image.scram_users.insert(("alice".into(), ScramMechanism::Sha512), Arc::new(credential));
    parts.metadata.publish(Arc::new(image));
    assert_eq!(status("/api/topics", "", &second).await, 401);
}

#[tokio::test]
async fn wrong_passwords_get_no_cookie_and_soon_no_check() {
    let (router, _, _broker) = closed([]);
    for guess in 0.. {
        let response = log_in(&router, "guess").await;
        assert!(guess < 100 && !response.headers().contains_key(SET_COOKIE));
        if response.status() != 401 {
            assert!(response.status() == 429 && response.headers().contains_key(RETRY_AFTER));
            break;
        }
    }
}
