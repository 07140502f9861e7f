//! Generates random operations on a small cluster for property tests, covering every kind of request that the
//! controller decides.

use proptest::prelude::*;
use raftsman_controller::decide::{
    AssignDirectories, DirectoryAssignment, KafkaRequest, MoveKind, ProposedMove, Request,
};
use raftsman_metadata::{Durability, QuotaKind, features};
use raftsman_protocol::Str;
use raftsman_protocol::messages::create_partitions::{CreatePartitionsRequest, CreatePartitionsTopic};
use raftsman_protocol::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use raftsman_protocol::messages::elect_leaders::ElectLeadersRequest;
use raftsman_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use raftsman_protocol::messages::unregister_broker::UnregisterBrokerRequest;
use raftsman_protocol::messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};
use raftsman_types::{BrokerId, TopicIdPartition};

use super::users::{alter_users, create_token, expire_token};
use super::{World, alter_quotas, directory, new_topic, registration};

/// The log directories that a broker starts with.
#[derive(Debug, Clone, Copy)]
pub enum Disks {
    First,
    /// The broker has only its second directory, as if the first disk had been replaced.
    Replaced,
    Both,
    FirstFailed,
}

#[derive(Debug, Clone)]
pub enum Op {
    Register {
        broker: i32,
        start: u8,
        disks: Disks,
        boot: bool,
        clean: bool,
        written: bool,
        corrupt: bool,
    },
    Unfence(i32),
    Fence(i32),
    Shutdown(i32),
    Unregister(i32),
    DiskOffline(i32, u8),
    Create {
        name: u8,
        partitions: i32,
        replicas: i16,
    },
    Delete(u8),
    Grow(u8, i32),
    Isr {
        pick: u8,
        members: u8,
        stale: bool,
        recovered: bool,
    },
    MinIsr {
        topic: Option<u8>,
        value: Option<i32>,
    },
    FileMinIsr(i32, Option<i32>),
    Unclean {
        topic: Option<u8>,
        on: bool,
    },
    Durability {
        topic: Option<u8>,
        written: bool,
    },
    Move {
        pick: u8,
        to: Vec<i32>,
    },
    Cancel(u8),
    User {
        name: u8,
        mechanism: i8,
        is_set: bool,
    },
    CreateToken(i64),
    ExpireToken {
        pick: u8,
        period_ms: i64,
    },
    Balancer(bool),
    Balance {
        pick: u8,
        to: Vec<i32>,
    },
    Assign {
        pick: u8,
        broker: i32,
        disk: u8,
        failed: bool,
    },
    FenceStalled(i32),
    Elr(bool),
    Cordon(i32, bool),
    Stopping(i32),
    /// The brokers whose disks are full, as a bit set.
    Full(u8),
    Rebalance,
    Elect {
        unclean: bool,
    },
    ProducerIds(i32),
    Quota {
        entity: u8,
        kind: usize,
        value: Option<f64>,
    },
}

fn broker() -> impl Strategy<Value = i32> {
    1..6i32
}

