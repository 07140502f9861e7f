use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::Stream;
use raftsman_env::runtime::{Handle, boxed};
use raftsman_protocol::ApiKey;
use raftsman_rpc::controller::controller_server::{self, ControllerServer};
use raftsman_rpc::{Authorized, ConvertError, MAX_CONTROLLER_REQUEST_BYTES, controller as pb};
use raftsman_types::{BrokerId, ErrorCode};
use tokio::sync::{mpsc, oneshot, watch};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use super::driver::{Input, RequestResult};
use super::maintenance::survey_nodes;
use super::{convert, forwarded_caller, reply, session, voters, watch as watcher};
use crate::decide::{self, KafkaRequest, RequestError};
use crate::heartbeat::{BrokerPosition, SessionEvent, StreamId};
use crate::raft::{Quorum, QuorumState};

/// How long a request may take before its outcome is reported as unknown.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Handles the requests of brokers.
pub(crate) struct ControllerService {
    quorum: Arc<Quorum>,
    states: watch::Receiver<QuorumState>,
    inputs: mpsc::Sender<Input>,
    next_stream: AtomicU64,
    /// The runtime that streams metadata to watchers. It is separate from the actor's and Raft's runtimes.
    feeders: Handle,
}

impl ControllerService {
    pub fn server(
        quorum: Arc<Quorum>,
        states: watch::Receiver<QuorumState>,
        inputs: mpsc::Sender<Input>,
        feeders: Handle,
    ) -> Authorized<ControllerServer<ControllerService>> {
        let authorizer = quorum.authorizer.clone();
        let service =
            ControllerService { quorum: quorum.clone(), states, inputs, next_stream: AtomicU64::new(0), feeders };
        let server = ControllerServer::new(service).max_decoding_message_size(MAX_CONTROLLER_REQUEST_BYTES);
        Authorized::new(server, authorizer, move || Arc::new(quorum.node.current_image()))
    }

    fn cluster_id(&self) -> Option<Arc<str>> {
        self.quorum.node.identity().binding().map(|binding| binding.cluster_id)
    }

    /// Returns the metadata version that each connected broker has applied. Returns nothing if the driver is too busy
    /// to respond.
    async fn broker_positions(&self) -> Vec<pb::BrokerPosition> {
        let (response, positions) = oneshot::channel();
        if self.inputs.try_send(Input::BrokerPositions(response)).is_err() {
            return Vec::new();
        }
        let positions = raftsman_env::time::timeout(REQUEST_TIMEOUT, positions).await;
        let positions = positions.ok().and_then(Result::ok).unwrap_or_default();
        let position = |position: BrokerPosition| pb::BrokerPosition {
            broker_id: position.broker.0,
            metadata_version: position.metadata_version,
            ms_since_heartbeat: millis(position.silence),
            ms_since_caught_up: position.since_caught_up.map(millis),
        };
        positions.into_iter().map(position).collect()
    }

    /// Whether a request's `cluster_id` matches this cluster's id. Also true if either id is not known yet.
    fn is_ours(&self, cluster_id: &str) -> bool {
        cluster_id.is_empty() || self.cluster_id().is_none_or(|ours| *ours == *cluster_id)
    }

    fn check(&self, sender: Option<&pb::Sender>) -> Result<(), Status> {
        let sender = convert::sender(sender).map_err(|e| reply::malformed(&e))?;
        self.check_cluster(&sender.cluster_id)?;
        self.quorum.node.note_caller(BrokerId(sender.broker_id));
        Ok(())
    }

    fn check_cluster(&self, cluster_id: &str) -> Result<(), Status> {
        if self.is_ours(cluster_id) {
            return Ok(());
        }
        let ours = self.cluster_id().unwrap_or_default();
        Err(Status::failed_precondition(cluster_mismatch_message("this broker", cluster_id, &ours)))
    }

    fn leader_address(&self) -> Option<String> {
        let state = self.states.borrow();
        // If this controller is the Raft leader but is not active yet, return no address. The leader's address would be
        // this controller's own, and the broker would retry here without a backoff.
        if state.leads_in_term.is_some() { None } else { state.leader_address.clone() }
    }

