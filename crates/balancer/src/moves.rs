use raftsman_types::BrokerId;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Move {
    /// The partition's index in [`Cluster::partitions`].
    pub partition: usize,
    /// All its replicas afterwards, the preferred leader first.
    pub replicas: Vec<BrokerId>,
    pub reason: Reason,
}

/// Why a partition gets new replicas, the strongest reason first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// The partition has fewer replicas than requested.
    ReplicationFactor,
    /// A broker leaves.
    Drain,
    /// Replicas share a rack although another one is free.
    Racks,
    /// No replica is in the rack that the topic prefers for its leaders.
    PreferredRack,
    /// A disk is too full.
    Disk,
    /// A broker has had more traffic than others for long, and other leaders cannot change that.
    Traffic,
    /// A broker holds more bytes than another one.
    Bytes,
    /// A broker holds more replicas than another one.
    Replicas,
    /// A broker holds more replicas of the topic than another one.
    Topic,
    /// A broker has more traffic than others. No data moves.
    LeaderTraffic,
    /// A broker leads more partitions than another one. No data moves.
    Leaders,
}
