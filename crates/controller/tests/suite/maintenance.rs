//! Tests of AlterMaintenance.

use raftsman_controller::decide::{ClusterSettings, KafkaRequest, KafkaResponse, NodeSurvey, Reply, Request};
use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;
use raftsman_metadata::{BrokenLink, BudgetUsage, CoordinatorMemory, Demotion, DemotionCause};
use raftsman_protocol::messages::alter_maintenance::AlterMaintenanceRequest;
use raftsman_types::BrokerId;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::support::{World, new_topic, registration};

pub fn request(action: &'static str, node_id: i32) -> AlterMaintenanceRequest {
    AlterMaintenanceRequest { node_id, action: action.into(), rack: None }
}

/// Three brokers, and the voters 1, 2 and 9, of which 1 is active.
struct Cluster {
    world: World,
    survey: NodeSurvey,
}

impl Cluster {
    fn new() -> Cluster {
        let mut world = World::new(ClusterSettings::default());
        world.start(1).start(2).start(3);
        let survey = NodeSurvey {
            responsive_brokers: [1, 2, 3].map(BrokerId).into(),
            responsive_voters: [1, 2, 9].map(BrokerId).into(),
            ..NodeSurvey::default()
        };
        let mut cluster = Cluster { world, survey };
        cluster.create("orders", 3, "2");
        cluster
    }

    fn create(&mut self, name: &str, replicas: i16, min_in_sync: &str) {
        let topic = new_topic(name, 3, replicas, &[("min.insync.replicas", min_in_sync)]);
        self.world.run(&self.world.create_topic(topic, false));
    }

    fn fence(&mut self, broker: i32) {
        self.world.run(&Request::FenceBroker(self.world.reference(broker)));
    }

    fn demote(&mut self, broker: i32) {
        let demotion = Demotion { cause: DemotionCause::Flapping, quiet_period_ms: 1, stays_in_sync: false };
        self.world.image.demotions.insert(BrokerId(broker), demotion);
    }

    /// Returns the rejection, or what is pending, or `done`.
    fn send(&mut self, action: &'static str, node: i32) -> String {
        let mut request = self.world.forwarded(0, KafkaRequest::AlterMaintenance(request(action, node)));
        let Request::Forwarded(forwarded) = &mut request else { panic!("{request:?}") };
        forwarded.survey = Some(self.survey.clone());
        let outcome = self.world.run(&request);
        let Reply::Forwarded(Ok(KafkaResponse::AlterMaintenance(response))) = outcome.reply else {
            panic!("{outcome:?}")
        };
        assert!(outcome.entries.is_empty() || (response.error_code == 0 && action != "check"));
        response.error_message.or(response.pending).map_or("done".to_owned(), String::from)
    }
}

#[test]
fn a_rejection_names_its_cause_and_starts_nothing() {
    type Fault = fn(&mut Cluster);
    let cases: [(Fault, &str); 15] = [
        (|c| _ = c.survey.broken_controller_links.insert((BrokerId(9), BrokerId(1))), "9 cannot reach controller 1"),
        (|c| _ = c.world.reports.fitness.unconfirmed.insert((BrokerId(1), BrokerId(3))), "not connected to broker 3"),
        (|c| c.create("single", 1, "1"), "single. Add replicas with `raftsman balance --min-replication-factor 3"),
        (|c| c.create("strict", 3, "3"), "strict. Add a broker"),
        (|c| c.fence(3), "orders-2 would fall below min.insync.replicas, because broker 3 is down"),
        (
            |c| c.world.image.recorded_broken_links.extend([BrokenLink { from: BrokerId(1), to: BrokerId(3) }]),
            "Repair the network",
        ),
        (|c| c.demote(3), "broker 3 is demoted"),
        (|c| _ = c.world.stopping.insert(BrokerId(3)), "broker 3 is stopping"),
        (|c| _ = c.survey.responsive_brokers.pop_last(), "broker 3 does not respond"),
        (|c| c.survey.missing_voters.extend(c.survey.responsive_voters.pop()), "let them catch up: 9"),
        (|c| c.survey.responsive_voters.truncate(2), "1 of 2 voters left. Add controllers"),
        (|c| _ = c.send("start", 9), "node 9 is in maintenance"),
        (|c| _ = c.world.image.features.insert(RAFTSMAN_METADATA_VERSION.into(), 4), "raftsman.metadata.version=5"),
        (
            |c| {
                c.fence(3);
                c.world.run(&Request::UnfenceBroker(c.world.reference(3)));
            },
            "broker 3 is not in sync",
        ),
        (
            |c| {
                c.world.start(4);
                c.world.run(&c.world.reassign("orders", [0], Some(vec![2, 4])));
            },
            "orders. Add replicas",
        ),
    ];
    for (fault, cause) in cases {
        let mut cluster = Cluster::new();
        fault(&mut cluster);
        let response = cluster.send("start", 2);
        assert!(response.contains(cause), "{cause}: {response}");
        assert!(!cluster.world.image.is_in_maintenance(BrokerId(2)), "{cause}");
    }
    for action in ["start", "stop"] {
        assert!(Cluster::new().send(action, 7).contains("no node 7"));
    }
}

