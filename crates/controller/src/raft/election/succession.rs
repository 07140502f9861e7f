//! Decides when the leadership moves before Raft's election timeout, and to whom. This stepped machine does no I/O.
//!
//! - *Failover*: once a majority has found the leader dead, each survivor acts as if the leader had transferred its
//!   leadership to the survivor with the best log. That ends the leader's lease early, so nothing may rely on the lease.
//! - *Handover*: a leader that cannot serve well transfers its leadership to a fitter voter.
//! - *Withdrawal*: where a transfer cannot work, the leader pauses its heartbeats, so that the others elect.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_rpc::raft::Fitness;
use raftsman_types::{MonotonicTime, PauseDetector};

use crate::raft::node::timeouts::Position;
use crate::raft::types::voter_sets::is_majority;
use crate::raft::types::{RaftId, StoredMembership, Vote};

/// The first and the longest pause between the polls of a failover. The pause is also the poll's timeout.
const POLL_BACKOFF: (Duration, Duration) = (Duration::from_millis(40), Duration::from_millis(300));
/// How long a voter's report of a dead leader counts, and how long a failover lasts after this voter's last report.
const REPORT_LIFETIME: Duration = Duration::from_secs(1);
/// How many flushes an election may have to wait for, including those that are already queued.
const FLUSHES_PER_ELECTION: u32 = 4;
const HANDOVER_POLL_TIMEOUT: Duration = Duration::from_millis(200);
/// The pause before a leader looks for a successor again.
const HANDOVER_RETRY: Duration = Duration::from_millis(500);
/// The pause after a transfer. A failed transfer leaves the quorum briefly without a leader.
const HANDOVER_INTERVAL: Duration = Duration::from_secs(10);
/// How many entries a successor may lack, because proposals wait while it catches up.
const MAX_SUCCESSOR_LAG: u64 = 16;
/// How long a controller that the brokers did not reach counts as impaired.
const UNREACHABLE_FOR: Duration = Duration::from_secs(30);
/// A controller is short of CPU after this many pauses of a lease or more within `RECENT_LEASES`.
const PAUSES_FOR_HANDOVER: usize = 3;
const RECENT_LEASES: u32 = 25;
/// How long a leader waits for a commit before it withdraws, and how long a withdrawal lasts.
const WITHDRAWAL_LEASES: u32 = 5;

/// This controller's state at the time of a step.
#[derive(Debug, Clone)]
pub(super) struct View {
    pub id: RaftId,
    pub leader: Option<Vote>,
    pub membership: Arc<StoredMembership>,
    pub lease: Duration,
    /// A longer gap between two steps is a pause of the process.
    pub max_gap: Duration,
    /// The index of the first uncommitted entry, if this controller is a leader that a majority responds to.
    pub uncommitted: Option<u64>,
    pub may_campaign: bool,
    pub is_demoted: bool,
    pub is_stalled: bool,
    /// Whether the process is so short of CPU that it extends its timeouts.
    pub is_overloaded: bool,
}

#[derive(Debug)]
pub(super) enum Event {
    /// Time has passed.
    Tick,
    /// A member, possibly this one, has lost its connection to `leader` and cannot open another.
    LeaderLost { by: RaftId, leader: RaftId },
    /// The brokers do not reach this controller. That is confirmed if they reach a standby, and so are not just late.
    Unreachable { is_confirmed: bool },
    /// A graceful shutdown has begun.
    Stopping,
    /// The result of `Effect::Poll`, including this controller's own position.
    Positions(Vec<Position>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    /// Asks the voters for their positions, and tells them which leader is dead. Cancels the previous poll.
    Poll {
        dead: Option<RaftId>,
        timeout: Duration,
    },
    /// Tells the local Raft node that the dead leader has transferred its leadership.
    Succeed {
        dead: Vote,
        successor: RaftId,
    },
    /// Starts another election, without a pre-vote.
    Elect,
    Transfer {
        successor: RaftId,
        reason: &'static str,
    },
}

#[derive(Debug)]
struct Failover {
    dead: Vote,
    backoff: Duration,
    /// The latest poll's result, until it has been used.
    positions: Vec<Position>,
    has_successor: bool,
}

#[derive(Debug, Clone, Copy)]
struct Unreachable {
    at: Duration,
    is_confirmed: bool,
}

/// All times are measured from the start of the machine.
#[derive(Debug, Default)]
pub(super) struct Succession {
    detector: PauseDetector,
    /// When the recent pauses ended.
    pauses: Vec<Duration>,
    /// The most recent leader, which is kept during an election.
    leader: Option<Vote>,
    /// When each member last reported that leader as dead.
    reports: BTreeMap<RaftId, Duration>,
    failover: Option<Failover>,
    is_polling: bool,
    next_poll: Duration,
    transferred_at: Option<Duration>,
    last_successor: Option<RaftId>,
    unreachable: Option<Unreachable>,
    is_stopping: bool,
    /// The last value of `View::uncommitted`.
    uncommitted: Option<u64>,
    uncommitted_since: Duration,
    withdrawal: Option<(Duration, &'static str)>,
}

impl Succession {
    pub fn step(&mut self, now: Duration, view: &View, event: Event) -> Option<Effect> {
        self.advance(now, view);
        match event {
            Event::Tick => {}
            Event::LeaderLost { by, leader } => self.on_leader_lost(now, view, by, leader),
            Event::Unreachable { is_confirmed } => {
                self.unreachable = Some(Unreachable { at: now, is_confirmed });
                self.transferred_at = None;
            }
            Event::Stopping => (self.is_stopping, self.transferred_at) = (true, None),
            Event::Positions(_) if !self.is_polling => {}
            Event::Positions(positions) => {
                self.is_polling = false;
                let Some(failover) = &mut self.failover else { return self.hand_over(now, view, &positions) };
                self.next_poll = now + failover.backoff;
                failover.backoff = (2 * failover.backoff).min(POLL_BACKOFF.1);
                failover.positions = positions;
            }
        }
        self.fail_over(now, view).or_else(|| self.poll(now, view))
    }

