use raftsman_env::time::Instant;
use raftsman_types::TopicPartition;

use super::options::StartAt;
use crate::record::now_ms;

/// The special ListOffsets timestamps for the log start and end offsets.
const EARLIEST_TIMESTAMP: i64 = -2;
const LATEST_TIMESTAMP: i64 = -1;

/// An assigned partition and its read position.
#[derive(Debug, Clone)]
pub(super) struct AssignedPartition {
    pub at: TopicPartition,
    pub position: Position,
    pub high_watermark: i64,
    pub last_stable_offset: i64,
    /// Set after an error. The partition is not requested again before this time.
    pub paused_until: Option<Instant>,
}

/// The next offset, or how to look it up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Position {
    Offset(i64),
    /// Look it up with ListOffsets and this timestamp.
    Ask(i64),
}

impl AssignedPartition {
    pub fn new(at: TopicPartition, start: StartAt) -> AssignedPartition {
        let position = match start {
            StartAt::Earliest => Position::Ask(EARLIEST_TIMESTAMP),
            StartAt::Latest => Position::Ask(LATEST_TIMESTAMP),
            StartAt::Within(age) => {
                Position::Ask(now_ms().saturating_sub(i64::try_from(age.as_millis()).unwrap_or(i64::MAX)).max(0))
            }
            StartAt::Offset(offset) => Position::Offset(offset),
        };
        AssignedPartition { at, position, high_watermark: -1, last_stable_offset: -1, paused_until: None }
    }

    /// Moves the position to `start`.
    pub fn reset(&mut self, start: StartAt) {
        self.position = AssignedPartition::new(self.at.clone(), start).position;
    }
}
