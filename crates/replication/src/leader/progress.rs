use std::time::Duration;

use raftsman_types::{BrokerEpoch, BrokerId, MonotonicTime, Offset};

use super::SubscriptionKey;
use crate::Durability;

/// What a leader knows about one replica.
#[derive(Debug, Clone)]
pub(super) struct ReplicaProgress {
    pub broker: BrokerId,
    /// The current broker epoch in the metadata.
    pub broker_epoch: BrokerEpoch,
    /// Whether the metadata allows the replica in the ISR.
    pub eligible: bool,
    /// Whether the replica stays out of the ISR because its broker is demoted and the ISR is large enough without it.
    pub is_spare: bool,
    /// The follower's current subscription. Acks for other subscriptions are ignored.
    pub key: Option<SubscriptionKey>,
    /// The newest subscription so far, even if it has ended. It is used to reject a delayed request from an earlier
    /// stream, which would otherwise replace a newer subscription.
    pub newest: Option<SubscriptionKey>,
    /// When this leader sent the last liveness probe that the replica responded to before its previous stream broke.
    pub probed_before: Option<MonotonicTime>,
    /// The offsets that the replica acked in this leader epoch, and under which broker epoch.
    acked: Option<AckedOffsets>,
    /// The leader's flush target, or `None` if the replica's release does not support one.
    pub flush_target: Option<Offset>,
    /// When the replica's acknowledged offset last reached the leader's log end offset.
    last_caught_up: Option<MonotonicTime>,
    /// The replica's stored offset, and when that offset last changed or was at the leader's log end.
    last_progress: Option<(Offset, MonotonicTime)>,
    /// Whether a stream has broken since the replica's last progress. Reconnecting is not progress.
    pub has_lost_stream: bool,
    mark: Option<LogEndMark>,
    /// How long the replica took to reach the previous `LogEndMark`.
    last_span: Option<Duration>,
    /// Until this time, the replica counts as about to join the ISR, so the high watermark waits for it.
    joins_until: Option<MonotonicTime>,
    /// Whether the replica has reported a full disk, and has neither written nor caught up since. A subscription proves
    /// nothing, because a full follower also subscribes to learn the high watermark.
    pub disk_full: bool,
    /// The broker epoch in which the replica has subscribed to this leader with an empty log. After a restart, the
    /// broker may have other files.
    pub began_empty_in: Option<BrokerEpoch>,
    /// When the replica may be proposed for the ISR again.
    pub blocked_until: MonotonicTime,
}

/// An out-of-sync follower with at most this lag is treated as about to join the ISR, and the high watermark waits for
/// it. The lag is the time that the follower takes to reach a [`LogEndMark`].
const NEAR: Duration = Duration::from_millis(250);
/// A follower that lags by more than [`NEAR`], for example on a slow disk, still counts as about to join the ISR if it
/// reaches a [`LogEndMark`] within this many acks. One ack is too few, because records that arrive during a flush have
/// to wait for the next flush.
const NEAR_ACKS: u32 = 3;
/// A follower that lags by more than this time never counts as about to join the ISR, so the high watermark does not
/// wait for it. With such a follower in the ISR, every acks=all request would take at least this long.
const MAX_NEAR: Duration = Duration::from_secs(5);
// Otherwise no follower could ever join.
const _: () = assert!(NEAR.as_millis() < MAX_NEAR.as_millis());
/// When a follower is about to join the ISR, the high watermark waits for it to catch up. The wait is this margin plus
/// twice the time that the follower took to reach its last `LogEndMark`. That should be enough to replicate the records
/// appended since the mark.
const JOIN_MARGIN: Duration = Duration::from_millis(250);

/// A sample of the leader's log end offset, taken at `at`, that measures a follower's lag. Once the follower reaches
/// `end`, it counts as having been caught up at `at`.
#[derive(Debug, Clone, Copy)]
struct LogEndMark {
    end: Offset,
    at: MonotonicTime,
    /// The number of acks that the follower has sent since the sample was taken.
    acks: u32,
}

#[derive(Debug, Clone, Copy)]
struct AckedOffsets {
    broker_epoch: BrokerEpoch,
    written: Offset,
    flushed: Offset,
    log_start: Offset,
}

impl ReplicaProgress {
    pub fn new(broker: BrokerId, broker_epoch: BrokerEpoch, eligible: bool) -> ReplicaProgress {
        ReplicaProgress {
            broker,
            broker_epoch,
            eligible,
            is_spare: false,
            key: None,
            newest: None,
            probed_before: None,
            acked: None,
            flush_target: None,
            last_caught_up: None,
            last_progress: None,
            has_lost_stream: false,
            mark: None,
            last_span: None,
            joins_until: None,
            disk_full: false,
            began_empty_in: None,
            blocked_until: MonotonicTime::default(),
        }
    }

    /// Whether the replica should join the ISR once it has caught up.
    pub fn is_wanted_in_isr(&self) -> bool {
        self.eligible && !self.is_spare && !self.disk_full && self.key.is_some()
    }

    /// Treats a new ISR member as caught up at `now`, so that it gets the full `replica.lag.time.max.ms` before it can
    /// be removed for lagging.
    pub fn set_caught_up(&mut self, now: MonotonicTime) {
        self.last_caught_up = Some(now);
    }

