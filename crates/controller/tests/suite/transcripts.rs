//! Golden-file tests. Each file in `tests/transcripts` lists requests (steps) and the exact records that the controller
//! decides for them. `UPDATE_TRANSCRIPTS=1` rewrites the files; review the diff afterwards.
//!
//! A line that starts with `>` is a step, and `#` starts a comment. The lines after a step are its expected output: `+`
//! is a record, `=` is a reply, and `-` separates two log entries. The cluster starts with `min.insync.replicas=1`,
//! unless a comment has only that setting with another value.

use std::path::Path;

use crate::support::{World, directory, new_topic, registration, text};
use raftsman_controller::decide::{
    AssignDirectories, ClusterSettings, DirectoryAssignment, KafkaRequest, MoveKind, ProposedMove, Request,
};
use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;
use raftsman_metadata::{ConfigResource, Durability, MetadataImage, MetadataRecord};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_configs::{self as replacing, AlterConfigsRequest};
use raftsman_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use raftsman_protocol::messages::create_partitions::{
    CreatePartitionsAssignment, CreatePartitionsRequest, CreatePartitionsTopic,
};
use raftsman_protocol::messages::create_topics::{CreatableReplicaAssignment, CreatableTopicConfig};
use raftsman_protocol::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use raftsman_protocol::messages::elect_leaders::{ElectLeadersRequest, TopicPartitions};
use raftsman_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use raftsman_protocol::messages::unregister_broker::UnregisterBrokerRequest;
use raftsman_protocol::messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};
use raftsman_types::{BrokerEpoch, BrokerId};

pub(crate) fn numbers(text: &str) -> Vec<i32> {
    text.split(',').filter(|part| !part.is_empty()).map(|part| part.parse().expect("a number")).collect()
}

pub(crate) fn number(text: &str) -> i32 {
    text.parse().expect("a number")
}

/// Parses a name such as `t-0` into its topic and partition index.
pub(crate) fn topic_partition(text: &str) -> (&str, i32) {
    let (topic, partition) = text.rsplit_once('-').expect("topic-partition");
    (topic, number(partition))
}

pub(crate) fn pairs<'a>(words: &'a [&'a str]) -> Vec<(&'a str, &'a str)> {
    words.iter().filter_map(|word| word.split_once('=')).collect()
}

/// Parses a step that registers a broker, such as `register 1 start=2 rack=a disk=1 failed=1 clean boot=b written
/// damaged=t-0 missing=t-1 generation=5 stopped-in=3`.
fn register(world: &World, words: &[&str]) -> Request {
    let id = number(words[1]);
    let given = |key: &str| pairs(words).into_iter().find(|(k, _)| *k == key).map(|(_, value)| value.to_owned());
    let mut request = registration(id, given("start").map_or(0, |start| number(&start) as u8));
    request.rack = given("rack").map(Into::into);
    if let Some(disks) = given("disk") {
        request.directories = numbers(&disks).into_iter().map(|disk| directory(id, disk as u8)).collect();
    }
    if let Some(failed) = given("failed") {
        request.offline_directories = number(&failed) as usize;
    }
    if let Some(host) = given("host") {
        request.listeners[0].host = host.into();
    }
    if let Some(boot) = given("boot") {
        request.boot_id = boot.into();
    }
    if let Some(corrupt) = given("damaged") {
        let (topic, partition) = topic_partition(&corrupt);
        request.corrupt = vec![world.at(topic, partition)];
    }
    if let Some(missing) = given("missing") {
        let (topic, partition) = topic_partition(&missing);
        request.missing = vec![world.at(topic, partition)];
    }
    if words.contains(&"clean") {
        request.clean_shutdown_epoch = world.image.broker_epoch(BrokerId(id)).unwrap_or(BrokerEpoch::NONE);
    }
    if let Some(epoch) = given("stopped-in") {
        request.clean_shutdown_epoch = BrokerEpoch(number(&epoch).into());
    }
    if let Some(generation) = given("generation") {
        request.generations = request.directories.iter().map(|id| (*id, number(&generation) as u64)).collect();
    }
    if words.contains(&"written") {
        request.log_durability = Durability::Written;
    }
    Request::RegisterBroker(request)
}

