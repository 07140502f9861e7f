//! Moving one application at a time, while the link goes on copying for the others.

use raftsman_testkit::{WAIT_TIMEOUT, wait_until};

use super::rig::{GROUP, assert_has, start};

#[test]
fn a_promoted_topic_stays_in_the_account_until_the_link_is_deleted() {
    let ((mut source, old), (mut destination, new)) = (start(&[]), start(&[]));
    for topic in ["orders", "invoices", "scratch"] {
        old.write(topic, "a b c");
    }
    old.commit("orders", 1);
    new.follow(&old, "--exclude-topics scr.*");
    new.promote("--topic invoices");
    wait_until("the group's offset", WAIT_TIMEOUT, || new.committed("orders") == Some(1));
    new.commit("orders", 3);
    new.wait_for_output("link describe", "Groups in scope: 1 moved");
    destination.tools().delete_topic("invoices");

    destination.kill_all_at_once();
    destination.start_nodes();
    new.wait_for_output(
        "link describe",
        "Topics in scope: 1 deleted, 1 excluded, 1 following Groups in scope: 1 moved",
    );
    assert!(!new.run("kafka-topics --list").contains("invoices"));
    old.commit("orders", 2);
    new.wait_for_output("link describe", "has committed offset 3 here, but only 2");
    new.run(&format!("link exclude east --group {GROUP}"));
    new.run("link recopy east --topic invoices");
    new.promote("");
    assert_eq!((new.read("invoices").as_str(), new.committed("orders")), ("0:a 1:b 2:c", Some(3)));

    old.write("orders", "late");
    old.write("new", "x y");
    assert_has(&new.try_run("link delete east").expect_err("the source has grown"), &["--force"]);
    let expected =
        ["orders: The source topic has grown", "new: The source topic was created after", "missing here: 2."];
    assert_has(&new.try_run("link promote east").expect_err("the source has grown"), &expected);
    assert_has(&new.failing_health_check(), &expected);
    assert_has(&new.run("link resume east"), &["does not make writable topics follow again", "nothing to change"]);
    new.run("link delete east --force --dry-run");
    new.run("link exclude east --topic orders,new");
    new.promote("");
    source.kill_all_at_once();
    assert_has(&new.promote(""), &["Warning: It is unknown whether the source has new records"]);
    assert_has(&new.run("link delete east"), &["unknown", "deleted"]);
}

#[test]
fn a_commit_on_a_standby_is_replaced_or_reported() {
    let ((mut source, old), (mut destination, new)) = (start(&[]), start(&[]));
    old.write("orders", "a b c d e");
    old.commit("orders", 2);
    new.follow(&old, "");
    let wait_for_offset =
        |offset| wait_until("the group's offset", WAIT_TIMEOUT, || new.committed("orders") == Some(offset));
    wait_for_offset(2);
    new.commit("orders", 0);
    wait_for_offset(2);
    old.commit("orders", 1);
    wait_for_offset(1);

    new.commit("orders", 5);
    new.wait_for_output("link describe", "has committed offset 5 here, but only 1");
    assert_has(&new.failing_health_check(), &["Status: incomplete", GROUP]);
    new.try_run("link promote east --dry-run").expect_err("the group would skip records");
    old.commit("orders", 2);
    wait_for_offset(2);

    new.follow(&old, "--exclude-groups read.*");
    new.wait_for_output("link describe", "Groups in scope: 1 excluded");
    old.commit("orders", 3);
    new.run("link promote east --dry-run");
    assert_eq!(new.committed("orders"), Some(2));

    source.kill_all_at_once();
    destination.kill_all_at_once();
    destination.start_nodes();
    new.wait_for_output("link describe", "Status: unavailable Lag: unknown Last response: unknown");
}

#[test]
fn a_failed_over_topic_blocks_a_promotion_only_if_something_may_be_missing() {
    let (_source, old) = start(&[]);
    let (_destination, new) = start(&[]);
    let topics = ["orders", "invoices"];
    topics.iter().for_each(|topic| old.write(topic, "a b"));
    new.follow(&old, "");
    topics.iter().for_each(|topic| drop(new.wait_for_row(&format!("{topic} 0 following 2"))));
    let problems = || new.try_run("link promote east --dry-run").expect_err("something may be missing");

    new.run("link failover east --topic invoices");
    old.write("invoices", "c");
    assert_has(&problems(), &["invoices: The source topic has grown"]);
    new.run("link rewind east --topic invoices");
    new.wait_for_row("invoices 0 following 3");

    new.run("link failover east --topic invoices");
    old.commit("invoices", 2);
    assert_has(&problems(), &["offset 2 of the failed-over partition invoices-0"]);
    new.commit("invoices", 2);
    new.run("link promote east --dry-run");
    new.run(&format!("kafka-consumer-groups --delete --group {GROUP}"));
    assert_has(&problems(), &["has none here"]);
    new.commit("invoices", 3);
    assert_has(&problems(), &["but 3 here, so it would skip records"]);
    new.commit("invoices", 2);
    new.delete_records("invoices", 1);
    assert_has(&problems(), &["invoices: The topic was failed over"]);
    old.delete_records("invoices", 1);
    new.write("invoices", "d");
    assert_has(&new.promote(""), &["2 topics of link east can now be written"]);
    new.commit("invoices", 4);
    new.promote("");
}
