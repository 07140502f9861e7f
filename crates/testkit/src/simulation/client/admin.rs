use std::time::Duration;

use raftsman_controller::decide::{BrokerReference, Forwarded, KafkaRequest, Request};
use raftsman_metadata::TopicSource;
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use raftsman_protocol::messages::create_partitions::{CreatePartitionsRequest, CreatePartitionsTopic};
use raftsman_protocol::messages::create_topics::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use raftsman_protocol::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use raftsman_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use raftsman_types::{BrokerEpoch, BrokerId, Caller};

use super::ClientContext;
use super::connections::{ClientConnections, ConnectionOutcome};
use crate::simulation::environment::event::{
    ClientRequest, ClientResponse, ClientTimer, ConnectionId, EndEvent, Event,
};
use crate::simulation::scenario::Scenario;
use crate::simulation::scenario::topics::{CHANGELOG_TOPIC, Tiering, TopicPlan};

const TIMEOUT: Duration = Duration::from_millis(6000);
const MAX_PARTITIONS: usize = 5;
/// The replication factor.
const REPLICAS: usize = 3;
/// Kafka's codes for the types of config resources.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;

/// Creates the topics. In some scenarios it goes on to delete, recreate, grow and configure them.
#[derive(Debug)]
pub(crate) struct Admin {
    id: i32,
    brokers: i32,
    connections: ClientConnections,
    topics: Vec<TopicPlan>,
    /// The first this many topics may be deleted and changed.
    changeable: usize,
    /// How many topics one request creates.
    creates_at_once: usize,
    churns: bool,
    reconfigures: bool,
    throttles: bool,
    moves: bool,
    /// Whether `durability` may change, too.
    written: bool,
    min_insync_least: i32,
    asked: Option<u64>,
}

impl Admin {
    /// The topics in `kept` are never deleted, and only their durability changes.
    pub fn new(id: i32, mut topics: Vec<TopicPlan>, kept: Vec<TopicPlan>, scenario: &Scenario) -> Admin {
        let changeable = topics.len();
        topics.extend(kept);
        Admin {
            id,
            brokers: scenario.brokers,
            connections: ClientConnections::new(id, scenario.brokers),
            topics,
            changeable,
            // Transactions and share groups need several topics before they can begin.
            creates_at_once: if scenario.transactional + scenario.share_groups + scenario.changelog.len() > 0 {
                usize::MAX
            } else {
                1
            },
            churns: scenario.administers,
            reconfigures: scenario.reconfigures,
            throttles: scenario.throttles,
            moves: scenario.moves,
            written: scenario.written,
            min_insync_least: scenario.min_insync_least(),
            asked: None,
        }
    }

    pub fn is_done(&self) -> bool {
        self.topics.iter().all(|plan| self.connections.topics().any(|(known, _, _)| *known == plan.name))
    }

    pub fn timer(&mut self, timer: ClientTimer, context: &mut ClientContext<'_>) {
        match timer {
            ClientTimer::Work => {
                let pause = context.env.millis(100, 700);
                context.env.after(pause, Event::Client { client: self.id, what: ClientTimer::Work });
                self.connections.refresh(context.env);
                if self.asked.is_none() {
                    self.work(context);
                }
            }
            ClientTimer::GivenUp(connection, correlation) => {
                let lost = self.connections.given_up(connection, correlation, context.env);
                self.lost(&lost);
            }
        }
    }

    fn lost(&mut self, correlations: &[u64]) {
        if self.asked.is_some_and(|asked| correlations.contains(&asked)) {
            self.asked = None;
        }
    }

    pub fn end_event(&mut self, connection: ConnectionId, what: EndEvent, context: &mut ClientContext<'_>) {
        match self.connections.end_event(connection, what) {
            ConnectionOutcome::Reply { correlation, response } => {
                if let ClientResponse::Administered(result) = response {
                    context.env.trace.say(context.env.now(), || format!("admin {}: {result:?}", self.id));
                }
                self.lost(&[correlation]);
            }
            ConnectionOutcome::Lost(lost) => self.lost(&lost),
            ConnectionOutcome::Nothing | ConnectionOutcome::GoOn => {}
        }
    }

