//! Measures the round-trip time to the other controllers. For distant controllers, openraft's clock is slowed down and
//! timeouts are extended accordingly.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use raftsman_rpc::raft as pb;
use raftsman_types::StableSort;
use tokio::time::{Instant, timeout};

use super::Quorum;

/// The initial and the maximum pause between measurements. The pause doubles each time.
const MEASURE_EVERY: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(5));
/// The longest round trip between controllers that is supported.
const MAX_ROUND_TRIP: Duration = Duration::from_secs(2);
/// How many round-trip samples are kept per controller. The lowest sample is used, because a busy machine inflates some
/// of the samples.
const MAX_SAMPLES: usize = 4;

/// The most recent round-trip times to each of the other controllers, by address.
#[derive(Debug, Default)]
pub(super) struct Distances(BTreeMap<String, VecDeque<Duration>>);

impl Distances {
    /// Adds a round-trip sample. `None` (no response) drops the oldest sample instead, so that a stopped controller
    /// eventually has no effect on the timeouts.
    fn note(&mut self, address: &str, round_trip: Option<Duration>) {
        let recent = self.0.entry(address.to_owned()).or_default();
        recent.extend(round_trip);
        if round_trip.is_none() || recent.len() > MAX_SAMPLES {
            recent.pop_front();
        }
    }

    /// The round-trip time to the farthest controller.
    fn farthest(&self) -> Duration {
        self.0.values().filter_map(|recent| recent.iter().min()).max().copied().unwrap_or_default()
    }
}

/// Returns the factor by which to slow down openraft's clock so that a heartbeat interval lasts at least one round
/// trip.
fn pace_for(round_trip: Duration, heartbeat: Duration) -> f64 {
    round_trip.div_duration_f64(heartbeat).max(1.0)
}

impl Quorum {
    /// Periodically measures the round-trip time to the other controllers, and adjusts openraft's clock to match.
    pub async fn measure_distances(self: Arc<Quorum>) {
        let mut distances = Distances::default();
        let mut last_pace = 1.0;
        let (mut pause, longest) = MEASURE_EVERY;
        loop {
            let addresses = self.other_addresses();
            distances.0.retain(|address, _| addresses.contains(address));
            let round_trips = join_all(addresses.iter().map(|address| self.round_trip(address))).await;
            for (address, round_trip) in addresses.iter().zip(round_trips) {
                distances.note(address, round_trip);
            }
            let farthest = distances.farthest();
            self.farthest.send_replace(farthest);
            let pace = pace_for(farthest, self.heartbeat_interval);
            // Log only when the factor that slows Raft's clock crosses 2. Smaller factors may just mean a busy machine.
            if (pace >= 2.0) != (last_pace >= 2.0) {
                tracing::info!("the round-trip time between controllers is {farthest:.0?}: adjusting Raft's timeouts");
            }
            last_pace = pace;
            // A leader may be lost because the network has become slower, so measure more often then.
            let mut lost_leader = self.lost_leader.subscribe();
            let is_lost = timeout(pause, lost_leader.changed()).await.is_ok() || self.leader().is_none();
            pause = if is_lost { MEASURE_EVERY.0 } else { (2 * pause).min(longest) };
        }
    }

    /// The factor by which Raft's timeouts are extended.
    pub(super) fn pace(&self) -> f64 {
        pace_for(*self.farthest.borrow() + 2 * self.majority_flush_time(), self.heartbeat_interval)
    }

    /// The addresses of the other controllers in `controller.quorum.voters` or in the Raft membership.
    fn other_addresses(&self) -> Vec<String> {
        let own = self.address_book.own().node_id;
        let listed = self.address_book.listed().into_iter().filter(|(id, _)| *id != own).map(|(_, address)| address);
        let membership = self.metrics().borrow().membership_config.membership().clone();
        let members = membership.nodes().filter(|(_, node)| node.node_id != own);
        let mut addresses: Vec<String> =
            listed.chain(members.map(|(_, node)| self.address_book.address_of(node))).collect();
        addresses.stable_sort();
        addresses.dedup();
        addresses
    }

    /// Measures the round-trip time to `address`, excluding the time to connect.
    async fn round_trip(&self, address: &str) -> Option<Duration> {
        let mut client = self.peers.client(address).ok()?;
        // Use the faster of two requests, because the first one may include the time to connect.
        let mut quickest = None;
        for _ in 0..2 {
            let asked = Instant::now();
            timeout(MAX_ROUND_TRIP, client.describe_member(pb::DescribeMemberRequest::default())).await.ok()?.ok()?;
            quickest = Some(quickest.map_or(asked.elapsed(), |quickest| asked.elapsed().min(quickest)));
        }
        quickest
    }

    /// Extends a timeout by two round trips to the farthest controller.
    pub(crate) fn with_distance(&self, limit: Duration) -> Duration {
        limit + 2 * *self.farthest.borrow()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[test]
    fn the_quickest_response_of_the_farthest_controller_counts() {
        let mut distances = Distances::default();
        assert_eq!(distances.farthest(), Duration::ZERO);
        for round_trip in [900, 240, 260] {
            distances.note("far", Some(round_trip * MS));
        }
        distances.note("near", Some(MS));
        assert_eq!(distances.farthest(), 240 * MS);
        for _ in 0..MAX_SAMPLES {
            distances.note("far", Some(300 * MS));
        }
        assert_eq!(distances.farthest(), 300 * MS, "it has moved");
        for _ in 0..MAX_SAMPLES {
            distances.note("far", None);
        }
        assert_eq!(distances.farthest(), MS, "it is gone");
    }

    #[test]
    fn near_controllers_run_in_real_time() {
        assert_eq!(pace_for(Duration::ZERO, 100 * MS), 1.0);
        assert_eq!(pace_for(40 * MS, 100 * MS), 1.0);
        assert_eq!(pace_for(250 * MS, 100 * MS), 2.5);
    }
}
