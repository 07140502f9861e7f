//! Coordinators without tasks, clocks or random numbers of their own, for simulations.
//!
//! Only the `Shell`, which runs the background work, differs from production. Instead of running tasks, a simulation
//! calls these methods in any order:
//!
//! | call | instead of the task that |
//! |---|---|
//! | [`load`](SteppedCoordinator::load) | reads logs |
//! | [`take_up_commits`](SteppedCoordinator::take_up_commits) | waits for commits |
//! | [`tick`](SteppedCoordinator::tick) | keeps time |
//! | [`take_calls`](SteppedCoordinator::take_calls), [`on_call_result`](SteppedCoordinator::on_call_result) | asks other brokers |
//! | [`PendingRequest::poll`] | waits for a response |

use std::sync::Arc;
use std::time::Duration;

use raftsman_coordinator::groups::Groups;
use raftsman_coordinator::runtime::Machine;
use raftsman_coordinator::{groups, share_state, transactions};
use raftsman_metadata::{MetadataDelta, MetadataImage};
use raftsman_types::{BrokerId, ErrorCode, LeaderEpoch, MonotonicTime, ProducerId, TopicIdPartition};
use rand::rngs::StdRng;
use tokio::sync::oneshot;

use super::loader::{LoadRange, RETRY};
use super::runtime::{Runtime, RuntimeConfig, SHUTDOWN_ERROR, TIMEOUT_ERROR};
use super::shard_driver::{ShardDriver, ShardReply, Uncommitted};
pub use super::share_state::is_temporary;
use super::shell::{OpenCall, Shell};
use super::{CoordinatorService, RequestContext, Verification};
use raftsman_replica::sim::{CommitState, CommitWait, SteppedReplicas};
use raftsman_replica::{Clock, ProofOfLeadership, TransactionMarker};

/// The group coordinator of a simulated broker.
pub type SteppedGroups = SteppedCoordinator<Groups>;
/// The transaction coordinator of a simulated broker.
pub type SteppedTransactions = SteppedCoordinator<transactions::Transactions>;
/// The share coordinator of a simulated broker.
pub type SteppedShareStates = SteppedCoordinator<share_state::ShareState>;

/// A simulated broker's coordinator for the state machine `M`.
pub struct SteppedCoordinator<M: Machine> {
    runtime: Arc<Runtime<M>>,
    loads: Vec<Load<M>>,
    commits: Vec<Commit<M>>,
    calls: Vec<PendingCall<M>>,
}

/// A shard that is being loaded.
struct Load<M: Machine> {
    driver: Arc<ShardDriver<M>>,
    stage: LoadStage,
}

enum LoadStage {
    /// The load has not started. After a failed attempt, holds the earliest time for the retry.
    Waits(Option<MonotonicTime>),
    Commits(LoadRange, CommitWait),
    Reads(LoadRange),
    Ended,
}

/// A shard that waits for its writes to be committed.
struct Commit<M: Machine> {
    driver: Arc<ShardDriver<M>>,
    stage: CommitStage,
}

enum CommitStage {
    Begins,
    Waits(Uncommitted, CommitWait),
    Pauses(MonotonicTime),
    Ended,
}

/// A shard's call to another service. The simulation performs it and passes the result back to the coordinator.
pub struct PendingCall<M: Machine>(OpenCall<M>);

impl<M: Machine> PendingCall<M> {
    pub fn call(&self) -> &M::Call {
        &self.0.call
    }

    /// The epoch in which this broker leads the shard's partition.
    pub fn coordinator_epoch(&self) -> LeaderEpoch {
        self.0.driver.leader_epoch
    }
}

/// A request to a coordinator, whose response can be polled.
pub struct PendingRequest<M: Machine> {
    request: M::Request,
    version: i16,
    rejection: fn(&M::Request, i16, ErrorCode) -> M::Reply,
    response: Result<Option<ShardReply<M>>, oneshot::Receiver<ShardReply<M>>>,
    gives_up_at: Option<MonotonicTime>,
}

impl SteppedGroups {
    /// Asks the followers to confirm that this broker still leads the group's partition. Returns `None` if no
    /// confirmation is needed. Otherwise the request must wait for the result, as in [`CoordinatorService::ask`].
    pub fn proof_of_leadership(
        &self,
        request: &groups::Request,
        replicas: &SteppedReplicas,
    ) -> Option<ProofOfLeadership> {
        replicas.manager().proof_of_leadership(self.service().partition_of(request)?)
    }

