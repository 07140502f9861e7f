//! The table of all APIs that this broker serves, and the steps that all their requests share.

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_env::time::Instant;
use raftsman_metadata::{Operation, Right};
use raftsman_net::panics::{contain, contain_future};
use raftsman_net::{Dispatched, Reply, ResponseFuture};
use raftsman_protocol::{AnyMessage, ApiKey, Frame, Reader, Request, RequestHeader, encode_response};

use super::authorize::Rejectable;
use super::{
    BrokerState, CloseReason, Context, HandlerResponse, Node, admin, cluster, data, groups, links, security, share,
    transactions,
};
use crate::cluster::{ControllerClient, MetadataCache};
use crate::config::BrokerConfig;
use crate::metrics::RequestMetrics;

/// The longest time for which a throttled connection is muted. The limit is needed because the broker does not notice a
/// disconnect or a raised quota while the connection is muted.
const MAX_MUTE: Duration = Duration::from_secs(300);

/// An entry of the API table, with the supported versions and the handler. `S` is the broker or controller state.
pub struct Api<S: 'static = BrokerState> {
    pub key: ApiKey,
    pub min_version: i16,
    pub max_version: i16,
    /// Whether a request may start while earlier requests of this API on the same connection are still running.
    pub(super) overlaps: bool,
    /// The permissions that the registry or the API's handler checks. Excludes those that the active controller checks
    /// for a forwarded request.
    pub(super) permissions: &'static [Right],
    pub(super) begin: Begin<S>,
}

/// Creates the future that serves a request.
type Begin<S> = fn(Arc<Context<S>>, Call) -> ResponseFuture;

/// A request whose header has been parsed and whose body is not decoded yet.
#[derive(Clone)]
pub(super) struct Call {
    pub(super) body: Reader,
    /// The size of the request with its header.
    pub(super) request_bytes: usize,
    pub(super) version: i16,
    pub(super) correlation_id: i32,
}

/// Declares an entry of the API table. An entry may start with a marker:
/// - `overlapping`: requests may run concurrently on one connection.
/// - `reading`: the handler changes no replicated state, so a panic in the handler is caught and closes only the
///   connection. Other handlers catch panics only in their read-only parts, such as the coordinator requests in
///   `Machine::only_reads`.
///
/// Every entry states the permissions that its request needs:
/// - `needs Read Group`: the registry checks this permission on the resource that the request names
///   ([`Rejectable`]), and calls the handler only if the caller has the permission.
/// - `asks [Read Topic, ..]`: the handler checks these permissions, because they depend on the request's items or come
///   after another check. Debug builds panic if the handler checks an unlisted permission. A test fails unless
///   `tests::rejections` shows a denial for each listed permission.
/// - `open`: this node checks no permission.
/// - `forwarded`: the active controller checks the permissions in its own table, `decide/admin/mod.rs`.
///   The controller also checks the requests that a handler forwards.
macro_rules! api {
    (forwarded $key:path, $versions:expr, $module:ident::$request:ident) => {
        api!($key, $versions, admin::forward::<raftsman_protocol::messages::$module::$request>, open)
    };
    (reading $key:path, $versions:expr, $handle:path, $($permissions:tt)+) => {
        api!(@permissions ($key, $versions, false, $crate::api::registry::reading) $handle, $($permissions)+)
    };
    (overlapping $key:path, $versions:expr, $handle:path, $($permissions:tt)+) => {
        api!(@permissions ($key, $versions, true, std::convert::identity) $handle, $($permissions)+)
    };
    ($key:path, $versions:expr, $handle:path, $($permissions:tt)+) => {
        api!(@permissions ($key, $versions, false, std::convert::identity) $handle, $($permissions)+)
    };
    (@permissions $line:tt $handle:path, open) => {
        api!(@line $line [] serve() $handle)
    };
    (@permissions $line:tt $handle:path, asks [$($asked:tt)+]) => {
        api!(@line $line [$($asked)+] serve() $handle)
    };
    (@permissions $line:tt $handle:path, needs $operation:ident $resource:ident $(, asks [$($asked:tt)+])?) => {
        api!(@line $line [$operation $resource $(, $($asked)+)?] serve_if($operation) $handle)
    };
    (@line ($key:path, $versions:expr, $overlaps:expr, $wrap:path) $permissions:tt
        $serve:ident($($first:ident)?) $handle:path) => {
        api!(@entry $key, $versions, $overlaps, $permissions, |context, call| {
            $wrap(Box::pin(call.$serve($(raftsman_metadata::Operation::$first,)? context, $handle)))
        })
    };
    (@entry $key:path, $versions:expr, $overlaps:expr, [$($operation:ident $resource:ident),*], $begin:expr) => {
        $crate::api::registry::Api {
            key: $key,
            min_version: *$versions.start(),
            max_version: *$versions.end(),
            overlaps: $overlaps,
            permissions: &[$((raftsman_metadata::Operation::$operation, raftsman_metadata::ResourceType::$resource)),*],
            begin: $begin,
        }
    };
}

