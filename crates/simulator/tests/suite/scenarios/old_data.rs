//! Both replicas of a partition go down, and one returns first. It may lead only if it still has all records.

use std::path::Path;
use std::time::Duration;

use raftsman_client::{Acks, ConfigChange, ConfigResource, ResourceKind};
use raftsman_env::random::random_range;
use raftsman_env::time::sleep;
use raftsman_log::fs::{FileSystem, OpenMode};
use raftsman_log::sim::MemoryFs;
use raftsman_sim_env::{choose, for_each_seed, millis, uptime};

use crate::cluster::{Cluster, LOG_DIRECTORY, Layout, Node, NodeId};
use crate::workloads::Writer;

const FIRST: NodeId = 2;
const SECOND: NodeId = 3;
const WRITTEN: &[(&str, &str)] = &[("log.durability", "written")];
/// An election waits for two seconds for the log of a second replica.
const LONGER_THAN_AN_ELECTION: Duration = Duration::from_secs(5);

struct Outage {
    cluster: Cluster,
    writer: Writer,
}

impl Outage {
    /// With `min.insync.replicas=2`, both replicas stay eligible to lead, whichever is fenced first.
    async fn prepare(settings: &[(&str, &str)]) -> Outage {
        let cluster = Cluster::start(Layout::Combined { nodes: 3, controllers: 1 }, settings).await;
        let replicas = choose(&[[FIRST, SECOND], [SECOND, FIRST]]);
        let mut writer = Writer::new(&cluster, "orders", &replicas, Acks::All, &[("min.insync.replicas", "2")]).await;
        writer.write(random_range(10..50)).await;
        // The checkpoint of the new replica advances the generation of its directory.
        sleep(Duration::from_millis(500)).await;
        Outage { cluster, writer }
    }

    fn first(&mut self) -> &mut Node {
        self.cluster.node(FIRST)
    }

    /// Kills what still runs, and starts one broker.
    async fn start_only(&mut self, id: NodeId) {
        self.first().kill();
        self.cluster.node(SECOND).kill();
        sleep(millis(0..1500)).await;
        self.cluster.node(id).start();
    }

    async fn expect_no_loss(mut self) {
        self.start_only(FIRST).await;
        sleep(LONGER_THAN_AN_ELECTION).await;
        self.cluster.expect_recovery().await;
        self.writer.finish().await;
    }

    async fn expect_first_to_lead_alone(mut self) {
        self.start_only(FIRST).await;
        sleep(Duration::from_secs(2)).await;
        self.writer.expect_state(LONGER_THAN_AN_ELECTION, |state| state.leader == Some(FIRST)).await;
        self.cluster.expect_recovery().await;
        self.writer.finish().await;
    }
}

#[test]
#[ignore = "slow"]
fn a_written_replica_does_not_lead_after_a_power_cut() {
    for_each_seed(0..2, || async {
        let mut outage = Outage::prepare(WRITTEN).await;
        outage.first().disk.files_speed.set_sync_time(Duration::from_millis(200)..Duration::from_millis(400));
        outage.writer.write(10).await;
        outage.first().lose_page_cache();
        outage.first().disk.heal();
        outage.expect_no_loss().await;
    });
}

#[test]
#[ignore = "slow"]
fn a_written_replica_leads_after_a_kill() {
    for_each_seed(0..1, || async { Outage::prepare(WRITTEN).await.expect_first_to_lead_alone().await });
}

#[test]
#[ignore = "slow"]
fn a_written_replica_leads_after_a_clean_shutdown_and_a_reboot() {
    for_each_seed(0..1, || async {
        let mut outage = Outage::prepare(WRITTEN).await;
        outage.first().stop().await;
        outage.first().lose_page_cache();
        outage.expect_first_to_lead_alone().await;
    });
}

#[test]
#[ignore = "slow"]
fn an_empty_disk_does_not_lead() {
    for_each_seed(0..1, || async {
        let mut outage = Outage::prepare(&[]).await;
        outage.first().kill();
        outage.first().disk.files = MemoryFs::new();
        outage.expect_no_loss().await;
    });
}

#[test]
#[ignore = "slow"]
fn a_directory_that_is_restored_after_a_shutdown_does_not_lead() {
    for_each_seed(0..2, || async {
        let mut outage = Outage::prepare(&[]).await;
        let copy = outage.first().copy_files();
        outage.writer.write(10).await;
        outage.first().stop().await;
        outage.first().disk.files = copy;
        outage.expect_no_loss().await;
    });
}

/// The generation of the directory has not changed, so only a comparison of the logs reveals the loss.
#[test]
#[ignore = "slow"]
fn a_directory_that_is_restored_after_a_kill_loses_the_election() {
    for_each_seed(0..2, || async {
        let mut outage = Outage::prepare(&[]).await;
        for earlier in [SECOND, FIRST] {
            let copy = outage.first().copy_files();
            outage.writer.write(10).await;
            outage.first().kill();
            outage.first().disk.files = copy;
            outage.start_only(earlier).await;
            sleep(millis(300..1000)).await;
            outage.cluster.expect_recovery().await;
        }
        outage.writer.finish().await;
    });
}

#[test]
#[ignore = "slow"]
fn a_log_that_has_lost_its_tail_does_not_lead() {
    for_each_seed(0..2, || async {
        let mut outage = Outage::prepare(&[]).await;
        outage.first().stop().await;
        let path = Path::new(LOG_DIRECTORY).join("orders-0/00000000000000000000.log");
        let segment = outage.first().disk.files.open(&path, OpenMode::ReadWrite).unwrap();
        segment.set_length(random_range(..segment.length().unwrap())).unwrap();
        segment.sync_data().unwrap();
        outage.expect_no_loss().await;
    });
}

#[test]
#[ignore = "slow"]
fn a_throttled_follower_catches_up_at_its_rate() {
    for_each_seed(0..1, || async {
        let mut cluster = Cluster::start(Layout::Combined { nodes: 3, controllers: 1 }, &[]).await;
        let mut writer = Writer::new(&cluster, "orders", &[1, 2, 3], Acks::All, &[]).await;
        writer.value_bytes = 4000;
        for (side, throttled, follower) in [("leader", 1, 2), ("follower", 3, 3)] {
            let set = async |kind, name: String, key: &str, value: &str| {
                let change = ConfigChange::Set(format!("{side}.replication.throttled.{key}"), value.to_owned());
                cluster.admin().alter_configs(&ConfigResource { kind, name }, &[change]).await.unwrap();
            };
            set(ResourceKind::Topic, "orders".to_owned(), "replicas", "*").await;
            set(ResourceKind::Broker, throttled.to_string(), "rate", "100000").await;
            cluster.node(follower).kill();
            writer.write(100).await;
            let started = uptime();
            cluster.node(follower).start();
            writer.expect_state(Duration::from_secs(10), |state| state.isr.len() == 3).await;
            assert!(uptime() - started > Duration::from_secs(2), "the {side} has ignored its quota");
            let unset = ConfigChange::Delete(format!("{side}.replication.throttled.replicas"));
            let topic = ConfigResource { kind: ResourceKind::Topic, name: "orders".to_owned() };
            cluster.admin().alter_configs(&topic, &[unset]).await.unwrap();
        }
        writer.finish().await;
    });
}
