//! Suspends deletion when the time of most nodes leaps ahead, which a comparison of their clocks cannot reveal.
//!
//! The reference is the active controller's boot clock, so a machine that sleeps takes no leap. A virtual machine that
//! is paused does take one, because its boot clock stops too. A suspension therefore also ends once it has lasted as
//! long as the leap.
//!
//! A new active controller takes the earlier time from the brokers, which advance it by their own boot clocks.

use std::collections::BTreeSet;

use raftsman_metadata::{ClockLeap, MAX_CLOCK_SKEW_MS, SuspensionCause, Suspensions};
use raftsman_types::{BrokerId, WallTime, span};

/// Follows the time of the majority of nodes. An *offset* is that time minus the boot clock's, in milliseconds.
#[derive(Debug, Default)]
pub(super) struct LeapDetector {
    /// The highest offset that was accepted. Clocks that fall behind and then return to it take no leap.
    accepted: Option<i64>,
    /// The leap that suspends deletion, with the offset after it.
    pending: Option<(ClockLeap, i64)>,
    /// The suspensions that this detector has raised and not yet lifted.
    raised: BTreeSet<u64>,
}

/// The time that the brokers expect, from the responses of earlier active controllers.
#[derive(Debug, Default)]
pub(super) struct ExpectedTime {
    reporters: BTreeSet<BrokerId>,
    /// The highest offset that a broker expects. A broker that has received the time after a leap has also received the
    /// leap's suspension or its confirmation, so a broker with a lower offset is only outdated.
    pub offset: Option<i64>,
}

impl ExpectedTime {
    /// `offset` is `None` if the broker has not received a time since it started, or runs release 0.6.0.
    pub fn record(&mut self, broker: BrokerId, offset: Option<i64>) {
        self.reporters.insert(broker);
        self.offset = self.offset.max(offset);
    }

    /// Whether the reports so far decide if the majority's `offset` is a leap. One broker that expects this offset is
    /// enough. Otherwise all `running` brokers must have reported.
    pub fn is_conclusive(&self, offset: i64, mut running: impl Iterator<Item = BrokerId>) -> bool {
        self.offset.is_some_and(|expected| offset <= expected.saturating_add_unsigned(MAX_CLOCK_SKEW_MS))
            || running.all(|broker| self.reporters.contains(&broker))
    }
}

/// The ID of a leap's suspension.
fn id_of(leap: ClockLeap) -> u64 {
    leap.to.0.cast_unsigned().rotate_left(32) ^ leap.from.0.cast_unsigned()
}

impl LeapDetector {
    pub fn has_leaped(&self) -> bool {
        self.pending.is_some()
    }

    /// Treats `offset` as the one from before this detector's observations.
    pub fn continue_from(&mut self, offset: i64) {
        self.accepted = Some(self.accepted.map_or(offset, |accepted| accepted.min(offset)));
    }

    /// Records the majority's `time` and its `offset`.
    pub fn observe(&mut self, time: WallTime, offset: i64) {
        let is_near = |other: i64| other.abs_diff(offset) <= MAX_CLOCK_SKEW_MS;
        self.pending.take_if(|(_, leaped)| !is_near(*leaped));
        if self.pending.is_some_and(|(leap, _)| leap.is_outlasted(time)) {
            self.accepted = None;
        }
        match self.accepted.filter(|accepted| offset > *accepted && !is_near(*accepted)) {
            Some(accepted) => {
                let from = WallTime(time.0.saturating_sub(offset.saturating_sub(accepted)));
                self.pending.get_or_insert((ClockLeap { from, to: time }, offset));
            }
            None => {
                self.accepted = self.accepted.max(Some(offset));
                self.pending = None;
            }
        }
    }

