use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use raftsman_protocol::messages::streams_group_records::{
    AssignedTaskIds, StreamsGroupCurrentMemberAssignmentKey, StreamsGroupCurrentMemberAssignmentValue,
    StreamsGroupMemberMetadataKey, StreamsGroupMemberMetadataValue, StreamsGroupMetadataKey, StreamsGroupMetadataValue,
    StreamsGroupTargetAssignmentMemberKey, StreamsGroupTargetAssignmentMemberValue,
    StreamsGroupTargetAssignmentMetadataKey, StreamsGroupTargetAssignmentMetadataValue, StreamsGroupTopologyKey,
    StreamsGroupTopologyValue, TaskIds,
};
use raftsman_protocol::{EncodeError, Message, Reader, Str};

use super::{Current, Held, Role, Task, Tasks, of_role};
use crate::groups::state::consumer::MemberState;
use crate::runtime::{RecordError, read_versioned, versioned};

const EPOCH: i16 = 17;
const MEMBER: i16 = 19;
const ASSIGNMENT_EPOCH: i16 = 20;
const TARGET: i16 = 21;
const CURRENT: i16 = 22;
const TOPOLOGY: i16 = 23;
/// The version of all record values. New fields are added as tagged fields, so the version does not change.
const VALUE: i16 = 0;

/// A record of a streams group, without the group's name. `None` is a tombstone.
#[derive(Debug, Clone, PartialEq)]
pub enum Change {
    /// The group epoch, with the metadata hash, topology epoch and assignment settings at the start of that epoch.
    Epoch(Option<StreamsGroupMetadataValue>),
    /// The application's topology.
    Topology(Option<Arc<StreamsGroupTopologyValue>>),
    /// A member's id and metadata.
    Member(Str, Option<Arc<StreamsGroupMemberMetadataValue>>),
    /// The epoch of the target assignment. Written after the targets of all members.
    AssignmentEpoch(Option<StreamsGroupTargetAssignmentMetadataValue>),
    /// A member's part of the target assignment.
    Target(Str, Option<Arc<Tasks>>),
    /// A member's current assignment.
    Current(Str, Option<Arc<Current>>),
}

/// The compaction key of a record within its group: the record type and a member id.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ChangeKey(i16, Str);

impl Change {
    pub(crate) fn key(&self) -> ChangeKey {
        let (kind, member) = match self {
            Change::Epoch(_) => (EPOCH, None),
            Change::Topology(_) => (TOPOLOGY, None),
            Change::Member(member, _) => (MEMBER, Some(member)),
            Change::AssignmentEpoch(_) => (ASSIGNMENT_EPOCH, None),
            Change::Target(member, _) => (TARGET, Some(member)),
            Change::Current(member, _) => (CURRENT, Some(member)),
        };
        ChangeKey(kind, member.cloned().unwrap_or_default())
    }

    pub(crate) fn encode(&self, group: &Str) -> Result<(Bytes, Option<Bytes>), EncodeError> {
        let group_id = group.clone();
        Ok(match self {
            Change::Epoch(value) => (versioned(&StreamsGroupMetadataKey { group_id }, EPOCH)?, bytes(value.as_ref())?),
            Change::Topology(value) => {
                (versioned(&StreamsGroupTopologyKey { group_id }, TOPOLOGY)?, bytes(value.as_deref())?)
            }
            Change::Member(member, value) => {
                let key = StreamsGroupMemberMetadataKey { group_id, member_id: member.clone() };
                (versioned(&key, MEMBER)?, bytes(value.as_deref())?)
            }
            Change::AssignmentEpoch(value) => {
                let key = StreamsGroupTargetAssignmentMetadataKey { group_id };
                (versioned(&key, ASSIGNMENT_EPOCH)?, bytes(value.as_ref())?)
            }
            Change::Target(member, value) => {
                let key = StreamsGroupTargetAssignmentMemberKey { group_id, member_id: member.clone() };
                (versioned(&key, TARGET)?, bytes(value.as_deref().map(target_value).as_ref())?)
            }
            Change::Current(member, value) => {
                let key = StreamsGroupCurrentMemberAssignmentKey { group_id, member_id: member.clone() };
                (versioned(&key, CURRENT)?, bytes(value.as_deref().map(current_value).as_ref())?)
            }
        })
    }