pub fn op() -> impl Strategy<Value = Op> {
    let (flag, pick) = (any::<bool>(), any::<u8>());
    let disks = prop_oneof![
        6 => Just(Disks::First), 1 => Just(Disks::Replaced), 1 => Just(Disks::Both), 1 => Just(Disks::FirstFailed)
    ];
    let replicas = || prop::sample::subsequence(vec![1, 2, 3, 4, 5], 1..4).prop_shuffle();
    prop_oneof![
        5 => (broker(), 0..4u8, disks, flag, flag, flag, prop::bool::weighted(0.2)).prop_map(
            |(broker, start, disks, boot, clean, written, corrupt)| {
                Op::Register { broker, start, disks, boot, clean, written, corrupt }
            }
        ),
        6 => broker().prop_map(Op::Unfence),
        3 => broker().prop_map(Op::Fence),
        1 => broker().prop_map(Op::Shutdown),
        1 => broker().prop_map(Op::Unregister),
        1 => (broker(), 0..2u8).prop_map(|(broker, disk)| Op::DiskOffline(broker, disk)),
        3 => (0..4u8, 1..4i32, 1..4i16).prop_map(|(name, partitions, replicas)| Op::Create { name, partitions, replicas }),
        1 => (0..4u8).prop_map(Op::Delete),
        1 => (0..4u8, 1..6i32).prop_map(|(name, count)| Op::Grow(name, count)),
        8 => (any::<u8>(), any::<u8>(), prop::bool::weighted(0.1), flag)
            .prop_map(|(pick, members, stale, recovered)| Op::Isr { pick, members, stale, recovered }),
        1 => (prop::option::of(0..4u8), prop::option::of(1..4i32)).prop_map(|(topic, value)| Op::MinIsr { topic, value }),
        2 => (broker(), prop::option::of(1..4i32)).prop_map(|(broker, value)| Op::FileMinIsr(broker, value)),
        1 => (prop::option::of(0..4u8), flag).prop_map(|(topic, on)| Op::Unclean { topic, on }),
        1 => (prop::option::of(0..4u8), flag).prop_map(|(topic, written)| Op::Durability { topic, written }),
        5 => (pick, replicas()).prop_map(|(pick, to)| Op::Move { pick, to }),
        3 => pick.prop_map(Op::Cancel),
        1 => (0..2u8, 1..3i8, flag).prop_map(|(name, mechanism, is_set)| Op::User { name, mechanism, is_set }),
        1 => (-1..2000i64).prop_map(Op::CreateToken),
        1 => (pick, prop_oneof![Just(-1), 0..2000i64]).prop_map(|(pick, period_ms)| Op::ExpireToken { pick, period_ms }),
        1 => flag.prop_map(Op::Balancer),
        2 => (pick, replicas()).prop_map(|(pick, to)| Op::Balance { pick, to }),
        1 => (pick, broker(), 0..2u8, flag).prop_map(|(pick, broker, disk, failed)| Op::Assign { pick, broker, disk, failed }),
        1 => broker().prop_map(Op::FenceStalled),
        1 => flag.prop_map(Op::Elr),
        1 => (broker(), flag).prop_map(|(broker, on)| Op::Cordon(broker, on)),
        1 => broker().prop_map(Op::Stopping),
        2 => pick.prop_map(Op::Full),
        1 => Just(Op::Rebalance),
        1 => flag.prop_map(|unclean| Op::Elect { unclean }),
        1 => broker().prop_map(Op::ProducerIds),
        2 => (0..4u8, 0..5usize, prop::option::of(prop_oneof![(1..9u8).prop_map(f64::from), prop::num::f64::ANY]))
            .prop_map(|(entity, kind, value)| Op::Quota { entity, kind, value }),
    ]
}

fn name(number: u8) -> String {
    format!("topic{number}")
}

fn configs(world: &World, topic: Option<u8>, key: &str, cluster_key: &str, value: Option<String>) -> Request {
    match topic {
        Some(topic) => setting(world, (2, name(topic)), key, value),
        None => setting(world, (4, String::new()), cluster_key, value),
    }
}

fn setting(world: &World, (resource_type, resource_name): (i8, String), key: &str, value: Option<String>) -> Request {
    let (name, config_operation) = (Str::copy_from(key), i8::from(value.is_none()));
    let configs = vec![AlterableConfig { name, config_operation, value: value.map(Str::from) }];
    let resources = vec![AlterConfigsResource { resource_type, resource_name: resource_name.into(), configs }];
    let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
    world.forwarded(1, KafkaRequest::IncrementalAlterConfigs(request))
}

/// Picks a partition, preferring partitions that are being reassigned.
fn picked(world: &World, pick: u8) -> Option<(&str, i32)> {
    let mut partitions = Vec::new();
    for topic in world.image.topics.values() {
        for (index, state) in &topic.partitions {
            let weight = if state.adding_replicas.is_empty() { 1 } else { 3 };
            partitions.extend(std::iter::repeat_n((&*topic.name, *index), weight));
        }
    }
    partitions.get(usize::from(pick) % partitions.len().max(1)).copied()
}

