//! The result of opening log directories, at startup or after a pause.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use raftsman_types::{BrokerEpoch, DirectoryId, Offset, TopicIdPartition, TopicPartition};

use crate::bookkeeping::corrupt::CorruptReplica;
use crate::bookkeeping::partitions::PartitionMap;
use crate::partition::Partition;
use crate::partition::core::Directory;

/// Evidence that a replica was once flushed in a log directory other than the one in which it was opened at startup.
/// Maps the replica and that other directory to the recovery point in the directory's checkpoint file.
pub(crate) type FlushedElsewhere = BTreeMap<(TopicIdPartition, DirectoryId), Offset>;

/// The replicas found in all log directories.
pub(crate) struct FoundReplicas {
    pub directories: Vec<Arc<Directory>>,
    /// Log directories that could not be opened, plus those in `ReplicaConfig::unusable_directories`.
    pub unusable: Vec<PathBuf>,
    pub partitions: PartitionMap,
    pub corrupt: BTreeMap<TopicIdPartition, CorruptReplica>,
    /// Copies of replicas that were moving between log directories.
    pub copies: Vec<Arc<Partition>>,
    /// Replicas whose data is lost, although the log directory that held them is still online.
    pub gone: BTreeSet<TopicPartition>,
    /// Replicas whose creation was interrupted when this broker was killed.
    pub incomplete: BTreeSet<TopicPartition>,
    pub flushed_elsewhere: FlushedElsewhere,
    pub clean_shutdown_epoch: BrokerEpoch,
}
