//! A node that crashes fails its test, even if the test does not check for it.

use raftsman_testkit::{ProcessNode, WAIT_TIMEOUT, wait_until};

/// Runs a shell script as a node until it ends, and drops the node without checking it.
fn ignore_node_that(script: &str) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let mut node =
        ProcessNode::new(1, "127.0.0.1:1".parse().expect("an address"), directory.path().to_owned(), Vec::new());
    node.launch_through(&["sh", "-c", script]);
    node.run_program(Some("sh".into()));
    node.start();
    wait_until("the script to end", WAIT_TIMEOUT, || !node.is_running());
}

#[test]
#[should_panic(expected = "crashed: node 1\nfatal runtime error")]
fn a_crash_in_the_output_fails_the_test() {
    ignore_node_that("echo 'fatal runtime error: stack overflow'");
}

#[test]
#[should_panic(expected = "SIGABRT")]
fn a_silent_abort_fails_the_test() {
    ignore_node_that("ulimit -c 0; kill -ABRT $$");
}

#[test]
#[should_panic(expected = "exit status: 1")]
fn an_unexpected_end_fails_the_test() {
    ignore_node_that("exit 1");
}

#[test]
fn a_node_may_be_killed() {
    ignore_node_that("kill -KILL $$");
}
