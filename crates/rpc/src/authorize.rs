//! What each gRPC method needs, and the check in front of every service.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use raftsman_metadata::Operation::{self, ClusterAction};
use raftsman_metadata::{MetadataImage, Resource};
use raftsman_types::Caller;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::codegen::{BoxFuture, Service};
use tonic::server::NamedService;
use tonic::{Code, Status};

/// The path of each method, and the right on the cluster that it needs. A method without a line is
/// not served.
pub const METHODS: &[(&str, Operation)] = &[
    ("/raftsman.controller.v1.Controller/RegisterBroker", ClusterAction),
    ("/raftsman.controller.v1.Controller/BrokerSession", ClusterAction),
    ("/raftsman.controller.v1.Controller/WatchMetadata", ClusterAction),
    ("/raftsman.controller.v1.Controller/AlterPartition", ClusterAction),
    ("/raftsman.controller.v1.Controller/AssignDirectories", ClusterAction),
    ("/raftsman.controller.v1.Controller/AllocateProducerIds", ClusterAction),
    ("/raftsman.controller.v1.Controller/ReportUnreachable", ClusterAction),
    ("/raftsman.controller.v1.Controller/Forward", ClusterAction),
    ("/raftsman.controller.v1.Controller/Administer", ClusterAction),
    ("/raftsman.controller.v1.Controller/DescribeQuorum", ClusterAction),
    ("/raftsman.raft.v1.Raft/AppendEntries", ClusterAction),
    ("/raftsman.raft.v1.Raft/Vote", ClusterAction),
    ("/raftsman.raft.v1.Raft/InstallSnapshot", ClusterAction),
    ("/raftsman.raft.v1.Raft/Stand", ClusterAction),
    ("/raftsman.raft.v1.Raft/LogPosition", ClusterAction),
    ("/raftsman.raft.v1.Raft/DescribeMember", ClusterAction),
    ("/raftsman.raft.v1.Raft/Promise", ClusterAction),
    ("/raftsman.raft.v1.Raft/Join", ClusterAction),
    ("/raftsman.replica.v1.Replication/Replicate", ClusterAction),
    ("/raftsman.replica.v1.Replication/Unread", ClusterAction),
];

/// A service that only callers with the right in [`METHODS`] reach. The listener puts the
/// [`Caller`] into the extensions of each request. A stream is checked once, when it is opened.
#[derive(Clone)]
pub struct Authorized<S> {
    service: S,
    image: Arc<dyn Fn() -> Arc<MetadataImage> + Send + Sync>,
}

impl<S> Authorized<S> {
    /// `image` returns the node's current metadata.
    pub fn new(service: S, image: impl Fn() -> Arc<MetadataImage> + Send + Sync + 'static) -> Authorized<S> {
        Authorized { service, image: Arc::new(image) }
    }

    fn refusal<B>(&self, request: &Request<B>) -> Option<Status> {
        let Some(&(path, operation)) = METHODS.iter().find(|(path, _)| *path == request.uri().path()) else {
            // Newer nodes recognize a method that this release lacks by this code.
            return Some(Status::new(Code::Unimplemented, ""));
        };
        let Some(caller) = request.extensions().get::<Caller>() else {
            return Some(Status::unauthenticated("the listener has not named the caller"));
        };
        (!(self.image)().is_authorized(caller, operation, Resource::Cluster)).then(|| {
            Status::permission_denied(format!("{} needs {operation:?} on the cluster for {path}", caller.principal))
        })
    }
}

impl<S: NamedService> NamedService for Authorized<S> {
    const NAME: &'static str = S::NAME;
}

impl<S, B> Service<Request<B>> for Authorized<S>
where
    S: Service<
            Request<B>,
            Response = Response<Body>,
            Error = Infallible,
            Future = BoxFuture<Response<Body>, Infallible>,
        >,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Response<Body>, Infallible>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.service.poll_ready(cx)
    }

    fn call(&mut self, request: Request<B>) -> Self::Future {
        match self.refusal(&request) {
            None => self.service.call(request),
            Some(status) => Box::pin(std::future::ready(Ok(status.into_http()))),
        }
    }
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::Denial;
    use raftsman_types::Principal;

    use super::*;

    #[test]
    fn every_method_has_a_line() {
        let files = [
            include_str!("../../../proto/controller.proto"),
            include_str!("../../../proto/raft.proto"),
            include_str!("../../../proto/replica.proto"),
        ];
        let (mut package, mut service, mut paths) = ("", "", Vec::new());
        for line in files.iter().flat_map(|file| file.lines()) {
            match line.trim().split([' ', '(', ';']).collect::<Vec<_>>()[..] {
                ["package", name, ..] => package = name,
                ["service", name, ..] => service = name,
                ["rpc", name, ..] => paths.push(format!("/{package}.{service}/{name}")),
                _ => {}
            }
        }
        assert_eq!(paths, METHODS.iter().map(|(path, _)| *path).collect::<Vec<_>>());
    }

    #[test]
    fn denied_and_unnamed_callers_and_unknown_methods_are_refused() {
        let denial = Denial { user: "alice", operation: ClusterAction, resource: Resource::Cluster };
        let image = Arc::new(MetadataImage { denials: Arc::new(vec![denial]), ..Default::default() });
        let service = Authorized::new((), move || image.clone());
        let refusal = |path: &str, user: Option<&str>| {
            let mut request = Request::post(path).body(()).unwrap();
            if let Some(user) = user {
                request.extensions_mut().insert(Caller::of(Principal::User(user.into())));
            }
            service.refusal(&request).map(|status| status.code())
        };
        for (path, _) in METHODS {
            assert_eq!(refusal(path, Some("alice")), Some(Code::PermissionDenied), "{path}");
            assert_eq!(refusal(path, None), Some(Code::Unauthenticated), "{path}");
            assert_eq!(refusal(path, Some("bob")), None, "{path}");
        }
        assert_eq!(refusal("/raftsman.raft.v1.Raft/Later", Some("bob")), Some(Code::Unimplemented));
    }
}
