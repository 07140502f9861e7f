//! The driver of `succession`. Every member keeps a stream open to the leader, and considers the leader dead if the
//! stream breaks and a new connection fails.

mod measurement;
mod succession;
#[cfg(test)]
mod succession_tests;

use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, Fuse, FutureExt, join_all};
use openraft::raft::TransferLeaderRequest;
use raftsman_env::sync::Mutex;
use raftsman_env::task::spawn;
use raftsman_env::time::{Instant, timeout};
use raftsman_net::overload::{extend, sleep, slowdown};
use raftsman_rpc::raft::Fitness;
use tokio::sync::{Notify, RwLock, RwLockReadGuard, mpsc};

use self::succession::{Effect, Event, Succession, View};
use crate::raft::network::Network;
use crate::raft::network::connections::{Dial, dial};
use crate::raft::node::RaftNode;
use crate::raft::node::state::current_leader;
use crate::raft::node::timeouts::Position;
use crate::raft::types::convert::log_id_from_pb;
use crate::raft::types::{Metrics, QuorumNode, RaftId, TypeConfig};
use crate::raft::verification::Verification;

/// The first and the longest pause before the stream to the leader is opened again.
const REOPEN_BACKOFF: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(250));
/// How long a controller may take to accept a connection. Connections to a killed container hang instead of being
/// refused.
const DIAL_TIMEOUT: Duration = Duration::from_millis(100);
const OPEN_TIMEOUT: Duration = Duration::from_millis(250);
/// How long a transfer waits for running admin requests, and how long new ones then wait for the successor.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(200);
const TRANSFER_TIMEOUT: Duration = Duration::from_millis(500);
const MAX_QUEUED_EVENTS: usize = 256;

/// Moves the leadership before the election timeout.
pub(crate) struct Election {
    node: Arc<RaftNode>,
    verification: Arc<Verification>,
    events: mpsc::Sender<Event>,
    receiver: tokio::sync::Mutex<mpsc::Receiver<Event>>,
    /// Notified when another controller reports that the leader is dead.
    leader_suspected: Notify,
    fitness: Mutex<Fitness>,
    /// Admin requests share this lock, and a transfer holds it exclusively.
    admission: Arc<RwLock<()>>,
}

impl Election {
    pub fn new(node: Arc<RaftNode>, verification: Arc<Verification>) -> Election {
        let (events, receiver) = mpsc::channel(MAX_QUEUED_EVENTS);
        Election {
            node,
            verification,
            events,
            receiver: receiver.into(),
            leader_suspected: Notify::new(),
            fitness: Mutex::new(Fitness::Unable),
            admission: Arc::default(),
        }
    }

    fn send(&self, event: Event) {
        if let Err(error) = self.events.try_send(event) {
            tracing::debug!(%error, "an event is dropped, so an election may have to wait for its timeout");
        }
    }

    /// Runs on Raft's thread until Raft stops.
    pub async fn run_succession(self: Arc<Election>) {
        let (mut machine, started) = (Succession::default(), Instant::now());
        let interval = self.node.timeouts.heartbeat_interval();
        let mut events = self.receiver.lock().await;
        let mut metrics = self.node.metrics();
        let mut poll: Fuse<BoxFuture<'_, Vec<Position>>> = Fuse::terminated();
        let (mut withdrawal, mut heartbeat_at, mut tick) = (None, started, interval);
        loop {
            let until_due = machine.deadline().map_or(Duration::MAX, |at| at.saturating_sub(started.elapsed()));
            let event = tokio::select! {
                biased;
                Some(event) = events.recv() => event,
                positions = &mut poll => Event::Positions(positions),
                changed = metrics.changed() => if changed.is_ok() { Event::Tick } else { return },
                () = sleep(until_due.min(tick)) => Event::Tick,
            };
            self.node.check_store();
            let has_contact = self.node.check_contact();
            let view = self.view();
            // While no timeout is near, the next heartbeat causes a step before this timer wakes the thread.
            let is_quiet =
                has_contact && view.lease <= self.node.timeouts.lease() && self.node.log.flush_duration().is_zero();
            tick = if is_quiet { interval * 11 / 5 } else { interval };
            match machine.step(started.elapsed(), &view, event) {
                Some(Effect::Poll { dead, timeout }) => poll = self.positions(dead, timeout).boxed().fuse(),
                // Raft may be waiting for the disk, and that must not look like a pause of the process.
                Some(effect) => drop(spawn(self.clone().perform(effect, view.clone()).boxed())),
                None => {}
            }
            *self.fitness.lock() = machine.fitness(&view);
            if std::mem::replace(&mut withdrawal, machine.withdrawal(&view)) != withdrawal {
                self.node.raft.runtime_config().heartbeat(withdrawal.is_none());
                if let Some(reason) = withdrawal.filter(|_| !view.is_stalled) {
                    tracing::warn!("this controller is {reason}: pausing its heartbeats, so that another is elected");
                }
            }
            // A follower may not have extended its timeouts, so the heartbeats must not slow down with the clock.
            let pause = if view.is_overloaded { 3 * interval } else { interval };
            if view.lease > self.node.timeouts.lease() && withdrawal.is_none() && heartbeat_at.elapsed() >= pause {
                heartbeat_at = Instant::now();
                self.node.raft.trigger().heartbeat().now_or_never();
            }
        }
    }

