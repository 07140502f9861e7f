//! Authorization of gRPC calls: the permission that each method requires, and the check in front of
//! every service.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use raftsman_metadata::Operation::{self, ClusterAction};
use raftsman_metadata::{Authorizer, MetadataImage, Resource};
use raftsman_types::Caller;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::codegen::{BoxFuture, Service, StdError};
use tonic::server::NamedService;
use tonic::{Code, Status};

use crate::revocable::{Check, Revocable};

/// The path of each method, and the right on the cluster that it needs. A method without a line is
/// not served.
pub const METHODS: &[(&str, Operation)] = &[
    ("/raftsman.console.v1.Console/History", ClusterAction),
    ("/raftsman.controller.v1.Controller/RegisterBroker", ClusterAction),
    ("/raftsman.controller.v1.Controller/BrokerSession", ClusterAction),
    ("/raftsman.controller.v1.Controller/WatchMetadata", ClusterAction),
    ("/raftsman.controller.v1.Controller/AlterPartition", ClusterAction),
    ("/raftsman.controller.v1.Controller/AlterRemoteLogs", ClusterAction),
    ("/raftsman.controller.v1.Controller/ReportRemovals", ClusterAction),
    ("/raftsman.controller.v1.Controller/AssignDirectories", ClusterAction),
    ("/raftsman.controller.v1.Controller/AllocateProducerIds", ClusterAction),
    ("/raftsman.controller.v1.Controller/ReportUnreachable", ClusterAction),
    ("/raftsman.controller.v1.Controller/Forward", ClusterAction),
    ("/raftsman.controller.v1.Controller/DescribeQuorum", ClusterAction),
    ("/raftsman.controller.v1.Controller/CheckDeletion", ClusterAction),
    ("/raftsman.raft.v1.Raft/AppendEntries", ClusterAction),
    ("/raftsman.raft.v1.Raft/Vote", ClusterAction),
    ("/raftsman.raft.v1.Raft/PreVote", ClusterAction),
    ("/raftsman.raft.v1.Raft/TransferLeader", ClusterAction),
    ("/raftsman.raft.v1.Raft/InstallSnapshot", ClusterAction),
    ("/raftsman.raft.v1.Raft/Stand", ClusterAction),
    ("/raftsman.raft.v1.Raft/LogPosition", ClusterAction),
    ("/raftsman.raft.v1.Raft/DescribeMember", ClusterAction),
    ("/raftsman.raft.v1.Raft/Promise", ClusterAction),
    ("/raftsman.raft.v1.Raft/Join", ClusterAction),
    ("/raftsman.replica.v1.Replication/Replicate", ClusterAction),
    ("/raftsman.replica.v1.Replication/Unread", ClusterAction),
    ("/raftsman.replica.v1.Replication/ReadRange", ClusterAction),
    ("/raftsman.schemas.v1.Schemas/Read", ClusterAction),
    ("/raftsman.schemas.v1.Schemas/Change", ClusterAction),
    ("/raftsman.takeover.v1.Takeover/Report", ClusterAction),
];

/// A service that only callers with the right in [`METHODS`] reach. The listener puts the
/// [`Caller`] into the extensions of each request. A stream ends at its first message after the
/// right is revoked.
#[derive(Clone)]
pub struct Authorized<S> {
    service: S,
    authorizer: Authorizer,
    image: Arc<dyn Fn() -> Arc<MetadataImage> + Send + Sync>,
}

impl<S> Authorized<S> {
    /// `image` returns the node's current metadata.
    pub fn new(
        service: S,
        authorizer: Authorizer,
        image: impl Fn() -> Arc<MetadataImage> + Send + Sync + 'static,
    ) -> Authorized<S> {
        Authorized { service, authorizer, image: Arc::new(image) }
    }

    /// Checks a call. Returns the check for its messages if the caller's right can be revoked.
    fn admit<B>(&self, request: &Request<B>) -> Result<Option<Check>, Status> {
        let Some(&(path, operation)) = METHODS.iter().find(|(path, _)| *path == request.uri().path()) else {
            // Newer nodes recognize a method that this release lacks by this code.
            return Err(Status::new(Code::Unimplemented, ""));
        };
        let Some(caller) = request.extensions().get::<Caller>() else {
            return Err(Status::unauthenticated("the listener has not named the caller"));
        };
        if !self.authorizer.is_configured() {
            return Ok(None);
        }
        let is_revocable = self.authorizer.may_revoke_cluster_action(caller);
        let (authorizer, image, caller) = (self.authorizer.clone(), self.image.clone(), caller.clone());
        let check = move || {
            (!authorizer.is_authorized(&image(), &caller, operation, Resource::Cluster)).then(|| {
                Status::permission_denied(format!(
                    "{} needs {operation:?} on the cluster for {path}: add it to super.users on all nodes",
                    caller.principal
                ))
            })
        };
        match check() {
            Some(rejection) => Err(rejection),
            None => Ok(is_revocable.then(|| Arc::new(check) as Check)),
        }
    }
}

