//! The high watermark: the offset up to which a partition is committed.

use raftsman_types::Offset;

/// Returns how far the high watermark may rise, based on the offsets of the replicas that it waits for.
///
/// `members` has the acknowledged offset of each replica that is in the maximal ISR or about to join the ISR. An entry
/// is `None` if the replica has not reported an offset in this leader epoch and under its current broker epoch. Any
/// such entry makes the result `None`, because every electable replica must have all records below the high watermark.
pub fn candidate(members: impl IntoIterator<Item = Option<Offset>>) -> Option<Offset> {
    members.into_iter().try_fold(Offset::MAX, |least, offset| Some(least.min(offset?))).filter(|&o| o < Offset::MAX)
}

/// Returns the new high watermark.
///
/// The high watermark stays at `current` while too few replicas are in sync (KIP-966). It also stays there while
/// `candidate` is below `epoch_start`, the start offset of the leader's epoch, because earlier leaders may have
/// committed anything up to that offset.
pub fn advance(current: Offset, candidate: Option<Offset>, epoch_start: Offset, enough_in_sync: bool) -> Offset {
    match candidate {
        Some(to) if enough_in_sync && to > current && to >= epoch_start => to,
        _ => current,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_counted_offset_is_the_candidate() {
        assert_eq!(candidate([Some(7), Some(5), Some(9)]), Some(5));
        assert_eq!(candidate([Some(7), None, Some(9)]), None);
        assert_eq!(candidate([]), None);
    }

    #[test]
    fn the_watermark_only_rises_with_enough_replicas_and_past_the_epoch_start() {
        for (name, current, candidate, epoch_start, enough, expected) in [
            ("rises", 5, Some(8), 0, true, 8),
            ("never falls", 5, Some(3), 0, true, 5),
            ("an unknown member holds it", 5, None, 0, true, 5),
            ("too few in sync", 5, Some(8), 0, false, 5),
            ("a new leader's epoch start is not reached", 5, Some(8), 9, true, 5),
            ("reached exactly", 5, Some(9), 9, true, 9),
        ] {
            assert_eq!(advance(current, candidate, epoch_start, enough), expected, "{name}");
        }
    }
}
