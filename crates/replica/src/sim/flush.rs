use crate::background::flusher::FlushRound;

/// A group commit that has begun.
pub struct Flush {
    /// The index of the log directory.
    pub directory: usize,
    pub(super) round: FlushRound,
}

impl Flush {
    /// Whether the next group commit may begin before this one is complete.
    pub fn allows_overlap(&self) -> bool {
        self.round.allows_overlap()
    }

    /// Syncs the files and reports the result to the replicas.
    pub fn complete(self) {
        self.round.complete();
    }
}
