//! What the other brokers do for the clients of a broker that has failed or stopped.

use std::rc::Rc;
use std::time::Duration;

use raftsman_env::random::random_range;
use raftsman_env::time::sleep;
use raftsman_sim_env::{choose, for_each_seed, millis, uptime};

use super::{TOPIC, USUAL_LIMIT, connect, create_assigned, start_clients, start_three_brokers};
use crate::cluster::{Cluster, Layout, NodeId};
use crate::faults::Fault;
use crate::workloads::Library::{self, Java, Librdkafka};
use crate::workloads::{EmulatedClient, Progress, Records, Role};

/// The time after a failure by which all brokers have closed the connections that they are going to close.
const PROMPTED_WITHIN: Duration = Duration::from_secs(11);

/// The brokers 1 to 3 with `broker` first, and the others in ascending order.
fn beginning_with(broker: NodeId) -> [NodeId; 3] {
    let mut all = [1, 2, 3];
    all.sort_by_key(|id| *id != broker);
    all
}

async fn is_listed(broker: NodeId, asked: NodeId, library: Library, topics: &[&str]) -> bool {
    let response = connect(library, asked).await.metadata(topics).await.unwrap();
    response.brokers.iter().any(|listed| listed.node_id == broker)
}

/// A librdkafka producer that has not written yet.
fn start_quiet(cluster: &mut Cluster, progress: &Progress, bootstrap: NodeId) -> Rc<EmulatedClient> {
    let client = EmulatedClient::start(cluster, progress, (Librdkafka, Role::PlainProducer), TOPIC, bootstrap);
    client.is_quiet.set(true);
    client
}

async fn lost_host() {
    let (mut cluster, progress, unchecked) = (start_three_brokers(&[]).await, Progress::default(), Progress::default());
    let [victim, first, second] = beginning_with(random_range(1..=3));
    let idempotent = (Librdkafka, Role::IdempotentProducer);
    let mut prompted = start_clients(&mut cluster, &progress, &[Librdkafka], first);
    prompted.extend(start_clients(&mut cluster, &progress, &[Librdkafka], second));
    // Only the second broker can prompt this producer.
    create_assigned(&cluster, "pair", &[&[victim, second, first], &[second, first, victim]]).await;
    prompted.push(EmulatedClient::start(&mut cluster, &progress, idempotent, "pair", first));
    // This producer sends its refresh to the lost host, so it remains stale.
    let pausing = EmulatedClient::start(&mut cluster, &unchecked, idempotent, TOPIC, victim);
    let mut spared = start_clients(&mut cluster, &unchecked, &[Java], first);
    spared.push(EmulatedClient::start(&mut cluster, &unchecked, (Librdkafka, Role::PlainProducer), TOPIC, first));
    spared.push(start_quiet(&mut cluster, &unchecked, first));
    progress.expect_for(millis(1500..2000), USUAL_LIMIT).await;
    pausing.is_quiet.set(true);
    sleep(millis(300..500)).await;

    cluster.inject(choose(&[Fault::PowerCut, Fault::Pause, Fault::Isolation]), victim);
    let check_lists = async {
        sleep(Duration::from_secs(4)).await;
        assert!(is_listed(victim, first, Librdkafka, &[]).await, "librdkafka loses a broker that it still refers to");
        assert!(!is_listed(victim, first, Java, &[TOPIC]).await, "Java stays with a fenced broker");
    };
    let (stall, ()) = tokio::join!(progress.expect_for(PROMPTED_WITHIN + USUAL_LIMIT, PROMPTED_WITHIN), check_lists);
    tracing::info!("the longest stall was {stall:?}");
    prompted.iter().chain([&pausing]).for_each(|client| client.expect_disconnects(1, &[victim]));
    spared.iter().for_each(|client| client.expect_disconnects(0, &[victim]));
}

#[test]
#[ignore = "slow"]
fn librdkafka_leaves_a_lost_host() {
    for_each_seed(0..1, lost_host);
}

async fn killed_leader() {
    let (mut cluster, progress) = (Cluster::start(Layout::THREE, &[]).await, Progress::default());
    cluster.create_topic(TOPIC, 3, &[]).await;
    // The loss of the active controller delays the new leaders, so that the clients ask too early.
    let [victim, first, second] = beginning_with(cluster.admin().describe_quorum().await.unwrap().leader_id);
    let mut clients = start_clients(&mut cluster, &progress, &[Librdkafka, Java], first);
    clients.extend(start_clients(&mut cluster, &progress, &[Librdkafka], second));
    progress.expect_for(millis(2000..2500), USUAL_LIMIT).await;
    let (new_connection, asked_at) = (connect(Librdkafka, first).await, uptime());
    let response = new_connection.metadata(&[TOPIC]).await.unwrap();
    assert_eq!(response.controller_id, first, "an admin client depends on a second broker");
    assert!(uptime() - asked_at < Duration::from_millis(40), "a client that bootstraps is delayed");

    cluster.inject(Fault::Kill, victim);
    // librdkafka would repeat a useless refresh only after a second.
    let stall = progress.expect_for(PROMPTED_WITHIN, Duration::from_millis(950)).await;
    tracing::info!("the longest stall was {stall:?}");
    clients.iter().for_each(|client| client.expect_disconnects(0, &[victim]));
}

