use raftsman_types::Offset;

/// When a record counts as stored on a replica.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Durability {
    /// The record has been written to the operating system's page cache, which is all that Kafka requires.
    Written,
    /// The record has been flushed to disk.
    #[default]
    Flushed,
}

/// The offsets of a replica's log: `start ≤ flushed ≤ end`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogPosition {
    pub start: Offset,
    pub end: Offset,
    /// All records below this offset are on the disk.
    pub flushed: Offset,
}

impl LogPosition {
    /// The offset up to which records count as stored.
    pub fn stored_offset(&self, durability: Durability) -> Offset {
        match durability {
            Durability::Written => self.end,
            Durability::Flushed => self.flushed,
        }
    }
}
