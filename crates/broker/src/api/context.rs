use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use raftsman_link::LinkService;
use raftsman_metadata::{MetadataImage, Right};
use raftsman_net::{Peer, ResponseBudget};
use raftsman_protocol::{ApiKey, Str};
use raftsman_types::{Caller, Principal};

use super::advertised_hosts::AdvertisedHosts;
use super::blocked_offsets::BlockedOffsets;
use super::connection_state::ConnectionState;
use super::fetch_sessions::FetchSessions;
use crate::clients::Clients;
use crate::cluster::{BrokerStatus, ControllerClient, MetadataCache, ProducerIds};
use crate::config::{BrokerConfig, NodeServices};
use crate::coordinator::{CoordinatorService, MarkerWriter, RequestContext, ShareStateService, TransactionService};
use crate::deletion::Deletion;
use crate::metrics::RequestMetrics;
use crate::quotas::{CallerQuotas, ClientQuotas};
use crate::schemas::SchemaService;
use crate::share::ShareService;
use crate::steering::{Library, Prompts};
use crate::telemetry::ClientMetrics;
use raftsman_replica_manager::ReplicaManager;

/// The context passed to every request handler. `S` is the state of the broker or controller that serves the request.
pub struct Context<S = BrokerState> {
    pub api: ApiKey,
    pub caller: Caller,
    /// The permissions that the handler may check, as declared in the API registry. Debug builds panic on any other
    /// check.
    pub permissions: &'static [Right],
    pub peer: Arc<Peer>,
    pub connection: Arc<ConnectionState>,
    /// Whether a failure of this request is in the connection's activity.
    pub has_failed: AtomicBool,
    pub quotas: CallerQuotas,
    pub state: Arc<S>,
}

impl Context {
    pub(super) fn advertised_hosts(&self, image: &MetadataImage) -> AdvertisedHosts<'_> {
        AdvertisedHosts::new(&self.state.config, &self.peer, image)
    }

    pub(super) fn library(&self) -> &'static Library {
        let unnamed = || Library::of_client_id(self.caller.client_id.as_deref().unwrap_or_default());
        self.connection.software.get().map_or_else(unnamed, |software| software.library)
    }

    /// Records a completed change in the audit log. `change` returns the description of the change.
    pub(super) fn audit(&self, change: impl FnOnce() -> String) {
        crate::audit::write(&self.caller, "changed", change);
    }

    /// Describes the request's sender for a coordinator.
    pub fn request_context(&self, version: i16) -> RequestContext {
        RequestContext {
            version,
            principal: self.caller.principal.clone(),
            client_id: self.caller.client_id.as_deref().map(Str::copy_from).unwrap_or_default(),
            client_host: Str::from(format!("/{}", self.peer.address.ip())),
            connected_at: (self.caller.principal != Principal::Node).then(|| self.opened_at()),
            keeps_positions: self.library().keeps_positions,
        }
    }
}

/// The parts of a broker that handlers use.
pub struct BrokerState {
    pub config: Arc<BrokerConfig>,
    pub services: NodeServices,
    /// This broker's id and epoch, and whether it is fenced.
    pub broker_status: Arc<BrokerStatus>,
    pub metadata: MetadataCache,
    /// Sends requests to the active controller.
    pub controller: ControllerClient,
    pub producer_ids: Arc<ProducerIds>,
    pub replicas: ReplicaManager,
    pub deletion: Deletion,
    pub peers: crate::peers::Peers,
    pub consoles: crate::peers::Consoles,
    pub prompts: Prompts,
    pub fetch_sessions: FetchSessions,
    pub blocked_offsets: BlockedOffsets,
    /// The memory budget that limits the total size of the responses that clients have not read yet.
    pub responses: Arc<ResponseBudget>,
    /// The metrics that clients report.
    pub client_metrics: ClientMetrics,
    pub coordinator: CoordinatorService,
    /// The transaction coordinator. It also sends requests to the transaction coordinators on other brokers.
    pub transactions: TransactionService,
    /// Writes markers that end transactions.
    pub markers: MarkerWriter,
    /// The share coordinator. It also sends requests to the share coordinators on other brokers.
    pub share_states: ShareStateService,
    /// Serves share consumers from the partitions that this broker leads, and tracks the delivery state of their
    /// records.
    pub share: ShareService,
    pub schemas: SchemaService,
    pub links: LinkService,
    pub lag_memory: crate::lag::LagMemory,
    pub quotas: Arc<ClientQuotas>,
    pub requests: RequestMetrics,
    pub clients: Arc<Clients>,
}