    /// When the next `Event::Tick` is due, apart from the periodic ones.
    pub fn deadline(&self) -> Option<Duration> {
        Some(self.next_poll).filter(|at| MonotonicTime::from_start(*at) > self.detector.last_look())
    }

    /// Returns why this controller must send no heartbeats.
    pub fn withdrawal(&self, view: &View) -> Option<&'static str> {
        self.withdrawal.map(|(_, reason)| reason).or(view.is_stalled.then_some("waiting for its disk"))
    }

    pub fn fitness(&self, view: &View) -> Fitness {
        if view.is_stalled || !view.may_campaign {
            Fitness::Unable
        } else if self.is_stopping
            || view.is_demoted
            || self.unreachable.is_some()
            || self.pauses.len() >= PAUSES_FOR_HANDOVER
        {
            Fitness::Impaired
        } else if self.pauses.is_empty() && !view.is_overloaded {
            Fitness::Healthy
        } else {
            Fitness::Paused
        }
    }

    fn advance(&mut self, now: Duration, view: &View) {
        self.detector.set_max_gap(view.max_gap);
        if self.detector.look(MonotonicTime::from_start(now)).is_some() {
            self.pauses.push(now);
        }
        self.pauses.retain(|at| now < *at + RECENT_LEASES * view.max_gap);
        self.reports.retain(|_, at| now < *at + REPORT_LIFETIME.max(2 * view.lease));
        self.transferred_at.take_if(|at| now >= *at + HANDOVER_INTERVAL);
        self.unreachable.take_if(|it| now >= it.at + UNREACHABLE_FOR);
        if view.leader.is_some() && view.leader != self.leader {
            (self.leader, self.is_polling, self.next_poll) = (view.leader, false, now);
            self.reports.clear();
            self.withdrawal = None;
        }
        let limit = WITHDRAWAL_LEASES * view.lease;
        let has_withdrawal_ended = self.withdrawal.take_if(|(at, _)| now >= *at + limit).is_some();
        let has_progressed = self.uncommitted != view.uncommitted;
        if has_withdrawal_ended || has_progressed {
            self.uncommitted = view.uncommitted;
            self.uncommitted_since = now;
        }
        // Heartbeats can succeed while entries do not, because of a wrong MTU or a voter's stalled disk.
        if view.uncommitted.is_some() && now >= self.uncommitted_since + limit {
            self.withdrawal.get_or_insert((now, "unable to commit although a majority responds"));
        }
        if !self.reports.contains_key(&view.id) {
            self.failover = None;
        }
    }

    fn on_leader_lost(&mut self, now: Duration, view: &View, by: RaftId, leader: RaftId) {
        let Some(dead) = self.leader.filter(|vote| vote.leader_id.node_id == leader) else { return };
        if view.membership.voter_ids().all(|id| id != by) {
            return;
        }
        self.reports.insert(by, now);
        if by == view.id && self.failover.is_none() {
            self.failover =
                Some(Failover { dead, backoff: POLL_BACKOFF.0, positions: Vec::new(), has_successor: false });
            (self.is_polling, self.next_poll) = (false, now);
        }
    }

