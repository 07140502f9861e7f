//! Scenarios in which topics, partitions or log directories grow.

use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use raftsman_protocol::messages::alter_replica_log_dirs::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
};
use raftsman_protocol::messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use raftsman_protocol::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use raftsman_protocol::messages::describe_log_dirs::{DescribableLogDirTopic, DescribeLogDirsRequest};
use raftsman_protocol::messages::describe_topic_partitions::DescribeTopicPartitionsRequest;
use raftsman_protocol::messages::elect_leaders::{ElectLeadersRequest, TopicPartitions};
use raftsman_protocol::messages::fetch::FetchRequest;
use raftsman_protocol::messages::get_telemetry_subscriptions::GetTelemetrySubscriptionsRequest;
use raftsman_protocol::messages::list_config_resources::ListConfigResourcesRequest;
use raftsman_protocol::messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use raftsman_protocol::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsTopics,
};
use raftsman_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic};

use super::member::{Kind, Member};
use super::requests::{BROKER, FETCH, GROUP, PRODUCE, TIMEOUT_MS, TOPIC, batch, fetch, new_topic, produce};
use super::trial::Needs::{Same, Tenfold};
use super::trial::Trial;
use crate::report::Result;
use crate::scratch::in_scratch_directory;

/// The topic that operations touch. Its one partition is led by the first node.
const SMALL: &str = "small";
const LARGE: &str = "large";
/// How often operations run that change the cluster's size.
const CHANGES: usize = 20;

pub fn topics(size: usize) -> Result<Trial> {
    let trial = with_topics(size, "orders-eu-")?;
    records(&trial)?;
    descriptions(&trial)?;
    trial.request("Metadata, all topics", Tenfold, &MetadataRequest { topics: None, ..Default::default() }, 12)?;
    trial.request(
        "DescribeLogDirs, all replicas",
        Tenfold,
        &DescribeLogDirsRequest { topics: None, ..Default::default() },
        4,
    )?;
    let all = ListPartitionReassignmentsRequest { topics: None, ..Default::default() };
    trial.request("ListPartitionReassignments, all topics, none is moving", Same, &all, 0)?;
    settings(&trial)?;
    lifecycle(&trial, "orders-us-")?;
    trial.idle()?;

    trial.find_coordinators()?;
    let mut member = Member::new(Kind::Pattern, "pattern", 0, SMALL);
    member.settle(&trial)?;
    trial.times(CHANGES, "a topic is created; a heartbeat of a member with a pattern", Same, |run| {
        trial.create(new_topic(format!("other-{run}"), 1))?;
        member.beat(&trial)
    })?;
    Ok(trial)
}

/// Dots and underscores collide in metrics, so each new name is checked against the others.
pub fn dotted_topics(size: usize) -> Result<Trial> {
    let trial = with_topics(size, "orders.eu.")?;
    lifecycle(&trial, "orders.us.")?;
    Ok(trial)
}

pub fn partitions(size: usize) -> Result<Trial> {
    let trial = Trial::on_one_node()?;
    trial.create(new_topic(SMALL, 1))?;
    trial.times(1, "create the topic", Tenfold, |_| trial.create(new_topic(LARGE, size)))?;
    descriptions(&trial)?;
    let mut request = FetchRequest { session_epoch: 0, ..fetch(LARGE, size) };
    request.session_id = trial.ask(&request, FETCH)?.session_id;
    request.topics.clear();
    let mut fetch_in_session = |_| {
        request.session_epoch += 1;
        trial.ask(&request, FETCH)
    };
    trial.repeat("Fetch in a session of all partitions, none has records", Same, &mut fetch_in_session)?;
    trial.times(1, "Produce, all partitions", Tenfold, |_| trial.ask(&produce(LARGE, size, batch(2)), PRODUCE))?;
    trial.repeat("Fetch of one batch in that session, all have records", Same, &mut fetch_in_session)?;
    trial.request("Produce, one partition", Same, &produce(LARGE, 1, batch(1)), PRODUCE)?;
    trial
        .repeat("change a setting of the topic", Tenfold, |run| trial.set((TOPIC, LARGE), "retention.ms", day(run)))?;
    trial.times(CHANGES, "add a partition to the topic", Same, |run| trial.grow(LARGE, size + run + 1))?;
    lifecycle(&trial, "other-")?;
    trial.times(1, "delete the topic", Tenfold, |_| trial.delete(LARGE))?;
    Ok(trial)
}

