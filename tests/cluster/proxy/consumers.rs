//! Consumer instances while their topics, their clients and their broker change.

use std::io::Read;

use raftsman_testkit::{WAIT_TIMEOUT, wait_until};
use serde_json::{Value, json};

use super::rig::{ProxyClient, records, values};
use super::serving::start;

fn create(proxy: &ProxyClient, topic: &str) -> String {
    let topics = format!("/v3/clusters/{}/topics", proxy.cluster_id());
    proxy.post(&topics, &json!({ "topic_name": topic, "partitions_count": 1 }));
    format!("{topics}/{topic}")
}

#[test]
fn a_topic_that_is_created_again_is_read_from_its_beginning() {
    let (proxy, _cluster) = start(&[("auto.create.topics.enable", "false")]);
    let topic = create(&proxy, "again");
    // These start at the end of a log.
    let readers = [
        ("subscription", json!({ "topics": ["again"] })),
        ("assignments", json!({ "partitions": [{ "topic": "again", "partition": 0 }] })),
    ];
    let instances = readers.map(|(group, body)| {
        proxy.post(&format!("/consumers/{group}"), &json!({ "name": "i", "format": "json" }));
        proxy.post(&format!("/consumers/{group}/instances/i/{group}"), &body);
        format!("/consumers/{group}/instances/i")
    });
    proxy.post("/topics/again", &records(0..3));
    instances.iter().for_each(|instance| assert_eq!(proxy.read(instance, 1_000, 3).len(), 3));

    proxy.succeed("DELETE", &topic, "");
    create(&proxy, "again");
    proxy.post("/topics/again", &records(10..15));
    for instance in &instances {
        let offsets = format!("{instance}/offsets");
        wait_until("a commit", WAIT_TIMEOUT, || proxy.code("POST", &offsets, "") == 200);
        assert_eq!(proxy.get(&offsets)["offsets"][0]["offset"], 0);
        assert_eq!(values(&proxy.read(instance, 1_000, 5)), Vec::from_iter(10..15));
    }
}

#[test]
fn a_read_does_not_repeat_a_response_that_is_being_sent() {
    let (proxy, _cluster) = start(&[]);
    create(&proxy, "large");
    // Its 6 MB of JSON are more than a connection buffers.
    let (proxy, large) = (proxy.in_format("string"), "\u{1}".repeat(1_000_000));
    proxy.in_format("binary").post("/topics/large", &records(["AQEB".repeat(large.len() / 3) + "AQ=="]));
    let instance = proxy.subscriber("g", "large");
    let mut slow = proxy.with_header("Connection: close").begin("GET", &format!("{instance}/records?timeout=60000"));
    assert_eq!(slow.read(&mut [0]).ok(), Some(1));
    let count = proxy.get(&format!("{instance}/records?timeout=1000")).as_array().map(Vec::len);
    assert_eq!(count, Some(0));

    let mut response = String::new();
    slow.read_to_string(&mut response).expect("the answer is complete");
    let first: Value = response.split_once("\r\n\r\n").and_then(|(_, body)| body.parse().ok()).expect("it is JSON");
    assert!(first[0]["value"] == large);
    proxy.post("/topics/large", &records(["next"]));
    assert_eq!(proxy.read(&instance, 1_000, 1)[0]["offset"], 1);
}

#[test]
fn the_instances_of_a_broker_that_stops_commit_and_leave() {
    let (proxy, mut cluster) = start(&[]);
    create(&proxy, "orders");
    proxy.post("/topics/orders", &records(0..3));
    let instance = proxy.subscriber("g", "orders");
    // The second read confirms the first. The client may not have processed the second.
    assert_eq!([proxy.read(&instance, 1, 1), proxy.read(&instance, 1, 1)].map(|read| values(&read)), [[0], [1]]);
    assert!(cluster.node(1).stop(WAIT_TIMEOUT).is_some_and(|status| status.success()));

    cluster.start_nodes();
    wait_until("the proxy to serve", WAIT_TIMEOUT, || proxy.is_serving());
    // Only a group without members takes the commit of an instance that is none.
    let (outsider, commit) = (proxy.instance("g"), format!("{}/offsets", proxy.instance("g")));
    proxy.post(&format!("{outsider}/assignments"), &json!({ "partitions": [{ "topic": "orders", "partition": 0 }] }));
    assert_eq!(values(&proxy.read(&outsider, 1_000, 2)), [1, 2]);
    proxy.post(&commit, &json!({ "offsets": [{ "topic": "orders", "partition": 0, "offset": 2 }] }));
}