    /// Passes a request to the driver and waits for the response.
    async fn decide(
        &self,
        request: Result<decide::Request, ConvertError>,
        limit: Duration,
    ) -> Result<(decide::Reply, u64), Status> {
        let request = request.map_err(|e| reply::malformed(&e))?;
        let (response, receiver) = oneshot::channel::<RequestResult>();
        self.inputs.try_send(Input::Request { request, response }).map_err(|rejected| match rejected {
            mpsc::error::TrySendError::Full(_) => {
                Status::resource_exhausted("too many requests wait for the controller")
            }
            mpsc::error::TrySendError::Closed(_) => reply::not_active(None),
        })?;
        match raftsman_env::time::timeout(limit, receiver).await {
            Ok(Ok(Ok(decided))) => Ok(decided),
            Ok(Ok(Err(reason))) => Err(reply::not_decided(reason, self.leader_address().as_deref())),
            Ok(Err(_)) => Err(Status::aborted("the controller stopped before it responded")),
            Err(_) => Err(Status::deadline_exceeded("the controller did not respond in time")),
        }
    }
}

type Updates = Pin<Box<dyn Stream<Item = Result<pb::MetadataUpdate, Status>> + Send>>;

#[tonic::async_trait]
impl controller_server::Controller for ControllerService {
    type BrokerSessionStream = session::Replies;
    type WatchMetadataStream = Updates;

    async fn register_broker(
        &self,
        request: Request<pb::RegisterBrokerRequest>,
    ) -> Result<Response<pb::RegisterBrokerReply>, Status> {
        let request = request.into_inner();
        let sender = convert::sender(request.sender.as_ref()).map_err(|e| reply::malformed(&e))?;
        if !self.is_ours(&sender.cluster_id) {
            let ours = self.cluster_id().unwrap_or_default();
            return Ok(Response::new(pb::RegisterBrokerReply {
                error_code: ErrorCode::InconsistentClusterId.code().into(),
                error_message: cluster_mismatch_message(
                    &format!("broker {}", sender.broker_id),
                    &sender.cluster_id,
                    &ours,
                ),
                broker_epoch: -1,
                cluster_id: String::new(),
            }));
        }
        self.quorum.node.note_caller(BrokerId(sender.broker_id));
        let (decided, _) = self.decide(convert::register_broker(&request), REQUEST_TIMEOUT).await?;
        reply::register_broker(decided).map(Response::new)
    }

    async fn broker_session(
        &self,
        request: Request<Streaming<pb::BrokerHeartbeat>>,
    ) -> Result<Response<session::Replies>, Status> {
        self.quorum.node.note_session_request();
        if self.states.borrow().leads_in_term.is_none() {
            return Err(reply::not_active(self.leader_address().as_deref()));
        }
        let stream = StreamId(self.next_stream.fetch_add(1, Ordering::Relaxed));
        let states = self.states.clone();
        let ended = move || {
            let state = states.borrow();
            let elsewhere = if state.leads_in_term.is_some() { None } else { state.leader_address.as_deref() };
            reply::not_active(elsewhere)
        };
        session::open(stream, request.into_inner(), self.inputs.clone(), ended).await.map(Response::new)
    }

    async fn watch_metadata(&self, request: Request<pb::WatchMetadataRequest>) -> Result<Response<Updates>, Status> {
        let request = request.into_inner();
        self.check_cluster(&request.cluster_id)?;
        let (updates, receiver) = mpsc::channel(watcher::MAX_QUEUED_UPDATES);
        self.feeders.spawn(boxed(watcher::feed_watcher(self.quorum.clone(), request, updates)));
        Ok(Response::new(Box::pin(ReceiverStream::new(receiver))))
    }

    async fn alter_partition(
        &self,
        request: Request<pb::AlterPartitionRequest>,
    ) -> Result<Response<pb::AlterPartitionReply>, Status> {
        self.check(request.get_ref().sender.as_ref())?;
        let (decided, _) = self.decide(convert::alter_partition(request.get_ref()), REQUEST_TIMEOUT).await?;
        reply::alter_partition(decided).map(Response::new)
    }

