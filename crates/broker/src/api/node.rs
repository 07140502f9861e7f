use std::sync::Arc;

use raftsman_protocol::ApiKey;

use super::registry::{APIS, Api};
use super::{BrokerState, groups, share};
use crate::cluster::{ControllerClient, MetadataCache};
use crate::config::BrokerConfig;
use crate::metrics::RequestMetrics;

/// What a node's broker and its controller have in common. Handlers that need only this can serve
/// both.
pub trait Node {
    /// Whether clients have connected to a controller.
    fn is_controller(&self) -> bool {
        false
    }
    fn config(&self) -> &BrokerConfig;
    fn metadata(&self) -> &MetadataCache;
    /// Sends requests to the active controller.
    fn controller(&self) -> &ControllerClient;
    /// The cluster's id, once it is known.
    fn cluster_id(&self) -> Option<Arc<str>>;
    /// The APIs that this listener serves, with their lowest and highest versions.
    fn apis(&self) -> Vec<(ApiKey, i16, i16)>;
    /// Counts the requests that this listener answers.
    fn requests(&self) -> &RequestMetrics;
}

impl Node for BrokerState {
    fn config(&self) -> &BrokerConfig {
        &self.config
    }

    fn metadata(&self) -> &MetadataCache {
        &self.metadata
    }

    fn controller(&self) -> &ControllerClient {
        &self.controller
    }

    fn cluster_id(&self) -> Option<Arc<str>> {
        self.standing.cluster_id()
    }

    fn apis(&self) -> Vec<(ApiKey, i16, i16)> {
        // Clients of both group protocols choose the new one if it is offered.
        let has_consumer_groups = groups::serves_consumer_groups(self);
        let has_share_groups = share::serves_share_groups(self);
        let has_streams_groups = groups::serves_streams_groups(self);
        let is_offered = |api: &&Api| match api.key {
            ApiKey::ConsumerGroupHeartbeat | ApiKey::ConsumerGroupDescribe => has_consumer_groups,
            ApiKey::ShareGroupHeartbeat
            | ApiKey::ShareGroupDescribe
            | ApiKey::ShareFetch
            | ApiKey::ShareAcknowledge
            | ApiKey::DescribeShareGroupOffsets
            | ApiKey::AlterShareGroupOffsets
            | ApiKey::DeleteShareGroupOffsets => has_share_groups,
            ApiKey::StreamsGroupHeartbeat
            | ApiKey::StreamsGroupDescribe
            | ApiKey::StreamsGroupTopologyDescriptionUpdate => has_streams_groups,
            _ => true,
        };
        APIS.iter().filter(is_offered).map(|api| (api.key, api.min_version, api.max_version)).collect()
    }

    fn requests(&self) -> &RequestMetrics {
        &self.requests
    }
}
