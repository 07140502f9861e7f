//! Keeps this controller in its quorum. The controller periodically verifies its metadata directory, and asks to join
//! again if the quorum has a leader but that leader does not contact this controller.

use std::sync::Arc;
use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_net::overload::{extend, sleep, sleep_until};
use raftsman_net::tick::next_tick;
use raftsman_types::WaitLog;

use super::Members;
use super::formation::Search;
use crate::raft::verification::participation::Participation;

/// The minimum pause between two calls of `Verification::verify`, which compares this controller's log with the others'. At
/// startup, the call is retried at this interval until it succeeds or `STARTING_FOR` has passed.
const MIN_PAUSE: Duration = Duration::from_millis(50);
const STARTING_FOR: Duration = Duration::from_secs(10);
const LEADERLESS_INTERVAL: Duration = Duration::from_millis(250);
const INTERVAL: Duration = Duration::from_secs(2);
const LOG_INTERVAL: Duration = Duration::from_secs(60);

impl Members {
    pub async fn keep_verifying(self: Arc<Members>) {
        let mut log = WaitLog::repeating(Duration::ZERO, LOG_INTERVAL);
        let started = Instant::now();
        loop {
            let responses = self.verification.verify().await;
            self.detect_other_clusters(&responses, &mut log, started.elapsed());
            let earliest = Instant::now() + extend(MIN_PAUSE);
            let due = match self.verification.participation() {
                Participation::Full if self.verification.has_leader() => next_tick(earliest, INTERVAL),
                Participation::Unverified if started.elapsed() < STARTING_FOR => earliest,
                _ => earliest + extend(LEADERLESS_INTERVAL),
            };
            tokio::select! {
                biased;
                () = sleep_until(due) => {}
                () = self.verification.comparison_requested() => sleep_until(earliest).await,
            }
        }
    }

    /// Asks to rejoin whenever the quorum has a leader that does not contact this controller. That happens if the
    /// quorum has removed this controller or has an old address for it. Neither case is visible in the local log.
    ///
    /// # Errors
    /// The leader keeps rejecting this controller.
    pub(super) async fn stay_member(&self) -> Result<(), String> {
        let mut informed = self.verification.watch_informed_peer();
        while informed.wait_for(Option::is_some).await.is_ok() {
            let mut search = Search::new();
            // Log a successful join only if the quorum had removed this controller. Setting `is_admitted` suppresses
            // that log message.
            search.is_admitted = self.verification.participation() != Participation::Replaced;
            loop {
                let member = informed.borrow().clone().filter(|_| !self.verification.has_leader());
                let (Some(member), Some(binding)) = (member, self.node.identity.binding()) else { break };
                self.ask_to_join(&binding.cluster_id, &member, &mut search).await?;
                sleep(extend(LEADERLESS_INTERVAL)).await;
            }
            sleep(extend(LEADERLESS_INTERVAL)).await;
        }
        Ok(())
    }
}
