use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::rc::Rc;
use std::time::Duration;

use raftsman_types::Uuid;

use super::racks::localize;
use super::{Candidate, PartitionId, Partitions, ReplicaRacks, subscribers};

/// Assigns partitions evenly. Balance has the highest priority, then rack locality, then moving few partitions.
pub(super) fn assign(
    members: &[Candidate<'_>],
    counts: &BTreeMap<Uuid, i32>,
    racks: &ReplicaRacks<'_>,
) -> Vec<Partitions> {
    let Some(first) = members.first() else { return Vec::new() };
    let mut plan = Distribution::keep(members, counts);
    // Members with equal subscriptions usually share one topic set, so compare the pointers first.
    let are_alike =
        members.iter().all(|member| std::ptr::eq(&*member.topics, &*first.topics) || member.topics == first.topics);
    if are_alike {
        plan.assign_homogeneous()
    } else {
        plan.assign_heterogeneous()
    }
    localize(members, racks, &mut plan.given);
    plan.given.into_iter().map(by_topic).collect()
}

struct Distribution<'a> {
    members: &'a [Candidate<'a>],
    given: Vec<BTreeSet<PartitionId>>,
    /// Partitions that no member has yet.
    free: BTreeSet<PartitionId>,
}

impl<'a> Distribution<'a> {
    /// Creates the initial distribution. Each member keeps its previous partitions if they still exist and it still
    /// subscribes to their topics.
    fn keep(members: &'a [Candidate<'a>], counts: &BTreeMap<Uuid, i32>) -> Distribution<'a> {
        let mut seen = HashSet::new();
        let distinct = members.iter().filter(|member| seen.insert(Rc::as_ptr(&member.topics)));
        let wanted: BTreeSet<Uuid> = distinct.flat_map(|member| member.topics.iter().copied()).collect();
        let all = wanted.into_iter().filter_map(|topic| Some((topic, *counts.get(&topic)?)));
        let mut free: BTreeSet<PartitionId> =
            all.flat_map(|(topic, count)| (0..count).map(move |index| (topic, index))).collect();
        let mut given = Vec::with_capacity(members.len());
        for member in members {
            let targets = member.target.into_iter().flatten().filter(|(topic, _)| member.topics.contains(*topic));
            let places = targets.flat_map(|(topic, partitions)| partitions.iter().map(|index| (*topic, *index)));
            given.push(places.filter(|place| free.remove(place)).collect());
        }
        Distribution { members, given, free }
    }

    /// Assigns partitions when all members subscribe to the same topics. Each member gets an equal share. If the
    /// partitions do not divide evenly, members that already have more than the equal share are the first to get one
    /// extra. A member learns of a change only from its next heartbeat. So where there is a choice, partitions are
    /// taken from, and given to, the members that will send a heartbeat soonest.
    fn assign_homogeneous(&mut self) {
        let total = self.free.len() + self.given.iter().map(BTreeSet::len).sum::<usize>();
        let (least, extra) = (total / self.members.len(), total % self.members.len());
        let reached_in = |position: usize| self.members[position].reached_in;
        let mut order: Vec<usize> = (0..self.members.len()).collect();
        order.sort_by_key(|position| {
            let has = self.given[*position].len();
            let reached_in = reached_in(*position);
            let (keeps, gets) = if has > least { (reached_in, Duration::ZERO) } else { (Duration::ZERO, reached_in) };
            (has <= least, Reverse(keeps), gets, Reverse(has))
        });
        let shares =
            order.into_iter().enumerate().map(|(rank, position)| (position, least + usize::from(rank < extra)));
        let mut shares: Vec<(usize, usize)> = shares.collect();
        let mut taken = BTreeSet::new();
        for (position, share) in &shares {
            while self.given[*position].len() > *share {
                taken.extend(self.given[*position].pop_last());
            }
        }
        shares.sort_by_key(|(position, _)| reached_in(*position));
        for (position, share) in shares {
            while self.given[position].len() < share {
                let Some(place) = self.free.pop_first().or_else(|| taken.pop_first()) else { return };
                self.given[position].insert(place);
            }
        }
    }

    /// Assigns partitions when subscriptions differ. Each unassigned partition goes to the least loaded subscriber,
    /// starting with the topics that have the fewest subscribers. Partitions then move from more loaded to less loaded
    /// members. The loop terminates because each move improves the balance.
    fn assign_heterogeneous(&mut self) {
        let subscribers = subscribers(self.members);
        let few_first = |(topic, _): &PartitionId| subscribers.get(topic).map_or(0, Vec::len);
        let mut free: Vec<PartitionId> = std::mem::take(&mut self.free).into_iter().collect();
        free.sort_by_key(few_first);
        for of_topic in free.chunk_by(|one, next| one.0 == next.0) {
            let mut loads = self.loads(subscribers.get(&of_topic[0].0).map(Vec::as_slice).unwrap_or_default());
            for place in of_topic {
                let Some((load, least_loaded)) = loads.pop_first() else { break };
                self.given[least_loaded].insert(*place);
                loads.insert((load + 1, least_loaded));
            }
        }
        while self.move_to_least_loaded(&subscribers) {}
    }

    /// Returns a (partition count, member index) pair for each member in `positions`, least loaded first.
    fn loads(&self, positions: &[usize]) -> BTreeSet<(usize, usize)> {
        positions.iter().map(|position| (self.given[*position].len(), *position)).collect()
    }

    fn move_to_least_loaded(&mut self, subscribers: &BTreeMap<Uuid, Vec<usize>>) -> bool {
        let mut has_given = false;
        for (topic, subscribers) in subscribers {
            let mut loads = self.loads(subscribers);
            let mut owners: BTreeMap<PartitionId, usize> = BTreeMap::new();
            for owner in subscribers {
                owners.extend(self.given[*owner].range((*topic, 0)..=(*topic, i32::MAX)).map(|place| (*place, *owner)));
            }
            for (place, owner) in owners {
                let most = self.given[owner].len();
                let Some((least, least_loaded)) = loads.first().copied().filter(|(least, _)| most > least + 1) else {
                    continue;
                };
                self.given[owner].remove(&place);
                self.given[least_loaded].insert(place);
                loads.remove(&(most, owner));
                loads.remove(&(least, least_loaded));
                loads.extend([(most - 1, owner), (least + 1, least_loaded)]);
                has_given = true;
            }
        }
        has_given
    }
}

fn by_topic(places: BTreeSet<PartitionId>) -> Partitions {
    let mut partitions = Partitions::new();
    for (topic, index) in places {
        partitions.entry(topic).or_default().insert(index);
    }
    partitions
}