    /// See [`CoordinatorService::begin_verification`].
    ///
    /// # Errors
    /// The error with which to reject the request.
    pub fn begin_verification(
        &self,
        request: &groups::Request,
        producer: ProducerId,
    ) -> Result<Verification, ErrorCode> {
        self.service().begin_verification(request, producer)
    }

    /// Submits a request to the group coordinator. A request that writes in a transaction also needs the `verification`
    /// from `begin_verification`.
    pub fn ask(
        &mut self,
        request_context: &RequestContext,
        request: groups::Request,
        verification: Option<&Verification>,
    ) -> PendingRequest<Groups> {
        let service = self.service();
        let timeout = service.timeout(&request);
        let response = service.put(request_context, &request, verification);
        self.track_request(request_context, request, groups::Request::rejection, response, timeout)
    }

    /// Appends a transaction marker to a partition of `__consumer_offsets`. Returns a handle for polling whether the
    /// marker is committed.
    ///
    /// # Errors
    /// The same errors as [`CoordinatorService::end_transaction`].
    pub fn end_transaction(
        &mut self,
        at: TopicIdPartition,
        marker: &TransactionMarker,
        replicas: &SteppedReplicas,
    ) -> Result<CommitWait, ErrorCode> {
        let driver = self.runtime.driver_at(at)?;
        let offset = driver.end_transaction(marker);
        self.collect();
        replicas.wait_for_commit(at, driver.leader_epoch, offset?).map_err(|_| TIMEOUT_ERROR)
    }

    fn service(&self) -> CoordinatorService {
        CoordinatorService::with(Arc::clone(&self.runtime))
    }
}

impl SteppedTransactions {
    /// Asks the followers to confirm that this broker still leads the request's partition. Returns `None` if no
    /// confirmation is needed. Otherwise the request must wait for the result.
    pub fn proof_of_leadership(
        &self,
        request: &transactions::Request,
        replicas: &SteppedReplicas,
    ) -> Option<ProofOfLeadership> {
        let driver = self.runtime.driver_of(request.transactional_id()?).ok()?;
        replicas.manager().proof_of_leadership(driver.at)
    }

    /// Submits a request for one transactional ID, as in [`TransactionService::ask`](super::TransactionService::ask).
    pub fn ask(
        &mut self,
        request_context: &RequestContext,
        request: transactions::Request,
    ) -> PendingRequest<transactions::Transactions> {
        let id = request.transactional_id().ok_or(ErrorCode::InvalidRequest);
        let response = match id.and_then(|id| self.runtime.driver_of(id)) {
            Ok(driver) => driver.ask(request_context, &request),
            Err(error) => Ok(Err(error)),
        };
        let timeout = Some(self.runtime.response_timeout());
        self.track_request(request_context, request, |request, _, error| request.rejection(error), response, timeout)
    }
}

impl SteppedShareStates {
    /// Asks the followers to confirm that this broker still leads the request's partition. Returns `None` if no
    /// confirmation is needed. Otherwise the request must wait for the result.
    pub fn proof_of_leadership(
        &self,
        request: &share_state::Request,
        replicas: &SteppedReplicas,
    ) -> Option<ProofOfLeadership> {
        let driver = self.runtime.driver_of(&request.key.name()).ok()?;
        replicas.manager().proof_of_leadership(driver.at)
    }

    /// Submits a request, as in [`ShareStateService::ask_here`](super::ShareStateService::ask_here).
    pub fn ask(
        &mut self,
        request_context: &RequestContext,
        request: share_state::Request,
    ) -> PendingRequest<share_state::ShareState> {
        let response = match self.runtime.driver_of(&request.key.name()) {
            Ok(driver) => driver.ask(request_context, &request),
            Err(error) => Ok(Err(error)),
        };
        let timeout = Some(self.runtime.response_timeout());
        self.track_request(request_context, request, |_, _, error| Err(error), response, timeout)
    }
}

