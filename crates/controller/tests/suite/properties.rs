//! Property tests: for any sequence of requests, the image is valid after every log entry.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::test_runner::TestRunner;
use raftsman_controller::decide::{ClusterSettings, KafkaRequest, KafkaResponse, Reply, Request};
use raftsman_metadata::{
    BrokerState, EntryOutcome, MetadataDelta, MetadataEntry, MetadataImage, PartitionImage, RecoveryState,
};
use raftsman_protocol::messages::create_partitions::{CreatePartitionsRequest, CreatePartitionsTopic};
use raftsman_types::{BrokerEpoch, BrokerId, ErrorCode, TopicIdPartition};

use crate::support::operations::{Op, op, request};
use crate::support::users::with_tokens;
use crate::support::{World, new_topic, registration};

fn check_image(image: &MetadataImage) {
    assert!(image.tokens.iter().all(|token| token.issued <= token.expires && token.expires <= token.max_expires));
    assert_eq!(image.tokens.count_requested_by("alice"), image.tokens.len());
    for topic in image.topics.values() {
        assert_eq!(image.topic_ids.get(&topic.name), Some(&topic.id));
        for (index, p) in &topic.partitions {
            let at = std::fmt::from_fn(|f| write!(f, "{}-{index}: {p:?}", topic.name));
            assert!(p.isr.iter().all(|id| p.replicas.contains(id)), "ISR outside of replicas: {at}");
            assert!(p.elr.iter().all(|id| p.replicas.contains(id)), "ELR outside of replicas: {at}");
            assert!(!p.elr.iter().any(|id| p.isr.contains(id)), "ELR and ISR share a member: {at}");
            assert!(p.isr.iter().all(|id| image.is_active(*id)), "a fenced or stopping broker is in the ISR: {at}");
            assert_eq!(p.leader.is_none(), p.isr.is_empty(), "led without ISR or the other way round: {at}");
            assert!(p.leader.is_none_or(|leader| p.isr.contains(&leader)), "leader outside of the ISR: {at}");
            assert!(p.leader.is_none() || p.last_known_leader.is_none(), "led, yet a last known leader: {at}");
            let minimum = image.min_insync_replicas(topic, p);
            assert!(p.isr.len() < minimum || p.elr.is_empty(), "eligible replicas beside a full ISR: {at}");
            assert!(p.elr.iter().all(|id| image.broker(*id).is_some()), "an unregistered broker is eligible: {at}");
            assert!(p.last_known_leader.is_none_or(|id| p.has_replica(id)), "last led by no replica: {at}");
            let is_moved = |id: &BrokerId| p.adding_replicas.contains(id) || p.removing_replicas.contains(id);
            let moved = p.adding_replicas.len() + p.removing_replicas.len();
            assert_eq!(p.replicas.iter().filter(|id| is_moved(id)).count(), moved, "a move of no replica: {at}");
            let unique: BTreeSet<_> = p.replicas.iter().collect();
            assert_eq!(unique.len(), p.replicas.len(), "a replica twice: {at}");
            assert!(p.durability <= image.durability_of(&topic.name, &p.replicas), "durability not recorded: {at}");
        }
    }
}

fn is_complete(partition: &PartitionImage, id: BrokerId) -> bool {
    partition.isr.contains(&id) || partition.elr.contains(&id)
}

fn check_elections(before: &MetadataImage, after: &MetadataImage) {
    for change in MetadataDelta::between(before, after).partitions {
        let (Some(old), Some(now)) = (change.before, change.after) else { continue };
        let is_clean = now.leader.is_none_or(|leader| is_complete(&old, leader));
        let is_marked = now.recovery_state == RecoveryState::Recovering;
        assert!(is_clean || is_marked, "an unclean election is not marked: {old:?} {now:?}");
    }
}

/// Checks that a graceful shutdown elects no full replica from outside the ISR, which lacks the `acks=1` records.
fn check_successors(before: &MetadataImage, world: &World) {
    for change in MetadataDelta::between(before, &world.image).partitions {
        let (Some(old), Some(now)) = (change.before, change.after) else { continue };
        let from_elr = now.leader.filter(|leader| old.elr.contains(leader));
        assert!(from_elr.is_none_or(|leader| !world.reports.fitness.is_full(leader)), "{old:?} {now:?}");
    }
}

/// Checks that starting or cancelling a reassignment leaves no partition leaderless. Also checks that it loses no
/// committed records, unless the topic allows unclean elections.
fn check_move(before: &MetadataImage, after: &MetadataImage) {
    for change in MetadataDelta::between(before, after).partitions {
        let (Some(old), Some(now)) = (change.before, change.after) else { panic!("{} came or went", change.at) };
        assert!(now.leader.is_some() || old.leader.is_none(), "the leader is lost: {old:?} {now:?}");
        let is_clean = now.leader.is_none_or(|leader| is_complete(&old, leader));
        assert!(is_clean || after.unclean_leader_election(&change.topic, false), "records are lost: {old:?} {now:?}");
    }
}

