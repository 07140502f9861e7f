use std::ops::RangeInclusive;

use crate::error::{InvalidRecords, RecordError, RecordErrors, RecordFault};
use crate::header::NO_TIMESTAMP;
use crate::limits::{TimestampType, ValidationLimits};

/// The most invalid records listed for a batch. Kafka lists all of them; clients fail the others as
/// well.
const MAX_RECORD_ERRORS: usize = 100;

/// Checks the records of a batch and lists those that break a rule of the topic (KIP-467).
pub(crate) struct RecordChecks<'a> {
    limits: &'a ValidationLimits,
    timestamps: RangeInclusive<i64>,
    index: i32,
    errors: RecordErrors,
    summary: RecordSummary,
}

/// The properties of the records that the batch's header must match.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RecordSummary {
    pub max_timestamp: i64,
    /// Whether the offset deltas are 0, 1, 2 and so on.
    pub are_numbered: bool,
}

impl<'a> RecordChecks<'a> {
    pub fn new(limits: &'a ValidationLimits) -> RecordChecks<'a> {
        let summary = RecordSummary { max_timestamp: NO_TIMESTAMP, are_numbered: true };
        let timestamps = limits.timestamp_range();
        RecordChecks { limits, timestamps, index: 0, errors: RecordErrors::default(), summary }
    }

    pub fn record(&mut self, offset: i64, timestamp: i64, has_key: bool) {
        if self.limits.require_keys && !has_key {
            self.add(RecordFault::NoKey);
        } else if self.limits.timestamp_type == TimestampType::CreateTime
            && timestamp != NO_TIMESTAMP
            && !self.timestamps.contains(&timestamp)
        {
            let (earliest, latest) = (*self.timestamps.start(), *self.timestamps.end());
            self.add(RecordFault::Timestamp { timestamp, offset, earliest, latest });
        }
        self.summary.max_timestamp = self.summary.max_timestamp.max(timestamp);
        self.summary.are_numbered &= offset == i64::from(self.index);
        self.index += 1;
    }

    /// Returns the summary, or the records that break a rule.
    pub fn finish(self) -> Result<RecordSummary, InvalidRecords> {
        if self.errors.count == 0 { Ok(self.summary) } else { Err(InvalidRecords::Records(self.errors)) }
    }

    fn add(&mut self, fault: RecordFault) {
        self.errors.count += 1;
        self.errors.has_bad_timestamp |= matches!(fault, RecordFault::Timestamp { .. });
        if self.errors.named.len() < MAX_RECORD_ERRORS {
            self.errors.named.push(RecordError { index: self.index, fault });
        }
    }
}
