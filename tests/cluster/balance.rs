//! Replicas are spread by `raftsman balance`, brokers are emptied, and the cluster fills new ones
//! by itself.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_client::{Client, Producer, ProducerOptions, ProducerRecord};
use raftsman_testkit::{
    ClusterOptions, Load, LoadOptions, ProcessCluster, Tools, WAIT_TIMEOUT, wait_until, wait_until_some,
};

const TOPIC: &str = "orders";
const PARTITIONS: usize = 12;

/// How many replicas of the topic each broker has in sync.
fn held(tools: &Tools) -> BTreeMap<i32, usize> {
    let mut held = BTreeMap::new();
    let described = tools.describe(TOPIC).unwrap_or_default();
    described.iter().flat_map(|partition| &partition.isr).for_each(|id| *held.entry(*id).or_default() += 1);
    held
}

fn balance(tools: &Tools, arguments: &[&str]) -> String {
    tools.run("balance", arguments).unwrap_or_else(|error| panic!("{error}"))
}

fn limits(tools: &Tools) -> String {
    let topics = tools.run("kafka-configs", &["--describe", "--entity-type", "topics", "--entity-name", TOPIC]);
    let broker = tools.run("kafka-configs", &["--describe", "--entity-type", "brokers", "--entity-name", "1"]);
    let both = topics.expect("topics have settings") + &broker.expect("brokers have settings");
    both.lines().filter(|line| line.contains("throttled")).collect()
}

/// Waits until the brokers have these numbers of replicas in sync. On a busy machine a replica may
/// fall behind for a moment.
fn wait_until_held(tools: &Tools, expected: [(i32, usize); 3]) {
    let expected: BTreeMap<i32, usize> = expected.into_iter().filter(|(_, replicas)| *replicas > 0).collect();
    wait_until(&format!("the brokers to hold {expected:?}"), WAIT_TIMEOUT, || held(tools) == expected);
}

fn set_for_all_brokers(tools: &Tools, setting: &str) {
    let everywhere = ["--alter", "--entity-type", "brokers", "--entity-default", "--add-config", setting];
    tools.run("kafka-configs", &everywhere).expect("a setting");
}

