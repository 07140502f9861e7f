//! The state machine of a partition's follower.

use std::time::Duration;

use raftsman_types::{BrokerId, ErrorCode, LeaderEpoch, MonotonicTime, Offset};

use crate::epochs;
use crate::{Durability, LogPosition};

/// How long a follower waits before it subscribes again after a rejection that may be temporary.
const RETRY_DELAY: Duration = Duration::from_millis(20);
/// How often a follower whose disk is full checks it again, and how long it still acks its last records.
const DISK_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How often such a follower subscribes anyway, until it learns that all its records are committed.
const WATERMARK_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// The input of a follower's state machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FollowerEvent {
    /// The stream to the leader is open.
    Connected,
    /// The stream broke, and all its subscriptions have ended.
    Disconnected,
    /// The caller has assigned this number to the subscription that [`FollowerEffect::Subscribe`] requested.
    SubscriptionAssigned {
        subscription: u32,
    },
    /// Records arrived.
    Data {
        subscription: u32,
        /// The offset that the records start at.
        previous_offset: Offset,
        /// The epoch of the record before `previous_offset`; [`LeaderEpoch::NONE`] if there is none.
        previous_epoch: LeaderEpoch,
        high_watermark: Offset,
        log_start_offset: Offset,
    },
    /// The records of the last [`FollowerEffect::Append`] are written.
    Appended {
        /// The offset after the last record.
        log_end_offset: Offset,
        /// The epoch of the last record.
        last_epoch: LeaderEpoch,
    },
    /// The records of the last [`FollowerEffect::Append`] do not continue the log or are corrupt.
    AppendRejected,
    /// The disk is full: the records of the last [`FollowerEffect::Append`] do not fit, or
    /// [`FollowerEffect::CheckDisk`] has found no space.
    DiskFull,
    /// The disk has space again.
    DiskHasSpace,
    /// All records below `flushed_offset` are on the disk.
    Flushed {
        flushed_offset: Offset,
    },
    /// The leader's high watermark or log start has changed.
    Watermark {
        subscription: u32,
        high_watermark: Offset,
        log_start_offset: Offset,
    },
    /// The log start offset has changed, or has become durable.
    LogStartMoved {
        log_start_offset: Offset,
        /// The durable log start offset, which recovery would restore after a crash.
        durable_log_start_offset: Offset,
    },
    /// The leader says that the logs diverge.
    Diverging {
        subscription: u32,
        /// The end offset of the last common epoch in the leader's log.
        leader_end: Offset,
        /// The result of looking up the leader's diverging epoch in the follower's log: the largest epoch at or below
        /// it, and that epoch's end offset.
        own: Option<(LeaderEpoch, Offset)>,
    },
    /// The leader rejects the subscription.
    Rejected {
        subscription: u32,
        error: ErrorCode,
        log_start_offset: Offset,
        /// With `OffsetOutOfRange`: the records that the leader lacks below this offset were compacted, not lost.
        compacted_upto: Offset,
    },
    /// The caller has completed a [`FollowerEffect::Truncate`] or [`FollowerEffect::Restart`].
    Truncated {
        log: LogPosition,
        /// The latest leader epoch in the log, even if that epoch has no records.
        last_epoch: LeaderEpoch,
        /// The epoch of the log's last record.
        last_record_epoch: LeaderEpoch,
    },
    Tick,
}

