//! All routes of a node, and the right that each needs. Each listener serves only its own part,
//! because the console shows records and `health.listener` is open to every monitoring system.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use axum::routing::{MethodRouter, get, post};
use axum::{Extension, Router};
use raftsman_metadata::Operation::{self, Describe, DescribeConfigs, Read};
use raftsman_metadata::{Authorizer, MetadataImage, Resource};
use raftsman_types::Caller;

use crate::console::answer::{Failure, authorize};
use crate::console::query::Query;
use crate::console::{Shared, brokers, cluster, groups, page, produce, protect, records, topics, unknown_request};
use crate::health::{self, NodeHandles};

/// The right that is checked before a route's handler runs.
#[derive(Debug, Clone, Copy)]
enum Needs {
    Nothing,
    Cluster(Operation),
    /// A right on the topic that this parameter of the URL names.
    Topic(Operation, &'static str),
    /// A right on the group that this parameter of the URL names.
    Group(Operation, &'static str),
    /// The handler checks the right itself, because the resource is named in the body.
    InBody,
}

type Table<S> = Vec<(&'static str, MethodRouter<S>, Needs)>;
/// Returns the node's current metadata.
type Images = Arc<dyn Fn() -> Arc<MetadataImage> + Send + Sync>;

fn health_routes() -> Table<NodeHandles> {
    vec![
        ("/health", get(health::health), Needs::Nothing),
        ("/ready", get(health::ready), Needs::Nothing),
        ("/serving", get(health::serving), Needs::Nothing),
        ("/metrics", get(health::metrics), Needs::Cluster(Describe)),
    ]
}

fn page_routes() -> Table<Shared> {
    vec![("/", get(page::index), Needs::Nothing), ("/{file}", get(page::asset), Needs::Nothing)]
}

/// The routes under `/api`.
fn data_routes() -> Table<Shared> {
    vec![
        ("/cluster", get(cluster::cluster), Needs::Cluster(Describe)),
        ("/disks", get(brokers::disks), Needs::Cluster(Describe)),
        ("/broker-settings", get(brokers::settings), Needs::Cluster(DescribeConfigs)),
        ("/moves", get(brokers::moves), Needs::Cluster(Describe)),
        ("/topics", get(topics::topics), Needs::Cluster(Describe)),
        ("/topic", get(topics::topic), Needs::Topic(Describe, "name")),
        ("/topic-settings", get(topics::settings), Needs::Topic(DescribeConfigs, "name")),
        ("/records", get(records::records), Needs::Topic(Read, "topic")),
        ("/record", get(records::record), Needs::Topic(Read, "topic")),
        ("/record", post(produce::produce), Needs::InBody),
        ("/groups", get(groups::groups), Needs::Cluster(Describe)),
        ("/group", get(groups::group), Needs::Group(Describe, "name")),
    ]
}

pub(crate) fn health(node: NodeHandles) -> Router {
    let handles = node.clone();
    router(health_routes(), &node.authorizer, Arc::new(move || handles.image())).with_state(node)
}

pub(crate) fn console(console: Shared) -> Router {
    let metadata = console.metadata.clone();
    let images: Images = Arc::new(move || metadata.load());
    router(page_routes(), &console.authorizer, images.clone())
        .nest("/api", router(data_routes(), &console.authorizer, images).fallback(unknown_request))
        .layer(from_fn_with_state(console.clone(), protect))
        .with_state(console)
}

fn router<S: Clone + Send + Sync + 'static>(table: Table<S>, authorizer: &Authorizer, images: Images) -> Router<S> {
    table.into_iter().fold(Router::new(), |router, (path, handler, needs)| {
        router.route(path, handler.route_layer(from_fn_with_state((needs, authorizer.clone(), images.clone()), check)))
    })
}

async fn check(
    State((needs, authorizer, images)): State<(Needs, Authorizer, Images)>,
    Extension(caller): Extension<Caller>,
    query: Query,
    request: Request,
    next: Next,
) -> Result<Response, Failure> {
    let name = |parameter| query.get(parameter).unwrap_or_default();
    let (operation, resource) = match needs {
        Needs::Nothing | Needs::InBody => return Ok(next.run(request).await),
        Needs::Cluster(operation) => (operation, Resource::Cluster),
        Needs::Topic(operation, parameter) => (operation, Resource::Topic(name(parameter))),
        Needs::Group(operation, parameter) => (operation, Resource::Group(name(parameter))),
    };
    authorize(&authorizer, &images(), &caller, operation, resource)?;
    Ok(next.run(request).await)
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use axum::body::{Body, to_bytes};
    use raftsman_metadata::AuthorizerSettings;
    use raftsman_types::Principal;
    use tokio::sync::watch;
    use tower::ServiceExt;

    use super::*;
    use crate::health::Status;
    use crate::metrics::Measured;

    fn request(uri: &str, user: &str) -> Request {
        let caller = Caller::of(Principal::User(user.into()));
        axum::http::Request::get(uri).extension(caller).body(Body::empty()).unwrap()
    }

    /// The handlers need a running broker, so each is replaced by one that always succeeds.
    #[tokio::test]
    async fn a_caller_without_the_right_of_a_route_does_not_reach_its_handler() {
        let of_health = health_routes().into_iter().map(|(path, _, needs)| (path, needs));
        let of_console = data_routes().into_iter().map(|(path, _, needs)| (path, needs));
        let mut unchecked = Vec::new();
        for (path, needs) in of_health.chain(of_console) {
            let (operation, resource, uri) = match needs {
                Needs::Nothing | Needs::InBody => {
                    unchecked.push(path);
                    continue;
                }
                Needs::Cluster(operation) => (operation, Resource::Cluster, path.to_owned()),
                Needs::Topic(operation, name) => (operation, Resource::Topic("a b"), format!("{path}?{name}=a+b")),
                Needs::Group(operation, name) => (operation, Resource::Group("a b"), format!("{path}?{name}=a+b")),
            };
            let (authorizer, mut image) =
                (Authorizer::standard(AuthorizerSettings::default()), MetadataImage::default());
            image.allow_all_but("alice", &[(operation, resource)]);
            let router: Router =
                router(vec![(path, get(async || ()), needs)], &authorizer, Arc::new(move || Arc::new(image.clone())));
            for (user, code) in [("alice", 403), ("bob", 200)] {
                let answer = router.clone().oneshot(request(&uri, user)).await.unwrap();
                assert_eq!(answer.status().as_u16(), code, "{user}, {uri}");
            }
        }
        assert_eq!(unchecked, ["/health", "/ready", "/serving", "/record"]);
    }

    #[tokio::test]
    async fn the_health_listener_answers_its_own_paths_only() {
        let (_, status) = watch::channel(Status { is_ready: true, ..Status::default() });
        let measured = Measured {
            started: SystemTime::now(),
            broker: None,
            networks: Vec::new(),
            certificates: Vec::new(),
            controller: None,
        };
        let router = health(NodeHandles { status, measured, authorizer: Authorizer::NONE });
        for (path, code, expected) in [
            ("/health", 200, "ready\n"),
            ("/ready", 200, "ready\n"),
            ("/serving", 200, "ready\n"),
            ("/metrics", 200, "raftsman_node_ready 1\n"),
            ("/api/records", 404, ""),
        ] {
            let answer = router.clone().oneshot(request(path, "bob")).await.unwrap();
            assert_eq!(answer.status().as_u16(), code, "{path}");
            let body = to_bytes(answer.into_body(), usize::MAX).await.unwrap();
            assert!(String::from_utf8_lossy(&body).contains(expected), "{path}: {body:?}");
        }
    }
}
