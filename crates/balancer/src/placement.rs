use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use raftsman_types::BrokerId;

use crate::traffic::{BrokerTraffic, MIN_FOR_HANDOVER, relative_rates};
use crate::{BrokerAvailability, Cluster, Move, Partition, Reason};

/// What moving the average replica costs, in units of the gain. With 0.1, brokers end up within about
/// a tenth of each other.
const COST: f64 = 0.1;
/// A smaller gain counts as no gain.
pub(crate) const MIN_GAIN: f64 = 1e-9;
/// The lower limit for the average bytes per broker. In a nearly empty cluster the sizes do not
/// show where data will accumulate, and a few records are copied quickly, so replicas are spread by
/// number instead.
pub(crate) const MIN_AVERAGE_BYTES: f64 = 67_108_864.0;

/// Where all replicas are while a plan is made. Brokers and partitions are named by their indexes.
///
/// The unevenness of a cluster is the sum of (bytes / average)² + (replicas / average)² over all
/// brokers, and of (replicas of the topic / average)² over their topics, where the average is that of
/// all replicas. Every move that is worth it lowers that sum, so planning comes to an end.
pub(crate) struct Placement<'a> {
    cluster: &'a Cluster,
    brokers: Vec<PlacedBroker>,
    /// The replicas of each partition now.
    replicas: Vec<Vec<usize>>,
    /// The replicas of each partition at the start.
    original: Vec<Vec<usize>>,
    /// For each topic with preferred racks, the rank of each broker.
    ranks: BTreeMap<usize, Vec<usize>>,
    rates: Vec<Vec<f64>>,
    traffic: BrokerTraffic,
    is_traffic_uncertain: bool,
    average_bytes: f64,
    average_replicas: f64,
    /// For each changed partition: the number of its first change, and its strongest reason.
    changed: BTreeMap<usize, (usize, Reason)>,
    changes: usize,
    most: usize,
}

/// A broker with the replicas that it holds.
#[derive(Clone)]
pub(crate) struct PlacedBroker {
    pub id: BrokerId,
    pub availability: BrokerAvailability,
    /// The index of its rack.
    pub rack: Option<usize>,
    pub capacity: u64,
    /// Whether it had no space at the start. Moves run concurrently, so none can rely on the space that another frees.
    was_full: bool,
    /// Its capacity, relative to the average.
    share: f64,
    pub bytes: u64,
    /// The partitions of which it has a replica.
    pub held: Vec<usize>,
    /// How many replicas of each topic it has.
    of_topic: Vec<u32>,
    /// An upper bound for the values in `of_topic`.
    most_of_a_topic: u32,
}

/// How much more even a cluster gets by a move. Negative if it gets less even.
#[derive(Clone, Copy)]
pub(crate) struct Gain {
    pub bytes: f64,
    pub replicas: f64,
    pub topic: f64,
}

impl Gain {
    pub fn total(self) -> f64 {
        self.bytes + self.replicas + self.topic
    }
}

impl PlacedBroker {
    pub fn takes(&self) -> bool {
        self.availability == BrokerAvailability::Present
    }

    fn add(&mut self, at: usize, partition: &Partition) {
        self.held.push(at);
        self.bytes += partition.bytes;
        self.of_topic[partition.topic] += 1;
        self.most_of_a_topic = self.most_of_a_topic.max(self.of_topic[partition.topic]);
    }

    fn remove(&mut self, at: usize, partition: &Partition) {
        self.held.retain(|held| *held != at);
        self.bytes -= partition.bytes;
        self.of_topic[partition.topic] -= 1;
    }

    /// Whether replicas may leave it to even out the load.
    pub fn gives(&self) -> bool {
        use BrokerAvailability::{Cordoned, Impaired, Present};
        matches!(self.availability, Present | Cordoned | Impaired)
    }

    pub fn is_emptied(&self) -> bool {
        matches!(self.availability, BrokerAvailability::Leaving | BrokerAvailability::Lost)
    }
}

