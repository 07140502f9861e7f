//! Offsets that groups commit on the destination while its topics follow, or during a drill.

use raftsman_testkit::{PATIENCE, wait_until};

use super::rig::{assert_has, start};
use super::streams::share;

#[test]
fn a_rewind_removes_the_offsets_of_a_drill_but_not_those_of_a_moved_group() {
    let ((_source, old), (_destination, new)) = (start(&[]), start(&[]));
    ["orders", "unread", "invoices"].iter().for_each(|topic| old.write(topic, "a b c"));
    old.commit("orders", 1);
    new.follow(&old, "");
    new.wait_for_row("unread 0 following 3");
    new.wait_for_row("orders 0 following 3");
    wait_until("the group's offset", PATIENCE, || new.committed("orders") == Some(1));
    assert!(!new.run("link failover east").contains("FENCED"));
    ["orders", "unread"].iter().for_each(|topic| new.commit(topic, 3));
    new.run("link rewind east");
    assert_eq!([new.committed("orders"), new.committed("unread")], [Some(1), None]);

    new.promote("--topic invoices");
    new.commit("orders", 3);
    new.wait_for_output("link describe", "Groups in scope: 1 moved");
    new.run("link failover east");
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