pub(super) use api;

/// Wraps a read-only request, so that a panic closes only its connection.
pub(super) fn reading(response: ResponseFuture) -> ResponseFuture {
    Box::pin(async { contain_future("a request that only reads", response).await? })
}

/// All APIs that this broker serves. ApiVersions is computed from this table.
pub static APIS: &[Api] = admin::with_forwarded![
    api!(overlapping ApiKey::Produce, 0..=13, data::produce::handle, asks [Write Topic, Write TransactionalId]),
    api!(ApiKey::Fetch, 0..=18, data::fetch::handle, asks [Read Topic, ClusterAction Cluster]),
    api!(ApiKey::ListOffsets, 0..=11, data::list_offsets::handle, asks [Describe Topic]),
    api!(reading ApiKey::Metadata, 0..=13, cluster::metadata::handle,
        asks [Describe Topic, Describe Cluster, Create Topic, Create Cluster]),
    api!(overlapping ApiKey::OffsetCommit, 0..=10, groups::offset_commit::handle, needs Read Group, asks [Read Topic]),
    api!(ApiKey::OffsetFetch, 0..=10, groups::offset_fetch::handle, asks [Describe Group, Describe Topic]),
    api!(ApiKey::FindCoordinator, 0..=6, groups::find_coordinator::handle,
        asks [Describe Group, Describe TransactionalId, ClusterAction Cluster]),
    api!(ApiKey::JoinGroup, 0..=9, groups::join_group::handle, needs Read Group),
    api!(ApiKey::Heartbeat, 0..=4, groups::heartbeat::handle, needs Read Group),
    api!(ApiKey::LeaveGroup, 0..=5, groups::leave_group::handle, needs Read Group),
    api!(ApiKey::SyncGroup, 0..=5, groups::sync_group::handle, needs Read Group),
    api!(ApiKey::DescribeGroups, 0..=6, groups::describe_groups::handle, asks [Describe Group, Describe Topic]),
    api!(ApiKey::ListGroups, 0..=5, groups::list_groups::handle, asks [Describe Cluster, Describe Group]),
    api!(ApiKey::SaslHandshake, 0..=1, security::sasl::handshake, open),
    api!(reading ApiKey::ApiVersions, 0..=5, cluster::api_versions::handle, open),
    api!(forwarded ApiKey::CreateTopics, 0..=7, create_topics::CreateTopicsRequest),
    api!(forwarded ApiKey::DeleteTopics, 0..=6, delete_topics::DeleteTopicsRequest),
    api!(ApiKey::DeleteRecords, 0..=2, data::delete_records::handle, asks [Delete Topic]),
    api!(ApiKey::InitProducerId, 0..=5, transactions::init_producer_id::handle,
        asks [IdempotentWrite Cluster, Write Topic, Write TransactionalId]),
    api!(ApiKey::AddPartitionsToTxn, 0..=5, transactions::add_partitions_to_txn::handle,
        asks [ClusterAction Cluster, Write TransactionalId, Write Topic]),
    api!(ApiKey::AddOffsetsToTxn, 0..=4, transactions::add_offsets_to_txn::handle,
        needs Write TransactionalId, asks [Read Group]),
    api!(ApiKey::EndTxn, 0..=5, transactions::end_txn::handle, needs Write TransactionalId),
    api!(ApiKey::TxnOffsetCommit, 0..=6, groups::txn_offset_commit::handle,
        asks [Write TransactionalId, Read Group, Read Topic]),
    api!(ApiKey::DescribeTransactions, 0..=0, transactions::describe_transactions::handle,
        asks [Describe TransactionalId, Describe Topic]),
    api!(overlapping ApiKey::WriteTxnMarkers, 1..=2, transactions::write_txn_markers::handle,
        asks [ClusterAction Cluster, Alter Cluster]),
    api!(ApiKey::ListTransactions, 0..=2, transactions::list_transactions::handle, asks [Describe TransactionalId]),
    api!(ApiKey::OffsetForLeaderEpoch, 0..=4, data::offset_for_leader_epoch::handle,
        asks [ClusterAction Cluster, Describe Topic]),
    api!(reading ApiKey::DescribeConfigs, 0..=4, admin::describe_configs::handle,
        asks [DescribeConfigs Cluster, DescribeConfigs Topic, DescribeConfigs Group]),
    api!(ApiKey::AlterReplicaLogDirs, 1..=2, admin::alter_replica_log_dirs::handle, asks [Alter Cluster]),
    api!(reading ApiKey::DescribeLogDirs, 0..=5, admin::describe_log_dirs::handle, needs Describe Cluster),
    api!(ApiKey::SaslAuthenticate, 0..=2, security::sasl::authenticate, open),
    api!(ApiKey::DeleteGroups, 0..=3, groups::delete_groups::handle, asks [Delete Group]),
    api!(ApiKey::OffsetDelete, 0..=0, groups::offset_delete::handle, needs Delete Group, asks [Read Topic]),
    api!(ApiKey::IncrementalAlterConfigs, 0..=1, admin::incremental_alter_configs::handle, asks [AlterConfigs Cluster]),
    api!(reading ApiKey::DescribeCluster, 0..=2, cluster::describe_cluster::handle, asks [Describe Cluster]),
    api!(reading ApiKey::DescribeTopicPartitions, 0..=0, cluster::describe_topic_partitions::handle,
        asks [Describe Topic]),
    api!(ApiKey::ConsumerGroupHeartbeat, 0..=1, groups::consumer_group_heartbeat::handle,
        asks [Read Group, Describe Topic]),
    api!(ApiKey::ConsumerGroupDescribe, 0..=1, groups::consumer_group_describe::handle,
        asks [Describe Group, Describe Topic]),
    api!(ApiKey::ShareGroupHeartbeat, 1..=1, share::share_group_heartbeat::handle, asks [Read Group, Describe Topic]),
    api!(ApiKey::ShareGroupDescribe, 1..=1, share::share_group_describe::handle, asks [Describe Group, Describe Topic]),
    api!(ApiKey::ShareFetch, 1..=2, share::share_fetch::handle, asks [Read Group, Read Topic]),
    api!(ApiKey::ShareAcknowledge, 1..=2, share::share_acknowledge::handle, asks [Read Group, Read Topic]),
    api!(overlapping ApiKey::InitializeShareGroupState, 0..=0, share::state::initialize, asks [ClusterAction Cluster]),
    api!(overlapping ApiKey::ReadShareGroupState, 0..=0, share::state::read, asks [ClusterAction Cluster]),
    api!(overlapping ApiKey::WriteShareGroupState, 0..=1, share::state::write, asks [ClusterAction Cluster]),
    api!(overlapping ApiKey::DeleteShareGroupState, 0..=0, share::state::delete, asks [ClusterAction Cluster]),
    api!(overlapping ApiKey::ReadShareGroupStateSummary, 0..=1, share::state::summarize, asks [ClusterAction Cluster]),
    api!(ApiKey::StreamsGroupHeartbeat, 0..=1, groups::streams_group_heartbeat::handle,
        asks [Read Group, Describe Topic]),
    api!(ApiKey::StreamsGroupDescribe, 0..=1, groups::streams_group_describe::handle,
        asks [Describe Group, Describe Topic]),
    api!(reading ApiKey::StreamsGroupTopologyDescriptionUpdate, 0..=0,
        groups::streams_group_topology_description_update::handle, needs Read Group),
    api!(ApiKey::ReportShareProgress, 0..=0, share::report_share_progress::handle, needs ClusterAction Cluster),
    api!(ApiKey::DescribeShareGroupOffsets, 0..=1, share::describe_share_group_offsets::handle,
        asks [Describe Group, Describe Topic]),
    api!(ApiKey::AlterShareGroupOffsets, 0..=0, share::alter_share_group_offsets::handle,
        needs Read Group, asks [Read Topic]),
    api!(ApiKey::DeleteShareGroupOffsets, 0..=0, share::delete_share_group_offsets::handle,
        needs Delete Group, asks [Read Topic]),
    api!(reading ApiKey::DescribeAcls, 0..=3, security::describe_acls::handle, needs Describe Cluster),
    api!(reading ApiKey::ListPartitionReassignments, 0..=0, admin::list_partition_reassignments::handle,
        needs Describe Cluster),
    api!(reading ApiKey::DescribeClientQuotas, 0..=1, admin::describe_client_quotas::handle,
        needs DescribeConfigs Cluster),
    api!(reading ApiKey::DescribeQuorum, 0..=2, cluster::describe_quorum::handle, needs Describe Cluster),
    api!(reading ApiKey::DescribeProducers, 0..=0, data::describe_producers::handle, asks [Read Topic]),
    api!(reading ApiKey::GetTelemetrySubscriptions, 0..=0, cluster::telemetry::subscriptions, open),
    api!(reading ApiKey::PushTelemetry, 0..=0, cluster::telemetry::push, open),
    api!(reading ApiKey::ListConfigResources, 0..=1, admin::list_config_resources::handle,
        needs DescribeConfigs Cluster),
    api!(ApiKey::AlterLink, 0..=0, links::alter::handle, needs Alter Cluster, asks [Describe Topic]),
    api!(reading ApiKey::DescribeLinks, 0..=0, links::describe::handle,
        asks [ClusterAction Cluster, Describe Cluster, Describe Topic]),
    api!(ApiKey::CommitLinkOffsets, 0..=0, links::commit_offsets::handle, needs ClusterAction Cluster),
    api!(ApiKey::ResumeDeletion, 0..=0, cluster::resume_deletion::handle, asks [Describe Cluster, Alter Cluster]),
    api!(reading ApiKey::DescribeIntegrity, 0..=0, cluster::describe_integrity::handle,
        asks [Describe Cluster, DescribeConfigs Cluster, Describe Topic, Describe Group]),
    api!(forwarded ApiKey::AlterMaintenance, 0..=0, alter_maintenance::AlterMaintenanceRequest),
    api!(ApiKey::DescribeQuarantine, 0..=0, cluster::quarantine::describe, needs Describe Cluster,
        asks [Describe Topic]),
    api!(ApiKey::ReadQuarantine, 0..=0, cluster::quarantine::read, needs Alter Cluster, asks [Read Topic]),
    api!(reading ApiKey::DescribeClients, 0..=0, cluster::describe_clients::handle, needs Describe Cluster,
        asks [Describe Topic, Describe Group, Describe TransactionalId]),
    api!(ApiKey::DescribeGroupHistory, 0..=0, groups::describe_group_history::handle, needs Describe Group),
    api!(reading ApiKey::DescribeCaller, 0..=0, cluster::describe_caller::handle, open),
    api!(ApiKey::VerifyReplicas, 0..=0, cluster::verify_replicas::handle, needs Alter Cluster),
    api!(ApiKey::SkipCorruptRecords, 0..=0, cluster::skip_corrupt_records::handle, asks [Alter Cluster]),
];

