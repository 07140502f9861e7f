//! The probe `/in-sync`.

use raftsman_testkit::http;
use rustix::process::Signal;

use super::restarts::{start_with_probes, wait_for_response};
use super::{TOPIC, create_topic, produce_much, run_commands_of, set_rate};

#[test]
fn a_node_is_not_in_sync_while_it_is_behind_or_cut_off() {
    let (mut cluster, probes) = start_with_probes();
    create_topic(&cluster, "1:2:3");
    run_commands_of("operations.md", "Throttle replication", &cluster);
    set_rate(&cluster, 1);
    cluster.tools().wait_until_in_sync(TOPIC, 3);
    probes.iter().for_each(|probe| wait_for_response(*probe, "/in-sync", " 200 "));
    assert!(http::Request::get("/in-sync?limit=0").send(probes[0]).head.contains(" 400 "));

    // Clients would wait for a node that hangs.
    let mut hung = cluster.nodes.pop().unwrap();
    hung.signal(Signal::STOP);
    cluster.tools().wait_for_partitions("node 3 to leave the ISR", TOPIC, |it| !it.isr.contains(&3));
    produce_much(&cluster);
    hung.signal(Signal::CONT);
    wait_for_response(probes[2], "/in-sync?limit=2", "not ready: 1 of its replicas are out of sync");
    wait_for_response(probes[2], "/ready", " 200 ");
    wait_for_response(probes[0], "/in-sync", " 200 ");
    set_rate(&cluster, 50_000_000);
    wait_for_response(probes[2], "/in-sync", " 200 ");

    hung.kill();
    cluster.node(2).kill();
    wait_for_response(probes[0], "/in-sync", "no contact with a leader of the quorum");
}
