//! Offsets that groups commit on the destination while its topics follow, or during a drill.

use raftsman_testkit::{RunningCommand, WAIT_TIMEOUT, wait_until};

use super::rig::{GROUP, assert_has, start};
use super::streams::share;

#[test]
fn a_rewind_removes_the_offsets_of_a_drill_but_not_those_of_a_moved_group() {
    let ((_source, old), (_destination, new)) = (start(&[]), start(&[]));
    ["orders", "unread", "invoices"].iter().for_each(|topic| old.write(topic, "a b c"));
    old.commit("orders", 1);
    new.follow(&old, "");
    new.wait_for_row("unread 0 following 3");
    new.wait_for_row("orders 0 following 3");
    wait_until("the group's offset", WAIT_TIMEOUT, || new.committed("orders") == Some(1));
    assert!(!new.run("link failover east").contains("FENCED"));
    ["orders", "unread"].iter().for_each(|topic| new.commit(topic, 3));
    new.run("link rewind east");
    assert_eq!([new.committed("orders"), new.committed("unread")], [Some(1), None]);

    new.promote("--topic invoices");
    new.commit("orders", 3);
    new.wait_for_output("link describe", "Groups in scope: 1 moved");
    new.run("link failover east");
    new.try_run("link promote east --topic invoices").expect_err("the link no longer reads the source");
    new.run("link rewind east");
    new.promote("");
    assert_eq!(new.committed("orders"), Some(3));
}

#[test]
fn a_share_group_that_was_tried_on_the_standby_is_a_problem() {
    let ((_source, old), (_destination, new)) = (start(&[]), start(&[]));
    old.run("kafka-configs --alter --group workers --add-config share.auto.offset.reset=earliest");
    old.write("jobs", "a");
    share(&old, "workers", 1);
    old.write("jobs", "b c");
    new.follow(&old, "");
    new.wait_for_row("jobs 0 following 3");
    new.wait_for_output("link describe", "Groups in scope: 1 following");
    share(&new, "workers", 2);
    new.wait_for_output("link describe", "has committed offset 3 here, but only 1");
    assert_has(&new.try_run("link promote east --dry-run").expect_err("the group would skip records"), &["workers"]);
}

#[test]
fn neither_a_partial_promotion_nor_a_restart_turns_a_problem_into_a_moved_group() {
    let (_source, old) = start(&[]);
    let (mut destination, new) = start(&[]);
    ["orders", "invoices"].iter().for_each(|topic| old.write(topic, "a b c"));
    old.commit("orders", 1);
    new.follow(&old, "");
    let assert_problem = |expected| {
        new.wait_for_output("link describe", expected);
        let printed = new.try_run("link promote east --topic orders --dry-run").expect_err("the group is ahead");
        assert_has(&printed, &[expected]);
    };
    wait_until("the group's offset", WAIT_TIMEOUT, || new.committed("orders") == Some(1));
    new.commit("orders", 3);
    assert_problem("offset 3 here, but only 1");
    new.promote("--topic invoices");
    assert_problem("offset 3 here, but only 1");

    new.commit("orders", 1);
    new.wait_for_output("link describe", "Groups in scope: 1 following");
    new.commit("orders", 3);
    new.wait_for_output("link describe", "Groups in scope: 1 moved");
    // The source's offset changes during the first outage only.
    for _ in 0..2 {
        destination.kill_all_at_once();
        old.commit("orders", 2);
        destination.start_nodes();
        assert_problem("offset 3 here, but only 2");
    }
}

#[test]
fn a_repeated_promotion_fails_only_for_the_topics_with_late_commits() {
    let (mut source, old) = start(&[]);
    let (mut destination, new) = start(&[]);
    ["orders", "invoices", "unread"].iter().for_each(|topic| old.write(topic, "a b c"));
    old.commit("orders", 1);
    new.follow(&old, "");
    new.promote("--topic orders,invoices,unread");
    for topic in ["orders", "invoices"] {
        old.commit(topic, 2);
    }
    for topic in ["orders", "invoices"] {
        let printed = new.try_run(&format!("link promote east --topic {topic}")).expect_err("the group is behind");
        assert_has(&printed, &["has reached offset 2"]);
    }
    new.promote("--topic unread");
    new.commit("orders", 2);
    new.promote("--topic orders");

    source.kill_all_at_once();
    destination.kill_all_at_once();
    destination.start_nodes();
    let printed = new.try_run("link promote east --topic invoices").expect_err("the late commit is stored");
    assert_has(&printed, &["has reached offset 2 of invoices-0"]);
    new.run(&format!("link exclude east --group {GROUP}"));
    assert_has(&new.run("link delete east"), &["unknown", "deleted"]);
}

#[test]
fn neither_a_deleted_mirror_nor_members_on_the_standby_make_a_group_moved() {
    let ((source, old), (destination, new)) = (start(&[]), start(&[]));
    ["orders", "scratch"].iter().for_each(|topic| old.write(topic, "a b c"));
    old.commit("orders", 1);
    new.follow(&old, "");
    wait_until("the group's offset", WAIT_TIMEOUT, || new.committed("orders") == Some(1));
    source.tools().delete_topic("scratch");
    new.run("link failover east --topic scratch");
    destination.tools().delete_topic("scratch");
    let check = || new.try_run("link promote east --dry-run");
    wait_until("a healthy link", WAIT_TIMEOUT, || check().is_ok());
    new.commit("orders", 3);
    assert_has(&check().expect_err("the group is ahead"), &["offset 3 here, but only 1"]);

    let consume =
        ["kafka-console-consumer", "--bootstrap-server", &new.0.servers, "--topic", "orders", "--group", GROUP];
    let _member = RunningCommand::start(&consume, |_| {});
    new.wait_for_output(&format!("kafka-consumer-groups --describe --state --group {GROUP}"), "Stable");
    assert_has(&check().expect_err("the trial is still running"), &["offset 3 here, but only 1"]);
    new.run(&format!("link exclude east --group {GROUP}"));
    new.promote("");
}
