//! All APIs that this broker serves, and how a frame reaches its handler.

use std::sync::{Arc, OnceLock};
use std::time::Instant;

use bytes::Bytes;
use futures::FutureExt;
use raftsman_net::panics::{contain, contain_future};
use raftsman_net::{Answer, ConnectionDispatcher, Dispatched, Dispatcher, Peer, Reply};
use raftsman_protocol::messages::add_raft_voter::AddRaftVoterRequest;
use raftsman_protocol::messages::alter_configs::AlterConfigsRequest;
use raftsman_protocol::messages::alter_partition_reassignments::AlterPartitionReassignmentsRequest;
use raftsman_protocol::messages::create_partitions::CreatePartitionsRequest;
use raftsman_protocol::messages::create_topics::CreateTopicsRequest;
use raftsman_protocol::messages::delete_topics::DeleteTopicsRequest;
use raftsman_protocol::messages::elect_leaders::ElectLeadersRequest;
use raftsman_protocol::messages::remove_raft_voter::RemoveRaftVoterRequest;
use raftsman_protocol::messages::unregister_broker::UnregisterBrokerRequest;
use raftsman_protocol::messages::update_features::UpdateFeaturesRequest;
use raftsman_protocol::{ApiKey, Frame, Message, Reader, Request, RequestHeader, encode_response};

use super::{
    Answered, BrokerState, Close, Context, Node, admin, cluster, data, groups, security, share, transactions,
    waiting_room,
};
use crate::share::ShareConnection;

/// An API as a listener of the node `S` serves it.
pub struct Api<S: 'static = BrokerState> {
    pub key: ApiKey,
    pub min_version: i16,
    pub max_version: i16,
    /// Whether a request may start before earlier ones of this API on the connection are complete.
    pub(super) overlaps: bool,
    pub(super) begin: fn(Arc<Context<S>>, Call) -> Answer,
}

/// The bytes of a request after its header.
pub(super) struct Call {
    pub(super) body: Reader,
    pub(super) version: i16,
    pub(super) correlation_id: i32,
}

/// Declares a line of the table. `overlapping` requests may run at the same time on a connection.
/// A panic in a `reading` request ends only its connection, so its handler must change no
/// replicated state. Other handlers contain the parts that only read: see `Machine::only_reads`
/// for those that ask a coordinator.
macro_rules! api {
    (reading $key:path, $versions:expr, $handle:path) => {
        api!(@ $key, $versions, false, |context, call| Box::pin($crate::api::registry::reading(call.serve(context, $handle))))
    };
    ($key:path, $versions:expr, $handle:path) => {
        api!(@ $key, $versions, false, |context, call| Box::pin(call.serve(context, $handle)))
    };
    (overlapping $key:path, $versions:expr, $handle:path) => {
        api!(@ $key, $versions, true, |context, call| Box::pin(call.serve(context, $handle)))
    };
    (@ $key:path, $versions:expr, $overlaps:expr, $begin:expr) => {
        $crate::api::registry::Api {
            key: $key,
            min_version: *$versions.start(),
            max_version: *$versions.end(),
            overlaps: $overlaps,
            begin: $begin,
        }
    };
}

pub(super) use api;

/// Answers a request that only reads.
pub(super) async fn reading(answer: impl Future<Output = Result<Reply, Close>>) -> Result<Reply, Close> {
    contain_future("a request that only reads", answer).await?
}

