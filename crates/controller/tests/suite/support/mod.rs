//! A test harness that runs the controller's decisions without Raft or brokers. Each request is decided, and its
//! records are replayed immediately.

pub mod operations;
pub mod reports;
pub mod text;
pub mod users;

use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_controller::decide::{
    self, AlterPartition, BrokerReference, ClusterSettings, Controllers, DecisionContext, Forwarded, KafkaRequest,
    Liveness, Outcome, PartitionIsr, RegisterBroker, Reply, Request,
};
use raftsman_metadata::{
    Authorizer, Durability, EntryOutcome, Listener, MetadataEntry, MetadataImage, PartitionImage, features,
};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_client_quotas::{AlterClientQuotasRequest, EntityData, EntryData, OpData};
use raftsman_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use raftsman_protocol::messages::create_topics::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use raftsman_types::{
    BrokerEpoch, BrokerId, Caller, DirectoryId, IncarnationId, PartitionEpoch, Principal, TopicIdPartition, Uuid,
    WallTime,
};
use rand::SeedableRng;
use rand::rngs::StdRng;

pub struct World {
    pub settings: ClusterSettings,
    pub authorizer: Authorizer,
    pub image: MetadataImage,
    pub controllers: Controllers,
    pub live: BTreeSet<BrokerId>,
    pub unheard: BTreeSet<BrokerId>,
    pub just_back: BTreeSet<BrokerId>,
    pub stopping: BTreeSet<BrokerId>,
    pub reports: reports::Reports,
    pub rng: StdRng,
    pub wall_time: WallTime,
    /// All log entries that have been replayed into `image`.
    pub log: Vec<MetadataEntry>,
}

impl World {
    /// Creates a cluster that is formed but has no brokers.
    pub fn new(settings: ClusterSettings) -> World {
        World::formed_by(Controllers::default(), settings)
    }

    pub fn formed_by(controllers: Controllers, settings: ClusterSettings) -> World {
        let mut world = World {
            settings,
            authorizer: Authorizer::NONE,
            controllers,
            image: MetadataImage::default(),
            live: BTreeSet::new(),
            unheard: BTreeSet::new(),
            just_back: BTreeSet::new(),
            stopping: BTreeSet::new(),
            reports: reports::Reports::default(),
            rng: StdRng::seed_from_u64(7),
            wall_time: WallTime(1_000_000),
            log: Vec::new(),
        };
        world.replay(decide::activate(BrokerId(1), None));
        let records = decide::form_cluster(&world.settings, &"cluster".into(), &world.controllers);
        world.replay(records);
        world
    }

    fn replay(&mut self, records: Vec<raftsman_metadata::MetadataRecord>) {
        let entry = MetadataEntry { base_version: self.image.version, records };
        assert_eq!(self.image.replay(&entry), EntryOutcome::Applied);
        self.log.push(entry);
    }

    /// Decides a request without replaying its records.
    pub fn decide(&mut self, request: &Request) -> Outcome {
        let liveness = |broker| match (self.live.contains(&broker), self.unheard.contains(&broker)) {
            (true, _) => Liveness::Lives,
            (false, true) => Liveness::Unheard,
            (false, false) => Liveness::Gone,
        };
        let context = DecisionContext {
            settings: &self.settings,
            authorizer: &self.authorizer,
            image: &self.image,
            controllers: &self.controllers,
            wall_time: self.wall_time,
            liveness: &liveness,
            has_just_recovered: &|broker| self.just_back.contains(&broker),
            is_just_back: &|broker| self.just_back.contains(&broker),
            is_stopping: &|broker| self.stopping.contains(&broker),
            reports: &self.reports,
            mutations: None,
        };
        decide::decide(&context, request, &mut self.rng)
    }

    /// Decides a request, and replays the resulting records into `image`.
    pub fn run(&mut self, request: &Request) -> Outcome {
        let outcome = self.decide(request);
        for records in &outcome.entries {
            self.replay(records.clone());
        }
        outcome
    }

    pub fn reference(&self, broker: i32) -> BrokerReference {
        let broker = BrokerId(broker);
        BrokerReference { broker, broker_epoch: self.image.broker_epoch(broker).unwrap_or(BrokerEpoch::NONE) }
    }

    /// Registers and unfences a broker.
    pub fn start(&mut self, broker: i32) -> &mut World {
        let outcome = self.run(&Request::RegisterBroker(registration(broker, 0)));
        assert!(matches!(outcome.reply, Reply::RegisterBroker(Ok(_))), "{:?}", outcome.reply);
        self.run(&Request::UnfenceBroker(self.reference(broker)));
        self
    }

    /// Returns an arbitrary registered broker, to use as the sender of a forwarded request.
    pub fn any_sender(&self) -> BrokerReference {
        self.reference(self.image.brokers.keys().next().map_or(-1, |id| id.0))
    }

