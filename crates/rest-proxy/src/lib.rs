//! Confluent's REST Proxy, served at `http.proxy.listener`: records are written and read over HTTP.
//!
//! The proxy is a Kafka client that names its caller to the brokers, so the caller's ACLs and
//! quotas apply. Its routes, and the permissions that are checked before them, are in
//! `router`.
//!
//! Reading order: `call` (a request and its user), `users`, `json` and `fields` (bodies), then
//! `produce`, `consume`, `metadata` or `clusters`.

mod browsers;
mod call;
mod clusters;
mod consume;
mod fields;
mod headers;
pub mod json;
mod listener;
mod media;
mod metadata;
mod produce;
mod response;
mod router;
mod users;

use std::sync::Arc;
use std::time::Duration;

use raftsman_broker::BrokerView;
use raftsman_broker::cluster::{BrokerStatus, MetadataCache};
use raftsman_broker::config::BrokerConfig;
use raftsman_broker::schemas::SchemaService;
use raftsman_client::RecordClock;
use raftsman_config::ProxyOptions;
use raftsman_env::time::sleep;
use raftsman_http::ProxyMetrics;
use raftsman_http::passwords::ApiAuthenticator;

use self::consume::Instances;
pub use self::listener::start;
pub use self::router::proxy_routes;
use self::users::Users;

/// The state of all handlers.
pub(crate) struct Proxy {
    options: ProxyOptions,
    /// The inter-broker listener of this node.
    bootstrap: String,
    config: Arc<BrokerConfig>,
    metadata: MetadataCache,
    broker_status: Arc<BrokerStatus>,
    schemas: SchemaService,
    record_clock: RecordClock,
    /// `None` if clients need no login.
    pub authenticator: Option<ApiAuthenticator>,
    users: Users,
    instances: Instances,
    pub metrics: ProxyMetrics,
}

impl Proxy {
    pub fn new(broker: &BrokerView, bootstrap: String, needs_authentication: bool, options: ProxyOptions) -> Proxy {
        Proxy {
            options,
            bootstrap,
            config: broker.config.clone(),
            metadata: broker.metadata.clone(),
            broker_status: broker.status.clone(),
            schemas: broker.schemas.clone(),
            record_clock: raftsman_http::record_clock(broker),
            authenticator: needs_authentication.then(|| ApiAuthenticator::new(broker)),
            users: Users::default(),
            instances: Instances::default(),
            metrics: ProxyMetrics::default(),
        }
    }

    /// Ends the consumer instances. The broker has to run until this returns.
    pub async fn stop(&self) {
        self.instances.stop().await;
    }

    /// Closes the connections of users who have left. It never returns.
    pub async fn expire_users(&self) {
        loop {
            sleep(Duration::from_secs(60)).await;
            self.users.expire();
        }
    }
}
