//! Tests of the request handlers against hand-built metadata. The requests are encoded as frames, as clients send them.

mod admin;
mod advertised_hosts;
mod consumer_groups;
mod delays;
mod delete_records;
mod deleted_topics;
mod describe_log_dirs;
mod empty_batches;
mod failover_close;
mod fetch_memory;
mod fetch_sessions;
mod find_coordinator;
mod idempotent_producers;
mod late_commits;
mod links;
mod list_offsets;
mod long_produce;
mod lost_leader;
mod metadata;
mod old_formats;
mod produce_transactions;
mod quotas;
mod read_committed;
mod redirect;
mod rejections;
mod repeated_fetches;
mod schema_validation;
mod share_groups;
mod sole;
mod startup_gate;
mod stopping;
mod tool_requests;
mod topic_settings;
mod transactions;
mod versions;

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use raftsman_env::runtime::Handle;
use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_log::dir::{LogDirectory, MetaProperties};
use raftsman_log::fs::RealFs;
use raftsman_metadata::{
    BrokerRegistration, BrokerState as RegistrationState, ConfigResource, Durability, Listener, MetadataImage,
    PartitionImage, TopicImage,
};
use raftsman_net::{ConnectionDispatcher, Dispatcher, Peer, Reply};
use raftsman_protocol::{Request, RequestHeader, Str, decode_response, encode_request};
use raftsman_replica_manager::{ReplicaConfig, ReplicaManager};
use raftsman_types::{
    BrokerEpoch, BrokerId, DirectoryId, IncarnationId, LeaderEpoch, Principal, ProducerId, TopicId, Uuid,
};
use tempfile::TempDir;

use super::{BrokerState, CloseReason, FetchSessions, Registry, topic_creator};
use crate::cluster::{BrokerStatus, ControllerClient, MetadataCache, ProducerIds};
use crate::config::BrokerConfig;
use crate::coordinator::{CoordinatorService, NewProducerId, ShareStateService, TransactionService};
use crate::metrics::RequestMetrics;
use crate::peers::Peers;
use crate::quotas::ClientQuotas;
use crate::share::{DeadLetterTopics, ShareService};
use crate::telemetry::ClientMetrics;

pub(super) const ORDERS: TopicId = TopicId(Uuid([7; 16]));
pub(super) const OFFSETS: TopicId = TopicId(Uuid([8; 16]));

/// Broker 1 of a hand-built cluster, with a client connection to its PLAINTEXT listener.
pub(super) struct TestBroker {
    client: Mutex<Box<dyn ConnectionDispatcher>>,
    pub(super) state: Arc<BrokerState>,
    directory: TempDir,
}

fn formatted_directory(path: &std::path::Path, node_id: BrokerId) -> LogDirectory {
    let directory = LogDirectory::open(Arc::new(RealFs::new()), path).unwrap();
    let properties = MetaProperties {
        cluster_id: Some("test-cluster".to_owned()),
        node_id,
        directory_id: Some(DirectoryId(Uuid([1; 16]))),
        has_joined: true,
        handover: None,
    };
    directory.write_meta_properties(&properties).unwrap();
    directory
}

impl TestBroker {
    /// Creates an unfenced broker. Must be called within a tokio runtime.
    pub(super) fn new(image: MetadataImage, config: BrokerConfig) -> TestBroker {
        let broker = TestBroker::not_admitted(image, config);
        broker.state.broker_status.set_unfenced(true);
        broker
    }

    /// A broker that has started but is not in its cluster yet.
    pub(super) fn not_admitted(image: MetadataImage, config: BrokerConfig) -> TestBroker {
        let replicas = replica_config(config.node_id);
        TestBroker::with_replicas(image, config, replicas)
    }

