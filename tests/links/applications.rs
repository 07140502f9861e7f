//! Moving one application at a time, while the link goes on copying for the others.

use raftsman_testkit::{PATIENCE, wait_until};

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
    wait_until("the group's offset", PATIENCE, || new.committed("orders") == Some(1));
    new.commit("orders", 3);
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
    new.try_run("link resume east").expect_err("the promotion cannot be cancelled any more");
    new.run("link delete east --force --dry-run");
    new.run("link exclude east --topic orders,new");
    new.promote("");
    source.kill_all_at_once();
    assert_has(&new.try_run("link promote east").expect_err("the source may have grown"), &["unknown"]);
    assert_has(&new.run("link delete east"), &["unknown", "deleted"]);
}

#[test]
fn a_commit_on_a_standby_is_replaced_or_reported() {
    let ((mut source, old), (mut destination, new)) = (start(&[]), start(&[]));
    old.write("orders", "a b c d e");
    old.commit("orders", 2);
    new.follow(&old, "");
    let wait_for_offset =
        |offset| wait_until("the group's offset", PATIENCE, || new.committed("orders") == Some(offset));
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
