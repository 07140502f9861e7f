//! Internal topics in a cluster whose configuration does not tell the number of brokers.

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, wait_until};

#[test]
fn internal_topics_get_replicas_on_late_brokers_unless_their_factor_is_set() {
    let settings = [("offsets.topic.replication.factor", "1"), ("transaction.state.log.num.partitions", "2")];
    let mut cluster =
        ProcessCluster::prepare(&ClusterOptions { dedicated_controllers: 1, ..ClusterOptions::new(3, &settings) });
    cluster.controllers[0].start();
    cluster.nodes[0].start();
    let tools = cluster.tools();
    // Looking up a coordinator creates its topic. The commands fail, because the ID and the group do not exist.
    for (topic, tool, arguments) in [
        ("__transaction_state", "kafka-transactions", ["describe", "--transactional-id", "a"]),
        ("__consumer_offsets", "kafka-consumer-groups", ["--describe", "--group", "a"]),
    ] {
        wait_until(topic, WAIT_TIMEOUT, || {
            println!("{:?}", tools.run(tool, &arguments));
            tools.describe(topic).is_ok()
        });
        tools.wait_until_in_sync(topic, 1);
    }
    cluster.nodes[0].kill();
    cluster.nodes.iter_mut().rev().for_each(|node| node.start());
    tools.wait_until_in_sync("__transaction_state", 3);
    tools.wait_for_partitions("the configured factor", "__consumer_offsets", |it| it.replicas.len() == 1);
}