    /// A broker with these settings for its replicas.
    pub(super) fn with_replicas(image: MetadataImage, config: BrokerConfig, replicas: ReplicaConfig) -> TestBroker {
        let services = crate::config::NodeServices::default();
        let temporary = tempfile::tempdir().unwrap();
        let directory = formatted_directory(temporary.path(), config.node_id);
        let incarnation = IncarnationId(Uuid([9; 16]));
        let broker_status = Arc::new(BrokerStatus::new(config.node_id, incarnation, Some("test-cluster".into())));
        let session = std::time::Duration::from_millis(config.session_timeout_ms);
        let security = raftsman_net::Security::Plaintext;
        let peers = Peers::new(config.node_id, security.clone());
        let metadata = MetadataCache::new(Arc::new(image));
        let (table, tokio) = (metadata.peers().clone(), Handle::current);
        let controller = ControllerClient::new(tokio(), broker_status.clone(), table, Vec::new(), security, session);
        let link = Arc::new(controller.clone());
        let replicas = ReplicaManager::open(replicas, vec![directory], link, tokio()).unwrap();
        let create_topics = topic_creator(controller.clone(), config.authorizer.clone(), metadata.clone());
        let share_states = ShareStateService::new(&config, &services, replicas.clone(), peers.clone(), tokio());
        let dead_letters = DeadLetterTopics::new(&config, peers.clone(), create_topics.clone());
        let coordinator =
            CoordinatorService::new(&config, &services, replicas.clone(), create_topics, share_states.clone(), tokio());
        let producer_ids = Arc::new(ProducerIds::new(controller.clone(), services.conditions.clone()));
        let (groups, ids) = (coordinator.clone(), counted_producer_ids());
        let links = super::link_service(&config, &services, &metadata, &replicas, &controller, peers.clone());
        let transactions =
            TransactionService::new(&config, &services, replicas.clone(), peers.clone(), groups, ids, tokio());
        let share =
            ShareService::new(&config, &services, replicas.clone(), share_states.clone(), dead_letters, tokio());
        let (config, create_topic) = (Arc::new(config), super::own_topic_creator(&controller));
        let quotas = Arc::new(ClientQuotas::new(metadata.clone(), config.quota_window));
        let state = Arc::new(BrokerState {
            lag_memory: crate::lag::LagMemory::default(),
            schemas: crate::schemas::SchemaService::new(
                (&config, &services),
                &metadata,
                &replicas,
                &controller,
                &quotas,
                create_topic,
                tokio(),
            ),
            links,
            deletion: crate::deletion::Deletion::default(),
            share_states,
            share,
            peers,
            consoles: crate::peers::Consoles::new(config.node_id, &config.inter_broker_security, &metadata),
            client_metrics: ClientMetrics::new(config.memory.client_state() / 2),
            prompts: Default::default(),
            fetch_sessions: FetchSessions::new(config.max_fetch_sessions, config.memory.client_state()),
            blocked_offsets: Default::default(),
            responses: raftsman_net::ResponseBudget::new(config.memory.responses),
            quotas,
            config,
            services,
            broker_status,
            metadata,
            producer_ids,
            controller,
            replicas,
            coordinator,
            markers: transactions.markers().clone(),
            transactions,
            requests: RequestMetrics::default(),
            clients: Arc::default(),
        });
        TestBroker { client: Mutex::new(client(&state, Instant::now())), state, directory: temporary }
    }

    /// Replaces the client connection with one that was opened at `connected_at`.
    pub(super) fn reconnect(&mut self, connected_at: Instant) {
        self.client = Mutex::new(client(&self.state, connected_at));
    }

    /// Creates broker 1 of [`cluster`], with default settings.
    pub(super) fn of_cluster() -> TestBroker {
        TestBroker::new(cluster(), BrokerConfig { node_id: BrokerId(1), ..BrokerConfig::default() })
    }

    pub(super) async fn request<R: Request>(&self, request: &R, version: i16) -> Result<Reply, CloseReason> {
        self.request_as("test", request, version).await
    }

    /// Sends a request with this client id.
    pub(super) async fn request_as<R: Request>(
        &self,
        id: &str,
        request: &R,
        version: i16,
    ) -> Result<Reply, CloseReason> {
        let header = RequestHeader {
            api_key: R::KEY.code(),
            api_version: version,
            correlation_id: 77,
            client_id: Some(Str::copy_from(id)),
        };
        self.dispatch(encode_request(&header, request).unwrap().into_contiguous().slice(4..)).await
    }

    async fn dispatch(&self, frame: Bytes) -> Result<Reply, CloseReason> {
        let anonymous = raftsman_types::Caller::of(Principal::anonymous());
        let caller = raftsman_types::Caller { address: Some([127, 0, 0, 1].into()), ..anonymous };
        let dispatched = self.client.lock().dispatch(frame, &caller)?;
        dispatched.response.await
    }

    /// Sends a request in a version and reads its response.
    pub(super) async fn ask<R: Request>(&self, request: &R, version: i16) -> Result<R::Response, CloseReason> {
        let reply = self.request(request, version).await?;
        let frame = reply.frame.expect("an answer").into_contiguous().slice(4..);
        let (correlation_id, response) = decode_response::<R>(frame, version).unwrap();
        assert_eq!(correlation_id, 77);
        Ok(response)
    }

    /// Sends a frame without its length prefix, and returns the response's bytes.
    pub(super) async fn send(&self, frame: Vec<u8>) -> Result<Vec<u8>, CloseReason> {
        Ok(self.dispatch(frame.into()).await?.frame.expect("an answer").into_contiguous().to_vec())
    }
}

