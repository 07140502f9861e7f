//! Changing the voters needs the right to alter the cluster.

use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use raftsman_metadata::{Denial, MetadataImage, Operation, Resource};
use raftsman_protocol::messages::add_raft_voter::AddRaftVoterRequest;
use raftsman_protocol::messages::remove_raft_voter::RemoveRaftVoterRequest;
use raftsman_protocol::{Message, Reader, Request, Writer};
use raftsman_rpc::controller::ForwardRequest;
use raftsman_types::{BrokerId, DirectoryId, ErrorCode, Uuid};

use super::voters;
use crate::config::{ControllerConfig, ListenerLimits, RaftTimings, Voter};
use crate::decide::ClusterSettings;
use crate::raft::{Quorum, Storage};

async fn ask<R: Request>(quorum: &Quorum, principal: &str, request: &R) -> R::Response {
    let mut body = Writer::new();
    request.encode(&mut body, 0).unwrap();
    let (api_key, body, principal) = (R::KEY.code().into(), body.into_bytes(), principal.to_owned());
    let request = ForwardRequest { api_key, body, principal, ..Default::default() };
    let reply = voters::change(quorum, &request, Duration::ZERO).await.unwrap().unwrap();
    R::Response::decode(&mut Reader::new(reply.body), 0).unwrap()
}

#[tokio::test]
async fn voters_are_changed_only_with_the_right_to_alter_the_cluster() {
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
        session_timeout_ms: 1000,
        defaults: ClusterSettings::default(),
        raft: RaftTimings::default(),
        inter_broker_security: raftsman_net::Security::Plaintext,
        listener_limits: ListenerLimits::default(),
        joins_as_voter: false,
    };
    let storage = Storage::open(home.path(), node_id, directory_id, None).unwrap();
    let quorum = Quorum::start(&config, storage).await.unwrap();
    let denial = Denial { principal: "User:alice", operation: Operation::Alter, resource: Resource::Cluster };
    quorum.feed().replace(MetadataImage { denials: Arc::new(vec![denial]), ..Default::default() });

    // The requests name another cluster, so that those that are allowed end at the next check.
    let add = AddRaftVoterRequest { cluster_id: Some("other".into()), ..Default::default() };
    let remove = RemoveRaftVoterRequest { cluster_id: Some("other".into()), ..Default::default() };
    for (principal, code) in
        [("User:alice", ErrorCode::ClusterAuthorizationFailed), ("User:bob", ErrorCode::InconsistentClusterId)]
    {
        assert_eq!(ask(&quorum, principal, &add).await.error_code, code.code(), "{principal}");
        assert_eq!(ask(&quorum, principal, &remove).await.error_code, code.code(), "{principal}");
    }
    quorum.stop().await;
}