fn reassignment(world: &World, pick: u8, replicas: Option<Vec<i32>>) -> Option<Request> {
    let (topic, partition) = picked(world, pick)?;
    Some(world.reassign(topic, [partition], replicas))
}

fn register(world: &World, op: &Op) -> Option<Request> {
    let Op::Register { broker, start, disks, boot, clean, written, corrupt } = *op else { return None };
    let mut request = registration(broker, start);
    let (numbers, failed): (&[u8], usize) = match disks {
        Disks::First => (&[0], 0),
        Disks::Replaced => (&[1], 0),
        Disks::Both => (&[0, 1], 0),
        Disks::FirstFailed => (&[1], 1),
    };
    request.directories = numbers.iter().map(|number| directory(broker, *number)).collect();
    request.offline_directories = failed;
    request.boot_id = if boot { "boot".into() } else { "other".into() };
    if clean {
        request.clean_shutdown_epoch = world.reference(broker).broker_epoch;
    }
    if written {
        request.log_durability = Durability::Written;
    }
    if corrupt {
        let ids = world.image.topics.keys();
        request.corrupt = ids.map(|id| TopicIdPartition { topic_id: *id, partition: 0 }).collect();
    }
    Some(Request::RegisterBroker(request))
}

fn isr_request(world: &World, pick: u8, members: u8, stale: bool, recovered: bool) -> Option<Request> {
    let (topic, partition) = picked(world, pick)?;
    let state = world.partition(topic, partition);
    // Pick a subset of the replicas from the bits of `members`. The leader is almost always included, so that most
    // proposed ISRs are valid.
    let chosen = state.replicas.iter().enumerate();
    let chosen = chosen.filter(|(at, id)| members & (1 << at) != 0 || (members < 250 && state.leader == Some(**id)));
    let isr: Vec<i32> = chosen.map(|(_, id)| id.0).collect();
    let mut request = world.alter_isr(topic, partition, &isr);
    request.partitions[0].recovered = recovered;
    if stale {
        request.partitions[0].partition_epoch.0 -= 1;
    }
    Some(Request::AlterPartition(request))
}