impl Node for BrokerState {
    fn config(&self) -> &BrokerConfig {
        &self.config
    }

    fn services(&self) -> &crate::config::NodeServices {
        &self.services
    }

    fn metadata(&self) -> &MetadataCache {
        &self.metadata
    }

    fn controller(&self) -> &ControllerClient {
        &self.controller
    }

    fn cluster_id(&self) -> Option<Arc<str>> {
        self.broker_status.cluster_id()
    }

    fn apis(&self, lists_extensions: bool) -> Vec<(ApiKey, i16, i16)> {
        // Do not advertise the APIs of a disabled group protocol. Clients choose the newer protocol whenever it is
        // offered, and would then fail.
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
            key => lists_extensions || !key.is_extension(),
        };
        APIS.iter().filter(is_offered).map(|api| (api.key, api.min_version, api.max_version)).collect()
    }

    fn requests(&self) -> &RequestMetrics {
        &self.requests
    }
}

impl<S> Api<S> {
    pub(super) fn serves(&self, version: i16) -> bool {
        (self.min_version..=self.max_version).contains(&version)
    }
}

type Handled = Result<HandlerResponse<Box<dyn AnyMessage>>, CloseReason>;

/// Decodes a request body. As in Kafka, trailing bytes are ignored. `body` is taken by value, so that the frame's
/// buffer is freed as soon as the decoded request no longer references it.
pub(super) fn decode<R: Request>(mut body: Reader, version: i16) -> Result<R, CloseReason> {
    contain("decoding a request", || R::decode(&mut body, version))?
        .map_err(|e| CloseReason::because(format!("a malformed {} request of version {version}: {e}", R::KEY)))
}

