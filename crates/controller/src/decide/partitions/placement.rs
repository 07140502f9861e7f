//! Chooses the brokers for a new partition's replicas. Replicas are spread evenly over racks (KIP-36) and brokers, and
//! ties are broken at random.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_metadata::{BrokerState, MetadataImage};
use raftsman_types::{BrokerId, PreferredRacks};
use rand::Rng;

use super::limits::Limits;

/// Places partitions so that each topic's leaders and replicas are spread evenly.
pub(in crate::decide) struct Placement {
    candidates: Vec<Candidate>,
}

struct Candidate {
    id: BrokerId,
    rack: Option<Arc<str>>,
    active: bool,
    /// Unlike `active`, this includes a broker in maintenance.
    is_running: bool,
    /// By `leader.preferred.racks`.
    rack_rank: usize,
    leaders: u32,
    replicas: u32,
    /// How many more replicas the broker gets before others are preferred.
    spare: u64,
    /// A random number that breaks ties between candidates. It is regenerated for each partition, so that a broker
    /// shares partitions with many other brokers. If the broker fails, its load is then spread widely.
    tiebreaker: u64,
}

impl Placement {
    /// Creates a placement over all registered brokers that are not cordoned. Inactive brokers get replicas only if
    /// there are not enough active ones, or their rack would otherwise have too few.
    pub fn new(image: &MetadataImage) -> Placement {
        let candidates = image
            .brokers
            .values()
            .filter(|broker| !image.is_cordoned(broker))
            .map(|broker| Candidate {
                id: broker.id,
                rack: broker.rack.clone(),
                active: broker.state == BrokerState::Unfenced && !image.is_in_maintenance(broker.id),
                is_running: broker.state == BrokerState::Unfenced,
                rack_rank: 0,
                leaders: 0,
                replicas: 0,
                spare: u64::MAX,
                tiebreaker: 0,
            })
            .collect();
        Placement { candidates }
    }

    /// Avoids brokers that are close to their partition budgets, as far as the spread over racks allows.
    pub fn within(mut self, limits: &Limits<'_>) -> Placement {
        self.candidates.iter_mut().for_each(|candidate| candidate.spare = limits.spare_replicas(candidate.id));
        self
    }

    /// Takes the leaders from the best rack that has an active broker.
    pub fn preferring(mut self, racks: &PreferredRacks) -> Placement {
        self.candidates.iter_mut().for_each(|candidate| candidate.rack_rank = racks.rank(candidate.rack.as_deref()));
        self
    }

    /// Returns Kafka's error message if a partition with this replication factor cannot be placed.
    pub fn problem(&self, replication_factor: usize) -> Option<String> {
        let reason = if !self.candidates.iter().any(|candidate| candidate.active) {
            "All brokers are currently fenced, or have all their log directories cordoned.".to_owned()
        } else if replication_factor > self.candidates.len() {
            format!(
                "The target replication factor of {replication_factor} cannot be reached because only {} broker(s) are \
                 registered or some brokers have all their log directories cordoned.",
                self.candidates.len()
            )
        } else {
            return None;
        };
        Some(format!("Unable to replicate the partition {replication_factor} time(s): {reason}"))
    }

    /// Adds an existing partition's replicas to the per-broker counts, so that new partitions go to the brokers with
    /// the fewest replicas and leaders.
    pub fn count(&mut self, replicas: &[BrokerId]) {
        for (at, id) in replicas.iter().enumerate() {
            if let Some(candidate) = self.candidates.iter_mut().find(|candidate| candidate.id == *id) {
                candidate.replicas += 1;
                candidate.leaders += u32::from(at == 0);
            }
        }
    }

