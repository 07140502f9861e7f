//! What a response to Produce promises, and the order of the requests on one connection.

use std::time::Duration;

use futures::future::{join, join_all};
use raftsman_client::{Acks, Client, ClientOptions, Connection};
use raftsman_env::random::random_range;
use raftsman_env::time::{sleep, system_time, timeout};
use raftsman_protocol::messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use raftsman_protocol::messages::produce::{PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData};
use raftsman_protocol::{Records, Str};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_sim_env::{choose, for_each_seed, millis, network, uptime};
use raftsman_types::{ErrorCode, LeaderEpoch, TopicPartition, WallTime};

use crate::cluster::{BROKER_PORT, Cluster, Layout, NodeId, broker_address, host_of};
use crate::faults::Fault;
use crate::workloads::{Library, LibraryConnection, Writer, read_keys};

/// The broker that leads at first. It is no controller.
const LEADER: NodeId = 2;
const REPLICAS: [NodeId; 3] = [LEADER, 1, 3];
const LAYOUT: Layout = Layout::Combined { nodes: 3, controllers: 1 };
const TOPICS: [&str; 2] = ["orders", "payments"];
const SESSION_TIMEOUT: Duration = Duration::from_secs(1);
const PARTITIONS: i32 = 3;
/// The last version with topic names.
const PRODUCE_VERSION: i16 = 12;
const LIST_OFFSETS_VERSION: i16 = 7;

/// Delays what a leader sends to its followers, but not long enough for them to give up on it.
async fn delay_replication(leader: NodeId) {
    loop {
        let delay = millis(100..200);
        network::stall(delay, |local, peer| {
            local == broker_address(leader) && REPLICAS.iter().any(|id| peer.ip() == host_of(*id))
        });
        sleep(delay + Duration::from_micros(100)).await;
    }
}

#[test]
#[ignore = "slow"]
fn a_rolling_restart_loses_nothing_with_acks_1() {
    for_each_seed(0..2, || async {
        let mut cluster = Cluster::start(Layout::THREE, &[]).await;
        for leader in 1..=3 {
            let replicas = [leader, leader % 3 + 1, (leader + 1) % 3 + 1];
            let mut writer = Writer::new(&cluster, &format!("orders{leader}"), &replicas, Acks::Leader, &[]).await;
            writer.write(10).await;
            let stop = async {
                sleep(millis(20..400)).await;
                cluster.node(leader).terminate();
                sleep(Duration::from_millis(600)).await;
            };
            tokio::select! {
                () = writer.write_while(stop) => {}
                () = delay_replication(leader) => {}
            }
            cluster.node(leader).stop().await;
            cluster.expect_recovery().await;
            writer.finish().await;
        }
    });
}

#[test]
#[ignore = "slow"]
fn a_client_does_not_wait_for_a_network_thread_that_its_disk_blocks() {
    for_each_seed(0..2, || async {
        let mut cluster = Cluster::start(LAYOUT, &[]).await;
        // With this durability the network thread writes to the segment.
        let mut writer = Writer::new(&cluster, "orders", &REPLICAS, Acks::All, &[("durability", "written")]).await;
        writer.write(random_range(10..50)).await;
        cluster.inject(Fault::StalledLogDisk, LEADER);
        writer.expect_writes_within(Duration::from_secs(4)).await;
        cluster.repair().await;
        cluster.expect_recovery().await;
        writer.finish().await;
    });
}

/// Starts a cluster in which one broker leads all partitions, and connects to that broker.
async fn start() -> (Cluster, Connection) {
    let cluster = Cluster::start(LAYOUT, &[]).await;
    for topic in TOPICS {
        cluster.create_topic_on(topic, vec![REPLICAS.to_vec(); PARTITIONS as usize], &[]).await;
    }
    sleep(Duration::from_millis(500)).await;
    let connection = Connection::open(&host_of(LEADER).to_string(), BROKER_PORT, &ClientOptions::default()).await;
    (cluster, connection.unwrap())
}

/// A request with one record for each partition, whose key is `number`.
fn produce(number: usize, acks: Acks) -> ProduceRequest {
    let mut batch = BatchBuilder::new(Compression::None);
    batch.append(WallTime::from(system_time()).0, Some(number.to_string().as_bytes()), None, &[]);
    let partition =
        |index| PartitionProduceData { index, records: Some(Records::from(batch.build(0, LeaderEpoch(-1)))) };
    let topic = |name| TopicProduceData {
        name: Str::from(name),
        partition_data: (0..PARTITIONS).map(partition).collect(),
        ..TopicProduceData::default()
    };
    let timeout_ms = choose(&[200, 30_000]);
    ProduceRequest { transactional_id: None, acks: acks.code(), timeout_ms, topic_data: TOPICS.map(topic).into() }
}

/// The numbers of the requests whose records are in a partition, in the order of their offsets.
async fn read_numbers(client: &Client, topic: &str, partition: i32) -> Vec<usize> {
    let keys = read_keys(client, &TopicPartition { topic: topic.into(), partition }).await;
    keys.values().map(|key| String::from_utf8_lossy(key).parse().unwrap()).collect()
}

