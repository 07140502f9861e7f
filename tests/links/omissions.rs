//! A link that leaves something out is not healthy, and its promotion does not finish.

use raftsman_testkit::RunningCommand;

use super::rig::{GROUP, assert_has, start};

#[test]
fn a_topic_that_cannot_be_created_fails_health_and_delays_the_promotion() {
    let ((_source, old), (_destination, new)) = (start(&[]), start(&[]));
    new.create_topic("my_orders", 1, &[]);
    old.write("my.orders", "a");
    for side in [&old, &new] {
        side.create_topic("taken", 1, &[]);
        side.create_topic("used", 1, &[]);
    }
    new.follow(&old, "");
    new.wait_for_output("link describe", "some topics, settings or ACLs are left out");
    assert_has(&new.failing_health_check(), &["Link error: east"]);
    let waiting = new.wait_for_output("link promote east --timeout-ms 500", "Not everything");
    assert_has(&waiting, &["my.orders", "not finished"]);
    new.run("kafka-topics --delete --topic my_orders");
    new.wait_for_row("my.orders 0 promoting 1");
    assert_has(&new.failing_health_check(), &["Lag: unknown", "taken, used: This cluster already has"]);
    new.assert_read_only("my.orders");
    new.run("link exclude east --topic taken,used");
    assert_has(&new.promote(""), &["1 topic of link east can now be written"]);
    new.wait_for_output("link describe", "Topics in scope: 2 excluded, 1 promoted");
    assert_eq!(new.read("my.orders"), "0:a");
}

#[test]
fn a_promotion_waits_for_a_local_group_only_while_it_is_behind_the_source() {
    let ((_source, old), (_destination, new)) = (start(&[]), start(&[]));
    old.write("orders", "a b c");
    new.write("local", "x");
    new.follow(&old, "");
    new.wait_for_row("orders 0 following 3");
    new.commit("orders", 1);
    let consume =
        ["kafka-console-consumer", "--bootstrap-server", &new.0.servers, "--topic", "local", "--group", GROUP];
    let _member = RunningCommand::start(&consume, |_| {});
    new.wait_for_output(&format!("kafka-consumer-groups --describe --state --group {GROUP}"), "Stable");
    old.commit("orders", 2);
    new.wait_for_output("link promote east --timeout-ms 500", "is behind the source");
    new.wait_for_output("link describe", "some group offsets are left out");
    new.assert_read_only("orders");
    old.commit("orders", 1);
    new.promote("");
}
