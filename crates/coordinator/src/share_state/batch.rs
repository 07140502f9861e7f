use raftsman_types::Offset;

/// Kafka's codes for delivery states, in requests and records.
pub(crate) const AVAILABLE: i8 = 0;
pub const ACKNOWLEDGED: i8 = 2;
pub const ARCHIVING: i8 = 3;
pub const ARCHIVED: i8 = 4;

/// A range of records with the same delivery state and count, as the share coordinator stores it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StateBatch {
    pub first: Offset,
    pub last: Offset,
    /// Kafka's code for the delivery state.
    pub state: i8,
    pub deliveries: i16,
}
