//! Runs Kafka's DumpLogSegments and our `dump-log` on the same files and compares them.

use std::path::PathBuf;
use std::process::{Command, Output};

use crate::compat::clients::java;

/// Asserts that both tools print the same and end with the same exit code. Returns their
/// complaints, without those about logs that do not start at 0, which Kafka's tool reports as
/// errors.
pub fn agree(files: &[PathBuf], flags: &[&str]) -> Vec<String> {
    let [theirs, ours] = printing_the_same(files, flags);
    let complaints = |output: &Output| String::from_utf8_lossy(&output.stderr).into_owned();
    let (their_complaints, our_complaints) = (complaints(&theirs), complaints(&ours));
    let codes = (ours.status.code(), theirs.status.code());
    assert_eq!(codes.0, codes.1, "{flags:?}: {our_complaints} {their_complaints}");
    let mut lines: Vec<String> = our_complaints.lines().map(str::to_owned).collect();
    if codes.0 == Some(0) {
        let mut expected: Vec<&str> = their_complaints.lines().collect();
        lines.sort_unstable();
        expected.sort_unstable();
        // The tools report corrupt snapshots in different words.
        expected.retain(|line| !line.contains("napshot"));
        lines.retain(|line| !line.contains("napshot"));
        assert_eq!(lines, expected, "{flags:?}");
    }
    let starts_late =
        |line: &str| line.contains("Non-consecutive offsets in ") || line.starts_with("  -1 is followed by");
    lines.retain(|line| !starts_late(line));
    lines
}

/// Asserts that both tools fail, and print the same before that.
pub fn fail_alike(files: &[PathBuf], flags: &[&str]) {
    let codes = printing_the_same(files, flags).map(|output| output.status.code());
    assert_eq!(codes, [Some(1); 2], "{flags:?}");
}

/// Asserts that both tools print the same, and returns the results: first Kafka's, then ours.
fn printing_the_same(files: &[PathBuf], flags: &[&str]) -> [Output; 2] {
    let list = files.iter().map(|file| file.display().to_string()).collect::<Vec<_>>().join(",");
    let run = |mut tool: Command| tool.args(["--files", &list]).args(flags).output().expect("a tool can be started");
    let mut own = Command::new(raftsman_testkit::raftsman_binary());
    own.arg("dump-log");
    let outputs = [run(java("org.apache.kafka.tools.DumpLogSegments")), run(own)];
    let [theirs, ours] = outputs.each_ref().map(|output| String::from_utf8_lossy(&output.stdout).into_owned());
    for (number, (their_line, our_line)) in theirs.lines().zip(ours.lines()).enumerate() {
        assert_eq!(our_line, their_line, "line {} of {flags:?}", number + 1);
    }
    assert_eq!(ours.len(), theirs.len(), "{flags:?}: one tool prints more");
    outputs
}
