//! All routes of a node. Each listener serves only its own part, because the console shows records
//! and `health.listener` is open to every monitoring system.

use axum::Router;
use axum::middleware::from_fn_with_state;
use axum::routing::get;

use crate::console::{Shared, brokers, cluster, groups, page, produce, protect, records, topics, unknown_request};
use crate::health::{self, NodeHandles};

pub(crate) fn health(node: NodeHandles) -> Router {
    Router::new()
        .route("/health", get(health::health))
        .route("/ready", get(health::ready))
        .route("/serving", get(health::serving))
        .route("/metrics", get(health::metrics))
        .with_state(node)
}

pub(crate) fn console(console: Shared) -> Router {
    let data = Router::new()
        .route("/cluster", get(cluster::cluster))
        .route("/disks", get(brokers::disks))
        .route("/broker-settings", get(brokers::settings))
        .route("/moves", get(brokers::moves))
        .route("/topics", get(topics::topics))
        .route("/topic", get(topics::topic))
        .route("/topic-settings", get(topics::settings))
        .route("/records", get(records::records))
        .route("/record", get(records::record).post(produce::produce))
        .route("/groups", get(groups::groups))
        .route("/group", get(groups::group))
        .fallback(unknown_request);
    Router::new()
        .route("/", get(page::index))
        .route("/{file}", get(page::asset))
        .nest("/api", data)
        .layer(from_fn_with_state(console.clone(), protect))
        .with_state(console)
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use axum::body::{Body, to_bytes};
    use axum::http::Request;
    use tokio::sync::watch;
    use tower::ServiceExt;

    use super::*;
    use crate::health::Status;
    use crate::metrics::Measured;

    #[tokio::test]
    async fn the_health_listener_answers_its_own_paths_only() {
        let (_, status) = watch::channel(Status { is_ready: true, ..Status::default() });
        let measured = Measured { started: SystemTime::now(), broker: None, networks: Vec::new(), controller: None };
        let router = health(NodeHandles { status, measured });
        for (path, code, expected) in [
            ("/health", 200, "ready\n"),
            ("/ready", 200, "ready\n"),
            ("/serving", 200, "ready\n"),
            ("/metrics", 200, "raftsman_node_ready 1\n"),
            ("/api/records", 404, ""),
        ] {
            let answer = router.clone().oneshot(Request::get(path).body(Body::empty()).unwrap()).await.unwrap();
            assert_eq!(answer.status().as_u16(), code, "{path}");
            let body = to_bytes(answer.into_body(), usize::MAX).await.unwrap();
            assert!(String::from_utf8_lossy(&body).contains(expected), "{path}: {body:?}");
        }
    }
}
