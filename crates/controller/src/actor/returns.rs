//! Tracks the brokers that are absent, or have recently rejoined the cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftsman_metadata::{BrokerState, MetadataImage};
use raftsman_types::{BrokerId, MonotonicTime};

/// How long a broker counts as recently returned, so that elections avoid it while clients may still be in their
/// reconnect backoff. The value is the default `reconnect.backoff.max.ms` of librdkafka.
const AVOIDED_FOR: Duration = Duration::from_secs(10);

/// Tracks when brokers were fenced and unfenced. Every controller derives this from the metadata images, so the
/// information survives a controller failover.
#[derive(Debug, Clone, Default)]
pub(super) struct Returns {
    /// The time at which each broker was last fenced or unfenced. Brokers that have never been down have no entry.
    changed_at: BTreeMap<BrokerId, MonotonicTime>,
    /// The brokers that were fenced without a controlled shutdown, and were not unfenced since.
    failed: BTreeSet<BrokerId>,
    /// The active brokers whose last absence was a failure.
    recovered: BTreeSet<BrokerId>,
    /// Since when each inactive broker has not been active. The end of its maintenance resets that time, but a new
    /// registration does not.
    absent_since: BTreeMap<BrokerId, MonotonicTime>,
}

impl Returns {
    /// Records the brokers that left or returned between two successive images.
    pub(super) fn observe(&mut self, now: MonotonicTime, before: &MetadataImage, after: &MetadataImage) {
        let knows_nothing = before.version == 0;
        self.changed_at.retain(|id, _| after.brokers.contains_key(id));
        self.recovered.extend(&self.failed);
        self.recovered.retain(|id| after.is_active(*id));
        self.failed.retain(|id| after.brokers.contains_key(id) && !after.is_active(*id));
        self.absent_since.retain(|id, _| after.brokers.contains_key(id) && !after.is_active(*id));
        for (id, broker) in &after.brokers {
            if before.is_in_maintenance(*id) && !after.is_in_maintenance(*id) {
                self.absent_since.remove(id);
            }
            if broker.state != BrokerState::Unfenced {
                self.absent_since.entry(*id).or_insert(now);
            }
            let is_fenced = broker.state == BrokerState::Fenced;
            if is_fenced && before.is_active(*id) {
                self.failed.insert(*id);
            }
            let has_changed = match before.broker(*id) {
                Some(known) if known.broker_epoch != broker.broker_epoch => true,
                Some(known) => {
                    let was_fenced = known.state == BrokerState::Fenced;
                    // A new broker also starts fenced. Unfencing it does not count as rejoining, because no client has
                    // seen it down.
                    is_fenced != was_fenced && (is_fenced || self.changed_at.contains_key(id))
                }
                None => is_fenced && knows_nothing,
            };
            if has_changed {
                self.changed_at.insert(*id, now);
            }
        }
    }

    pub(super) fn absent_since(&self) -> &BTreeMap<BrokerId, MonotonicTime> {
        &self.absent_since
    }

    pub(super) fn has_failed(&self, id: BrokerId) -> bool {
        self.failed.contains(&id)
    }

    /// Whether clients may still be backing off from reconnecting to the broker. They do not after a controlled shutdown,
    /// which sends them away first. Avoiding such brokers would gather all leaderships on the last node of a rolling restart.
    pub(super) fn has_just_recovered(&self, now: MonotonicTime, id: BrokerId) -> bool {
        self.recovered.contains(&id) && self.is_just_back(now, id)
    }

    pub(super) fn is_just_back(&self, now: MonotonicTime, id: BrokerId) -> bool {
        self.changed_at.get(&id).is_some_and(|at| now.since(*at) < AVOIDED_FOR)
    }
}