pub fn replicated(size: usize) -> Result<Trial> {
    let trial = Trial::start(3, &[("auto.leader.rebalance.enable", "false")])?;
    let assignments = vec![CreatableReplicaAssignment { partition_index: 0, broker_ids: vec![1, 2, 3] }];
    trial.create(CreatableTopic { num_partitions: -1, assignments, ..new_topic(SMALL, 1) })?;
    trial.times(1, "create the topic", Tenfold, |_| trial.create(new_topic(LARGE, size)))?;
    records(&trial)?;
    lifecycle(&trial, "other-")?;
    trial.times(CHANGES, "reorder a partition's replicas and elect the first", Same, |run| {
        let replicas = Some(if run % 2 == 0 { vec![2, 1, 3] } else { vec![1, 2, 3] });
        let partitions = vec![ReassignablePartition { partition_index: 0, replicas }];
        let topics = vec![ReassignableTopic { name: SMALL.into(), partitions }];
        trial.ask(&AlterPartitionReassignmentsRequest { topics, ..Default::default() }, 0)?;
        let topic_partitions = Some(vec![TopicPartitions { topic: SMALL.into(), partitions: vec![0] }]);
        trial.ask(&ElectLeadersRequest { election_type: 0, topic_partitions, timeout_ms: TIMEOUT_MS }, 2)
    })?;
    trial.idle()?;
    trial.times(1, "a node is killed: the others take over its partitions", Tenfold, |_| {
        trial.cluster.borrow_mut().kill_and_wait_until_missed(3, SMALL);
        Ok(())
    })?;
    Ok(trial)
}

/// The number of replicas is the same at both sizes.
pub fn directories(size: usize) -> Result<Trial> {
    let name = format!("raftsman-growth-{}", std::process::id());
    in_scratch_directory(&std::env::temp_dir(), &name, |directory| {
        let paths: Vec<String> =
            (0..size).map(|number| directory.join(number.to_string()).display().to_string()).collect();
        let trial = Trial::start(1, &[("log.dirs", &paths.join(","))])?;
        trial.create(new_topic(SMALL, 1))?;
        trial.create(new_topic(LARGE, 200))?;
        trial.times(CHANGES, "move a replica to another directory", Same, |run| {
            let topics = vec![AlterReplicaLogDirTopic { name: LARGE.into(), partitions: vec![run as i32] }];
            let dirs = vec![AlterReplicaLogDir { path: paths[(run + 2) % size].clone().into(), topics }];
            trial.ask(&AlterReplicaLogDirsRequest { dirs }, 2)
        })?;
        records(&trial)?;
        trial.request(
            "DescribeLogDirs, all replicas",
            Tenfold,
            &DescribeLogDirsRequest { topics: None, ..Default::default() },
            4,
        )?;
        lifecycle(&trial, "other-")?;
        trial.idle()?;
        trial.cluster.borrow_mut().kill_all_at_once();
        Ok(trial)
    })
}

/// A node with [`SMALL`] and `size` other topics, each with a setting.
fn with_topics(size: usize, prefix: &str) -> Result<Trial> {
    let trial = Trial::on_one_node()?;
    trial.create(new_topic(SMALL, 1))?;
    let configs = vec![CreatableTopicConfig { name: "retention.ms".into(), value: Some(day(0).to_string().into()) }];
    let topic = |number| CreatableTopic { configs: configs.clone(), ..new_topic(format!("{prefix}{number}"), 1) };
    let topics: Vec<CreatableTopic> = (0..size).map(topic).collect();
    trial.times(1, "create them, 1,000 in a request", Tenfold, |_| {
        let request =
            |some: &[_]| CreateTopicsRequest { topics: some.to_vec(), timeout_ms: TIMEOUT_MS, validate_only: false };
        topics.chunks(1000).try_for_each(|some| trial.ask(&request(some), 4).map(drop))
    })?;
    Ok(trial)
}

