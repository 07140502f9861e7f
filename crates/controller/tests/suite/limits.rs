//! Tests of the topic limits and the partition budget. Node 1 is the active controller, and has no broker.

use raftsman_controller::decide::{ClusterSettings, Controllers, KafkaRequest, Request};
use raftsman_metadata::{ConfigResource, Footprint, MetadataImage, MetadataRecord, NodeLimits, features};
use raftsman_protocol::messages::create_partitions::{CreatePartitionsRequest, CreatePartitionsTopic};
use raftsman_protocol::messages::create_topics::{CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest};
use raftsman_protocol::messages::delete_topics::DeleteTopicsRequest;
use raftsman_types::BrokerId;

use crate::support::{World, new_topic};
use crate::{deleted_topics, links};

const BUDGET: &str = "partitions.max.bytes";
const STANDBY: i32 = 9;

/// Creates brokers 2 to 4, and the topic `t` with one partition on brokers 2 and 3.
fn world() -> World {
    let controllers = Controllers([1, STANDBY].map(|id| (BrokerId(id), Some(features::supported()))).into());
    let mut world = World::formed_by(controllers, ClusterSettings::default());
    world.settings.default_replication_factor = Some(1);
    world.start(2).start(3).start(4);
    world.run(&assigned(&world, "t", &[2, 3]));
    world
}

fn assigned(world: &World, name: &str, brokers: &[i32]) -> Request {
    let assignments = vec![CreatableReplicaAssignment { partition_index: 0, broker_ids: brokers.to_vec() }];
    world.create_topic(CreatableTopic { assignments, ..new_topic(name, -1, -1, &[]) }, false)
}

fn create(world: &World, name: &str, partitions: i32, factor: i16) -> Request {
    world.create_topic(new_topic(name, partitions, factor, &[]), false)
}

fn grow(world: &World, count: i32) -> Request {
    let topics = vec![CreatePartitionsTopic { name: "t".into(), count, assignments: None }];
    world.forwarded(3, KafkaRequest::CreatePartitions(CreatePartitionsRequest { topics, ..Default::default() }))
}

fn delete(world: &mut World, name: &'static str) {
    let request = DeleteTopicsRequest { topic_names: vec![name.into()], ..Default::default() };
    world.run(&world.forwarded(5, KafkaRequest::DeleteTopics(request)));
}

fn set(world: &mut World, resource: ConfigResource, key: &str, value: &str) {
    world.image.replay_record(&MetadataRecord::SetConfig { resource, key: key.into(), value: Some(value.into()) });
}

fn report_budget(world: &mut World, node: i32, bytes: u64) {
    world.reports.limits.insert(BrokerId(node), NodeLimits { partition_bytes: Some(bytes), ..Default::default() });
}

/// Whether the request is rejected with an error that names `setting`. Otherwise it must change partitions.
fn is_rejected(world: &mut World, setting: &str, request: impl FnOnce(&World) -> Request) -> bool {
    let outcome = world.decide(&request(world));
    let is_named = format!("{:?}", outcome.reply).contains(setting);
    let is_change = |it: &_| matches!(it, MetadataRecord::CreatePartition { .. } | MetadataRecord::ChangePartition(_));
    assert_ne!(is_named, outcome.records().any(is_change), "{outcome:?}");
    is_named
}

#[test]
fn every_path_that_adds_partitions_is_checked() {
    let paths: [fn(&World) -> Request; 6] = [
        |world| create(world, "new", 1, -1),
        |world| assigned(world, "new", &[4]),
        |world| grow(world, 2),
        |world| deleted_topics::request(world, &["undelete", "gone"]),
        |world| deleted_topics::request(world, &["restore", "new", "id=1", "epoch=4"]),
        |world| world.forwarded(0, KafkaRequest::AlterLink(links::request("create", &[]))),
    ];
    for (setting, value) in [(BUDGET, "0"), ("topic.min.replication.factor", "3"), ("topic.max.partitions", "0")] {
        let world = &mut world();
        world.run(&create(world, "gone", 1, 1));
        delete(world, "gone");
        assert_eq!(paths.map(|path| is_rejected(world, setting, path)), [false; 6]);
        set(world, ConfigResource::cluster(), setting, value);
        // Topic policies do not apply to an undelete.
        let expected = [true, true, true, setting == BUDGET, true, true];
        assert_eq!(paths.map(|path| is_rejected(world, setting, path)), expected, "{setting}");
        assert!(is_rejected(world, setting, |world| world.create_topic(new_topic("new", 1, 1, &[]), true)));
        for name in ["__consumer_offsets", "__transaction_state", "__share_group_state", "_schemas"] {
            assert!(!is_rejected(world, setting, |world| create(world, name, 50, 1)));
        }
    }
}

