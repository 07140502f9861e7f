use std::future::Future;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::runtime::{Handle, boxed};
use raftsman_env::time::{Instant, system_time, timeout_at};
use raftsman_metadata::Suspensions;
use raftsman_net::Security;
use raftsman_net::overload::extend;
use raftsman_rpc::controller::controller_client::ControllerClient as Rpc;
use raftsman_rpc::controller::{
    AllocateProducerIdsRequest, AlterPartitionReply, AlterPartitionRequest, AlterRemoteLogsReply,
    AlterRemoteLogsRequest, AssignDirectoriesRequest, CheckDeletionReply, CheckDeletionRequest, DescribeQuorumReply,
    DescribeQuorumRequest, ForwardReply, ForwardRequest, RegisterBrokerReply, RegisterBrokerRequest,
    ReportRemovalsRequest, ReportUnreachableRequest, Sender,
};
use raftsman_rpc::{ACTIVE_CONTROLLER_KEY, suspensions_to_pb};
use raftsman_types::{BrokerId, ErrorCode, WallTime};
use tonic::transport::Channel;
use tonic::{Response, Status};

use super::ControllerError;
use super::channels::{AttemptError, Purpose};
use super::directories::UnreportedDirectories;
use super::search::{Controllers, classify, max_reply_bytes};
use crate::cluster::BrokerStatus;
use crate::steering::SharedPeerTable;

/// The total timeout, including retries, of requests that this broker originates, such as its registration.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for telling the controller that another broker is unreachable. It is short, because the report would
/// soon be outdated.
const REPORT_TIMEOUT: Duration = Duration::from_secs(1);

/// Sends requests to the active controller. Cheap to clone. May be used from any thread, because
/// the connections have their own runtime.
#[derive(Clone)]
pub struct ControllerClient {
    inner: Arc<Inner>,
}

struct Inner {
    runtime: Handle,
    broker_status: Arc<BrokerStatus>,
    controllers: Arc<Controllers>,
    peers: SharedPeerTable,
    unreported_directories: UnreportedDirectories,
}

/// Whether a request whose outcome is unknown may be sent again.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Repeat {
    /// A retry is safe, because epochs or the incarnation id make the request idempotent.
    Idempotent,
    /// A retry could apply the request twice.
    Never,
    /// The request was forwarded from a client. As with `Never`, it is not retried, so giving up would leave its
    /// outcome unknown. It therefore uses a `Purpose::Forwarding` connection, which keeps waiting for a slow
    /// controller.
    Forwarded,
}

impl ControllerClient {
    /// Creates a client whose connections run on `runtime`. `endpoints` lists the host and port of the controllers to
    /// try first. Timeouts and backoffs scale with `session_timeout`.
    pub fn new(
        runtime: Handle,
        broker_status: Arc<BrokerStatus>,
        peers: SharedPeerTable,
        endpoints: Vec<(String, u16)>,
        security: Security,
        session_timeout: Duration,
    ) -> ControllerClient {
        let controllers = Arc::new(Controllers::new(endpoints, security, session_timeout));
        let unreported_directories = UnreportedDirectories::default();
        ControllerClient {
            inner: Arc::new(Inner { runtime, broker_status, controllers, peers, unreported_directories }),
        }
    }

    pub(crate) fn controllers(&self) -> &Arc<Controllers> {
        &self.inner.controllers
    }

    pub(crate) fn broker_status(&self) -> &Arc<BrokerStatus> {
        &self.inner.broker_status
    }

    pub(super) fn unreported_directories(&self) -> &UnreportedDirectories {
        &self.inner.unreported_directories
    }

    /// Returns this broker's identity, which is the first field of every controller request.
    pub(crate) fn sender(&self) -> Sender {
        let broker_status = &self.inner.broker_status;
        Sender {
            cluster_id: broker_status.cluster_id().as_deref().unwrap_or_default().to_owned(),
            broker_id: broker_status.node_id.0,
            broker_epoch: broker_status.epoch().0,
        }
    }

    /// Registers this incarnation of the broker. The request is idempotent for the same incarnation.
    ///
    /// # Errors
    /// [`ControllerError`] if no active controller responded within five seconds.
    pub async fn register(&self, request: RegisterBrokerRequest) -> Result<RegisterBrokerReply, ControllerError> {
        self.call(extend(REQUEST_TIMEOUT), Repeat::Idempotent, move |mut rpc| {
            let request = request.clone();
            async move { rpc.register_broker(request).await }
        })
        .await
    }

    /// Proposes ISR changes. The request is not retried if its outcome is unknown.
    pub(super) async fn send_alter_partition(
        &self,
        request: AlterPartitionRequest,
        timeout: Duration,
    ) -> Result<AlterPartitionReply, ControllerError> {
        self.call(timeout, Repeat::Never, move |mut rpc| {
            let request = request.clone();
            async move { rpc.alter_partition(request).await }
        })
        .await
    }