#[test]
fn replicas_are_spread_and_brokers_are_emptied_and_filled() {
    let settings = vec![
        ("auto.leader.rebalance.enable".into(), "false".into()),
        // A broker that gets no CPU for a while must not count as away: nothing would move to it.
        ("broker.session.timeout.ms".into(), "20000".into()),
    ];
    let options = ClusterOptions { settings, ..Default::default() };
    let cluster = ProcessCluster::start(&options);
    let tools = cluster.tools();
    // This machine's disk may be nearly full.
    set_for_all_brokers(&tools, "balancer.max.disk.usage.percent=100");
    let on_two = ["1:2"; PARTITIONS].join(",");
    tools.run("kafka-topics", &["--create", "--topic", TOPIC, "--replica-assignment", &on_two]).expect("a topic");
    // Few bytes, so that only the numbers of replicas count, however long this takes.
    let load = LoadOptions { max_in_flight: 1, ..LoadOptions::new(TOPIC, PARTITIONS as i32) };
    let load = Load::start(cluster.bootstrap_servers(), load);

    // The broker that is asked may hear of the new topic a little later.
    let shown = wait_until_some("a plan for the topic", WAIT_TIMEOUT, || {
        let shown = balance(&tools, &[]);
        (shown.contains("12 → 8") && shown.contains("holds more replicas")).then_some(shown)
    });
    assert!(shown.lines().all(|line| line.chars().count() <= 80), "{shown}");
    let file = balance(&tools, &["--json"]);
    assert!(file.starts_with(r#"{"version":1,"partitions":[{"topic":"orders""#), "{file}");
    wait_until_held(&tools, [(1, 12), (2, 12), (3, 0)]);

    let done = balance(&tools, &["--execute", "--throttle", "50MB"]);
    assert!(done.contains("The cluster is balanced."), "{done}");
    wait_until_held(&tools, [(1, 8), (2, 8), (3, 8)]);
    wait_until("the limits to go", WAIT_TIMEOUT, || limits(&tools).is_empty());
    wait_until("nothing to be left to move", WAIT_TIMEOUT, || balance(&tools, &[]).contains("Nothing has to move."));

    let emptied = balance(&tools, &["--drain", "3", "--execute"]);
    assert!(emptied.contains("kafka-cluster unregister") && emptied.contains("--id 3"), "{emptied}");
    wait_until_held(&tools, [(1, 12), (2, 12), (3, 0)]);
    let cancelled = balance(&tools, &["--cancel"]);
    assert!(cancelled.contains("0 moves cancelled") && cancelled.contains("Broker 3 is cordoned"), "{cancelled}");

    assert!(emptied.contains("one of 3 voters") && emptied.contains("controller.quorum.voters"), "{emptied}");
    assert!(!emptied.contains("remove-controller"), "a static quorum rejects that command: {emptied}");
    wait_until("the drained broker to stay empty", WAIT_TIMEOUT, || {
        let shown = balance(&tools, &[]);
        shown.contains("cordoned") && shown.contains("Nothing has to move.")
    });

    let undo = "--broker 3 --alter --delete-config cordoned.log.dirs";
    assert!(emptied.contains(undo), "{emptied}");
    tools.run("kafka-configs", &undo.split(' ').collect::<Vec<_>>()).expect("the broker is opened again");
    set_for_all_brokers(&tools, "balancer.enable=true");
    wait_until_held(&tools, [(1, 8), (2, 8), (3, 8)]);
    wait_until("the limits to go", WAIT_TIMEOUT, || limits(&tools).is_empty());
    load.stop_and_check();
}

#[test]
fn the_replicas_of_a_lost_broker_are_rebuilt_and_health_reports_it() {
    // This machine's disk may be nearly full.
    let settings = [("balancer.lost.broker.timeout.ms", "3000"), ("balancer.max.disk.usage.percent", "100")];
    let options = ClusterOptions { dedicated_controllers: 1, ..ClusterOptions::new(4, &settings) };
    let mut cluster = ProcessCluster::start(&options);
    let tools = cluster.tools();
    tools.run("kafka-topics", &["--create", "--topic", TOPIC, "--replica-assignment", "1:2:4,4:3:1"]).expect("a topic");
    let load = Load::start(cluster.bootstrap_servers(), LoadOptions { max_in_flight: 1, ..LoadOptions::new(TOPIC, 2) });
    cluster.node(4).kill();
    wait_until_held(&tools, [(1, 2), (2, 2), (3, 2)]);
    wait_until("health to advise unregistering the broker", WAIT_TIMEOUT, || {
        tools.run("health", &[]).is_ok_and(|report| report.contains("kafka-cluster unregister --id 4"))
    });
    load.stop_and_check();
}

#[test]
fn a_hot_broker_is_shown_and_hands_over_leaderships() {
    let cluster = ProcessCluster::start(&ClusterOptions::new(3, &[]));
    let tools = cluster.tools();
    for (topic, replicas) in [(TOPIC, "1:2:3,1:3:2,1:2:3"), ("idle", "2:3:1,2:1:3,2:3:1,3:1:2,3:2:1,3:1:2")] {
        tools.run("kafka-topics", &["--create", "--topic", topic, "--replica-assignment", replicas]).expect("a topic");
    }
    assert!(balance(&tools, &[]).contains("Nothing has to move"));
    let write = async |client: &Client| {
        let producer = Producer::new(client.clone(), ProducerOptions::default());
        for partition in [0, 1, 2].repeat(8).into_iter().map(Some) {
            let value = Some(vec![7; 500_000].into());
            producer
                .send(ProducerRecord { topic: TOPIC.into(), partition, value, ..Default::default() })
                .await?
                .await?;
        }
        Ok(())
    };
    tools.ask(write).expect("the records are written");
    let described = tools.run("topics", &["describe", TOPIC]).expect("a description");
    assert_eq!(described.matches(" kB/s").count(), 3, "{described}");
    let executed = balance(&tools, &["--execute"]);
    assert!(executed.contains("Broker 1 leads 200% more traffic") && executed.contains("without data"), "{executed}");
    wait_until("each broker to lead one busy partition", WAIT_TIMEOUT, || {
        BTreeSet::from_iter((0..3).map(|partition| tools.leader(TOPIC, partition))).len() == 3
    });
}
