//! Tests that requests that contradict themselves or exceed a limit change nothing, and that their errors name the
//! cause.

use raftsman_controller::decide::{ClusterSettings, KafkaRequest, RegisterBroker, Request};
use raftsman_protocol::messages::create_partitions::{CreatePartitionsRequest, CreatePartitionsTopic};
use raftsman_protocol::messages::create_topics::{CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest};
use raftsman_protocol::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use raftsman_protocol::messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};
use raftsman_types::DirectoryId;

use crate::support::{World, new_topic, registration, text};

/// Creates a cluster with one broker and the topic `t`.
fn world() -> World {
    let mut world = World::new(ClusterSettings::default());
    world.start(1);
    world.run(&world.create_topic(new_topic("t", 1, 1, &[]), false));
    world
}

#[track_caller]
fn assert_rejected(world: &mut World, request: &Request, cause: &str) {
    let outcome = world.decide(request);
    let response = text::reply(&outcome.reply);
    assert!(!response.is_empty() && response.iter().all(|line| line.contains(cause)), "not {cause:?}: {response:?}");
    assert!(outcome.entries.iter().all(Vec::is_empty), "{cause}: {:?}", outcome.entries);
}

fn placed_by_hand(partitions: impl IntoIterator<Item = (i32, Vec<i32>)>) -> CreatableTopic {
    let assignment = |(partition_index, broker_ids)| CreatableReplicaAssignment { partition_index, broker_ids };
    CreatableTopic { assignments: partitions.into_iter().map(assignment).collect(), ..new_topic("new", -1, -1, &[]) }
}

#[test]
fn invalid_topics_are_not_created() {
    let mut world = world();
    let (leaders, followers) = ("leader.replication.throttled.replicas", "follower.replication.throttled.replicas");
    let (longest, too_long) = (vec!["0:1"; 8_192].join(","), vec!["0:1"; 8_193].join(","));
    let with = |settings: &[(&str, &str)]| new_topic("new", 1, 1, settings);
    for (topic, cause) in [
        (with(&[("retention.ms", "1"), ("retention.ms", "2")]), "duplicate config keys"),
        (with(&[(leaders, &too_long)]), "the maximum is 32768"),
        (with(&[(leaders, &longest), (followers, &longest)]), "the maximum for one resource is 65536"),
        (CreatableTopic { replication_factor: 1, ..placed_by_hand([(0, vec![1])]) }, "factor was not set to -1"),
        (placed_by_hand([(0, vec![1]), (0, vec![1])]), "multiple manual partition assignments"),
        (placed_by_hand([(0, vec![1]), (2, vec![1])]), "consecutive 0-based"),
        (placed_by_hand([(0, vec![])]), "empty replica list"),
        (placed_by_hand([(0, (0..32_768).collect())]), "too many replicas"),
    ] {
        let request = world.create_topic(topic, false);
        assert_rejected(&mut world, &request, cause);
    }
    for broker in 2..=21 {
        world.start(broker);
    }
    let request = world.create_topic(new_topic("new", 10_000, 21, &[]), false);
    assert_rejected(&mut world, &request, "at most 200000 replicas");
}

#[test]
fn a_topic_that_is_named_twice_is_neither_created_nor_extended() {
    let mut world = world();
    let create = CreateTopicsRequest { topics: vec![new_topic("new", 1, 1, &[]); 2], ..Default::default() };
    let topics = vec![CreatePartitionsTopic { name: "t".into(), count: 2, assignments: None }; 2];
    let extend = CreatePartitionsRequest { topics, ..Default::default() };
    for (version, request) in [(7, KafkaRequest::CreateTopics(create)), (3, KafkaRequest::CreatePartitions(extend))] {
        let request = world.forwarded(version, request);
        assert_rejected(&mut world, &request, "Duplicate topic");
    }
}

#[test]
fn no_topic_is_deleted_while_deletion_is_disabled() {
    let mut world = world();
    world.settings.delete_topic = false;
    let topics = vec![DeleteTopicState { name: Some("t".into()), ..Default::default() }];
    let request = world.forwarded(6, KafkaRequest::DeleteTopics(DeleteTopicsRequest { topics, ..Default::default() }));
    assert_rejected(&mut world, &request, "delete.topic.enable=true");
}

#[test]
fn a_request_that_an_earlier_run_of_a_broker_has_forwarded_is_rejected() {
    let mut world = world();
    let mut request = world.create_topic(new_topic("new", 1, 1, &[]), false);
    let Request::Forwarded(forwarded) = &mut request else { panic!("clients' requests are forwarded") };
    forwarded.sender.broker_epoch.0 -= 1;
    assert_rejected(&mut world, &request, "STALE_BROKER_EPOCH");
}

#[test]
fn a_feature_gets_no_negative_level_and_no_higher_one_by_a_downgrade() {
    const SAFE_DOWNGRADE: i8 = 2;
    let mut world = world();
    for (max_version_level, cause) in [(-1, "cannot be less than 0"), (2, "downgrade to a newer version")] {
        let feature = "share.version".into();
        let update =
            FeatureUpdateKey { feature, max_version_level, upgrade_type: SAFE_DOWNGRADE, ..Default::default() };
        let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
        let request = world.forwarded(2, KafkaRequest::UpdateFeatures(request));
        assert_rejected(&mut world, &request, cause);
    }
}

#[test]
fn a_broker_needs_its_inter_broker_listener_and_distinct_directories() {
    let mut world = world();
    let valid = || registration(2, 0);
    for (request, cause) in [
        (RegisterBroker { inter_broker_listener: "OTHER".into(), ..valid() }, "no listener of the name OTHER"),
        (RegisterBroker { directories: Vec::new(), ..valid() }, "no log directory"),
        (RegisterBroker { directories: valid().directories.repeat(2), ..valid() }, "twice"),
        (RegisterBroker { directories: vec![DirectoryId::ZERO], ..valid() }, "without an id"),
    ] {
        assert_rejected(&mut world, &Request::RegisterBroker(request), cause);
    }
}
