//! The expiry of deleted topics.

use std::time::Duration;

use raftsman_types::MonotonicTime;
use rand::Rng;

use super::Actor;
use super::pipeline::Internal;

/// How often the controller looks for deleted topics whose undelete period has expired. It polls instead of setting a
/// timer, because the wall clock can jump.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

impl<R: Rng> Actor<R> {
    /// The time of the next expiry check. `None` if the controller is inactive or there are no deleted topics.
    pub(super) fn next_deleted_topics_check(&self) -> Option<MonotonicTime> {
        (self.is_active() && !self.applied.deleted_topics.is_empty()).then_some(self.deleted_topics_check)
    }

    pub(super) fn check_deleted_topics(&mut self, now: MonotonicTime) {
        if self.next_deleted_topics_check().is_some_and(|at| now >= at) {
            self.deleted_topics_check = now + CHECK_INTERVAL;
            let clock = &self.token_clock;
            let mut deleted = self.applied.deleted_topics.values();
            if !clock.is_expiry_suspended && deleted.any(|deleted| deleted.expires_at <= clock.wall_time) {
                self.request_internally(Internal::ExpireDeletedTopics);
            }
        }
    }
}