impl<'a> Placement<'a> {
    pub fn new(cluster: &'a Cluster, most: usize) -> Placement<'a> {
        let mut brokers = holders(cluster);
        let index: BTreeMap<BrokerId, usize> = brokers.iter().enumerate().map(|(i, b)| (b.id, i)).collect();
        let indexes = |p: &Partition| p.replicas.iter().filter_map(|id| index.get(id).copied()).collect();
        let replicas: Vec<Vec<usize>> = cluster.partitions.iter().map(indexes).collect();
        for (at, holders) in replicas.iter().enumerate() {
            for id in holders {
                brokers[*id].add(at, &cluster.partitions[at]);
            }
        }
        brokers.iter_mut().for_each(|broker| broker.was_full = broker.bytes >= broker.capacity);
        let counted = || brokers.iter().filter(|b| b.availability != BrokerAvailability::Away);
        let sharing = brokers.iter().filter(|b| b.gives()).count().max(1) as f64;
        let average_bytes = (counted().map(|b| b.bytes).sum::<u64>() as f64 / sharing).max(MIN_AVERAGE_BYTES);
        let average_replicas = (counted().map(|b| b.held.len()).sum::<usize>() as f64 / sharing).max(1.0);
        let rates = relative_rates(&cluster.traffic, replicas.len(), sharing as usize);
        Placement {
            cluster,
            original: replicas.clone(),
            ranks: ranks(cluster, brokers.len()),
            traffic: BrokerTraffic::new(brokers.len(), &rates, replicas.iter().map(|all| all.first().copied())),
            is_traffic_uncertain: cluster.has_uncertain_traffic(),
            rates,
            brokers,
            replicas,
            average_bytes,
            average_replicas,
            changed: BTreeMap::new(),
            changes: 0,
            most,
        }
    }

    pub fn brokers(&self) -> &[PlacedBroker] {
        &self.brokers
    }

    pub fn partitions(&self) -> usize {
        self.replicas.len()
    }

    pub fn partition(&self, at: usize) -> &Partition {
        &self.cluster.partitions[at]
    }

    pub fn replicas(&self, at: usize) -> &[usize] {
        &self.replicas[at]
    }

    pub fn original(&self, at: usize) -> &[usize] {
        &self.original[at]
    }

    pub fn rates(&self, at: usize) -> &[f64] {
        &self.rates[at]
    }

    pub fn traffic(&self) -> &BrokerTraffic {
        &self.traffic
    }

    /// How well a broker's rack suits the partition's leader. Less is better.
    pub fn rank(&self, at: usize, broker: usize) -> usize {
        self.ranks.get(&self.partition(at).topic).map_or(0, |ranks| ranks[broker])
    }

    /// The followers that may become the preferred leader. The controller would put any other behind it again.
    pub fn successors(&self, at: usize) -> impl Iterator<Item = usize> {
        let replicas = &self.replicas[at];
        let may_lead = move |id: &usize| self.brokers[*id].takes() && self.rank(at, *id) == self.rank(at, replicas[0]);
        replicas.iter().copied().skip(1).filter(may_lead)
    }

    /// The number of changes so far.
    pub fn changes(&self) -> usize {
        self.changes
    }

    /// Whether the plan has as many moves as it may have.
    pub fn is_full(&self) -> bool {
        self.changed.len() >= self.most
    }

    /// Bytes and replicas of a broker compared with the average; 2 is an even share.
    pub fn pressure(&self, broker: usize) -> f64 {
        let holder = &self.brokers[broker];
        holder.bytes as f64 / self.average_bytes / holder.share + holder.held.len() as f64 / self.average_replicas
    }

    /// A quick check whether moving any replica from `from` to `to` could be worth it.
    pub fn may_pay(&self, from: usize, to: usize) -> bool {
        let [from, to] = [from, to].map(|at| &self.brokers[at]);
        let filled = |b: &PlacedBroker| b.bytes as f64 / self.average_bytes / b.share;
        let replicas = from.held.len() as f64 - to.held.len() as f64 - 1.0;
        let of_a_topic = f64::from(from.most_of_a_topic) - 1.0;
        let by_replicas = 2.0 * (replicas + of_a_topic.max(0.0)) / self.average_replicas;
        2.0 * (filled(from) - filled(to)) > COST || by_replicas > COST
    }

    pub fn gain(&self, at: usize, from: usize, to: usize) -> Gain {
        let (size, topic) = (self.size(at), self.partition(at).topic);
        let [from, to] = [from, to].map(|at| &self.brokers[at]);
        let [less, more] = [from, to].map(|b| b.bytes as f64 / self.average_bytes);
        // A move lowers one count by one and raises the other by one.
        let by_count = |from: f64, to: f64| 2.0 * (from - to - 1.0) / (self.average_replicas * self.average_replicas);
        Gain {
            bytes: (2.0 * less - size) * size / from.share - (2.0 * more + size) * size / to.share,
            replicas: by_count(from.held.len() as f64, to.held.len() as f64),
            topic: by_count(f64::from(from.of_topic[topic]), f64::from(to.of_topic[topic])),
        }
    }

    /// The gain of a move divided by its cost, or `None` if the move is not worth it.
    pub fn worth(&self, at: usize, from: usize, to: usize) -> Option<f64> {
        let gain = self.gain(at, from, to).total();
        let cost = self.size(at) + 1.0 / self.average_replicas;
        (gain > COST * cost + MIN_GAIN).then_some(gain / cost)
    }

    /// The partition's size, compared with what a broker holds on average.
    fn size(&self, at: usize) -> f64 {
        self.partition(at).bytes as f64 / self.average_bytes
    }

    /// Whether the broker can get a replica of the partition.
    pub fn fits(&self, at: usize, to: usize) -> bool {
        let holder = &self.brokers[to];
        let bytes = holder.bytes.saturating_add(self.partition(at).bytes);
        holder.takes() && !holder.was_full && bytes <= holder.capacity && !self.replicas[at].contains(&to)
    }

    /// In how many racks the partition would be after the move.
    pub fn racks_after(&self, at: usize, from: usize, to: usize) -> usize {
        self.count_racks(self.replicas[at].iter().map(|id| if *id == from { to } else { *id }))
    }

    pub fn racks_of(&self, at: usize) -> usize {
        self.count_racks(self.replicas[at].iter().copied())
    }

    pub fn original_racks(&self, at: usize) -> usize {
        self.count_racks(self.original[at].iter().copied())
    }

    fn count_racks(&self, replicas: impl Iterator<Item = usize> + Clone) -> usize {
        let racks = replicas.filter_map(|id| self.brokers[id].rack);
        racks.clone().enumerate().filter(|(i, rack)| racks.clone().take(*i).all(|other| other != *rack)).count()
    }

    /// Whether the partition stays in as many racks as now.
    pub fn keeps_racks(&self, at: usize, from: usize, to: usize) -> bool {
        self.racks_after(at, from, to) >= self.racks_of(at)
    }

    /// Whether a move for evenness keeps the racks, a replica in the best rack, and the traffic as even as it is.
    pub fn is_harmless(&self, at: usize, from: usize, to: usize) -> bool {
        let (leader, successor) = (self.leader_after(at, from, from), self.leader_after(at, from, to));
        self.keeps_racks(at, from, to)
            && self.rank(at, successor) <= self.rank(at, leader)
            && self.keeps_traffic_even(at, leader, successor)
    }

    /// Whether a partition can get another leader without making the traffic less even.
    pub fn keeps_traffic_even(&self, at: usize, from: usize, to: usize) -> bool {
        let rates = &self.rates[at];
        let is_unknown = self.is_traffic_uncertain && rates.iter().any(|rate| *rate >= MIN_FOR_HANDOVER);
        from == to || !(is_unknown || self.traffic.is_harmed_by(rates, from, to))
    }

    fn leader_after(&self, at: usize, from: usize, to: usize) -> usize {
        let replicas = self.replicas[at].iter().map(|id| if *id == from { to } else { *id });
        replicas.min_by_key(|id| self.rank(at, *id)).unwrap_or(to)
    }

    /// The least loaded of the brokers that can take the replica and leave the partition in the most and best racks.
    pub fn best_target(&self, at: usize, from: usize) -> Option<usize> {
        let candidates = (0..self.brokers.len()).filter(|to| self.fits(at, *to));
        let racks = |to| (Reverse(self.racks_after(at, from, to)), self.rank(at, self.leader_after(at, from, to)));
        let ranked = candidates.map(|to| (racks(to), self.pressure(to), to));
        ranked.min_by(|one, other| one.0.cmp(&other.0).then(one.1.total_cmp(&other.1))).map(|(_, _, to)| to)
    }

    /// Moves a replica. The new one takes the old one's place in the order, as far as its rack allows.
    pub fn shift(&mut self, at: usize, from: usize, to: usize, reason: Reason) {
        self.set_replicas(at, self.replicas[at].iter().map(|id| if *id == from { to } else { *id }).collect());
        let partition = &self.cluster.partitions[at];
        self.brokers[from].remove(at, partition);
        self.brokers[to].add(at, partition);
        self.note(at, reason);
    }

    pub fn add_replica(&mut self, at: usize, to: usize) {
        self.replicas[at].push(to);
        self.brokers[to].add(at, &self.cluster.partitions[at]);
        self.note(at, Reason::ReplicationFactor);
    }

    /// Restores the original position of every replica that is still on its original broker, so
    /// that no leadership changes without a reason.
    pub fn restore_order(&mut self) {
        for at in self.changed.keys().copied().collect::<Vec<usize>>() {
            let (original, now) = (&self.original[at], &self.replicas[at]);
            let mut new = now.iter().filter(|id| !original.contains(id));
            let places = original.iter().map(|id| if now.contains(id) { Some(id) } else { new.next() });
            let restored: Vec<usize> = places.flatten().copied().collect();
            if restored == *original {
                self.changed.remove(&at);
            }
            self.set_replicas(at, restored);
        }
    }

    /// Makes a replica of the partition the preferred leader.
    pub fn prefer(&mut self, at: usize, leader: usize, reason: Reason) {
        if let Some(position) = self.replicas[at].iter().position(|id| *id == leader) {
            self.traffic.transfer(&self.rates[at], self.replicas[at][0], leader);
            self.replicas[at].swap(0, position);
            self.note(at, reason);
        }
    }

    /// Sorts them by rack, as the controller will, unless they are the original ones.
    fn set_replicas(&mut self, at: usize, mut replicas: Vec<usize>) {
        if replicas != self.original[at] {
            replicas.sort_by_key(|id| self.rank(at, *id));
        }
        self.traffic.transfer(&self.rates[at], self.replicas[at][0], replicas[0]);
        self.replicas[at] = replicas;
    }

    fn note(&mut self, at: usize, reason: Reason) {
        self.changes += 1;
        if self.replicas[at] == self.original[at] {
            self.changed.remove(&at);
            return;
        }
        let (_, known) = self.changed.entry(at).or_insert((self.changes, reason));
        *known = reason.min(*known);
    }

    /// The changed partitions, the most urgent first.
    pub fn moved(&self) -> impl Iterator<Item = Move> {
        let mut changed: Vec<(Reason, usize, usize)> =
            self.changed.iter().map(|(at, (when, reason))| (*reason, *when, *at)).collect();
        // Moves that even out the load keep the order in which they were planned: the best first.
        changed.sort_unstable_by_key(|(reason, when, _)| {
            ((*reason).min(Reason::Disk), *reason >= Reason::LeaderTraffic, *when)
        });
        changed.into_iter().map(|(reason, _, partition)| Move {
            partition,
            replicas: self.replicas[partition].iter().map(|id| self.brokers[*id].id).collect(),
            reason,
        })
    }
}

/// The listed brokers come first in [`holders`].
fn ranks(cluster: &Cluster, brokers: usize) -> BTreeMap<usize, Vec<usize>> {
    let rack = |index: usize| cluster.brokers.get(index)?.rack.as_deref();
    let topics = cluster.preferred_racks.iter().filter(|(_, racks)| !racks.is_empty());
    topics.map(|(topic, racks)| (*topic, (0..brokers).map(|index| racks.rank(rack(index))).collect())).collect()
}

/// All brokers, including those that are not listed but appear in a partition's replicas.
fn holders(cluster: &Cluster) -> Vec<PlacedBroker> {
    let present = || cluster.brokers.iter().filter(|b| b.availability == BrokerAvailability::Present);
    let names: BTreeSet<&str> = cluster.brokers.iter().filter_map(|b| b.rack.as_deref()).collect();
    let names: Vec<&str> = names.into_iter().collect();
    let average_capacity = average_capacity(present().map(|b| b.capacity));
    let topics = cluster.partitions.iter().map(|partition| partition.topic + 1).max().unwrap_or(0);
    let empty = PlacedBroker {
        id: BrokerId::NONE,
        availability: BrokerAvailability::Away,
        rack: None,
        capacity: u64::MAX,
        was_full: false,
        share: 1.0,
        bytes: 0,
        held: Vec::new(),
        of_topic: vec![0; topics],
        most_of_a_topic: 0,
    };
    let mut holders: Vec<PlacedBroker> = Vec::with_capacity(cluster.brokers.len());
    for broker in &cluster.brokers {
        let rack = broker.rack.as_deref().and_then(|rack| names.binary_search(&rack).ok());
        let share = broker.capacity.zip(average_capacity).map_or(1.0, |(capacity, average)| capacity as f64 / average);
        holders.push(PlacedBroker {
            id: broker.id,
            availability: broker.availability,
            rack,
            capacity: broker.capacity.unwrap_or(u64::MAX),
            // The lower limit keeps the load of a broker without any capacity finite.
            share: share.max(0.01),
            ..empty.clone()
        });
    }
    let listed: BTreeSet<BrokerId> = cluster.brokers.iter().map(|b| b.id).collect();
    let named = cluster.partitions.iter().flat_map(|p| &p.replicas).copied();
    let unlisted: BTreeSet<BrokerId> = named.filter(|id| !listed.contains(id)).collect();
    holders.extend(unlisted.into_iter().map(|id| PlacedBroker { id, ..empty.clone() }));
    holders
}

/// The average capacity, if load should be shared by capacity. `None` if a capacity is unknown, or
/// if all are about the same: then small differences, such as other files on the disks, should not
/// move replicas.
pub(crate) fn average_capacity(capacities: impl Iterator<Item = Option<u64>>) -> Option<f64> {
    let capacities: Vec<u64> = capacities.collect::<Option<_>>()?;
    let (least, most) = (*capacities.iter().min()?, *capacities.iter().max()?);
    let average = capacities.iter().map(|capacity| *capacity as f64).sum::<f64>() / capacities.len() as f64;
    (most > least.saturating_add(least / 4)).then_some(average)
}
