//! The topic settings that control copying and expiry, and the decisions based on them.

use std::time::Duration;

use raftsman_types::{Offset, WallTime};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Policy {
    /// `remote.storage.enable`.
    pub is_tiered: bool,
    /// When closed segments of a tiered topic are copied. `None` with `remote.log.copy.disable`.
    pub copy_lag: Option<CopyLag>,
    /// The retention limits for the whole log of a tiered topic.
    pub retention: Retention,
    pub is_compacted: bool,
    /// `backup.interval.ms`.
    pub backup_interval: Option<Duration>,
    /// `remote.delete.delay.ms`.
    pub delete_delay: Duration,
    /// Whether the deletion of objects is suspended.
    pub keeps_objects: bool,
}

/// Retention limits. `None` means unlimited.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Retention {
    pub ms: Option<i64>,
    pub bytes: Option<u64>,
}

/// A closed segment is copied once it is `ms` old, or once `bytes` bytes follow it (KIP-1241). If neither is set, the
/// segment is copied immediately.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CopyLag {
    pub ms: Option<i64>,
    pub bytes: Option<u64>,
}

/// A segment or a piece, or the remainder of one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span {
    pub end: Offset,
    pub bytes: u64,
    /// The time from which retention is measured.
    pub newest_ms: i64,
    /// Whether the span is the active segment.
    pub is_active: bool,
}

impl Policy {
    /// Whether deletions that were decided under the `earlier` policy are still valid under this policy.
    pub(crate) fn allows_deletions_of(&self, earlier: &Policy) -> bool {
        self.is_tiered == earlier.is_tiered && [self.retention, Retention::default()].contains(&earlier.retention)
    }
}

impl Retention {
    /// Whether `span`, the oldest span of a log of `total` bytes, has expired. As in Kafka, retention by size keeps at
    /// least `retention.bytes`. `is_needed` is [`Leader::is_needed`](crate::Leader::is_needed).
    pub(crate) fn is_due(&self, span: &Span, total: u64, now: WallTime, is_needed: &dyn Fn(Offset) -> bool) -> bool {
        self.ms.is_some_and(|ms| now.0.saturating_sub(span.newest_ms) > ms && !is_needed(span.end))
            || self.bytes.is_some_and(|bytes| !span.is_active && total.saturating_sub(span.bytes) >= bytes)
    }

    /// The setting that caused `span` to expire, as `key=value`.
    pub(crate) fn reason(&self, span: &Span, now: WallTime) -> String {
        match self.ms.filter(|ms| now.0.saturating_sub(span.newest_ms) > *ms) {
            Some(ms) => format!("retention.ms={ms}"),
            None => format!("retention.bytes={}", self.bytes.unwrap_or_default()),
        }
    }

    /// The start offset of a log of `spans` after retention. `None` if no span has expired.
    pub(crate) fn start(
        &self,
        spans: &[Span],
        high_watermark: Offset,
        now: WallTime,
        is_needed: &dyn Fn(Offset) -> bool,
    ) -> Option<Offset> {
        let (mut total, mut start) = (spans.iter().fold(0u64, |sum, span| sum.saturating_add(span.bytes)), None);
        for span in spans {
            if span.end > high_watermark || !self.is_due(span, total, now, is_needed) {
                break;
            }
            (total, start) = (total.saturating_sub(span.bytes), Some(span.end));
        }
        start
    }
}

impl CopyLag {
    /// The prefix of `spans` that is due for copying.
    pub fn due<'a>(&self, spans: &'a [Span], now: WallTime) -> &'a [Span] {
        let mut following: u64 = spans.iter().map(|span| span.bytes).sum();
        let mut is_due = |span: &&Span| {
            following -= span.bytes;
            // A timestamp in the future must not keep a segment on the disk.
            let is_old = |ms| span.newest_ms > now.0 || now.0.saturating_sub(span.newest_ms) >= ms;
            let has_waited = self.ms.is_some_and(is_old) || self.bytes.is_some_and(|bytes| following >= bytes);
            !span.is_active && (has_waited || *self == CopyLag::default())
        };
        &spans[..spans.iter().take_while(&mut is_due).count()]
    }
}

pub(crate) fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