    /// Proposes changes to partitions' logs in tiered storage. The request is not retried if its outcome is unknown: if
    /// the first attempt succeeded, the retry would be rejected, and the change would appear to have failed.
    pub(super) async fn send_alter_remote_logs(
        &self,
        request: AlterRemoteLogsRequest,
        timeout: Duration,
    ) -> Result<AlterRemoteLogsReply, ControllerError> {
        self.call(timeout, Repeat::Never, move |mut rpc| {
            let request = request.clone();
            async move { rpc.alter_remote_logs(request).await }
        })
        .await
    }

    /// Reports which data of deleted topics has been removed. Fills in `request.sender`. The request is idempotent.
    pub(crate) async fn report_removals(&self, request: ReportRemovalsRequest) -> Result<(), ControllerError> {
        let request = ReportRemovalsRequest { sender: Some(self.sender()), ..request };
        let reply = self
            .call(REQUEST_TIMEOUT, Repeat::Idempotent, move |mut rpc| {
                let request = request.clone();
                async move { rpc.report_removals(request).await }
            })
            .await?;
        check(reply.error_code)
    }

    /// Reports which log directory holds each replica. The request is idempotent.
    pub(super) async fn assign_directories(
        &self,
        request: AssignDirectoriesRequest,
        timeout: Duration,
    ) -> Result<(), ControllerError> {
        let reply = self
            .call(timeout, Repeat::Idempotent, move |mut rpc| {
                let request = request.clone();
                async move { rpc.assign_directories(request).await }
            })
            .await?;
        check(reply.error_code)
    }

    /// Allocates a block of producer ids that no other broker gets.
    ///
    /// # Errors
    /// [`ControllerError`]. If the outcome is unknown, the block may be lost, which does no harm.
    pub async fn allocate_producer_ids(&self) -> Result<Range<i64>, ControllerError> {
        let request = AllocateProducerIdsRequest { sender: Some(self.sender()) };
        let reply = self
            .call(REQUEST_TIMEOUT, Repeat::Idempotent, move |mut rpc| {
                let request = request.clone();
                async move { rpc.allocate_producer_ids(request).await }
            })
            .await?;
        check(reply.error_code)?;
        Ok(reply.first_producer_id..reply.first_producer_id.saturating_add(i64::from(reply.count)))
    }

    /// Returns the quorum's state from the active controller.
    ///
    /// # Errors
    /// [`ControllerError`] if no active controller responded within five seconds.
    pub async fn describe_quorum(&self) -> Result<DescribeQuorumReply, ControllerError> {
        self.call(REQUEST_TIMEOUT, Repeat::Idempotent, move |mut rpc| async move {
            let reply = rpc.describe_quorum(DescribeQuorumRequest {}).await?;
            // An inactive controller also responds, but does not know how far each member has replicated. Treat its
            // response as an error, so that the request is retried on the active controller.
            let quorum = reply.get_ref();
            if quorum.active_controller == Some(quorum.node_id) { Ok(reply) } else { Err(not_active(quorum)) }
        })
        .await
    }

    /// Returns the quorum's state from the first controller that responds. An inactive controller may not know the
    /// members' progress.
    ///
    /// # Errors
    /// [`ControllerError`] if no controller responded within five seconds.
    pub(crate) async fn describe_quorum_as_known(&self) -> Result<DescribeQuorumReply, ControllerError> {
        self.call(REQUEST_TIMEOUT, Repeat::Idempotent, move |mut rpc| async move {
            rpc.describe_quorum(DescribeQuorumRequest {}).await
        })
        .await
    }

    /// Sends the active controller this broker's wall-clock time, the time that it expects, and its reasons for
    /// suspending data deletion.
    pub(crate) async fn check_deletion(
        &self,
        suspensions: Suspensions,
        expected_time: impl Fn() -> Option<WallTime> + Send + Sync + 'static,
        timeout: Duration,
    ) -> Result<CheckDeletionReply, ControllerError> {
        let sender = Some(self.sender());
        let suspensions = suspensions_to_pb(&suspensions);
        self.call(timeout, Repeat::Idempotent, move |mut rpc| {
            let request = CheckDeletionRequest {
                sender: sender.clone(),
                wall_time_ms: WallTime::from(system_time()).0,
                suspensions: suspensions.clone(),
                expected_time_ms: expected_time().map(|time| time.0),
            };
            async move { rpc.check_deletion(request).await }
        })
        .await
    }

    /// Reports to the controller, in the background, that the connection to `peer` broke. The controller then checks
    /// whether `peer` is alive. If the report fails, the controller still detects a dead broker by its missing
    /// heartbeats.
    pub(super) fn report_peer(&self, peer: BrokerId) {
        self.inner.peers.update(|peers| peers.on_disconnected(peer, Instant::now()));
        let request = ReportUnreachableRequest { sender: Some(self.sender()), unreachable_broker: peer.0 };
        let client = self.clone();
        self.inner.runtime.spawn(boxed(async move {
            let reported = client.call(REPORT_TIMEOUT, Repeat::Idempotent, move |mut rpc| {
                let request = request.clone();
                async move { rpc.report_unreachable(request).await }
            });
            if let Err(error) = reported.await {
                tracing::debug!(%peer, "not reported as unreachable: {error}");
            }
        }));
    }

