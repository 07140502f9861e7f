use std::collections::BTreeSet;

use raftsman_types::BrokerId;

use super::{Shape, Value};
use crate::syntax::elements;

/// The throttled replicas of a topic, from `leader.replication.throttled.replicas` or
/// `follower.replication.throttled.replicas`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ThrottledReplicas {
    /// The value `*`.
    All,
    /// Pairs of partition and broker.
    Listed(BTreeSet<(i32, BrokerId)>),
}

impl ThrottledReplicas {
    /// Parses a value that was checked when it was set. Malformed elements are ignored.
    pub fn parse(value: &str) -> ThrottledReplicas {
        if value.trim() == "*" {
            return ThrottledReplicas::All;
        }
        let pair = |element: &str| {
            let (partition, broker) = element.split_once(':')?;
            Some((partition.trim().parse().ok()?, BrokerId(broker.trim().parse().ok()?)))
        };
        ThrottledReplicas::Listed(elements(value).filter_map(pair).collect())
    }

    pub fn contains(&self, partition: i32, broker: BrokerId) -> bool {
        match self {
            ThrottledReplicas::All => true,
            ThrottledReplicas::Listed(listed) => listed.contains(&(partition, broker)),
        }
    }
}

impl Default for ThrottledReplicas {
    /// No replica is throttled.
    fn default() -> ThrottledReplicas {
        ThrottledReplicas::Listed(BTreeSet::new())
    }
}

impl Value for ThrottledReplicas {
    const SHAPE: Shape = Shape::List;

    fn from_text(text: &str) -> Option<ThrottledReplicas> {
        Some(ThrottledReplicas::parse(text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_throttles_its_replicas_and_a_star_throttles_all() {
        let contains =
            |value: &str, partition, broker| ThrottledReplicas::parse(value).contains(partition, BrokerId(broker));
        assert!(contains(" * ", 7, 3));
        assert!(contains("0:1, 2:3", 2, 3) && contains("0:1,2:3", 0, 1));
        assert!(!contains("0:1,2:3", 2, 1) && !contains("0:1,2:3", 1, 0));
        assert!(!contains("", 0, 1));
        assert_eq!(ThrottledReplicas::parse(""), ThrottledReplicas::default());
    }
}
