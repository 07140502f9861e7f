//! Tests of `leader.preferred.racks`, and of the maintenance of a rack.

use raftsman_controller::decide::{
    ClusterSettings, KafkaRequest, KafkaResponse, NodeSurvey, RegisterBroker, Reply, Request,
};
use raftsman_metadata::{ConfigResource, MetadataRecord};
use raftsman_protocol::messages::alter_maintenance::AlterMaintenanceRequest;
use raftsman_protocol::messages::create_topics::{CreatableReplicaAssignment, CreatableTopic};
use raftsman_types::BrokerId;

use crate::support::{World, new_topic, registration};

const PREFERRED: &str = "leader.preferred.racks";

/// The racks are a with the brokers 1 and 4, b with 2 and 5, and c with 3 and 6. Topic t has these replicas.
fn world(settings: ClusterSettings, partitions: &[&[i32]]) -> World {
    let mut world = World::new(settings);
    for (id, rack) in (1..=6).zip(["a", "b", "c"].iter().cycle()) {
        world.run(&Request::RegisterBroker(RegisterBroker { rack: Some((*rack).into()), ..registration(id, 0) }));
        world.run(&Request::UnfenceBroker(world.reference(id)));
    }
    let assignment = |(partition_index, replicas): (i32, &&[i32])| CreatableReplicaAssignment {
        partition_index,
        broker_ids: replicas.to_vec(),
    };
    let topic =
        CreatableTopic { assignments: (0..).zip(partitions).map(assignment).collect(), ..new_topic("t", -1, -1, &[]) };
    world.run(&world.create_topic(topic, false));
    world
}

fn prefer(world: &mut World, racks: &str) {
    let (resource, key, value) = (ConfigResource::topic("t"), PREFERRED.into(), Some(racks.into()));
    world.image.replay_record(&MetadataRecord::SetConfig { resource, key, value });
}

/// The leader and the replicas of the first partition.
fn state(world: &World) -> (i32, Vec<i32>) {
    let partition = world.partition("t", 0);
    (partition.leader.unwrap().0, partition.replicas.iter().map(|id| id.0).collect())
}

/// Returns the rejection, or what is pending, or `done`.
fn maintain(world: &mut World, action: &'static str, rack: &'static str, voters: [i32; 3]) -> String {
    let request = AlterMaintenanceRequest { node_id: -1, action: action.into(), rack: Some(rack.into()) };
    let mut request = world.forwarded(0, KafkaRequest::AlterMaintenance(request));
    let Request::Forwarded(forwarded) = &mut request else { panic!("{request:?}") };
    let (responsive_brokers, responsive_voters) = ((1..=6).map(BrokerId).collect(), voters.map(BrokerId).into());
    forwarded.survey = Some(NodeSurvey { responsive_brokers, responsive_voters, ..NodeSurvey::default() });
    let Reply::Forwarded(Ok(KafkaResponse::AlterMaintenance(response))) = world.run(&request).reply else { panic!() };
    response.error_message.or(response.pending).map_or("done".to_owned(), String::from)
}

#[test]
fn a_rebalance_sorts_the_replicas_and_moves_the_leader_if_it_may() {
    for (auto_leader_rebalance, leader) in [(true, 3), (false, 1)] {
        let mut world = world(ClusterSettings { auto_leader_rebalance, ..ClusterSettings::default() }, &[&[1, 2, 3]]);
        prefer(&mut world, "c,b");
        let before = world.partition("t", 0);
        world.run(&Request::RebalanceLeaders);
        assert_eq!(state(&world), (leader, vec![3, 2, 1]));
        assert!(world.partition("t", 0).directories.iter().eq(before.directories.iter().rev()));
        assert!(world.run(&Request::RebalanceLeaders).entries.is_empty());
    }
}

#[test]
fn equal_racks_share_the_leaders_of_the_others() {
    let mut world = world(ClusterSettings::default(), &[&[1, 2, 3], &[2, 3, 1], &[3, 1, 2], &[3, 1, 2]]);
    prefer(&mut world, "a+b");
    world.run(&Request::RebalanceLeaders);
    assert_eq!([0, 1, 2, 3].map(|index| world.partition("t", index).leader.unwrap().0), [1, 2, 1, 2]);
}

#[test]
fn a_failover_takes_the_best_rack_but_health_comes_first() {
    for (is_stopping, leader) in [(false, 3), (true, 2)] {
        let mut world = world(ClusterSettings::default(), &[&[1, 2, 3], &[3, 1, 2]]);
        prefer(&mut world, "a,c");
        world.stopping.extend(is_stopping.then_some(BrokerId(3)));
        world.run(&Request::FenceBroker(world.reference(1)));
        assert_eq!(state(&world).0, leader);
    }
}

#[test]
fn new_partitions_are_led_by_the_best_rack_that_runs() {
    let mut world = world(ClusterSettings::default(), &[&[1]]);
    let (resource, key, value) = (ConfigResource::cluster(), PREFERRED.into(), Some("c".into()));
    world.image.replay_record(&MetadataRecord::SetConfig { resource, key, value });
    let leaders = |world: &mut World, name, configs: &[(&str, &str)]| {
        world.run(&world.create_topic(new_topic(name, 4, 2, configs), false));
        let mut leaders = [0, 1, 2, 3].map(|index| world.partition(name, index).leader.unwrap().0);
        leaders.sort_unstable();
        leaders
    };
    assert_eq!(leaders(&mut world, "inherited", &[]), [3, 3, 6, 6]);
    assert_eq!(leaders(&mut world, "equal", &[(PREFERRED, "a+b")]), [1, 2, 4, 5]);
    for id in [1, 4] {
        world.run(&Request::FenceBroker(world.reference(id)));
    }
    assert_eq!(leaders(&mut world, "second", &[(PREFERRED, "a,b")]), [2, 2, 5, 5]);
}

#[test]
fn a_rack_enters_and_leaves_maintenance_as_a_whole() {
    let mut world = world(ClusterSettings::default(), &[&[2, 1, 3], &[5, 4, 6]]);
    let voters = [1, 2, 3];
    assert_eq!(maintain(&mut world, "start", "b", voters), "it still leads 2 partitions");
    assert!(world.image.maintenance.iter().map(|id| id.0).eq([2, 5]));
    world.run(&Request::EnforceDemotions);
    assert_eq!(maintain(&mut world, "check", "b", voters), "done");
    assert!(maintain(&mut world, "start", "c", voters).contains("maintenance stop --rack b"));
    maintain(&mut world, "stop", "b", voters);
    assert!(world.image.maintenance.is_empty());
}

#[test]
fn a_rack_is_rejected_although_each_of_its_nodes_could_stop() {
    let cases: [(&[i32], _, _, _); 4] = [
        (&[2, 5, 1], "b", [1, 2, 3], "fewer replicas of t-0"),
        (&[1, 2, 3], "b", [1, 2, 5], "1 of 3 voters left. Put the controllers into three racks"),
        (&[2, 1, 6], "b", [1, 2, 3], "because broker 6 is down"),
        (&[1, 2, 3], "x", [1, 2, 3], "Its racks are a, b, c"),
    ];
    for (replicas, rack, voters, expected) in cases {
        let mut world = world(ClusterSettings::default(), &[replicas]);
        world.run(&Request::FenceBroker(world.reference(6)));
        let response = maintain(&mut world, "start", rack, voters);
        assert!(response.contains(expected), "{response}");
        assert!(world.image.maintenance.is_empty());
    }
}