/// Parses a step such as `configs topic t set key=value`. The operation is `set`, `delete`, `append`, `subtract` or
/// `replace`.
fn configs(world: &World, words: &[&str]) -> Request {
    let (resource_type, name, rest) = match words[1] {
        "topic" => (2, words[2], &words[3..]),
        "broker" => (4, words[2], &words[3..]),
        _ => (4, "", &words[2..]),
    };
    let resource_name = Str::copy_from(name);
    let pairs =
        rest[1..].iter().map(|word| word.split_once('=').map_or((*word, None), |(key, value)| (key, Some(value))));
    let pairs = pairs.map(|(key, value)| (Str::copy_from(key), value.map(Str::copy_from)));
    if rest[0] == "replace" {
        let configs = pairs.map(|(name, value)| replacing::AlterableConfig { name, value }).collect();
        let resources = vec![replacing::AlterConfigsResource { resource_type, resource_name, configs }];
        return world.forwarded(2, KafkaRequest::AlterConfigs(AlterConfigsRequest { resources, validate_only: false }));
    }
    let config_operation = match rest[0] {
        "delete" => 1,
        "append" => 2,
        "subtract" => 3,
        _ => 0,
    };
    let configs = pairs.map(|(name, value)| AlterableConfig { name, config_operation, value }).collect();
    let resources = vec![AlterConfigsResource { resource_type, resource_name, configs }];
    let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
    world.forwarded(1, KafkaRequest::IncrementalAlterConfigs(request))
}

/// Parses a step such as `create t partitions=3 replicas=2 retention.ms=5`, or `create t by-hand=1,2/2,1` for a manual
/// replica assignment.
fn create(world: &World, words: &[&str], validate_only: bool) -> Request {
    let mut topic = new_topic(words[1], -1, -1, &[]);
    for (key, value) in pairs(&words[2..]) {
        match key {
            "partitions" => topic.num_partitions = number(value),
            "replicas" => topic.replication_factor = number(value) as i16,
            "by-hand" => {
                let lists = (0..).zip(value.split('/').map(numbers));
                let assignment =
                    |(partition_index, broker_ids)| CreatableReplicaAssignment { partition_index, broker_ids };
                topic.assignments = lists.map(assignment).collect();
            }
            _ => topic
                .configs
                .push(CreatableTopicConfig { name: Str::copy_from(key), value: Some(Str::copy_from(value)) }),
        }
    }
    world.create_topic(topic, validate_only)
}

/// Parses a CreatePartitions step such as `grow t 5`, or `grow t 5 by-hand=1,2/2,1` for a manual replica assignment.
fn grow(world: &World, words: &[&str]) -> Request {
    let (name, count) = (Str::copy_from(words[1]), number(words[2]));
    let by_hand = pairs(words).into_iter().find(|(key, _)| *key == "by-hand");
    let lists = by_hand.map(|(_, lists)| lists.split('/').filter(|list| !list.is_empty()).map(numbers));
    let assignments =
        lists.map(|lists| lists.map(|broker_ids| CreatePartitionsAssignment { broker_ids }).collect::<Vec<_>>());
    let topics = vec![CreatePartitionsTopic { name, count, assignments }];
    let request = CreatePartitionsRequest { topics, ..Default::default() };
    world.forwarded(3, KafkaRequest::CreatePartitions(request))
}

/// Parses a step such as `elect preferred t-0 t-1`. A step without partitions, such as `elect unclean`, applies to all
/// partitions.
fn elect(world: &World, words: &[&str]) -> Request {
    let places = words[2..].iter().map(|word| topic_partition(word));
    let topics: Vec<TopicPartitions> = places
        .map(|(topic, partition)| TopicPartitions { topic: Str::copy_from(topic), partitions: vec![partition] })
        .collect();
    let request = ElectLeadersRequest {
        election_type: i8::from(words[1] == "unclean"),
        topic_partitions: Some(topics).filter(|topics| !topics.is_empty()),
        ..Default::default()
    };
    world.forwarded(2, KafkaRequest::ElectLeaders(request))
}

