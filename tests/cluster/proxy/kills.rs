//! The proxy while the broker behind it is killed.

use raftsman_client::NewTopic;
use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, wait_until};
use serde_json::{Value, json};

use super::rig::ProxyClient;

#[test]
fn a_killed_leader_and_coordinator_loses_and_repeats_no_record() {
    let settings = [
        ("group.initial.rebalance.delay.ms", "0"),
        ("offsets.topic.num.partitions", "1"),
        ("offsets.topic.replication.factor", "3"),
    ];
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(3, &settings));
    let proxies = ProxyClient::start(&mut cluster);
    let tools = cluster.tools();
    let assignments = vec![vec![1, 2, 3], vec![2, 3, 1], vec![3, 1, 2]];
    tools.create(&NewTopic { name: "orders".to_owned(), assignments, ..NewTopic::default() });
    tools.wait_until_in_sync("orders", 3);
    let elsewhere = proxies[0].subscriber("other", "orders");
    assert_eq!(proxies[1].code("DELETE", &elsewhere, ""), 40403);
    tools.wait_until_in_sync("__consumer_offsets", 3);
    let victim = tools.leader("__consumer_offsets", 0);
    let proxy = &proxies[victim as usize % 3];
    let instance = proxy.subscriber("readers", "orders");

    // Each record's value is the offset that it must get.
    let write = |offset: usize| {
        let records: Value = (0..3).map(|partition| json!({ "partition": partition, "value": offset })).collect();
        let response = proxy.post("/topics/orders", &json!({ "records": records }));
        assert!((0..3).all(|index| response["offsets"][index]["offset"] == offset), "{offset}: {response}");
    };
    // Records are checked as they come, so that a skipped one does not look like a timeout.
    let mut next = [0; 3];
    let mut read_until = |count: u64| {
        wait_until("the records", WAIT_TIMEOUT, || {
            for record in proxy.read(&instance, 20, 0) {
                let next = &mut next[record["partition"].as_u64().expect("a number") as usize];
                assert_eq!(record["value"], *next, "{record}");
                *next += 1;
            }
            next.iter().sum::<u64>() >= count
        });
    };
    std::thread::scope(|scope| {
        scope.spawn(|| (0..100).for_each(write));
        read_until(10);
        cluster.node(victim).kill();
        read_until(300);
    });
    proxy.succeed("POST", &format!("{instance}/offsets"), "");
    let committed = proxy.get(&format!("{instance}/offsets"));
    for partition in 0..3 {
        assert_eq!(committed["offsets"][partition]["offset"], 100);
    }
}