#[test]
#[ignore = "slow"]
fn the_first_refresh_after_a_kill_finds_the_new_leader() {
    for_each_seed(0..1, killed_leader);
}

async fn returning_broker() {
    let (mut cluster, progress) = (start_three_brokers(&[]).await, Progress::default());
    let [victim, first, _] = beginning_with(random_range(1..=3));
    let clients = start_clients(&mut cluster, &progress, &[Librdkafka], first);
    progress.expect_for(millis(1000..1500), USUAL_LIMIT).await;
    cluster.inject(Fault::Pause, victim);
    while is_listed(victim, first, Java, &[]).await {
        sleep(Duration::from_millis(50)).await;
    }
    // The other brokers stop probing 5 s after the fencing, and decide a second later.
    sleep(millis(5050..5200)).await;
    cluster.repair().await;
    progress.expect_for(Duration::from_secs(8), 2 * USUAL_LIMIT).await;
    clients.iter().for_each(|client| client.expect_disconnects(0, &[victim]));
}

#[test]
#[ignore = "slow"]
fn nobody_is_disconnected_for_a_broker_that_has_returned() {
    for_each_seed(0..1, returning_broker);
}

async fn last_broker() {
    let mut cluster = Cluster::start(Layout::Dedicated { brokers: 2 }, &[]).await;
    let (victim, survivor) = choose(&[(1, 2), (2, 1)]);
    create_assigned(&cluster, TOPIC, &[&[survivor]]).await;
    let consumer = (Librdkafka, Role::Consumer);
    let consumer = EmulatedClient::start(&mut cluster, &Progress::default(), consumer, TOPIC, survivor);
    sleep(millis(500..1000)).await;
    cluster.inject(Fault::PowerCut, victim);
    sleep(PROMPTED_WITHIN).await;
    consumer.expect_disconnects(0, &[]);
}

#[test]
#[ignore = "slow"]
fn the_last_broker_keeps_its_clients() {
    for_each_seed(0..1, last_broker);
}

async fn rolling_restart() {
    let (mut cluster, progress, woken) = (start_three_brokers(&[]).await, Progress::default(), Progress::default());
    let records = Records::start(&mut cluster, &progress, "orders", &[], Duration::from_secs(30)).await;
    let [last, first, second] = beginning_with(random_range(1..=3));
    let busy = start_clients(&mut cluster, &progress, &[Librdkafka, Java], choose(&[first, second, last]));
    let quiet = start_quiet(&mut cluster, &woken, last);
    let restart_all = async {
        sleep(millis(1500..2000)).await;
        for controller in cluster.ids().into_iter().filter(|id| *id > 3) {
            cluster.node(controller).stop().await;
            cluster.expect_recovery().await;
        }
        cluster.node(first).stop().await;
        assert!(
            is_listed(first, last, Librdkafka, &[TOPIC]).await,
            "librdkafka loses a broker that it still refers to"
        );
        assert!(!is_listed(first, last, Librdkafka, &[]).await, "an admin client is sent to a stopped broker");
        sleep(millis(3000..4000)).await;
        cluster.expect_recovery().await;
        let returned_at = uptime();
        cluster.node(second).stop().await;
        assert!(uptime() - returned_at > Duration::from_secs(1), "clients had no time to reconnect to broker {first}");
        cluster.expect_recovery().await;
        quiet.expect_disconnects(0, &[]);
        cluster.node(last).stop().await;
        quiet.is_quiet.set(false);
        woken.expect_within(USUAL_LIMIT).await;
        cluster.expect_recovery().await;
    };
    tokio::select! {
        biased;
        () = restart_all => {}
        _ = progress.expect_for(Duration::from_secs(120), USUAL_LIMIT) => panic!("the restart does not end"),
    }
    busy.iter().for_each(|client| client.expect_disconnects(3, &[]));
    records.finish(&cluster).await;
}

#[test]
#[ignore = "slow"]
fn a_rolling_restart_disturbs_neither_busy_nor_quiet_clients() {
    for_each_seed(0..1, rolling_restart);
}
