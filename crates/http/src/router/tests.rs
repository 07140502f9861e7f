use std::time::{Duration, SystemTime};

use axum::body::{Body, to_bytes};
use axum::http::Request;
use axum::http::header::AUTHORIZATION;
use raftsman_config::BearerToken;
use raftsman_metadata::{Authorizer, AuthorizerSettings};
use raftsman_net::listener::IsEncrypted;
use raftsman_net::{KeySource, KeysAtStartup, Provider, ProviderTimeouts, SaslServer, SaslSettings};
use raftsman_types::{Caller, Principal};
use tempfile::TempDir;
use tokio::sync::watch;
use tower::ServiceExt;

use super::*;
use crate::health::Status;
use crate::metrics::Measured;

const ANONYMOUS: &str = "ANONYMOUS";

/// Returns the status and the body. `user` is the principal of the connection.
async fn get(router: &Router, user: &str, uri: &str, authorization: &str) -> (u16, String) {
    let request = Request::get(uri).header(AUTHORIZATION, authorization);
    let request = request.extension(Caller::of(Principal::User(user.into()))).extension(IsEncrypted(true));
    let (head, body) = router.clone().oneshot(request.body(Body::empty()).unwrap()).await.unwrap().into_parts();
    (head.status.as_u16(), String::from_utf8_lossy(&to_bytes(body, usize::MAX).await.unwrap()).into_owned())
}

fn node(authorizer: Authorizer, token: Option<&str>) -> NodeHandles {
    let (_, status) = watch::channel(Status { is_ready: true, ..Status::default() });
    let measured = Measured {
        node_id: 1,
        conditions: Default::default(),
        started: SystemTime::now(),
        last_backup_ms: Default::default(),
        broker: None,
        networks: Vec::new(),
        certificates: Vec::new(),
        controller: None,
        proxy: None,
    };
    NodeHandles { status, measured, authorizer, metrics_token: token.map(BearerToken::new), sasl: Vec::new() }
}

#[test]
fn the_tests_below_cover_every_route() {
    let of_health = health_routes(&node(Authorizer::NONE, None)).into_iter().map(|(path, _)| path);
    assert_eq!(of_health.collect::<Vec<_>>(), ["/health", "/ready", "/serving", "/in-sync", "/metrics"]);
}

#[tokio::test]
async fn metrics_need_the_token_or_a_user_with_the_right() {
    let closed =
        Authorizer::standard(AuthorizerSettings { super_users: ["admin".into()].into(), ..Default::default() });
    for (authorizer, token, user, header, status) in [
        (&Authorizer::NONE, None, ANONYMOUS, "", 200),
        (&Authorizer::NONE, Some("secret"), ANONYMOUS, "", 401),
        (&Authorizer::NONE, Some("secret"), ANONYMOUS, "Bearer secre", 401),
        (&closed, Some("secret"), ANONYMOUS, "bearer secret", 200),
        (&closed, Some("secret"), "bob", "Bearer ", 403),
        (&closed, Some("secret"), "admin", "", 200),
        (&closed, None, ANONYMOUS, "Bearer ", 403),
    ] {
        let router = health(node(authorizer.clone(), token));
        let (code, text) = get(&router, user, "/metrics", header).await;
        let expected = if status == 200 { "raftsman_node_ready 1\n" } else { "metrics.bearer.token" };
        assert!(code == status && text.contains(expected), "{user}, {header:?}: {code} {text}");
        for path in ["/health", "/ready", "/serving", "/in-sync"] {
            let (code, text) = get(&router, user, path, "").await;
            assert!(code == 200 && text.starts_with("ready\n"), "{path}: {code} {text}");
        }
        assert_eq!(get(&router, user, "/api/records", "").await.0, 404);
    }
}

#[tokio::test]
async fn only_a_browser_needs_a_known_host_name_and_only_for_metrics() {
    let router = health(node(Authorizer::NONE, None));
    for (path, header, status) in
        [("/metrics", "accept-language", 403), ("/metrics", "accept", 200), ("/ready", "accept-language", 200)]
    {
        let request = Request::get(path).header("host", "other.example:8080").header(header, "*");
        let request = request.extension(Caller::of(Principal::anonymous())).body(Body::empty()).unwrap();
        assert_eq!(router.clone().oneshot(request).await.unwrap().status(), status, "{path} with {header}");
    }
}

#[tokio::test]
async fn a_node_without_signing_keys_stops_a_rollout_but_serves() {
    let (directory, timeout) = (TempDir::new().unwrap(), Duration::from_secs(60));
    let timeouts =
        ProviderTimeouts { connect_timeout: timeout, read_timeout: timeout, backoff: timeout, max_backoff: timeout };
    let provider = Provider::new(&format!("file:{}/missing", directory.path().display()), |_| None, timeouts).unwrap();
    let token_keys = Some(KeySource { provider, refresh: timeout, at_startup: KeysAtStartup::InBackground });
    let server = SaslServer::start(SaslSettings { token_keys, ..SaslSettings::plain(&[]) }).unwrap();
    let router = health(NodeHandles { sasl: vec![Arc::new(server)], ..node(Authorizer::NONE, None) });
    for (path, status) in [("/health", 200), ("/serving", 200), ("/ready", 503), ("/in-sync", 503)] {
        assert_eq!(get(&router, ANONYMOUS, path, "").await.0, status, "{path}");
    }
}
