//! Guards against deleting data by mistake. After detecting one of the [`SuspensionCause`]s, brokers suspend deletion
//! until an operator confirms that it is safe.
//!
//! Suspensions are not stored in the metadata log, because an untrustworthy metadata log is one of their causes.
//! Brokers store suspensions locally and exchange them through the active controller. All nodes converge on the same
//! set, because merging is commutative and a confirmed entry overrides an unconfirmed one.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_types::WallTime;

/// The maximum skew between a node's clock and the clocks of most other nodes. Beyond it, the node stops deleting data.
pub const MAX_CLOCK_SKEW_MS: u64 = 300_000;

/// Above this many entries, a merge evicts suspensions that an operator has lifted. Suspensions that are still in
/// effect are never evicted.
const MAX_ENTRIES: usize = 4096;

/// The kind of a [`Suspension`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SuspensionCause {
    /// A broker's logs are newer than the metadata, as after the metadata was restored from a backup.
    NewerLogs,
    /// A copy of the cluster writes to the same object storage.
    SecondWriter,
    /// The time of most nodes has leaped ahead. The active controller also lifts this suspension without an operator.
    ClockLeap(ClockLeap),
}

/// A forward step of the wall-clock time that the boot clock did not take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockLeap {
    pub from: WallTime,
    pub to: WallTime,
}

impl ClockLeap {
    pub fn length_ms(self) -> i64 {
        self.to.0.saturating_sub(self.from.0)
    }

    /// Whether the new time has lasted as long as the leap. What expired only by the leap has then really expired.
    pub fn is_outlasted(self, now: WallTime) -> bool {
        now.0.saturating_sub(self.to.0) >= self.length_ms()
    }

    /// Whether the clocks were set back after the leap.
    pub fn is_reverted(self, now: WallTime) -> bool {
        now < self.to && now.0.abs_diff(self.to.0) > MAX_CLOCK_SKEW_MS
    }
}

/// A reason for which data deletion is suspended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Suspension {
    pub cause: SuspensionCause,
    /// A description of the problem, for the operator.
    pub message: Arc<str>,
}

/// The suspensions of deletion, by their random IDs. A value becomes `None` once an operator has lifted that suspension
/// by confirming it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Suspensions(pub BTreeMap<u64, Option<Suspension>>);

impl Suspensions {
    /// Adds a suspension, unless its ID is known.
    pub fn raise(&mut self, id: u64, cause: SuspensionCause, message: &str) {
        self.0.entry(id).or_insert_with(|| Some(Suspension { cause, message: message.into() }));
    }

    /// Lifts all known suspensions by marking them as confirmed. Also confirms `further_ids` in advance, so that a
    /// suspension raised later with one of those IDs has no effect.
    pub fn confirm_all(&mut self, further_ids: impl IntoIterator<Item = u64>) {
        self.0.values_mut().for_each(|suspension| *suspension = None);
        self.0.extend(further_ids.into_iter().map(|id| (id, None)));
    }

    /// Merges in the suspensions that another node knows of, including which of them an operator has lifted.
    pub fn merge(&mut self, other: Suspensions) {
        for (id, theirs) in other.0 {
            let is_confirmed = theirs.is_none();
            self.0.entry(id).or_insert(theirs).take_if(|_| is_confirmed);
        }
        let excess = self.0.len().saturating_sub(MAX_ENTRIES);
        self.0.extract_if(.., |_, suspension| suspension.is_none()).take(excess).for_each(drop);
    }

    /// The suspensions that are in effect.
    pub fn unconfirmed(&self) -> impl Iterator<Item = &Suspension> {
        self.0.values().flatten()
    }

    /// Whether a suspension with this cause is in effect.
    pub fn has(&self, cause: SuspensionCause) -> bool {
        self.unconfirmed().any(|suspension| suspension.cause == cause)
    }

    /// Whether an operator has confirmed the suspension with this ID, which lifts it.
    pub fn is_confirmed(&self, id: u64) -> bool {
        self.0.get(&id).is_some_and(Option::is_none)
    }
}

#[cfg(test)]
mod tests {
    use super::SuspensionCause::{NewerLogs, SecondWriter};
    use super::*;

    #[test]
    fn a_confirmation_wins_in_either_order_and_covers_no_later_suspension() {
        let mut absent = Suspensions::default();
        absent.raise(1, NewerLogs, "confirmed meanwhile");
        let mut confirming = absent.clone();
        confirming.confirm_all([2]);
        absent.raise(2, NewerLogs, "confirmed in advance");
        absent.raise(3, SecondWriter, "new");
        for (mut ours, theirs) in [(absent.clone(), confirming.clone()), (confirming, absent)] {
            ours.merge(theirs);
            assert_eq!((ours.has(NewerLogs), ours.has(SecondWriter), ours.is_confirmed(1)), (false, true, true));
        }
    }

    #[test]
    fn only_confirmations_are_forgotten() {
        let (mut ours, mut theirs) = (Suspensions::default(), Suspensions::default());
        ours.raise(0, NewerLogs, "kept");
        theirs.confirm_all(1..5000);
        ours.merge(theirs);
        assert_eq!((ours.0.len(), ours.has(NewerLogs)), (MAX_ENTRIES, true));
    }
}
