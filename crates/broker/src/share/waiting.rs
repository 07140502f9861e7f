//! The memory budget, summaries and periodic cleanup of this broker's waiting records. A waiting record is held back by
//! a retry backoff, a delivery delay, or an earlier record with the same key.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::{StreamExt, stream};
use raftsman_coordinator::share_partition::WaitingSummary;
use raftsman_env::time::{Instant, sleep};
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_share_group_offsets::HeldRecords;
use raftsman_types::TopicIdPartition;

use super::{Driver, Inner, ShareGroupSettings, ShareService};

const MAX_HELD_RANGES: usize = 50;

/// The maximum number of waiting records in all share partitions on a broker. Each record takes up to about 500 bytes.
const MAX_WAITING_PER_BROKER: i64 = 250_000;
/// A share partition may always have this many waiting records, even if other partitions have used up
/// [`MAX_WAITING_PER_BROKER`].
const MIN_WAITING_PER_PARTITION: i64 = 100;
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
const MAX_CONCURRENT_CHECKS: usize = 64;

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
        self.summarize(&self.loaded(group, at)?)
    }

    /// The first running and retrying records. There are none while the share partition is not loaded. Returns `None` unless
    /// this broker leads the partition.
    pub(crate) fn held(&self, group: &Str, at: TopicIdPartition) -> Option<Vec<HeldRecords>> {
        self.0.shared.leader_epoch(at)?;
        let driver = self.loaded(group, at).filter(|driver| driver.is_current());
        Some(driver.map(|driver| driver.held(MAX_HELD_RANGES)).unwrap_or_default())
    }

    pub(super) fn summarize(&self, driver: &Arc<Driver>) -> Option<WaitingSummary> {
        let image = self.0.shared.image();
        let settings = ShareGroupSettings::of(&image, &self.0.config, &driver.key.group);
        driver.waiting(settings.limits, settings.rules(&image, &driver.key.group, driver.at.topic_id))
    }

    /// Summarizes the waiting records by group and partition. Includes each loaded share partition that has waiting
    /// records, or has settings that can hold records back.
    pub fn all_waiting(&self) -> Vec<(Str, TopicIdPartition, WaitingSummary)> {
        let drivers = self.drivers().into_iter().filter(|driver| driver.may_wait());
        drivers.filter_map(|driver| Some((driver.key.group.clone(), driver.at, self.summarize(&driver)?))).collect()
    }

    /// The number of records that were deleted from the log while they were waiting.
    pub fn removed_waiting_records(&self) -> u64 {
        self.0.shared.removed.get()
    }

    /// Runs the periodic cleanup. Drops the waiting records that were made obsolete by retention, an offset reset or
    /// the group's deletion. Shortens running backoffs if the group's backoff setting was lowered. Expires locks, and
    /// unloads idle share partitions. This work cannot be left to fetches: no fetch reads a share partition that has no
    /// members or is at its limit of waiting records.
    pub(crate) async fn check(&self, now: Instant) {
        let mut drivers = self.drivers();
        drivers.retain(|driver| driver.is_busy());
        stream::iter(drivers).for_each_concurrent(MAX_CONCURRENT_CHECKS, |driver| self.check_driver(driver)).await;
        self.expire_backlogs(now);
        self.0.lookups.expire(now);
        let measured = self.0.backlogs.lock().keys().cloned().collect();
        self.0.shared.abandoned.flush(&self.0.shared.image(), &measured);
        self.0.shared.outcomes.sweep(now);
        let mut slots = self.0.slots.lock();
        slots.sweep(now);
        if self.is_budget_exhausted() {
            slots.evict_idle(now);
        }
    }

    async fn check_driver(&self, driver: Arc<Driver>) {
        let limits = self.limits(&driver.key.group);
        driver.may_be_reset.store(true, Ordering::Relaxed);
        driver.change(|machine, now| {
            machine.expire(now, &limits);
            machine.shorten_backoffs(now, &limits);
        });
        if driver.has_waits() || driver.view(|machine, _| machine.dead_letter_count() > 0) {
            driver.trim_to_log().await;
            driver.check_for_reset(Duration::ZERO).await;
        }
    }

    pub(super) fn is_budget_exhausted(&self) -> bool {
        self.0.shared.waiting_total.load(Ordering::Relaxed) >= MAX_WAITING_PER_BROKER
    }

    #[cfg(test)]
    pub(crate) fn exhaust_budget(&self) {
        self.0.shared.waiting_total.fetch_add(MAX_WAITING_PER_BROKER, Ordering::Relaxed);
    }

    pub(super) fn drivers(&self) -> Vec<Arc<Driver>> {
        let slots = self.0.slots.lock();
        slots.by_group.values().flatten().filter_map(|(_, slot)| slot.driver.get().cloned()).collect()
    }
}

pub(super) async fn check_periodically(service: Weak<Inner>) {
    let mut was_exhausted = false;
    loop {
        sleep(CHECK_INTERVAL).await;
        let Some(service) = service.upgrade().map(ShareService) else { return };
        service.check(Instant::now()).await;
        let is_exhausted = service.is_budget_exhausted();
        if is_exhausted && !was_exhausted {
            tracing::warn!(
                limit = MAX_WAITING_PER_BROKER,
                "the broker's limit of waiting records is reached, so share groups can receive due records late; add brokers, or lower share.partition.max.waiting.records for the groups with the most waiting records"
            );
        }
        was_exhausted = is_exhausted;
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
