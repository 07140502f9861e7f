//! What a plan consists of: steps, each with actions and at most one fault.

use super::model::{Outcome, Policy};

pub type Topic = &'static str;

/// An action on a topic applies to all its partitions. `replicas` are those of partition 0.
#[derive(Debug, Clone)]
pub enum Action {
    Create {
        topic: Topic,
        replicas: Vec<i32>,
    },
    /// With a `producer`, the records are part of its transaction, which begins if necessary. Without
    /// one, a consumer group then commits the log ends.
    Write {
        topic: Topic,
        first_key: u64,
        shape: Shape,
        age_days: i64,
        producer: Option<usize>,
    },
    EndTransaction {
        producer: usize,
        outcome: Outcome,
    },
    /// Writes enough to close the active segments, so that they are compacted.
    Roll(Topic),
    /// Writes until the tombstones and markers of a compacted topic have expired, or a tiered topic is uploaded.
    Age {
        topic: Topic,
        producer: Option<usize>,
        is_replica_away: bool,
    },
    ElectPreferred(Topic),
    Configure(Topic, Policy),
    /// Without a `node`, the default of all brokers.
    ConfigureBroker {
        node: Option<i32>,
        key: &'static str,
        value: &'static str,
    },
    DeleteRecords {
        topic: Topic,
        percent: i64,
    },
    /// Many harmless config changes. A starting broker stays on old metadata while it replays them.
    GrowMetadataLog,
    /// Raises or resets `delete.retention.ms` of all topics. A replica that is outdated by more than that
    /// time may miss tombstones, as in Kafka.
    KeepTombstones(bool),
    Delete(Topic),
    /// Undoes the deletion that `later_deletions` others have followed.
    Undelete {
        topic: Topic,
        later_deletions: usize,
    },
    Reassign {
        topic: Topic,
        replicas: Vec<i32>,
    },
    /// Moves each replica to this log directory of its broker.
    MoveDisk {
        topic: Topic,
        disk: usize,
    },
    /// Restores the topic under another name, and checks the copy.
    RestoreCopy(Topic),
    /// The second cluster starts to follow the topic.
    LinkAway(Topic),
    /// Waits until the second cluster has all records.
    AwaitCopy(Topic),
    /// Promotes or fails over the second cluster's copy, and checks it.
    SwitchAway {
        topic: Topic,
        is_failover: bool,
    },
    /// Writes to the second cluster's copy, and follows that copy from this cluster.
    LinkBack {
        topic: Topic,
        recopies: bool,
    },
    SwitchBack {
        topic: Topic,
        is_failover: bool,
    },
}

/// The records of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    /// About two segments, in which six keys are overwritten or deleted several times.
    Overwrites,
    /// One value for each of three keys.
    Values,
    /// One tombstone for each of two keys.
    Tombstones,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stop {
    Clean,
    Kill,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Absence {
    /// The directory is not in `log.dirs`.
    Unlisted,
    Unreadable,
    /// The node finds an empty mount point. What it writes there is lost when the disk returns.
    Unmounted,
}

/// Which directories of a node a fault affects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Directories {
    All,
    /// Both log directories.
    Disks,
    Disk(usize),
    Metadata,
}

/// How all nodes stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outage {
    Simultaneous,
    /// One node stops before the step's actions, and is the first to join the restored node afterwards.
    Staggered,
}

/// The files that lose their tails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tail {
    /// The last segment with records of each replica.
    Segment,
    /// The current journal file of each log directory.
    Journal,
}

/// What happens to the cluster during a step's actions. It is repaired before the step is checked.
#[derive(Debug, Clone)]
pub enum Fault {
    /// The nodes restart this long after the actions began.
    Restart {
        nodes: Vec<i32>,
        stop: Stop,
        after_ms: u64,
    },
    Down {
        node: i32,
        stop: Stop,
    },
    MissingDisk {
        node: i32,
        disk: usize,
        absence: Absence,
        stop: Stop,
    },
    FullDisk {
        node: i32,
        disk: usize,
    },
    ClockJump {
        nodes: Vec<i32>,
        hours: i64,
    },
    /// The node's directories are copied. Without a `stop`, the node is paused meanwhile.
    Snapshot {
        node: i32,
        stop: Option<Stop>,
    },
    /// Directories go back to the node's snapshot.
    RestoreSnapshot {
        node: i32,
        directories: Directories,
        stop: Stop,
        outage: Option<Outage>,
    },
    /// After the actions `nodes` stop, and files of the first are truncated to this percentage.
    LostTail {
        nodes: Vec<i32>,
        tail: Tail,
        percent: usize,
        stop: Stop,
    },
    /// After the actions the node stops, and loses this percentage of a topic's closed segments, oldest first.
    LostHead {
        node: i32,
        topic: Topic,
        percent: usize,
        stop: Stop,
    },
    /// After the actions the node restarts with empty directories.
    ReplaceDisk {
        node: i32,
        directories: Directories,
        stop: Stop,
    },
    /// The node is down during the actions. Before it returns, the preferred `leader` of the topic's first partition
    /// restarts, and leads again.
    Away {
        node: i32,
        leader: i32,
        topic: Topic,
        replaces_disks: bool,
        stop: Stop,
    },
    /// The node runs once on empty directories, and then gets its own back.
    EmptyStart {
        node: i32,
        directories: Directories,
        stop: Stop,
    },
    /// After the actions all disks are lost, and a new cluster is restored from the bucket.
    AllDisksLost,
}

#[derive(Debug, Clone)]
pub struct Step {
    pub actions: Vec<Action>,
    pub fault: Option<Fault>,
}
