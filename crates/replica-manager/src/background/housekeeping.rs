//! The housekeeping thread, which does the periodic work and sleeps while nothing is due.

use std::sync::{Arc, Weak};
use std::time::Duration;

use raftsman_metadata::ThrottledSide;
use raftsman_replication::FollowerConfirmation;
use raftsman_settings::{Defaults, NodeSettings, node};
use raftsman_types::MonotonicTime;

use crate::background::checkpoints::{checkpoint_log_starts, checkpoint_replicas, consolidate_checkpoints};
use crate::partition::Partition;
use crate::partition::core::{Core, FetchStream, HousekeepingWork};
use crate::publish::creating::create_pending;
use crate::publish::removing::replace_diverged;
use crate::replicas::Replicas;
use crate::startup::resuming::reopen_paused;
use crate::wakes::HeldWakes;

/// The interval of housekeeping ticks. A tick lets leaders check follower lag and retry ISR changes, resumes
/// throttled replication streams, and sends pending high watermark updates.
pub(crate) const TICK: Duration = Duration::from_millis(100);
/// How long a retention check is postponed while deletion is suspended, for example without controller contact.
const RETENTION_RETRY: Duration = Duration::from_secs(1);
/// The minimum time between two warnings about lost controller contact. If all of the controller's responses are late,
/// contact is lost again after each response, and each loss would otherwise be logged.
const CONTACT_WARNING_INTERVAL: Duration = Duration::from_secs(15);

pub(crate) struct Housekeeping {
    checkpoint_at: MonotonicTime,
    retention_at: MonotonicTime,
    expiration_at: MonotonicTime,
    /// When the leaders next copy records to object storage, or `None` if this broker has no object storage.
    copy_at: Option<MonotonicTime>,
    /// The value of `Contact::last_response` when a loss of controller contact was last logged, so that each loss is
    /// logged once. Initially the startup time.
    reported_response: MonotonicTime,
    next_contact_warning: MonotonicTime,
}

impl Housekeeping {
    pub fn new(core: &Core) -> Housekeeping {
        let now = core.now();
        Housekeeping {
            checkpoint_at: now + core.config.checkpoint_interval,
            retention_at: now + core.config.retention_check_interval,
            expiration_at: now + core.config.producer_id_check_interval,
            copy_at: next_copy(core),
            reported_response: core.contact.last_response(),
            next_contact_warning: MonotonicTime::default(),
        }
    }

    /// Returns when the housekeeping thread has to wake up even if no work is queued.
    pub fn next_deadline(&self, core: &Core) -> MonotonicTime {
        let due = self.checkpoint_at.min(self.retention_at).min(self.expiration_at);
        let others = [self.copy_at, core.incidents.next_due()];
        let due = others.into_iter().flatten().fold(due, Ord::min);
        due.min(core.contact.next_pause_check(core.now()))
    }

    /// Does the queued work and everything that is due.
    pub fn run(&mut self, inner: &Replicas, work: HousekeepingWork) {
        let core = &inner.core;
        record_progress(core);
        check_isolated_leaders(inner);
        self.report_lost_contact(core);
        core.incidents.log_due(core.now());
        core.failures.log_ended(core.now());
        for directory in work.failed {
            for partition in inner.replicas_and_copies() {
                if Arc::ptr_eq(partition.directory(), &directory) {
                    partition.go_offline();
                }
            }
        }
        if !work.send_streams.is_empty() {
            core.followers.share_appends();
        }
        for send_stream in work.send_streams {
            send_stream.tick();
        }
        if !work.streams.is_empty() {
            let is_paused = core.catch_up.is_paused(|| core.now());
            let bytes = if is_paused { 0 } else { core.throttle.allowance(ThrottledSide::Follower, core.now()) };
            FetchStream::distribute_quota(work.streams, bytes);
        }
        // Wake the flush threads once, so that the flushes of this tick share a group commit.
        let held = HeldWakes::begin();
        for leader in work.leaders {
            leader.tick();
        }
        drop(held);
        if !work.early_checkpoints.is_empty() {
            checkpoint_replicas(inner, &work.early_checkpoints);
        }
        if !work.log_starts.is_empty() {
            checkpoint_log_starts(inner, &work.log_starts);
        }
        let now = core.now();
        if now >= self.checkpoint_at {
            self.checkpoint_at = now + core.config.checkpoint_interval;
            for directory in inner.directories.online() {
                directory.disk.set_probe_since(Some(core.now()));
                directory.check_presence(core);
                directory.check_space();
                directory.disk.set_probe_since(None);
            }
            apply_retention_if_full(inner);
            let active = Partition::take_active(core);
            // Future replicas are not flushed here, because `DirectoryMove` flushes them.
            let current = active.iter().filter(|replica| inner.partitions.is_current(replica));
            for replica in current {
                replica.flush_or_release();
                record_progress(core);
            }
            checkpoint_replicas(inner, &active);
        }
        if now >= self.retention_at {
            self.check_retention(inner, now);
        }
        if self.copy_at.is_some_and(|copy_at| now >= copy_at) {
            self.copy_at = next_copy(core);
            inner.partitions.sorted().iter().for_each(|replica| replica.tiering().queue_copier());
        }
        self.limit_producers(inner, now);
        *core.housekeeping_progress.lock() = None;
    }