/// Parses a reassignment step such as `move t-0 4,2,3`, `move t-0 same-size 4,2` or `cancel t-0`.
fn reassign(world: &World, words: &[&str]) -> Request {
    let (name, partition_index) = topic_partition(words[1]);
    let replicas = (words[0] == "move").then(|| numbers(words[words.len() - 1]));
    let partitions = vec![ReassignablePartition { partition_index, replicas }];
    let request = AlterPartitionReassignmentsRequest {
        allow_replication_factor_change: !words.contains(&"same-size"),
        topics: vec![ReassignableTopic { name: Str::copy_from(name), partitions }],
        ..Default::default()
    };
    world.forwarded(1, KafkaRequest::AlterPartitionReassignments(request))
}

/// Parses a step such as `features upgrade metadata.version=30`. For a downgrade, the second word is `safe` or
/// `unsafe`.
fn features(world: &World, words: &[&str]) -> Request {
    let upgrade_type = match words[1] {
        "upgrade" => 1,
        "safe" => 2,
        _ => 3,
    };
    let updates = pairs(&words[2..]).into_iter().map(|(feature, level)| FeatureUpdateKey {
        feature: Str::copy_from(feature),
        max_version_level: number(level) as i16,
        upgrade_type,
        ..Default::default()
    });
    let request = UpdateFeaturesRequest { feature_updates: updates.collect(), ..Default::default() };
    world.forwarded(2, KafkaRequest::UpdateFeatures(request))
}

fn alter_isr(world: &World, words: &[&str]) -> Request {
    let (topic, partition) = topic_partition(words[1]);
    let mut request = world.alter_isr(topic, partition, &numbers(words[2]));
    for (key, value) in pairs(words) {
        match key {
            "sender" => request.sender = world.reference(number(value)),
            "leader-epoch" => request.partitions[0].leader_epoch.0 += number(value),
            "partition-epoch" => request.partitions[0].partition_epoch.0 += number(value),
            "intact" => request.partitions[0].intact_replica = Some(raftsman_types::BrokerId(number(value))),
            "log-epoch" => request.partitions[0].log_epoch = Some(raftsman_types::LeaderEpoch(number(value))),
            // The key `leaders-broker-epoch` adds `value` to the leader's broker epoch. Any other key adds it to the
            // broker epochs of the other ISR members.
            _ => {
                let leader = request.sender.broker;
                let members = request.partitions[0].new_isr.iter_mut();
                let meant = members.filter(|m| (m.broker == leader) == (key == "leaders-broker-epoch"));
                meant.for_each(|m| m.broker_epoch.0 += i64::from(number(value)));
            }
        }
    }
    request.partitions[0].recovered = words.contains(&"recovered");
    request.partitions[0].is_flush_report = words.contains(&"flushed");
    Request::AlterPartition(request)
}

fn request(world: &World, line: &str) -> Request {
    let words: Vec<&str> = line.split_whitespace().collect();
    match words[0] {
        "register" => register(world, &words),
        "unfence" => Request::UnfenceBroker(world.reference(number(words[1]))),
        "fence" => Request::FenceBroker(world.reference(number(words[1]))),
        "stand-aside" => Request::FenceStalled(world.reference(number(words[1]))),
        "shutdown" => Request::ControlledShutdown(world.reference(number(words[1]))),
        "unregister" => {
            let request = UnregisterBrokerRequest { broker_id: number(words[1]) };
            world.forwarded(0, KafkaRequest::UnregisterBroker(request))
        }
        "disk-offline" => Request::DirectoriesOffline {
            broker: world.reference(number(words[1])),
            directories: vec![directory(number(words[1]), number(words[2]) as u8)],
        },
        // `assign 1 2 t-0 failed`: broker 1 keeps the replica in its directory 2, which has failed.
        "assign" => {
            let (id, (topic, partition)) = (number(words[1]), topic_partition(words[3]));
            let assignment = DirectoryAssignment {
                directory: directory(id, number(words[2]) as u8),
                partitions: vec![world.at(topic, partition)],
                failed: words.contains(&"failed"),
            };
            let sender = world.reference(id);
            Request::AssignDirectories(AssignDirectories { sender, assignments: vec![assignment] })
        }
        "isr" => alter_isr(world, &words),
        "producer-ids" => Request::AllocateProducerIds(world.reference(number(words[1]))),
        "elect-again" => {
            let (topic, partition) = topic_partition(words[1]);
            Request::ElectLeaderless(vec![world.at(topic, partition)])
        }
        "record-generations" => Request::RecordGenerations,
        "rebalance" => Request::RebalanceLeaders,
        // `balance t-0=4,2,3`: the balancer proposes to move `t-0` to brokers 4, 2 and 3.
        "balance" => {
            let moves = pairs(&words).into_iter().map(|(name, replicas)| {
                let (topic, partition) = topic_partition(name);
                let after = numbers(replicas).into_iter().map(BrokerId).collect();
                let before = world.partition(topic, partition).replicas.clone();
                ProposedMove { at: world.at(topic, partition), before, after, kind: MoveKind::Balance }
            });
            Request::Balance(moves.collect())
        }
        "create" => create(world, &words, false),
        "validate" => create(world, &words, true),
        "delete" => {
            let topic = |name: &&str| DeleteTopicState { name: Some(Str::copy_from(name)), ..Default::default() };
            let topics = words[1..].iter().map(topic).collect();
            let request = DeleteTopicsRequest { topics, ..Default::default() };
            world.forwarded(6, KafkaRequest::DeleteTopics(request))
        }
        "grow" => grow(world, &words),
        "configs" => configs(world, &words),
        "elect" => elect(world, &words),
        "features" => features(world, &words),
        "move" | "cancel" => reassign(world, &words),
        _ => crate::deleted_topics::request(world, &words),
    }
}