    fn view(&self) -> View {
        let (may_campaign, metrics) = (self.verification.may_campaign(), self.node.metrics());
        let metrics = metrics.borrow();
        let next = metrics.local_committed.map_or(0, |log_id| log_id.index + 1);
        let leads = metrics.state.is_leader() && self.node.leaders.watch_lost().borrow().is_none();
        View {
            uncommitted: (leads && Some(next) <= metrics.last_log_index).then_some(next),
            id: metrics.id,
            leader: current_leader(&metrics),
            membership: metrics.membership_config.clone(),
            lease: self.node.timeouts.extended_lease(),
            max_gap: self.node.timeouts.lease().mul_f64(self.node.timeouts.measured_pace()),
            is_overloaded: slowdown() > 1,
            may_campaign,
            is_demoted: self.node.feed.image().avoids_leading(self.node.node_id()),
            is_stalled: self.node.is_stalled(),
        }
    }

    async fn perform(self: Arc<Election>, effect: Effect, view: View) {
        let node_id = |id| view.membership.membership().get_node(&id).map_or(-1, |node| node.node_id.0);
        let performed = match effect {
            Effect::Succeed { dead, successor } => {
                let node = node_id(dead.leader_id.node_id);
                tracing::info!(
                    "the active controller, node {node}, no longer accepts connections: electing another one"
                );
                self.accept_transfer(TransferLeaderRequest::new(dead, successor, None)).await
            }
            Effect::Transfer { successor, reason } => {
                let (own, next) = (self.node.node_id(), node_id(successor));
                tracing::info!(
                    "the active controller, node {own}, is {reason}: transferring the leadership to node {next}"
                );
                self.pause_admin_requests().await;
                self.node.raft.trigger().transfer_leader(successor).await.map_err(|error| error.to_string())
            }
            // The metrics show a new leader only after its vote is flushed.
            Effect::Elect if self.node.raft.with_raft_state(|it| it.vote_ref().committed).await == Ok(false) => {
                return self.verification.elect(false).await;
            }
            Effect::Elect | Effect::Poll { .. } => Ok(()),
        };
        if let Err(error) = performed {
            tracing::debug!(?effect, error, "the leadership was not transferred");
        }
    }

    pub(in crate::raft) async fn accept_transfer(
        &self,
        transfer: TransferLeaderRequest<TypeConfig>,
    ) -> Result<(), String> {
        if *transfer.to_node_id() == self.node.identity.raft_id() && !self.verification.may_campaign() {
            return Err("this controller cannot be a candidate until it has caught up".to_owned());
        }
        let accepted = self.node.raft.handle_transfer_leader(transfer).await.map_err(|error| error.to_string())?;
        accepted.map_err(|error| error.to_string())
    }

    /// Transfers the leadership because this controller does not serve the brokers, if another voter is fitter.
    pub fn offer_leadership(&self) {
        self.send(Event::Unreachable { is_confirmed: false });
    }

    /// Transfers the leadership because brokers reach a standby but not this controller, if any voter can take it.
    pub fn transfer_leadership(&self) {
        self.send(Event::Unreachable { is_confirmed: true });
    }

