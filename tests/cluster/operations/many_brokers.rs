//! Failures in a cluster in which most pairs of brokers share no partition.

use std::time::{Duration, Instant};

use raftsman_testkit::{ClusterOptions, ProcessCluster, wait_until, wait_until_some};

use super::TOPIC;

const BROKERS: usize = 60;
/// All nodes share one machine, so they get the settings for overloaded hosts.
const SETTINGS: [(&str, &str); 4] = [
    ("broker.session.timeout.ms", "18000"),
    ("broker.heartbeat.interval.ms", "2000"),
    ("controller.quorum.fetch.timeout.ms", "8000"),
    ("broker.demotion.enable", "false"),
];
const TIMEOUT: Duration = Duration::from_secs(180);

#[test]
#[ignore = "long: 63 nodes"]
fn sixty_brokers_lose_nothing_with_a_broker_a_controller_and_a_zone() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions {
        dedicated_controllers: 3,
        ..ClusterOptions::new(BROKERS, &SETTINGS)
    });
    cluster.nodes.iter_mut().for_each(|node| node.set("broker.rack", &format!("zone-{}", node.id % 3)));
    cluster.start_nodes_in_turn();
    cluster.tools().create_topic(TOPIC, BROKERS, 3);
    let load = cluster.load(TOPIC, BROKERS as i32);
    load.wait_for_acks(500, TIMEOUT);
    for fault in ["broker", "controller", "zone"] {
        let tools = cluster.tools();
        let controller = || tools.ask(async |client| client.describe_quorum().await).map(|quorum| quorum.leader_id);
        let active = wait_until_some("an active controller", TIMEOUT, || controller().ok());
        let is_lost = |id: i32| match fault {
            "broker" => id == 7,
            "controller" => id == active,
            _ => id % 3 == active % 3,
        };
        let began = Instant::now();
        cluster
            .nodes
            .iter_mut()
            .chain(&mut cluster.controllers)
            .filter(|node| is_lost(node.id))
            .for_each(|node| node.kill());
        wait_until(&format!("leaders without the {fault}"), TIMEOUT, || {
            controller().is_ok_and(|id| !is_lost(id))
                && tools.describe(TOPIC).is_ok_and(|all| all.iter().all(|it| it.leader.is_some_and(|id| !is_lost(id))))
        });
        load.wait_for_acks(500, TIMEOUT);
        println!("without the {fault}, leaders and 500 further writes took {:.1?}", began.elapsed());
        cluster.start_nodes_in_turn();
        wait_until("all replicas to be in sync", TIMEOUT, || {
            tools.describe(TOPIC).is_ok_and(|all| all.iter().all(|it| it.isr.len() == 3))
        });
    }
    let acks = load.acks();
    println!("{acks} records; the longest wait was {:.1?}", load.stop_and_check().longest_wait);
}
