//! Nodes are stopped, killed and started again.

use std::net::SocketAddr;

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, http, wait_until};

use super::{TOPIC, create_topic, produce_much, run, run_commands_of, set_rate, stop, wait_for_output};

pub(super) fn start_with_probes() -> (ProcessCluster, Vec<SocketAddr>) {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::default());
    let probes: Vec<SocketAddr> = cluster.nodes.iter().map(|node| node.free_address()).collect();
    for (node, probe) in cluster.nodes.iter_mut().zip(&probes) {
        node.set("health.listener", &probe.to_string());
    }
    cluster.start_nodes();
    (cluster, probes)
}

#[track_caller]
pub(super) fn wait_for_response(probe: SocketAddr, path: &str, text: &str) {
    wait_until(&format!("{path} to say {text}"), WAIT_TIMEOUT, || {
        let response = http::Request::get(path).send(probe);
        response.head.contains(text) || response.body.contains(text)
    });
}

#[test]
fn a_killed_node_is_reported_by_the_others_and_is_ready_when_it_has_caught_up() {
    let (mut cluster, probes) = start_with_probes();
    create_topic(&cluster, "1:2:3");
    run_commands_of("operations.md", "Throttle replication", &cluster);
    set_rate(&cluster, 1);
    produce_much(&cluster);
    cluster.tools().wait_until_in_sync(TOPIC, 3);
    let leader = cluster.tools().leader(TOPIC, 0);
    let away = leader % 3 + 1;
    let (broker, probe) = (format!("broker {away}"), probes[away as usize - 1]);
    cluster.kill_and_wait_until_missed(away, TOPIC);
    cluster.node(leader).wait_for_line(&[&broker, "left the in-sync replicas of 1 partition (orders-0)", "fenced"]);
    produce_much(&cluster);

    cluster.node(away).start();
    wait_for_response(probe, "/ready", "not ready: 1 of its replicas are still catching up");
    for path in ["/health", "/serving"] {
        wait_for_response(probe, path, " 200 ");
    }
    run(&cluster, "health", &["--server-only"]);
    set_rate(&cluster, 50_000_000);
    wait_for_response(probe, "/ready", " 200 ");
    cluster.node(leader).wait_for_line(&[&broker, "joined the in-sync replicas of 1 partition (orders-0)"]);
}

#[test]
#[ignore = "long: three restarts under load"]
fn node_after_node_is_restarted_and_nothing_is_lost() {
    let (mut cluster, probes) = start_with_probes();
    cluster.tools().create_topic(TOPIC, 3, 3);
    let load = cluster.load(TOPIC, 3);
    for (id, probe) in (1..).zip(probes) {
        load.wait_for_acks(100, WAIT_TIMEOUT);
        stop(&mut cluster, id);
        cluster.node(id).start();
        wait_for_response(probe, "/ready", " 200 ");
        wait_for_output(&cluster, "health", &[], "OK");
    }
    load.stop_and_check();
}