    pub fn on_subscribe(&mut self, key: SubscriptionKey, written: Offset, flushed: Offset, log_start: Offset) {
        self.key = Some(key);
        self.newest = Some(key);
        if self.acked.is_some_and(|acked| acked.broker_epoch != key.broker_epoch) {
            // The follower's broker has restarted, so its earlier probe responses no longer confirm this leadership.
            self.probed_before = None;
        }
        self.acked = Some(AckedOffsets { broker_epoch: key.broker_epoch, written, flushed, log_start });
        self.mark = None;
        self.last_span = None;
        self.joins_until = None;
    }

    /// Records an ack. Within a subscription the written and flushed offsets only rise, so lower values are ignored.
    pub fn on_ack(&mut self, written: Offset, flushed: Offset, log_start: Offset) {
        if let Some(acked) = &mut self.acked {
            // The log start offset may fall: if the follower restarts its log in the middle of a batch, it still
            // receives the whole batch, which begins at a lower offset.
            acked.log_start = log_start;
            self.disk_full &= written <= acked.written;
            acked.written = acked.written.max(written);
            acked.flushed = acked.flushed.max(flushed);
        }
        if let Some(mark) = &mut self.mark {
            mark.acks = mark.acks.saturating_add(1);
        }
    }

    /// Returns the offset up to which the replica's records count as stored. `None` if the replica has
    /// not reported under its current broker epoch.
    pub fn stored_offset(&self, durability: Durability) -> Option<Offset> {
        let acked = self.acked.filter(|a| a.broker_epoch == self.broker_epoch)?;
        Some(durability.stored_offset(acked.written, acked.flushed, self.flush_target.unwrap_or(0)))
    }

    /// Whether the replica's log starts at or below `offset`, and ends at or above it.
    pub fn reaches(&self, offset: Offset) -> bool {
        self.acked.is_some_and(|a| a.broker_epoch == self.broker_epoch && (a.log_start..=a.written).contains(&offset))
    }

    /// Returns when this leader sent the last liveness probe that the replica has responded to. The response proves
    /// that the replica still followed this leader then. `None` if it has not acked anything under its current broker
    /// epoch.
    pub fn followed(
        &self,
        durability: Durability,
        probed: impl Fn(SubscriptionKey) -> Option<MonotonicTime>,
    ) -> Option<MonotonicTime> {
        self.stored_offset(durability)?;
        self.key.and_then(probed).max(self.probed_before)
    }

    /// Returns the replica's log start offset, or `None` if it has not reported one under its current broker epoch.
    pub fn log_start(&self) -> Option<Offset> {
        self.acked.filter(|a| a.broker_epoch == self.broker_epoch).map(|acked| acked.log_start)
    }

    /// Records when the follower was last caught up, given the leader's current log end.
    ///
    /// Call this before every change of the log end offset and on every ack, so that a follower that is always slightly
    /// behind is not mistaken for a stalled follower.
    pub fn observe(&mut self, durability: Durability, leader_end: Offset, now: MonotonicTime) {
        let Some(offset) = self.stored_offset(durability) else { return };
        if offset >= leader_end || self.last_progress.is_none_or(|(before, _)| offset != before) {
            self.last_progress = Some((offset, now));
            self.has_lost_stream &= self.key.is_none();
        }
        if offset >= leader_end {
            self.last_caught_up = Some(now);
            self.mark = None;
            self.joins_until = Some(now + JOIN_MARGIN);
            return;
        }
        if let Some(mark) = self.mark.filter(|mark| offset >= mark.end) {
            self.last_caught_up = self.last_caught_up.max(Some(mark.at));
            self.mark = None;
            let took = now.since(mark.at);
            if self.is_near(took, mark.acks) {
                self.joins_until = Some(now + took * 2 + JOIN_MARGIN);
            }
            self.last_span = Some(took);
        }
        if self.mark.is_none() {
            self.mark = Some(LogEndMark { end: leader_end, at: now, acks: 0 });
        }
    }

    /// Whether a follower is so close to the leader that the high watermark should wait for it to join the ISR. `took`
    /// is the time, and `acks` the number of acks, that the follower needed to reach its last [`LogEndMark`].
    fn is_near(&self, took: Duration, acks: u32) -> bool {
        // If the follower took at least 80% as long for this mark as for the previous one, it has stopped getting
        // closer. Its remaining lag is network and disk latency.
        let gets_no_nearer = || self.last_span.is_some_and(|last| took * 5 >= last * 4);
        took <= NEAR || (took <= MAX_NEAR && (acks <= NEAR_ACKS || gets_no_nearer()))
    }

    /// Whether the follower will be in sync in a moment if the high watermark waits for it.
    ///
    /// Kafka's high watermark waits for every follower that was caught up within `replica.lag.time.max.ms`. Raftsman
    /// uses a shorter deadline, because Kafka's rule stalls acks=all requests while a restarted broker catches up.
    pub fn is_about_to_join(&self, now: MonotonicTime) -> bool {
        self.joins_until.is_some_and(|until| now <= until)
    }

    /// Whether records have waited for `limit` without any progress of the replica.
    pub fn is_stalled(&self, now: MonotonicTime, limit: Duration) -> bool {
        self.last_progress.is_none_or(|(_, at)| now.since(at) >= limit)
    }

    /// Whether the replica was caught up at most `lag` ago.
    pub fn is_caught_up(&self, now: MonotonicTime, lag: Duration) -> bool {
        self.last_caught_up.is_some_and(|at| now.since(at) <= lag)
    }
}