/// Builds the request for an operation. Returns `None` if there is nothing to send, for example if no partition exists
/// yet.
pub fn request(world: &World, op: &Op) -> Option<Request> {
    Some(match op {
        Op::Register { .. } => return register(world, op),
        Op::Move { pick, to } => return reassignment(world, *pick, Some(to.clone())),
        Op::Cancel(pick) => return reassignment(world, *pick, None),
        Op::Balancer(on) => setting(world, (4, String::new()), "balancer.enable", Some(on.to_string())),
        Op::Balance { pick, to } => {
            let (topic, partition) = picked(world, *pick)?;
            let (before, after) =
                (world.partition(topic, partition).replicas.clone(), to.iter().map(|id| BrokerId(*id)));
            let (at, after) = (world.at(topic, partition), after.collect());
            Request::Balance(vec![ProposedMove { at, before, after, kind: MoveKind::Balance }])
        }
        Op::Assign { pick, broker, disk, failed } => {
            let partitions = picked(world, *pick).map(|(topic, index)| world.at(topic, index)).into_iter().collect();
            let assignment = DirectoryAssignment { directory: directory(*broker, *disk), partitions, failed: *failed };
            Request::AssignDirectories(AssignDirectories {
                sender: world.reference(*broker),
                assignments: vec![assignment],
            })
        }
        Op::FenceStalled(broker) => Request::FenceStalled(world.reference(*broker)),
        Op::Elr(on) => elr_feature(world, *on),
        Op::Cordon(id, on) => setting(world, (4, id.to_string()), "cordoned.log.dirs", on.then(|| "*".to_owned())),
        Op::Unfence(broker) => Request::UnfenceBroker(world.reference(*broker)),
        Op::Fence(broker) => Request::FenceBroker(world.reference(*broker)),
        Op::Shutdown(broker) => Request::ControlledShutdown(world.reference(*broker)),
        Op::Unregister(broker) => {
            let request = UnregisterBrokerRequest { broker_id: *broker };
            world.forwarded(0, KafkaRequest::UnregisterBroker(request))
        }
        Op::DiskOffline(broker, disk) => Request::DirectoriesOffline {
            broker: world.reference(*broker),
            directories: vec![directory(*broker, *disk)],
        },
        Op::Isr { pick, members, stale, recovered } => return isr_request(world, *pick, *members, *stale, *recovered),
        Op::User { name: user, mechanism, is_set: true } => {
            world.forwarded(0, alter_users(&[], &[(&name(*user), *mechanism, 4096)]))
        }
        Op::User { name: user, mechanism, .. } => world.forwarded(0, alter_users(&[(&name(*user), *mechanism)], &[])),
        Op::CreateToken(lifetime_ms) => world.forwarded(3, create_token(None, &[], *lifetime_ms)),
        Op::ExpireToken { pick, period_ms } => {
            let token = world.image.tokens.iter().nth(usize::from(*pick) % world.image.tokens.len().max(1))?;
            world.forwarded(2, expire_token(&world.settings.tokens.key.as_ref()?.hmac(&token.id), *period_ms))
        }
        Op::Full(_) => return None,
        Op::FileMinIsr(..) => Request::RecordLimits,
        Op::Rebalance => Request::RebalanceLeaders,
        Op::ProducerIds(broker) => Request::AllocateProducerIds(world.reference(*broker)),
        Op::Quota { entity, kind, value } => {
            let entity: &[_] = match entity {
                0 => &[("user", Some("ann")), ("client-id", None)],
                1 => &[("user", None)],
                2 => &[("ip", Some("::1"))],
                _ => &[("ip", None)],
            };
            let request = alter_quotas(&[(entity, &[(QuotaKind::ALL[*kind].key(), *value)])]);
            world.forwarded(1, KafkaRequest::AlterClientQuotas(request))
        }
        _ => return topic_request(world, op),
    })
}

fn topic_request(world: &World, op: &Op) -> Option<Request> {
    Some(match op {
        Op::Create { name: number, partitions, replicas } => {
            world.create_topic(new_topic(&name(*number), *partitions, *replicas, &[]), false)
        }
        Op::Delete(number) => {
            let topics = vec![DeleteTopicState { name: Some(name(*number).into()), ..Default::default() }];
            let request = DeleteTopicsRequest { topics, ..Default::default() };
            world.forwarded(6, KafkaRequest::DeleteTopics(request))
        }
        Op::Grow(number, count) => {
            let topics = vec![CreatePartitionsTopic { name: name(*number).into(), count: *count, assignments: None }];
            let request = CreatePartitionsRequest { topics, ..Default::default() };
            world.forwarded(3, KafkaRequest::CreatePartitions(request))
        }
        Op::Elect { unclean } => {
            let election_type = i8::from(*unclean);
            let request = ElectLeadersRequest { election_type, topic_partitions: None, ..Default::default() };
            world.forwarded(2, KafkaRequest::ElectLeaders(request))
        }
        Op::MinIsr { topic, value } => {
            let key = "min.insync.replicas";
            configs(world, *topic, key, key, value.map(|value| value.to_string()))
        }
        Op::Unclean { topic, on } => {
            let key = "unclean.leader.election.enable";
            configs(world, *topic, key, key, Some(on.to_string()))
        }
        Op::Durability { topic, written } => {
            let value = if *written { "written" } else { "flushed" };
            configs(world, *topic, "durability", "log.durability", Some(value.to_owned()))
        }
        _ => return None,
    })
}

fn elr_feature(world: &World, on: bool) -> Request {
    let feature = features::ELIGIBLE_LEADER_REPLICAS_VERSION.into();
    let upgrade_type = if on { 1 } else { 2 };
    let update = FeatureUpdateKey { feature, max_version_level: on.into(), upgrade_type, ..Default::default() };
    let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
    world.forwarded(2, KafkaRequest::UpdateFeatures(request))
}