    /// Forwards a client's request to the active controller, after filling in the sender and the timeout.
    ///
    /// # Errors
    /// [`ControllerError::Definite`] if nothing was changed, [`ControllerError::Unknown`] if the change may have been
    /// made.
    pub(crate) async fn forward(
        &self,
        request: ForwardRequest,
        timeout: Duration,
    ) -> Result<ForwardReply, ControllerError> {
        let sender = Some(self.sender());
        let timeout_ms = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
        let request = ForwardRequest { sender, timeout_ms, ..request };
        self.call(timeout, Repeat::Forwarded, move |mut rpc| {
            let request = request.clone();
            async move { rpc.forward(request).await }
        })
        .await
    }

    /// Runs a request on the client's runtime. The active controller may change at any time, so the controllers are
    /// tried one after the other until one responds or the time is up.
    async fn call<T, A, F>(&self, timeout: Duration, repeat: Repeat, attempt: A) -> Result<T, ControllerError>
    where
        T: Send + 'static,
        A: Fn(Rpc<Channel>) -> F + Send + Sync + 'static,
        F: Future<Output = Result<Response<T>, Status>> + Send + 'static,
    {
        let controllers = self.inner.controllers.clone();
        let deadline = Instant::now() + timeout;
        let task = self
            .inner
            .runtime
            .spawn(boxed(async move { search_and_call(&controllers, deadline, repeat, attempt).await }));
        // The task only ends without a response if the runtime is shutting down.
        task.await.unwrap_or_else(|_| Err(ControllerError::Unknown("this broker is shutting down".to_owned())))
    }
}

async fn search_and_call<T, A, F>(
    controllers: &Controllers,
    deadline: Instant,
    repeat: Repeat,
    attempt: A,
) -> Result<T, ControllerError>
where
    A: Fn(Rpc<Channel>) -> F,
    F: Future<Output = Result<Response<T>, Status>>,
{
    let mut search = controllers.search();
    let mut last = None;
    let mut sent_without_response = false;
    let purpose = if repeat == Repeat::Forwarded { Purpose::Forwarding } else { Purpose::Requests };
    while let Some(address) = controllers.next_address(&mut search, deadline).await {
        let error = match controllers.connect(purpose, &address).await {
            Err(error) => error,
            Ok(channel) => {
                let rpc = Rpc::new(channel).max_decoding_message_size(max_reply_bytes());
                // An idempotent request moves on to the next controller after `attempt_timeout`. Any other request
                // cannot be sent again, so it waits for this controller until the overall deadline.
                let until = if repeat == Repeat::Idempotent {
                    deadline.min(Instant::now() + controllers.timers.attempt_timeout())
                } else {
                    deadline
                };
                tokio::select! {
                    biased;
                    outcome = timeout_at(until, attempt(rpc)) => match outcome {
                        Ok(Ok(reply)) => {
                            controllers.on_response(&address);
                            return Ok(reply.into_inner());
                        }
                        Ok(Err(status)) => classify(&address, &status),
                        Err(_) => AttemptError::Unknown(format!("{address}: the request timed out")),
                    },
                    () = controllers.replaced(&address), if purpose == Purpose::Forwarding => {
                        AttemptError::Unknown(format!("{address}: another controller has become active"))
                    }
                }
            }
        };
        controllers.on_failure(purpose, &address, &error, &mut search);
        match &error {
            AttemptError::Unknown(why) if repeat != Repeat::Idempotent => {
                return Err(ControllerError::Unknown(why.clone()));
            }
            AttemptError::Unknown(_) => sent_without_response = true,
            AttemptError::Denied(why) => return Err(ControllerError::Definite(why.clone())),
            // Any earlier error is more informative.
            AttemptError::Connecting(_) if last.is_some() => continue,
            AttemptError::NotActive(_) | AttemptError::Unsent(_) | AttemptError::Connecting(_) => {}
        }
        last = Some(error);
    }
    match controllers.exhausted(last) {
        ControllerError::Definite(why) if sent_without_response => Err(ControllerError::Unknown(why)),
        error => Err(error),
    }
}

/// Builds the status with which an inactive controller rejects requests. This status makes the client try another
/// controller.
fn not_active(quorum: &DescribeQuorumReply) -> Status {
    let mut status = Status::unavailable("this controller is not active");
    let active = quorum.members.iter().find(|member| Some(member.node_id) == quorum.active_controller);
    if let Some(address) = active.and_then(|member| member.address.parse().ok()) {
        status.metadata_mut().insert(ACTIVE_CONTROLLER_KEY, address);
    }
    status
}

pub(super) fn check(error_code: i32) -> Result<(), ControllerError> {
    match i16::try_from(error_code).map(ErrorCode::from_code) {
        Ok(ErrorCode::None) => Ok(()),
        Ok(code) => Err(ControllerError::Rejected(code)),
        Err(_) => Err(ControllerError::Rejected(ErrorCode::UnknownServerError)),
    }
}