    /// Decodes a record into its group id and change. `kind` is the key version, which identifies the record type.
    /// Returns `None` if the record type does not belong to this type of group.
    pub(crate) fn decode(
        kind: i16,
        key: &mut Reader,
        value: Option<Bytes>,
    ) -> Result<Option<(Str, Change)>, RecordError> {
        // Copy the value once, so that the decoded strings share this copy instead of keeping the source buffer alive.
        let value = value.map(|value| Bytes::copy_from_slice(&value));
        Ok(Some(match kind {
            EPOCH => {
                let key = StreamsGroupMetadataKey::decode(key, kind)?;
                let value = value.map(|value| read_versioned(value, "streams group")).transpose()?;
                (key.group_id.detached(), Change::Epoch(value))
            }
            TOPOLOGY => {
                let key = StreamsGroupTopologyKey::decode(key, kind)?;
                let value = value.map(|value| read_versioned(value, "topology")).transpose()?;
                (key.group_id.detached(), Change::Topology(value.map(Arc::new)))
            }
            MEMBER => {
                let key = StreamsGroupMemberMetadataKey::decode(key, kind)?;
                let value = value.map(|value| read_versioned(value, "streams member")).transpose()?;
                (key.group_id.detached(), Change::Member(key.member_id.detached(), value.map(Arc::new)))
            }
            ASSIGNMENT_EPOCH => {
                let key = StreamsGroupTargetAssignmentMetadataKey::decode(key, kind)?;
                let value = value.map(|value| read_versioned(value, "target assignment")).transpose()?;
                (key.group_id.detached(), Change::AssignmentEpoch(value))
            }
            TARGET => {
                let key = StreamsGroupTargetAssignmentMemberKey::decode(key, kind)?;
                let value = value.map(target).transpose()?.map(Arc::new);
                (key.group_id.detached(), Change::Target(key.member_id.detached(), value))
            }
            CURRENT => {
                let key = StreamsGroupCurrentMemberAssignmentKey::decode(key, kind)?;
                let value = value.map(current).transpose()?.map(Arc::new);
                (key.group_id.detached(), Change::Current(key.member_id.detached(), value))
            }
            _ => return Ok(None),
        }))
    }
}

fn bytes(value: Option<&impl Message>) -> Result<Option<Bytes>, EncodeError> {
    value.map(|value| versioned(value, VALUE)).transpose()
}

fn target(bytes: Bytes) -> Result<Tasks, RecordError> {
    let value: StreamsGroupTargetAssignmentMemberValue = read_versioned(bytes, "target assignment")?;
    let lists =
        [(Role::Active, value.active_tasks), (Role::Standby, value.standby_tasks), (Role::Warmup, value.warmup_tasks)];
    let mut tasks = Tasks::new();
    for (role, list) in lists {
        for TaskIds { subtopology_id, partitions } in list {
            let task = |partition| Task { role, subtopology: subtopology_id.clone(), partition };
            tasks.extend(partitions.into_iter().map(task));
        }
    }
    Ok(tasks)
}

fn target_value(tasks: &Tasks) -> StreamsGroupTargetAssignmentMemberValue {
    let list = |role| {
        let ids = of_role(tasks, role).into_iter();
        ids.map(|(subtopology_id, partitions)| TaskIds { subtopology_id, partitions }).collect()
    };
    StreamsGroupTargetAssignmentMemberValue {
        active_tasks: list(Role::Active),
        standby_tasks: list(Role::Standby),
        warmup_tasks: list(Role::Warmup),
    }
}

