//! The history of a group as its members saw it: which member owned which partition, in which epoch
//! and for how long, and which offsets were committed. All times are measured from one start.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::membership::Membership;

/// A period in which a member owned a partition.
#[derive(Debug, Clone)]
struct OwnedPeriod {
    member: String,
    partition: i32,
    /// The group's generation or the member's epoch.
    epoch: i32,
    /// When the member received the assignment.
    from: Duration,
    /// When the member sent the last request whose response confirmed its ownership. It certainly
    /// owned the partition until then.
    until: Duration,
}

/// A committed offset, as a member stored it or found it.
#[derive(Debug, Clone, Copy)]
struct SeenCommit {
    partition: i32,
    offset: i64,
    asked: Duration,
    responded: Duration,
}

/// The history of a group.
#[derive(Debug, Default)]
pub struct Ownership {
    holds: Vec<OwnedPeriod>,
    stored: Vec<SeenCommit>,
    found: Vec<SeenCommit>,
}

impl Ownership {
    /// Records the response to a member's join or heartbeat.
    pub fn renewed(&mut self, before: &Membership, after: &Membership, asked: Duration, responded: Duration) {
        for partition in &before.partitions {
            let is_its = |hold: &&mut OwnedPeriod| hold.member == before.member_id && hold.partition == *partition;
            if let Some(hold) = self.holds.iter_mut().rev().find(is_its) {
                hold.until = asked;
            }
        }
        for partition in &after.partitions {
            let had_it = before.partitions.contains(partition);
            if had_it && before.epoch == after.epoch {
                continue;
            }
            let from = if had_it { asked } else { responded };
            let (member, partition) = (after.member_id.clone(), *partition);
            self.holds.push(OwnedPeriod { member, partition, epoch: after.epoch, from, until: from });
        }
    }

    /// An offset was committed.
    pub fn stored(&mut self, partition: i32, offset: i64, asked: Duration, responded: Duration) {
        self.stored.push(SeenCommit { partition, offset, asked, responded });
    }

    /// A committed offset was read back; 0 if there was none.
    pub fn found(&mut self, partition: i32, offset: i64, asked: Duration, responded: Duration) {
        self.found.push(SeenCommit { partition, offset, asked, responded });
    }

    /// The members that had partitions.
    pub fn owners(&self) -> usize {
        self.holds.iter().map(|hold| &hold.member).collect::<BTreeSet<_>>().len()
    }

    /// The violations of the group's rules, one line each.
    pub fn faults(&self) -> Vec<String> {
        let mut faults = self.owned_twice_in_an_epoch();
        faults.extend(self.owned_twice_at_a_time());
        faults.extend(self.went_back());
        faults
    }

    fn owned_twice_in_an_epoch(&self) -> Vec<String> {
        let mut owners: BTreeMap<(i32, i32), BTreeSet<&str>> = BTreeMap::new();
        for hold in &self.holds {
            owners.entry((hold.epoch, hold.partition)).or_default().insert(&hold.member);
        }
        owners.retain(|_, members| members.len() > 1);
        let name = |((epoch, partition), members)| format!("partition {partition} has {members:?} in epoch {epoch}");
        owners.into_iter().map(name).collect()
    }

    fn owned_twice_at_a_time(&self) -> Vec<String> {
        let mut faults = Vec::new();
        for (membership, one) in self.holds.iter().enumerate() {
            let others = self.holds[membership + 1..].iter().filter(|other| {
                other.partition == one.partition
                    && other.member != one.member
                    && other.from.max(one.from) < other.until.min(one.until)
            });
            faults.extend(
                others.map(|other| format!("two members have a partition at the same time: {one:?}, {other:?}")),
            );
        }
        faults
    }