/// All APIs that this broker serves. ApiVersions is computed from this table.
pub static APIS: &[Api] = &[
    api!(overlapping ApiKey::Produce, 0..=13, data::produce::handle),
    api!(ApiKey::Fetch, 0..=18, data::fetch::handle),
    api!(ApiKey::ListOffsets, 0..=11, data::list_offsets::handle),
    api!(reading ApiKey::Metadata, 0..=13, cluster::metadata::handle),
    api!(ApiKey::OffsetCommit, 0..=10, groups::offset_commit::handle),
    api!(ApiKey::OffsetFetch, 0..=10, groups::offset_fetch::handle),
    api!(ApiKey::FindCoordinator, 0..=6, groups::find_coordinator::handle),
    api!(ApiKey::JoinGroup, 0..=9, groups::join_group::handle),
    api!(ApiKey::Heartbeat, 0..=4, groups::heartbeat::handle),
    api!(ApiKey::LeaveGroup, 0..=5, groups::leave_group::handle),
    api!(ApiKey::SyncGroup, 0..=5, groups::sync_group::handle),
    api!(ApiKey::DescribeGroups, 0..=6, groups::describe_groups::handle),
    api!(ApiKey::ListGroups, 0..=5, groups::list_groups::handle),
    api!(ApiKey::SaslHandshake, 0..=1, security::sasl::handshake),
    api!(reading ApiKey::ApiVersions, 0..=5, cluster::api_versions::handle),
    api!(ApiKey::CreateTopics, 0..=7, admin::forward::<CreateTopicsRequest>),
    api!(ApiKey::DeleteTopics, 0..=6, admin::forward::<DeleteTopicsRequest>),
    api!(ApiKey::DeleteRecords, 0..=2, data::delete_records::handle),
    api!(ApiKey::InitProducerId, 0..=5, transactions::init_producer_id::handle),
    api!(ApiKey::AddPartitionsToTxn, 0..=5, transactions::add_partitions_to_txn::handle),
    api!(ApiKey::AddOffsetsToTxn, 0..=4, transactions::add_offsets_to_txn::handle),
    api!(ApiKey::EndTxn, 0..=5, transactions::end_txn::handle),
    api!(ApiKey::TxnOffsetCommit, 0..=6, groups::txn_offset_commit::handle),
    api!(ApiKey::DescribeTransactions, 0..=0, transactions::describe_transactions::handle),
    api!(overlapping ApiKey::WriteTxnMarkers, 1..=2, transactions::write_txn_markers::handle),
    api!(ApiKey::ListTransactions, 0..=2, transactions::list_transactions::handle),
    api!(ApiKey::OffsetForLeaderEpoch, 0..=4, data::offset_for_leader_epoch::handle),
    api!(reading ApiKey::DescribeConfigs, 0..=4, admin::describe_configs::handle),
    api!(ApiKey::AlterConfigs, 0..=2, admin::forward::<AlterConfigsRequest>),
    api!(ApiKey::AlterReplicaLogDirs, 1..=2, admin::alter_replica_log_dirs::handle),
    api!(reading ApiKey::DescribeLogDirs, 0..=5, admin::describe_log_dirs::handle),
    api!(ApiKey::SaslAuthenticate, 0..=2, security::sasl::authenticate),
    api!(ApiKey::CreatePartitions, 0..=3, admin::forward::<CreatePartitionsRequest>),
    api!(ApiKey::DeleteGroups, 0..=3, groups::delete_groups::handle),
    api!(ApiKey::OffsetDelete, 0..=0, groups::offset_delete::handle),
    api!(ApiKey::ElectLeaders, 0..=2, admin::forward::<ElectLeadersRequest>),
    api!(ApiKey::AlterPartitionReassignments, 0..=1, admin::forward::<AlterPartitionReassignmentsRequest>),
    api!(ApiKey::IncrementalAlterConfigs, 0..=1, admin::incremental_alter_configs::handle),
    api!(ApiKey::UpdateFeatures, 0..=2, admin::forward::<UpdateFeaturesRequest>),
    api!(reading ApiKey::DescribeCluster, 0..=2, cluster::describe_cluster::handle),
    api!(ApiKey::UnregisterBroker, 0..=0, admin::forward::<UnregisterBrokerRequest>),
    api!(reading ApiKey::DescribeTopicPartitions, 0..=0, cluster::describe_topic_partitions::handle),
    api!(ApiKey::ConsumerGroupHeartbeat, 0..=1, groups::consumer_group_heartbeat::handle),
    api!(ApiKey::ConsumerGroupDescribe, 0..=1, groups::consumer_group_describe::handle),
    api!(ApiKey::ShareGroupHeartbeat, 1..=1, share::share_group_heartbeat::handle),
    api!(ApiKey::ShareGroupDescribe, 1..=1, share::share_group_describe::handle),
    api!(ApiKey::ShareFetch, 1..=2, share::share_fetch::handle),
    api!(ApiKey::ShareAcknowledge, 1..=2, share::share_acknowledge::handle),
    api!(overlapping ApiKey::InitializeShareGroupState, 0..=0, share::state::initialize),
    api!(overlapping ApiKey::ReadShareGroupState, 0..=0, share::state::read),
    api!(overlapping ApiKey::WriteShareGroupState, 0..=1, share::state::write),
    api!(overlapping ApiKey::DeleteShareGroupState, 0..=0, share::state::delete),
    api!(overlapping ApiKey::ReadShareGroupStateSummary, 0..=1, share::state::summarize),
    api!(ApiKey::StreamsGroupHeartbeat, 0..=1, groups::streams_group_heartbeat::handle),
    api!(ApiKey::StreamsGroupDescribe, 0..=1, groups::streams_group_describe::handle),
    api!(ApiKey::DescribeShareGroupOffsets, 0..=1, share::describe_share_group_offsets::handle),
    api!(ApiKey::AlterShareGroupOffsets, 0..=0, share::alter_share_group_offsets::handle),
    api!(ApiKey::DeleteShareGroupOffsets, 0..=0, share::delete_share_group_offsets::handle),
    api!(reading ApiKey::DescribeAcls, 0..=3, security::describe_acls::handle),
    api!(reading ApiKey::ListPartitionReassignments, 0..=0, admin::list_partition_reassignments::handle),
    api!(reading ApiKey::DescribeClientQuotas, 0..=1, admin::describe_client_quotas::handle),
    api!(reading ApiKey::DescribeUserScramCredentials, 0..=0, security::describe_user_scram_credentials::handle),
    api!(reading ApiKey::DescribeQuorum, 0..=2, cluster::describe_quorum::handle),
    api!(reading ApiKey::DescribeProducers, 0..=0, data::describe_producers::handle),
    api!(reading ApiKey::GetTelemetrySubscriptions, 0..=0, cluster::telemetry::subscriptions),
    api!(reading ApiKey::PushTelemetry, 0..=0, cluster::telemetry::push),
    api!(reading ApiKey::ListConfigResources, 0..=1, admin::list_config_resources::handle),
    api!(ApiKey::AddRaftVoter, 0..=1, admin::forward::<AddRaftVoterRequest>),
    api!(ApiKey::RemoveRaftVoter, 0..=0, admin::forward::<RemoveRaftVoterRequest>),
];

