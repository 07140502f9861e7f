use raftsman_settings::Durability;
use raftsman_types::{BrokerId, DirectoryId, LeaderEpoch, PartitionEpoch};

/// Whether a leader is still recovering from an unclean election (KIP-704).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum RecoveryState {
    #[default]
    Recovered,
    /// The leader was elected although it was not in the ISR. The leader is the only member of the ISR
    /// until it reports that it has recovered.
    Recovering,
}

/// The replicas, the leader and the epochs of a partition.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct PartitionImage {
    /// The assigned replicas, with the preferred leader first.
    pub replicas: Vec<BrokerId>,
    /// The log directory of each replica, in the order of `replicas`. `DirectoryId::ZERO` means not assigned yet.
    pub directories: Vec<DirectoryId>,
    /// Replicas that a reassignment is adding.
    pub adding_replicas: Vec<BrokerId>,
    /// Replicas that a reassignment is removing.
    pub removing_replicas: Vec<BrokerId>,
    /// The in-sync replicas.
    pub isr: Vec<BrokerId>,
    /// The eligible leader replicas (KIP-966): they have left the ISR, but have all records below
    /// the high watermark.
    pub elr: Vec<BrokerId>,
    /// The previous leader, while the partition is leaderless.
    pub last_known_leader: Option<BrokerId>,
    pub leader: Option<BrokerId>,
    /// Rises with every new leader.
    pub leader_epoch: LeaderEpoch,
    /// Rises with every change of the partition.
    pub partition_epoch: PartitionEpoch,
    pub recovery_state: RecoveryState,
    /// The weakest durability that the partition has had since its leader last reported that the ISR has flushed all
    /// committed records. The controller uses it to decide whether a replica may have lost acknowledged records in an
    /// unclean shutdown.
    pub durability: Durability,
}

impl PartitionImage {
    /// The preferred leader: the first replica in the assignment.
    pub fn preferred_replica(&self) -> Option<BrokerId> {
        self.replicas.first().copied()
    }

    /// Whether a reassignment is under way.
    pub fn is_moving(&self) -> bool {
        !self.adding_replicas.is_empty() || !self.removing_replicas.is_empty()
    }

    pub fn has_replica(&self, broker: BrokerId) -> bool {
        self.replicas.contains(&broker)
    }
}
