//! Tests the authorization of the controller's gRPC methods and of voter changes.

use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::runtime::Handle;
use raftsman_metadata::{Authorizer, AuthorizerSettings, MetadataImage, Operation, Resource};
use raftsman_protocol::messages::add_raft_voter::AddRaftVoterRequest;
use raftsman_protocol::messages::remove_raft_voter::RemoveRaftVoterRequest;
use raftsman_protocol::{Message, Reader, Request, Writer};
use raftsman_rpc::METHODS;
use raftsman_rpc::controller::ForwardRequest;
use raftsman_types::{BrokerId, Caller, DirectoryId, ErrorCode, Principal, Uuid};
use tempfile::TempDir;
use tokio::sync::mpsc;
use tonic::body::Body;
use tonic::codegen::{Service, http};
use tonic::service::Routes;
use tonic::{Code, Status};

use super::{ControllerService, voters};
use crate::config::{ControllerConfig, ListenerLimits, RaftTimings, Voter};
use crate::decide::ClusterSettings;
use crate::raft::{Quorum, RaftService, Storage};

async fn ask<R: Request>(quorum: &Quorum, principal: &str, request: &R) -> R::Response {
    let mut body = Writer::new();
    request.encode(&mut body, 0).unwrap();
    let (api_key, body, principal) = (R::KEY.code().into(), body.into_bytes(), principal.to_owned());
    let request = ForwardRequest { api_key, body, principal, ..Default::default() };
    let reply = voters::change(quorum, &request, Duration::ZERO).await.unwrap().unwrap();
    R::Response::decode(&mut Reader::new(reply.body), 0).unwrap()
}

/// Starts a quorum whose ACLs allow everything, except that alice is denied `operation` on the cluster.
async fn denying(operation: Operation) -> (Arc<Quorum>, TempDir) {
    let (home, listener) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    let (node_id, directory_id) = (BrokerId(1), DirectoryId(Uuid([5; 16])));
    let config = ControllerConfig {
        node_id,
        voters: vec![Voter { node_id, host: "127.0.0.1".into(), port: listener.local_addr().unwrap().port() }],
        bootstrap_servers: Vec::new(),
        advertised_host: String::new(),
        advertised_port: 0,
        metadata_dir: home.path().to_owned(),
        cluster_id: None,
        directory_id,
        earlier_life: None,
        reclaim: None,
        settings_file: None,
        initial_controllers: Vec::new(),
        session_timeout_ms: 1000,
        defaults: ClusterSettings::default(),
        authorizer: Authorizer::standard(AuthorizerSettings::default()),
        raft: RaftTimings::default(),
        inter_broker_security: raftsman_net::Security::Plaintext,
        controller_security: raftsman_net::Security::Plaintext,
        listener_limits: ListenerLimits::default(),
        joins_as_voter: false,
    };
    let storage = Storage::open(home.path(), node_id, directory_id, None).unwrap();
    let quorum = Quorum::start(&config, storage).await.unwrap();
    let mut image = MetadataImage::default();
    image.allow_all_but("alice", &[(operation, Resource::Cluster)]);
    quorum.node.feed().replace(image);
    (quorum, home)
}

#[tokio::test]
async fn grpc_methods_require_cluster_action() {
    let (quorum, _home) = denying(Operation::ClusterAction).await;
    let controller =
        ControllerService::server(quorum.clone(), quorum.node.watch_state(), mpsc::channel(1).0, Handle::current());
    let mut routes = Routes::new(RaftService::server(quorum.clone())).add_service(controller);
    routes = routes.add_service(super::RunningNotice::server(&quorum));
    let early = http::Request::post("/raftsman.controller.v1.Controller/WatchMetadata");
    let early = early.extension(Caller::of(Principal::User("bob".into()))).body(Body::empty()).unwrap();
    let rejection = Status::from_header_map(routes.call(early).await.unwrap().headers()).unwrap();
    assert_eq!(rejection.code(), Code::PermissionDenied, "the stored ACLs may be stale");
    quorum.node.set_caught_up();
    let is_of_brokers = |path: &str| matches!(path.split('.').nth(1), Some("console" | "replica" | "schemas"));
    for (path, _) in METHODS.iter().filter(|(path, _)| !is_of_brokers(path)) {
        for (user, is_rejected) in [("alice", true), ("bob", false)] {
            // The request body is empty, so an authorized request fails too, but not with `PermissionDenied`.
            let request = http::Request::post(*path).extension(Caller::of(Principal::User(user.into())));
            let response = routes.call(request.body(Body::empty()).unwrap()).await.unwrap();
            let code = Status::from_header_map(response.headers()).map(|status| status.code());
            assert_eq!(code == Some(Code::PermissionDenied), is_rejected, "{user}, {path}: {code:?}");
            assert_ne!(code, Some(Code::Unimplemented), "{path}");
        }
    }
    quorum.node.stop().await;
}

#[tokio::test]
async fn voter_changes_require_alter_on_the_cluster() {
    let (quorum, _home) = denying(Operation::Alter).await;
    // The requests name another cluster, so that an authorized request fails the cluster ID check and changes nothing.
    let add = AddRaftVoterRequest { cluster_id: Some("other".into()), ..Default::default() };
    let remove = RemoveRaftVoterRequest { cluster_id: Some("other".into()), ..Default::default() };
    for (principal, code) in
        [("User:alice", ErrorCode::ClusterAuthorizationFailed), ("User:bob", ErrorCode::InconsistentClusterId)]
    {
        assert_eq!(ask(&quorum, principal, &add).await.error_code, code.code(), "{principal}");
        assert_eq!(ask(&quorum, principal, &remove).await.error_code, code.code(), "{principal}");
    }
    quorum.node.stop().await;
}
