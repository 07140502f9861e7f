use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_metadata::{MetadataDelta, PartitionImage};
use raftsman_types::BrokerId;

use super::incident_log::Line;

/// Returns log lines that describe the leader changes of a coordinator's `topic` in `delta`: one line for the
/// partitions that this broker takes over, and one for the partitions that it gives up.
pub(super) fn describe(topic: &str, delta: &MetadataDelta, this_broker: BrokerId) -> Vec<Line> {
    let leader = |partition: Option<&Arc<PartitionImage>>| partition.and_then(|partition| partition.leader);
    let changed = delta.partitions.iter().filter(|changed| &*changed.topic == topic);
    let leaders = changed.map(|changed| (leader(changed.before.as_ref()), leader(changed.after.as_ref())));
    let mut sources = Vec::new();
    let mut targets = Vec::new();
    for (before, after) in leaders.filter(|(before, after)| before != after) {
        if after == Some(this_broker) {
            sources.push(before);
        } else if before == Some(this_broker) {
            targets.push(after);
        }
    }
    let line = |others: Vec<Option<BrokerId>>, verb: &str, direction: &str| {
        let brokers: BTreeSet<BrokerId> = others.iter().flatten().copied().collect();
        let brokers: Vec<String> = brokers.iter().map(|id| format!("broker {}", id.0)).collect();
        let brokers = if brokers.is_empty() { String::new() } else { format!(" {direction} {}", brokers.join(", ")) };
        let text = format!("as coordinator, this broker {verb} {} of the partitions of {topic}{brokers}", others.len());
        (!others.is_empty()).then(|| Line::info("moves of a coordinator", text))
    };
    line(sources, "takes over", "from").into_iter().chain(line(targets, "gives up", "to")).collect()
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::PartitionDelta;
    use raftsman_types::{TopicId, TopicIdPartition, Uuid};

    use super::*;

    #[test]
    fn fifty_partitions_that_move_are_one_line() {
        let led_by = |id| Some(Arc::new(PartitionImage { leader: Some(BrokerId(id)), ..PartitionImage::default() }));
        let moved = |partition| PartitionDelta {
            at: TopicIdPartition { topic_id: TopicId(Uuid::ZERO), partition },
            topic: "t".into(),
            before: led_by(2),
            after: led_by(1),
        };
        let delta = MetadataDelta { partitions: (0..50).map(moved).collect(), ..MetadataDelta::default() };
        let said_by = |id| describe("t", &delta, BrokerId(id)).into_iter().map(|line| line.text).collect::<Vec<_>>();
        assert_eq!(said_by(1), ["as coordinator, this broker takes over 50 of the partitions of t from broker 2"]);
        assert_eq!(said_by(2), ["as coordinator, this broker gives up 50 of the partitions of t to broker 1"]);
        assert!(said_by(3).is_empty());
    }
}
