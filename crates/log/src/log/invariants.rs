//! The relations that hold in an online log between any two calls.

use raftsman_types::Offset;

use super::Log;

/// Only this many of the newest segments are checked, so that a check after each append stays cheap.
const MAX_CHECKED: usize = 64;

impl Log {
    /// Asserts how the log's offsets, segments, leader epochs and transactions relate to each other. Reads no file.
    /// An offline log is exempt, because the change that failed may be half done.
    ///
    /// # Panics
    /// If an invariant is violated.
    pub fn check_invariants(&self) {
        if self.offline.is_none() {
            self.check_offsets();
            self.check_segments();
            self.check_epochs_and_transactions();
        }
    }

    fn check_offsets(&self) {
        let Log { log_start_offset: start, log_end_offset: end, flushed_offset, synced_offset, .. } = *self;
        self.assert_ascending("0, the log start, the log end", &[0, start, end]);
        let checkpointed = self.checkpointed_recovery_point;
        self.assert_ascending("the checkpointed and the current recovery point", &[checkpointed, synced_offset, end]);
        self.assert_ascending("the flushed offset, the log end", &[flushed_offset, end]);
        self.assert_ascending("the compacted offset, the log end", &[self.compacted_upto, end]);
        self.assert_ascending("the written offset, the log end", &[self.written_offset(), end]);
    }

    fn check_segments(&self) {
        let path = self.directory().display();
        let first = self.segments[0].base_offset;
        self.assert_ascending("the first segment, the log start", &[first, self.log_start_offset]);
        let newest = &self.segments[self.segments.len().saturating_sub(MAX_CHECKED)..];
        assert!(newest.is_sorted_by(|a, b| a.base_offset < b.base_offset), "{path}: segments are out of order");
        let active = &self.segments[self.segments.len() - 1];
        self.assert_ascending("the active segment, the log end", &[active.base_offset, self.log_end_offset]);
        for segment in newest {
            let base = segment.base_offset;
            assert!(segment.synced_size <= segment.size, "{path}: segment {base} is synced past its end");
            assert!(segment.journalled_size <= segment.size, "{path}: segment {base} is journalled past its end");
        }
    }

    fn check_epochs_and_transactions(&self) {
        let end = self.log_end_offset;
        let epochs = self.epochs.entries();
        assert!(
            epochs.is_sorted_by(|a, b| a.epoch < b.epoch && a.start_offset <= b.start_offset),
            "{}: leader epochs are out of order: {epochs:?}",
            self.directory().display()
        );
        let latest = epochs.last().map_or(end, |entry| entry.start_offset);
        self.assert_ascending("the latest leader epoch, the log end", &[latest, end]);
        let offsets = [self.log_start_offset, self.last_stable_offset(), end];
        self.assert_ascending("the log start, the last stable offset, the log end", &offsets);
        if let Some((first_offset, marker)) = self.producers.unreplicated.entries().next_back() {
            self.assert_ascending("a transaction, its marker, the last offset", &[first_offset, marker, end - 1]);
        }
    }

    #[track_caller]
    fn assert_ascending(&self, names: &str, offsets: &[Offset]) {
        assert!(
            offsets.is_sorted(),
            "{}: violated invariant: {names} must ascend, but are {offsets:?}",
            self.directory().display()
        );
    }
}
