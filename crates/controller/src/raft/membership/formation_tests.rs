use std::collections::BTreeMap;
use std::net::TcpListener;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftsman_metadata::MetadataImage;
use raftsman_metadata::features::{self, RAFTSMAN_METADATA_VERSION};
use raftsman_types::{BrokerId, DirectoryId, Uuid};

use super::features::check_joiner;
use crate::config::{ControllerConfig, ListenerLimits, RaftTimings, Voter};
use crate::controller::{Controller, ControllerHandle};
use crate::decide::ClusterSettings;
use crate::raft::node::description::Description;
use crate::raft::node::log_report::LogReport;
use crate::raft::quorum::Quorum;
use crate::raft::storage::Storage;
use crate::raft::storage::identity::Binding;
use crate::raft::types::{QuorumNode, RaftId};

const DIRECTORY: DirectoryId = DirectoryId(Uuid([5; 16]));

pub(in crate::raft) fn config(id: i32, ports: &[u16], home: &Path) -> ControllerConfig {
    let voter = |(port, id): (&u16, i32)| Voter { node_id: BrokerId(id), host: "127.0.0.1".into(), port: *port };
    ControllerConfig {
        node_id: BrokerId(id),
        voters: ports.iter().zip(1..).map(voter).collect(),
        bootstrap_servers: Vec::new(),
        initial_controllers: Vec::new(),
        advertised_host: String::new(),
        advertised_port: 0,
        metadata_dir: home.to_owned(),
        cluster_id: None,
        directory_id: DIRECTORY,
        earlier_life: None,
        reclaim: None,
        settings_file: None,
        session_timeout_ms: 1000,
        defaults: ClusterSettings::default(),
        authorizer: raftsman_metadata::Authorizer::NONE,
        raft: RaftTimings::default(),
        inter_broker_security: raftsman_net::Security::Plaintext,
        controller_security: raftsman_net::Security::Plaintext,
        listener_limits: ListenerLimits::default(),
        joins_as_voter: false,
    }
}

async fn started(config: &ControllerConfig) -> Arc<Quorum> {
    let storage = Storage::open(&config.metadata_dir, config.node_id, DIRECTORY, None).unwrap();
    Quorum::start(config, storage).await.unwrap()
}

async fn quorum(home: &Path) -> Arc<Quorum> {
    started(&config(2, &[1, 2, 3], home)).await
}

/// Raft's requests can outlive `RaftNode::stop`, and keep the store locked. They end with their runtime, as in a controller.
fn in_own_runtime(work: impl Future<Output = ()>) {
    raftsman_env::runtime::multi_thread("test", 2).build().unwrap().block_on(work);
}

#[test]
fn a_promise_binds_to_one_candidate_across_restarts() {
    let home = tempfile::tempdir().unwrap();
    in_own_runtime(async {
        let quorum = quorum(home.path()).await;
        assert!(quorum.members.promise("first", 11).await.unwrap());
        assert!(!quorum.members.promise("second", 22).await.unwrap(), "another candidate comes too late");
        assert!(
            quorum.members.promise("third", 11).await.unwrap(),
            "the candidate starts over: its first attempt formed nothing"
        );
        quorum.node.stop().await;
    });
    in_own_runtime(async {
        let quorum = quorum(home.path()).await;
        let binding = quorum.node.identity().binding().unwrap();
        assert_eq!((&*binding.cluster_id, binding.promised_to), ("third", Some(11)));
        assert!(!quorum.members.promise("second", 22).await.unwrap());
        assert!(quorum.members.promise("third", 11).await.unwrap(), "asked again it says the same");
    });
}

