//! What the nodes' logs say, at the default level, when a node is killed and comes back.

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, wait_until, wait_until_some};

#[test]
fn the_logs_tell_the_story_of_a_killed_active_controller_in_few_lines() {
    let mut cluster =
        ProcessCluster::start(&ClusterOptions::new(3, &[("leader.imbalance.check.interval.seconds", "1")]));
    let tools = cluster.tools();
    tools.create_topic("orders", 30, 3);
    tools.wait_until_in_sync("orders", 3);
    let victim = wait_until_some("an active controller", WAIT_TIMEOUT, || tools.active_controller().ok());
    let before: Vec<usize> = cluster.nodes.iter().map(|node| node.output().lines().count()).collect();

    cluster.kill_and_wait_until_missed(victim, "orders");
    cluster.node(victim).start();
    tools.wait_until_in_sync("orders", 3);

    let said = |words: &[&str]| {
        let found = || cluster.nodes.iter().any(|node| !node.lines_with(words).is_empty());
        wait_until(&format!("a line with {words:?}"), WAIT_TIMEOUT, found);
    };
    said(&[&format!("broker {victim} is fenced, because "), "New leader: ", "Smaller ISR: 30 partitions (orders-0"]);
    said(&[&format!("broker {victim} has restarted after an unclean shutdown")]);
    said(&["preferred leader election"]);
    let outputs: Vec<String> = cluster.nodes.iter().map(|node| node.output()).collect();
    let story: Vec<&str> =
        outputs.iter().zip(before).flat_map(|(output, before)| output.lines().skip(before)).collect();
    assert!(story.len() < 30, "{}", story.join("\n"));
}
