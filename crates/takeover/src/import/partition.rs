use std::collections::BTreeSet;

use raftsman_metadata::{Durability, PartitionImage, RecoveryState};
use raftsman_protocol::messages::cluster_metadata_records::PartitionRecord;
use raftsman_types::{BrokerId, DirectoryId, LeaderEpoch, PartitionEpoch, Uuid};

/// Directory ids below this value are reserved for states, such as a lost directory, and identify no directory
/// (KIP-858).
const RESERVED_DIRECTORIES: u128 = 100;

/// Converts a partition. All brokers are down, so the partition has no leader, and the in-sync replicas become eligible
/// leader replicas (ELR). When a broker registers, it is removed from the ELR if it may have lost records.
pub(super) fn convert(record: &PartitionRecord, without: &BTreeSet<BrokerId>) -> PartitionImage {
    let ids = |list: &[i32]| list.iter().copied().map(BrokerId).collect::<Vec<_>>();
    let mut directories = record.directories.clone();
    if directories.len() != record.replicas.len() {
        directories = vec![Uuid::ZERO; record.replicas.len()];
    }
    let placed = record.replicas.iter().copied().zip(&directories);
    let whole: Vec<i32> = placed.filter(|(_, id)| **id != DirectoryId::LOST.0).map(|(id, _)| id).collect();
    let eligible = record.eligible_leader_replicas.as_deref().unwrap_or_default();
    let has_everything = |id: &i32| record.isr.contains(id) || eligible.contains(id);
    let mut elr: Vec<BrokerId> = whole.iter().copied().filter(has_everything).map(BrokerId).collect();
    let has_another = elr.iter().any(|id| !without.contains(id));
    let is_waited_for = |id: &BrokerId| !(has_another && without.contains(id));
    elr.retain(is_waited_for);
    let last_known = record.last_known_elr.iter().flatten();
    let last_leader = [&record.leader].into_iter().chain(&record.isr).chain(last_known).chain(eligible);
    PartitionImage {
        replicas: ids(&record.replicas),
        directories: directories.iter().map(|id| directory(*id).unwrap_or(DirectoryId::ZERO)).collect(),
        adding_replicas: ids(&record.adding_replicas),
        removing_replicas: ids(&record.removing_replicas),
        isr: Vec::new(),
        elr,
        last_known_leader: last_leader.filter(|id| whole.contains(id)).map(|id| BrokerId(*id)).find(is_waited_for),
        leader: None,
        leader_epoch: LeaderEpoch(record.leader_epoch.saturating_add(1)),
        partition_epoch: PartitionEpoch(record.partition_epoch.saturating_add(1)),
        recovery_state: RecoveryState::Recovered,
        durability: Durability::default(),
    }
}

pub(super) fn directory(id: Uuid) -> Option<DirectoryId> {
    (u128::from_be_bytes(id.0) >= RESERVED_DIRECTORIES).then_some(DirectoryId(id))
}
