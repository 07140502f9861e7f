use std::fmt::Debug;
use std::sync::Arc;

use imbl::OrdMap;
use raftsman_protocol::Str;

use super::tally::{Delta, Tally};

/// The stored state of a consumer, share or streams group member, built from the member's records.
pub trait StoredMember: Debug + Clone + Default + PartialEq {
    /// Running counts over all members of a group, so that a heartbeat need not iterate over the members.
    type Totals: Debug + Clone + Default + PartialEq;

    /// Whether the member exists. False if only leftover records of a removed member remain.
    fn exists(&self) -> bool;

    /// The member's `group.instance.id`.
    fn static_id(&self) -> Option<&Str> {
        None
    }

    /// Updates the totals after a member has changed. `before` is the default value for a new member, and `after` is
    /// the default value for a removed one.
    fn recount(totals: &mut Self::Totals, before: &Self, after: &Self);
}

/// The record that stores a group's epoch. Consumer, share and streams groups each have their own record type.
pub trait EpochRecord {
    fn epoch(&self) -> i32;
    fn metadata_hash(&self) -> i64;
}

/// The epochs and members of a consumer, share or streams group. The maps are persistent (they share structure), so
/// that a `Draft` can clone a group of any size cheaply.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Membership<E, M: StoredMember> {
    pub(crate) epoch: Option<E>,
    /// The epoch and the timestamp of the target assignment.
    pub(super) assignment: Option<(i32, i64)>,
    by_id: OrdMap<Str, Arc<M>>,
    count: usize,
    /// The `group.instance.id` and the member id of each static member.
    instances: Tally<(Str, Str)>,
    totals: M::Totals,
}

impl<E: EpochRecord, M: StoredMember> Membership<E, M> {
    /// Whether the group exists. False if only leftover records of a deleted group remain.
    pub fn exists(&self) -> bool {
        self.epoch.is_some()
    }

    /// The group epoch. As in Kafka, it starts at 1, and the first member joins in epoch 2.
    pub fn epoch(&self) -> i32 {
        self.epoch.as_ref().map_or(1, E::epoch)
    }

    /// A hash of the topics that the assignment was computed for.
    pub(crate) fn metadata_hash(&self) -> i64 {
        self.epoch.as_ref().map_or(0, E::metadata_hash)
    }

    pub fn assignment_epoch(&self) -> i32 {
        self.assignment.map_or(0, |(epoch, _)| epoch)
    }

    /// When the target assignment was computed, in milliseconds since the Unix epoch, or 0 if that is unknown.
    pub(crate) fn assigned_at_ms(&self) -> i64 {
        self.assignment.map_or(0, |(_, timestamp)| timestamp)
    }

    /// Applies `change` to a member's stored state, and updates the totals. Removes the member's entry if none of its
    /// records remain.
    pub(super) fn change(&mut self, id: &Str, change: impl FnOnce(&mut M)) {
        let before = self.by_id.get(id).cloned().unwrap_or_default();
        let nobody = M::default();
        let mut after = M::clone(&before);
        change(&mut after);
        let [old, new] = [&*before, &after].map(|member| if member.exists() { member } else { &nobody });
        for (member, delta) in [(old, Delta::Remove), (new, Delta::Add)] {
            delta.apply(&mut self.count, member.exists());
            self.instances.change(member.static_id().map(|instance| (instance.clone(), id.clone())), delta);
        }
        M::recount(&mut self.totals, old, new);
        if after == nobody {
            self.by_id.remove(id);
        } else {
            self.by_id.insert(id.clone(), Arc::new(after));
        }
    }

    pub fn member(&self, id: &str) -> Option<&M> {
        self.by_id.get(id).map(|member| &**member).filter(|member| member.exists())
    }

    /// The member with this `group.instance.id`.
    pub(crate) fn static_member(&self, instance_id: &str) -> Option<(&Str, &M)> {
        let (found, id) = self.instances.keys_from((Str::copy_from(instance_id), Str::default())).next()?;
        self.member(id).filter(|_| *found == *instance_id).map(|member| (id, member))
    }

    /// All members, ordered by id.
    pub fn members(&self) -> impl Iterator<Item = (&Str, &M)> {
        self.by_id.iter().map(|(id, member)| (id, &**member)).filter(|(_, member)| member.exists())
    }

    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    pub(crate) fn size(&self) -> usize {
        self.count
    }

    pub(crate) fn totals(&self) -> &M::Totals {
        &self.totals
    }

    /// Returns the ids of all members that have any record, including removed members with leftover records.
    pub(super) fn stored(&self) -> impl Iterator<Item = &Str> {
        self.by_id.keys()
    }
}
