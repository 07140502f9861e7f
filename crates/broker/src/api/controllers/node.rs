use std::sync::{Arc, OnceLock};

use raftsman_env::runtime::Handle;
use raftsman_net::ResponseBudget;
use raftsman_protocol::ApiKey;
use raftsman_types::{BrokerId, IncarnationId, Uuid};

use super::APIS;
use crate::api::Node;
use crate::cluster::{BrokerStatus, ControllerClient, MetadataCache};
use crate::config::{BrokerConfig, NodeServices};
use crate::metrics::RequestMetrics;

/// The budget for the responses that clients have not read yet.
const RESPONSE_BYTES: usize = 16 << 20;

/// The state that a controller needs to serve Kafka protocol requests.
pub struct ControllerNode {
    config: BrokerConfig,
    services: NodeServices,
    metadata: MetadataCache,
    controller: OnceLock<ControllerClient>,
    requests: RequestMetrics,
    pub(super) responses: Arc<ResponseBudget>,
}

impl ControllerNode {
    /// Creates the node. `metadata` must receive the images that the controller applies, and
    /// `config.controller_endpoints` must list this controller first.
    pub fn new(config: BrokerConfig, services: NodeServices, metadata: MetadataCache) -> ControllerNode {
        ControllerNode {
            config,
            services,
            metadata,
            controller: OnceLock::new(),
            requests: RequestMetrics::default(),
            responses: ResponseBudget::new(RESPONSE_BYTES),
        }
    }

    /// Whether this controller has joined a cluster, which is the case once its metadata has a cluster id.
    pub(super) fn is_in_cluster(&self) -> bool {
        self.metadata.load().cluster_id.is_some()
    }
}

impl Node for ControllerNode {
    fn is_controller(&self) -> bool {
        true
    }

    fn config(&self) -> &BrokerConfig {
        &self.config
    }

    fn services(&self) -> &NodeServices {
        &self.services
    }

    fn metadata(&self) -> &MetadataCache {
        &self.metadata
    }

    /// Returns the client for the active controller. The first call creates the client on the current tokio runtime.
    /// That is also the runtime of all later requests, because a controller has only one network thread.
    fn controller(&self) -> &ControllerClient {
        self.controller.get_or_init(|| {
            // `ControllerClient` needs a `BrokerStatus`. This node is not a broker, so it passes a placeholder.
            let broker_status =
                BrokerStatus::new(BrokerId::NONE, IncarnationId(Uuid::ZERO), self.config.cluster_id.clone());
            let endpoints = self.config.controller_endpoints.clone();
            let security = self.config.controller_security.clone();
            let session_timeout = std::time::Duration::from_millis(self.config.session_timeout_ms);
            ControllerClient::new(
                Handle::current(),
                Arc::new(broker_status),
                Default::default(),
                endpoints,
                security,
                session_timeout,
            )
        })
    }

    fn cluster_id(&self) -> Option<Arc<str>> {
        self.metadata.load().cluster_id.clone()
    }

    fn apis(&self, _lists_extensions: bool) -> Vec<(ApiKey, i16, i16)> {
        APIS.iter().map(|api| (api.key, api.min_version, api.max_version)).collect()
    }

    fn requests(&self) -> &RequestMetrics {
        &self.requests
    }
}
