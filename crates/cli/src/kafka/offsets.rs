//! New offsets for groups, as far as the logs have them.

use std::collections::BTreeMap;

use raftsman_client::{Client, OffsetAt};
use raftsman_types::TopicPartition;

use crate::failure::Failure;
use crate::output::complain;

/// An offset for each partition.
pub type Offsets = BTreeMap<TopicPartition, i64>;

/// The offset of each partition at some point; its end if no record is that recent.
///
/// # Errors
/// A partition does not exist, or its leader does not answer.
pub async fn log_offsets(
    client: &Client,
    partitions: Vec<TopicPartition>,
    wanted: OffsetAt,
) -> Result<Offsets, Failure> {
    let mut offsets = Offsets::new();
    let mut without = Vec::new();
    for (at, found) in client.list_offsets(partitions, wanted).await {
        match found? {
            Some(found) => drop(offsets.insert(at, found.offset)),
            None => without.push(at),
        }
    }
    for at in &without {
        complain!(
            "Warn: Partition {} from topic {} is empty. Falling back to latest known offset.",
            at.partition,
            at.topic
        );
    }
    for (at, found) in client.list_offsets(without, OffsetAt::Latest).await {
        offsets.insert(at, found?.map_or(0, |found| found.offset));
    }
    Ok(offsets)
}

/// Offsets with those that lie outside of the logs moved to the nearer end.
///
/// # Errors
/// A partition does not exist, or its leader does not answer.
pub async fn within_logs(client: &Client, wanted: Offsets) -> Result<Offsets, Failure> {
    let partitions: Vec<TopicPartition> = wanted.keys().cloned().collect();
    let starts = log_offsets(client, partitions.clone(), OffsetAt::Earliest).await?;
    let ends = log_offsets(client, partitions, OffsetAt::Latest).await?;
    let limit = |(at, offset): (TopicPartition, i64)| {
        let (start, end) = (starts.get(&at).copied().unwrap_or(0), ends.get(&at).copied().unwrap_or(i64::MAX));
        let (limited, side) =
            if offset > end { (end, "higher than latest") } else { (offset.max(start), "lower than earliest") };
        if limited != offset {
            complain!(
                "WARN New offset ({offset}) is {side} offset for topic partition {at}. Value will be set to {limited}"
            );
        }
        (at, limited)
    };
    Ok(wanted.into_iter().map(limit).collect())
}
