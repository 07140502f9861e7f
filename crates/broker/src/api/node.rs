use std::sync::Arc;

use raftsman_protocol::ApiKey;

use crate::cluster::{ControllerClient, MetadataCache};
use crate::config::{BrokerConfig, NodeServices};
use crate::metrics::RequestMetrics;

/// The interface shared by brokers and controllers. A handler that needs only this trait can run on either.
pub trait Node {
    /// Whether the node serves this listener as a controller rather than as a broker.
    fn is_controller(&self) -> bool {
        false
    }
    fn config(&self) -> &BrokerConfig;
    fn services(&self) -> &NodeServices;
    fn metadata(&self) -> &MetadataCache;
    /// Returns the client that sends requests to the active controller.
    fn controller(&self) -> &ControllerClient;
    /// The cluster's id, once it is known.
    fn cluster_id(&self) -> Option<Arc<str>>;
    /// The APIs that this listener serves, with their lowest and highest versions.
    fn apis(&self, lists_extensions: bool) -> Vec<(ApiKey, i16, i16)>;
    /// Returns the request metrics of this listener.
    fn requests(&self) -> &RequestMetrics;
}