fn current(bytes: Bytes) -> Result<Current, RecordError> {
    let value: StreamsGroupCurrentMemberAssignmentValue = read_versioned(bytes, "current assignment")?;
    let held = |active: &[AssignedTaskIds], standby: &[AssignedTaskIds], warmup: &[AssignedTaskIds]| {
        let lists = [(Role::Active, active), (Role::Standby, standby), (Role::Warmup, warmup)];
        lists.into_iter().flat_map(|(role, list)| held(role, list, value.member_epoch)).collect()
    };
    let revoking = held(
        &value.active_tasks_pending_revocation,
        &value.standby_tasks_pending_revocation,
        &value.warmup_tasks_pending_revocation,
    );
    let state = member_state(value.state, &revoking);
    Ok(Current {
        epoch: value.member_epoch,
        previous_epoch: value.previous_member_epoch,
        state,
        assigned: held(&value.active_tasks, &value.standby_tasks, &value.warmup_tasks),
        revoking,
        has_kafkas_number: value.state != state_number(state, false),
    })
}

/// Encodes a member state. The codes start at 1 if `is_kafkas`, as in Kafka's streams groups. Otherwise they start at
/// 0, as in earlier Raftsman releases and in consumer groups.
fn state_number(state: MemberState, is_kafkas: bool) -> i8 {
    let first = i8::from(is_kafkas);
    match state {
        MemberState::Stable => first,
        MemberState::Unrevoked => first + 1,
        MemberState::Unreleased => first + 2,
        MemberState::Unknown => 127,
    }
}

/// Decodes a member state. Kafka numbers `Stable`, `Unrevoked` and `Unreleased` from 1, and earlier Raftsman releases
/// from 0, so 1 and 2 each have two meanings. In both cases one meaning is `Unrevoked`, which applies exactly if the
/// member has tasks to revoke (`revoking`).
fn member_state(number: i8, revoking: &Held) -> MemberState {
    match number {
        0..=3 if !revoking.is_empty() => MemberState::Unrevoked,
        0 | 1 => MemberState::Stable,
        2 | 3 => MemberState::Unreleased,
        _ => MemberState::Unknown,
    }
}

/// Pairs each task with the epoch in which it was assigned. Older records lack these epochs, so `member_epoch` is used
/// for them.
fn held(role: Role, list: &[AssignedTaskIds], member_epoch: i32) -> Vec<(Task, i32)> {
    let mut held = Vec::new();
    for ids in list {
        let epochs = ids.assignment_epochs.as_ref().filter(|epochs| epochs.len() == ids.partitions.len());
        for (position, partition) in ids.partitions.iter().enumerate() {
            let task = Task { role, subtopology: ids.subtopology_id.clone(), partition: *partition };
            held.push((task, epochs.map_or(member_epoch, |epochs| epochs[position])));
        }
    }
    held
}

fn current_value(current: &Current) -> StreamsGroupCurrentMemberAssignmentValue {
    let assigned = &current.assigned;
    let revoking = &current.revoking;
    StreamsGroupCurrentMemberAssignmentValue {
        member_epoch: current.epoch,
        previous_member_epoch: current.previous_epoch,
        state: state_number(current.state, current.has_kafkas_number),
        active_tasks: held_value(assigned, Role::Active),
        standby_tasks: held_value(assigned, Role::Standby),
        warmup_tasks: held_value(assigned, Role::Warmup),
        active_tasks_pending_revocation: held_value(revoking, Role::Active),
        standby_tasks_pending_revocation: held_value(revoking, Role::Standby),
        warmup_tasks_pending_revocation: held_value(revoking, Role::Warmup),
    }
}

fn held_value(held: &Held, role: Role) -> Vec<AssignedTaskIds> {
    let mut grouped: BTreeMap<&Str, (Vec<i32>, Vec<i32>)> = BTreeMap::new();
    for (task, since) in held.iter().filter(|(task, _)| task.role == role) {
        let (partitions, epochs) = grouped.entry(&task.subtopology).or_default();
        partitions.push(task.partition);
        epochs.push(*since);
    }
    let ids = |(subtopology, (partitions, epochs)): (&Str, _)| AssignedTaskIds {
        subtopology_id: subtopology.clone(),
        partitions,
        assignment_epochs: Some(epochs),
    };
    grouped.into_iter().map(ids).collect()
}
