use std::time::Duration;

use raftsman_controller::RaftTimings;
use raftsman_env::time::Instant;
use raftsman_rpc::controller as pb;

use crate::quorum::brokers::{create_topic, register, session};
use crate::quorum::cluster::Quorum;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn another_controller_is_active_right_after_the_active_one_stopped() {
    let mut quorum = Quorum::of(3);
    // With these timeouts, a regular Raft election would take minutes. The test passes only if the controllers detect
    // the leader's failure from the broken connection.
    (quorum.timings.election_timeout_min_ms, quorum.timings.election_timeout_max_ms) = (300_000, 600_000);
    for index in 0..3 {
        quorum.start(index);
    }
    for _ in 0..5 {
        let active = quorum.until_whole().await;
        let version = quorum.nodes[active].health().metadata_version;
        quorum.nodes[active].stop();
        let next = quorum.active().await;
        assert_ne!(next, active);
        let after = quorum.nodes[next].health();
        assert!(after.metadata_version > version, "the new one has written its Activate");
        quorum.start(active);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_active_controller_without_a_majority_stands_down() {
    let mut quorum = Quorum::of(3);
    // Use long election timeouts, so that the leader does not change before the followers stop, even on a busy machine.
    (quorum.timings.election_timeout_min_ms, quorum.timings.election_timeout_max_ms) = (1_000, 1_500);
    let mut quorum = quorum.all_started().await;
    let active = quorum.until_whole().await;
    let (second, third) = ((active + 1) % 3, (active + 2) % 3);
    let mut client = quorum.nodes[active].client().await;
    let epoch = register(&mut client, 1).await;
    let mut heartbeats = session(&mut client, 1, epoch).await;
    heartbeats.until_unfenced().await;
    quorum.nodes[second].stop();
    quorum.nodes[third].stop();
    let alone = quorum.nodes[active].until("alone", |h| !h.is_active).await;
    assert_eq!(alone.active_controller, None, "it does not call itself active to others either");
    heartbeats.until_closed().await;
    quorum.start(second);
    let next = quorum.active().await;
    let version = quorum.nodes[next].health().metadata_version;
    assert!(version > alone.metadata_version, "whoever is active has written a new Activate");
}

/// A restarted leader must not resume its leadership, because the other controllers may have elected a successor or
/// stopped in the meantime.
#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_active_controller_that_is_alone_rejects_requests_at_once() {
    let mut quorum = Quorum::long_timeout(3).all_started().await;
    let active = quorum.until_whole().await;
    for node in &mut quorum.nodes {
        node.stop();
    }
    quorum.timings = RaftTimings::default();
    quorum.start(active);
    let mut client = quorum.nodes[active].client().await;
    let started = Instant::now();
    while started.elapsed() < Duration::from_secs(1) {
        let described = client.describe_quorum(pb::DescribeQuorumRequest {}).await.unwrap().into_inner();
        assert_eq!(described.active_controller, None, "it has heard from nobody");
        let sender = Some(pb::Sender { cluster_id: String::new(), broker_id: 1, broker_epoch: 1 });
        let request = client.allocate_producer_ids(pb::AllocateProducerIdsRequest { sender });
        let rejected = raftsman_env::time::timeout(Duration::from_secs(5), request).await.expect("an answer at once");
        assert_eq!(rejected.unwrap_err().code(), tonic::Code::Unavailable);
    }
    quorum.start((active + 1) % 3);
    quorum.active().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn everything_survives_when_all_stop_and_start_again() {
    let mut quorum = Quorum::long_timeout(3).all_started().await;
    let active = quorum.active().await;
    let mut client = quorum.nodes[active].client().await;
    let epoch = register(&mut client, 1).await;
    let mut session = session(&mut client, 1, epoch).await;
    session.until_unfenced().await;
    create_topic(&mut client, 1, epoch, "kept").await;
    drop(session);
    let version = quorum.nodes[active].health().metadata_version;
    for node in &mut quorum.nodes {
        node.stop();
    }
    quorum.timings = RaftTimings::default();
    for index in 0..3 {
        quorum.start(index);
    }
    let active = quorum.active().await;
    for node in &quorum.nodes {
        node.until("caught up", |h| h.metadata_version > version).await;
    }
    let mut client = quorum.nodes[active].client().await;
    let image = crate::quorum::brokers::watch_until(&mut client, version).await;
    assert!(image.topic_by_name("kept").is_some());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_controller_that_is_far_behind_gets_a_snapshot() {
    let mut quorum = Quorum::long_timeout(3);
    quorum.timings.snapshot_after_entries = 20;
    quorum.timings.entries_kept = 5;
    for index in 0..3 {
        quorum.start(index);
    }
    let active = quorum.until_whole().await;
    let behind = (active + 1) % 3;
    quorum.nodes[behind].stop();
    let mut client = quorum.nodes[active].client().await;
    let epoch = register(&mut client, 1).await;
    for _ in 0..60 {
        let sender = Some(pb::Sender { cluster_id: String::new(), broker_id: 1, broker_epoch: epoch });
        let reply = client.allocate_producer_ids(pb::AllocateProducerIdsRequest { sender }).await.unwrap();
        assert_eq!(reply.get_ref().error_code, 0);
    }
    let version = quorum.nodes[active].health().metadata_version;
    assert!(version >= 60);
    let snapshots = |quorum: &Quorum, index: usize| {
        let files = std::fs::read_dir(quorum.nodes[index].metadata_dir().join("snapshots")).unwrap();
        files.flatten().filter(|file| file.path().extension().is_some_and(|it| it == "snapshot")).count()
    };
    assert_eq!(snapshots(&quorum, behind), 0);
    until("the active controller has a snapshot", || snapshots(&quorum, active) == 1).await;
    quorum.start(behind);
    quorum.nodes[behind].until("caught up", |h| h.metadata_version >= version).await;
    assert_eq!(snapshots(&quorum, behind), 1, "it came by snapshot");
    // The controller keeps the state from the received snapshot across a restart.
    quorum.nodes[behind].stop();
    quorum.start(behind);
    quorum.nodes[behind].until("restored", |h| h.metadata_version >= version).await;
    // The controller has no log entries from before its snapshot, so a new watcher must receive a snapshot.
    let mut client = quorum.nodes[behind].client().await;
    let image = crate::quorum::brokers::watch_until(&mut client, version).await;
    assert_eq!(image.broker_epoch(raftsman_types::BrokerId(1)).map(|e| e.0), Some(epoch));
    assert!(image.next_producer_id > 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn large_entries_are_soon_in_a_snapshot() {
    let mut quorum = Quorum::long_timeout(1);
    quorum.timings.snapshot_after_bytes = 300;
    quorum.start(0);
    quorum.active().await;
    let mut client = quorum.nodes[0].client().await;
    register(&mut client, 1).await;
    register(&mut client, 2).await;
    register(&mut client, 3).await;
    let directory = quorum.nodes[0].metadata_dir().join("snapshots");
    until("a snapshot is made", || std::fs::read_dir(&directory).unwrap().count() > 0).await;
}

async fn until(what: &str, condition: impl Fn() -> bool) {
    let holds = async {
        let mut look = tokio::time::interval(Duration::from_millis(10));
        while !condition() {
            look.tick().await;
        }
    };
    raftsman_env::time::timeout(crate::quorum::cluster::LIMIT, holds).await.expect(what);
}