#[tokio::test]
async fn a_candidate_keeps_its_own_promise_and_a_member_promises_nothing() {
    let home = tempfile::tempdir().unwrap();
    let quorum = quorum(home.path()).await;
    let own_id = quorum.node.identity().raft_id();
    assert!(quorum.members.promise("own", own_id).await.unwrap());
    assert!(!quorum.members.promise("changed", own_id).await.unwrap(), "it may have initialized under the first id");
    assert!(!quorum.members.promise("other", 11).await.unwrap());
    quorum
        .node
        .raft
        .initialize(std::collections::BTreeMap::from([(own_id, quorum.node.address_book.own().clone())]))
        .await
        .unwrap();
    assert!(!quorum.members.promise("own", own_id).await.unwrap(), "it is pristine no longer");
}

fn members_node(members: &BTreeMap<RaftId, QuorumNode>, id: i32) -> QuorumNode {
    members.values().find(|node| node.node_id == BrokerId(id)).unwrap().clone()
}

/// Starts two controllers of a cluster that an earlier release formed while the third controller was misconfigured with
/// `node.id` 2. The membership therefore has two voters with that id.
#[test]
fn a_voter_that_a_corrected_id_left_behind_is_removed() {
    const STALE: RaftId = 25;
    let homes = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let listeners = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let ports = listeners.each_ref().map(|listener| listener.local_addr().unwrap().port());
    let configs = [1, 2].map(|id| config(id, &ports, homes[id as usize - 1].path()));
    in_own_runtime(async {
        let mut members: BTreeMap<RaftId, QuorumNode> = BTreeMap::new();
        let mut forming = None;
        for config in configs.iter().rev() {
            let quorum = started(config).await;
            members.insert(quorum.node.identity().raft_id(), quorum.node.address_book.own().clone());
            let bound = Binding { cluster_id: "c".into(), promised_to: None };
            quorum.node.identity().rebind(|_| Some(bound)).await.unwrap();
            if let Some(quorum) = forming.replace(quorum) {
                quorum.node.stop().await;
            }
        }
        members.insert(STALE, QuorumNode { directory_id: DirectoryId(Uuid([9; 16])), ..members_node(&members, 2) });
        let first = forming.unwrap();
        first.node.raft.initialize(members).await.unwrap();
        first.node.stop().await;
    });

    let running: Vec<ControllerHandle> = configs
        .into_iter()
        .zip(listeners)
        .map(|(config, listener)| Controller::start(config, listener.into(), None).unwrap())
        .collect();
    in_own_runtime(async {
        for controller in &running {
            let mut health = controller.watch_health();
            let whole = health.wait_for(|health| health.voters == 2 && health.active_controller.is_some());
            let whole = raftsman_env::time::timeout(Duration::from_secs(30), whole).await;
            assert!(whole.is_ok(), "{:?}", controller.health());
        }
    });
}

#[tokio::test]
async fn a_controller_stops_at_a_finalized_level_that_it_does_not_support() {
    let home = tempfile::tempdir().unwrap();
    let quorum = quorum(home.path()).await;
    let mut image = MetadataImage::default();
    image.features.insert(RAFTSMAN_METADATA_VERSION.into(), 99);
    quorum.node.feed().replace(image);
    quorum.members.clone().stop_at_unsupported_level().await;
    let failure = quorum.node.watch_failure().borrow().clone().unwrap();
    assert!(failure.contains("does not support raftsman.metadata.version=99"), "{failure}");
}

#[test]
fn a_controller_of_an_earlier_release_joins_only_while_it_can_replay_the_log() {
    let joiner = |features| Description {
        address: String::new(),
        raft_id: 7,
        node: QuorumNode::default(),
        pristine: true,
        lost_log: false,
        cluster_id: None,
        leader: None,
        listed: [].into(),
        features,
        limits: Default::default(),
        log: LogReport::default(),
    };
    let mut image = MetadataImage::default();
    image.features.insert(features::TRANSACTION_VERSION.into(), 2);
    assert_eq!(check_joiner(&image, &joiner(Vec::new())), Ok(()));
    image.features.insert(RAFTSMAN_METADATA_VERSION.into(), 1);
    assert!(check_joiner(&image, &joiner(Vec::new())).is_err());
    assert_eq!(check_joiner(&image, &joiner(features::supported())), Ok(()));
}
