//! Applications continue while a single fault lasts. The seed chooses among a test's faults, layouts and nodes.

use std::path::Path;
use std::time::Duration;

use raftsman_client::{Client, ClientOptions, NewTopic};
use raftsman_env::time::sleep;
use raftsman_log::fs::FileSystem;
use raftsman_sim_env::{choose, for_each_seed, millis, network, one_in, uptime};

use crate::cluster::{Cluster, LOG_DIRECTORY, Layout, NodeId, RECOVERY_LIMIT, broker_address, host_of};
use crate::faults::Fault;
use crate::workloads::{EmulatedClient, Library, Progress, Records, Role};

const DEDICATED: Layout = Layout::Dedicated { brokers: 3 };
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// The longest stall when a fault begins.
const FIRST_LIMIT: Duration = Duration::from_secs(5);
/// A client waits 2.5 s for a fetch from a silent host, and may then wait 3 s for a connection to it for the metadata.
const FIRST_LIMIT_IF_SILENT: Duration = Duration::from_millis(6500);
const LATER_LIMIT: Duration = Duration::from_millis(1500);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Lasting {
    Common(Fault),
    FullDisk,
    /// No other node reaches the broker's listener.
    UnreachableBroker,
    /// The controller reaches the other controllers, but no broker.
    CutFromBrokers,
}

impl Lasting {
    fn inject(self, cluster: &mut Cluster, id: NodeId) {
        tracing::info!("{self:?} at node {id}");
        let others = cluster.ids().into_iter().filter(|other| *other != id).map(host_of);
        match self {
            Lasting::Common(fault) => cluster.inject(fault, id),
            Lasting::FullDisk => {
                let files = &cluster.node(id).disk.files;
                files.set_capacity(Some(u64::MAX));
                let used = u64::MAX - files.space(Path::new(LOG_DIRECTORY)).unwrap().free;
                // The reserve is 5 %, and replication stops at half of it.
                files.set_capacity(Some(used + used * choose(&[1, 4]) / 100));
            }
            Lasting::UnreachableBroker => others.for_each(|other| network::block_port(other, broker_address(id))),
            Lasting::CutFromBrokers => {
                for broker in cluster.brokers().into_iter().map(host_of) {
                    network::cut(broker, host_of(id));
                    network::cut(host_of(id), broker);
                }
            }
        }
    }

    /// Whether requests can be left without a response, which clients with default timeouts wait for.
    fn is_silent(self) -> bool {
        matches!(self, Lasting::Common(Fault::PowerCut | Fault::Pause | Fault::Isolation | Fault::LateRequests))
    }
}

#[derive(Debug, Clone, Copy)]
enum Target {
    ActiveController,
    OtherBroker,
    OtherNode,
}

async fn one_fault(lasting: Lasting, layout: Layout, target: Target) {
    let (mut cluster, progress) = (Cluster::start(layout, &[]).await, Progress::default());
    let records = Records::start(&mut cluster, &progress, "orders", &[], REQUEST_TIMEOUT).await;
    let before = cluster.admin().describe_quorum().await.unwrap();
    let others = |ids: Vec<NodeId>| Vec::from_iter(ids.into_iter().filter(|id| *id != before.leader_id));
    let victim = match target {
        Target::ActiveController => before.leader_id,
        Target::OtherBroker => choose(&others(cluster.brokers())),
        Target::OtherNode => choose(&others(cluster.ids())),
    };
    if !lasting.is_silent() {
        cluster.create_topic("events", 3, &[]).await;
        for role in [Role::IdempotentProducer, Role::Consumer] {
            let (library, bootstrap) = (choose(&[Library::Librdkafka, Library::Java]), choose(&cluster.brokers()));
            EmulatedClient::start(&mut cluster, &progress, (library, role), "events", bootstrap);
        }
    }
    progress.expect_for(millis(1500..2000), LATER_LIMIT).await;

    lasting.inject(&mut cluster, victim);
    if lasting == Lasting::Common(Fault::StalledMetadataDisk) {
        // Only a write reveals the fault.
        change_metadata(&cluster, "first").await;
    }
    let limit = if lasting.is_silent() { FIRST_LIMIT_IF_SILENT } else { FIRST_LIMIT };
    let first = progress.expect_for(limit + LATER_LIMIT, limit).await;
    let asked = uptime();
    let epoch = change_metadata(&cluster, "early").await;
    let waited = uptime() - asked;
    // Leaders continue without a controller, so the applications do not reveal a late transfer.
    assert!(lasting != Lasting::CutFromBrokers || waited <= LATER_LIMIT, "no controller was reached for {waited:?}");
    let may_elect = victim == before.leader_id || lasting == Lasting::Common(Fault::CutLink);
    assert!(may_elect || epoch == before.leader_epoch, "the fault has caused a controller election");
    let later = progress.expect_for(millis(3500..6000), LATER_LIMIT).await;
    assert_eq!(change_metadata(&cluster, "late").await, epoch, "the controller elections do not end");
    tracing::info!("{lasting:?} at {target:?} of {layout:?} has caused stalls of {first:.1?} and {later:.1?}");
    expect_few_elections(&cluster, 3);

    cluster.repair().await;
    progress.expect_within(limit).await;
    records.finish(&cluster).await;
    expect_preferred_leaders(&cluster).await;
}

fn expect_few_elections(cluster: &Cluster, limit: i32) {
    for partition in cluster.image().topic_by_name("orders").unwrap().partitions.values() {
        assert!(partition.leader_epoch.0 <= limit, "the leader keeps changing: {partition:?}");
    }
}

