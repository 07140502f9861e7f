use std::collections::BTreeSet;

use raftsman_settings::node;
use raftsman_types::TopicPartition;

use crate::MetadataImage;

/// The balancer's settings. Every node reads them from the cluster-wide dynamic settings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BalancerSettings {
    pub is_enabled: bool,
    /// The partitions that the balancer is reassigning, as opposed to those that administrators reassign.
    pub moves: BTreeSet<TopicPartition>,
    /// The partitions whose replicas it is rebuilding after the loss of a broker. These are not throttled.
    pub repairs: BTreeSet<TopicPartition>,
}

/// Marks a repair in `balancer.moves`. Release 0.6.0 ignores such an element.
const REPAIR_SUFFIX: &str = ":repair";

impl BalancerSettings {
    /// Returns the maximum disk usage in percent. `set` is the configured value; the default applies if it is `None`.
    pub fn max_disk_usage(set: Option<i32>) -> u64 {
        let percent = set.or_else(|| node::BALANCER_MAX_DISK_USAGE_PERCENT.default_value());
        percent.and_then(|percent| u64::try_from(percent).ok()).unwrap_or(100)
    }

    /// All partitions that the balancer is reassigning.
    pub fn all_moves(&self) -> impl Iterator<Item = &TopicPartition> {
        self.moves.iter().chain(&self.repairs)
    }

    /// The value of the setting `balancer.moves`.
    pub fn list(&self) -> Option<String> {
        let repairs = self.repairs.iter().map(|at| format!("{at}{REPAIR_SUFFIX}"));
        let elements = Vec::from_iter(self.moves.iter().map(ToString::to_string).chain(repairs));
        (!elements.is_empty()).then(|| elements.join(","))
    }
}

impl MetadataImage {
    pub fn balancer(&self) -> BalancerSettings {
        let partition = |element: &str| {
            let (topic, partition) = element.rsplit_once('-')?;
            Some(TopicPartition { topic: topic.into(), partition: partition.parse().ok()? })
        };
        let elements = self.cluster_setting(node::BALANCER_MOVES).unwrap_or_default();
        BalancerSettings {
            is_enabled: self.cluster_setting(node::BALANCER_ENABLE) == Some(true),
            moves: elements.iter().filter_map(|element| partition(element)).collect(),
            repairs: elements.iter().filter_map(|element| partition(element.strip_suffix(REPAIR_SUFFIX)?)).collect(),
        }
    }

    /// The disk usage, in percent, that the balancer's moves must not exceed.
    pub fn balancer_max_disk_usage(&self) -> u64 {
        BalancerSettings::max_disk_usage(self.cluster_setting(node::BALANCER_MAX_DISK_USAGE_PERCENT))
    }

    /// Returns the balancer's replication throttle in bytes per second, or `None` if the balancer is not reassigning
    /// any partition. The throttle applies to brokers that have no throttled rate configured.
    pub(super) fn balancer_rate(&self) -> Option<i64> {
        self.cluster_setting(node::BALANCER_MOVES)
            .filter(|moves| moves.iter().any(|it| !it.ends_with(REPAIR_SUFFIX)))?;
        let rate = node::BALANCER_THROTTLE_BYTES_PER_SECOND;
        self.cluster_setting(rate).or_else(|| rate.default_value())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ConfigResource, MetadataRecord, ThrottledSide};
    use raftsman_types::BrokerId;

    fn with(settings: &[(&str, &str)]) -> MetadataImage {
        let mut image = MetadataImage::default();
        for (key, value) in settings {
            let (resource, value) = (ConfigResource::cluster(), Some((*value).into()));
            image.replay_record(&MetadataRecord::SetConfig { resource, key: (*key).into(), value });
        }
        image
    }

    #[test]
    fn moves_are_read_as_they_are_written() {
        let moves: BTreeSet<TopicPartition> = [("a-b", 0), ("orders", 12)]
            .map(|(topic, partition)| TopicPartition { topic: topic.into(), partition })
            .into();
        let repairs = [TopicPartition { topic: "orders".into(), partition: 3 }].into();
        let settings = BalancerSettings { is_enabled: true, moves, repairs };
        let image =
            with(&[(node::BALANCER_MOVES.name(), &settings.list().unwrap()), (node::BALANCER_ENABLE.name(), " True ")]);
        assert_eq!(image.balancer(), settings);
        assert_eq!(MetadataImage::default().balancer(), BalancerSettings::default());
    }

    #[test]
    fn max_disk_usage_follows_the_cluster_setting() {
        assert_eq!(MetadataImage::default().balancer_max_disk_usage(), 95);
        assert_eq!(with(&[(node::BALANCER_MAX_DISK_USAGE_PERCENT.name(), " 80 ")]).balancer_max_disk_usage(), 80);
    }

    #[test]
    fn replication_is_limited_only_while_the_balancer_moves_something() {
        let rate = |settings: &[(&str, &str)]| with(settings).throttled_rate(ThrottledSide::Leader, BrokerId(1));
        let (moves, own) = ((node::BALANCER_MOVES.name(), "t-0"), ("leader.replication.throttled.rate", "7"));
        assert_eq!(rate(&[(node::BALANCER_THROTTLE_BYTES_PER_SECOND.name(), "5")]), i64::MAX);
        assert_eq!(rate(&[(node::BALANCER_THROTTLE_BYTES_PER_SECOND.name(), "5"), moves]), 5);
        assert_eq!(rate(&[moves]), 10 << 20);
        assert_eq!(rate(&[(node::BALANCER_MOVES.name(), "t-0:repair")]), i64::MAX);
        assert_eq!(rate(&[(node::BALANCER_THROTTLE_BYTES_PER_SECOND.name(), "5"), moves, own]), 7);
    }
}
