//! The balancer rebuilds the replicas of lost brokers. `cluster::invariants` checks that no move gives up a rack.

use std::time::Duration;

use raftsman_env::time::sleep;
use raftsman_metadata::{MetadataImage, PartitionImage};
use raftsman_sim_env::{choose, for_each_seed, one_in};
use raftsman_types::BrokerId;

use crate::cluster::{Cluster, Layout, NodeId};
use crate::faults::Fault;
use crate::workloads::{Progress, Records};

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
