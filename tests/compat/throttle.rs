use std::io::Write;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use raftsman_testkit::{Need, ProcessCluster, raftsman_binary, require, wait_until};

use crate::compat::clients::{java, succeed};
use crate::compat::lost_node::start_cluster;

const RATE_BYTES: usize = 1 << 20;
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// Throttles a restarted follower with Kafka's tool (KIP-73), on the leader's and on the follower's
/// side. The test checks that catching up takes a minimum time, which also holds on a slow machine.
#[test]
#[ignore = "long: two throttled catch-ups, and needs Java"]
fn kafkas_config_tool_throttles_a_follower_that_catches_up() {
    require(&[Need::KafkaTools]);
    let mut cluster = start_cluster();
    cluster.tools().create_topic("orders", 1, 3);
    cluster.tools().wait_until_in_sync("orders", 3);
    let leader = cluster.tools().leader("orders", 0);
    let away = leader % 3 + 1;

    for (side, replica) in [("leader", leader), ("follower", away)] {
        cluster.node(away).kill();
        produce(&cluster, 3 * RATE_BYTES);
        let (rate, list) =
            (format!("{side}.replication.throttled.rate"), format!("{side}.replication.throttled.replicas"));
        configure(&cluster, &["--entity-type", "brokers", "--entity-default"], &format!("{rate}={RATE_BYTES}"));
        configure(&cluster, &["--entity-type", "topics", "--entity-name", "orders"], &format!("{list}=0:{replica}"));
        let described = |cluster: &ProcessCluster| {
            let leader = leader.to_string();
            configs(cluster, &["--entity-type", "brokers", "--entity-name", &leader, "--describe", "--all"])
        };
        let layer = format!("{{DYNAMIC_DEFAULT_BROKER_CONFIG:{rate}={RATE_BYTES}}}");
        let line = format!("{rate}={RATE_BYTES} sensitive=false synonyms={layer}");
        wait_until(&format!("the leader to show {line}"), WAIT_TIMEOUT, || described(&cluster).contains(&line));

        let began = Instant::now();
        cluster.node(away).start();
        cluster.tools().wait_until_in_sync("orders", 3);
        // The bytes of one second may pass at once.
        assert!(began.elapsed() >= Duration::from_millis(1500), "{side}: {:?}", began.elapsed());

        let delete = ["--entity-type", "brokers", "--entity-default", "--alter", "--delete-config", &rate];
        configs(&cluster, &delete);
        wait_until(&format!("the leader to forget {rate}"), WAIT_TIMEOUT, || !described(&cluster).contains(&rate));
    }
}

fn configure(cluster: &ProcessCluster, entity: &[&str], setting: &str) {
    configs(cluster, &[entity, &["--alter", "--add-config", setting]].concat());
}

fn configs(cluster: &ProcessCluster, arguments: &[&str]) -> String {
    let mut tool = java("kafka.admin.ConfigCommand");
    tool.args(["--bootstrap-server", &cluster.bootstrap_servers()]).args(arguments);
    succeed(tool)
}

/// Produces this number of bytes and waits until they are committed.
fn produce(cluster: &ProcessCluster, bytes: usize) {
    let mut producer = Command::new(raftsman_binary());
    producer.args(["kafka-console-producer", "--topic", "orders", "--bootstrap-server", &cluster.bootstrap_servers()]);
    let mut child = producer.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().expect("the producer can be started");
    let mut input = child.stdin.take().expect("its input is piped");
    let line = "x".repeat((32 << 10) - 1);
    for _ in 0..bytes / (32 << 10) {
        writeln!(input, "{line}").expect("the producer takes lines");
    }
    drop(input);
    assert!(child.wait().expect("it ends").success());
}
