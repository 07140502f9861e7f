//! Monitoring agents that ask about a large cluster, and never read the responses.

use std::io::Write;

use bytes::Bytes;
use raftsman_protocol::Str;
use raftsman_protocol::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use raftsman_protocol::messages::describe_clients::DescribeClientsRequest;
use raftsman_protocol::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use raftsman_protocol::messages::describe_groups::DescribeGroupsRequest;
use raftsman_protocol::messages::describe_log_dirs::DescribeLogDirsRequest;
use raftsman_protocol::messages::describe_topic_partitions::DescribeTopicPartitionsRequest;
use raftsman_protocol::messages::init_producer_id::InitProducerIdRequest;
use raftsman_protocol::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use raftsman_protocol::messages::list_config_resources::ListConfigResourcesRequest;
use raftsman_protocol::messages::list_groups::ListGroupsRequest;
use raftsman_protocol::messages::list_transactions::ListTransactionsRequest;
use raftsman_protocol::messages::metadata::MetadataRequest;
use raftsman_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use raftsman_protocol::messages::offset_fetch::OffsetFetchRequest;
use raftsman_testkit::{WAIT_TIMEOUT, wait_until};

use super::floods::send;
use super::heap_bytes;
use crate::cluster::slow_clients::{Broker, MIB, USED, frame_of_version};
use crate::cluster::wire;

const LIMIT: usize = 512 * MIB;
const TOPICS: usize = 1_000;
const IDS: usize = 1_000;
const CLIENTS: usize = 400;
const CONNECTIONS: usize = 40;
const IN_FLIGHT: usize = 10;

fn name(number: usize, bytes: usize) -> Str {
    Str::copy_from(&format!("{number:0bytes$}"))
}

fn topic(number: usize) -> Str {
    name(number, 240)
}

fn create_state(broker: &Broker) {
    let all_succeed = |outcomes: super::floods::Outcomes| assert_eq!(Vec::from_iter(outcomes.into_keys()), [0]);
    let creatable =
        |number| CreatableTopic { name: topic(number), num_partitions: 1, replication_factor: 1, ..Default::default() };
    let topics = |_| CreateTopicsRequest {
        topics: (0..TOPICS).map(creatable).collect(),
        timeout_ms: 120_000,
        validate_only: false,
    };
    all_succeed(send(broker, 4, 0..1, topics, |it| it.topics[0].error_code));
    let tools = broker.cluster.tools();
    tools.ask(async |client| client.group_coordinator("first").await).expect("the offsets topic is created");
    tools.ask(async |client| client.transaction_coordinator("first").await).expect("the state topic is created");
    let id = |number| InitProducerIdRequest {
        transactional_id: Some(name(number, 2_000)),
        transaction_timeout_ms: 60_000,
        ..Default::default()
    };
    all_succeed(send(broker, 1, 0..IDS, id, |it| it.error_code));
    let join = |number| JoinGroupRequest {
        group_id: name(number, 2_000),
        session_timeout_ms: 1_800_000,
        rebalance_timeout_ms: 1_800_000,
        protocol_type: "careless".into(),
        protocols: vec![JoinGroupRequestProtocol { name: "range".into(), metadata: Bytes::new() }],
        ..Default::default()
    };
    all_succeed(send(broker, 3, 0..IDS, join, |it| it.error_code));
    let offset = OffsetCommitRequestPartition { committed_metadata: Some(name(0, 2_000)), ..Default::default() };
    let commit = |number| OffsetCommitRequest {
        group_id: "offsets".into(),
        topics: vec![OffsetCommitRequestTopic {
            name: topic(number),
            partitions: vec![offset.clone()],
            ..Default::default()
        }],
        ..Default::default()
    };
    all_succeed(send(broker, 7, 0..TOPICS, commit, |it| it.topics[0].partitions[0].error_code));
}

