//! A broker without a controller sends its clients away only if they are better off elsewhere.

use std::time::Duration;

use futures::future::join_all;
use raftsman_env::random::random_range;
use raftsman_env::time::{sleep, timeout};
use raftsman_protocol::Str;
use raftsman_protocol::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use raftsman_protocol::messages::find_coordinator::FindCoordinatorRequest;
use raftsman_sim_env::{choose, for_each_seed, millis, network};
use raftsman_types::ErrorCode;

use super::{TOPIC, USUAL_LIMIT, connect, create_assigned, start_clients, start_three_brokers};
use crate::cluster::{Cluster, Layout, NodeId, host_of};
use crate::faults::Fault;
use crate::workloads::Library::{self, Java, Librdkafka, Raftsman};
use crate::workloads::{LibraryConnection, Progress};

/// The time after which a broker that has lost its controller sends clients away.
const REDIRECTS_AFTER: Duration = Duration::from_secs(4);
const SESSION_TIMEOUT: Duration = Duration::from_secs(1);
const OLD: Duration = Duration::from_millis(1100);

/// Whether the broker responds to a Metadata request on a connection of this age, and then closes the connection.
async fn is_sent_away(library: Library, broker: NodeId, age: Duration, topics: &[&str]) -> bool {
    let connection = connect(library, broker).await;
    sleep(age).await;
    connection.metadata(topics).await.expect("the broker responds before it closes the connection");
    closes(&connection).await
}

async fn closes(connection: &LibraryConnection) -> bool {
    sleep(Duration::from_millis(200)).await;
    connection.is_closed()
}

async fn coordinator_of(connection: &LibraryConnection, group: &str) -> Option<NodeId> {
    let request = FindCoordinatorRequest { key: Str::copy_from(group), ..Default::default() };
    Some(connection.ask(&request, 2).await?.node_id)
}

/// Returns a group that the broker coordinates, and one that it does not.
async fn groups_of(broker: NodeId) -> [String; 2] {
    let connection = connect(Librdkafka, broker).await;
    let mut groups = [None, None];
    for group in (0..).map(|number| format!("group-{number}")) {
        match coordinator_of(&connection, &group).await.unwrap() {
            -1 => sleep(Duration::from_millis(100)).await,
            coordinator => groups[usize::from(coordinator != broker)] = Some(group),
        }
        if groups.iter().all(Option::is_some) {
            break;
        }
    }
    groups.map(Option::unwrap)
}

async fn check_lookups(victim: NodeId, [own_group, other_group]: [String; 2]) {
    let cases: [(Library, Duration, &[&str], bool); 7] = [
        (Librdkafka, OLD, &[TOPIC], true),
        (Java, OLD, &[TOPIC], true),
        (Librdkafka, OLD, &[], true),
        (Librdkafka, OLD, &[TOPIC, "unreplicated"], true),
        (Librdkafka, OLD, &["unreplicated"], false),
        (Librdkafka, Duration::ZERO, &[TOPIC], false),
        (Raftsman, OLD, &[TOPIC], false),
    ];
    let (first, second) = (connect(Librdkafka, victim).await, connect(Librdkafka, victim).await);
    join_all(cases.map(async |case @ (library, age, topics, expected)| {
        assert_eq!(is_sent_away(library, victim, age, topics).await, expected, "whether {case:?} is sent away");
    }))
    .await;
    assert_eq!(coordinator_of(&first, &own_group).await, None, "an error makes librdkafka forget the new coordinator");
    assert!(coordinator_of(&second, &other_group).await.is_some() && closes(&second).await, "a group's client stays");
    let response = connect(Java, victim).await.metadata(&[]).await.unwrap();
    assert_ne!(response.controller_id, victim, "admin requests are directed to a broker without a controller");
}

async fn partitioned_broker() {
    let mut cluster = start_three_brokers(&[("offsets.topic.num.partitions", "3")]).await;
    let (progress, victim) = (Progress::default(), random_range(1..=3));
    create_assigned(&cluster, "unreplicated", &[&[victim]]).await;
    start_clients(&mut cluster, &progress, &[Librdkafka, Java], victim);
    let groups = groups_of(victim).await;
    progress.expect_for(millis(1500..2000), USUAL_LIMIT).await;

    cluster.inject(Fault::Partition, victim);
    let create_topic = async {
        let topic =
            CreatableTopic { name: "new".into(), num_partitions: 1, replication_factor: 1, ..Default::default() };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 60_000, ..Default::default() };
        let connection = connect(choose(&[Librdkafka, Java]), victim).await;
        let outcome = timeout(REDIRECTS_AFTER + USUAL_LIMIT, connection.ask(&request, 4)).await;
        assert!(matches!(outcome, Ok(None)), "a request keeps waiting for the controller: {outcome:?}");
    };
    let look_up = async {
        sleep(REDIRECTS_AFTER).await;
        check_lookups(victim, groups).await;
    };
    let limit = Duration::from_secs(5);
    let (stall, (), ()) = tokio::join!(progress.expect_for(limit + USUAL_LIMIT, limit), create_topic, look_up);
    tracing::info!("the longest stall was {stall:?}");

    cluster.repair().await;
    cluster.expect_recovery().await;
    assert!(!is_sent_away(Librdkafka, victim, OLD, &[TOPIC]).await, "the broker has a controller again");
}

