//! A source that loses or replaces records stops the mirror, and the mirror keeps its records.

use std::process::Command;

use raftsman_testkit::{WAIT_TIMEOUT, execute};

use super::rig::{COMPACTED, End, assert_has, start};

#[test]
fn deleted_recreated_and_expired_sources_stop_only_their_topics() {
    let ((source, old), (mut destination, new)) = (start(&[]), start(&[]));
    old.create_topic("compacted", 1, &[&COMPACTED[..], &[("delete.retention.ms", "1")]].concat());
    let failures = [
        ("deleted", "source-deleted"),
        ("recreated", "source-recreated"),
        ("expired", "source-expired"),
        ("compacted", "tombstones-missed"),
    ];
    for (topic, _) in failures {
        old.write(topic, "a b");
    }
    new.follow(&old, "");
    new.wait_for_output("link list", "following 4 0");

    new.run("link pause east");
    source.tools().delete_topic("deleted");
    source.tools().delete_topic("recreated");
    old.write("recreated", "x y z");
    old.write("expired", "c d e");
    old.delete_records("expired", 4);
    old.compact("compacted");
    new.run("link resume east");
    for (topic, state) in failures {
        new.wait_for_row(&format!("{topic} 0 {state} 2"));
    }

    destination.kill_all_at_once();
    destination.start_nodes();
    old.write("healthy", "a");
    new.wait_for_row("healthy 0 following 1 1 0");
    for (topic, state) in failures {
        new.wait_for_row(&format!("{topic} 0 {state} 2"));
        assert_eq!(new.read(topic), "0:a 1:b");
    }
    assert_has(&new.failing_health_check(), &["Status: failed", "expired-0 (source-expired)", "link recopy"]);
    new.try_run("link promote east --timeout-ms 60000").expect_err("records are missing");

    new.run("link recopy east --topic expired,recreated");
    new.run("link resume east --topic compacted --force");
    new.run("link failover east --topic deleted");
    new.wait_for_output("link list", "following 5 0");
    new.write("deleted", "c");
    new.run("topics undelete expired --as saved");
    let read = ["expired", "recreated", "deleted", "saved"].map(|topic| new.read(topic));
    assert_eq!(read, ["4:e", "0:x 1:y 2:z", "0:a 1:b 2:c", "0:a 1:b"]);
}

#[test]
fn health_fails_while_a_recopy_waits_for_its_source_topic() {
    let (source, old) = start(&[]);
    let (_destination, new) = start(&[]);
    old.write("orders", "a b");
    new.follow(&old, "");
    new.wait_for_row("orders 0 following 2 2 0");
    // A link that has noticed the deletion rejects a recopy.
    new.run("link pause east");
    new.wait_for_row("orders 0 paused");
    source.tools().delete_topic("orders");
    new.wait_for_output("link recopy east --topic orders --timeout-ms 1500", "The old copy is kept");
    new.run("link resume east");
    new.wait_for_row("The old copy is kept");
    assert_has(&new.failing_health_check(), &["Link error: east: orders: The old copy is kept"]);

    old.write("orders", "x");
    new.wait_for_row("orders 0 following 1 1 0");
    raftsman_testkit::wait_until("health passes", WAIT_TIMEOUT, || new.try_run("health").is_ok());
}

#[test]
fn a_source_that_returns_from_an_old_disk_image_is_detected() {
    let ((mut source, old), (_destination, new)) = (start(&[]), start(&[]));
    let write_both = |values| ["shorter", "rewritten"].map(|topic| old.write(topic, values));
    let (data, image) = (source.node(1).data(), source.node(1).directory().join("image"));
    write_both("a");
    source.node(1).stop(WAIT_TIMEOUT);
    execute(Command::new("cp").arg("-a").arg(&data).arg(&image)).unwrap();
    source.start_nodes();
    write_both("b c");
    new.follow(&old, "");
    new.wait_for_output("link list", "following 2 0");

    new.run("link pause east");
    source.node(1).kill();
    source.node(1).wipe();
    std::fs::rename(image, data).unwrap();
    source.start_nodes();
    old.write("rewritten", "x y z");
    new.run("link resume east");
    new.wait_for_row("shorter 0 source-truncated 3");
    new.wait_for_row("rewritten 0 diverged 3");
    assert_eq!([new.read("shorter"), new.read("rewritten")], ["0:a 1:b 2:c"; 2]);
}

#[test]
fn a_forced_resume_skips_expired_records_until_the_next_resume() {
    let ((_source, old), (_destination, new)) = (start(&[]), start(&[]));
    old.transact(1, "open", End::LeaveOpen).unwrap();
    new.follow(&old, "");
    new.wait_for_row("orders 0 following 1");
    new.run("link pause east");
    old.transact(1, "kept", End::Commit).unwrap();
    old.delete_records("orders", 2);
    new.run("link resume east");
    assert_has(&new.wait_for_row("orders 0 source-expired 1"), &["resume --force"]);
    new.run("link resume east --topic orders --force");
    new.wait_for_row("orders 0 following 4 4 0");
    assert_eq!(new.read("orders"), "2:kept");

    new.run("link pause east");
    old.write("orders", "a b");
    old.delete_records("orders", 5);
    new.run("link resume east");
    new.wait_for_row("orders 0 source-expired 4");
    assert_eq!(new.read("orders"), "2:kept");
}

#[test]
fn a_link_reconnects_without_its_bootstrap_server() {
    let ((mut source, old), (_destination, new)) = (start(&[]), start(&[]));
    old.write("orders", "a");
    let bootstrap = source.add_broker();
    bootstrap.start();
    new.wait_for_output(&format!("link create east --from {}", bootstrap.client_address), "Link east mirrors");
    new.wait_for_row("orders 0 following 1");
    source.kill_all_at_once();
    new.wait_for_output("link describe", "cannot copy topic settings");
    source.node(1).start();
    new.wait_for_output("link list", "following 1 0");
}