    fn work(&mut self, context: &mut ClientContext<'_>) {
        let missing =
            self.topics.iter().filter(|plan| !self.connections.topics().any(|(known, _, _)| *known == plan.name));
        let missing: Vec<TopicPlan> = missing.take(self.creates_at_once).cloned().collect();
        let request = match missing.first() {
            Some(plan)
                if self.reconfigures
                    && let Some(request) = undelete(&plan.name, context) =>
            {
                request
            }
            Some(_) if !self.connections.view.brokers.is_empty() => create(missing),
            None if self.topics[0].tiering == Tiering::Switched && !context.faults_over && context.env.one_in(3) => {
                configure(TOPIC, &self.topics[0].name, "remote.storage.enable", &context.env.one_in(2).to_string())
            }
            None if self.reconfigures && !context.faults_over && context.env.one_in(2) => {
                let name = &self.topics[0].name;
                match context.env.between(0, 5) {
                    0 => delete(name),
                    1 | 2 => configure(TOPIC, name, "cleanup.policy", "compact"),
                    _ => configure(TOPIC, name, "cleanup.policy", "delete"),
                }
            }
            None if self.churns && self.written && !context.faults_over && context.env.one_in(3) => {
                let Some(plan) = context.env.choose(&self.topics) else { return };
                configure(TOPIC, &plan.name, "durability", if context.env.one_in(2) { "written" } else { "flushed" })
            }
            None if self.churns && !context.faults_over && context.env.one_in(3) => match self.churn(context) {
                Some(request) => request,
                None => return,
            },
            None if self.throttles && !context.faults_over && context.env.one_in(3) => match self.throttle(context) {
                Some(request) => request,
                None => return,
            },
            None if self.moves && !context.faults_over && context.env.one_in(3) => match self.move_partition(context) {
                Some(request) => request,
                None => return,
            },
            _ => return,
        };
        let broker = context.env.between(1, self.brokers as u64 + 1) as i32;
        self.asked = self.connections.ask(broker, ClientRequest::Administer(Box::new(request)), TIMEOUT, context.env);
    }

    fn churn(&mut self, context: &mut ClientContext<'_>) -> Option<Request> {
        let TopicPlan { name, partitions, .. } = context.env.choose(&self.topics[..self.changeable]).cloned()?;
        let known = self.connections.topics().find(|(known, _, _)| **known == name).map(|(_, _, count)| count)?;
        match context.env.between(0, 6) {
            0 => Some(delete(&name)),
            1 if known < MAX_PARTITIONS => {
                let topic = CreatePartitionsTopic { name: name.into(), count: known as i32 + 1, assignments: None };
                let request = CreatePartitionsRequest { topics: vec![topic], ..Default::default() };
                Some(forwarded(3, KafkaRequest::CreatePartitions(request)))
            }
            3 => {
                let value = self.min_insync(context);
                Some(configure(BROKER, "", "min.insync.replicas", &value))
            }
            _ if partitions > 0 => {
                let value = self.min_insync(context);
                Some(configure(TOPIC, &name, "min.insync.replicas", &value))
            }
            _ => None,
        }
    }

    /// Reassigns a partition, even one that is already moving, or cancels its move.
    fn move_partition(&self, context: &mut ClientContext<'_>) -> Option<Request> {
        let changelog = self.topics.iter().find(|plan| *plan.name == *CHANGELOG_TOPIC && context.env.one_in(2));
        let name = changelog.or_else(|| context.env.choose(&self.topics))?.name.clone();
        let count = self.connections.topics().find(|(known, _, _)| **known == name).map(|(_, _, count)| count)?;
        let partition_index = context.env.between(0, count as u64) as i32;
        let mut others = self.connections.view.brokers.clone();
        let mut replicas = Vec::new();
        while replicas.len() < REPLICAS && !others.is_empty() {
            let next = context.env.between(0, others.len() as u64) as usize;
            replicas.push(others.swap_remove(next));
        }
        let replicas = Some(replicas).filter(|replicas| replicas.len() == REPLICAS && !context.env.one_in(4));
        let partitions = vec![ReassignablePartition { partition_index, replicas }];
        let topics = vec![ReassignableTopic { name: name.into(), partitions }];
        let request = AlterPartitionReassignmentsRequest { topics, ..Default::default() };
        Some(forwarded(1, KafkaRequest::AlterPartitionReassignments(request)))
    }

