//! Metadata and a console for tests.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftsman_broker::cluster::{BrokerStatus, ControllerClient, MetadataCache};
use raftsman_client::{ClientOptions, Security};
use raftsman_env::runtime::Handle;
use raftsman_http::passwords::Passwords;
use raftsman_log::dir::{LogDirectory, MetaProperties};
use raftsman_log::fs::RealFs;
use raftsman_metadata::{
    Authorizer, AuthorizerSettings, BrokerRegistration, BrokerState, Durability, Listener, MetadataImage,
    PartitionImage, TopicImage,
};
use raftsman_net::SaslServer;
use raftsman_replica_manager::{ReplicaConfig, ReplicaManager};
use raftsman_types::{BrokerEpoch, BrokerId, DirectoryId, IncarnationId, LeaderEpoch, PartitionEpoch, TopicId, Uuid};

use crate::{Clients, Feed, Logins, Parts, Shared};

/// The console of broker 1, with an authorizer. The user alice has the password `secret`.
pub(crate) fn closed_console(image: MetadataImage, broker: SocketAddr, log_dir: &Path, may_write: bool) -> Shared {
    let node_id = BrokerId(1);
    let directory = LogDirectory::open(Arc::new(RealFs::new()), log_dir).unwrap();
    let directory_id = Some(DirectoryId(Uuid([1; 16])));
    let properties =
        MetaProperties { cluster_id: Some("c".to_owned()), node_id, directory_id, has_joined: true, handover: None };
    directory.write_meta_properties(&properties).unwrap();
    let broker_status = Arc::new(BrokerStatus::new(node_id, IncarnationId(Uuid([9; 16])), image.cluster_id.clone()));
    let link = Arc::new(ControllerClient::new(
        Handle::current(),
        broker_status.clone(),
        Default::default(),
        Vec::new(),
        Security::Plaintext,
        std::time::Duration::from_secs(1),
    ));
    let short = Duration::from_millis(10);
    let options = ClientOptions { connect_timeout: short, api_timeout: short, ..ClientOptions::default() };
    Arc::new(Parts {
        static_settings: Default::default(),
        node_id,
        metadata: MetadataCache::new(Arc::new(image)),
        authorizer: Authorizer::standard(AuthorizerSettings::default()),
        logins: Some(Logins::new(
            node_id,
            Passwords::of(SaslServer::plain(&[("alice", "secret")])),
            Default::default(),
            None,
        )),
        replicas: raftsman_broker::ReplicaView::new(
            ReplicaManager::open(ReplicaConfig::new(node_id), vec![directory], link, Handle::current()).unwrap(),
        ),
        broker_status,
        schemas: Box::new(raftsman_http::schemas::sample::Sample::default()),
        clients: Clients::new(broker.to_string(), options),
        may_write,
        guard: Default::default(),
        feed: Feed::new(),
        consoles: raftsman_broker::peers::Consoles::new(node_id, &Security::Plaintext, &Default::default()),
        history: Default::default(),
        disks: Default::default(),
        turns: Default::default(),
    })
}

/// A cluster of the brokers 1 to 3 with these topics. Each partition is given by its three
/// replicas, of which the first leads.
pub(crate) fn image(topics: &[(&str, &[[i32; 3]])]) -> MetadataImage {
    let mut image = MetadataImage { version: 7, cluster_id: Some("c".into()), ..MetadataImage::default() };
    image.controller = Some((BrokerId(1), 1));
    for id in 1..=3 {
        image.brokers.insert(BrokerId(id), Arc::new(broker(id)));
    }
    for (number, (name, partitions)) in topics.iter().enumerate() {
        let id = TopicId(Uuid((number as u128 + 1).to_be_bytes()));
        let partitions = partitions.iter().enumerate().map(|(index, replicas)| {
            let replicas = replicas.map(BrokerId).to_vec();
            let partition = PartitionImage {
                isr: replicas.clone(),
                leader: replicas.first().copied(),
                directories: vec![DirectoryId::ZERO; 3],
                leader_epoch: LeaderEpoch(0),
                partition_epoch: PartitionEpoch(0),
                replicas,
                ..PartitionImage::default()
            };
            (index as i32, Arc::new(partition))
        });
        let topic = TopicImage { id, name: (*name).into(), partitions: partitions.collect() };
        image.topic_ids.insert(topic.name.clone(), id);
        image.topics.insert(id, Arc::new(topic));
    }
    image
}

fn broker(id: i32) -> BrokerRegistration {
    let host = Arc::from(format!("kafka{id}"));
    BrokerRegistration {
        id: BrokerId(id),
        broker_epoch: BrokerEpoch(i64::from(id)),
        incarnation: IncarnationId(Uuid((id as u128).to_be_bytes())),
        listeners: vec![Listener { name: "PLAINTEXT".into(), host, port: 9092, security_protocol: 0 }],
        inter_broker_listener: "PLAINTEXT".into(),
        rack: None,
        directories: Vec::new(),
        offline_directories: Vec::new(),
        state: BrokerState::Unfenced,
        features: Vec::new(),
        boot_id: "b".into(),
        log_durability: Durability::Flushed,
        is_cordoned: false,
    }
}