fn requests() -> [(&'static str, Bytes); 10] {
    let resource =
        |number| DescribeConfigsResource { resource_type: 2, resource_name: topic(number), configuration_keys: None };
    let configs = DescribeConfigsRequest {
        resources: (0..100).map(resource).collect(),
        include_documentation: true,
        ..Default::default()
    };
    let groups =
        DescribeGroupsRequest { groups: (0..50).map(|number| name(number, 2_000)).collect(), ..Default::default() };
    let offsets = OffsetFetchRequest { group_id: "offsets".into(), topics: None, ..Default::default() };
    [
        ("Metadata", frame_of_version(&MetadataRequest { topics: None, ..Default::default() }, 9)),
        ("DescribeTopicPartitions", frame_of_version(&DescribeTopicPartitionsRequest::default(), 0)),
        ("DescribeLogDirs", frame_of_version(&DescribeLogDirsRequest { topics: None, ..Default::default() }, 4)),
        ("DescribeConfigs", frame_of_version(&configs, 4)),
        ("ListConfigResources", frame_of_version(&ListConfigResourcesRequest::default(), 1)),
        ("ListGroups", frame_of_version(&ListGroupsRequest::default(), 4)),
        ("DescribeGroups", frame_of_version(&groups, 5)),
        ("OffsetFetch", frame_of_version(&offsets, 7)),
        ("ListTransactions", frame_of_version(&ListTransactionsRequest::default(), 0)),
        ("DescribeClients", frame_of_version(&DescribeClientsRequest::default(), 0)),
    ]
}

/// ApiVersions with this client ID.
fn greeting(client_id: &str) -> Vec<u8> {
    let header =
        [&[0, 18, 0, 0, 0, 0, 0, 1][..], &(client_id.len() as i16).to_be_bytes(), client_id.as_bytes()].concat();
    [&(header.len() as i32).to_be_bytes()[..], &header].concat()
}

#[test]
fn a_node_in_512_mib_survives_hundreds_of_unread_responses_of_each_api() {
    let settings = [("group.initial.rebalance.delay.ms", "0"), ("max.connections.per.ip", "5000")];
    let mut broker = Broker::start_with(1, &settings, |node| node.limit_memory(LIMIT));
    create_state(&broker);
    let ask = |frame: &[u8]| {
        let mut stream = wire::connect(broker.address);
        stream.set_read_timeout(Some(WAIT_TIMEOUT)).expect("a timeout can be set");
        stream.write_all(frame).expect("the node reads requests");
        (wire::read_response(&mut stream).expect("the node responds").len(), stream)
    };
    let _clients = Vec::from_iter((0..CLIENTS).map(|number| ask(&greeting(&name(number, 250))).1));
    let requests = requests().map(|(api, frame)| (api, ask(&frame).0, frame));
    let (mut agents, mut unread_bytes) = (Vec::new(), 0);
    for (api, bytes, frame) in &requests {
        assert!(*bytes > 100_000, "a response to {api} has only {bytes} bytes");
        unread_bytes += bytes * CONNECTIONS * IN_FLIGHT;
        for _ in 0..CONNECTIONS {
            let mut agent = wire::connect(broker.address);
            // The node stops reading once too many responses are unread.
            agent.set_nonblocking(true).expect("the socket is open");
            assert!(agent.write(&frame.repeat(IN_FLIGHT)).is_ok_and(|written| written >= frame.len().min(16 << 10)));
            agents.push(agent);
        }
    }
    assert!(unread_bytes > 4 * LIMIT, "{unread_bytes}");
    let budget = broker.metric("raftsman_memory_budget_bytes{budget=\"responses\"}");
    wait_until("the budget to fill", WAIT_TIMEOUT, || broker.metric(USED) > budget / 2);
    // These wait behind all agents, and so outlast the time in which the node builds their responses.
    for (api, bytes, frame) in &requests {
        assert!(ask(frame).0 >= bytes / 2, "{api} is still served");
        assert!(heap_bytes(&broker) < LIMIT / 2, "{} MiB of heap", heap_bytes(&broker) / MIB);
    }
    assert!(broker.cluster.node(1).is_running());
}
