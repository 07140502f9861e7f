//! Resolves a position in a topic that a person has typed.

use raftsman_client::{Adjustment, Client, OffsetAt, OffsetPlan, Offsets, ResetTo};
use raftsman_schemas::readable::{timestamp_text, unix_time_ms};
use raftsman_types::TopicPartition;

use crate::ChangeError;

/// March 2011. A round number below it, such as 1000000000, is meant as a large offset.
const EARLIEST_UNIX_TIME_MS: i64 = 1_300_000_000_000;
/// How far the user's clock or time zone may be ahead.
const MAX_AHEAD_MS: i64 = 86_400_000;

pub struct Resolved {
    pub offsets: OffsetPlan,
    /// Says that a number was read as a time.
    pub note: Option<String>,
    /// Set if the position is an offset beyond every partition.
    pub beyond_end: Option<ChangeError>,
}

/// Shifts count from `current`.
pub async fn resolve(
    client: &Client,
    partitions: Vec<TopicPartition>,
    position: ResetTo,
    current: &Offsets,
    now_ms: i64,
) -> Result<Resolved, ChangeError> {
    let offsets = client.plan_reset(partitions.clone(), position, current).await?;
    let is_beyond = offsets.values().all(|(_, adjustment)| matches!(adjustment, Some(Adjustment::AfterEnd { .. })));
    let highest_end = offsets.values().map(|(offset, _)| *offset).max().filter(|_| is_beyond);
    let (ResetTo::Offset(offset), Some(end)) = (position, highest_end) else {
        return Ok(Resolved { offsets, note: None, beyond_end: None });
    };
    let Some(time) = as_time(offset, end, now_ms) else {
        return Ok(Resolved { offsets, note: None, beyond_end: Some(ChangeError::BeyondEnd { offset, end }) });
    };
    let note = Some(format!("Reading {offset} as the time {}.", timestamp_text(time).unwrap_or_default()));
    Ok(Resolved { offsets: client.plan_at(partitions, OffsetAt::Time(time)).await?, note, beyond_end: None })
}

/// Interprets a number as a Unix time, but only if it is a plausible time and far above the highest end offset.
fn as_time(number: i64, highest_end: i64, now_ms: i64) -> Option<i64> {
    let is_plausible = |time: &i64| (EARLIEST_UNIX_TIME_MS..now_ms + MAX_AHEAD_MS).contains(time);
    unix_time_ms(&number.to_string()).filter(is_plausible).filter(|_| number / 10 > highest_end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_number_far_beyond_the_log_is_a_unix_time() {
        let now = 1_800_000_000_000;
        for number in [1_700_000_000, 1_700_000_000_000, 1_700_000_000_000_000, 1_700_000_000_000_000_000] {
            assert_eq!(as_time(number, 100, now), Some(1_700_000_000_000));
        }
        for (number, end) in [(1_700_000_000, 1_600_000_000), (1_000_000_000, 9), (2_000_000_000, 9), (i64::MAX, 9)] {
            assert_eq!(as_time(number, end, now), None, "{number}");
        }
    }
}