    /// Committed offsets that are smaller than one that had been stored or found before.
    fn went_back(&self) -> Vec<String> {
        let mut faults = Vec::new();
        for found in &self.found {
            let earlier = self.stored.iter().chain(&self.found).filter(|earlier| {
                earlier.partition == found.partition
                    && earlier.responded <= found.asked
                    && earlier.offset > found.offset
            });
            if let Some(earlier) = earlier.max_by_key(|earlier| earlier.offset) {
                faults.push(format!("a committed offset went back: {earlier:?}, then {found:?}"));
            }
        }
        faults
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    fn membership(member: &str, epoch: i32, partitions: &[i32]) -> Membership {
        Membership {
            member_id: member.to_owned(),
            epoch,
            partitions: partitions.iter().copied().collect(),
            ..Membership::default()
        }
    }

    /// Builds a history in which members renew their memberships one second apart, with responses
    /// after half a second. A line has the member, its epoch and its partitions, as in `a 3 0,1`,
    /// or says that it was removed.
    fn history(lines: &[&str]) -> Ownership {
        let mut history = Ownership::default();
        let mut places: BTreeMap<&str, Membership> = BTreeMap::new();
        for (line, second) in lines.iter().zip(1..) {
            let words: Vec<&str> = line.split(' ').collect();
            if words[1] == "lost" {
                places.remove(words[0]);
                continue;
            }
            let partitions: Vec<i32> = words[2].split(',').filter_map(|partition| partition.parse().ok()).collect();
            let after = membership(words[0], words[1].parse().unwrap(), &partitions);
            let before = places.insert(words[0], after.clone()).unwrap_or_default();
            history.renewed(&before, &after, at(second), at(second) + Duration::from_millis(500));
        }
        history
    }

    #[test]
    fn partitions_may_change_hands() {
        let clean = [
            // In a new generation of all members.
            vec!["a 1 0,1", "a 1 0,1", "a 2 0", "b 2 1", "a 2 0", "b 2 1"],
            // After the old owner has given one up, in its old epoch.
            vec!["a 1 0,1", "a 1 0", "a 2 0", "b 2 1", "b 2 1"],
            // The old owner has been silent since.
            vec!["a 1 0", "a 1 0", "b 2 0", "b 2 0"],
            // It comes back later.
            vec!["a 1 0", "a 1 0", "b 2 0", "b 2 0", "a lost -", "b 3 -", "a 3 0", "a 3 0", "b 3 -"],
        ];
        for lines in clean {
            assert_eq!(history(&lines).faults(), Vec::<String>::new(), "{lines:?}");
        }
    }

    #[test]
    fn a_response_that_was_read_late_proves_nothing() {
        let mut history = history(&["b 2 0", "b 2 0", "b 2 0"]);
        // Read by a member that had been removed before `b` got the partition.
        history.renewed(&Membership::default(), &membership("a", 1, &[0]), at(0), at(2));
        assert_eq!(history.faults(), Vec::<String>::new());
    }

    #[test]
    fn two_owners_in_one_epoch_are_found() {
        let history = history(&["a 3 0,1", "b 3 1"]);
        assert_eq!(history.faults(), ["partition 1 has {\"a\", \"b\"} in epoch 3"]);
        assert_eq!(history.owners(), 2);
    }

    #[test]
    fn two_owners_at_the_same_time_are_found() {
        for lines in [["a 3 0,1", "b 4 1", "b 4 1", "a 3 0,1"], ["a 3 1", "b 4 1", "a 5 1", "b 4 1"]] {
            let faults = history(&lines).faults();
            assert_eq!(faults.len(), 1, "{faults:?}");
            assert!(faults[0].starts_with("two members have a partition at the same time"), "{faults:?}");
        }
    }

    #[test]
    fn committed_offsets_that_go_back_are_found() {
        let mut history = Ownership::default();
        history.stored(0, 10, at(1), at(2));
        history.found(0, 10, at(2), at(3));
        history.found(1, 0, at(2), at(3));
        // Asked before the response to the next one.
        history.stored(0, 20, at(4), at(6));
        history.found(0, 10, at(5), at(7));
        assert_eq!(history.faults(), Vec::<String>::new());
        history.found(0, 19, at(6), at(7));
        assert_eq!(history.faults().len(), 1, "{:?}", history.faults());
        // An offset that was read back counts as committed, too.
        history.found(1, 5, at(8), at(9));
        history.found(1, 4, at(9), at(10));
        assert_eq!(history.faults().len(), 2, "{:?}", history.faults());
    }
}
