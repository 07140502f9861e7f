use std::sync::{Arc, Weak};
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::time::{Instant, timeout};
use raftsman_metadata::{BrokerState, DemotionCause, MetadataImage};
use raftsman_types::BrokerId;
use tokio::sync::watch;

use crate::decide::{RepairPhase, RepairReport};
use crate::health::ControllerHealth;
use crate::raft::{Quorum, RaftMeasures, Restoration};
use crate::readiness::Recovery;
use crate::service::BalancerStatus;

/// How long to wait for Raft's metrics. A timeout is needed because Raft does not respond while its disk hangs.
const RAFT_TIMEOUT: Duration = Duration::from_millis(100);

/// Collects the metrics of a running controller, without keeping the controller alive.
#[derive(Debug, Clone)]
pub struct ControllerMetrics {
    quorum: Weak<Quorum>,
    health: watch::Receiver<ControllerHealth>,
    recovery: Arc<Mutex<Recovery>>,
    balancer: BalancerStatus,
}

#[derive(Debug, Clone)]
pub struct ControllerMeasures {
    pub health: ControllerHealth,
    /// Raft's metrics, or `None` if Raft did not respond in time.
    pub raft: Option<RaftMeasures>,
    pub cluster: ClusterMeasures,
    pub unclean_elections: u64,
    /// The used part of this node's `partitions.max.bytes`.
    pub partition_bytes: u64,
    pub partition_budget: Option<u64>,
}

/// Cluster-wide broker, topic and partition metrics, computed from the metadata image.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterMeasures {
    pub active_brokers: usize,
    pub fenced_brokers: usize,
    /// Each registered broker, with the reason for its demotion, or `None` if it is not demoted.
    pub demotions: Vec<(BrokerId, Option<DemotionCause>)>,
    pub maintenance: Vec<BrokerId>,
    pub broken_links: usize,
    pub topics: usize,
    pub partitions: usize,
    /// Partitions without a leader.
    pub offline_partitions: usize,
    /// Partitions that are not led by their preferred replica.
    pub imbalanced_partitions: usize,
}

impl ControllerMetrics {
    pub(crate) fn new(
        quorum: Weak<Quorum>,
        health: watch::Receiver<ControllerHealth>,
        recovery: Arc<Mutex<Recovery>>,
        balancer: BalancerStatus,
    ) -> ControllerMetrics {
        ControllerMetrics { quorum, health, recovery, balancer }
    }

    /// The quorum's members, with the hosts and ports that they have reported.
    pub fn member_addresses(&self) -> Vec<(BrokerId, String, u16)> {
        let members = self.quorum.upgrade().map(|quorum| quorum.node.members()).unwrap_or_default();
        members.into_iter().map(|member| (member.node_id, member.host, member.port)).collect()
    }

    /// Returns the broker and the cause if the balancer could not learn the sizes of a broker's replicas.
    pub fn why_balancer_lacks_sizes(&self) -> Option<String> {
        self.balancer.survey_failure()
    }

    /// The state of the repair for each broker that has been down for a while. Only the active controller has any.
    pub fn repairs(&self) -> Vec<RepairReport> {
        let mut reports = self.balancer.repairs();
        let image = (!reports.is_empty()).then(|| self.image()).flatten().unwrap_or_default();
        let is_active = self.health.borrow().is_active;
        reports.retain(|it| is_active && image.broker(it.broker).is_some() && !image.is_active(it.broker));
        // The broker may have returned and received replicas since the report.
        let has_replicas =
            |id| image.topics.values().flat_map(|it| it.partitions.values()).any(|it| it.has_replica(id));
        reports.retain(|it| it.phase != RepairPhase::Complete || !has_replicas(it.broker));
        reports
    }

    /// Returns the controller's metadata image, or `None` if the controller has stopped. The image is empty until the
    /// controller has caught up with the quorum.
    pub fn image(&self) -> Option<MetadataImage> {
        Some(self.quorum.upgrade()?.node.current_image())
    }

