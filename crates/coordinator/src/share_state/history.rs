//! Finds out which offsets of a stored state a partition's log has lost since the state was written.

use std::cmp::Reverse;
use std::sync::Arc;

use raftsman_types::{LeaderEpoch, Offset};

/// The maximum number of epochs in a history. The limit is low because every write includes the history. An older epoch
/// would matter only if a log had lost all of these epochs.
const MAX_EPOCHS: usize = 4;
const UNKNOWN_START: Offset = Offset::MAX;

/// The result of an OffsetForLeaderEpoch lookup: the largest epoch that is at most the requested one, and its end offset.
pub type EpochEnd = Option<(LeaderEpoch, Offset)>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct EpochStart {
    epoch: LeaderEpoch,
    start: Offset,
}

/// The last leader epochs of the log that a state's offsets refer to, newest first. After a power loss or an unclean
/// election, new records reuse offsets, and only the leader epochs tell them apart (KIP-101).
///
/// The default value is an unknown history, as in a state that Kafka or a release before 0.6.0 wrote. The
/// `leader_epoch` of such a state cannot replace the history, because a read raises that epoch and an offset reset does
/// not.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EpochHistory(Arc<[EpochStart]>);

impl EpochHistory {
    /// The history for a writer that knows only the log's leader epoch.
    pub fn of_epoch(epoch: LeaderEpoch) -> EpochHistory {
        EpochHistory::from_pairs(&[epoch.0.into(), UNKNOWN_START])
    }

    /// The history of the log of the leader in `epoch`.
    ///
    /// # Errors
    /// Returns the errors of `end_of`.
    pub fn of_log<E>(
        mut epoch: LeaderEpoch,
        end_of: impl Fn(LeaderEpoch) -> Result<EpochEnd, E>,
    ) -> Result<EpochHistory, E> {
        let mut epochs = Vec::<EpochStart>::new();
        while epochs.len() < MAX_EPOCHS {
            let (previous, start) = end_of(LeaderEpoch(epoch.0 - 1))?.unwrap_or((LeaderEpoch::NONE, 0));
            // Stop at the log's start. For every epoch that is older than the log, the lookup returns the log start
            // offset.
            if epochs.last().is_some_and(|later| later.start <= start) {
                break;
            }
            epochs.push(EpochStart { epoch, start });
            epoch = previous;
        }
        Ok(EpochHistory(epochs.into()))
    }

    /// Decodes the field `epoch_history` of a request or record.
    pub fn from_pairs(pairs: &[i64]) -> EpochHistory {
        let epochs = pairs.as_chunks().0.iter().take(MAX_EPOCHS).map_while(|&[epoch, start]| {
            let epoch = LeaderEpoch(i32::try_from(epoch).ok()?);
            (epoch.0 >= 0 && start >= 0).then_some(EpochStart { epoch, start })
        });
        EpochHistory(epochs.collect())
    }

    pub fn to_pairs(&self) -> Vec<i64> {
        self.0.iter().flat_map(|entry| [entry.epoch.0.into(), entry.start]).collect()
    }

    /// The newest epoch, or `None` if the history is unknown.
    pub fn epoch(&self) -> Option<LeaderEpoch> {
        self.0.first().map(|entry| entry.epoch)
    }

    /// Whether the history is known, and the partition has had an election since.
    pub fn is_before(&self, epoch: LeaderEpoch) -> bool {
        self.epoch().is_some_and(|own| own < epoch)
    }

    /// Begins the comparison with the log of the leader in `epoch`.
    pub fn compare(&self, epoch: LeaderEpoch) -> LogComparison<'_> {
        LogComparison { remaining: if self.is_before(epoch) { &self.0 } else { &[] }, common_end: None }
    }

    /// The history of a state into which a change with the history `written` was merged.
    pub(super) fn merged(&self, written: &EpochHistory) -> EpochHistory {
        let rank = |history: &EpochHistory| history.0.first().map(|entry| (entry.epoch, Reverse(entry.start)));
        if written.epoch().is_none() || rank(written) > rank(self) { written.clone() } else { self.clone() }
    }
}

/// Searches for the offset up to which a leader's log has the same records as the log of an [`EpochHistory`].
#[derive(Debug)]
pub struct LogComparison<'a> {
    remaining: &'a [EpochStart],
    common_end: Option<Offset>,
}

impl LogComparison<'_> {
    /// The epoch to look up in the leader's log for [`observe`](Self::observe), or `None` if the search has ended.
    pub fn next_epoch(&self) -> Option<LeaderEpoch> {
        self.remaining.first().map(|entry| entry.epoch)
    }

    pub fn observe(&mut self, found: EpochEnd) {
        let remaining = std::mem::take(&mut self.remaining);
        let Some(((asked, older), (epoch, mut end))) = remaining.split_first().zip(found) else { return };
        // The log has no record of the requested epoch. Its records at that epoch's offsets were written by another
        // leader.
        if epoch != asked.epoch {
            end = end.min(asked.start);
            self.remaining = older;
        }
        self.common_end = Some(self.common_end.map_or(end, |known| known.min(end)));
    }

    /// The offset up to which both logs have the same records. `None` if the history is unknown, or if there was no
    /// election.
    pub fn common_end(&self) -> Option<Offset> {
        self.common_end
    }
}