    /// Raises the suspension of a new leap, applies an operator's confirmation, and lifts the suspensions of leaps that
    /// are over. `time` and `offset` are the last observed ones.
    pub fn update(&mut self, suspensions: &mut Suspensions, time: WallTime, offset: i64) {
        if let Some((_, leaped)) = self.pending.take_if(|(leap, _)| suspensions.is_confirmed(id_of(*leap))) {
            self.accepted = Some(leaped);
        }
        let pending = self.pending.map(|(leap, _)| leap);
        for (id, entry) in &mut suspensions.0 {
            let Some(SuspensionCause::ClockLeap(leap)) = entry.as_ref().map(|it| it.cause) else { continue };
            if self.raised.contains(id) {
                entry.take_if(|_| pending != Some(leap));
            } else if pending.is_none() && (leap.is_reverted(time) || leap.is_outlasted(time)) {
                // An earlier active controller saw this leap, so this one may have accepted the wrong time.
                self.accepted = Some(offset);
                *entry = None;
            }
        }
        self.raised = pending.map(id_of).into_iter().collect();
        if let Some(leap) = pending {
            let message = format!("the cluster's time has leaped ahead by {}", span(leap.length_ms()));
            suspensions.raise(id_of(leap), SuspensionCause::ClockLeap(leap), &message);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: i64 = 60_000;
    const DAY: i64 = 1_440 * MINUTE;

    enum Event {
        Nothing,
        Confirmation,
        Failover,
    }
    use Event::*;

    /// Each step has an event, the boot clock, the offset of the wall clock, and whether deletion is then suspended.
    #[track_caller]
    fn check(steps: &[(Event, i64, i64, bool)]) {
        let (mut detector, mut suspensions) = (LeapDetector::default(), Suspensions::default());
        detector.observe(WallTime(1_000 * DAY), 1_000 * DAY);
        for (step, (event, boot_ms, ahead_ms, is_suspended)) in steps.iter().enumerate() {
            match event {
                Nothing => {}
                Confirmation => suspensions.confirm_all([]),
                Failover => detector = LeapDetector::default(),
            }
            let offset = 1_000 * DAY + ahead_ms;
            detector.observe(WallTime(offset + boot_ms), offset);
            detector.update(&mut suspensions, WallTime(offset + boot_ms), offset);
            assert_eq!(suspensions.unconfirmed().count(), usize::from(*is_suspended), "step {step}");
            assert!(*is_suspended || !detector.has_leaped(), "step {step}");
        }
    }

    #[test]
    fn sleep_small_steps_and_a_return_from_the_past_are_no_leaps() {
        check(&[
            (Nothing, 30 * DAY, 0, false),
            (Nothing, 31 * DAY, 5 * MINUTE, false),
            (Nothing, 32 * DAY, 10 * MINUTE, false),
            (Nothing, 33 * DAY, -DAY, false),
            (Nothing, 34 * DAY, 10 * MINUTE, false),
        ]);
    }

    #[test]
    fn a_leap_suspends_deletion_until_the_clocks_have_returned_all_the_way() {
        check(&[
            (Nothing, 1, 30 * DAY, true),
            (Nothing, 2, 90 * DAY, true),
            (Nothing, 3, DAY, true),
            (Nothing, 4, MINUTE, false),
            (Nothing, 5, 30 * DAY, true),
        ]);
    }

    #[test]
    fn a_leap_is_accepted_when_it_is_confirmed_or_has_lasted_its_own_length() {
        check(&[
            (Nothing, 0, DAY, true),
            (Nothing, DAY - 1, DAY, true),
            (Nothing, DAY, DAY, false),
            (Nothing, DAY + 1, 9 * DAY, true),
            (Confirmation, DAY + 2, 9 * DAY, false),
            (Nothing, DAY + 3, 10 * DAY, true),
            (Confirmation, DAY + 4, 20 * DAY, true),
        ]);
    }

    #[test]
    fn the_next_controller_keeps_the_suspension_and_lifts_it_for_the_same_reasons() {
        check(&[
            (Nothing, 0, 30 * DAY, true),
            (Failover, 1, 30 * DAY, true),
            (Nothing, 2, 0, false),
            (Nothing, 3, DAY, true),
            (Failover, DAY, DAY, true),
            (Nothing, DAY + 3, DAY, false),
        ]);
    }
}