    /// Keeps an admin request from overlapping with a transfer, which would leave its outcome unknown.
    pub async fn admit_admin_request(&self) -> RwLockReadGuard<'_, ()> {
        self.admission.read().await
    }

    async fn pause_admin_requests(&self) {
        let Ok(paused) = timeout(extend(DRAIN_TIMEOUT), self.admission.clone().write_owned()).await else { return };
        let mut metrics = self.node.metrics();
        spawn(async move {
            let has_successor = |now: &Metrics| now.current_leader.is_some_and(|leader| leader != now.id);
            // The requests also continue if the transfer has failed.
            let _ = timeout(extend(TRANSFER_TIMEOUT), metrics.wait_for(has_successor)).await;
            drop(paused);
        });
    }

    /// Transfers the leadership before a graceful shutdown, and asks not to be given it.
    pub fn prepare_to_stop(&self) {
        self.send(Event::Stopping);
    }

    pub(in crate::raft) fn fitness(&self) -> Fitness {
        *self.fitness.lock()
    }

    /// Records that another member has found `leader` dead, and checks that leader from here.
    pub(in crate::raft) fn note_lost_leader(&self, by: RaftId, leader: RaftId) {
        self.send(Event::LeaderLost { by, leader });
        if self.node.metrics().borrow().current_leader == Some(leader) {
            self.leader_suspected.notify_waiters();
        }
    }

    /// Monitors each successive leader until it is replaced. Runs until Raft stops.
    pub async fn watch_leaders(self: Arc<Election>) {
        let mut metrics = self.node.metrics();
        let other_leader = |metrics: &Metrics| {
            let id = metrics.current_leader.filter(|id| *id != metrics.id)?;
            Some((id, metrics.membership_config.membership().get_node(&id)?.clone()))
        };
        while metrics.wait_for(|now| other_leader(now).is_some()).await.is_ok() {
            let watched = other_leader(&metrics.borrow());
            let Some((id, node)) = &watched else { continue };
            tokio::select! {
                biased;
                () = self.monitor(*id, node) => {}
                changed = metrics.wait_for(|now| other_leader(now) != watched) => if changed.is_err() { return },
            }
        }
    }

    async fn monitor(&self, leader: RaftId, node: &QuorumNode) {
        let network = Network::new(&self.node.transport, leader, node);
        let (mut was_connected, mut backoff) = (false, REOPEN_BACKOFF.0);
        loop {
            let opened = timeout(self.node.timeouts.extend(OPEN_TIMEOUT), network.stand()).await;
            if opened.is_err() {
                self.node.address_book.mark_missed(node, &self.node.address_book.address_of(node));
            }
            // Another member responds at the address if the leader's node has restarted with an empty disk.
            let is_replaced = matches!(&opened, Ok(Err(status)) if status.code() == tonic::Code::FailedPrecondition);
            if let Ok(Ok(mut stream)) = opened {
                (was_connected, backoff) = (true, REOPEN_BACKOFF.0);
                tokio::select! {
                    biased;
                    () = async { while let Ok(Some(_)) = stream.message().await {} } => {}
                    () = self.leader_suspected.notified() => {}
                }
            }
            if (is_replaced && was_connected) || self.is_dead(node, was_connected).await {
                self.send(Event::LeaderLost { by: self.node.identity.raft_id(), leader });
            }
            sleep(backoff).await;
            backoff = (2 * backoff).min(REOPEN_BACKOFF.1);
        }
    }

    /// A first connection may be slow, for example because of DNS, so a timeout counts only if `was_connected`.
    async fn is_dead(&self, node: &QuorumNode, was_connected: bool) -> bool {
        for (host, port) in self.node.address_book.addresses_of(node) {
            match dial(&host, port, self.node.timeouts.extend(DIAL_TIMEOUT)).await {
                Dial::ConnectionRefused => {}
                Dial::NoResponse if was_connected => {}
                Dial::NoResponse | Dial::Connected => return false,
            }
        }
        true
    }

    /// Returns the positions of this controller and of the voters that respond in time, except `dead`. Also adapts the
    /// timeouts to their flush times and leases.
    async fn positions(&self, dead: Option<RaftId>, limit: Duration) -> Vec<Position> {
        let (own, stored) = (self.node.identity.raft_id(), self.node.metrics().borrow().membership_config.clone());
        let membership = stored.membership();
        let asked = membership.voter_ids().filter(|id| Some(*id) != dead && *id != own).map(|id| async move {
            let network = Network::new(&self.node.transport, id, membership.get_node(&id)?);
            let asked = Instant::now();
            let reply = timeout(self.node.timeouts.extend(limit), network.log_position(dead)).await.ok()??;
            let last_log_id = reply.last_log_id.as_ref().map(log_id_from_pb);
            let [flush_time, lease] = [reply.flush_ms, reply.lease_ms].map(Duration::from_millis);
            Some(Position { id, last_log_id, flush_time, round_trip: asked.elapsed(), lease, fitness: reply.fitness() })
        });
        let mut positions: Vec<_> = join_all(asked).await.into_iter().flatten().collect();
        let (last_log_id, flush_time) = (self.node.last_log_id(), self.node.log.expected_flush_time());
        let (lease, fitness) = (self.node.timeouts.extended_lease(), self.fitness());
        positions.push(Position { id: own, last_log_id, flush_time, round_trip: Duration::ZERO, lease, fitness });
        self.node.timeouts.note_positions(membership, &positions);
        positions
    }
}