/// Waits until all demotions have ended, and each partition has its preferred leader.
async fn expect_preferred_leaders(cluster: &Cluster) {
    let started = uptime();
    loop {
        let image = cluster.image();
        let mut partitions = image.topics.values().flat_map(|topic| topic.partitions.values());
        let displaced = partitions.find(|partition| partition.leader != partition.preferred_replica());
        if displaced.is_none() && image.demotions.is_empty() {
            return;
        }
        assert!(uptime() - started < RECOVERY_LIMIT, "{displaced:?} remains, with {:?}", image.demotions);
        sleep(millis(200..300)).await;
    }
}

/// Checks that some broker has a working controller. Returns the controller's epoch.
async fn change_metadata(cluster: &Cluster, prefix: &str) -> i32 {
    let attempts = cluster.brokers().into_iter().map(|id| {
        Box::pin(async move {
            let options = ClientOptions { api_timeout: FIRST_LIMIT, ..ClientOptions::default() };
            let admin = Client::unconnected(&broker_address(id).to_string(), options)?;
            let topic = NewTopic {
                name: format!("{prefix}-{id}"),
                partitions: Some(1),
                replication_factor: Some(1),
                assignments: Vec::new(),
                configs: Default::default(),
            };
            admin.create_topic(&topic, false).await?;
            admin.describe_quorum().await
        })
    });
    futures::future::select_ok(attempts).await.expect("no broker has a controller").0.leader_epoch
}

fn any_of(faults: &[Fault]) {
    for_each_seed(0..1, || {
        let target =
            if one_in(2) { Target::ActiveController } else { choose(&[Target::OtherBroker, Target::OtherNode]) };
        one_fault(Lasting::Common(choose(faults)), choose(&[Layout::THREE, Layout::FIVE, DEDICATED]), target)
    });
}

#[test]
#[ignore = "slow"]
fn a_node_is_down() {
    any_of(&[Fault::Terminate, Fault::Kill, Fault::PowerCut, Fault::Pause, Fault::Isolation]);
}

#[test]
#[ignore = "slow"]
fn links_are_cut() {
    any_of(&[Fault::Partition, Fault::CutLink, Fault::InboundCut, Fault::BlockedPort]);
}

#[test]
#[ignore = "slow"]
fn a_disk_or_a_clock_misbehaves() {
    any_of(&[Fault::StalledLogDisk, Fault::StalledMetadataDisk, Fault::SlowDisk, Fault::ClockJump]);
}

#[test]
#[ignore = "slow"]
fn the_network_is_unreliable() {
    any_of(&[Fault::ResetConnections, Fault::LateRequests, Fault::SlowNetwork, Fault::PacketLoss]);
}

fn at_any_broker(lasting: Lasting) {
    let (active, other) = (Target::ActiveController, Target::OtherBroker);
    for_each_seed(0..1, || {
        let combined = choose(&[Layout::THREE, Layout::FIVE]);
        let (layout, target) = choose(&[(combined, active), (combined, other), (DEDICATED, other)]);
        one_fault(lasting, layout, target)
    });
}

#[test]
#[ignore = "slow"]
fn a_disk_is_full() {
    at_any_broker(Lasting::FullDisk);
}

#[test]
#[ignore = "slow"]
fn a_broker_is_unreachable() {
    at_any_broker(Lasting::UnreachableBroker);
}

#[test]
#[ignore = "slow"]
fn the_active_controller_loses_the_brokers() {
    for_each_seed(0..1, || one_fault(Lasting::CutFromBrokers, DEDICATED, Target::ActiveController));
}

#[test]
#[ignore = "slow"]
fn a_flapping_link_causes_few_elections() {
    for_each_seed(0..1, async || {
        let (mut cluster, progress) = (Cluster::start(Layout::random(), &[]).await, Progress::default());
        let records = Records::start(&mut cluster, &progress, "orders", &[], REQUEST_TIMEOUT).await;
        cluster.inject(Fault::FlappingLink, choose(&cluster.ids()));
        progress.expect_for(Duration::from_secs(30), FIRST_LIMIT).await;
        expect_few_elections(&cluster, 6);
        cluster.repair().await;
        records.finish(&cluster).await;
        expect_preferred_leaders(&cluster).await;
    });
}

#[test]
#[ignore = "slow"]
fn slow_nodes_are_demoted_one_at_a_time() {
    for_each_seed(0..2, async || {
        let (mut cluster, progress) = (Cluster::start(Layout::random(), &[]).await, Progress::default());
        let records = Records::start(&mut cluster, &progress, "orders", &[], REQUEST_TIMEOUT).await;
        progress.expect_within(LATER_LIMIT).await;
        let first = choose(&cluster.brokers());
        cluster.node(first).disk.files_speed.set_sync_time(Duration::from_millis(200)..Duration::from_millis(300));
        let check_for = async |cluster: &Cluster, seconds| {
            for _ in 0..seconds * 10 {
                sleep(Duration::from_millis(100)).await;
                let image = cluster.image();
                assert!(image.demotions.len() <= 1, "several brokers are demoted: {:?}", image.demotions);
                for partition in image.topic_by_name("orders").unwrap().partitions.values() {
                    assert!(partition.isr.len() >= 2, "slowness has shrunk the ISR: {partition:?}");
                }
            }
        };
        check_for(&cluster, 8).await;
        assert_eq!(Vec::from_iter(cluster.image().demotions.keys().map(|id| id.0)), [first]);
        cluster.inject(choose(&[Fault::SlowDisk, Fault::StarvedCpu]), choose(&cluster.ids()));
        check_for(&cluster, 10).await;
        cluster.repair().await;
        records.finish(&cluster).await;
        expect_preferred_leaders(&cluster).await;
    });
}