fn check_step(before: &MetadataImage, after: &MetadataImage) {
    assert!(after.version > before.version && after.next_producer_id >= before.next_producer_id);
    for (id, broker) in &after.brokers {
        assert!(before.broker_epoch(*id).is_none_or(|epoch| epoch <= broker.broker_epoch));
    }
    let mut changed = BTreeMap::new();
    for topic in after.topics.values() {
        for (partition, now) in &topic.partitions {
            let at = TopicIdPartition { topic_id: topic.id, partition: *partition };
            let Some(old) = before.partition(at) else {
                changed.insert(at, ());
                continue;
            };
            assert!(now.leader_epoch >= old.leader_epoch && now.partition_epoch >= old.partition_epoch);
            assert!(now == old || now.partition_epoch > old.partition_epoch, "changed without a new partition epoch");
            assert!(now.leader == old.leader || now.leader_epoch > old.leader_epoch, "new leader in an old epoch");
            assert!(now.durability <= old.durability, "durability forgotten");
            if let Some(leader) = now.leader {
                let restarted = before.broker_epoch(leader) != after.broker_epoch(leader);
                assert!(!restarted || now.leader_epoch > old.leader_epoch, "leads on after a restart");
            }
            if now != old {
                changed.insert(at, ());
            }
        }
    }
    for topic in before.topics.values() {
        for partition in topic.partitions.keys() {
            let at = TopicIdPartition { topic_id: topic.id, partition: *partition };
            if after.partition(at).is_none() {
                changed.insert(at, ());
            }
        }
    }
    let delta = MetadataDelta::between(before, after);
    assert_eq!(delta.partitions.iter().map(|p| p.at).collect::<Vec<_>>(), changed.into_keys().collect::<Vec<_>>());
    for change in &delta.partitions {
        assert_eq!(change.before.as_ref(), before.partition(change.at));
        assert_eq!(change.after.as_ref(), after.partition(change.at));
    }
    for id in before.brokers.keys().chain(after.brokers.keys()) {
        assert_eq!(delta.brokers.contains(id), before.broker(*id) != after.broker(*id));
    }
    for resource in before.configs.keys().chain(after.configs.keys()) {
        assert_eq!(delta.configs.contains(resource), before.configs.get(resource) != after.configs.get(resource));
    }
}

fn run_checked(world: &mut World, request: &Request) {
    let outcome = world.decide(request);
    assert_eq!(outcome.check(&world.image).err(), None);
    for records in outcome.entries {
        assert!(!records.is_empty(), "an empty entry");
        let is_by_client = matches!(request, Request::Forwarded(_));
        let bytes: usize = records.iter().map(|r| r.size_bound()).sum();
        assert!(is_by_client || bytes <= 256 * 1024 - 64 * 1024, "an entry is too large");
        let entry = MetadataEntry { base_version: world.image.version, records };
        let before = world.image.clone();
        assert_eq!(world.image.replay(&entry), EntryOutcome::Applied);
        check_image(&world.image);
        check_step(&before, &world.image);
    }
}

fn run_operations(ops: &[Op], min_isr: Option<i32>) {
    let mut world = World::new(with_tokens());
    world.settings.limits.min_insync_replicas = min_isr;
    for broker in 1..5 {
        world.start(broker);
    }
    for op in ops {
        match *op {
            Op::Stopping(broker) | Op::Shutdown(broker) => world.stopping = [BrokerId(broker)].into(),
            Op::Full(bits) => {
                world.reports.fitness.full = (1..6).filter(|id| bits >> id & 1 == 1).map(BrokerId).collect()
            }
            Op::FileMinIsr(broker, value) => {
                world.reports.limits.entry(BrokerId(broker)).or_default().min_insync_replicas = value;
            }
            _ => {}
        }
        let Some(request) = request(&world, op) else { continue };
        let before = world.image.clone();
        run_checked(&mut world, &request);
        // Skip `check_elections` for ISR changes. An ISR expansion may complete a reassignment and elect the replica
        // that has just joined. That election is clean, although the new leader was not in the previous ISR.
        if !matches!(op, Op::Isr { .. }) {
            check_elections(&before, &world.image);
        }
        if matches!(op, Op::Shutdown(_)) {
            check_successors(&before, &world);
        }
        if matches!(op, Op::Move { .. } | Op::Cancel(_) | Op::Balance { .. }) {
            check_move(&before, &world.image);
        }
    }
    assert_eq!(MetadataImage::from_snapshot(world.image.version, world.image.to_records()), world.image);
}

fn try_sequences(cases: u32) {
    let mut runner = TestRunner::new(ProptestConfig { cases, failure_persistence: None, ..ProptestConfig::default() });
    let result = runner.run(&(prop::collection::vec(op(), 1..100), prop::option::of(1..4)), |(ops, min_isr)| {
        run_operations(&ops, min_isr);
        Ok(())
    });
    assert!(result.is_ok(), "{result:?}");
}

