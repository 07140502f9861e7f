//! Decisions in a cluster that was taken over from Kafka.

use raftsman_controller::decide::{ClusterSettings, RegisterBroker, Reply, Request};
use raftsman_metadata::KafkaOrigin;
use raftsman_types::BrokerId;

use crate::support::{World, new_topic, registration};

/// Returns a `KafkaOrigin` under which all brokers registered so far count as registered by Kafka, before the takeover.
fn origin(world: &World) -> KafkaOrigin {
    KafkaOrigin { metadata_version: 21, kraft_version: 0, quorum_epoch: 1, first_version: world.image.version + 1 }
}

/// Creates a cluster that was just taken over from Kafka, with brokers 1 and 2 in the ISR of topic `t`.
/// `min.insync.replicas` is 2, so one broker alone cannot commit records.
fn taken_over() -> World {
    let mut world = World::new(ClusterSettings::default());
    world.start(1).start(2);
    world.run(&world.create_topic(new_topic("t", 1, 2, &[("min.insync.replicas", "2")]), false));
    world.image.origin = Some(origin(&world));
    world
}

#[test]
fn only_a_clean_stop_of_kafka_has_flushed_everything() {
    for is_clean in [true, false] {
        let mut world = taken_over();
        let mut request = RegisterBroker { boot_id: "another".into(), ..registration(1, 1) };
        if is_clean {
            request.clean_shutdown_epoch = world.reference(1).broker_epoch;
        }
        world.run(&Request::RegisterBroker(request));
        assert_eq!(world.partition("t", 0).elr.contains(&BrokerId(1)), is_clean);
    }
}

#[test]
fn producer_ids_go_on_far_above_kafkas() {
    let mut world = taken_over();
    world.image.next_producer_id = 3000;
    let reply = world.run(&Request::AllocateProducerIds(world.reference(1))).reply;
    assert!(matches!(reply, Reply::AllocateProducerIds(Ok(block)) if block.first_producer_id >= 1 << 40), "{reply:?}");
}

#[test]
fn the_first_broker_does_not_win_an_unclean_election() {
    let mut world = World::new(ClusterSettings { unclean_leader_election: true, ..ClusterSettings::default() });
    world.start(1).start(2);
    world.run(&world.create_topic(new_topic("t", 1, 2, &[]), false));
    for broker in [1, 2] {
        world.run(&Request::RegisterBroker(registration(broker, 1)));
    }
    assert_eq!(world.partition("t", 0).elr, [BrokerId(2)]);
    world.image.origin = Some(origin(&world));
    world.image.close_entry();
    world.start(1);
    assert_eq!(world.partition("t", 0).leader, None, "broker 2 has not registered");
    world.run(&Request::RegisterBroker(registration(2, 2)));
    world.run(&Request::UnfenceBroker(world.reference(2)));
    assert_eq!(world.partition("t", 0).leader, Some(BrokerId(2)));
}
