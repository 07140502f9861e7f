use super::SteppedReplicas;
use crate::background::flusher::JournalRound;
use crate::background::segment_flusher::SegmentRound;

/// A group commit that has begun.
pub struct Flush(Round);

enum Round {
    Journal(JournalRound),
    Segments(SegmentRound),
}

impl Flush {
    /// Whether it syncs the logs' own files instead of the journal.
    pub fn syncs_segments(&self) -> bool {
        matches!(self.0, Round::Segments(_))
    }

    /// Syncs the files and reports the result to the replicas.
    pub fn complete(self) {
        match self.0 {
            Round::Journal(round) => round.complete(),
            Round::Segments(round) => round.complete(),
        }
    }
}

impl SteppedReplicas {
    /// Begins a commit of the journal in each log directory that has small appends to flush. These may overlap each
    /// other. Logs that cannot use the journal wait for [`begin_segment_flushes`](Self::begin_segment_flushes).
    pub fn begin_journal_flushes(&self) -> Vec<Flush> {
        let mut flushes = Vec::new();
        for directory in self.manager.inner.directories.iter() {
            let dirty = directory.flushes.take(self.manager.core().now());
            if !dirty.is_empty() && !directory.is_offline() {
                let round = JournalRound::begin(self.manager.core(), directory, dirty);
                flushes.extend(round.map(Round::Journal).map(Flush));
            }
        }
        flushes
    }

    /// Begins a sync of segments in each log directory that needs one. As the threads do, call this only when the
    /// previous ones are complete.
    pub fn begin_segment_flushes(&self) -> Vec<Flush> {
        let mut flushes = Vec::new();
        for directory in self.manager.inner.directories.iter() {
            let dirty = directory.segment_flushes.take(self.manager.core().now());
            if !directory.is_offline() {
                let round = SegmentRound::begin(self.manager.core(), directory, dirty.into_iter());
                flushes.extend(round.map(Round::Segments).map(Flush));
            }
        }
        flushes
    }

    /// Begins both kinds of group commit.
    pub fn begin_flush(&self) -> Vec<Flush> {
        let mut flushes = self.begin_journal_flushes();
        flushes.extend(self.begin_segment_flushes());
        flushes
    }
}