#[test]
#[ignore = "slow"]
fn any_sequence_of_requests_keeps_the_image_valid() {
    try_sequences(600);
}

#[test]
#[ignore = "long: 100,000 sequences"]
fn many_sequences_of_requests_keep_the_image_valid() {
    try_sequences(100_000);
}

fn three_brokers() -> World {
    let mut world = World::new(ClusterSettings::default());
    world.start(1).start(2).start(3);
    world
}

#[test]
fn what_a_client_changes_in_one_topic_is_one_entry() {
    let mut world = three_brokers();
    let topics = vec![CreatePartitionsTopic { name: "large".into(), count: 3000, assignments: None }];
    let grow = KafkaRequest::CreatePartitions(CreatePartitionsRequest { topics, ..Default::default() });
    let requests = [
        world.create_topic(new_topic("large", 1500, 2, &[]), false),
        world.forwarded(3, grow),
        world.reassign("large", 0..3000, Some(vec![3, 2, 1])),
        world.reassign("large", 0..3000, None),
        request(&world, &Op::Elect { unclean: false }).expect("an election"),
    ];
    for request in requests {
        let outcome = world.run(&request);
        assert!(outcome.entries.len() == 1 && outcome.records().count() > 1000, "{}", outcome.entries.len());
    }
}

fn creation_error(world: &mut World, name: &str, partitions: i32, replicas: i16) -> ErrorCode {
    let request = world.create_topic(new_topic(name, partitions, replicas, &[]), false);
    let Reply::Forwarded(Ok(KafkaResponse::CreateTopics(response))) = world.run(&request).reply else {
        panic!("no answer to CreateTopics")
    };
    ErrorCode::from_code(response.topics[0].error_code)
}

#[test]
fn a_topic_that_fits_into_no_entry_is_rejected() {
    let mut world = World::new(ClusterSettings::default());
    for broker in 1..=21 {
        world.start(broker);
    }
    assert_eq!(creation_error(&mut world, "t", 10_000, 21), ErrorCode::PolicyViolation);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn names_collide_if_they_differ_only_in_dots_and_underscores(names in prop::collection::vec("[a._]{0,3}[b._]?[ab]", 1..30)) {
        let mut world = three_brokers();
        let mut taken = BTreeMap::new();
        for name in names {
            let expected = match taken.get(&name.replace('.', "_")) {
                Some(other) if *other == name => ErrorCode::TopicAlreadyExists,
                Some(_) => ErrorCode::InvalidTopicException,
                None => ErrorCode::None,
            };
            prop_assert_eq!(creation_error(&mut world, &name, 1, 1), expected);
            taken.entry(name.replace('.', "_")).or_insert(name);
        }
    }
}

#[test]
fn names_that_differ_in_case_collide_only_on_a_case_insensitive_file_system() {
    for (is_case_insensitive, expected) in [(false, ErrorCode::None), (true, ErrorCode::InvalidTopicException)] {
        let mut world = three_brokers();
        world.settings.is_case_insensitive = is_case_insensitive;
        assert_eq!(creation_error(&mut world, "Orders", 1, 1), ErrorCode::None);
        assert_eq!(creation_error(&mut world, "Orders", 1, 1), ErrorCode::TopicAlreadyExists);
        for name in ["orders", "ORDERS", "__Consumer_Offsets", "__Cluster_Metadata"] {
            assert_eq!(creation_error(&mut world, name, 1, 1), expected, "{name}");
        }
        assert_eq!(creation_error(&mut world, "__consumer_offsets", 1, 1), ErrorCode::None);
    }
}

#[test]
#[ignore = "slow"]
fn a_large_change_is_cut_into_entries_that_are_each_valid() {
    let mut world = three_brokers();
    let create = world.create_topic(new_topic("large", 9_000, 3, &[]), false);
    run_checked(&mut world, &create);
    assert_eq!(world.image.topic_by_name("large").map(|topic| topic.partitions.len()), Some(9_000));

    let fence = Request::FenceBroker(world.reference(2));
    assert!(world.decide(&fence).entries.len() > 2);
    run_checked(&mut world, &fence);
    assert_eq!(world.image.broker(BrokerId(2)).map(|b| b.state), Some(BrokerState::Fenced));

    let again = Request::RegisterBroker(registration(3, 1));
    let outcome = world.decide(&again);
    assert!(outcome.entries.len() > 2);
    let version_before = world.image.version;
    run_checked(&mut world, &again);
    // The broker epoch is the metadata version after the last entry, because that entry holds the registration.
    assert_eq!(world.image.broker_epoch(BrokerId(3)), Some(BrokerEpoch(world.image.version as i64)));
    assert_eq!(world.image.version, version_before + outcome.entries.len() as u64);
}
