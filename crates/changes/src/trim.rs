//! Previews and applies the deletion of a topic's oldest records.

use raftsman_client::{Client, Offsets, ResetTo, TopicMetadata};
use raftsman_types::{TopicId, listed};

use crate::ChangeError;
use crate::position::{Resolved, resolve};
use crate::topics::{LogRanges, check_not_recreated, cleanup_policy, is_internal, partitions};

#[derive(Debug)]
pub struct Trim {
    pub starts: Offsets,
    /// Has the partitions of `starts`, each with the same offset or a later one.
    pub new_starts: Offsets,
    /// Says that a number was read as a time.
    pub note: Option<String>,
}

impl Trim {
    /// Finds the records `before` a position, in the partitions with these `numbers` or else in all.
    pub async fn preview(
        client: &Client,
        (name, topic): (&str, &TopicMetadata),
        numbers: &[i32],
        before: ResetTo,
        now_ms: i64,
    ) -> Result<Trim, ChangeError> {
        let partitions = partitions(name, topic, numbers)?;
        if matches!(before, ResetTo::Offset(_)) && numbers.is_empty() && partitions.len() > 1 {
            return Err(ChangeError::NeedsPartition);
        }
        let ranges = LogRanges::ask(client, partitions.clone()).await?;
        ranges.check_complete()?;
        let origin = if matches!(before, ResetTo::Shift(1..)) { &ranges.starts } else { &ranges.ends };
        let Resolved { offsets, note, beyond_end } = resolve(client, partitions, before, origin, now_ms).await?;
        beyond_end.map_or(Ok(()), Err)?;
        let pairs = ranges.starts.iter().zip(offsets.values());
        let new_starts = pairs.map(|((at, start), (new, _))| (at.clone(), *new.max(start))).collect();
        Ok(Trim { starts: ranges.starts, new_starts, note })
    }

    /// Transaction markers and compacted records also have offsets, so this is an upper bound.
    pub fn records(&self) -> usize {
        self.starts
            .values()
            .zip(self.new_starts.values())
            .map(|(old, new)| usize::try_from(new - old).unwrap_or(0))
            .sum()
    }

    /// The new start offsets of the partitions that lose records.
    pub fn cuts(&self) -> Offsets {
        let pairs = self.new_starts.iter().zip(self.starts.values());
        pairs.filter(|((_, new), old)| new > old).map(|((at, new), _)| (at.clone(), *new)).collect()
    }
}

/// Rejects the topics whose records cannot be deleted by offset.
pub async fn check_topic(client: &Client, name: &str) -> Result<(), ChangeError> {
    let why = if is_internal(name) {
        format!("the cluster keeps its own state in {name}, so it is not trimmed")
    } else if cleanup_policy(client, name).await.is_some_and(|policy| !policy.contains("delete")) {
        // If the policy is not readable, the brokers decide.
        format!("the topic {name} is compacted, and can be trimmed only if its cleanup.policy includes delete")
    } else {
        return Ok(());
    };
    Err(ChangeError::Rejected(why))
}

/// Deletes the records below the [`cuts`](Trim::cuts) of a preview, unless the topic was recreated since.
pub async fn apply(client: &Client, name: &str, id: TopicId, cuts: &Offsets) -> Result<(), ChangeError> {
    check_not_recreated(client, name, id, "nothing was deleted").await?;
    let results = client.delete_records(cuts).await;
    let mut failures = results.into_iter().filter_map(|(at, result)| Some((at, result.err()?))).peekable();
    let Some(cause) = failures.peek().map(|(_, error)| error.to_string()) else { return Ok(()) };
    Err(ChangeError::Rejected(format!("trimming {} failed: {cause}", listed(failures.map(|(at, _)| at), 10))))
}