    async fn alter_remote_logs(
        &self,
        request: Request<pb::AlterRemoteLogsRequest>,
    ) -> Result<Response<pb::AlterRemoteLogsReply>, Status> {
        self.check(request.get_ref().sender.as_ref())?;
        let (decided, _) = self.decide(convert::alter_remote_logs(request.get_ref()), REQUEST_TIMEOUT).await?;
        reply::alter_remote_logs(decided).map(Response::new)
    }

    async fn report_removals(
        &self,
        request: Request<pb::ReportRemovalsRequest>,
    ) -> Result<Response<pb::ReportRemovalsReply>, Status> {
        self.check(request.get_ref().sender.as_ref())?;
        let (decided, _) = self.decide(convert::report_removals(request.get_ref()), REQUEST_TIMEOUT).await?;
        Ok(Response::new(pb::ReportRemovalsReply { error_code: reply::error_code(decided)? }))
    }

    async fn assign_directories(
        &self,
        request: Request<pb::AssignDirectoriesRequest>,
    ) -> Result<Response<pb::AssignDirectoriesReply>, Status> {
        self.check(request.get_ref().sender.as_ref())?;
        let (decided, _) = self.decide(convert::assign_directories(request.get_ref()), REQUEST_TIMEOUT).await?;
        Ok(Response::new(pb::AssignDirectoriesReply { error_code: reply::error_code(decided)? }))
    }

    async fn allocate_producer_ids(
        &self,
        request: Request<pb::AllocateProducerIdsRequest>,
    ) -> Result<Response<pb::AllocateProducerIdsReply>, Status> {
        self.check(request.get_ref().sender.as_ref())?;
        let (decided, _) = self.decide(convert::allocate_producer_ids(request.get_ref()), REQUEST_TIMEOUT).await?;
        reply::allocate_producer_ids(decided).map(Response::new)
    }

    async fn report_unreachable(
        &self,
        request: Request<pb::ReportUnreachableRequest>,
    ) -> Result<Response<pb::ReportUnreachableReply>, Status> {
        self.check(request.get_ref().sender.as_ref())?;
        if self.states.borrow().leads_in_term.is_none() {
            return Err(reply::not_active(self.leader_address().as_deref()));
        }
        let unreachable = BrokerId(request.get_ref().unreachable_broker);
        let report = Input::Session(SessionEvent::PeerReport { unreachable });
        self.inputs
            .try_send(report)
            .map_err(|_| Status::resource_exhausted("too many requests wait for the controller"))?;
        Ok(Response::new(pb::ReportUnreachableReply {}))
    }

    async fn check_deletion(
        &self,
        request: Request<pb::CheckDeletionRequest>,
    ) -> Result<Response<pb::CheckDeletionReply>, Status> {
        self.check(request.get_ref().sender.as_ref())?;
        let (response, receiver) = oneshot::channel();
        self.inputs
            .try_send(Input::CheckDeletion(request.into_inner(), response))
            .map_err(|_| Status::resource_exhausted("too many requests wait for the controller"))?;
        receiver.await.map(Response::new).map_err(|_| reply::not_active(self.leader_address().as_deref()))
    }

