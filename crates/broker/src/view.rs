//! What the console, the REST proxy and the schema registry's listener may use of their broker. They do everything
//! else as Kafka clients, so that the same rules apply to them as to any other client.

use std::sync::Arc;

use raftsman_replica_manager::{ConsumerLag, DeletionGuard, ReplicaManager};
use raftsman_types::{Offset, TopicIdPartition};

use crate::api::BrokerState;
use crate::cluster::{BrokerStatus, MetadataCache};
use crate::config::BrokerConfig;
use crate::peers::Consoles;
use crate::schemas::SchemaService;

#[derive(Clone)]
pub struct BrokerView {
    pub config: Arc<BrokerConfig>,
    pub status: Arc<BrokerStatus>,
    pub metadata: MetadataCache,
    pub replicas: ReplicaView,
    pub schemas: SchemaService,
    pub consoles: Consoles,
    /// Knows the time that the cluster trusts.
    pub clock: Arc<dyn DeletionGuard>,
}

impl BrokerView {
    pub(crate) fn of(state: &BrokerState) -> BrokerView {
        BrokerView {
            config: state.config.clone(),
            status: state.broker_status.clone(),
            metadata: state.metadata.clone(),
            replicas: ReplicaView::new(state.replicas.clone()),
            schemas: state.schemas.clone(),
            consoles: state.consoles.clone(),
            clock: state.deletion.status.clone(),
        }
    }
}

/// The read-only part of a [`ReplicaManager`], which documents the methods.
#[derive(Clone)]
pub struct ReplicaView(ReplicaManager);

impl ReplicaView {
    pub fn new(replicas: ReplicaManager) -> ReplicaView {
        ReplicaView(replicas)
    }

    pub fn is_in_contact(&self) -> bool {
        self.0.is_in_contact()
    }

    pub async fn wait_for_contact(&self, in_contact: bool) {
        self.0.wait_for_contact(in_contact).await;
    }

    pub async fn consumer_lag(&self, positions: Vec<(TopicIdPartition, Offset)>) -> Vec<Option<ConsumerLag>> {
        self.0.consumer_lag(positions).await
    }
}