    /// Throttles one more, all or none of a topic's replicas, or changes the rate of one or all
    /// brokers.
    fn throttle(&self, context: &mut ClientContext<'_>) -> Option<Request> {
        let side = if context.env.one_in(2) { "leader" } else { "follower" };
        if context.env.one_in(2) {
            let broker = match context.env.between(0, self.brokers as u64 + 1) {
                0 => String::new(),
                broker => broker.to_string(),
            };
            // Bytes per second. Any of these may be the last rate that is set, so each must let
            // followers catch up.
            let rate = if context.env.one_in(5) { i64::MAX as u64 } else { context.env.between(5_000, 200_000) };
            return Some(configure(BROKER, &broker, &format!("{side}.replication.throttled.rate"), &rate.to_string()));
        }
        let topic = context.env.choose(&self.topics)?.name.clone();
        let replica = (context.env.between(0, 3), context.env.between(1, self.brokers as u64 + 1));
        let replicas = match context.env.between(0, 4) {
            0 => String::new(),
            1 => format!("{}:{}", replica.0, replica.1),
            _ => "*".to_owned(),
        };
        Some(configure(TOPIC, &topic, &format!("{side}.replication.throttled.replicas"), &replicas))
    }

    fn min_insync(&self, context: &mut ClientContext<'_>) -> String {
        (1 + context.env.between(0, 3) as i32).max(self.min_insync_least).to_string()
    }
}

/// The broker that forwards the request fills in its own id and epoch.
fn forwarded(version: i16, request: KafkaRequest) -> Request {
    let sender = BrokerReference { broker: BrokerId(-1), broker_epoch: BrokerEpoch::NONE };
    Request::Forwarded(Box::new(Forwarded { sender, caller: Caller::NODE, version, request, survey: None }))
}

fn create(plans: Vec<TopicPlan>) -> Request {
    let topics = plans.into_iter().map(creatable).collect();
    let request = CreateTopicsRequest { topics, ..Default::default() };
    forwarded(7, KafkaRequest::CreateTopics(request))
}

fn delete(name: &str) -> Request {
    let topics = vec![DeleteTopicState { name: Some(Str::copy_from(name)), ..Default::default() }];
    forwarded(6, KafkaRequest::DeleteTopics(DeleteTopicsRequest { topics, ..Default::default() }))
}

/// Undeletes the last topic of this name. Sometimes `None`, so that a topic whose files are lost is
/// created again.
fn undelete(name: &str, context: &mut ClientContext<'_>) -> Option<Request> {
    let deleted = context.observer.newest_image()?.deleted_topics.values().filter(|kept| *kept.topic.name == *name);
    let last = deleted.max_by_key(|kept| kept.deleted_at).filter(|_| !context.env.one_in(5))?;
    let config = |(key, value): (String, String)| CreatableTopicConfig { name: key.into(), value: Some(value.into()) };
    let topics = vec![CreatableTopic {
        name: Str::copy_from(name),
        num_partitions: -1,
        replication_factor: -1,
        assignments: Vec::new(),
        configs: TopicSource::Deleted(last.topic.id).to_entries().into_iter().map(config).collect(),
    }];
    Some(forwarded(7, KafkaRequest::CreateTopics(CreateTopicsRequest { topics, ..Default::default() })))
}

fn creatable(plan: TopicPlan) -> CreatableTopic {
    let config =
        |key: &str, value: &str| CreatableTopicConfig { name: Str::copy_from(key), value: Some(Str::copy_from(value)) };
    let mut configs = vec![config("min.insync.replicas", &plan.min_insync.to_string())];
    configs.extend(plan.settings.iter().map(|(key, value)| config(key, value)));
    CreatableTopic {
        name: plan.name.into(),
        num_partitions: plan.partitions,
        replication_factor: REPLICAS as i16,
        assignments: Vec::new(),
        configs,
    }
}

/// Sets a topic's or broker's setting.
fn configure(resource_type: i8, name: &str, key: &str, value: &str) -> Request {
    let change = AlterableConfig { name: Str::copy_from(key), config_operation: 0, value: Some(Str::copy_from(value)) };
    let resource_name = Str::copy_from(name);
    let resources = vec![AlterConfigsResource { resource_type, resource_name, configs: vec![change] }];
    let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
    forwarded(1, KafkaRequest::IncrementalAlterConfigs(request))
}
