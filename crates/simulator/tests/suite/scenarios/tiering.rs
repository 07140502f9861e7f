use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use raftsman_client::{ConfigChange, ConfigResource, ElectionType, OffsetAt, ResourceKind};
use raftsman_env::time::sleep;
use raftsman_sim_env::{choose, for_each_seed, millis, network, one_in};

use crate::cluster::object_store::{Availability, ObjectStore};
use crate::cluster::{CONTROLLER_PORT, Cluster, Layout, host_of};
use crate::faults::Fault;
use crate::workloads::{RemoteLogs, StoredLog};

const TOPIC: &str = "events";
const DELETE_DELAY: Duration = Duration::from_secs(3);
/// Keeps the brokers registered while their requests are delayed.
const LONG_SESSION: [(&str, &str); 1] = [("broker.session.timeout.ms", "9000")];

/// Starts a topic whose segments are uploaded and deleted locally within a second.
async fn start(layout: Layout, node: &[(&str, &str)], topic: &[(&str, &str)]) -> (Cluster, StoredLog, RemoteLogs) {
    let delete_delay = DELETE_DELAY.as_millis().to_string();
    let tiered_node = [
        ("remote.log.storage.system.enable", "true"),
        ("remote.storage.url", "file:///simulated/objects"),
        ("remote.log.manager.task.interval.ms", "200"),
        ("remote.delete.delay.ms", &delete_delay),
        ("log.retention.check.interval.ms", "300"),
        ("transaction.state.log.num.partitions", "2"),
        // Syncs of the journal would take most of the CPU time.
        ("log.journal.bytes", "0"),
    ];
    let tiered_topic = [
        ("remote.storage.enable", "true"),
        ("segment.ms", "500"),
        ("local.retention.ms", "300"),
        ("file.delete.delay.ms", "100"),
    ];
    let mut cluster = Cluster::start(layout, &[&tiered_node, node].concat()).await;
    let log = StoredLog::start(&mut cluster, TOPIC, &[&tiered_topic, topic].concat()).await;
    let remote = RemoteLogs::observe(&cluster, &log.partitions(), DELETE_DELAY);
    remote.expect_uploads().await;
    (cluster, log, remote)
}

async fn finish(cluster: &Cluster, mut log: StoredLog, remote: &RemoteLogs) {
    log.expect_commits().await;
    remote.expect_uploads().await;
    log.stop().await;
    log.verify(cluster).await;
}

#[test]
#[ignore = "slow"]
fn overlapping_faults_lose_no_tiered_record() {
    for_each_seed(0..2, || async {
        let retention = [("retention.ms", choose(&["10000", "86400000"]))];
        let journal = [("log.journal.bytes", "67108864")];
        let (mut cluster, mut log, remote) = start(Layout::random(), &journal, &retention).await;
        log.keep_deleting(&mut cluster);
        // The delays of deletions are checked against the true time.
        let faults = Vec::from_iter(Fault::ALL.into_iter().filter(|fault| *fault != Fault::ClockJump));
        for availability in [Availability::Unreliable, Availability::Down, Availability::Unreliable] {
            ObjectStore::shared().set_availability(availability);
            cluster.inject_random_faults(&faults, 1).await;
        }
        ObjectStore::shared().set_availability(Availability::Up);
        finish(&cluster, log, &remote).await;
        remote.expect_no_orphans().await;
    });
}

#[test]
#[ignore = "slow"]
fn failed_requests_to_object_storage_lose_no_record_and_leave_no_orphan() {
    for_each_seed(0..1, || async {
        let (mut cluster, mut log, remote) = start(Layout::THREE, &[], &[]).await;
        sleep(millis(5000..6000)).await;
        log.stop().await;
        // From now on, a leader looks for orphans only after its own failures.
        remote.expect_no_orphans().await;
        log.resume(&mut cluster);
        for (availability, ms) in [(Availability::Down, 2000..3000), (Availability::Unreliable, 10_000..12_000)] {
            ObjectStore::shared().set_availability(availability);
            sleep(millis(ms)).await;
        }
        ObjectStore::shared().set_availability(Availability::Up);
        finish(&cluster, log, &remote).await;
        remote.expect_no_orphans().await;
    });
}

