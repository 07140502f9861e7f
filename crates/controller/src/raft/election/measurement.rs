//! Polls the voters for the round-trip and flush times that extend Raft's timeouts.

use std::sync::Arc;
use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_net::overload::{extend, sleep, sleep_until};
use raftsman_net::tick::next_tick;

use super::Election;
use crate::raft::node::timeouts::MAX_DELAY;

/// The shortest and the longest pause between measurements.
const MEASURE_EVERY: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(5));

impl Election {
    pub async fn measure_distances(self: Arc<Election>) {
        let (mut pause, mut was_far) = (MEASURE_EVERY.0, false);
        let mut lost_leader = self.node.leaders.watch_lost();
        loop {
            let positions = self.positions(None, MAX_DELAY).await;
            let farthest = self.node.timeouts.note_round_trips(&positions);
            if std::mem::replace(&mut was_far, farthest > self.node.timeouts.heartbeat_interval()) != was_far {
                tracing::info!("the round-trip time between controllers is {farthest:.0?}: adjusting Raft's timeouts");
            }
            // A leader may be lost because the network has become slower, so measure more often then.
            let due = if pause < MEASURE_EVERY.1 {
                Instant::now() + extend(pause).min(MEASURE_EVERY.1)
            } else {
                next_tick(Instant::now(), pause)
            };
            let is_lost = tokio::select! {
                biased;
                _ = lost_leader.changed() => true,
                () = sleep_until(due) => self.node.leader().is_none(),
            };
            pause = if is_lost { MEASURE_EVERY.0 } else { (2 * pause).min(MEASURE_EVERY.1) };
        }
    }

    /// Polls the voters often while there is no leader, this controller's disk is slow, or the timeouts are extended.
    pub async fn measure_flush_times(self: Arc<Election>) {
        let mut metrics = self.node.metrics();
        loop {
            let is_slow = self.node.timeouts.measured_pace() > 1.0
                || self.node.log.flush_duration() > self.node.timeouts.heartbeat_interval();
            if is_slow || self.node.leader().is_none() {
                self.positions(None, MEASURE_EVERY.0).await;
                sleep(extend(MEASURE_EVERY.0)).await;
            } else if metrics.changed().await.is_err() {
                return;
            }
        }
    }
}
