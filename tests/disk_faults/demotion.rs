//! One of three nodes is much slower than the others.

use std::thread::sleep;
use std::time::{Duration, Instant};

use raftsman_testkit::disk_faults::{DiskCall, DiskFault, DiskFiles};
use raftsman_testkit::{ClusterOptions, CpuStarvation, Load, LoadOptions, ProcessCluster, WAIT_TIMEOUT, http};
use raftsman_testkit::{ProcessNode, wait_until, wait_until_some};
use rustix::process::Signal;

use super::loaded_cluster::{LoadedCluster, TOPIC};

/// Long enough to stand out on a loaded machine, and too short for a stall.
const SLOW_FLUSHES: DiskFault = DiskFault::Slow(DiskCall::Flush, DiskFiles::Logs, Duration::from_millis(700));

/// With the default session timeout, a loaded machine would also fence nodes.
fn start() -> LoadedCluster {
    LoadedCluster::start(|cluster| {
        for node in &mut cluster.nodes {
            node.set("broker.session.timeout.ms", "4000");
            node.set("leader.imbalance.check.interval.seconds", "1");
            node.set("health.listener", &node.free_address().to_string());
        }
    })
}

fn wait_until_demoted(loaded: &LoadedCluster, node: i32, cause: &str) {
    let (began, demoted) = (Instant::now(), format!("broker {node} is demoted"));
    let line = wait_until_some(&demoted, WAIT_TIMEOUT, || loaded.lines_with(&[&demoted, cause]).pop());
    println!("after {:?}: {line}", began.elapsed());
    loaded.wait_until_relieved(node);
}

fn pause(node: &ProcessNode, length: Duration) {
    node.signal(Signal::STOP);
    sleep(length);
    node.signal(Signal::CONT);
}

fn health_output(loaded: &LoadedCluster) -> String {
    let arguments = ["health", "--bootstrap-server", &loaded.cluster.bootstrap_servers()];
    let output = std::process::Command::new(raftsman_testkit::raftsman_binary()).args(arguments).output();
    String::from_utf8_lossy(&output.expect("the tool starts").stdout).into_owned()
}

fn metrics(loaded: &LoadedCluster) -> String {
    let addresses = loaded.cluster.nodes.iter().filter_map(|node| node.setting("health.listener")?.parse().ok());
    addresses.map(|address| http::get(address, "/metrics")).collect()
}

#[test]
fn a_node_with_a_slow_disk_is_demoted_hands_over_the_controller_and_returns() {
    let loaded = start();
    let slow = wait_until_some("an active controller", WAIT_TIMEOUT, || loaded.tools.active_controller().ok());
    loaded.disk(slow).add_fault(SLOW_FLUSHES);
    wait_until_demoted(&loaded, slow, "to flush");
    wait_until("another active controller", WAIT_TIMEOUT, || {
        loaded.tools.active_controller().is_ok_and(|id| id != slow)
    });
    loaded.wait_for_acks();
    wait_until("health to name the broker", WAIT_TIMEOUT, || {
        let output = health_output(&loaded);
        let line = output.lines().find(|line| line.starts_with(&format!("Demoted: broker {slow}, because its disk")));
        line.is_some_and(|line| line.ends_with("it leads 0 and is in the ISR of 0")) && output.ends_with("NOT OK\n")
    });
    let series = format!("raftsman_broker_demotion_delay_seconds{{broker=\"{slow}\",resource=\"disk\"}} ");
    wait_until("the metric", WAIT_TIMEOUT, || {
        metrics(&loaded).lines().any(|line| line.strip_prefix(&series).is_some_and(|value| value != "0"))
    });

    loaded.disk(slow).repair();
    wait_until("the node to lead again", WAIT_TIMEOUT, || loaded.tools.leader(TOPIC, slow - 1) == slow);
    assert!(!loaded.lines_with(&[&format!("broker {slow} is no longer demoted")]).is_empty());
    loaded.finish();
}

#[test]
fn writes_continue_when_a_second_node_stops_or_is_killed() {
    let mut loaded = start();
    loaded.disk(2).add_fault(SLOW_FLUSHES);
    wait_until_demoted(&loaded, 2, "to flush");
    for is_killed in [false, true] {
        match is_killed {
            true => loaded.cluster.node(1).kill(),
            false => assert!(loaded.cluster.node(1).stop(WAIT_TIMEOUT).is_some_and(|status| status.success())),
        }
        let is_needed = |isr: &[i32]| isr.contains(&2) && !isr.contains(&1);
        loaded.tools.wait_for_partitions("node 2 to rejoin", TOPIC, |p| is_needed(&p.isr) && p.leader == Some(3));
        loaded.wait_for_acks();
        loaded.cluster.node(1).start();
        loaded.wait_until_relieved(2);
    }
    let off =
        ["--entity-type", "brokers", "--entity-default", "--alter", "--add-config", "broker.demotion.enable=false"];
    wait_until("the setting to change", WAIT_TIMEOUT, || loaded.tools.run("kafka-configs", &off).is_ok());
    loaded.tools.wait_until_in_sync(TOPIC, 3);
    loaded.disk(2).repair();
    loaded.finish();
}

