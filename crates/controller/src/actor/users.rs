//! The initial users of a new cluster, and the removal of expired delegation tokens.

use std::sync::Arc;

use raftsman_metadata::ScramUsers;
use raftsman_types::{MonotonicTime, WallTime};
use rand::Rng;

use super::Actor;
use super::deleted_topics::CHECK_INTERVAL;
use super::pipeline::Internal;

#[derive(Debug, Default)]
pub(super) struct TokenClock {
    pub(super) wall_time: WallTime,
    pub(super) is_expiry_suspended: bool,
    next_check: MonotonicTime,
}

impl<R: Rng> Actor<R> {
    /// Sets the wall-clock time against which the expiry of delegation tokens and deleted topics is checked.
    pub fn set_wall_time(&mut self, wall_time: WallTime) {
        self.token_clock.wall_time = wall_time;
    }

    /// Sets whether delegation tokens and deleted topics are kept beyond their expiry.
    pub fn suspend_expiry(&mut self, is_suspended: bool) {
        self.token_clock.is_expiry_suspended = is_suspended;
    }

    /// Adds the initial SCRAM users that other controllers were configured with, in case this controller forms the
    /// cluster. If a user is also configured on this controller, the local credential takes precedence.
    pub fn add_initial_users(&mut self, users: ScramUsers) {
        for (key, credential) in users {
            Arc::make_mut(&mut self.config).settings.initial_users.entry(key).or_insert(credential);
        }
    }

    /// The time of the next check for expired tokens. `None` if the controller is inactive or there are no tokens.
    pub(super) fn next_token_check(&self) -> Option<MonotonicTime> {
        (self.is_active() && !self.applied.tokens.is_empty()).then_some(self.token_clock.next_check)
    }

    pub(super) fn check_tokens(&mut self, now: MonotonicTime) {
        if self.next_token_check().is_some_and(|at| now >= at) {
            if self.token_clock.is_expiry_suspended {
                self.token_clock.next_check = now + CHECK_INTERVAL;
                return;
            }
            self.token_clock.next_check = now + self.config.settings.tokens.expiry_check_interval;
            self.request_internally(Internal::RemoveExpiredTokens);
        }
    }
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::{DelegationToken, MetadataEntry, MetadataRecord};
    use raftsman_types::ScramMechanism;

    use super::*;
    use crate::actor::tests::Bench;
    use crate::actor::{Event, ProposalOutcome};

    fn write(bench: &mut Bench, record: MetadataRecord) {
        bench.log.replay(&MetadataEntry { base_version: bench.log.version, records: vec![record] });
        bench.step(Event::LeadershipLost);
        bench.tell_image();
        bench.step(Event::LeadershipGained);
        bench.commit_all();
    }

    #[test]
    fn initial_users_outlast_a_lost_entry_and_do_not_return_once_deleted() {
        let (user, mechanism) = (Arc::<str>::from("ann"), ScramMechanism::Sha256);
        let credential = Arc::new(raftsman_sasl::scram_credential(mechanism, b"salted", b"salt", 4096));
        let mut bench = Bench::new();
        bench.actor.add_initial_users(ScramUsers::unit((user.clone(), mechanism), credential));
        bench.step(Event::LeadershipGained);
        bench.commit();
        bench.fail(ProposalOutcome::Unknown);
        bench.commit_all();
        assert_eq!(bench.log.scram_users.len(), 1);
        write(&mut bench, MetadataRecord::SetScramCredential { user, mechanism, credential: None });
        assert!(bench.actor.is_active() && bench.log.scram_users.is_empty());
    }

    #[test]
    fn an_expired_token_is_removed_at_the_next_check() {
        let mut bench = Bench::new();
        bench.step(Event::LeadershipGained);
        bench.commit_all();
        assert_eq!(bench.actor.next_token_check(), None);
        let token = DelegationToken { expires: WallTime(50), ..Default::default() };
        write(&mut bench, MetadataRecord::SetDelegationToken(Arc::new(token)));
        for (now, wall_time, left) in [(0, 50, 1), (3_599_999, 51, 1), (3_600_000, 51, 0)] {
            bench.now = now;
            bench.actor.set_wall_time(WallTime(wall_time));
            bench.step(Event::Tick);
            bench.commit_all();
            assert_eq!(bench.log.tokens.len(), left, "at {now}");
        }
    }
}