impl Call {
    /// Decodes the request, calls its handler, and encodes the response. In every version the response is sent
    /// immediately, with the longest throttle time of all quotas (KIP-219).
    pub(super) async fn serve<S: Node, R: Request, A: Into<HandlerResponse<R::Response>>>(
        mut self,
        context: Arc<Context<S>>,
        handle: impl AsyncFnOnce(&Context<S>, R, i16) -> Result<A, CloseReason>,
    ) -> Result<Reply, CloseReason> {
        let body = self.take_body();
        let version = self.version;
        let handling = pin!(async { Ok(handle(&context, decode(body, version)?, version).await?.into().untyped()) });
        self.complete(&context, handling).await
    }

    /// Runs the handler, charges the quotas, records the metrics and encodes the response. This is the part of
    /// [`Call::serve`] that is not compiled for each request type.
    async fn complete(
        &self,
        context: &Context<impl Node>,
        handling: Pin<&mut dyn Future<Output = Handled>>,
    ) -> Result<Reply, CloseReason> {
        let (key, quotas, began) = (context.api, &context.quotas, Instant::now());
        let for_bytes = if key == ApiKey::Produce { quotas.charge_produce(self.request_bytes) } else { Duration::ZERO };
        let (outcome, for_time) = quotas.charge_time(handling).await;
        let HandlerResponse { response, throttle, memory } = outcome?;
        let now = Instant::now();
        let error = context.state.requests().record_request(key, now - began, response.as_deref());
        context.note_response(self.version, response.as_deref(), error, now);
        let for_mutations = quotas.record_controller_throttle(response.as_deref().map_or(0, AnyMessage::throttle_ms));
        let pause = throttle.max(for_bytes).max(for_time).max(for_mutations);
        let throttle = pause.min(MAX_MUTE);
        let Some(mut response) = response else { return Ok(Reply { frame: None, throttle, memory }) };
        response.set_throttle_ms(i32::try_from(pause.as_millis()).unwrap_or(i32::MAX));
        Ok(Reply { frame: Some(quotas.charge_time_later(|| self.encode_frame(key, &*response))?), throttle, memory })
    }

