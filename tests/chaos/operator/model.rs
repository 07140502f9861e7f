//! The model: which records of a partition must, may and must not be readable. It uses no product
//! code, and knows nothing about segments, replicas or buckets.

use std::collections::{BTreeMap, BTreeSet};

/// The topic settings that remove records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Policy {
    pub cleanup: Cleanup,
    pub retention_days: Option<i64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cleanup {
    Delete,
    Compact,
    CompactAndDelete,
    /// Tiered, and the disks keep their records.
    Tiered,
    /// Tiered, with a local retention of 1 ms.
    Offloaded,
}

impl Policy {
    pub const KEEP: Policy = Policy { cleanup: Cleanup::Delete, retention_days: None };
    pub const COMPACT: Policy = Policy { cleanup: Cleanup::Compact, retention_days: None };

    pub fn is_compacted(self) -> bool {
        matches!(self.cleanup, Cleanup::Compact | Cleanup::CompactAndDelete)
    }

    pub fn is_tiered(self) -> bool {
        matches!(self.cleanup, Cleanup::Tiered | Cleanup::Offloaded)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Content {
    pub key: String,
    /// `None` is a tombstone.
    pub value: Option<String>,
}

/// Records by offset.
pub type Records = BTreeMap<i64, Content>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Isolation {
    Committed,
    Uncommitted,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Open,
    Committed,
    Aborted,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Readable {
    Must,
    May,
    MustNot,
}

/// An acknowledged record.
#[derive(Debug, Clone)]
struct Entry {
    content: Content,
    age_days: i64,
    transaction: Option<u64>,
    outcome: Outcome,
    /// The log end when the record was first known to be below the last stable offset.
    stable_at: Option<i64>,
    /// The log end when DeleteRecords removed the record.
    deleted_at: Option<i64>,
    /// Whether the log start may have passed the record.
    may_be_expired: bool,
    may_be_only_remote: bool,
    /// Applies if compaction was allowed to remove the record. Reading all replicas narrows it.
    if_obsolete: Readable,
}

#[derive(Debug, Clone)]
pub struct Model {
    entries: BTreeMap<i64, Entry>,
    pub policy: Policy,
    /// Replaced policies, oldest first, which a broker may still apply.
    earlier_policies: Vec<Policy>,
    /// Compaction has never seen a record from this offset on.
    compactable_end: i64,
}

impl Model {
    pub fn new(policy: Policy) -> Model {
        Model { entries: BTreeMap::new(), policy, earlier_policies: Vec::new(), compactable_end: 0 }
    }

    /// The offset after the last record. Transaction markers may follow.
    pub fn end(&self) -> i64 {
        self.entries.last_key_value().map_or(0, |(offset, _)| offset + 1)
    }

    /// The first offset of an open transaction, or the end.
    pub fn stable_end(&self) -> i64 {
        self.entries.iter().find(|(_, entry)| entry.outcome == Outcome::Open).map_or(self.end(), |(offset, _)| *offset)
    }

    pub fn append(&mut self, records: Records, age_days: i64, transaction: Option<u64>) {
        for (offset, content) in records {
            assert!(offset >= self.end(), "offset {offset} was acknowledged after offset {}", self.end() - 1);
            let entry = Entry {
                content,
                age_days,
                transaction,
                outcome: if transaction.is_some() { Outcome::Open } else { Outcome::Committed },
                stable_at: None,
                deleted_at: None,
                may_be_expired: false,
                may_be_only_remote: false,
                if_obsolete: Readable::May,
            };
            self.entries.insert(offset, entry);
        }
    }

    pub fn end_transaction(&mut self, transaction: u64, outcome: Outcome) {
        for entry in self.entries.values_mut().filter(|entry| entry.transaction == Some(transaction)) {
            entry.outcome = outcome;
        }
    }

    pub fn delete_before(&mut self, offset: i64) {
        let end = self.end();
        for (_, entry) in self.entries.range_mut(..offset) {
            entry.deleted_at.get_or_insert(end);
        }
    }

    pub fn configure(&mut self, policy: Policy) {
        self.earlier_policies.push(std::mem::replace(&mut self.policy, policy));
    }

    /// Marks what the policies since the last call may have removed. Every broker must have the
    /// current policy by now.
    pub fn apply_policies(&mut self) {
        for policy in std::mem::take(&mut self.earlier_policies).into_iter().chain([self.policy]) {
            if policy.is_compacted() {
                self.compactable_end = self.end();
            }
            let retention_days = policy.retention_days.filter(|_| policy.cleanup != Cleanup::Compact);
            for entry in self.entries.values_mut() {
                entry.may_be_only_remote |= policy.cleanup == Cleanup::Offloaded;
                entry.may_be_expired |= entry.may_be_only_remote && !policy.is_tiered();
                entry.may_be_expired |= retention_days.is_some_and(|days| entry.age_days >= days);
                if policy.is_compacted() && entry.if_obsolete == Readable::Must {
                    entry.if_obsolete = Readable::May;
                }
            }
        }
    }

    /// Notes that a `read_committed` consumer has reached [`Model::stable_end`].
    pub fn observe_stable(&mut self) {
        let (stable_end, end) = (self.stable_end(), self.end());
        for (_, entry) in self.entries.range_mut(..stable_end) {
            entry.stable_at.get_or_insert(end);
        }
    }

    /// Takes the records of all replicas. What compaction has removed everywhere must not return,
    /// and what it has left everywhere must stay once it is turned off.
    pub fn observe_replicas(&mut self, replicas: &[Records]) {
        for (offset, entry) in &mut self.entries {
            match replicas.iter().filter(|records| records.contains_key(offset)).count() {
                0 => entry.if_obsolete = Readable::MustNot,
                count if count == replicas.len() && !self.policy.is_compacted() => entry.if_obsolete = Readable::Must,
                _ => {}
            }
        }
    }

    /// Notes that a replica has gone back in time. It may have records that compaction had removed.
    pub fn forget_replicas(&mut self) {
        self.entries.values_mut().for_each(|entry| entry.if_obsolete = Readable::May);
    }

    /// The model of a copy that a cluster link has made, and that is compacted independently.
    pub fn linked(&self) -> Model {
        let mut copy = self.clone();
        copy.apply_policies();
        copy.forget_replicas();
        for entry in copy.entries.values_mut().filter(|entry| entry.outcome == Outcome::Open) {
            entry.outcome = Outcome::Aborted;
        }
        copy
    }

    fn is_obsolete(&self, offset: i64, entry: &Entry) -> bool {
        let replaces = |later: &Entry| later.outcome == Outcome::Committed && later.content.key == entry.content.key;
        offset < self.compactable_end
            && (entry.outcome == Outcome::Aborted
                || entry.content.value.is_none()
                || self.entries.range(offset + 1..self.compactable_end).any(|(_, later)| replaces(later)))
    }

    fn readable(&self, offset: i64, entry: &Entry, isolation: Isolation) -> Readable {
        if entry.deleted_at.is_some() || (isolation == Isolation::Committed && entry.outcome != Outcome::Committed) {
            Readable::MustNot
        } else if entry.may_be_expired {
            Readable::May
        } else if self.is_obsolete(offset, entry) {
            entry.if_obsolete
        } else {
            Readable::Must
        }
    }

    /// Whether a read lacks a record from this offset on.
    pub fn lacks_any(&self, read: &Records, from: i64) -> bool {
        self.entries.range(from..).any(|(offset, _)| !read.contains_key(offset))
    }

    /// Whether a read lacks a tombstone from this offset on that is the last committed record of its key.
    pub fn lacks_last_tombstone(&self, read: &Records, from: i64) -> bool {
        let committed = self.entries.range(from..).filter(|(_, entry)| entry.outcome == Outcome::Committed);
        let newest = BTreeMap::from_iter(committed.map(|(offset, entry)| (&entry.content.key, (offset, entry))));
        newest.values().any(|(offset, entry)| entry.content.value.is_none() && !read.contains_key(offset))
    }

    /// Whether an earlier policy allowed the deletion of a record at these offsets, and the current one does not.
    pub fn has_reprieved(&self, offsets: std::ops::Range<i64>) -> bool {
        let retention_days = self.policy.retention_days.filter(|_| self.policy.cleanup != Cleanup::Compact);
        let is_retained = |entry: &Entry| retention_days.is_none_or(|days| entry.age_days < days);
        self.entries.range(offsets).any(|(_, entry)| entry.may_be_expired && is_retained(entry))
    }

    /// Checks a read of the whole log.
    pub fn check(&self, read: &Records, isolation: Isolation) -> Result<(), String> {
        for (offset, content) in read {
            let entry = self.entries.get(offset).filter(|entry| entry.content == *content);
            let entry = entry.ok_or_else(|| format!("{content:?} was not written at offset {offset}"))?;
            if self.readable(*offset, entry, isolation) == Readable::MustNot {
                return Err(format!("offset {offset} must not be readable: {entry:?}"));
            }
        }
        let end = if isolation == Isolation::Committed { self.stable_end() } else { self.end() };
        let absent = self.entries.range(..end).filter(|(offset, _)| !read.contains_key(offset));
        let lost = absent.filter(|(offset, entry)| self.readable(**offset, entry, isolation) == Readable::Must);
        match Vec::from_iter(lost.map(|(offset, _)| offset)) {
            lost if lost.is_empty() => Ok(()),
            lost => Err(format!("{} of {} records are lost, at offsets {lost:?}", lost.len(), self.entries.len())),
        }
    }

    /// Checks that a consumer which reads up to `end` is left with no deleted or overwritten value.
    pub fn check_live_keys(&self, read: &Records, end: i64) -> Result<(), String> {
        let committed = self.entries.range(..end).filter(|(_, entry)| entry.outcome == Outcome::Committed);
        let newest = BTreeMap::from_iter(committed.clone().map(|(offset, entry)| (&entry.content.key, offset)));
        for (offset, entry) in
            committed.filter(|(offset, entry)| read.contains_key(offset) && entry.content.value.is_some())
        {
            let newest = newest[&entry.content.key];
            if !read.contains_key(newest) {
                return Err(format!("offset {offset} is readable, but the tombstone of its key at {newest} is not"));
            }
        }
        Ok(())
    }

    /// The model of a restored copy that ends at `end`, and in which `read_committed` sees `committed`.
    /// A backup may be of any earlier moment, but includes all that happened before its last record.
    pub fn restored(&self, end: i64, committed: &Records) -> Result<Model, String> {
        let mut copy = self.clone();
        copy.apply_policies();
        let later = copy.entries.split_off(&end);
        let end = copy.end();
        let is_included = |moment: Option<i64>| moment.is_some_and(|log_end| log_end < end);
        let ended = copy.entries.iter().filter(|(offset, entry)| {
            entry.outcome == Outcome::Committed && (committed.contains_key(offset) || is_included(entry.stable_at))
        });
        let ended = BTreeSet::from_iter(ended.filter_map(|(_, entry)| entry.transaction));
        if let Some((offset, _)) = later.iter().find(|(_, e)| e.transaction.is_some_and(|id| ended.contains(&id))) {
            return Err(format!("only part of a transaction is restored: its record at offset {offset} is missing"));
        }
        if !copy.policy.is_compacted() && !copy.policy.is_tiered() {
            copy.policy.cleanup = Cleanup::Tiered;
        }
        for entry in copy.entries.values_mut() {
            if entry.transaction.is_some_and(|id| !ended.contains(&id)) {
                entry.outcome = Outcome::Aborted;
            }
            if !is_included(entry.deleted_at) {
                entry.may_be_expired |= entry.deleted_at.take().is_some();
            }
            entry.may_be_only_remote = copy.policy.is_tiered();
            entry.if_obsolete = Readable::May;
        }
        copy.compactable_end = copy.compactable_end.min(end);
        Ok(copy)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The key `a` is overwritten, and `b` is deleted.
    fn records(offsets: &[i64]) -> Records {
        let all = [("a", Some("1")), ("b", Some("2")), ("a", Some("3")), ("b", None)];
        let content = |(key, value): (&str, Option<&str>)| Content { key: key.into(), value: value.map(Into::into) };
        offsets.iter().map(|offset| (*offset, content(all[*offset as usize]))).collect()
    }

    fn model(policy: Policy, transaction: Option<u64>) -> Model {
        let mut model = Model::new(policy);
        model.append(records(&[0, 1]), 30, transaction);
        model.append(records(&[2, 3]), 1, transaction);
        model.apply_policies();
        model
    }

    fn allows(model: &Model, offsets: &[i64]) -> bool {
        model.check(&records(offsets), Isolation::Committed).and(model.check_live_keys(&records(offsets), 4)).is_ok()
    }

    #[test]
    fn only_the_policy_and_delete_records_remove_records() {
        let week = Policy { retention_days: Some(7), ..Policy::KEEP };
        for (policy, allowed, rejected) in [
            (Policy::KEEP, &[0, 1, 2, 3][..], &[1, 2, 3][..]),
            (week, &[2, 3], &[3]),
            (Policy::COMPACT, &[2], &[3]),
            (Policy::COMPACT, &[1, 2, 3], &[1, 2]),
        ] {
            assert!(allows(&model(policy, None), allowed) && !allows(&model(policy, None), rejected), "{policy:?}");
        }
        let mut model = model(Policy::KEEP, None);
        model.delete_before(1);
        assert!(allows(&model, &[1, 2, 3]) && !allows(&model, &[0, 1, 2, 3]));
    }

    #[test]
    fn a_log_stays_as_compaction_left_it() {
        let mut model = model(Policy::COMPACT, None);
        model.configure(Policy::KEEP);
        model.apply_policies();
        model.observe_replicas(&[records(&[1, 2, 3])]);
        assert!(allows(&model, &[1, 2, 3]) && !allows(&model, &[2, 3]) && !allows(&model, &[0, 1, 2, 3]));
    }

    #[test]
    fn a_restored_log_has_every_key_and_whole_transactions() {
        let copy = model(Policy::COMPACT, None).restored(2, &records(&[1])).unwrap();
        assert!(allows(&copy, &[0, 1]) && !allows(&copy, &[1]));
        let mut model = model(Policy::KEEP, Some(1));
        assert!(allows(&model, &[]) && !allows(&model, &[0, 1, 2, 3]));
        model.end_transaction(1, Outcome::Committed);
        assert!(model.restored(2, &records(&[0, 1])).is_err());
        assert!(allows(&model.restored(2, &records(&[])).unwrap(), &[]));
    }
}