    /// Evicts the producers whose memory is needed elsewhere, and expires idle ones.
    fn limit_producers(&mut self, inner: &Replicas, now: MonotonicTime) {
        let core = &inner.core;
        core.config.producer_budget.enforce(core.wall_time());
        if now >= self.expiration_at {
            self.expiration_at = now + core.config.producer_id_check_interval;
            for partition in inner.partitions.sorted() {
                partition.expire_producers();
            }
        }
    }
}

impl Housekeeping {
    /// Applies retention to all replicas, and consolidates each log directory's checkpoint files. If this broker is not
    /// allowed to delete data now, does neither, and schedules a retry within `RETENTION_RETRY`.
    fn check_retention(&mut self, inner: &Replicas, now: MonotonicTime) {
        let core = &inner.core;
        if core.deletion_permit().is_none() {
            self.retention_at = now + core.config.retention_check_interval.min(RETENTION_RETRY);
            return;
        }
        self.retention_at = now + core.config.retention_check_interval;
        for partition in inner.partitions.sorted() {
            partition.apply_retention();
            record_progress(core);
        }
        for directory in inner.directories.iter() {
            consolidate_checkpoints(inner, directory);
        }
    }

    /// Logs a warning if controller contact is lost, at most once per loss.
    fn report_lost_contact(&mut self, core: &Core) {
        let now = core.now();
        let last_response = core.contact.last_response();
        if last_response == self.reported_response
            || core.contact.is_live(now)
            || core.contact.is_recovering_from_pause(now)
        {
            return;
        }
        if now < self.next_contact_warning {
            return;
        }
        self.next_contact_warning = now + CONTACT_WARNING_INTERVAL;
        self.reported_response = last_response;
        let cause = match core.contact.is_behind() {
            true => "applying new metadata takes longer than the session timeout",
            false => "no controller has responded within the session timeout",
        };
        tracing::warn!(broker = %core.me(), "{cause}: leaders on this broker continue while all eligible replicas follow them; retention and \
             compaction are paused");
    }
}

fn record_progress(core: &Core) {
    *core.housekeeping_progress.lock() = Some(core.now());
}

/// Applies retention to the replicas in full log directories, because writes would otherwise fail until the next
/// retention check. Does nothing if the operator has raised `log.retention.check.interval.ms` above its default,
/// because operators do that to keep records.
fn apply_retention_if_full(inner: &Replicas) {
    let core = &inner.core;
    let is_any_full = inner.directories.iter().any(|directory| directory.is_full());
    let is_postponed = core.config.retention_check_interval > Defaults.interval(node::LOG_RETENTION_CHECK_INTERVAL_MS);
    if is_any_full && !is_postponed && core.deletion_permit().is_some() {
        let replicas = inner.partitions.sorted();
        replicas.iter().filter(|replica| replica.directory().is_full()).for_each(Partition::apply_retention);
    }
}

/// Returns when records are next copied to object storage, if it is configured. Backups are due at each
/// multiple of their interval in wall-clock time, so that all brokers run them together.
fn next_copy(core: &Core) -> Option<MonotonicTime> {
    let config = &core.remote.as_ref()?.config;
    let until_backup = config.backup_interval.map(|interval| {
        let interval_ms = interval.as_millis().max(1) as u64;
        Duration::from_millis(interval_ms - core.wall_time().0.unsigned_abs() % interval_ms)
    });
    Some(core.now() + until_backup.unwrap_or(Duration::MAX).min(config.task_interval))
}

/// While no controller responds, only the followers can confirm that this broker still leads its partitions. Asks them
/// for that confirmation, and fails the waiting requests of partitions whose leadership is not confirmed.
fn check_isolated_leaders(inner: &Replicas) {
    let core = &inner.core;
    let now = inner.core.now();
    let was_paused = core.contact.detect_pause(now);
    if was_paused || core.contact.is_stale(now) {
        core.followers.probe();
    }
    if !core.contact.may_wait(now, FollowerConfirmation::Missing) {
        for partition in inner.partitions.sorted() {
            partition.fail_waiters_if_isolated();
        }
    }
}

/// Runs the housekeeping loop until the replicas are shut down or dropped.
pub(crate) fn drive(core: &Core, inner: &Weak<Replicas>) {
    let mut housekeeping = Housekeeping::new(core);
    loop {
        let idle = housekeeping.next_deadline(core).since(core.now());
        let work = core.housekeeping.wait(TICK, idle);
        if work.stop {
            return;
        }
        let Some(inner) = inner.upgrade() else { return };
        housekeeping.run(&inner, work);
        replace_diverged(&inner);
        create_pending(&inner);
        reopen_paused(&inner);
    }
}