    /// Wraps a Kafka request as if a broker had forwarded it for the user alice.
    pub fn forwarded(&self, version: i16, request: KafkaRequest) -> Request {
        let alice = Caller::of(Principal::User("alice".into()));
        let caller = Caller { address: Some([192, 0, 2, 1].into()), listener: Some("L".into()), ..alice };
        Request::Forwarded(Box::new(Forwarded { sender: self.any_sender(), caller, version, request, survey: None }))
    }

    pub fn create_topic(&self, topic: CreatableTopic, validate_only: bool) -> Request {
        let request = CreateTopicsRequest { topics: vec![topic], validate_only, ..Default::default() };
        self.forwarded(7, KafkaRequest::CreateTopics(request))
    }

    /// Builds a request that reassigns `partitions` to the replicas `to`, or cancels their reassignments if `to` is
    /// `None`.
    pub fn reassign(&self, topic: &str, partitions: impl IntoIterator<Item = i32>, to: Option<Vec<i32>>) -> Request {
        let partition = |partition_index| ReassignablePartition { partition_index, replicas: to.clone() };
        let partitions = partitions.into_iter().map(partition).collect();
        let topics = vec![ReassignableTopic { name: Str::copy_from(topic), partitions }];
        let request =
            AlterPartitionReassignmentsRequest { allow_replication_factor_change: true, topics, ..Default::default() };
        self.forwarded(1, KafkaRequest::AlterPartitionReassignments(request))
    }

    pub fn at(&self, topic: &str, partition: i32) -> TopicIdPartition {
        let topic_id = self.image.topic_by_name(topic).expect("the test created it").id;
        TopicIdPartition { topic_id, partition }
    }

    pub fn partition(&self, topic: &str, partition: i32) -> Arc<PartitionImage> {
        self.image.partition(self.at(topic, partition)).expect("the test created it").clone()
    }

    /// Builds the AlterPartition request with which the current leader proposes `isr`, using the current epochs.
    pub fn alter_isr(&self, topic: &str, partition: i32, isr: &[i32]) -> AlterPartition {
        let state = self.partition(topic, partition);
        let leader = state.leader.unwrap_or(BrokerId::NONE);
        AlterPartition {
            sender: self.reference(leader.0),
            partitions: vec![PartitionIsr {
                at: self.at(topic, partition),
                leader_epoch: state.leader_epoch,
                partition_epoch: PartitionEpoch(state.partition_epoch.0),
                new_isr: isr.iter().map(|id| self.reference(*id)).collect(),
                recovered: false,
                log_epoch: None,
                intact_replica: None,
                is_flush_report: false,
            }],
        }
    }
}

/// Builds a broker's registration. `start` numbers the broker's restarts and determines its incarnation id. The
/// registration always reports an unclean shutdown, and the same boot id and log directory.
pub fn registration(broker: i32, start: u8) -> RegisterBroker {
    RegisterBroker {
        broker: BrokerId(broker),
        incarnation: IncarnationId(Uuid([broker as u8, start, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1])),
        listeners: vec![Listener {
            name: "PLAINTEXT".into(),
            host: format!("host{broker}").into(),
            port: 9092,
            security_protocol: 0,
        }],
        inter_broker_listener: "PLAINTEXT".into(),
        rack: None,
        directories: vec![directory(broker, 0)],
        offline_directories: 0,
        features: features::supported(),
        boot_id: "boot".into(),
        clean_shutdown_epoch: BrokerEpoch::NONE,
        corrupt: Vec::new(),
        missing: Vec::new(),
        log_durability: Durability::Flushed,
        is_cordoned: false,
        generations: Default::default(),
    }
}

/// A quota change: the entity as (type, name) pairs, and (quota key, new value) pairs. A value of `None` removes the
/// quota.
pub type QuotaChange<'a> = (&'a [(&'a str, Option<&'a str>)], &'a [(&'a str, Option<f64>)]);

pub fn alter_quotas(changes: &[QuotaChange<'_>]) -> AlterClientQuotasRequest {
    let entries = changes.iter().map(|(entity, ops)| {
        let entity = entity.iter().map(|(entity_type, name)| EntityData {
            entity_type: Str::copy_from(entity_type),
            entity_name: name.map(Str::copy_from),
        });
        let ops = ops.iter().map(|(key, value)| OpData {
            key: Str::copy_from(key),
            value: value.unwrap_or_default(),
            remove: value.is_none(),
        });
        EntryData { entity: entity.collect(), ops: ops.collect() }
    });
    AlterClientQuotasRequest { entries: entries.collect(), validate_only: false }
}

pub fn directory(broker: i32, number: u8) -> DirectoryId {
    DirectoryId(Uuid([broker as u8, number, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2]))
}

pub fn new_topic(name: &str, num_partitions: i32, replication_factor: i16, configs: &[(&str, &str)]) -> CreatableTopic {
    let config = |(key, value): &(&str, &str)| CreatableTopicConfig {
        name: Str::copy_from(key),
        value: Some(Str::copy_from(value)),
    };
    CreatableTopic {
        name: Str::copy_from(name),
        num_partitions,
        replication_factor,
        assignments: Vec::new(),
        configs: configs.iter().map(config).collect(),
    }
}