/// The remaining majority needs the slow node, whose vote takes longer than Raft's usual timeout.
#[test]
fn a_killed_active_controller_is_replaced_beside_a_slow_voter() {
    let mut loaded = start();
    loaded.disk(2).add_fault(SLOW_FLUSHES);
    wait_until_demoted(&loaded, 2, "to flush");
    loaded.disk(2).add_fault(DiskFault::Slow(DiskCall::Flush, DiskFiles::Metadata, Duration::from_millis(500)));
    let other = || loaded.tools.active_controller().ok().filter(|id| *id != 2);
    let killed = wait_until_some("an active controller on another node", WAIT_TIMEOUT, other);
    loaded.cluster.node(killed).kill();
    loaded.tools.wait_for_partitions("node 2 to rejoin", TOPIC, |p| p.isr.contains(&2) && !p.isr.contains(&killed));
    loaded.disk(2).repair();
    loaded.wait_for_acks();
    loaded.cluster.node(killed).start();
    println!("a slow voter: a partition waited for {:?} at the most", loaded.finish());
}

#[test]
#[ignore = "long: a loaded machine fences brokers, too"]
fn a_demoted_controller_resigns_before_it_has_stored_the_vote_of_its_successor() {
    let loaded = LoadedCluster::start(|_| {});
    let slow = wait_until_some("an active controller", WAIT_TIMEOUT, || loaded.tools.active_controller().ok());
    loaded.disk(slow).add_fault(DiskFault::Slow(DiskCall::Flush, DiskFiles::All, Duration::from_millis(300)));
    wait_until_demoted(&loaded, slow, "to flush");
    wait_until("another active controller", WAIT_TIMEOUT, || {
        loaded.tools.active_controller().is_ok_and(|id| id != slow)
    });
    loaded.wait_for_acks();
    assert_eq!(loaded.lines_with(&["is fenced", "No leader"]), Vec::<String>::new());
    loaded.disk(slow).repair();
    loaded.finish();
}

#[test]
fn a_node_that_is_short_of_cpu_is_demoted() {
    let mut loaded = start();
    let starvation = CpuStarvation::begin(loaded.cluster.node(3), Duration::from_millis(700));
    wait_until_demoted(&loaded, 3, "compared with");
    loaded.wait_for_acks();
    drop(starvation);
    loaded.finish();
}

#[test]
#[ignore = "long: each pause must outlast the broker's connection to the controller"]
fn a_node_that_is_fenced_in_repeated_long_pauses_is_demoted() {
    let mut loaded = LoadedCluster::start(|_| {});
    wait_until("a demotion", WAIT_TIMEOUT, || {
        pause(loaded.cluster.node(3), Duration::from_secs(5));
        sleep(Duration::from_secs(2));
        !loaded.lines_with(&["broker 3 is demoted", "for the CPU"]).is_empty()
    });
    loaded.finish();
}

/// The pauses are too short for an election timeout. Without demotion, this is also the case of a dedicated controller.
#[test]
fn an_active_controller_that_is_short_of_cpu_is_replaced() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(3, &[("broker.demotion.enable", "false")]));
    let tools = cluster.tools();
    // On a loaded machine, an election timeout can come first.
    wait_until("a handover", WAIT_TIMEOUT, || {
        let Ok(slow) = tools.active_controller() else { return false };
        let _starvation = CpuStarvation::begin(cluster.node(slow), Duration::from_millis(420));
        wait_until("another active controller", WAIT_TIMEOUT, || tools.active_controller().is_ok_and(|id| id != slow));
        cluster.nodes.iter().any(|node| node.output().contains(&format!("node {slow}, is short of CPU")))
    });
}

#[test]
fn a_paused_follower_does_not_depose_the_active_controller() {
    const PAUSES: usize = 6;
    // Without metadata changes, the follower's log stays complete, so it could win.
    let settings = [("broker.demotion.enable", "false"), ("broker.session.timeout.ms", "10000")];
    let activations = |cluster: &ProcessCluster| {
        cluster.nodes.iter().flat_map(|node| node.lines_with(&["this controller is now active"])).count()
    };
    // A loaded machine can cause an election too, so one undisturbed series of pauses is enough.
    let is_undisturbed = (0..3).any(|_| {
        let mut cluster = ProcessCluster::start(&ClusterOptions::new(3, &settings));
        let tools = cluster.tools();
        let active = wait_until_some("an active controller", WAIT_TIMEOUT, || tools.active_controller().ok());
        let before = activations(&cluster);
        for _ in 0..PAUSES {
            pause(cluster.node(active % 3 + 1), Duration::from_secs(1));
            sleep(Duration::from_millis(200));
        }
        activations(&cluster) == before
    });
    assert!(is_undisturbed, "each series of pauses caused an election");
}

#[test]
#[ignore = "long: ten minutes of load"]
fn ten_minutes_of_saturating_load_on_three_equal_nodes_demote_nobody() {
    let settings = [
        ("log.retention.bytes", "64000000"),
        ("log.segment.bytes", "32000000"),
        ("log.retention.check.interval.ms", "1000"),
    ];
    let cluster = ProcessCluster::start(&ClusterOptions::new(3, &settings));
    cluster.tools().create_topic(TOPIC, 6, 3);
    let options = LoadOptions { max_in_flight: 200, value_bytes: 16 << 10, ..LoadOptions::new(TOPIC, 6) };
    let (load, began) = (Load::start(cluster.access(), options), Instant::now());
    while began.elapsed() < Duration::from_secs(600) {
        load.wait_for_acks(2000, WAIT_TIMEOUT);
        for node in &cluster.nodes {
            assert_eq!(node.lines_with(&["demoted"]), Vec::<String>::new());
        }
    }
    println!("{} records were acknowledged", load.acks());
}
