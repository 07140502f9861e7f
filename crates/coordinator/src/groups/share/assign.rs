use std::collections::{BTreeMap, BTreeSet};

use raftsman_types::Uuid;

use crate::groups::consumer_protocol::Partitions;

/// The maximum number of pairs of a member and a partition that a group's queue topics may have together. It keeps a
/// target assignment within one record batch.
const MAX_QUEUE_PAIRS: usize = 50_000;

/// The assignor's input for one share group member.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reader<'a> {
    pub topics: &'a BTreeSet<Uuid>,
    /// The member's part of the last target assignment.
    pub target: Option<&'a Partitions>,
}

/// Gives every subscriber all partitions of the topics in `queues`, so that an idle member can take any waiting record.
/// The other topics, and queues beyond [`MAX_QUEUE_PAIRS`], are left to [`assign`].
pub(super) fn assign_with_queues(
    readers: &[Reader<'_>],
    mut counts: BTreeMap<Uuid, i32>,
    queues: impl Iterator<Item = Uuid>,
) -> Vec<Partitions> {
    let mut free_pairs = MAX_QUEUE_PAIRS;
    let mut undivided = Vec::new();
    for topic in queues {
        let subscribers = readers.iter().filter(|reader| reader.topics.contains(&topic)).count();
        let pairs = subscribers * counts.get(&topic).map_or(0, |count| count.unsigned_abs() as usize);
        if (1..=free_pairs).contains(&pairs) {
            free_pairs -= pairs;
            undivided.extend(counts.remove_entry(&topic));
        }
    }
    let mut assigned = assign(readers, &counts);
    for (reader, given) in readers.iter().zip(&mut assigned) {
        for (topic, count) in undivided.iter().filter(|(topic, _)| reader.topics.contains(topic)) {
            given.entry(*topic).or_default().extend(0..*count);
        }
    }
    assigned
}

/// Kafka's `simple` assignor: every partition gets a member, and every member gets a partition if its topics have any.
/// Members keep their partitions where balance allows. `counts` has each topic's partition count.
pub(super) fn assign(readers: &[Reader<'_>], counts: &BTreeMap<Uuid, i32>) -> Vec<Partitions> {
    let mut subscribers: BTreeMap<Uuid, Vec<usize>> = BTreeMap::new();
    let mut holders: BTreeMap<(Uuid, i32), Vec<usize>> = BTreeMap::new();
    for (index, reader) in readers.iter().enumerate() {
        reader.topics.iter().for_each(|topic| subscribers.entry(*topic).or_default().push(index));
        reader.kept().for_each(|place| holders.entry(place).or_default().push(index));
    }
    let mut assigned = vec![Partitions::new(); readers.len()];
    let mut loads = vec![0_usize; readers.len()];
    for (topic, count) in counts {
        let subscribed = subscribers.get(topic).into_iter().flatten();
        let mut by_load: BTreeSet<(usize, usize)> = subscribed.map(|index| (loads[*index], *index)).collect();
        for partition in 0..*count {
            let Some(&(least, first)) = by_load.first() else { break };
            let mut holders = holders.get(&(*topic, partition)).into_iter().flatten().copied();
            let index = holders.find(|index| loads[*index] == least).unwrap_or(first);
            assigned[index].entry(*topic).or_default().insert(partition);
            loads[index] += 1;
            by_load.remove(&(least, index));
            by_load.insert((least + 1, index));
        }
    }
    share_with_the_rest(readers, counts, &mut assigned);
    even_out(readers, counts, &subscribers, &mut assigned);
    assigned
}

/// Assigns each member without partitions to one of the partitions with the fewest members.
fn share_with_the_rest(readers: &[Reader<'_>], counts: &BTreeMap<Uuid, i32>, assigned: &mut [Partitions]) {
    // For each topic, pairs of (members that this function has added to the partition, partition), fewest first.
    let mut sharers: BTreeMap<Uuid, BTreeSet<(usize, i32)>> =
        counts.iter().map(|(topic, count)| (*topic, (0..*count).map(|partition| (0, partition)).collect())).collect();
    for (reader, given) in readers.iter().zip(assigned).filter(|(_, given)| given.is_empty()) {
        let firsts = reader.topics.iter().filter_map(|topic| {
            let (count, partition) = sharers.get(topic)?.first()?;
            Some((*count, (*topic, *partition)))
        });
        let Some((least, first)) = firsts.min() else { continue };
        let is_least =
            |(topic, partition): &(Uuid, i32)| sharers.get(topic).is_some_and(|of| of.contains(&(least, *partition)));
        let (topic, partition) = reader.kept().find(is_least).unwrap_or(first);
        given.entry(topic).or_default().insert(partition);
        let of_topic = sharers.entry(topic).or_default();
        of_topic.remove(&(least, partition));
        of_topic.insert((least + 1, partition));
    }
}

/// Adds members to each partition until it has as many as [`members_per_partition`] asks for. A member that joins the
/// group thus takes load off all partitions, not just one.
///
/// The member with the fewest partitions is added first. In a tie, a member is preferred if one of its partitions
/// already has enough members, because that member has spare capacity.
fn even_out(
    readers: &[Reader<'_>],
    counts: &BTreeMap<Uuid, i32>,
    subscribers: &BTreeMap<Uuid, Vec<usize>>,
    assigned: &mut [Partitions],
) {
    let wanted = members_per_partition(readers, counts);
    let mut members: BTreeMap<(Uuid, i32), Vec<usize>> = BTreeMap::new();
    let mut loads = vec![0_usize; readers.len()];
    for (index, given) in assigned.iter().enumerate() {
        for (topic, partitions) in given {
            loads[index] += partitions.len();
            if wanted[topic] > 1 {
                partitions.iter().for_each(|partition| members.entry((*topic, *partition)).or_default().push(index));
            }
        }
    }
    let complete = members.iter().filter(|((topic, _), present)| present.len() >= wanted[topic]);
    let mut helped: BTreeSet<usize> = complete.flat_map(|(_, present)| present).copied().collect();
    for ((topic, partition), present) in members {
        let is_in = |partitions: &Partitions| partitions.get(&topic).is_some_and(|of| of.contains(&partition));
        for _ in present.len()..wanted[&topic] {
            let others = subscribers[&topic].iter().copied().filter(|index| !is_in(&assigned[*index]));
            let rank =
                |index: &usize| (loads[*index], !helped.contains(index), !readers[*index].target.is_some_and(is_in));
            let Some(index) = others.min_by_key(rank) else { break };
            assigned[index].entry(topic).or_default().insert(partition);
            loads[index] += 1;
        }
        helped.extend(present);
    }
}

/// Returns, for each topic, how many members should share each of its partitions. A member that subscribes to n
/// partitions adds 1/n to each of them, and each partition's sum is rounded up. With equal subscriptions, the result is
/// Kafka's `ceil(members / partitions)`.
fn members_per_partition(readers: &[Reader<'_>], counts: &BTreeMap<Uuid, i32>) -> BTreeMap<Uuid, usize> {
    const ONE_MEMBER: u64 = 1 << 32;
    let mut shares: BTreeMap<Uuid, u64> = BTreeMap::new();
    for reader in readers {
        let known = reader.topics.iter().filter_map(|topic| counts.get(topic));
        let partitions: u64 = known.map(|count| u64::from(count.unsigned_abs())).sum();
        for topic in reader.topics {
            *shares.entry(*topic).or_default() += ONE_MEMBER / partitions.max(1);
        }
    }
    shares.into_iter().map(|(topic, share)| (topic, share.div_ceil(ONE_MEMBER) as usize)).collect()
}

impl Reader<'_> {
    /// The partitions of the member's last target assignment whose topics the member still subscribes to.
    fn kept(&self) -> impl Iterator<Item = (Uuid, i32)> {
        let topics = self.target.into_iter().flatten().filter(|(topic, _)| self.topics.contains(*topic));
        topics.flat_map(|(topic, partitions)| partitions.iter().map(move |partition| (*topic, *partition)))
    }
}
