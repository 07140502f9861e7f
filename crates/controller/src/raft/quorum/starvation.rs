//! Keeps a controller that is short of CPU from taking or keeping the leadership.
//!
//! A *pause* is a time in which Raft's thread does not run. A follower's election timeout can expire during a pause,
//! while the leader's heartbeats wait in its socket. openraft has no pre-vote, so that election would depose a healthy
//! leader. Elections are therefore deferred after a pause.
//!
//! A leader with repeated pauses can send enough heartbeats to prevent an election, and still fail to serve the
//! brokers. It cannot demote its own node either. It therefore tells its followers, which replace it (see `election`)
//! unless they have pauses too.

use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, stream};
use openraft::ServerState;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use super::Quorum;
use crate::raft::types::pace::real;

/// A controller is short of CPU if it has this many recent pauses.
const PAUSES_FOR_HANDOVER: usize = 3;
/// How long a pause is recent, in leader leases: 10 s by default.
const RECENT_LEASES: u32 = 25;
/// The longest time that a follower waits for its leader, in leader leases.
const ELECTION_LEASES: u32 = 2;

#[derive(Debug, Default)]
pub(super) struct Starvation {
    pauses: Mutex<Pauses>,
    /// Changes after each pause while this controller is short of CPU.
    reports: watch::Sender<()>,
}

#[derive(Debug, Default)]
struct Pauses {
    /// When each recent pause ended.
    recent: Vec<Instant>,
    elections_deferred_until: Option<Instant>,
}

impl Pauses {
    /// Records that the thread ran at `before` and next at `now`. `had_leader_at` is when this controller last led or
    /// heard from a leader. Returns whether this was a pause, and the controller is short of CPU.
    fn record(&mut self, before: Instant, now: Instant, had_leader_at: Option<Instant>, lease: Duration) -> bool {
        self.recent.retain(|ended| now < *ended + RECENT_LEASES * lease);
        self.elections_deferred_until.take_if(|until| *until <= now);
        if now <= before + lease {
            return false;
        }
        // Defer nothing if the leader was already missing, because this may be the only voter that can win.
        if had_leader_at.is_some_and(|at| before < at + ELECTION_LEASES * lease) {
            self.elections_deferred_until = Some(now + ELECTION_LEASES * lease);
        }
        self.recent.push(now);
        self.recent.len() >= PAUSES_FOR_HANDOVER
    }
}

impl Starvation {
    pub fn defers_elections(&self) -> bool {
        self.pauses.lock().elections_deferred_until.is_some()
    }

    pub fn has_recent_pause(&self) -> bool {
        !self.pauses.lock().recent.is_empty()
    }
}

impl Quorum {
    /// Detects pauses. This must run on Raft's thread: its timer then fires together with openraft's, whose tick has
    /// to pass through a channel before it can start an election.
    pub async fn watch_pauses(self: Arc<Quorum>) {
        let lease = Duration::from_millis(self.raft.config().election_timeout_max);
        let mut before = Instant::now();
        let mut led_at = None;
        loop {
            sleep(self.heartbeat_interval()).await;
            let now = Instant::now();
            if self.metrics().borrow().state == ServerState::Leader {
                led_at = Some(now);
            }
            let had_leader_at = led_at.max(self.leader_heard_at());
            if self.starvation.pauses.lock().record(before, now, had_leader_at, real(lease)) {
                self.starvation.reports.send_replace(());
            }
            self.update_election_timer();
            before = now;
        }
    }

    /// Yields after each further pause while this controller is short of CPU.
    pub(in crate::raft) fn starvation_reports(&self) -> impl Stream<Item = ()> + use<> {
        stream::unfold(self.starvation.reports.subscribe(), |mut reports| async {
            reports.changed().await.ok().map(|()| ((), reports))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs the thread at `times` (ms). Returns when it reported a shortage of CPU, and when it deferred elections.
    fn run_at(times: &[u64], leader_until: u64) -> (Vec<u64>, Vec<u64>) {
        let start = Instant::now();
        let at = |ms| start + Duration::from_millis(ms);
        let (mut pauses, mut reported, mut deferred) = (Pauses::default(), Vec::new(), Vec::new());
        for (&before, &now) in times.iter().zip(&times[1..]) {
            let had_leader_at = Some(at(before.min(leader_until)));
            reported
                .extend(pauses.record(at(before), at(now), had_leader_at, Duration::from_millis(400)).then_some(now));
            deferred.extend(pauses.elections_deferred_until.map(|_| now));
        }
        (reported, deferred)
    }

    #[test]
    fn one_pause_defers_elections_for_one_election_timeout() {
        assert_eq!(run_at(&[0, 400, 5000, 5400, 5700, 5800], u64::MAX), (vec![], vec![5000, 5400, 5700]));
    }

    #[test]
    fn repeated_pauses_do_not_defer_elections_once_the_leader_is_gone() {
        assert_eq!(run_at(&[0, 900, 1800, 2700, 3600], 900).1, [900, 1800]);
    }

    #[test]
    fn only_three_recent_pauses_are_a_shortage_of_cpu() {
        assert_eq!(run_at(&[0, 500, 1000, 1500, 1600, 2100, 12_000], u64::MAX).0, [1500, 2100]);
    }
}