    /// Like `serve`, but rejects the request unless the caller may perform `operation` on the request's resource.
    pub(super) fn serve_if<S: Node, R: Rejectable, A: Into<HandlerResponse<R::Response>>>(
        self,
        operation: Operation,
        context: Arc<Context<S>>,
        handle: impl AsyncFnOnce(&Context<S>, R, i16) -> Result<A, CloseReason>,
    ) -> impl Future<Output = Result<Reply, CloseReason>> {
        let checked = async move |ctx: &Context<S>,
                                  request: R,
                                  version: i16|
                    -> Result<HandlerResponse<R::Response>, CloseReason> {
            if ctx.is_authorized(operation, request.resource()) {
                return handle(ctx, request, version).await.map(Into::into);
            }
            let error = request.resource().rejection();
            request.rejection(version, error).map(HandlerResponse::from)
        };
        self.serve::<S, R, HandlerResponse<R::Response>>(context, checked)
    }

    pub(super) fn take_body(&mut self) -> Reader {
        std::mem::replace(&mut self.body, Reader::new(Bytes::new()))
    }

    pub(super) fn encode_frame(&self, key: ApiKey, response: &dyn AnyMessage) -> Result<Frame, CloseReason> {
        contain("encoding a response", || encode_response(key, self.version, self.correlation_id, response))?.map_err(
            |e| CloseReason::because(format!("the {key} response cannot be encoded in version {}: {e}", self.version)),
        )
    }
}

/// Handles a request with an unsupported version by closing the connection. The exception is ApiVersions, which gets an
/// error response in version 0 (KIP-511).
pub(super) fn reject_version<S>(api: &Api<S>, header: &RequestHeader) -> Result<Dispatched, CloseReason> {
    let key = api.key;
    let version = header.api_version;
    let (min, max) = (api.min_version, api.max_version);
    if key != ApiKey::ApiVersions {
        return Err(CloseReason::because(format!("{key} version {version} is not served, {min} to {max} are")));
    }
    let correlation_id = header.correlation_id;
    let response = async move {
        let frame = encode_response(key, 0, correlation_id, &cluster::api_versions::unsupported_version(min, max));
        frame.map(Reply::from).map_err(|e| CloseReason::because(e.to_string()))
    };
    Ok(Dispatched { response: Box::pin(response), overlaps: false })
}