fn records(trial: &Trial) -> Result {
    trial.request("Produce, one record", Same, &produce(SMALL, 1, batch(1)), PRODUCE)?;
    trial.request("Fetch, one record", Same, &fetch(SMALL, 1), FETCH)?;
    let partitions = vec![ListOffsetsPartition { timestamp: -1, ..Default::default() }];
    let topics = vec![ListOffsetsTopic { name: SMALL.into(), partitions }];
    trial.request("ListOffsets", Same, &ListOffsetsRequest { replica_id: -1, topics, ..Default::default() }, 7)
}

fn descriptions(trial: &Trial) -> Result {
    let name = || Str::from(SMALL);
    let topics = Some(vec![MetadataRequestTopic { name: Some(name()), ..Default::default() }]);
    trial.request("Metadata, one small topic", Same, &MetadataRequest { topics, ..Default::default() }, 12)?;
    let page = DescribeTopicPartitionsRequest { response_partition_limit: 2, ..Default::default() };
    trial.request("DescribeTopicPartitions, a page of two", Same, &page, 0)?;
    let resources =
        vec![DescribeConfigsResource { resource_type: TOPIC, resource_name: name(), configuration_keys: None }];
    trial.request(
        "DescribeConfigs, one topic",
        Same,
        &DescribeConfigsRequest { resources, ..Default::default() },
        4,
    )?;
    let topics = Some(vec![DescribableLogDirTopic { topic: name(), partitions: vec![0] }]);
    trial.request("DescribeLogDirs, one replica", Same, &DescribeLogDirsRequest { topics, ..Default::default() }, 4)?;
    let topics = Some(vec![ListPartitionReassignmentsTopics { name: name(), partition_indexes: vec![0] }]);
    let one = ListPartitionReassignmentsRequest { topics, ..Default::default() };
    trial.request("ListPartitionReassignments, one partition", Same, &one, 0)
}

fn settings(trial: &Trial) -> Result {
    let of_groups = ListConfigResourcesRequest { resource_types: vec![GROUP] };
    trial.request("ListConfigResources, groups", Same, &of_groups, 1)?;
    trial.request("GetTelemetrySubscriptions", Same, &GetTelemetrySubscriptionsRequest::default(), 0)?;
    trial.repeat("change a setting of one topic", Same, |run| trial.set((TOPIC, SMALL), "retention.ms", day(run)))?;
    trial.repeat("change a setting of the cluster that no log has", Same, |run| {
        trial.set((BROKER, ""), "max.connections", 100_000 + run)
    })?;
    trial.repeat("change a setting of the cluster that all logs have", Tenfold, |run| {
        trial.set((BROKER, ""), "message.max.bytes", 2_000_000 + run)
    })
}

fn lifecycle(trial: &Trial, prefix: &str) -> Result {
    let name = |run| format!("{prefix}{run}");
    let check =
        CreateTopicsRequest { topics: vec![new_topic(name(0), 1)], timeout_ms: TIMEOUT_MS, validate_only: true };
    trial.request("validate a new topic", Same, &check, 7)?;
    trial.times(CHANGES, "create a small topic", Same, |run| trial.create(new_topic(name(run), 1)))?;
    trial.times(CHANGES, "add a partition to a small topic", Same, |run| trial.grow(name(run), 2))?;
    trial.times(CHANGES, "delete a small topic", Same, |run| trial.delete(name(run)))
}

/// A day in milliseconds, and a little more in each run.
fn day(run: usize) -> usize {
    86_400_000 + run
}