impl<S: NamedService> NamedService for Authorized<S> {
    const NAME: &'static str = S::NAME;
}

impl<S, B> Service<Request<B>> for Authorized<S>
where
    S: Service<
            Request<Body>,
            Response = Response<Body>,
            Error = Infallible,
            Future = BoxFuture<Response<Body>, Infallible>,
        >,
    B: hyper::body::Body<Data = Bytes> + Send + 'static,
    B::Error: Into<StdError>,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Response<Body>, Infallible>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.service.poll_ready(cx)
    }

    fn call(&mut self, request: Request<B>) -> Self::Future {
        match self.admit(&request) {
            Ok(None) => self.service.call(request.map(Body::new)),
            Ok(Some(check)) => {
                let response =
                    self.service.call(request.map(|body| Revocable::request(Body::new(body), check.clone())));
                Box::pin(async move { Ok(response.await?.map(|body| Revocable::response(body, check))) })
            }
            Err(status) => Box::pin(std::future::ready(Ok(status.into_http()))),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::Pin;
    use std::sync::Mutex;
    use std::task::Waker;

    use hyper::body::Body as _;
    use raftsman_metadata::AuthorizerSettings;
    use raftsman_types::Principal;

    use super::*;

    #[test]
    fn every_method_has_a_line() {
        let files = [
            include_str!("../../../proto/console.proto"),
            include_str!("../../../proto/controller.proto"),
            include_str!("../../../proto/raft.proto"),
            include_str!("../../../proto/replica.proto"),
            include_str!("../../../proto/schemas.proto"),
            include_str!("../../../proto/takeover.proto"),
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

    fn denying(user: &str) -> Arc<MetadataImage> {
        let mut image = MetadataImage::default();
        image.allow_all_but(user, &[(ClusterAction, Resource::Cluster)]);
        Arc::new(image)
    }

    #[test]
    fn no_message_passes_after_the_right_is_revoked() {
        let denied = Arc::new(Mutex::new("bob"));
        let (seen, authorizer) = (denied.clone(), Authorizer::standard(AuthorizerSettings::default()));
        let service = Authorized::new((), authorizer, move || denying(&seen.lock().unwrap()));
        let request = Request::post(METHODS[0].0).extension(Caller::of(Principal::User("alice".into())));
        let check = service.admit(&request.body(()).unwrap()).unwrap().unwrap();
        let first_frame = |wrap: fn(Body, Check) -> Body| {
            let mut body = wrap(Body::new("message".to_owned()), check.clone());
            match Pin::new(&mut body).poll_frame(&mut Context::from_waker(Waker::noop())) {
                Poll::Ready(Some(frame)) => frame,
                other => panic!("{other:?}"),
            }
        };
        assert!(
            first_frame(Revocable::request).unwrap().is_data() && first_frame(Revocable::response).unwrap().is_data()
        );
        *denied.lock().unwrap() = "alice";
        assert_eq!(first_frame(Revocable::request).unwrap_err().code(), Code::PermissionDenied);
        let trailers = first_frame(Revocable::response).unwrap().into_trailers().unwrap();
        assert_eq!(Status::from_header_map(&trailers).unwrap().code(), Code::PermissionDenied);
    }

    #[test]
    fn denied_and_unnamed_callers_and_unknown_methods_are_rejected() {
        let service = Authorized::new((), Authorizer::standard(AuthorizerSettings::default()), || denying("alice"));
        let rejection = |path: &str, user: Option<&str>| {
            let mut request = Request::post(path).body(()).unwrap();
            if let Some(user) = user {
                request.extensions_mut().insert(Caller::of(Principal::User(user.into())));
            }
            service.admit(&request).err().map(|status| status.code())
        };
        for (path, _) in METHODS {
            assert_eq!(rejection(path, Some("alice")), Some(Code::PermissionDenied), "{path}");
            assert_eq!(rejection(path, None), Some(Code::Unauthenticated), "{path}");
            assert_eq!(rejection(path, Some("bob")), None, "{path}");
        }
        assert_eq!(rejection("/raftsman.raft.v1.Raft/Later", Some("bob")), Some(Code::Unimplemented));
    }
}
