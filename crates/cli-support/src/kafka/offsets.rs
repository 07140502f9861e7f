//! Target offsets for a group reset, clamped to the range of the log.

use raftsman_client::{Adjustment, Client, OffsetAt, OffsetPlan, Offsets};
use raftsman_types::TopicPartition;

use crate::failure::Failure;
use crate::output::complain;

/// The offset of each partition at the given position, or the partition's end offset if no record is that recent.
///
/// # Errors
/// A partition does not exist, or its leader does not respond.
pub async fn log_offsets(
    client: &Client,
    partitions: Vec<TopicPartition>,
    wanted: OffsetAt,
) -> Result<Offsets, Failure> {
    Ok(with_warnings(client.plan_at(partitions, wanted).await?))
}

/// Returns the offsets of a plan. Prints Kafka's warning for each offset that differs from the requested one.
pub fn with_warnings(plan: OffsetPlan) -> Offsets {
    for (at, (offset, adjustment)) in &plan {
        let (wanted, side) = match adjustment {
            None => continue,
            Some(Adjustment::NoRecord) => {
                let TopicPartition { topic, partition } = at;
                complain!(
                    "Warn: Partition {partition} from topic {topic} is empty. Falling back to latest known offset."
                );
                continue;
            }
            Some(Adjustment::BeforeStart { wanted }) => (wanted, "lower than earliest"),
            Some(Adjustment::AfterEnd { wanted }) => (wanted, "higher than latest"),
        };
        complain!(
            "WARN New offset ({wanted}) is {side} offset for topic partition {at}. Value will be set to {offset}"
        );
    }
    plan.into_iter().map(|(at, (offset, _))| (at, offset)).collect()
}