/// An action that the caller of [`Follower::step`] has to carry out. Effects must be carried out in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FollowerEffect {
    /// Subscribe with this position and report the subscription's number with
    /// [`SubscriptionAssigned`](FollowerEvent::SubscriptionAssigned). Any earlier subscription is over.
    Subscribe {
        log_end_offset: Offset,
        /// The last epoch in the log.
        last_epoch: LeaderEpoch,
        /// All records below this offset are on the disk.
        flushed_offset: Offset,
        /// The durable log start offset, which recovery would restore after a crash.
        log_start_offset: Offset,
    },
    /// Write the received records and report [`Appended`](FollowerEvent::Appended),
    /// [`AppendRejected`](FollowerEvent::AppendRejected) or [`DiskFull`](FollowerEvent::DiskFull).
    Append,
    /// Truncate the log and its leader epoch cache at `to`, and report [`Truncated`](FollowerEvent::Truncated). This is
    /// needed even if `to` is the log end, to remove epochs that have no records.
    Truncate { to: Offset },
    /// Delete the whole log, restart it at this offset and report [`Truncated`](FollowerEvent::Truncated).
    Restart { at: Offset },
    /// Tell the leader which records this replica has.
    Ack {
        subscription: u32,
        /// All records below this offset are written to the log, but not necessarily flushed.
        written_offset: Offset,
        /// All records below this offset are on the disk.
        flushed_offset: Offset,
        /// The durable log start offset, which recovery would restore after a crash.
        log_start_offset: Offset,
    },
    /// Tell the leader that this subscription is over because the disk is full.
    ReportDiskFull { subscription: u32 },
    /// Check the disk and report [`DiskHasSpace`](FollowerEvent::DiskHasSpace) or
    /// [`DiskFull`](FollowerEvent::DiskFull).
    CheckDisk,
    /// The high watermark has advanced: this replica has all records below `to`, and they are committed.
    HighWatermarkAdvanced { to: Offset },
    /// The leader has deleted all records below `to`. Delete them here, too, and report
    /// [`LogStartMoved`](FollowerEvent::LogStartMoved).
    AdvanceLogStart { to: Offset },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum FollowerState {
    /// There is no stream.
    Disconnected,
    /// [`FollowerEffect::Subscribe`] was emitted, and [`FollowerEvent::SubscriptionAssigned`] has not arrived yet.
    Subscribing,
    /// Records may arrive for the subscription with this number.
    Subscribed(u32),
    /// The leader rejected the subscription. The follower subscribes again at this time.
    Backoff(MonotonicTime),
    /// The disk is full. The follower still acks its records in this subscription, and ends it at this time.
    Draining(u32, MonotonicTime),
    /// The disk is full. The follower checks it again at this time.
    DiskFull(MonotonicTime),
    /// The leader rejected this leader epoch. The follower waits for metadata with a later leader epoch.
    Fenced,
}

/// A follower replica's state machine, valid for one leader and one leader epoch.
#[derive(Debug, Clone)]
pub struct Follower {
    leader: BrokerId,
    leader_epoch: LeaderEpoch,
    durability: Durability,
    log: LogPosition,
    last_epoch: LeaderEpoch,
    last_record_epoch: LeaderEpoch,
    high_watermark: Offset,
    /// The latest high watermark received from the leader. It may be beyond this log's end.
    leaders_high_watermark: Offset,
    /// The latest log start offset received from the leader. It may be beyond this log's end.
    leaders_log_start: Offset,
    /// The durable log start offset, which recovery would restore after a crash.
    durable_start: Offset,
    /// Whether records have arrived for the current subscription.
    has_data: bool,
    /// When a full disk last ended a subscription.
    disk_full_at: MonotonicTime,
    state: FollowerState,
}

impl Follower {
    /// Creates a disconnected follower. It does not truncate the log until the leader has responded to its
    /// subscription.
    pub fn new(
        leader: BrokerId,
        leader_epoch: LeaderEpoch,
        durability: Durability,
        log: LogPosition,
        (last_epoch, last_record_epoch): (LeaderEpoch, LeaderEpoch),
        high_watermark: Offset,
    ) -> Follower {
        Follower {
            leader,
            leader_epoch,
            durability,
            log,
            last_epoch,
            last_record_epoch,
            high_watermark: high_watermark.clamp(log.start, log.end),
            leaders_high_watermark: 0,
            leaders_log_start: 0,
            durable_start: 0,
            has_data: false,
            disk_full_at: MonotonicTime::default(),
            state: FollowerState::Disconnected,
        }
    }