impl<S> Api<S> {
    pub(super) fn serves(&self, version: i16) -> bool {
        (self.min_version..=self.max_version).contains(&version)
    }
}

impl Call {
    /// Decodes the request, calls its handler, and encodes the answer.
    pub(super) async fn serve<S: Node, R: Request, A: Into<Answered<R::Response>>>(
        mut self,
        context: Arc<Context<S>>,
        handle: impl AsyncFnOnce(&Context<S>, R, i16) -> Result<A, Close>,
    ) -> Result<Reply, Close> {
        let began = Instant::now();
        let request = self.decode()?;
        let Answered { response, throttle } = handle(&context, request, self.version).await?.into();
        context.state.requests().answered(R::KEY, began.elapsed(), response.as_ref());
        let Some(mut response) = response else { return Ok(Reply { frame: None, throttle }) };
        if !throttle.is_zero() {
            response.set_throttle_time_ms(i32::try_from(throttle.as_millis()).unwrap_or(i32::MAX));
        }
        Ok(Reply { frame: Some(self.respond(R::KEY, &response)?), throttle })
    }

    pub(super) fn decode<R: Request>(&mut self) -> Result<R, Close> {
        // As in Kafka, bytes after the request are ignored. They are released, so that the request
        // is the only owner of its frame.
        let mut body = std::mem::replace(&mut self.body, Reader::new(Bytes::new()));
        contain("decoding a request", || R::decode(&mut body, self.version))?
            .map_err(|e| Close::because(format!("a malformed {} request of version {}: {e}", R::KEY, self.version)))
    }

