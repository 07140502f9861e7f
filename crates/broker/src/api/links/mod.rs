//! The handlers of Raftsman's cluster link APIs, and the adapter through which `raftsman-link` sends requests to the
//! local cluster.

pub(super) mod alter;
pub(super) mod commit_offsets;
pub(super) mod describe;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use raftsman_coordinator::groups::Groups;
use raftsman_env::runtime::BoxFuture;
use raftsman_link::{ClusterError, CredentialSettings, LinkHost, LinkService, LocalCluster, Protection};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_link::{AlterLinkRequest, AlterLinkResponse};
use raftsman_protocol::messages::commit_link_offsets::{CommitLinkOffsetsRequest, CommitLinkOffsetsResponse};
use raftsman_protocol::messages::describe_links::{DescribeLinksRequest, DescribeLinksResponse};
use raftsman_protocol::messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use raftsman_replica_manager::ReplicaManager;
use raftsman_settings::node;
use raftsman_types::{BrokerId, Caller, ErrorCode, Offset};

use super::admin::forward::ask_controller;
use crate::cluster::{ControllerClient, MetadataCache};
use crate::config::{BrokerConfig, NodeServices};
use crate::coordinator::leader_of;
use crate::peers::Peers;

const LIST_OFFSETS_VERSION: i16 = 7;
const EARLIEST_TIMESTAMP: i64 = -2;
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);
const WRITE_TIMEOUT: Duration = Duration::from_secs(15);

pub(crate) fn link_service(
    config: &BrokerConfig,
    services: &NodeServices,
    metadata: &MetadataCache,
    replicas: &ReplicaManager,
    controller: &ControllerClient,
    peers: Peers,
) -> LinkService {
    let sync_interval_ms = node::LINK_SYNC_INTERVAL_MS.value_in(&config.raw).unwrap_or_default();
    LinkService::new(LinkHost {
        node_id: config.node_id,
        sync_interval: Duration::from_millis(sync_interval_ms.unsigned_abs().into()),
        credentials: CredentialSettings {
            config_dir: node::LINK_CONFIG_DIR.set_in(&config.raw).map(PathBuf::from),
            key: node::LINK_CREDENTIALS_KEY.set_in(&config.raw),
            old_key: node::LINK_CREDENTIALS_OLD_KEY.set_in(&config.raw),
        },
        protection: Protection {
            requires_authentication: config.listeners.iter().any(|it| it.security.requires_authentication()),
            enforces_acls: config.authorizer.is_enforcing(),
            allows_if_no_acl: config.authorizer.settings().is_some_and(|it| it.allows_if_no_acl),
        },
        images: metadata.subscribe(),
        replicas: replicas.clone(),
        cluster: Box::new(OwnCluster { metadata: metadata.clone(), controller: controller.clone(), peers }),
        conditions: services.conditions.clone(),
    })
}

struct OwnCluster {
    metadata: MetadataCache,
    controller: ControllerClient,
    peers: Peers,
}

fn check(code: i16, message: Option<&str>) -> Result<(), ClusterError> {
    match ErrorCode::from_code(code) {
        ErrorCode::None => Ok(()),
        code => Err(ClusterError::Rejected { code, message: message.unwrap_or(code.name()).to_owned() }),
    }
}

fn no_response(error: impl std::error::Error + Send + Sync + 'static) -> ClusterError {
    ClusterError::NoResponse(Arc::new(error))
}

impl LocalCluster for OwnCluster {
    fn alter(&self, request: AlterLinkRequest) -> BoxFuture<'_, Result<AlterLinkResponse, ClusterError>> {
        Box::pin(async move {
            let asked = ask_controller(&self.controller, &Caller::NODE, false, &request, 0, WRITE_TIMEOUT).await;
            let (response, version) = asked.map_err(no_response)?.map_err(|it| ClusterError::Rejected {
                code: it.code,
                message: it.message.map_or_else(|| it.code.to_string(), String::from),
            })?;
            self.metadata.wait_for_version(version, WRITE_TIMEOUT).await;
            check(response.error_code, response.error_message.as_deref()).map(|()| response)
        })
    }

    fn describe(
        &self,
        broker: BrokerId,
        request: DescribeLinksRequest,
    ) -> BoxFuture<'_, Result<DescribeLinksResponse, ClusterError>> {
        Box::pin(async move {
            let response = self.peers.ask(broker, &request, 0, REPORT_TIMEOUT).await.map_err(no_response)?;
            check(response.error_code, None).map(|()| response)
        })
    }

    fn commit(
        &self,
        broker: BrokerId,
        request: CommitLinkOffsetsRequest,
    ) -> BoxFuture<'_, Result<CommitLinkOffsetsResponse, ClusterError>> {
        Box::pin(async move {
            let response = self.peers.ask(broker, &request, 0, WRITE_TIMEOUT).await.map_err(no_response)?;
            check(response.error_code, None).map(|()| response)
        })
    }

    fn group_coordinator(&self, group_id: &str) -> Option<BrokerId> {
        leader_of::<Groups>(&self.metadata.load(), group_id)
    }

    fn log_start(&self, leader: BrokerId, name: Str, partition_index: i32) -> BoxFuture<'_, Option<Offset>> {
        Box::pin(async move {
            let partitions =
                vec![ListOffsetsPartition { partition_index, timestamp: EARLIEST_TIMESTAMP, ..Default::default() }];
            let topics = vec![ListOffsetsTopic { name, partitions }];
            let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
            let response = self.peers.ask(leader, &request, LIST_OFFSETS_VERSION, REPORT_TIMEOUT).await.ok()?;
            response.topics.first()?.partitions.first().filter(|it| it.error_code == 0).map(|it| it.offset)
        })
    }
}
