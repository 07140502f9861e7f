//! The time after an outage in which the quorum may still fence brokers that it cannot reach. The readiness
//! probe fails meanwhile, so that Kubernetes evicts no other node.

use std::sync::Arc;
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_net::tick::sleep_until_tick;

use crate::raft::Quorum;

/// A normal election finishes sooner.
const MIN_OUTAGE: Duration = Duration::from_secs(3);
/// Enough for a fenced broker to notice that its followers have left, and to fail three readiness probes.
const MARGIN: Duration = Duration::from_secs(7);

/// An outage is a gap between contacts with a leader, so this controller's start and its pauses count as well.
#[derive(Debug)]
pub(super) struct Recovery {
    duration: Duration,
    last_contact: Option<Contact>,
}

#[derive(Debug, Clone, Copy)]
struct Contact {
    at: Instant,
    elections: u64,
    recovery_ends_at: Instant,
}

impl Recovery {
    pub fn new(session_timeout: Duration) -> Recovery {
        Recovery { duration: session_timeout + MARGIN, last_contact: None }
    }

    fn record_contact(&mut self, now: Instant, elections: u64) {
        let recovery_ends_at = match self.contact_without_outage(now) {
            // Each election gives the brokers new sessions, so it restarts a recovery that has not ended.
            Some(last) if last.elections == elections || last.recovery_ends_at <= now => last.recovery_ends_at,
            _ => now + self.duration,
        };
        self.last_contact = Some(Contact { at: now, elections, recovery_ends_at });
    }

    pub fn has_ended(&self, now: Instant) -> bool {
        self.contact_without_outage(now).is_some_and(|last| last.recovery_ends_at <= now)
    }

    fn contact_without_outage(&self, now: Instant) -> Option<Contact> {
        self.last_contact.filter(|last| now.duration_since(last.at) < MIN_OUTAGE)
    }
}

pub(super) async fn track_recovery(quorum: Arc<Quorum>, recovery: Arc<Mutex<Recovery>>) {
    loop {
        if quorum.verification.has_leader() {
            recovery.lock().record_contact(Instant::now(), quorum.node.elections());
        }
        sleep_until_tick(MIN_OUTAGE / 3).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_starts_a_recovery_and_an_election_only_extends_one() {
        // One character a second: the number of elections, or `.` without a leader. Below it, `+` means recovered.
        for [history, expected] in [
            ["..1111111111", "----------++"],
            ["1111111111.22", "--------+++++"],
            ["111111111...111111111", "--------+++---------+"],
            ["1111111222222222", "---------------+"],
        ] {
            let (start, mut recovery) = (Instant::now(), Recovery::new(Duration::from_secs(1)));
            let states = history.chars().zip(0..).map(|(state, second)| {
                let now = start + Duration::from_secs(second);
                if let Some(elections) = state.to_digit(10) {
                    recovery.record_contact(now, elections.into());
                }
                if recovery.has_ended(now) { '+' } else { '-' }
            });
            assert_eq!(String::from_iter(states), expected, "{history}");
        }
    }
}
