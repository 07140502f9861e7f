//! The memory budget, summaries and periodic cleanup of this broker's waiting records. A waiting record is held back by
//! a retry backoff, a delivery delay, or an earlier record with the same key.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use raftsman_coordinator::share_partition::WaitingSummary;
use raftsman_protocol::Str;
use raftsman_types::TopicIdPartition;

use super::{Driver, Inner, ShareGroupSettings, ShareService};

/// The maximum number of waiting records in all share partitions on a broker. Each record takes up to about 500 bytes.
const MAX_WAITING_PER_BROKER: i64 = 250_000;
/// A share partition may always have this many waiting records, even if other partitions have used up
/// [`MAX_WAITING_PER_BROKER`].
const MIN_WAITING_PER_PARTITION: i64 = 100;
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// A share partition's usage of the broker-wide budget for waiting records. The usage is released on drop.
pub(super) struct WaitingBudget {
    total: Arc<AtomicI64>,
    own: i64,
}

impl WaitingBudget {
    pub fn new(total: &Arc<AtomicI64>) -> WaitingBudget {
        WaitingBudget { total: Arc::clone(total), own: 0 }
    }

    pub fn set_used(&mut self, records: i64) {
        if records != self.own {
            self.total.fetch_add(records - self.own, Ordering::Relaxed);
            self.own = records;
        }
    }

    /// The maximum number of waiting records for this share partition, given what the other partitions use.
    pub fn limit(&self) -> i64 {
        (self.own + MAX_WAITING_PER_BROKER - self.total.load(Ordering::Relaxed)).max(MIN_WAITING_PER_PARTITION)
    }
}

impl Drop for WaitingBudget {
    fn drop(&mut self) {
        self.set_used(0);
    }
}

impl ShareService {
    /// Summarizes a share partition's waiting records. Returns `None` unless this broker leads and has loaded the
    /// partition.
    pub fn waiting(&self, group: &Str, at: TopicIdPartition) -> Option<WaitingSummary> {
        let driver = Arc::clone(self.0.slots.lock().by_group.get(group)?.get(&at)?.driver.get()?);
        driver.waiting()
    }

    /// Summarizes the waiting records by group and partition. Includes each loaded share partition that has waiting
    /// records, or has settings that can hold records back.
    pub fn all_waiting(&self) -> Vec<(Str, TopicIdPartition, WaitingSummary)> {
        let drivers = self.drivers().into_iter().filter(|driver| driver.may_wait());
        drivers.filter_map(|driver| Some((driver.key.group.clone(), driver.at, driver.waiting()?))).collect()
    }

    /// The number of records that were deleted from the log while they were waiting.
    pub fn removed_waiting_records(&self) -> u64 {
        self.0.shared.removed.get()
    }

    /// Runs the periodic cleanup. Drops the waiting records that were made obsolete by retention, an offset reset or
    /// the group's deletion. Shortens running backoffs if the group's backoff setting was lowered. Unloads idle share
    /// partitions. This work cannot be left to fetches: no fetch reads a share partition that has no members or is at
    /// its limit of waiting records.
    pub(crate) async fn check(&self, now: Instant) {
        for driver in self.drivers().iter().filter(|driver| driver.has_waits()) {
            let image = self.0.shared.dead_letters.peers.image();
            let limits = ShareGroupSettings::of(&image, &self.0.config, &driver.key.group).limits;
            driver.change(|machine, now| machine.shorten_backoffs(now, &limits));
            driver.trim_to_log().await;
            if !self.0.sessions.has(&driver.key.group) {
                driver.check_state_epoch().await;
            }
        }
        self.0.slots.lock().sweep(now);
    }

    fn drivers(&self) -> Vec<Arc<Driver>> {
        let slots = self.0.slots.lock();
        slots.by_group.values().flatten().filter_map(|(_, slot)| slot.driver.get().cloned()).collect()
    }
}

pub(super) async fn check_periodically(service: Weak<Inner>) {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let Some(service) = service.upgrade() else { return };
        ShareService(service).check(Instant::now()).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_share_the_budget_and_none_is_left_without() {
        let total = Arc::default();
        let [mut small, mut large] = [WaitingBudget::new(&total), WaitingBudget::new(&total)];
        small.set_used(50);
        large.set_used(MAX_WAITING_PER_BROKER - 700);
        assert_eq!(small.limit(), 700);
        large.set_used(MAX_WAITING_PER_BROKER);
        assert_eq!(small.limit(), MIN_WAITING_PER_PARTITION);
        drop(large);
        assert_eq!(small.limit(), MAX_WAITING_PER_BROKER);
    }
}
