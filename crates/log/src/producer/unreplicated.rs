use std::collections::VecDeque;

use raftsman_types::Offset;

/// The maximum number of transactions that are tracked individually. Further transactions are merged into the last
/// entry. The last stable offset then cannot pass that entry's first offset until all merged markers are replicated.
const MAX_ENTRIES: usize = 4096;

/// Completed transactions whose marker is not yet below the high watermark. They still hold back the last stable
/// offset, because the marker could be truncated.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct UnreplicatedTransactions {
    /// The first offset and the marker offset of each transaction, in ascending order of marker offset.
    completed: VecDeque<(Offset, Offset)>,
    high_watermark: Offset,
}

impl UnreplicatedTransactions {
    /// Restores the entries of a snapshot taken at offset `upto`. Returns `None` if they are out of order or
    /// not all below `upto`.
    pub(crate) fn restore(entries: Vec<(Offset, Offset)>, upto: Offset) -> Option<UnreplicatedTransactions> {
        let is_below = |(first, marker): &(Offset, Offset)| (0..*marker).contains(first) && *marker < upto;
        let rises = entries.windows(2).all(|pair| pair[0].1 < pair[1].1);
        (rises && entries.iter().all(is_below))
            .then(|| UnreplicatedTransactions { completed: entries.into(), high_watermark: 0 })
    }

    pub(crate) fn entries(&self) -> impl DoubleEndedIterator<Item = (Offset, Offset)> {
        self.completed.iter().copied()
    }

    pub(crate) fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    pub(crate) fn push(&mut self, first_offset: Offset, marker: Offset) {
        if marker < self.high_watermark {
            return;
        }
        let is_full = self.completed.len() == MAX_ENTRIES;
        match self.completed.back_mut().filter(|_| is_full) {
            Some(last) => *last = (last.0.min(first_offset), marker),
            None => self.completed.push_back((first_offset, marker)),
        }
    }

    /// The first offsets of the transactions whose marker is at or above the high watermark.
    pub(crate) fn first_offsets(&self, high_watermark: Offset) -> impl Iterator<Item = Offset> {
        let undecided = self.completed.iter().rev().take_while(move |(_, marker)| *marker >= high_watermark);
        undecided.map(|(first, _)| *first)
    }

    /// Removes transactions whose marker is below the high watermark.
    pub(crate) fn update_high_watermark(&mut self, high_watermark: Offset) {
        self.high_watermark = high_watermark;
        while self.completed.front().is_some_and(|(_, marker)| *marker < high_watermark) {
            self.completed.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn too_many_transactions_share_an_entry_that_holds_as_long_as_the_last_one() {
        let mut transactions = UnreplicatedTransactions::default();
        let count = MAX_ENTRIES as Offset + 100;
        (0..count).for_each(|i| transactions.push(2 * i, 2 * i + 1));
        assert_eq!(transactions.entries().count(), MAX_ENTRIES);
        let shared = 2 * (MAX_ENTRIES as Offset - 1);
        assert_eq!(transactions.first_offsets(100).min(), Some(100));
        assert_eq!(transactions.first_offsets(2 * count - 1).min(), Some(shared));
        assert_eq!(transactions.first_offsets(2 * count).min(), None);
        transactions.update_high_watermark(2 * count - 1);
        assert_eq!(transactions.entries().collect::<Vec<_>>(), [(shared, 2 * count - 1)]);
        transactions.push(0, 2 * count - 2);
        assert_eq!(transactions.entries().count(), 1, "a marker below the high watermark is final");
    }
}