impl<M: Machine> SteppedCoordinator<M> {
    /// Creates a coordinator without shards. Requests time out after `response_timeout`, except JoinGroup and
    /// SyncGroup.
    pub fn new(
        config: M::Config,
        response_timeout: Duration,
        message_max_bytes: usize,
        broker_id: BrokerId,
        replicas: &SteppedReplicas,
        clock: Arc<dyn Clock>,
        rng: StdRng,
    ) -> SteppedCoordinator<M> {
        let log = Arc::new(replicas.manager().clone());
        let shared = RuntimeConfig { broker_id, response_timeout, message_max_bytes, budgets: Arc::default() };
        let runtime = Runtime::new(Shell::stepped(rng), log, config, shared, clock);
        SteppedCoordinator { runtime, loads: Vec::new(), commits: Vec::new(), calls: Vec::new() }
    }

    /// Applies a metadata delta, as [`CoordinatorService::publish`] does.
    pub fn publish(&mut self, delta: &MetadataDelta, image: &Arc<MetadataImage>) {
        self.runtime.publish(delta, image);
        self.collect();
    }

    fn track_request(
        &mut self,
        request_context: &RequestContext,
        request: M::Request,
        rejection: fn(&M::Request, i16, ErrorCode) -> M::Reply,
        response: Result<ShardReply<M>, oneshot::Receiver<ShardReply<M>>>,
        timeout: Option<Duration>,
    ) -> PendingRequest<M> {
        self.collect();
        let gives_up_at = timeout.map(|timeout| self.runtime.now().monotonic + timeout);
        PendingRequest {
            request,
            version: request_context.version,
            rejection,
            response: response.map(Some),
            gives_up_at,
        }
    }

    /// Takes the shards' pending calls to other services, for the simulation to perform.
    pub fn take_calls(&mut self) -> Vec<PendingCall<M>> {
        std::mem::take(&mut self.calls)
    }

    /// Passes the result of a call to the shard that made the call.
    pub fn on_call_result(&mut self, call: PendingCall<M>, response: M::CallResult) {
        call.0.driver.on_call_result(call.0.incarnation, response);
        self.collect();
    }

    /// Whether shards are being loaded.
    pub fn wants_load(&self) -> bool {
        !self.loads.is_empty()
    }

    /// Advances the loading of each shard until the load completes or has to wait.
    pub fn load(&mut self, replicas: &SteppedReplicas) {
        for load in &mut self.loads {
            load.advance(&self.runtime, replicas);
        }
        self.loads.retain(|load| !matches!(load.stage, LoadStage::Ended));
        self.collect();
    }

    /// Tells shards which of their writes are committed.
    pub fn take_up_commits(&mut self, replicas: &SteppedReplicas) {
        for commit in &mut self.commits {
            commit.advance(&self.runtime, replicas);
        }
        self.commits.retain(|commit| !matches!(commit.stage, CommitStage::Ended));
        self.collect();
    }

    /// Handles the timers that are due.
    pub fn tick(&mut self) {
        let now = self.runtime.now().monotonic;
        for driver in self.runtime.drivers() {
            driver.tick(now);
        }
        self.collect();
    }

    /// The earliest timer deadline of all shards, at which [`tick`](SteppedCoordinator::tick) should be called.
    pub fn next_deadline(&self) -> Option<MonotonicTime> {
        self.runtime.drivers().iter().filter_map(|driver| driver.next_deadline()).min()
    }

    /// Calls `look` with each loaded partition, its leader epoch, its number of reloads and its state.
    pub fn inspect(&self, mut look: impl FnMut(TopicIdPartition, LeaderEpoch, u64, &M::State)) {
        for driver in self.runtime.drivers() {
            driver.inspect(|incarnation, state| {
                if let Some(state) = state {
                    look(driver.at, driver.leader_epoch, incarnation, state);
                }
            });
        }
    }

    /// Moves the loads, commit waits and calls that the [`Shell`] has queued into this coordinator's own lists.
    fn collect(&mut self) {
        let Shell::Stepped(work) = &self.runtime.shell else { return };
        let mut work = work.lock();
        self.loads.extend(work.loads.drain(..).map(|driver| Load { driver, stage: LoadStage::Waits(None) }));
        self.commits.extend(work.commits.drain(..).map(|driver| Commit { driver, stage: CommitStage::Begins }));
        self.calls.extend(work.calls.drain(..).map(PendingCall));
    }
}

impl<M: Machine> Drop for SteppedCoordinator<M> {
    fn drop(&mut self) {
        // Break the reference cycle between the drivers and the runtime.
        self.runtime.shutdown();
        self.collect();
    }
}

