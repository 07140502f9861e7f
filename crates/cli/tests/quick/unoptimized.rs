//! Only an unoptimized build says that it is slow.

use std::path::Path;

use raftsman_testkit::http::Request;
use raftsman_testkit::{ClusterOptions, ProcessCluster};

const IS_UNOPTIMIZED: bool = matches!(env!("RAFTSMAN_OPT_LEVEL").as_bytes(), b"0");
const COMMAND: &str = "cargo build --release";

/// Checks that the text has the notice exactly once if this build is unoptimized, and otherwise never.
pub fn check_notice(text: &str) {
    // The optimization of another program is unknown.
    let directory = Path::new(env!("CARGO_BIN_EXE_raftsman")).parent().expect("the program is in a directory");
    let is_this_build = raftsman_testkit::raftsman_binary().starts_with(directory);
    let notices = text.lines().filter(|line| line.contains("unoptimized") && line.contains(COMMAND)).count();
    assert!(notices == usize::from(IS_UNOPTIMIZED) || !is_this_build, "{notices} notices in\n{text}");
}

#[test]
fn the_log_and_the_console_name_the_command_for_a_release_build() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    let console = cluster.node(1).free_address();
    cluster.node(1).set("console.listener", &console.to_string());
    cluster.start_nodes();
    check_notice(&Request { headers: "x-raftsman-console: 1", ..Request::get("/api/cluster") }.send(console).body);
    cluster.node(1).stop(raftsman_testkit::WAIT_TIMEOUT);
    check_notice(&cluster.node(1).output());
}