    fn poll(&mut self, now: Duration, view: &View) -> Option<Effect> {
        if self.is_polling || now < self.next_poll {
            return None;
        }
        let poll = match &self.failover {
            Some(failover) => Effect::Poll { dead: Some(failover.dead.leader_id.node_id), timeout: failover.backoff },
            None => self
                .handover_reason(now, view)
                .and(Some(Effect::Poll { dead: None, timeout: HANDOVER_POLL_TIMEOUT }))?,
        };
        self.is_polling = true;
        Some(poll)
    }

    fn fail_over(&mut self, now: Duration, view: &View) -> Option<Effect> {
        let failover = self.failover.as_mut()?;
        let has_lost = |id| self.reports.contains_key(&id) && failover.positions.iter().any(|it| it.id == id);
        if !is_majority(view.membership.membership(), has_lost) {
            return None;
        }
        // Voters of earlier releases ignore fitness, and all survivors must choose the same successor.
        let is_mixed = failover.positions.iter().any(|it| it.fitness == Fitness::Unknown);
        let rank = |it: &&Position| (it.last_log_id, is_mixed || it.fitness > Fitness::Impaired, Reverse(it.id));
        // At first, a voter that has not reported the leader as dead is expected to do so soon.
        let is_early = failover.backoff < POLL_BACKOFF.1;
        let candidates = failover.positions.iter().filter(|it| it.fitness != Fitness::Unable);
        let successor = candidates.filter(|it| is_early || has_lost(it.id)).max_by_key(rank)?.id;
        if !has_lost(successor) {
            return None;
        }
        // A new election cancels the previous one, so repeat it only when that has failed. Voters of earlier releases
        // often reject the first one, because they are candidates themselves.
        let flush_time = failover.positions.drain(..).map(|it| it.flush_time).max().unwrap_or_default();
        let pause = if is_mixed { failover.backoff / 4 } else { view.lease.min(REPORT_LIFETIME / 2) };
        (self.is_polling, self.next_poll) = (false, now + pause + FLUSHES_PER_ELECTION * flush_time);
        let is_first = !std::mem::replace(&mut failover.has_successor, true);
        match view.leader {
            Some(dead) if is_first || successor == view.id => Some(Effect::Succeed { dead, successor }),
            _ => (successor == view.id && (is_mixed || !is_first)).then_some(Effect::Elect),
        }
    }

    /// Returns why this controller should stop leading, and the fitness that a successor needs.
    fn handover_reason(&self, now: Duration, view: &View) -> Option<(&'static str, Fitness)> {
        if view.leader?.leader_id.node_id != view.id || self.transferred_at.is_some() {
            None
        } else if view.is_stalled {
            Some(("waiting for its disk", Fitness::Impaired))
        } else if self.is_stopping {
            Some(("stopping", Fitness::Paused))
        } else if let Some(unreachable) =
            self.unreachable.filter(|it| now < it.at + REPORT_LIFETIME.max(2 * view.lease))
        {
            // A voter that has just failed in the same way, or that is as overloaded, would do no better.
            let required = match (unreachable.is_confirmed, view.is_overloaded) {
                (true, _) => Fitness::Impaired,
                (false, false) => Fitness::Paused,
                (false, true) => Fitness::Healthy,
            };
            Some(("not reached by enough brokers", required))
        } else if view.is_demoted {
            Some(("demoted or in maintenance", Fitness::Paused))
        } else {
            (self.pauses.len() >= PAUSES_FOR_HANDOVER).then_some(("short of CPU", Fitness::Healthy))
        }
    }

    fn hand_over(&mut self, now: Duration, view: &View, positions: &[Position]) -> Option<Effect> {
        self.next_poll = now + HANDOVER_RETRY;
        let (reason, required) = self.handover_reason(now, view)?;
        let can_vote = |id| positions.iter().any(|it| it.id == id && it.fitness > Fitness::Unable);
        if !is_majority(view.membership.membership(), can_vote) {
            let can_elect =
                |id| id != view.id && positions.iter().any(|it| it.id == id && it.fitness != Fitness::Unable);
            if is_majority(view.membership.membership(), can_elect) {
                (self.withdrawal, self.transferred_at) = (Some((now, reason)), Some(now));
            }
            return None;
        }
        let index = |it: &Position| it.last_log_id.map_or(0, |log_id| log_id.index);
        let oldest = positions.iter().map(index).max()?.saturating_sub(MAX_SUCCESSOR_LAG);
        let candidates =
            positions.iter().filter(|it| it.id != view.id && it.fitness >= required && index(it) >= oldest);
        let rank =
            |it: &&Position| (it.fitness, Some(it.id) != self.last_successor, it.last_log_id, Reverse(it.flush_time));
        let successor = candidates.max_by_key(rank)?.id;
        (self.transferred_at, self.last_successor) = (Some(now), Some(successor));
        Some(Effect::Transfer { successor, reason })
    }
}