#[test]
#[ignore = "slow"]
fn the_late_commit_of_a_deposed_leader_is_rejected() {
    for_each_seed(0..1, || async {
        let (cluster, log, remote) = start(Layout::Dedicated { brokers: 3 }, &LONG_SESSION, &[]).await;
        cluster.move_leaders(&log.partitions(), 1).await;
        for (old, new) in [(1, 2), (2, 3)] {
            remote.expect_uploads().await;
            let is_request =
                |local: SocketAddr, peer: SocketAddr| local.ip() == host_of(old) && peer.port() == CONTROLLER_PORT;
            network::stall(millis(1300..1600), is_request);
            sleep(millis(800..1000)).await;
            // The new leader cannot commit first.
            ObjectStore::shared().set_availability(Availability::Down);
            cluster.move_leaders(&log.partitions(), new).await;
            sleep(millis(1000..1200)).await;
            ObjectStore::shared().set_availability(Availability::Up);
        }
        finish(&cluster, log, &remote).await;
    });
}

/// The leaders lose their connections, and repeat the requests that wait for the controllers' disks.
#[test]
#[ignore = "slow"]
fn a_repeated_commit_applies_once() {
    for_each_seed(0..1, || async {
        let (mut cluster, mut log, remote) = start(Layout::Dedicated { brokers: 3 }, &LONG_SESSION, &[]).await;
        let brokers = Vec::from_iter(cluster.brokers().into_iter().map(|id| IpAddr::from(host_of(id))));
        log.stop().await;
        sleep(millis(1500..2000)).await;
        let before = remote.commits_without_manifest();
        log.resume(&mut cluster);
        for _ in 0..3 {
            remote.expect_uploads().await;
            (101..=103).for_each(|id| cluster.inject(Fault::StalledMetadataDisk, id));
            sleep(millis(500..700)).await;
            network::reset(|local, peer| brokers.contains(&local.ip()) && peer.port() == CONTROLLER_PORT);
            sleep(millis(300..500)).await;
            cluster.repair().await;
        }
        finish(&cluster, log, &remote).await;
        assert!(remote.commits_without_manifest() <= before, "a commit was applied twice");
    });
}

#[test]
#[ignore = "slow"]
fn an_unclean_election_loses_no_uploaded_record() {
    for_each_seed(0..1, || async {
        let (mut cluster, mut log, remote) = start(Layout::Dedicated { brokers: 3 }, &[], &[]).await;
        let (stale, partitions) = (choose(&cluster.brokers()), log.partitions());
        cluster.node(stale).stop().await;
        sleep(millis(2000..4000)).await;
        remote.expect_uploads().await;
        log.stop().await;
        cluster.brokers().into_iter().for_each(|id| cluster.node(id).kill());
        cluster.node(stale).start();
        sleep(millis(3000..4000)).await;
        let admin = cluster.admin();
        let elected = admin.elect_leaders(ElectionType::Unclean, Some(&partitions)).await.unwrap();
        elected.into_values().for_each(Result::unwrap);
        for (at, end) in admin.list_offsets(partitions, OffsetAt::Latest).await {
            let uploaded = remote.log(&at).unwrap().end;
            assert_eq!(end.unwrap().unwrap().offset, uploaded, "{at} does not continue its remote log");
            log.forget_from(&at, uploaded);
        }
        cluster.expect_recovery().await;
        log.resume(&mut cluster);
        finish(&cluster, log, &remote).await;
    });
}

#[test]
#[ignore = "slow"]
fn tiering_can_be_disabled_and_enabled_again() {
    for_each_seed(0..1, || async {
        let settings = [("remote.log.delete.on.disable", "true")];
        let (mut cluster, mut log, remote) = start(Layout::THREE, &[], &settings).await;
        let (admin, topic) = (cluster.admin(), ConfigResource { kind: ResourceKind::Topic, name: TOPIC.to_owned() });
        let tiering = |is_on: bool| [ConfigChange::Set("remote.storage.enable".to_owned(), is_on.to_string())];
        sleep(millis(1000..3000)).await;
        log.stop().await;
        log.allow_deletion();
        admin.alter_configs(&topic, &tiering(false)).await.unwrap();
        remote.expect_removal().await;
        remote.expect_no_orphans().await;
        // Followers have other segment boundaries, but their elections must neither move the start nor leave a gap.
        let starts = log.check_starts(&cluster).await;
        if one_in(2) {
            cluster.move_leaders(&log.partitions(), choose(&cluster.brokers())).await;
        }
        admin.alter_configs(&topic, &tiering(true)).await.unwrap();
        for id in cluster.brokers() {
            sleep(millis(0..300)).await;
            cluster.move_leaders(&log.partitions(), id).await;
            assert_eq!(log.check_starts(&cluster).await, starts, "node {id} has another log start offset");
            log.verify(&cluster).await;
        }
        log.resume(&mut cluster);
        finish(&cluster, log, &remote).await;
    });
}
