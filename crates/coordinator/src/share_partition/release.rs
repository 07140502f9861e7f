//! What becomes of a member's records when its share session ends.

use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_types::{MonotonicTime, Offset};

use super::{Kind, Limits, SharePartition, Span, Status, released};

/// How often a record can be returned without using up a delivery attempt, when it is the first record that a member
/// holds as the member closes its session. A consumer also closes normally after an uncaught exception. Without this
/// limit, a record that crashes every consumer would therefore be redelivered forever.
const MAX_FREE_RETURNS: u8 = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SessionEnd {
    /// The member closed the session. In a queue, that is not a failed delivery.
    Closed,
    /// The connection was lost, or the member started another session.
    Lost,
}

impl SharePartition {
    /// Releases all records that `member` has acquired.
    pub fn release(&mut self, now: MonotonicTime, member: &Str, limits: &Limits, end: SessionEnd) {
        self.allowances.remove(member);
        if end == SessionEnd::Closed && self.may_wait(limits) {
            self.expire(now, limits);
            self.take_back(now, member, limits);
        }
        for (first, span) in self.held_by(member) {
            self.fail(first, span.last, &|span| Some(released(now, span, limits)));
        }
        self.advance();
    }

    /// Undoes the delivery of a member's records. The stored state stays valid, because its delivery counts exclude the
    /// current delivery.
    fn take_back(&mut self, now: MonotonicTime, member: &Str, limits: &Limits) {
        let Some(suspect) = self.held_by(member).iter().map(|(first, _)| *first).min() else { return };
        self.returns.retain(|offset, _| self.spans.at(*offset).is_some_and(|(_, span)| !span.status.is_finished()));
        let returns = self.returns.entry(suspect).or_default();
        *returns = returns.saturating_add(1);
        if *returns > MAX_FREE_RETURNS {
            let immediately = Limits { backoff: Duration::ZERO, ..*limits };
            self.fail(suspect, suspect, &|span| Some(released(now, span, &immediately)));
        }
        for (first, span) in self.held_by(member) {
            let last = span.last;
            self.spans.set(first, Span { status: Status::Available, deliveries: span.deliveries - 1, ..span });
            self.block_behind_keys(first, last);
        }
        if std::mem::take(&mut self.holds_early_records) {
            self.restart_inspection();
        }
    }

    fn held_by(&self, member: &str) -> Vec<(Offset, Span)> {
        let held = self.spans.of_kind(Kind::Acquired).filter(|(_, span)| span.status.is_held_by(member));
        held.map(|(first, span)| (first, span.clone())).collect()
    }
}