#[test]
fn a_node_is_ready_only_while_it_has_no_role_and_the_others_are_healthy() {
    let mut cluster = Cluster::new();
    assert_eq!(cluster.send("start", 1), "it still leads 1 partition");
    cluster.world.run(&Request::EnforceDemotions);
    assert_eq!(cluster.send("check", 1), "it is still the active controller");
    cluster.world.image.controller = Some((BrokerId(9), 1));
    assert_eq!([cluster.send("check", 1), cluster.send("start", 1)], ["done"; 2]);
    cluster.fence(3);
    assert!(cluster.send("check", 1).contains("broker 3 is down"));
    assert!(cluster.send("start", 1).contains("remains in maintenance, but cannot be stopped"));
}

#[test]
fn links_that_the_remaining_nodes_do_not_need_are_no_obstacle() {
    let mut cluster = Cluster::new();
    cluster.survey.responsive_voters.extend([7, 8].map(BrokerId));
    cluster.survey.broken_controller_links = [(1, 2), (8, 9)].map(|(from, to)| (BrokerId(from), BrokerId(to))).into();
    cluster.world.reports.fitness.unconfirmed.insert((BrokerId(1), BrokerId(2)));
    assert_eq!(cluster.send("start", 2), "it still leads 1 partition");
}

#[test]
fn an_impaired_broker_can_enter_maintenance_and_keeps_its_demotion() {
    let mut cluster = Cluster::new();
    cluster.demote(2);
    let demotions = cluster.world.image.demotions.clone();
    for action in ["start", "stop"] {
        cluster.send(action, 2);
        assert_eq!(cluster.world.image.is_in_maintenance(BrokerId(2)), action == "start");
        assert_eq!(cluster.world.image.demotions, demotions);
    }
    cluster.fence(2);
    assert_eq!(cluster.send("start", 2), "done");
    assert!(cluster.world.image.is_in_maintenance(BrokerId(2)));
}

#[test]
fn in_random_histories_a_ready_node_fails_without_an_election_or_a_blocked_partition() {
    let mut stopped = 0;
    for seed in 0..40 {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut cluster = Cluster::new();
        let mut in_maintenance = None;
        let partitions = |world: &World| [0, 1, 2].map(|index| world.partition("orders", index));
        for step in 1..80 {
            let node = rng.random_range(1..=3);
            let world = &mut cluster.world;
            match rng.random_range(0..12) {
                0 => cluster.fence(node),
                1..=3 if !world.image.is_active(BrokerId(node)) => {
                    world.run(&Request::RegisterBroker(registration(node, step)));
                    world.run(&Request::UnfenceBroker(world.reference(node)));
                }
                1..=3 => (0..3).for_each(|index| {
                    world.run(&Request::AlterPartition(world.alter_isr("orders", index, &[1, 2, 3])));
                }),
                4 | 5 => _ = world.run(&Request::EnforceDemotions),
                6 => _ = world.run(&Request::RebalanceLeaders),
                7 | 8 => {
                    cluster.send("stop", node);
                    in_maintenance.take_if(|id| *id == node);
                }
                _ => {
                    let response = cluster.send("start", node);
                    if !response.contains("cannot be stopped") {
                        in_maintenance = Some(node);
                    }
                    if response == "done" {
                        let before = partitions(&cluster.world);
                        cluster.fence(node);
                        for (before, after) in before.iter().zip(partitions(&cluster.world)) {
                            assert!(after.leader == before.leader && after.isr.len() >= 2, "seed {seed}: {after:?}");
                        }
                        stopped += 1;
                    }
                }
            }
            let recorded = cluster.world.image.maintenance.iter().map(|id| id.0);
            assert!(recorded.eq(in_maintenance), "seed {seed}, step {step}");
        }
    }
    assert!(stopped > 40, "{stopped}");
}

#[test]
fn the_successors_need_space_for_the_coordinators() {
    // Each broker has 10 bytes of groups and 40 bytes of offsets. A pooled limit shrinks by the inherited groups.
    for (limit, guaranteed, expected) in
        [(90, 1, "still leads"), (89, 1, "would use 80"), (80, 80, "still leads"), (79, 79, "offsets.max.bytes")]
    {
        let mut cluster = Cluster::new();
        let topic = cluster.world.image.topic_by_name("orders").unwrap();
        for (partition, state) in &topic.partitions {
            let at = raftsman_types::TopicIdPartition { topic_id: topic.id, partition: *partition };
            let budgets = [0, 10, 40].map(|used| BudgetUsage { used, limit, guaranteed });
            let memory = CoordinatorMemory { budgets, shards: vec![(at, [0, 10, 40])], limits_partitions: true };
            cluster.world.reports.memory.0.insert(state.leader.unwrap(), memory.into());
        }
        let response = cluster.send("start", 2);
        assert!(response.contains(expected), "{limit}: {response}");
    }
}
