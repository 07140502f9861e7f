use raftsman_controller::{ClusterMeasures, ControllerMeasures};
use raftsman_metadata::{DemotionCause, SlowResource};

use super::page::Page;
use super::table::*;

pub(super) fn write(page: &mut Page, controller: &ControllerMeasures) {
    let health = &controller.health;
    page.value(&ACTIVE_CONTROLLER, u8::from(health.is_active));
    // Only the active controller reports these. The others report zeros, so that sums and maxima
    // over all nodes are right.
    let cluster = if health.is_active { controller.cluster.clone() } else { ClusterMeasures::default() };
    page.value(&ACTIVE_BROKERS, cluster.active_brokers);
    page.value(&FENCED_BROKERS, cluster.fenced_brokers);
    page.value(&BROKEN_LINKS, cluster.broken_links);
    for (broker, cause) in &cluster.demotions {
        for name in DemotionCause::NAMES {
            page.sample(&DEMOTED, [broker.0.into(), name.into()], u8::from(cause.is_some_and(|it| it.name() == name)));
        }
        page.sample(&DEMOTED, [broker.0.into(), "maintenance".into()], u8::from(cluster.maintenance.contains(broker)));
    }
    for controller in cluster.maintenance.iter().filter(|id| cluster.demotions.iter().all(|(broker, _)| broker != *id))
    {
        page.sample(&DEMOTED, [controller.0.into(), "maintenance".into()], 1u8);
    }
    for (broker, cause) in &cluster.demotions {
        let slowness = cause.and_then(DemotionCause::slowness);
        for (resource, name) in [(SlowResource::Disk, "disk"), (SlowResource::Cpu, "cpu")] {
            let delay_ms = slowness.filter(|it| it.resource == resource).map_or(0, |it| it.delay_ms);
            page.sample(&DEMOTION_DELAY, [broker.0.into(), name.into()], f64::from(delay_ms) / 1000.0);
        }
    }
    page.value(&TOPICS, cluster.topics);
    page.value(&CLUSTER_PARTITIONS, cluster.partitions);
    page.value(&OFFLINE_PARTITIONS, cluster.offline_partitions);
    page.value(&IMBALANCED, cluster.imbalanced_partitions);
    page.value(&UNCLEAN_ELECTIONS, controller.unclean_elections);
    page.value(&RAFT_LEADER, health.active_controller.map_or(-1, |id| id.0));
    if let Some(raft) = &controller.raft {
        page.value(&ELECTIONS, raft.elections);
        page.value(&RAFT_TERM, raft.term);
        page.value(&RAFT_END, raft.last_index + 1);
        page.value(&RAFT_COMMITTED, raft.committed_index + 1);
        page.value(&RAFT_APPLIED, raft.applied_index);
    }
}