impl<M: Machine> Load<M> {
    fn advance(&mut self, runtime: &Runtime<M>, replicas: &SteppedReplicas) {
        let now = runtime.now().monotonic;
        let at = self.driver.at;
        let leader_epoch = self.driver.leader_epoch;
        loop {
            if self.driver.is_retired() {
                self.stage = LoadStage::Ended;
            }
            // If the current stage fails, the load starts again after a backoff.
            let again = LoadStage::Waits(Some(now + RETRY));
            self.stage = match std::mem::replace(&mut self.stage, LoadStage::Ended) {
                LoadStage::Waits(Some(until)) if now < until => LoadStage::Waits(Some(until)),
                LoadStage::Waits(_) => match LoadRange::make(&*runtime.log, at, leader_epoch) {
                    Err(_) => again,
                    Ok(plan) => match plan.must_commit() {
                        None => LoadStage::Reads(plan),
                        Some(last) => match replicas.wait_for_commit(at, leader_epoch, last) {
                            Ok(wait) => LoadStage::Commits(plan, wait),
                            Err(_) => again,
                        },
                    },
                },
                LoadStage::Commits(plan, mut wait) => match wait.state() {
                    CommitState::Waiting => LoadStage::Commits(plan, wait),
                    CommitState::Committed => LoadStage::Reads(plan),
                    CommitState::Failed(_) => again,
                },
                LoadStage::Reads(plan) => match plan.read(&*runtime.log) {
                    Ok(state) => {
                        self.driver.activate(state);
                        LoadStage::Ended
                    }
                    Err(_) => again,
                },
                LoadStage::Ended => LoadStage::Ended,
            };
            if !matches!(self.stage, LoadStage::Reads(_)) {
                return;
            }
        }
    }
}

impl<M: Machine> Commit<M> {
    fn advance(&mut self, runtime: &Runtime<M>, replicas: &SteppedReplicas) {
        let now = runtime.now().monotonic;
        loop {
            self.stage = match std::mem::replace(&mut self.stage, CommitStage::Ended) {
                CommitStage::Pauses(until) if now < until => CommitStage::Pauses(until),
                CommitStage::Begins | CommitStage::Pauses(_) => match self.driver.next_uncommitted() {
                    None => CommitStage::Ended,
                    Some(newest) => {
                        let at = self.driver.at;
                        let epoch = self.driver.leader_epoch;
                        match replicas.wait_for_commit(at, epoch, newest.last_offset) {
                            Ok(wait) => CommitStage::Waits(newest, wait),
                            Err(error) => self.on_commit_result(newest, Err(error), now),
                        }
                    }
                },
                CommitStage::Waits(newest, mut wait) => match wait.state() {
                    CommitState::Waiting => CommitStage::Waits(newest, wait),
                    CommitState::Committed => self.on_commit_result(newest, Ok(()), now),
                    CommitState::Failed(error) => self.on_commit_result(newest, Err(error), now),
                },
                CommitStage::Ended => CommitStage::Ended,
            };
            match &self.stage {
                CommitStage::Begins => {}
                CommitStage::Waits(..) | CommitStage::Pauses(_) | CommitStage::Ended => return,
            }
        }
    }

    fn on_commit_result(
        &self,
        newest: Uncommitted,
        outcome: Result<(), raftsman_replica::AppendError>,
        now: MonotonicTime,
    ) -> CommitStage {
        let pause = self.driver.handle_commit_result(newest, outcome);
        pause.map_or(CommitStage::Begins, |pause| CommitStage::Pauses(now + pause))
    }
}

impl<M: Machine> PendingRequest<M> {
    /// Returns the response once it is ready, or a rejection after the timeout.
    pub fn poll(&mut self, now: MonotonicTime) -> Option<M::Reply> {
        let response = match &mut self.response {
            Ok(response) => response.take()?,
            Err(receiver) => match receiver.try_recv() {
                Ok(response) => response,
                Err(oneshot::error::TryRecvError::Closed) => Err(SHUTDOWN_ERROR),
                Err(oneshot::error::TryRecvError::Empty) if self.gives_up_at.is_some_and(|at| now >= at) => {
                    Err(TIMEOUT_ERROR)
                }
                Err(oneshot::error::TryRecvError::Empty) => return None,
            },
        };
        Some(response.unwrap_or_else(|error| (self.rejection)(&self.request, self.version, error)))
    }
}
