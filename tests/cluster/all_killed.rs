//! Kills all three nodes at once, ten times, under load. The cluster must recover by itself with
//! every acked record.

use raftsman_testkit::{ClusterOptions, Load, LoadOptions, ProcessCluster, WAIT_TIMEOUT};

const ROUNDS: usize = 10;
const PARTITIONS: i32 = 3;
const ACKS_PER_ROUND: usize = 300;

#[test]
fn killing_every_node_at_once_loses_nothing_acked() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::default());
    cluster.tools().create_topic("orders", PARTITIONS as usize, 3);
    let load = Load::start(cluster.bootstrap_servers(), LoadOptions::new("orders", PARTITIONS));
    for _ in 0..ROUNDS {
        load.wait_for_acks(ACKS_PER_ROUND, WAIT_TIMEOUT);
        cluster.kill_all_at_once();
        for node in &mut cluster.nodes {
            node.start();
        }
    }
    load.wait_for_acks(ACKS_PER_ROUND, WAIT_TIMEOUT);
    let (report, found) = load.stop_and_read();
    assert_eq!(report.given_up, Vec::<String>::new(), "every record is acked in the end");
    let verdict = report.history.judge(&found);
    assert!(verdict.is_clean(), "of {} acked: {verdict}", report.history.len());
}