    async fn forward(&self, request: Request<pb::ForwardRequest>) -> Result<Response<pb::ForwardReply>, Status> {
        let request = request.into_inner();
        self.check(request.sender.as_ref())?;
        if self.states.borrow().leads_in_term.is_none() {
            // Redirect before decoding, because the active controller may support more API versions.
            return Err(reply::not_active(self.leader_address().as_deref()));
        }
        if let Err(error) = forwarded_caller::check_authorizer(&self.quorum.authorizer, &request) {
            return Ok(Response::new(reply::not_forwarded(error)));
        }
        if let Some(response) = voters::change(&self.quorum, &request, limit(request.timeout_ms)).await? {
            return Ok(Response::new(response));
        }
        let Some(mut forwarded) = convert::forward(&request).map_err(|e| reply::malformed(&e))? else {
            let message = "the active controller does not serve this version of the request".to_owned();
            let error = RequestError { code: ErrorCode::UnsupportedVersion, message };
            return Ok(Response::new(reply::not_forwarded(error)));
        };
        if request.api_key == i32::from(ApiKey::UpdateFeatures.code()) {
            // Refresh the controllers' supported features before deciding UpdateFeatures, because a controller may have
            // restarted with another release.
            let controllers = self.quorum.members.survey_controllers().await;
            self.inputs.send(Input::Controllers(controllers)).await.map_err(|_| reply::not_active(None))?;
        }
        if let decide::Request::Forwarded(forwarded) = &mut forwarded
            && let KafkaRequest::AlterMaintenance(maintenance) = &forwarded.request
            && maintenance.action != "stop"
        {
            let nodes = decide::maintained_nodes(&self.quorum.node.feed().image(), maintenance);
            let timeout = limit(request.timeout_ms) / 2;
            let survey = survey_nodes(&self.quorum, || self.broker_positions(), &nodes, timeout).await;
            forwarded.survey = Some(survey.ok_or_else(|| reply::not_active(self.leader_address().as_deref()))?);
        }
        let _admission = self.quorum.election.admit_admin_request().await;
        let (decided, version) = self.decide(Ok(forwarded), limit(request.timeout_ms)).await?;
        reply::forwarded(decided, request.api_version, version).map(Response::new)
    }

    async fn describe_quorum(
        &self,
        _request: Request<pb::DescribeQuorumRequest>,
    ) -> Result<Response<pb::DescribeQuorumReply>, Status> {
        let state = self.quorum.node.state();
        // As in Kafka, a configured voter that has not joined is shown as a voter that has never fetched.
        let absent = self.quorum.members.absent_voters(&state);
        let members = state
            .members
            .iter()
            .filter(|member| !absent.contains_key(&member.node.node_id))
            .map(|member| pb::QuorumMember {
                node_id: member.node.node_id.0,
                address: member.address.clone(),
                voter: member.is_voter,
                last_log_index: member.last_log_index,
                directory_id: raftsman_rpc::id_bytes(member.node.directory_id.0),
                ms_since_response: self.quorum.node.contact(member).responded_at.map(|at| millis(at.elapsed())),
                ms_since_caught_up: self.quorum.node.contact(member).caught_up.map(|at| millis(at.elapsed())),
            })
            .chain(absent.iter().map(|(id, address)| pb::QuorumMember {
                node_id: id.0,
                address: address.clone(),
                voter: true,
                ..Default::default()
            }))
            .collect();
        Ok(Response::new(pb::DescribeQuorumReply {
            cluster_id: self.cluster_id().unwrap_or_default().to_string(),
            node_id: self.quorum.node.node_id().0,
            active_controller: state.leader.map(|leader| leader.node_id.0),
            metadata_version: self.quorum.node.feed().image().version,
            members,
            brokers: self.broker_positions().await,
        }))
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// Returns how long to wait for a forwarded request: the client's timeout, capped at 10 minutes, or `REQUEST_TIMEOUT`
/// if `timeout_ms` is 0.
fn limit(timeout_ms: u32) -> Duration {
    match timeout_ms {
        0 => REQUEST_TIMEOUT,
        ms => Duration::from_millis(ms.into()).min(Duration::from_secs(600)),
    }
}

/// Builds the error message for a broker whose cluster id differs from this controller's.
fn cluster_mismatch_message(who: &str, theirs: &str, ours: &str) -> String {
    format!(
        "{who} belongs to cluster {theirs} (meta.properties), the controller to cluster {ours}: check controller.quorum.voters and \
         controller.quorum.bootstrap.servers. If the other controllers lost their disks and formed a new cluster, copy \
         the records that you need from it, stop them and empty their data directories; then \
         run `raftsman quorum reform` on a surviving controller, and start it first"
    )
}