fn perform(world: &mut World, line: &str, written: &mut String) {
    let words: Vec<&str> = line.split_whitespace().collect();
    match words[0] {
        "live" => {
            world.live = numbers(words.get(1).unwrap_or(&"")).into_iter().map(BrokerId).collect();
            return;
        }
        "unheard" => {
            world.unheard = numbers(words.get(1).unwrap_or(&"")).into_iter().map(BrokerId).collect();
            return;
        }
        "just-back" => {
            world.just_back = numbers(words.get(1).unwrap_or(&"")).into_iter().map(BrokerId).collect();
            return;
        }
        "wait" => {
            world.wall_time.0 += i64::from(number(words[1]));
            return;
        }
        "report" => return world.reports.perform(&words[1..]),
        "level" => {
            world.image.features.insert(RAFTSMAN_METADATA_VERSION.into(), number(words[1]) as i16);
            return;
        }
        "show" => {
            let (topic, partition) = topic_partition(words[1]);
            written.push_str(&format!("= {}\n", text::state(&world.partition(topic, partition))));
            return;
        }
        _ => {}
    }
    let request = request(world, line);
    let outcome = world.run(&request);
    for (at, entry) in outcome.entries.iter().enumerate() {
        if at > 0 {
            written.push_str("-\n");
        }
        for record in entry {
            written.push_str(&format!("+ {}\n", text::record(&world.image, record)));
        }
    }
    assert_eq!(MetadataImage::from_snapshot(world.image.version, world.image.to_records()), world.image, "{line}");
    for line in text::reply(&outcome.reply) {
        written.push_str(&format!("= {line}\n"));
    }
}

fn replayed(transcript: &str) -> String {
    let mut world = World::new(ClusterSettings::default());
    let min_isr = transcript.lines().find_map(|line| line.strip_prefix("# min.insync.replicas=")).unwrap_or("1");
    let (resource, key) = (ConfigResource::cluster(), "min.insync.replicas".into());
    world.image.replay_record(&MetadataRecord::SetConfig { resource, key, value: Some(min_isr.into()) });
    let mut written = String::new();
    for line in transcript.lines() {
        if let Some(step) = line.strip_prefix("> ") {
            written.push_str(line);
            written.push('\n');
            perform(&mut world, step, &mut written);
        } else if line.starts_with('#') || line.is_empty() {
            written.push_str(line);
            written.push('\n');
        }
    }
    written
}

#[test]
fn every_transcript_is_what_is_decided() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/transcripts");
    let update = std::env::var_os("UPDATE_TRANSCRIPTS").is_some();
    let mut seen = 0;
    for file in std::fs::read_dir(&directory).expect("the transcripts are there") {
        let path = file.expect("a directory entry").path();
        let before = std::fs::read_to_string(&path).expect("a transcript");
        let now = replayed(&before);
        if update {
            std::fs::write(&path, &now).expect("a transcript can be written");
        }
        let name = path.display();
        assert!(update || before == now, "{name} differs; UPDATE_TRANSCRIPTS=1 rewrites it. Now:\n{now}");
        seen += 1;
    }
    assert!(seen >= 5, "only {seen} transcripts were found");
}