    /// Returns the reason if this controller should be a voter but is not voting.
    pub fn why_not_voting(&self) -> Option<&'static str> {
        self.quorum.upgrade().map_or(Some("it has stopped"), |quorum| quorum.verification.why_not_voting())
    }

    /// Whether this controller leads the quorum, or has just heard from its leader.
    pub fn has_leader(&self) -> bool {
        self.quorum.upgrade().is_some_and(|quorum| quorum.verification.has_leader())
    }

    /// Whether this controller's last outage ended so long ago that unreachable brokers know that they are fenced.
    pub fn has_recovered(&self) -> bool {
        self.recovery.lock().has_ended(Instant::now())
    }

    /// How long the current flush of the metadata store has been running. Zero if there is none.
    pub fn flush_duration(&self) -> Duration {
        self.quorum.upgrade().map_or(Duration::ZERO, |quorum| quorum.node.flush_duration())
    }

    /// The error of the last attempt to write a metadata snapshot, while it is being retried.
    pub fn snapshot_failure(&self) -> Option<String> {
        self.quorum.upgrade()?.node.snapshot_failure()
    }

    pub fn last_restoration(&self) -> Option<Restoration> {
        self.quorum.upgrade()?.node.last_restoration()
    }

    /// Collects the current metrics. Returns `None` if the controller has stopped.
    pub async fn measure(&self) -> Option<ControllerMeasures> {
        let quorum = self.quorum.upgrade()?;
        let raft = timeout(RAFT_TIMEOUT, quorum.node.measure()).await.ok().flatten();
        let image = quorum.node.feed().image();
        Some(ControllerMeasures {
            health: self.health.borrow().clone(),
            raft,
            cluster: ClusterMeasures::of(&image),
            partition_bytes: image.partition_bytes(quorum.node.node_id()),
            partition_budget: image.partition_budget(quorum.node.node_id(), quorum.node.limits),
            unclean_elections: quorum.node.unclean_elections.get(),
        })
    }
}

impl ClusterMeasures {
    fn of(image: &MetadataImage) -> ClusterMeasures {
        let fenced = image.brokers.values().filter(|broker| broker.state == BrokerState::Fenced).count();
        let mut measures = ClusterMeasures {
            active_brokers: image.brokers.len() - fenced,
            fenced_brokers: fenced,
            demotions: image.brokers.keys().map(|id| (*id, image.demotions.get(id).map(|it| it.cause))).collect(),
            maintenance: image.maintenance.iter().copied().collect(),
            broken_links: image.broken_links().count(),
            topics: image.topics.len(),
            ..ClusterMeasures::default()
        };
        for partition in image.topics.values().flat_map(|topic| topic.partitions.values()) {
            measures.partitions += 1;
            measures.offline_partitions += usize::from(partition.leader.is_none());
            measures.imbalanced_partitions += usize::from(partition.leader != partition.preferred_replica());
        }
        measures
    }
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::{PartitionImage, TopicImage};
    use raftsman_types::TopicId;

    use super::*;

    #[test]
    fn partitions_are_counted_by_their_leaders() {
        let led_by = |leader: Option<i32>| {
            Arc::new(PartitionImage {
                replicas: vec![BrokerId(1), BrokerId(2)],
                leader: leader.map(BrokerId),
                ..Default::default()
            })
        };
        let partitions = [(0, led_by(Some(1))), (1, led_by(Some(2))), (2, led_by(None))].into_iter().collect();
        let topic = TopicImage { id: TopicId::ZERO, name: "t".into(), partitions };
        let mut image = MetadataImage::default();
        image.topics.insert(topic.id, Arc::new(topic));
        let expected = ClusterMeasures {
            topics: 1,
            partitions: 3,
            offline_partitions: 1,
            imbalanced_partitions: 2,
            ..Default::default()
        };
        assert_eq!(ClusterMeasures::of(&image), expected);
    }
}
