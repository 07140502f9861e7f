//! Tests of adding and removing voters with AddRaftVoter and RemoveRaftVoter.

use std::time::Duration;

use raftsman_controller::{ControllerConfig, Voter};
use raftsman_env::time::Instant;
use raftsman_protocol::messages::add_raft_voter::AddRaftVoterRequest;
use raftsman_protocol::messages::remove_raft_voter::RemoveRaftVoterRequest;
use raftsman_protocol::{Message, Reader, Request, Writer};
use raftsman_rpc::controller as pb;
use raftsman_types::ErrorCode;
use tonic::Code;

use crate::quorum::cluster::{LIMIT, Node, Quorum};

/// Sends a Kafka request through the gRPC method `Forward`, trying each of `nodes` until the active controller
/// responds.
async fn forward<R: Request>(nodes: &[&Node], request: &R) -> R::Response {
    let mut body = Writer::new();
    request.encode(&mut body, 0).unwrap();
    let request = pb::ForwardRequest {
        sender: Some(pb::Sender { cluster_id: String::new(), broker_id: -1, broker_epoch: -1 }),
        timeout_ms: 20_000,
        api_key: R::KEY.code().into(),
        body: body.into_bytes(),
        principal: "User:ANONYMOUS".to_owned(),
        ..Default::default()
    };
    let asking = async {
        loop {
            for node in nodes {
                match node.client().await.forward(request.clone()).await {
                    Ok(reply) => return reply.into_inner(),
                    Err(status) => assert_eq!(status.code(), Code::Unavailable, "{status}"),
                }
            }
            raftsman_env::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let reply = raftsman_env::time::timeout(LIMIT, asking).await.expect("one of them is active");
    assert_eq!(reply.error_code, 0, "{}", reply.error_message);
    R::Response::decode(&mut Reader::new(reply.body), 0).unwrap()
}

/// Tries to add a voter, and returns the error code and message.
async fn add(nodes: &[&Node], added: &Node, timeout_ms: i32) -> (ErrorCode, String) {
    let request = AddRaftVoterRequest {
        timeout_ms,
        voter_id: added.id.0,
        voter_directory_id: added.directory_id.0,
        ..Default::default()
    };
    let response = forward(nodes, &request).await;
    outcome(response.error_code, response.error_message.as_deref().unwrap_or_default())
}

async fn remove(nodes: &[&Node], removed: &Node) -> (ErrorCode, String) {
    let request =
        RemoveRaftVoterRequest { cluster_id: None, voter_id: removed.id.0, voter_directory_id: removed.directory_id.0 };
    let response = forward(nodes, &request).await;
    outcome(response.error_code, response.error_message.as_deref().unwrap_or_default())
}

/// Repeats the request while the remaining voters respond too late, which they do on a busy machine.
async fn remove_when_possible(nodes: &[&Node], removed: &Node) {
    let began = Instant::now();
    let mut result = remove(nodes, removed).await;
    while result.1.contains("do not respond") && began.elapsed() < LIMIT {
        result = remove(nodes, removed).await;
    }
    assert_eq!(result, DONE);
}

fn outcome(code: i16, message: &str) -> (ErrorCode, String) {
    assert!(!message.contains("not confirmed in time"), "waited 2s in vain for the voters to change");
    (ErrorCode::from_code(code), message.to_owned())
}

const DONE: (ErrorCode, String) = (ErrorCode::None, String::new());

/// Starts three nodes. The first forms a cluster, and the other two join it as observers.
async fn one_and_observers(joins_as_voter: bool) -> [Node; 3] {
    let mut nodes = [1, 2, 3].map(Node::new);
    let bootstrap_servers = vec![(nodes[0].host.clone(), nodes[0].port)];
    for node in &mut nodes {
        let bootstrap_servers = bootstrap_servers.clone();
        // Node 1 forms the cluster alone, so its voter list names only itself.
        let own = Voter { node_id: node.id, host: node.host.clone(), port: node.port };
        let voters = if node.id.0 == 1 { vec![own] } else { Vec::new() };
        node.try_start(ControllerConfig { voters, bootstrap_servers, joins_as_voter, ..node.config() }).unwrap();
    }
    nodes
}

async fn until_voters(nodes: &[&Node], voters: usize, learners: usize) {
    for node in nodes {
        let wanted = format!("one of {voters} voters and {learners} observers");
        node.until(&wanted, |h| (h.voters, h.learners) == (voters, learners) && h.active_controller.is_some()).await;
    }
}

/// Waits until `node`'s DescribeQuorum response lists the current address of `other`.
async fn until_known(node: &Node, other: &Node) {
    let (mut client, address) = (node.client().await, format!("{}:{}", other.host, other.port));
    let asking = async {
        loop {
            let quorum = client.describe_quorum(pb::DescribeQuorumRequest {}).await.unwrap().into_inner();
            if quorum.members.iter().any(|member| member.address == address) {
                return;
            }
            raftsman_env::time::sleep(Duration::from_millis(20)).await;
        }
    };
    raftsman_env::time::timeout(LIMIT, asking)
        .await
        .unwrap_or_else(|_| panic!("waited {LIMIT:?} in vain for {} to know {address}", node.id));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn controllers_get_a_vote_and_lose_it() {
    let [first, second, mut third] = one_and_observers(false).await;
    until_voters(&[&first, &second, &third], 1, 2).await;
    let all = [&first, &second, &third];

    let non_member = Node::new(9);
    let (code, message) = add(&all, &non_member, 3_000).await;
    assert!(code == ErrorCode::RequestTimedOut && message.contains("has not joined"), "{message}");
    let wiped = Node::new(2);
    let (code, message) = add(&all, &wiped, 10_000).await;
    let own = second.directory_id.to_string();
    assert!(code == ErrorCode::InvalidRequest && message.contains(&own), "{message}");
    let (code, message) = remove(&all, &first).await;
    assert!(code == ErrorCode::InvalidRequest && message.contains("only voter"), "{message}");

    assert_eq!(add(&all, &second, 10_000).await, DONE);
    assert_eq!(add(&all, &third, 10_000).await, DONE);
    until_voters(&all, 3, 0).await;
    assert_eq!(add(&all, &third, 10_000).await.0, ErrorCode::DuplicateVoter);

    // The active controller can be removed, too. The others elect a successor.
    assert_eq!(remove(&all, &first).await, DONE);
    until_voters(&all, 2, 1).await;
    assert_eq!(remove(&all, &first).await.0, ErrorCode::VoterNotFound);
    assert_eq!(add(&all, &first, 10_000).await, DONE);
    until_voters(&all, 3, 0).await;

    third.stop();
    let left = [&first, &second];
    let (code, message) = remove(&left, &second).await;
    assert!(code == ErrorCode::InvalidRequest && message.contains("no majority"), "{message}");
    assert!(message.contains("(3)"), "{message}");
    remove_when_possible(&left, &third).await;
    until_voters(&left, 2, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn controllers_can_ask_for_their_vote_themselves() {
    let nodes = one_and_observers(true).await;
    until_voters(&nodes.each_ref(), 3, 0).await;
}

/// A voter that moves announces its new address. Kafka uses UpdateRaftVoter for this.
#[tokio::test(flavor = "multi_thread")]
async fn a_voter_tells_the_others_its_new_address() {
    let [first, mut second, mut third] = one_and_observers(true).await;
    until_voters(&[&first, &second, &third], 3, 0).await;
    third.stop();
    third.move_to_another_address();
    let bootstrap_servers = vec![(first.host.clone(), first.port)];
    third.try_start(ControllerConfig { voters: Vec::new(), bootstrap_servers, ..third.config() }).unwrap();
    for node in [&first, &second, &third] {
        until_known(node, &third).await;
    }
    // With the second voter stopped, a majority needs both the first and the third. So the removal commits only if the
    // first voter has learned the third's new address.
    second.stop();
    remove_when_possible(&[&first, &third], &second).await;
    until_voters(&[&first, &third], 2, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_static_quorum_rejects_voter_changes() {
    let quorum = Quorum::started(3).await;
    let all: Vec<&Node> = quorum.nodes.iter().collect();
    let observer = Node::new(7);
    for (code, message) in [add(&all, &observer, 10_000).await, remove(&all, &quorum.nodes[2]).await] {
        assert!(code == ErrorCode::UnsupportedVersion && message.contains("controller.quorum.voters"), "{message}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long: starts and stops 70 controllers"]
async fn controllers_that_are_gone_leave_space_for_new_ones() {
    let [first, running, _third] = one_and_observers(false).await;
    for id in 4..74 {
        let mut node = Node::new(id);
        let bootstrap_servers = vec![(first.host.clone(), first.port)];
        node.try_start(ControllerConfig { bootstrap_servers, ..node.config() }).unwrap();
        node.until("a member", |health| health.cluster_id.is_some()).await;
        node.stop();
    }
    assert_eq!(add(&[&first], &running, 10_000).await, DONE, "one that runs has kept its place");
}
