//! A rewind asks before it removes records, and they can be produced again from the quarantine.

use std::fs::File;
use std::io::Write;

use raftsman_testkit::{ClusterOptions, ProcessCluster, RunningCommand, WAIT_TIMEOUT};

use super::rig::{End, SETTINGS, Side, assert_has, at, start};

/// Returns whether the command has succeeded, and its output.
fn run_with_input(side: &Side, line: &str, input: File) -> (bool, String) {
    let words = Vec::from_iter(line.split(' ').chain(["--bootstrap-server", side.0.servers.as_str()]));
    let mut command = RunningCommand::start(&words, |command| _ = command.stdin(input));
    (command.wait(WAIT_TIMEOUT).success(), command.output())
}

/// A pseudoterminal echoes what is written to it.
fn terminal(typed: &str) -> File {
    let mut terminal = File::options().read(true).write(true).open("/dev/ptmx").expect("a terminal opens");
    terminal.write_all(typed.as_bytes()).expect("the terminal is writable");
    terminal
}

#[test]
fn a_rewind_asks_and_its_committed_records_can_be_produced_again() {
    rewind_and_export(1);
}

#[test]
#[ignore = "long: runs four nodes"]
fn records_that_several_replicas_have_quarantined_are_exported_once() {
    rewind_and_export(3);
}

fn rewind_and_export(nodes: usize) {
    let replicas = nodes.to_string();
    let settings = [&SETTINGS[..], &[("default.replication.factor", replicas.as_str())]].concat();
    let (_source, old) = start(&[]);
    let destination = ProcessCluster::start(&ClusterOptions::new(nodes, &settings));
    let new = Side(destination.access());
    let topics = ["orders", "emptied"];
    topics.iter().for_each(|topic| old.write(topic, "a b"));
    new.follow(&old, "--topics orders|emptied");
    assert!(new.follow(&old, "").contains("already exists with these options"));
    let (has_succeeded, printed) =
        run_with_input(&new, &format!("link create east --replace --from {}", old.0.servers), terminal("n\n"));
    assert!(!has_succeeded && printed.contains("replaces --topics"), "{printed}");
    topics.iter().for_each(|topic| drop(new.wait_for_row(&format!("{topic} 0 following 2"))));
    new.run("link failover east");
    new.write("emptied", "c");
    new.run("kafka-configs --alter --topic emptied --add-config cleanup.policy=compact");
    new.write("orders", &vec!["x".repeat(600_000); 2].join(" "));
    for (value, end) in [("aborted", End::Abort), ("committed", End::Commit), ("open", End::LeaveOpen)] {
        new.transact(1, value, end).expect("the transaction runs");
    }
    let contents = |side: &Side| {
        let records = side.records(&at("orders", 0), true).into_iter();
        Vec::from_iter(records.map(|it| (it.timestamp_ms, it.key, it.value, it.headers)))
    };
    let written = contents(&new);

    let (has_succeeded, printed) = run_with_input(&new, "link rewind east", terminal("n\n"));
    assert_has(&printed, &["orders 0 2-8 7", "[y/N]", "Nothing was changed"]);
    assert!(!has_succeeded && contents(&new) == written);
    new.try_run("quarantine export orders").expect_err("nothing is quarantined");
    assert!(run_with_input(&new, "link rewind east", terminal("y\n")).0);
    (1..=nodes).for_each(|node| drop(new.wait_for_output("quarantine list", &format!("orders 0 {node} truncated"))));

    let count = |flags: &str| new.run(&format!("quarantine export {flags}")).lines().count();
    assert_eq!([count("emptied --since -1h"), count("orders --uncommitted")], [1, 5]);
    let file = tempfile::NamedTempFile::new().expect("a file can be created");
    std::fs::write(&file, new.run("quarantine export orders")).expect("the file is writable");
    assert!(
        run_with_input(&old, "produce orders --records --keep-partitions", file.reopen().expect("the file exists")).0
    );
    assert!(contents(&old) == written);

    let listed: serde_json::Value =
        serde_json::from_str(&new.run("quarantine list orders --json")).expect("the output is JSON");
    let segment = format!("{}/{:020}.log", listed[0]["path"].as_str().expect("a path"), 2);
    let mut bytes = std::fs::read(&segment).expect("the segment exists");
    bytes[1000] ^= 1;
    std::fs::write(&segment, bytes).expect("the segment is writable");
    let printed = new
        .try_run(&format!("quarantine export orders --node {}", listed[0]["node"]))
        .expect_err("the segment is corrupt");
    assert_has(&printed, &["Exported 2 records", "corrupt bytes"]);
}