    pub fn leader(&self) -> BrokerId {
        self.leader
    }

    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }

    /// The offset below which this replica has the records and knows that they are committed.
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// The subscription for which records may arrive.
    pub fn subscription(&self) -> Option<u32> {
        if let FollowerState::Subscribed(subscription) = self.state { Some(subscription) } else { None }
    }

    /// Whether the follower needs a [`Tick`](FollowerEvent::Tick) to retry a subscription or to
    /// check its disk.
    pub fn waits(&self) -> bool {
        matches!(self.state, FollowerState::Backoff(_) | FollowerState::Draining(..) | FollowerState::DiskFull(_))
    }

    pub fn durability(&self) -> Durability {
        self.durability
    }

    /// Applies a change of the topic's durability within the same leader epoch.
    pub fn set_durability(&mut self, durability: Durability) {
        self.durability = durability;
    }

    /// Processes an event and appends its effects to `effects`.
    pub fn step(&mut self, now: MonotonicTime, event: FollowerEvent, effects: &mut Vec<FollowerEffect>) {
        match event {
            FollowerEvent::Connected => {
                if self.state == FollowerState::Disconnected {
                    self.subscribe(effects);
                }
            }
            FollowerEvent::Disconnected => self.state = FollowerState::Disconnected,
            FollowerEvent::SubscriptionAssigned { subscription } => {
                if self.state == FollowerState::Subscribing {
                    self.state = FollowerState::Subscribed(subscription);
                    self.has_data = false;
                }
            }
            FollowerEvent::Data { subscription, previous_offset, previous_epoch, high_watermark, log_start_offset } => {
                if self.is_current(subscription) {
                    self.on_data(previous_offset, previous_epoch, high_watermark, log_start_offset, effects);
                }
            }
            FollowerEvent::Appended { log_end_offset, last_epoch } => {
                self.on_append(log_end_offset, last_epoch, effects)
            }
            FollowerEvent::AppendRejected => self.back_off(now),
            FollowerEvent::DiskFull => self.on_disk_full(now, effects),
            FollowerEvent::DiskHasSpace => {
                if matches!(self.state, FollowerState::DiskFull(_)) {
                    self.subscribe(effects);
                }
            }
            FollowerEvent::Flushed { flushed_offset } => self.on_flush(flushed_offset, effects),
            FollowerEvent::Watermark { subscription, high_watermark, log_start_offset } => {
                if self.is_current(subscription) {
                    self.raise_high_watermark(high_watermark, effects);
                    self.leaders_log_start = log_start_offset;
                    self.follow_log_start(effects);
                }
            }
            FollowerEvent::LogStartMoved { log_start_offset, durable_log_start_offset } => {
                self.log.start = log_start_offset;
                if std::mem::replace(&mut self.durable_start, durable_log_start_offset) != durable_log_start_offset {
                    self.ack(effects);
                }
            }
            FollowerEvent::Diverging { subscription, leader_end, own } => {
                if self.is_current(subscription) {
                    let to = epochs::truncation_point(leader_end, own, self.log.start).min(self.log.end);
                    effects.push(FollowerEffect::Truncate { to });
                }
            }
            FollowerEvent::Rejected { subscription, error, log_start_offset, compacted_upto } => match error {
                _ if !self.is_current(subscription) => {}
                ErrorCode::OffsetOutOfRange => self.begin_at(now, log_start_offset, compacted_upto, effects),
                ErrorCode::FencedLeaderEpoch => self.state = FollowerState::Fenced,
                _ => self.back_off(now),
            },
            FollowerEvent::Truncated { log, last_epoch, last_record_epoch } => {
                self.on_truncation(log, last_epoch, last_record_epoch);
                self.subscribe(effects);
            }
            FollowerEvent::Tick => match self.state {
                FollowerState::Backoff(until) if until <= now => self.subscribe(effects),
                FollowerState::Draining(number, until) if until <= now => self.report_disk_full(now, number, effects),
                FollowerState::DiskFull(until) if until <= now => effects.push(FollowerEffect::CheckDisk),
                _ => {}
            },
        }
        self.check_invariants();
    }

    /// Whether `subscription` is the current one. Late responses to earlier subscriptions are ignored.
    fn is_current(&self, subscription: u32) -> bool {
        self.state == FollowerState::Subscribed(subscription)
    }

    fn subscribe(&mut self, effects: &mut Vec<FollowerEffect>) {
        self.state = FollowerState::Subscribing;
        effects.push(FollowerEffect::Subscribe {
            log_end_offset: self.log.end,
            last_epoch: self.last_epoch,
            flushed_offset: self.log.flushed,
            log_start_offset: self.durable_start,
        });
    }

    fn back_off(&mut self, now: MonotonicTime) {
        self.state = FollowerState::Backoff(now + RETRY_DELAY);
    }

    /// Handles a full disk. The high watermark must still advance, because retention frees only committed records. The
    /// follower therefore acks its last records before it leaves the ISR, which may then be too small to commit them.
    fn on_disk_full(&mut self, now: MonotonicTime, effects: &mut Vec<FollowerEffect>) {
        let has_uncommitted = self.high_watermark < self.log.end;
        match self.state {
            FollowerState::Subscribed(subscription) => {
                // Without data, this log may diverge from the leader's.
                if self.has_data {
                    self.raise_high_watermark(self.leaders_high_watermark, effects);
                }
                return match self.has_data && self.high_watermark < self.log.end {
                    true => self.state = FollowerState::Draining(subscription, now + DISK_CHECK_INTERVAL),
                    false => self.report_disk_full(now, subscription, effects),
                };
            }
            FollowerState::Subscribing => self.disk_full_at = now,
            FollowerState::DiskFull(_) if has_uncommitted && now >= self.disk_full_at + WATERMARK_CHECK_INTERVAL => {
                return self.subscribe(effects);
            }
            FollowerState::DiskFull(_) => {}
            _ => return,
        }
        self.state = FollowerState::DiskFull(now + DISK_CHECK_INTERVAL);
    }

    /// Without this report, commits would wait for the follower until it has lagged for too long.
    fn report_disk_full(&mut self, now: MonotonicTime, subscription: u32, effects: &mut Vec<FollowerEffect>) {
        self.disk_full_at = now;
        self.state = FollowerState::DiskFull(now + DISK_CHECK_INTERVAL);
        effects.push(FollowerEffect::ReportDiskFull { subscription });
    }

    fn on_data(
        &mut self,
        previous_offset: Offset,
        previous_epoch: LeaderEpoch,
        high_watermark: Offset,
        log_start_offset: Offset,
        effects: &mut Vec<FollowerEffect>,
    ) {
        let known = |epoch: LeaderEpoch| epoch != LeaderEpoch::NONE;
        // Skip the epoch check for a subscription's first records, because the leader has already compared the logs.
        // The check could also fail wrongly there: if compaction has left an offset gap, the two logs can assign
        // different epochs to the offsets in the gap.
        let same_epoch = !std::mem::replace(&mut self.has_data, true)
            || previous_epoch == self.last_record_epoch
            || !known(previous_epoch)
            || !known(self.last_record_epoch);
        let follows_on = previous_offset == self.log.end && same_epoch;
        if !follows_on {
            // The records do not continue this log. Subscribe again to tell the leader the correct position.
            return self.subscribe(effects);
        }
        // The leader's high watermark may cover records that are not appended here yet. So only remember it now:
        // `on_append` advances this replica's high watermark after the append.
        self.leaders_high_watermark = high_watermark;
        self.leaders_log_start = log_start_offset;
        effects.push(FollowerEffect::Append);
    }

    fn on_append(&mut self, log_end_offset: Offset, last_epoch: LeaderEpoch, effects: &mut Vec<FollowerEffect>) {
        assert!(
            log_end_offset >= self.log.end,
            "an append moved the log end from {} to {log_end_offset}",
            self.log.end
        );
        assert!(last_epoch >= self.last_epoch, "the log's epoch fell from {} to {last_epoch}", self.last_epoch);
        self.log.end = log_end_offset;
        self.last_epoch = last_epoch;
        self.last_record_epoch = last_epoch;
        self.raise_high_watermark(self.leaders_high_watermark, effects);
        self.follow_log_start(effects);
        if self.durability == Durability::Written {
            self.ack(effects);
        }
    }

    fn on_flush(&mut self, flushed_offset: Offset, effects: &mut Vec<FollowerEffect>) {
        assert!(flushed_offset <= self.log.end, "flushed {flushed_offset} past the log end {}", self.log.end);
        if flushed_offset > self.log.flushed {
            self.log.flushed = flushed_offset;
            self.ack(effects);
        }
    }

    fn ack(&self, effects: &mut Vec<FollowerEffect>) {
        if let FollowerState::Subscribed(subscription) | FollowerState::Draining(subscription, _) = self.state {
            effects.push(FollowerEffect::Ack {
                subscription,
                written_offset: self.log.end,
                flushed_offset: self.log.flushed,
                log_start_offset: self.durable_start,
            });
        }
    }

    /// Advances the log start offset to the leader's, but not beyond this replica's high watermark. A log that ends
    /// below the leader's log start offset is handled in `begin_at`: the leader rejects the subscription, and the log
    /// is deleted and restarted at that offset.
    fn follow_log_start(&mut self, effects: &mut Vec<FollowerEffect>) {
        let to = self.leaders_log_start.min(self.high_watermark);
        if to > self.log.start {
            self.log.start = to;
            effects.push(FollowerEffect::AdvanceLogStart { to });
        }
    }

    fn raise_high_watermark(&mut self, leaders: Offset, effects: &mut Vec<FollowerEffect>) {
        let to = leaders.min(self.log.end);
        // Never lower the high watermark. A new leader may report a lower one than its predecessor, but committed
        // records stay committed.
        if to > self.high_watermark {
            self.high_watermark = to;
            effects.push(FollowerEffect::HighWatermarkAdvanced { to });
        }
    }

    /// Handles `OffsetOutOfRange` by moving the log start offset to the leader's, `start`. If the local records below
    /// `start` are known to be committed, they are deleted as usual and their producer state is kept. Otherwise they
    /// may exist on no other replica, so the whole log and its producer state are discarded. So is a log that is
    /// merely behind the leader's compaction, whereas truncating committed records reports them as lost.
    fn begin_at(
        &mut self,
        now: MonotonicTime,
        start: Offset,
        compacted_upto: Offset,
        effects: &mut Vec<FollowerEffect>,
    ) {
        let is_behind_compaction = start < compacted_upto && self.high_watermark <= compacted_upto;
        if self.high_watermark < start || self.log.start > start || is_behind_compaction {
            return effects.push(FollowerEffect::Restart { at: start });
        }
        self.leaders_log_start = start;
        self.follow_log_start(effects);
        if self.log.end > start {
            return effects.push(FollowerEffect::Truncate { to: start });
        }
        // Retry later: the leader accepts the subscription once the new log start offset is durable.
        self.back_off(now);
    }

    fn on_truncation(&mut self, log: LogPosition, last_epoch: LeaderEpoch, last_record_epoch: LeaderEpoch) {
        self.log = log;
        self.leaders_log_start = 0;
        // The durable log start offset is unknown until the next `LogStartMoved` event reports it.
        self.durable_start = 0;
        self.last_epoch = last_epoch;
        self.last_record_epoch = last_record_epoch;
        self.high_watermark = self.high_watermark.clamp(log.start, log.end);
    }

    fn check_invariants(&self) {
        assert!(self.log.flushed <= self.log.end, "flushed past the log end: {:?}", self.log);
        assert!(
            self.high_watermark <= self.log.end,
            "high watermark {} past log end {}",
            self.high_watermark,
            self.log.end
        );
        assert!(
            self.last_epoch <= self.leader_epoch,
            "the log has epoch {}, and the leader is in {}",
            self.last_epoch,
            self.leader_epoch
        );
    }
}
