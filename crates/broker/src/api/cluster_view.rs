use std::cell::Cell;
use std::sync::Arc;

use raftsman_metadata::{BrokerRegistration, BrokerState, Listener, MetadataImage, PartitionImage};
use raftsman_types::{BrokerId, ErrorCode, TopicIdPartition};

use crate::api::Context;
use crate::api::advertised_hosts::AdvertisedHosts;
use crate::steering::Leadership;
use raftsman_replica_manager::ReplicaManager;

/// The cluster as shown to a client, with the broker addresses of the client's listener. If this broker may have lost a
/// partition's leadership, the partition is shown without a leader, so that clients are not sent to a stale leader.
pub(crate) struct ClusterView<'a> {
    image: &'a MetadataImage,
    listener: Arc<str>,
    pub(super) hosts: AdvertisedHosts<'a>,
    this_broker: BrokerId,
    replicas: ReplicaManager,
    /// Whether this broker can forward requests to a controller.
    in_contact: bool,
    /// What this broker can do without a controller for the partitions that have been looked up.
    pub(super) leadership: Cell<Leadership>,
}

/// The leader to report to a client, or the error if there is none.
pub(crate) struct VisibleLeader {
    pub(crate) error: ErrorCode,
    pub(crate) id: BrokerId,
}

impl<'a> ClusterView<'a> {
    pub(crate) fn new(ctx: &'a Context, image: &'a MetadataImage) -> ClusterView<'a> {
        let state = &ctx.state;
        ClusterView {
            image,
            listener: ctx.peer.listener.clone(),
            hosts: ctx.advertised_hosts(image),
            this_broker: state.broker_status.node_id,
            replicas: state.replicas.clone(),
            in_contact: state.replicas.is_in_contact(),
            leadership: Cell::default(),
        }
    }

    /// Returns the unfenced brokers, with their addresses on the client's listener.
    pub(crate) fn brokers(&self) -> impl Iterator<Item = (&'a BrokerRegistration, &'a Listener)> + '_ {
        self.image.brokers.values().filter_map(|broker| self.endpoint(broker))
    }

    /// Returns the fenced brokers, with their addresses on the client's listener.
    pub(crate) fn fenced_brokers(&self) -> impl Iterator<Item = (&'a BrokerRegistration, &'a Listener)> + '_ {
        let fenced = self.image.brokers.values().filter(|broker| !self.is_alive(broker.id));
        fenced.filter_map(|broker| Some((&**broker, broker.listener(&self.listener)?)))
    }

    /// Returns the broker that tools show as the controller: the one on the active controller's node, if there is one.
    pub(crate) fn controller(&self) -> BrokerId {
        self.forwarding_broker([self.image.controller.map(|(id, _)| id), Some(self.this_broker)])
    }

    /// Returns the broker that the client should send admin requests to, which is this broker if possible. librdkafka
    /// looks the controller up again only after it has lost its last connection. If another broker were returned,
    /// librdkafka would keep trying that broker after it has failed.
    pub(crate) fn admin_target(&self) -> BrokerId {
        self.forwarding_broker([Some(self.this_broker), self.image.controller.map(|(id, _)| id)])
    }

    /// Returns the first of `preferred` that can forward requests to a controller, or else any such broker.
    fn forwarding_broker(&self, preferred: [Option<BrokerId>; 2]) -> BrokerId {
        let can_forward = |id: &BrokerId| self.in_contact || *id != self.this_broker;
        let able: Vec<BrokerId> = self.brokers().map(|(broker, _)| broker.id).filter(can_forward).collect();
        preferred.into_iter().flatten().find(|id| able.contains(id)).or(able.first().copied()).unwrap_or(BrokerId::NONE)
    }

    pub(crate) fn is_alive(&self, id: BrokerId) -> bool {
        self.image.broker(id).is_some_and(|broker| broker.state != BrokerState::Fenced)
    }

    fn endpoint(&self, broker: &'a Arc<BrokerRegistration>) -> Option<(&'a BrokerRegistration, &'a Listener)> {
        let listener = broker.listener(&self.listener)?;
        self.is_alive(broker.id).then_some((broker, listener))
    }

    /// Returns a partition's leader, or an error code if there is no leader that the client can reach.
    pub(crate) fn leader(&self, at: TopicIdPartition, partition: &PartitionImage) -> VisibleLeader {
        let nobody = |error| VisibleLeader { error, id: BrokerId::NONE };
        let own = partition.leader.filter(|leader| *leader == self.this_broker);
        let certainty = own.and_then(|_| self.replicas.certainty_without_controller(at));
        let leadership = certainty.map(Leadership::from).unwrap_or_default();
        self.leadership.update(|known| known.max(leadership));
        let Some(leader) = partition.leader.filter(|leader| self.is_alive(*leader) && leadership != Leadership::Lost)
        else {
            return nobody(ErrorCode::LeaderNotAvailable);
        };
        match self.image.broker(leader).and_then(|broker| broker.listener(&self.listener)) {
            Some(_) => VisibleLeader { error: ErrorCode::None, id: leader },
            None => nobody(ErrorCode::ListenerNotFound),
        }
    }

    /// Returns the broker ids of the replicas that are on a fenced broker or in a failed log directory.
    pub(crate) fn offline_replicas(&self, partition: &PartitionImage) -> Vec<i32> {
        let is_offline = |(index, id): &(usize, &BrokerId)| {
            let has_failed =
                |directory| self.image.broker(**id).is_some_and(|b| b.offline_directories.contains(directory));
            !self.is_alive(**id) || partition.directories.get(*index).is_some_and(has_failed)
        };
        partition.replicas.iter().enumerate().filter(is_offline).map(|(_, id)| id.0).collect()
    }
}

pub(crate) fn node_ids(ids: &[BrokerId]) -> Vec<i32> {
    ids.iter().map(|id| id.0).collect()
}