#[test]
fn a_standby_limits_the_metadata_including_deleted_topics() {
    let world = &mut world();
    report_budget(world, STANDBY, Footprint { topics: 2, partitions: 11, replicas: 0 }.bytes());
    assert!(is_rejected(world, BUDGET, |world| create(world, "__consumer_offsets", 501, 1)));
    let topics = [("large", 11), ("fits", 10), ("late", 1)].map(|(name, count)| new_topic(name, count, 3, &[])).into();
    world.run(&world.forwarded(7, KafkaRequest::CreateTopics(CreateTopicsRequest { topics, ..Default::default() })));
    assert_eq!(Vec::from_iter(world.image.topic_ids.keys().map(|name| &**name)), ["fits", "t"]);
    delete(world, "fits");
    assert!(is_rejected(world, "deleted.topic.retention.ms", |world| grow(world, 2)));
    assert!(!is_rejected(world, BUDGET, |world| deleted_topics::request(world, &["undelete", "fits"])));
    world.wall_time.0 += world.settings.deleted_topic_retention_ms;
    world.run(&Request::ExpireDeletedTopics);
    assert!(!is_rejected(world, BUDGET, |world| grow(world, 11)));
    world.controllers.0.remove(&BrokerId(STANDBY));
    assert!(!is_rejected(world, BUDGET, |world| grow(world, 100)), "the standby has left the quorum");
}

#[test]
fn the_active_controller_applies_the_budget_that_its_own_broker_reports() {
    let world = &mut world();
    world.settings.limits.partition_bytes = Some(1 << 30);
    assert!(!is_rejected(world, BUDGET, |world| grow(world, 2)));
    report_budget(world, 1, 1);
    assert!(is_rejected(world, BUDGET, |world| grow(world, 2)));
}

#[test]
fn rejected_partitions_count_against_the_size_of_a_request() {
    let world = &mut world();
    world.settings.limits.max_partitions = Some(1);
    let topics = ["a", "b"].map(|name| new_topic(name, 6000, 1, &[])).into();
    let request = KafkaRequest::CreateTopics(CreateTopicsRequest { topics, ..Default::default() });
    assert!(is_rejected(world, "partitions per request", |world| world.forwarded(7, request)));
}

#[test]
fn placement_spares_a_small_broker() {
    let world = &mut world();
    world.run(&assigned(world, "u", &[4]));
    report_budget(world, 4, Footprint { topics: 3, partitions: 3, replicas: 1 }.bytes());
    assert!((0..20).all(|_| !is_rejected(world, BUDGET, |world| create(world, "new", 1, 2))));
    assert!(is_rejected(world, "Node 4", |world| create(world, "new", 1, 3)));
}

#[test]
fn only_an_evacuation_may_exceed_a_budget() {
    let evacuations: [fn(&mut World); 2] = [
        |world| _ = world.run(&Request::FenceBroker(world.reference(3))),
        |world| set(world, ConfigResource::broker(BrokerId(3)), "cordoned.log.dirs", "*"),
    ];
    for evacuate in evacuations {
        let world = &mut world();
        set(world, ConfigResource::cluster(), BUDGET, "1");
        let rejections = |world: &mut World| {
            let targets = [vec![3, 2], vec![2, 4], vec![2, 3, 4]];
            targets.map(|to| is_rejected(world, BUDGET, |world| world.reassign("t", [0], Some(to))))
        };
        assert_eq!(rejections(world), [false, true, true]);
        evacuate(world);
        assert_eq!(rejections(world), [false, false, true]);
    }
}

#[test]
fn a_reassignment_may_keep_but_not_lower_a_replication_factor_below_the_minimum() {
    let (world, setting) = (&mut world(), "topic.min.replication.factor");
    world.settings.limits.min_replication_factor = Some(3);
    assert!(is_rejected(world, setting, |world| world.reassign("t", [0], Some(vec![2]))));
    assert!(!is_rejected(world, setting, |world| world.reassign("t", [0], Some(vec![2, 4]))));
}

#[test]
fn the_strictest_file_applies_at_any_level_and_outlasts_a_failover_from_level_5() {
    let setting = "topic.max.partitions";
    for (node, level) in [(2, 4), (2, 5), (STANDBY, 4), (STANDBY, 5)] {
        let world = &mut world();
        world.image.features.insert(features::RAFTSMAN_METADATA_VERSION.into(), level);
        world.settings.limits.max_partitions = Some(100);
        world.reports.limits.insert(BrokerId(node), NodeLimits { max_partitions: Some(5), ..Default::default() });
        assert_eq!([5, 6].map(|count| is_rejected(world, setting, |world| grow(world, count))), [false, true]);
        world.run(&Request::RecordLimits);
        world.reports.limits.clear();
        world.image = MetadataImage::from_snapshot(world.image.version, world.image.to_records());
        assert_eq!(is_rejected(world, setting, |world| grow(world, 6)), level == 5);
        set(world, ConfigResource::cluster(), setting, "6");
        assert!(!is_rejected(world, setting, |world| grow(world, 6)));
    }
}
