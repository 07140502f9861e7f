use std::process::Command;

use raftsman_testkit::{Need, require};

use crate::compat::lost_node::{all_acked, bring_back, feed_through_a_kill, read_all, start_cluster};

#[test]
#[ignore = "needs kcat"]
fn kcat_loses_a_node_and_no_record() {
    require(&[Need::Kcat]);
    let mut cluster = start_cluster();
    let bootstrap = cluster.bootstrap_servers();
    cluster.tools().create_topic("orders", 3, 3);

    let mut producer = Command::new("kcat");
    producer.args(["-P", "-b", &bootstrap, "-t", "orders", "-X", "enable.idempotence=true", "-X", "linger.ms=1"]);
    let reader = || {
        let mut reader = Command::new("kcat");
        reader.args(["-C", "-q", "-b", &bootstrap, "-t", "orders", "-o", "beginning", "-e", "-f", "%p %o %s\n"]);
        reader
    };
    // It fails while the broker that it asks does not know the topic.
    let seen = || reader().output().map_or(0, |output| output.stdout.len());
    feed_through_a_kill(&mut cluster, "orders", producer, seen);
    bring_back(&mut cluster, "orders");

    let found = read_all(reader());
    let verdict = all_acked(&found).judge(&found);
    assert!(verdict.is_clean(), "{verdict}");
}
