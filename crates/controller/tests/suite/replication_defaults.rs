//! Tests of the replication factor and the minimum ISR of topics that set neither.

use raftsman_controller::decide::{ClusterSettings, KafkaRequest, RegisterBroker, Request};
use raftsman_metadata::features::{self, RAFTSMAN_METADATA_VERSION};
use raftsman_metadata::{ConfigResource, KafkaOrigin, MetadataRecord, NodeLimits};
use raftsman_protocol::messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};
use raftsman_types::BrokerId;

use crate::support::{World, new_topic, registration};

fn with_brokers(mut world: World, count: i32) -> World {
    (1..=count).for_each(|broker| _ = world.start(broker));
    world
}

fn cluster(brokers: i32) -> World {
    with_brokers(World::new(ClusterSettings::default()), brokers)
}

/// Creates the topic `t`, and returns its replication factor and minimum ISR.
fn create(world: &mut World, factor: i16) -> Option<(usize, usize)> {
    world.run(&world.create_topic(new_topic("t", 1, factor, &[]), false));
    world.image.topic_by_name("t")?;
    Some((world.partition("t", 0).replicas.len(), min_isr(world)))
}

fn min_isr(world: &World) -> usize {
    world.image.min_insync_replicas(world.image.topic_by_name("t").unwrap(), &world.partition("t", 0))
}

fn report_file(world: &mut World, broker: i32, min_insync_replicas: Option<i32>) {
    world.reports.limits.insert(BrokerId(broker), NodeLimits { min_insync_replicas, ..Default::default() });
}

fn restart_with(world: &mut World, broker: i32, min_insync_replicas: Option<i32>) {
    world.run(&Request::RegisterBroker(registration(broker, world.log.len() as u8)));
    report_file(world, broker, min_insync_replicas);
    world.run(&Request::UnfenceBroker(world.reference(broker)));
}

fn set_dynamic(world: &mut World, value: &str) {
    let (resource, key) = (ConfigResource::cluster(), "min.insync.replicas".into());
    world.image.replay_record(&MetadataRecord::SetConfig { resource, key, value: Some(value.into()) });
}

#[test]
fn three_brokers_keep_three_copies_and_acknowledge_with_two() {
    for (brokers, factor, expected) in
        [(1, -1, (1, 1)), (2, -1, (1, 1)), (3, -1, (3, 2)), (5, -1, (3, 2)), (3, 2, (2, 1)), (5, 5, (5, 2))]
    {
        assert_eq!(create(&mut cluster(brokers), factor), Some(expected), "{brokers} brokers, factor {factor}");
    }
    let settings = ClusterSettings { default_replication_factor: Some(1), ..ClusterSettings::default() };
    assert_eq!(create(&mut with_brokers(World::new(settings), 3), -1), Some((1, 1)));
}

#[test]
fn a_topic_waits_for_the_brokers_of_a_starting_cluster() {
    let mut world = World::new(ClusterSettings::default());
    for (broker, expected) in [(1, None), (2, None), (3, Some((3, 2)))] {
        let mut request = registration(broker, 0);
        request.features.push((features::EXPECTS_THREE_BROKERS.0.into(), 0, 0));
        world.run(&Request::RegisterBroker(request));
        world.run(&Request::UnfenceBroker(world.reference(broker)));
        assert_eq!(create(&mut world, -1), expected);
    }
}

#[test]
fn a_cordoned_broker_does_not_lower_the_factor() {
    let mut world = cluster(2);
    world.run(&Request::RegisterBroker(RegisterBroker { is_cordoned: true, ..registration(3, 0) }));
    assert_eq!(create(&mut world, -1), None);
}

#[test]
fn a_takeover_keeps_kafkas_defaults() {
    for (factor, expected) in [(-1, (1, 1)), (3, (3, 1))] {
        let mut world = cluster(3);
        world.image.origin =
            Some(KafkaOrigin { metadata_version: 30, kraft_version: 1, quorum_epoch: 1, first_version: 0 });
        assert_eq!(create(&mut world, factor), Some(expected));
    }
}

#[test]
fn the_minimum_rises_only_when_added_replicas_are_in_sync() {
    let mut world = cluster(3);
    create(&mut world, 1);
    world.run(&world.reassign("t", [0], Some(vec![1, 2, 3])));
    assert_eq!((world.partition("t", 0).replicas.len(), min_isr(&world)), (3, 1));
    world.run(&Request::AlterPartition(world.alter_isr("t", 0, &[1, 2, 3])));
    assert_eq!(min_isr(&world), 2);
}

