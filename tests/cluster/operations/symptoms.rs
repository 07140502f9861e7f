//! `raftsman health` sees failing applications, whatever the cause.

use std::process::Command;
use std::time::Duration;

use raftsman_testkit::{ClusterOptions, Need, ProcessCluster, ProcessNode, WAIT_TIMEOUT, require, wait_until_some};

use super::{run, start_tool, wait_for_health};

fn tool(node: &ProcessNode, line: &str) -> (bool, String) {
    let mut tool = start_tool(node, line, |_| ());
    (tool.wait(WAIT_TIMEOUT).success(), tool.output())
}

#[test]
fn rejected_writes_fail_the_check_unless_others_succeed_or_the_client_lacks_permission() {
    let settings = [
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("allow.everyone.if.no.acl.found", "true"),
    ];
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &settings));
    for (topic, bytes) in [("tiny", 100), ("denied", 100), ("orders", 10_000)] {
        run(
            &cluster,
            "kafka-topics",
            &["--create", "--topic", topic, "--config", &format!("max.message.bytes={bytes}")],
        );
    }
    run(&cluster, "kafka-acls", &["--add", "--allow-principal=User:*", "--operation=Describe", "--topic=denied"]);
    let node = &*cluster.node(1);
    let write = |topic: &str| {
        let load = "--num-records 1 --record-size 1000 --throughput -1";
        tool(
            node,
            &format!("kafka-producer-perf-test --topic {topic} {load} --command-property client.id={topic}-writer"),
        )
    };
    let report = wait_until_some("the check to fail", WAIT_TIMEOUT, || {
        let (_, _) = (write("denied"), write("tiny"));
        std::thread::sleep(Duration::from_secs(2));
        Some(tool(node, "health")).filter(|(is_ok, _)| !is_ok).map(|(_, report)| report)
    });
    for text in
        ["Requests failing: broker 1 rejects all writes", "tiny-writer", "MESSAGE_TOO_LARGE", "max.message.bytes"]
    {
        assert!(report.contains(text), "{text}: {report}");
    }
    assert!(tool(node, "health --server-only").0);
    let (_, _) = (write("tiny"), write("orders"));
    let report = wait_for_health(node, true, &["Warning: broker 1 rejects all writes of client \"tiny-writer\""]);
    assert!(!report.contains("denied"), "{report}");
}

#[test]
#[ignore = "needs root"]
fn a_node_that_cannot_start_threads_keeps_serving() {
    require(&[Need::Root]);
    // The limit does not apply to root.
    let as_user = ["setpriv", "--ruid=54329", "--bounding-set=-sys_resource,-sys_admin", "prlimit", "--nproc=200"];
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    cluster.node(1).launch_through(&as_user);
    cluster.start_nodes();
    let other_process = || Command::new("setpriv").args(["--ruid=54329", "--pdeathsig=KILL", "sleep", "300"]).spawn();
    let others = Vec::from_iter((0..200).map(|_| other_process().expect("sleep starts")));
    wait_for_health(cluster.node(1), true, &["cannot start a thread"]);
    // Idle threads end after ten seconds.
    std::thread::sleep(Duration::from_secs(20));
    cluster.tools().create_topic("orders", 20, 1);
    let load = cluster.load("orders", 20);
    load.wait_for_acks(100, WAIT_TIMEOUT);
    load.stop_and_check();
    for mut other in others {
        other.kill().and_then(|()| other.wait()).expect("sleep ends");
    }
}
