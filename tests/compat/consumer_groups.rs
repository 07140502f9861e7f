use std::io::{BufRead, BufReader};
use std::process::Stdio;
use std::time::Duration;

use raftsman_testkit::{Need, require, wait_until_some};

use crate::compat::clients::python;
use crate::compat::lost_node::{RECORDS, start_cluster};

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// Members of the new protocol (KIP-848) are stored with their partitions. When their coordinator
/// is killed, the next one goes on with them, and no partition moves.
#[test]
#[ignore = "needs Python"]
fn members_keep_their_partitions_when_the_coordinator_is_killed() {
    require(&[Need::Python]);
    let mut cluster = start_cluster();
    cluster.tools().create_topic("orders", 6, 3);
    let mut members = python("confluent_members.py");
    members.args([&cluster.bootstrap_servers(), "orders", "readers", &RECORDS.to_string()]);
    let mut members = members.stdout(Stdio::piped()).spawn().expect("the members can be started");
    let output = BufReader::new(members.stdout.take().expect("its output is piped"));
    let ready = output.lines().next();
    assert!(matches!(ready, Some(Ok(line)) if line == "ready"), "the members did not get all partitions");

    let described = wait_until_some("a stable group", WAIT_TIMEOUT, || {
        let state = ["--describe", "--group", "readers", "--state"];
        cluster.tools().run("kafka-consumer-groups", &state).ok().filter(|described| described.contains("Stable"))
    });
    let coordinator = described.split(['(', ')']).nth(3).and_then(|id| id.parse().ok());
    let coordinator = coordinator.unwrap_or_else(|| panic!("no coordinator in {described:?}"));
    cluster.node(coordinator).kill();

    let status = members.wait().expect("the members can be waited for");
    assert!(status.success(), "the members failed: {status}");
}
