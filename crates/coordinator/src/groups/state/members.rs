use std::fmt::Debug;
use std::sync::Arc;

use imbl::OrdMap;
use raftsman_protocol::Str;

use super::tally::{Delta, Tally};

/// What is stored of a member of a group. Each field is one record.
pub trait StoredMember: Debug + Clone + Default + PartialEq {
    /// Sums over all members, so that a heartbeat need not look at each of them.
    type Totals: Debug + Clone + Default + PartialEq;

    /// Whether the records form a member, and are not just leftovers of a removed one.
    fn exists(&self) -> bool;

    /// Its `group.instance.id`.
    fn static_id(&self) -> Option<&Str> {
        None
    }

    /// Updates the totals after a member has changed. The default value stands for no member.
    fn recount(totals: &mut Self::Totals, before: &Self, after: &Self);
}

/// The members of a group, ordered by id. Cloning is cheap at any size: drafts do it.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Members<M: StoredMember> {
    by_id: OrdMap<Str, Arc<M>>,
    count: usize,
    /// The `group.instance.id` and the member id of each static member.
    instances: Tally<(Str, Str)>,
    totals: M::Totals,
}

impl<M: StoredMember> Members<M> {
    /// Changes what is stored of a member. A member without any record is removed.
    pub fn change(&mut self, id: &Str, change: impl FnOnce(&mut M)) {
        let (before, nobody) = (self.by_id.get(id).cloned().unwrap_or_default(), M::default());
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

    pub fn get(&self, id: &str) -> Option<&M> {
        self.by_id.get(id).map(|member| &**member).filter(|member| member.exists())
    }

    /// The member with this `group.instance.id`.
    pub fn by_instance(&self, instance_id: &str) -> Option<(&Str, &M)> {
        let (found, id) = self.instances.keys_from((Str::copy_from(instance_id), Str::default())).next()?;
        self.get(id).filter(|_| *found == *instance_id).map(|member| (id, member))
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Str, &M)> {
        self.by_id.iter().map(|(id, member)| (id, &**member)).filter(|(_, member)| member.exists())
    }

    pub fn count(&self) -> usize {
        self.count
    }

    pub fn totals(&self) -> &M::Totals {
        &self.totals
    }

    /// The ids of all members with any record, leftovers included.
    pub fn stored(&self) -> impl Iterator<Item = &Str> {
        self.by_id.keys()
    }
}