async fn latest_offset(connection: &Connection) -> i64 {
    let partitions = vec![ListOffsetsPartition { timestamp: -1, ..ListOffsetsPartition::default() }];
    let topics = vec![ListOffsetsTopic { name: Str::from(TOPICS[0]), partitions }];
    let request = ListOffsetsRequest { replica_id: -1, topics, ..ListOffsetsRequest::default() };
    connection.request(&request, LIST_OFFSETS_VERSION).await.unwrap().topics[0].partitions[0].offset
}

#[test]
#[ignore = "slow"]
fn pipelined_requests_take_effect_and_get_responses_in_order() {
    for_each_seed(0..2, || async {
        let (cluster, connection) = start().await;
        let mut sent = 0;
        for acks in [[Acks::Leader, Acks::All], [Acks::All; 2]].repeat(5) {
            let numbers = sent..sent + random_range(2..25);
            sent = numbers.end;
            let requests = Vec::from_iter(numbers.map(|number| produce(number, choose(&acks))));
            let responses = join_all(requests.iter().map(|request| connection.request(request, PRODUCE_VERSION)));
            let (responses, end) = join(responses, latest_offset(&connection)).await;
            // The client checks the correlation IDs.
            responses.into_iter().for_each(|response| drop(response.unwrap()));
            assert_eq!(end, sent as i64, "ListOffsets has overtaken Produce");
        }
        // Requests without a response arrive together with the end of the connection.
        network::stall(millis(100..200), |_, peer| peer == broker_address(LEADER));
        for number in sent..sent + 100 {
            connection.send_without_response(&produce(number, Acks::None), PRODUCE_VERSION).await.unwrap();
        }
        sleep(millis(10..50)).await;
        drop(connection);
        sleep(Duration::from_secs(1)).await;
        for (topic, partition) in TOPICS.into_iter().flat_map(|topic| (0..PARTITIONS).map(move |it| (topic, it))) {
            assert_eq!(read_numbers(&cluster.admin(), topic, partition).await, Vec::from_iter(0..sent + 100));
        }
    });
}

#[test]
#[ignore = "slow"]
fn a_leader_without_followers_acknowledges_no_partition_of_a_request() {
    for_each_seed(0..2, || async {
        let (mut cluster, connection) = start().await;
        let request = async |number| {
            sleep(Duration::from_millis(20) * number as u32).await;
            connection.request(&produce(number, Acks::All), PRODUCE_VERSION).await.ok()
        };
        let partition_leader = async {
            sleep(millis(50..200)).await;
            cluster.inject(Fault::Partition, LEADER);
            sleep(Duration::from_secs(3)).await;
            cluster.repair().await;
        };
        let (responses, ()) = join(join_all((0..25).map(request)), partition_leader).await;
        cluster.expect_recovery().await;
        assert!(responses[0].is_some());
        for (number, response) in responses.iter().enumerate() {
            for (topic, partition) in response.iter().flat_map(acknowledged) {
                let stored = read_numbers(&cluster.admin(), topic, partition).await;
                assert!(stored.contains(&number), "{topic}-{partition} has lost the record {number}");
            }
        }
    });
}

/// The old leader and its follower still satisfy `min.insync.replicas`, while the controller elects the third replica.
#[test]
#[ignore = "slow"]
fn a_leader_that_is_isolated_with_one_follower_stops_once_it_is_replaced() {
    for_each_seed(0..1, || async {
        let mut cluster = Cluster::start(LAYOUT, &[]).await;
        cluster.create_topic_on("orders", vec![REPLICAS.to_vec()], &[("min.insync.replicas", "2")]).await;
        let is_accepted_by = async |id| {
            let write =
                async { LibraryConnection::open(Library::Java, id).await?.produce(("orders", 0), 1, None).await };
            timeout(Duration::from_secs(1), write).await.ok().flatten() == Some(ErrorCode::None)
        };
        sleep(millis(500..1500)).await;
        assert!(is_accepted_by(LEADER).await);
        for id in [LEADER, 3] {
            network::cut(host_of(id), host_of(1));
            network::cut(host_of(1), host_of(id));
        }
        let started = uptime();
        while !is_accepted_by(1).await {
            assert!(uptime() - started < Duration::from_secs(10), "the leader is not replaced");
            sleep(millis(50..100)).await;
        }
        sleep(SESSION_TIMEOUT).await;
        for _ in 0..5 {
            assert!(!is_accepted_by(LEADER).await, "the old leader accepts records a session after its replacement");
            sleep(millis(0..500)).await;
        }
        cluster.repair().await;
        cluster.expect_recovery().await;
    });
}

fn acknowledged(response: &ProduceResponse) -> impl Iterator<Item = (&str, i32)> {
    response.responses.iter().flat_map(|topic| {
        let partitions = topic.partition_responses.iter().filter(|partition| partition.error_code == 0);
        partitions.map(|partition| (topic.name.as_str(), partition.index))
    })
}
