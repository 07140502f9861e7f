use raftsman_settings::{OfTopic, Setting, ThrottledReplicas, node, topic};
use raftsman_types::BrokerId;

use crate::MetadataImage;

/// The side of a replication stream that is throttled (KIP-73).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ThrottledSide {
    Leader,
    Follower,
}

impl ThrottledSide {
    /// The broker setting that limits the replication rate of this side (leader or follower), in bytes per second.
    pub fn rate(self) -> Setting<i64> {
        match self {
            ThrottledSide::Leader => node::LEADER_REPLICATION_THROTTLED_RATE,
            ThrottledSide::Follower => node::FOLLOWER_REPLICATION_THROTTLED_RATE,
        }
    }

    /// The topic setting that lists the replicas to throttle on this side (leader or follower).
    pub fn replicas(self) -> Setting<ThrottledReplicas, OfTopic> {
        match self {
            ThrottledSide::Leader => topic::LEADER_REPLICATION_THROTTLED_REPLICAS,
            ThrottledSide::Follower => topic::FOLLOWER_REPLICATION_THROTTLED_REPLICAS,
        }
    }
}

impl MetadataImage {
    /// Returns the rate at which a broker's throttled replicas may catch up, in bytes per second. In order of
    /// precedence, this is the per-broker rate, the cluster-wide rate, the balancer's throttle while the balancer is
    /// reassigning partitions, or [`i64::MAX`].
    pub fn throttled_rate(&self, side: ThrottledSide, broker: BrokerId) -> i64 {
        self.rate(side.rate(), broker)
    }

    /// How fast replicas may move between a broker's log directories, in bytes per second.
    pub fn directory_move_rate(&self, broker: BrokerId) -> i64 {
        self.rate(node::REPLICA_ALTER_LOG_DIRS_IO_MAX_BYTES_PER_SECOND, broker)
    }

    fn rate(&self, setting: Setting<i64>, broker: BrokerId) -> i64 {
        self.broker_setting(broker, setting).or_else(|| self.balancer_rate()).unwrap_or(i64::MAX)
    }
}