#[test]
#[ignore = "slow"]
fn clients_leave_a_partitioned_broker() {
    for_each_seed(0..1, partitioned_broker);
}

async fn check_starting_broker(broker: NodeId) {
    assert!(connect(Librdkafka, broker).await.metadata(&[TOPIC]).await.is_none(), "librdkafka discards its brokers");
    assert!(connect(Java, broker).await.metadata(&[]).await.is_none(), "a client sees an empty cluster");
    let response = connect(Java, broker).await.metadata(&[TOPIC]).await.expect("Java gets an error");
    assert_eq!(ErrorCode::from_code(response.topics[0].error_code), ErrorCode::LeaderNotAvailable);
    assert_eq!(connect(Java, broker).await.produce((TOPIC, 0), 1, None).await, None);
}

async fn quorum_outage() {
    let (mut cluster, progress) = (Cluster::start(Layout::Dedicated { brokers: 4 }, &[]).await, Progress::default());
    create_assigned(&cluster, TOPIC, &[&[1, 2, 3], &[2, 3, 1], &[3, 1, 2]]).await;
    let clients = start_clients(&mut cluster, &progress, &[Librdkafka, Java], random_range(1..=3));
    progress.expect_for(millis(1500..2000), USUAL_LIMIT).await;
    let fault = choose(&[Fault::Kill, Fault::PowerCut]);
    (101..=103).for_each(|controller| cluster.inject(fault, controller));
    let disturb = async {
        sleep(REDIRECTS_AFTER - OLD).await;
        assert!(!is_sent_away(Librdkafka, 4, OLD, &[TOPIC]).await, "no other broker has a controller either");
        // For all that the other brokers know, a silent broker has a controller.
        cluster.inject(Fault::Pause, 4);
        sleep(REDIRECTS_AFTER - OLD).await;
        let sent_away = join_all((1..=3).map(|leader| is_sent_away(Librdkafka, leader, OLD, &[TOPIC]))).await;
        assert_eq!(sent_away, [false; 3], "the followers confirm these leaders");
        cluster.node(4).kill();
        cluster.node(4).start();
        sleep(Duration::from_secs(1)).await;
        check_starting_broker(4).await;
    };
    tokio::select! {
        biased;
        () = disturb => {}
        _ = progress.expect_for(4 * REDIRECTS_AFTER, USUAL_LIMIT) => panic!("a starting broker lets clients wait"),
    }
    clients.iter().for_each(|client| client.expect_disconnects(0, &[]));
}

#[test]
#[ignore = "slow"]
fn clients_stay_during_a_quorum_outage() {
    for_each_seed(0..1, quorum_outage);
}

/// A leader and one follower are `min.insync.replicas`, but the third replica can be elected.
async fn leader_with_one_follower() {
    let cluster = Cluster::start(Layout::Dedicated { brokers: 3 }, &[]).await;
    let (leader, follower, successor) = choose(&[(1, 2, 3), (2, 3, 1), (3, 1, 2)]);
    create_assigned(&cluster, TOPIC, &[&[leader, follower, successor]]).await;
    let (old, new) = (connect(Raftsman, leader).await, connect(Raftsman, successor).await);
    sleep(millis(500..1000)).await;
    assert_eq!(old.produce((TOPIC, 0), -1, None).await, Some(ErrorCode::None));
    for other in [successor, 101, 102, 103].map(host_of) {
        for inside in [leader, follower].map(host_of) {
            network::cut(inside, other);
            network::cut(other, inside);
        }
    }
    let elected = async {
        while new.produce((TOPIC, 0), 1, None).await != Some(ErrorCode::None) {
            sleep(millis(50..100)).await;
        }
    };
    // A newly active controller probes the brokers, and can fence one before its session has expired.
    let (elected, ()) = tokio::join!(timeout(Duration::from_secs(10), elected), sleep(SESSION_TIMEOUT));
    elected.expect("the third replica is elected");
    let outcome = old.produce((TOPIC, 0), 1, None).await;
    assert_eq!(outcome, Some(ErrorCode::NotLeaderOrFollower), "the partition has two leaders");
}

#[test]
#[ignore = "slow"]
fn a_leader_with_one_follower_stops_when_its_session_expires() {
    for_each_seed(0..1, leader_with_one_follower);
}
