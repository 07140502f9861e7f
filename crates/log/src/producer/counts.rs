/// Numbers of producers without an open transaction.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ProducerCounts {
    /// Producers that have written at most one batch to the log.
    pub new: usize,
    pub established: usize,
}

impl ProducerCounts {
    /// Divides `capacity` between these producers. Established producers are entitled to three quarters, and either
    /// kind may use what the other leaves.
    pub(super) fn allowances(self, capacity: usize) -> ProducerCounts {
        let for_new = capacity.div_ceil(4);
        ProducerCounts {
            new: capacity - self.established.min(capacity - for_new),
            established: capacity - self.new.min(for_new),
        }
    }
}