#[test]
fn the_highest_value_in_the_files_applies_unless_there_is_a_dynamic_one() {
    let mut world = cluster(3);
    create(&mut world, -1);
    // A minimum of 1 needs all brokers.
    let steps = [(1, Some(1), 2), (2, Some(3), 3), (2, Some(1), 2), (3, Some(1), 1), (1, None, 2)];
    for (broker, value, expected) in steps {
        restart_with(&mut world, broker, value);
        assert_eq!(min_isr(&world), expected, "broker {broker} has {value:?}");
    }
    set_dynamic(&mut world, "1");
    restart_with(&mut world, 3, Some(3));
    assert_eq!(min_isr(&world), 1);
}

#[test]
fn finalizing_replaces_the_value_that_the_cluster_was_created_with() {
    for (stored, file, expected, is_kept) in
        [("1", None, 2, false), ("1", Some(1), 1, false), ("1", Some(3), 3, false), ("3", Some(2), 3, true)]
    {
        let mut world = cluster(3);
        world.image.features.insert(RAFTSMAN_METADATA_VERSION.into(), 6);
        set_dynamic(&mut world, stored);
        create(&mut world, -1);
        (1..=3).for_each(|broker| restart_with(&mut world, broker, file));
        assert_eq!(min_isr(&world).to_string(), stored, "nodes of release 0.6.0 know only the stored value");

        let feature = RAFTSMAN_METADATA_VERSION.into();
        let update = FeatureUpdateKey { feature, max_version_level: 7, upgrade_type: 1, ..Default::default() };
        let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
        world.run(&world.forwarded(2, KafkaRequest::UpdateFeatures(request)));
        let has_dynamic = world.image.config(&ConfigResource::cluster(), "min.insync.replicas").is_some();
        assert_eq!((min_isr(&world), has_dynamic), (expected, is_kept), "{stored} {file:?}");
    }
}

/// Returns a cluster in which the followers of `t` have left the ISR with full disks, and the ID of the leader.
fn with_full_followers() -> (World, BrokerId) {
    let mut world = cluster(3);
    create(&mut world, -1);
    let partition = world.partition("t", 0);
    let leader = partition.leader.unwrap();
    world.reports.fitness.full = partition.replicas.iter().copied().filter(|id| *id != leader).collect();
    world.run(&Request::AlterPartition(world.alter_isr("t", 0, &[leader.0])));
    assert_eq!(world.partition("t", 0).elr.len(), 2);
    (world, leader)
}

fn stop_gracefully(world: &mut World, broker: BrokerId) {
    world.stopping.insert(broker);
    world.run(&Request::ControlledShutdown(world.reference(broker.0)));
    world.reports.shut_down.insert(broker);
    world.run(&Request::FenceBroker(world.reference(broker.0)));
    world.stopping.clear();
}

fn elect(world: &mut World) -> Option<BrokerId> {
    world.run(&Request::ElectLeaderless(vec![world.at("t", 0)]));
    world.partition("t", 0).leader
}

#[test]
fn a_full_follower_does_not_replace_a_leader_that_restarts() {
    let (mut world, leader) = with_full_followers();
    stop_gracefully(&mut world, leader);
    assert_eq!(elect(&mut world), None);
    // A new controller does not know of the full disks until the brokers' first heartbeats.
    world.unheard = std::mem::take(&mut world.reports.fitness.full);
    assert_eq!(elect(&mut world), None);
    world.reports.fitness.full = std::mem::take(&mut world.unheard);
    restart_with(&mut world, leader.0, None);
    assert_eq!(world.partition("t", 0).leader, Some(leader));
}

#[test]
fn a_follower_leads_once_it_has_space_or_if_the_leader_has_crashed() {
    let (mut world, leader) = with_full_followers();
    stop_gracefully(&mut world, leader);
    world.reports.fitness.full.clear();
    assert!(elect(&mut world).is_some());

    let (mut world, leader) = with_full_followers();
    world.run(&Request::FenceBroker(world.reference(leader.0)));
    assert!(world.partition("t", 0).leader.is_some());
}