    pub(super) fn respond<M: Message>(&self, key: ApiKey, response: &M) -> Result<Frame, Close> {
        contain("encoding an answer", || encode_response(key, self.version, self.correlation_id, response))?
            .map_err(|e| Close::because(format!("the {key} answer cannot be written in version {}: {e}", self.version)))
    }
}

/// Serves the APIs on every connection of a broker.
pub struct Registry {
    state: Arc<BrokerState>,
    by_key: Arc<[Option<&'static Api>]>,
}

/// A client's connection. Finds the API of each request and starts its handler.
struct ClientConnection {
    state: Arc<BrokerState>,
    by_key: Arc<[Option<&'static Api>]>,
    peer: Arc<Peer>,
    software: Arc<OnceLock<(Arc<str>, Arc<str>)>>,
    produced: Arc<data::ProduceHistory>,
    share: Arc<ShareConnection>,
}

impl Registry {
    pub fn new(state: Arc<BrokerState>) -> Registry {
        let mut by_key = vec![None; ApiKey::ALL.len()];
        for api in APIS {
            by_key[api.key.code() as usize] = Some(api);
        }
        Registry { state, by_key: by_key.into() }
    }
}

impl Dispatcher for Registry {
    fn connected(&self, peer: &Arc<Peer>) -> Box<dyn ConnectionDispatcher> {
        Box::new(ClientConnection {
            state: self.state.clone(),
            by_key: self.by_key.clone(),
            peer: peer.clone(),
            software: Arc::default(),
            produced: Arc::default(),
            share: Arc::default(),
        })
    }
}

impl ClientConnection {
    fn api(&self, code: i16) -> Option<&'static Api> {
        usize::try_from(code).ok().and_then(|index| *self.by_key.get(index)?)
    }
}

impl ConnectionDispatcher for ClientConnection {
    fn dispatch(&mut self, frame: Bytes, principal: &Arc<str>) -> Result<Dispatched, Close> {
        let mut body = Reader::new(frame);
        let header =
            RequestHeader::decode(&mut body).map_err(|e| Close::because(format!("a malformed request header: {e}")))?;
        let version = header.api_version;
        let Some(api) = self.api(header.api_key) else {
            return Err(Close::because(match ApiKey::from_code(header.api_key) {
                Some(key) => format!("{key} is not served"),
                None => format!("no API has the key {}; is this a client of Kafka's protocol?", header.api_key),
            }));
        };
        if !api.serves(version) {
            return refuse_version(api, &header);
        }
        let context = Arc::new(Context {
            listener: self.peer.listener.clone(),
            principal: principal.clone(),
            client_id: header.client_id.map(|id| id.detached()),
            client_address: self.peer.address,
            connected_at: self.peer.connected_at,
            software: self.software.clone(),
            produced: self.produced.clone(),
            share: self.share.clone(),
            state: self.state.clone(),
        });
        let mut call = Call { body, version, correlation_id: header.correlation_id };
        if !self.state.standing.is_admitted() && api.key != ApiKey::ApiVersions {
            return waiting_room::refuse(api.key, &mut call);
        }
        let answer = (api.begin)(context, call);
        Ok(match self.state.replicas.listening() {
            None => Dispatched { answer, overlaps: api.overlaps },
            // In order, so that later requests wait as well.
            Some(listening) => Dispatched { answer: Box::pin(listening.then(|()| answer)), overlaps: false },
        })
    }
}

/// A request in an unsupported version ends the connection. Only ApiVersions gets an answer, in
/// version 0 (KIP-511).
pub(super) fn refuse_version<S>(api: &Api<S>, header: &RequestHeader) -> Result<Dispatched, Close> {
    let (key, version) = (api.key, header.api_version);
    if key != ApiKey::ApiVersions {
        let (min, max) = (api.min_version, api.max_version);
        return Err(Close::because(format!("{key} version {version} is not served, {min} to {max} are")));
    }
    let correlation_id = header.correlation_id;
    let answer = async move {
        let frame =
            encode_response(ApiKey::ApiVersions, 0, correlation_id, &cluster::api_versions::unsupported_version());
        frame.map(Reply::from).map_err(|e| Close::because(e.to_string()))
    };
    Ok(Dispatched { answer: Box::pin(answer), overlaps: false })
}
