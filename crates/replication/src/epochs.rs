//! Whether the logs of a follower and its leader agree, and where to truncate the follower's if
//! not.
//!
//! If two logs have a record of the same epoch at the same offset, they agree on all earlier records, because an epoch
//! has one leader and a leader only appends. So the leader compares only the follower's *last epoch and log end offset*
//! with its own log (KIP-279, KIP-595). The follower truncates its log and subscribes again until the result is
//! [`LogComparison::Agree`].
//!
//! After the metadata is restored from a backup, a leader epoch can be assigned a second time. The caller detects a
//! reused epoch from the follower's last batch, and then passes a [`LeaderLog`] that omits this epoch.

use raftsman_types::{LeaderEpoch, Offset};

/// A follower's log, as described in its subscription.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogEnd {
    /// The log start offset that recovery would restore after a crash.
    pub start: Offset,
    pub end: Offset,
    /// The last epoch in the follower's log; [`LeaderEpoch::NONE`] if there is none.
    pub last_epoch: LeaderEpoch,
}

/// The leader's log bounds, and the result of looking up the follower's last epoch in the leader's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaderLog {
    pub start: Offset,
    pub end: Offset,
    /// The largest epoch in the leader's log that is at most the follower's last epoch, and its end offset. `None` if
    /// the leader has no records left of any such epoch.
    pub epoch_end: Option<(LeaderEpoch, Offset)>,
}

/// How a follower's log relates to the leader's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogComparison {
    /// The follower's log is a prefix of the leader's.
    Agree,
    /// The logs diverge. The follower has to truncate its log and then subscribe again. It truncates to `end`, or to
    /// the end offset of `epoch` in its own log if that is lower.
    Diverging {
        /// The last epoch that both logs may have.
        epoch: LeaderEpoch,
        /// The end offset of that epoch in the leader's log.
        end: Offset,
    },
    /// The leader has none of the follower's records, or cannot compare them. The follower has to discard its log and
    /// restart at the leader's log start offset. It cannot keep its records below that offset, because they may be
    /// uncommitted records from an earlier leader.
    OutOfRange,
}

/// Compares the end of a follower's log with the leader's log.
pub fn compare(follower: LogEnd, leader: LeaderLog) -> LogComparison {
    if follower.end < leader.start {
        return LogComparison::OutOfRange;
    }
    if follower.last_epoch == LeaderEpoch::NONE {
        // The follower's log has no epochs, so it has no records that could diverge. It is new, or was emptied and now
        // starts at its end offset.
        return if follower.end <= leader.end { LogComparison::Agree } else { LogComparison::OutOfRange };
    }
    match leader.epoch_end {
        // Both logs are empty and end at the same offset.
        None if follower.start == follower.end && follower.end == leader.start => LogComparison::Agree,
        None => LogComparison::OutOfRange,
        Some((epoch, end)) if epoch == follower.last_epoch && end >= follower.end => LogComparison::Agree,
        Some((epoch, end)) => LogComparison::Diverging { epoch, end },
    }
}

/// Returns where a follower truncates its log after the response `Diverging`.
///
/// `leader_end` is the `end` of that response. `own` is the largest epoch in the follower's log that is at most the
/// response's `epoch`, with its end offset. `start` is the follower's log start offset.
pub fn truncation_point(leader_end: Offset, own: Option<(LeaderEpoch, Offset)>, start: Offset) -> Offset {
    match own {
        Some((_, own_end)) => own_end.min(leader_end).max(start),
        None => start,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn follower(end: Offset, last_epoch: i32) -> LogEnd {
        LogEnd { start: 0, end, last_epoch: LeaderEpoch(last_epoch) }
    }

    fn leader(start: Offset, end: Offset, epoch_end: Option<(i32, Offset)>) -> LeaderLog {
        LeaderLog { start, end, epoch_end: epoch_end.map(|(epoch, end)| (LeaderEpoch(epoch), end)) }
    }

    fn diverging(epoch: i32, end: Offset) -> LogComparison {
        LogComparison::Diverging { epoch: LeaderEpoch(epoch), end }
    }

    #[test]
    fn logs_are_compared_by_epoch_and_end() {
        for (name, log, with, expected) in [
            ("both empty", follower(0, -1), leader(0, 0, None), LogComparison::Agree),
            ("a new follower", follower(0, -1), leader(0, 9, None), LogComparison::Agree),
            (
                "a new follower, and the leader has deleted its beginning",
                follower(0, -1),
                leader(5, 9, None),
                LogComparison::OutOfRange,
            ),
            ("same end", follower(9, 3), leader(0, 9, Some((3, 9))), LogComparison::Agree),
            ("behind in the same epoch", follower(4, 3), leader(0, 9, Some((3, 9))), LogComparison::Agree),
            ("ahead in the same epoch", follower(12, 3), leader(0, 9, Some((3, 9))), diverging(3, 9)),
            ("past the end of an old epoch", follower(8, 3), leader(0, 20, Some((3, 6))), diverging(3, 6)),
            ("an epoch the leader never had", follower(8, 4), leader(0, 20, Some((2, 6))), diverging(2, 6)),
            ("that epoch, and below its end", follower(5, 4), leader(0, 20, Some((2, 6))), diverging(2, 6)),
            ("older than all the leader has kept", follower(8, 1), leader(8, 20, None), LogComparison::OutOfRange),
            ("and emptied there", LogEnd { start: 8, ..follower(8, 1) }, leader(8, 20, None), LogComparison::Agree),
            (
                "and emptied elsewhere",
                LogEnd { start: 9, ..follower(9, 1) },
                leader(8, 20, None),
                LogComparison::OutOfRange,
            ),
            ("the leader lost its log", follower(8, 1), leader(0, 0, None), LogComparison::OutOfRange),
            ("emptied beyond the leader's end", follower(30, -1), leader(0, 20, None), LogComparison::OutOfRange),
        ] {
            assert_eq!(compare(log, with), expected, "{name}");
        }
    }

    #[test]
    fn a_follower_truncates_at_the_lower_of_the_two_ends() {
        let own = |epoch, end| Some((LeaderEpoch(epoch), end));
        for (name, leader_end, own, start, expected) in [
            ("the leader's epoch ends first", 6, own(3, 9), 0, 6),
            ("its own epoch ends first", 9, own(2, 4), 0, 4),
            ("no epoch in common", 9, None, 2, 2),
            ("never below its own start", 3, own(2, 4), 5, 5),
        ] {
            assert_eq!(truncation_point(leader_end, own, start), expected, "{name}");
        }
    }
}