    /// Chooses the replicas of the next partition, with the preferred leader first. Returns fewer than
    /// `replication_factor` only if [`problem`](Placement::problem) returns an error message.
    pub fn place(&mut self, replication_factor: usize, rng: &mut impl Rng) -> Vec<BrokerId> {
        self.candidates.iter_mut().for_each(|candidate| candidate.tiebreaker = rng.next_u64());
        let mut replicas: Vec<BrokerId> = Vec::with_capacity(replication_factor.min(self.candidates.len()));
        let mut racks: BTreeMap<Option<Arc<str>>, u32> = BTreeMap::new();
        while replicas.len() < replication_factor {
            let is_leader = replicas.is_empty();
            // A majority of running replicas takes precedence over racks, so that the partition accepts writes.
            let must_run = replicas.len() <= replication_factor / 2;
            let free = self.candidates.iter_mut().filter(|c| !replicas.contains(&c.id) && (c.active || !is_leader));
            let best = free.min_by_key(|c| {
                let in_rack = racks.get(&c.rack).copied().unwrap_or(0);
                let as_leader = is_leader.then_some((c.rack_rank, c.leaders));
                // If two brokers have equally many replicas, prefer the one that leads more partitions. The other one
                // will soon be chosen as a leader, which gives it another replica anyway.
                (
                    must_run && !c.is_running,
                    in_rack,
                    !c.active,
                    c.spare == 0,
                    as_leader,
                    c.replicas,
                    Reverse(c.leaders),
                    c.tiebreaker,
                )
            });
            let Some(best) = best else { break };
            best.replicas += 1;
            best.spare = best.spare.saturating_sub(1);
            best.leaders += u32::from(is_leader);
            *racks.entry(best.rack.clone()).or_default() += 1;
            replicas.push(best.id);
        }
        replicas
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use raftsman_metadata::{BrokerRegistration, ConfigResource, Durability, MetadataRecord};
    use raftsman_types::{BrokerEpoch, IncarnationId};
    use rand::SeedableRng;
    use rand::rngs::StdRng;

    use super::*;

    /// Builds an image with one broker for each (rack, state) pair. Broker ids start at 1.
    fn image(brokers: &[(Option<&str>, BrokerState)]) -> MetadataImage {
        let mut image = MetadataImage::default();
        for (at, (rack, state)) in brokers.iter().enumerate() {
            image.replay_record(&MetadataRecord::RegisterBroker(Arc::new(BrokerRegistration {
                id: BrokerId(at as i32 + 1),
                broker_epoch: BrokerEpoch(1),
                incarnation: IncarnationId::ZERO,
                listeners: Vec::new(),
                inter_broker_listener: "L".into(),
                rack: rack.map(Into::into),
                directories: Vec::new(),
                offline_directories: Vec::new(),
                state: *state,
                features: Vec::new(),
                boot_id: "".into(),
                log_durability: Durability::Flushed,
                is_cordoned: false,
            })));
        }
        image
    }

    fn place(image: &MetadataImage, partitions: usize, factor: usize, seed: u64) -> Vec<Vec<BrokerId>> {
        let (mut placement, mut rng) = (Placement::new(image), StdRng::seed_from_u64(seed));
        assert_eq!(placement.problem(factor), None);
        (0..partitions).map(|_| placement.place(factor, &mut rng)).collect()
    }

    fn spread(counts: &BTreeMap<BrokerId, usize>) -> usize {
        counts.values().max().unwrap_or(&0) - counts.values().min().unwrap_or(&0)
    }

    #[test]
    fn leaders_and_replicas_are_even_and_no_broker_is_twice_in_a_partition() {
        let brokers = [(None, BrokerState::Unfenced); 5];
        for seed in 0..50 {
            let (mut leaders, mut replicas) = (BTreeMap::new(), BTreeMap::new());
            for partition in place(&image(&brokers), 20, 3, seed) {
                assert_eq!(partition.iter().collect::<BTreeSet<_>>().len(), 3, "{partition:?}");
                *leaders.entry(partition[0]).or_default() += 1;
                for id in partition {
                    *replicas.entry(id).or_default() += 1;
                }
            }
            assert!(spread(&leaders) == 0 && spread(&replicas) <= 1, "leaders {leaders:?}, replicas {replicas:?}");
        }
    }

    #[test]
    fn replicas_are_on_as_many_racks_as_there_are() {
        let rack = |name| (Some(name), BrokerState::Unfenced);
        let image = image(&[rack("a"), rack("a"), rack("a"), rack("b"), rack("c")]);
        for seed in 0..50 {
            for partition in place(&image, 10, 3, seed) {
                let racks: BTreeSet<_> = partition.iter().map(|id| image.brokers[id].rack.clone()).collect();
                assert_eq!(racks.len(), 3, "{partition:?}");
            }
        }
    }

    #[test]
    fn a_broker_shares_its_partitions_with_most_of_the_others() {
        let racks = ["a", "b", "c"].map(|name| (Some(name), BrokerState::Unfenced));
        for seed in 0..20 {
            let partitions = place(&image(&racks.repeat(4)), 120, 3, seed);
            for id in (1..=12).map(BrokerId) {
                let led = partitions.iter().filter(|replicas| replicas[0] == id);
                let successors: BTreeSet<_> = led.map(|replicas| replicas[1]).collect();
                let partners: BTreeSet<_> = partitions.iter().filter(|it| it.contains(&id)).flatten().collect();
                assert!(partners.len() > 6 && successors.len() > 2, "{id}: {partners:?}, {successors:?}");
            }
        }
    }

    #[test]
    fn nearly_every_partition_of_a_large_cluster_has_its_own_replica_set() {
        let partitions = place(&image(&[(None, BrokerState::Unfenced); 30]), 300, 3, 1);
        let sets = BTreeSet::from_iter(partitions.into_iter().map(BTreeSet::from_iter));
        assert!(sets.len() >= 275, "{} sets", sets.len());
    }

    #[test]
    fn ties_are_broken_at_random() {
        let image = image(&[(None, BrokerState::Unfenced); 3]);
        let firsts: BTreeSet<BrokerId> = (0..50).map(|seed| place(&image, 1, 1, seed)[0][0]).collect();
        assert_eq!(firsts.len(), 3);
        assert_eq!(place(&image, 6, 2, 9), place(&image, 6, 2, 9), "one seed, one placement");
    }

    #[test]
    fn fenced_brokers_never_lead_and_follow_only_where_others_are_missing() {
        use BrokerState::{Fenced, Unfenced};
        let image = image(&[(None, Fenced), (None, Unfenced), (None, Unfenced)]);
        for seed in 0..20 {
            assert!(place(&image, 4, 2, seed).iter().all(|partition| !partition.contains(&BrokerId(1))));
            assert!(place(&image, 4, 3, seed).iter().all(|partition| partition[2] == BrokerId(1)));
        }
    }

    #[test]
    fn a_rack_gets_followers_although_its_only_broker_is_down_or_in_maintenance() {
        use BrokerState::{Fenced, Unfenced};
        for state in [Fenced, Unfenced] {
            let mut image =
                image(&[(Some("a"), state), (Some("b"), Unfenced), (Some("b"), Unfenced), (Some("c"), Unfenced)]);
            image.maintenance.extend((state == Unfenced).then_some(BrokerId(1)));
            assert!(place(&image, 9, 3, 1).iter().all(|replicas| replicas[2] == BrokerId(1)));
            assert!(place(&image, 9, 2, 1).iter().all(|replicas| !replicas.contains(&BrokerId(1))));
        }
    }

    #[test]
    fn racks_that_are_down_get_only_a_minority_of_the_replicas() {
        let mut brokers = vec![(Some("a"), BrokerState::Unfenced); 3];
        brokers.extend([(Some("b"), BrokerState::Fenced), (Some("c"), BrokerState::Fenced)]);
        for (factor, down) in [(2, 0), (3, 1), (4, 1)] {
            for replicas in place(&image(&brokers), 6, factor, 1) {
                assert_eq!(replicas.iter().filter(|id| id.0 > 3).count(), down, "{replicas:?}");
            }
        }
    }

    #[test]
    fn cordoned_brokers_get_no_replicas() {
        let mut image = image(&[(None, BrokerState::Unfenced); 3]);
        let cordon = |image: &mut MetadataImage, value: &str| {
            let resource = ConfigResource::broker(BrokerId(2));
            let (key, value) = ("cordoned.log.dirs".into(), Some(value.into()));
            image.replay_record(&MetadataRecord::SetConfig { resource, key, value });
        };
        cordon(&mut image, "*");
        assert!(place(&image, 6, 2, 1).iter().all(|replicas| !replicas.contains(&BrokerId(2))));
        let problem = Placement::new(&image).problem(3);
        assert!(problem.is_some_and(|problem| problem.contains("only 2 broker(s)")));
        cordon(&mut image, "");
        assert!(place(&image, 6, 2, 1).iter().any(|replicas| replicas.contains(&BrokerId(2))));
    }

    #[test]
    fn placement_errors_have_kafkas_messages() {
        let few = Placement::new(&image(&[(None, BrokerState::Unfenced)]));
        assert_eq!(
            few.problem(2).as_deref(),
            Some(
                "Unable to replicate the partition 2 time(s): The target replication factor of 2 cannot be reached because \
                 only 1 broker(s) are registered or some brokers have all their log directories cordoned."
            )
        );
        let fenced = Placement::new(&image(&[(None, BrokerState::Fenced)]));
        assert_eq!(
            fenced.problem(1).as_deref(),
            Some(
                "Unable to replicate the partition 1 time(s): All brokers are currently fenced, or have all their log \
                 directories cordoned."
            )
        );
    }
}
