use raftsman_types::Offset;

/// Kafka's codes for delivery states, in requests and records.
pub(crate) const AVAILABLE: i8 = 0;
pub(crate) const ACKNOWLEDGED: i8 = 2;
pub(crate) const ARCHIVING: i8 = 3;
pub(crate) const ARCHIVED: i8 = 4;

/// A range of records in the share coordinator's form.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StateBatch {
    pub first: Offset,
    pub last: Offset,
    /// Kafka's number of the state.
    pub state: i8,
    pub deliveries: i16,
}
