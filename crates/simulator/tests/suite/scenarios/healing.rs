//! The balancer rebuilds the replicas of lost brokers, and racks are lost and maintained.
//! `cluster::invariants` checks that no move gives up a rack.

use std::time::Duration;

use raftsman_client::{MaintenanceAction, MaintenanceTarget, ResourceKind};
use raftsman_env::task::spawn_local;
use raftsman_env::time::sleep;
use raftsman_metadata::{MetadataImage, PartitionImage};
use raftsman_sim_env::{choose, for_each_seed, millis, one_in, uptime};
use raftsman_types::BrokerId;

use crate::cluster::{Cluster, Layout, NodeId, RECOVERY_LIMIT, rack_of};
use crate::faults::Fault;
use crate::workloads::{Operator, PREFERRED_RACKS, Progress, Records};

const TIMEOUT: Duration = Duration::from_secs(6);
/// A host without power closes no connection, so a waiting consumer notices nothing before this.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

async fn start() -> (Cluster, Progress, Records) {
    let timeout = TIMEOUT.as_millis().to_string();
    let settings = [("balancer.lost.broker.timeout.ms", &*timeout), ("balancer.enable", choose(&["true", "false"]))];
    let (mut cluster, progress) = (Cluster::start(Layout::ThreeRacks, &settings).await, Progress::default());
    let records = Records::start(&mut cluster, &progress, "orders", &[], REQUEST_TIMEOUT).await;
    (cluster, progress, records)
}

fn any_partition(image: &MetadataImage, matches: impl Fn(&PartitionImage) -> bool) -> bool {
    image.topics.values().flat_map(|topic| topic.partitions.values()).any(|partition| matches(partition))
}

fn has_replicas(image: &MetadataImage, id: NodeId) -> bool {
    any_partition(image, |partition| partition.has_replica(BrokerId(id)))
}

#[test]
#[ignore = "slow"]
fn two_brokers_are_lost_one_after_the_other() {
    for_each_seed(0..1, || async {
        let (mut cluster, progress, records) = start().await;
        let first = choose(&cluster.brokers());
        let machine = cluster.lose(first);
        sleep(TIMEOUT - Duration::from_secs(1)).await;
        assert!(cluster.image().balancer().repairs.is_empty() && has_replicas(&cluster.image(), first));
        cluster.inject_random_faults(&Fault::ALL, 1).await;
        cluster.await_metadata(|image| !has_replicas(image, first)).await;
        if one_in(2) {
            cluster.nodes.insert(first, machine);
        } else {
            cluster.admin().unregister_broker(first).await.unwrap();
        }
        cluster.expect_recovery().await;

        cluster.lose(choose(&Vec::from_iter((4..=6).filter(|id| id % 3 != first % 3))));
        progress.expect_for(TIMEOUT, Duration::from_secs(5)).await;
        cluster.expect_recovery().await;
        cluster.await_metadata(|image| !any_partition(image, PartitionImage::is_moving)).await;
        records.finish(&cluster).await;
        cluster.expect_agreement(cluster.partitions().await).await;
    });
}

#[test]
#[ignore = "slow"]
fn a_lost_rack_moves_nothing() {
    for_each_seed(0..1, || async {
        let (mut cluster, _, records) = start().await;
        let rack = choose(&[[1, 4], [2, 5], [3, 6]]);
        let machines = rack.map(|id| (id, cluster.lose(id)));
        sleep(2 * TIMEOUT + Duration::from_secs(10)).await;
        let is_outside = |state: &PartitionImage| rack.iter().all(|id| !state.has_replica(BrokerId(*id)));
        assert!(!any_partition(&cluster.image(), is_outside) && cluster.image().balancer().repairs.is_empty());
        cluster.nodes.extend(machines);
        cluster.expect_recovery().await;
        records.finish(&cluster).await;
    });
}

#[test]
#[ignore = "slow"]
fn three_steps_of_maintenance_restart_the_cluster_and_leaders_return_to_their_rack() {
    for_each_seed(0..1, || async {
        let (mut cluster, progress, records) = start().await;
        let preference = Some(choose(&["0", "1,2", "2+0"]));
        Operator::new(&cluster)
            .await
            .configure(ResourceKind::Topic, "orders", &[PREFERRED_RACKS], preference)
            .await
            .unwrap();
        let watching = spawn_local(async move { progress.expect_for(Duration::MAX / 2, Duration::from_secs(3)).await });
        for rack in [[1, 4], [2, 5], [3, 6]] {
            let (admin, target, started) = (cluster.admin(), MaintenanceTarget::Rack(rack_of(rack[0])), uptime());
            while let outcome = admin.alter_maintenance(&target, MaintenanceAction::Start).await
                && !outcome.as_ref().is_ok_and(|response| response.pending.is_none())
            {
                assert!(uptime() - started < RECOVERY_LIMIT, "{outcome:?}");
                sleep(millis(100..300)).await;
            }
            rack.into_iter().for_each(|id| cluster.inject(choose(&[Fault::Terminate, Fault::Kill]), id));
            sleep(millis(0..10_000)).await;
            cluster.expect_recovery().await;
            admin.alter_maintenance(&target, MaintenanceAction::Stop).await.unwrap();
        }
        cluster.expect_preferred_leaders().await;
        watching.abort();
        records.finish(&cluster).await;
    });
}