/// Returns a source of producer ids that counts up from 1000. It replaces the controller, which these tests lack.
fn counted_producer_ids() -> Arc<NewProducerId> {
    let next = AtomicI64::new(1000);
    Arc::new(move || Box::pin(std::future::ready(Ok(ProducerId(next.fetch_add(1, Ordering::Relaxed))))))
}

fn client(state: &Arc<BrokerState>, connected_at: Instant) -> Box<dyn ConnectionDispatcher> {
    let address = "127.0.0.1:5000".parse().unwrap();
    let peer = Peer::new("PLAINTEXT".into(), address, address.ip(), connected_at);
    Registry::new(state.clone()).connected(&Arc::new(peer))
}

/// Returns replica settings for tests: retention is checked every 20 ms, checkpoints (which flush) are never written,
/// and the session with the controller never times out.
pub(super) fn replica_config(node_id: BrokerId) -> ReplicaConfig {
    let never = Duration::from_secs(3600);
    ReplicaConfig {
        retention_check_interval: Duration::from_millis(20),
        checkpoint_interval: never,
        session_timeout: never,
        ..ReplicaConfig::new(node_id)
    }
}

pub(crate) fn broker(id: i32, state: RegistrationState, listeners: &[&str]) -> Arc<BrokerRegistration> {
    let listener = |name: &&str| Listener {
        name: (*name).into(),
        host: format!("host-{id}").into(),
        port: 9000 + id as u16,
        security_protocol: 0,
    };
    Arc::new(BrokerRegistration {
        id: BrokerId(id),
        broker_epoch: BrokerEpoch(i64::from(id)),
        incarnation: IncarnationId(Uuid([id as u8; 16])),
        listeners: listeners.iter().map(listener).collect(),
        inter_broker_listener: "PLAINTEXT".into(),
        rack: (id == 1).then(|| "rack-a".into()),
        directories: vec![DirectoryId(Uuid([id as u8; 16]))],
        offline_directories: Vec::new(),
        state,
        features: Vec::new(),
        boot_id: "boot".into(),
        log_durability: Durability::Flushed,
        is_cordoned: false,
    })
}

fn partition(leader: Option<i32>, isr: &[i32], elr: &[i32]) -> Arc<PartitionImage> {
    let ids = |ids: &[i32]| ids.iter().map(|id| BrokerId(*id)).collect();
    Arc::new(PartitionImage {
        replicas: ids(&[1, 2, 3]),
        directories: vec![DirectoryId::ZERO; 3],
        isr: ids(isr),
        elr: ids(elr),
        leader: leader.map(BrokerId),
        leader_epoch: LeaderEpoch(4),
        ..PartitionImage::default()
    })
}

/// Returns the metadata of a test cluster with brokers 1 to 4. Broker 3 is fenced, and broker 4 has no PLAINTEXT
/// listener. The topic `orders` has one partition led by each broker, and one without a leader.
pub(super) fn cluster() -> MetadataImage {
    let mut image = MetadataImage { version: 40, cluster_id: Some("test-cluster".into()), ..MetadataImage::default() };
    for registration in [
        broker(1, RegistrationState::Unfenced, &["PLAINTEXT"]),
        broker(2, RegistrationState::ControlledShutdown, &["PLAINTEXT", "INTERNAL"]),
        broker(3, RegistrationState::Fenced, &["PLAINTEXT"]),
        broker(4, RegistrationState::Unfenced, &["INTERNAL"]),
    ] {
        image.brokers.insert(registration.id, registration);
    }
    let topic = |id, name: &str, partitions: Vec<Arc<PartitionImage>>| {
        let partitions = (0..).zip(partitions).collect();
        Arc::new(TopicImage { id, name: name.into(), partitions })
    };
    let orders = vec![
        partition(Some(1), &[1, 2], &[]),
        partition(Some(2), &[2], &[1]),
        partition(None, &[], &[3]),
        partition(Some(3), &[3], &[]),
        partition(Some(4), &[4], &[]),
    ];
    let offsets = vec![partition(Some(1), &[1, 2], &[])];
    for topic in [topic(ORDERS, "orders", orders), topic(OFFSETS, "__consumer_offsets", offsets)] {
        image.topic_ids.insert(topic.name.clone(), topic.id);
        image.topics.insert(topic.id, topic);
    }
    let own = [("retention.ms".into(), "1000".into())].into_iter().collect();
    image.configs.insert(ConfigResource::topic("orders"), Arc::new(own));
    let all = [("log.retention.ms".into(), "5000".into())].into_iter().collect();
    image.configs.insert(ConfigResource::cluster(), Arc::new(all));
    image.features.insert("metadata.version".into(), 30);
    image
}
