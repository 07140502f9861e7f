//! The one ordering of a partition's possible leaders. Failover, demotion, maintenance and rebalancing differ only in
//! their [`Motive`]: how good a successor has to be.

use raftsman_metadata::{MetadataImage, PartitionImage, TopicImage};
use raftsman_types::{BrokerEpoch, BrokerId};

use super::fitness::{Fitness, Obstacles};
use super::{DecisionContext, Draft};

/// How well a replica would lead its partition. Less is better, and an earlier field outweighs all later ones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::decide) struct Standing {
    obstacles: Obstacles,
    is_stopping: bool,
    /// Clients take several seconds to reconnect to a broker after its failure.
    has_just_recovered: bool,
    is_demoted: bool,
    is_in_maintenance: bool,
    /// Set if the broker has just recovered. Clients find the one that registered first soonest.
    registration: Option<BrokerEpoch>,
    /// By `leader.preferred.racks`.
    rack_rank: usize,
    leaderships: usize,
}

/// A reason against a leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::decide) enum Handicap {
    Maintenance,
    Demoted,
    FullDisk,
    BrokenLink,
    UnconfirmedLink,
    Stopping,
    JustRecovered,
}

/// Why a partition changes its leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::decide) enum Motive {
    /// The leader is gone, so any successor is better.
    Failover,
    /// The leader, which has this standing, is demoted, in maintenance, full or cut off.
    Relief(Standing),
    /// An administrator or a corrupt leader has named the successor.
    Request,
    /// The successor is the preferred replica.
    Rebalance,
}

impl Standing {
    /// Considers only what the metadata says about the broker.
    pub fn recorded(image: &MetadataImage, id: BrokerId) -> Standing {
        Standing {
            is_demoted: image.is_demoted(id),
            is_in_maintenance: image.is_in_maintenance(id),
            ..Standing::default()
        }
    }

    /// Also considers the brokers' heartbeats.
    pub fn reported(
        image: &MetadataImage,
        fitness: &Fitness,
        (topic, partition): (&TopicImage, &PartitionImage),
        id: BrokerId,
    ) -> Standing {
        Standing { obstacles: fitness.obstacles(image, topic, partition, id), ..Standing::recorded(image, id) }
    }

    /// Considers all that the controller knows, including the leaderships that `draft` has assigned so far.
    pub fn of(
        context: &DecisionContext<'_>,
        draft: &Draft,
        partition: (&TopicImage, &PartitionImage),
        id: BrokerId,
    ) -> Standing {
        let has_just_recovered = (context.has_just_recovered)(id);
        let preferred = draft.image().preferred_racks(&partition.0.name);
        Standing {
            is_stopping: (context.is_stopping)(id),
            has_just_recovered,
            registration: draft.image().broker_epoch(id).filter(|_| has_just_recovered),
            rack_rank: draft.image().rack_rank(&preferred, id),
            leaderships: draft.leaderships(id),
            ..Standing::reported(draft.image(), context.reports.fitness(), partition, id)
        }
    }

    /// Whether this replica is good enough to take over.
    pub fn satisfies(self, motive: Motive) -> bool {
        match motive {
            Motive::Failover => true,
            Motive::Relief(leader) => !self.is_stopping && (self.serves_more_than(leader) || self.relieves(leader)),
            // A broker can be in sync a heartbeat before its links are confirmed, and a request must not fail then.
            Motive::Request => self.handicap_besides(&[Handicap::UnconfirmedLink, Handicap::JustRecovered]).is_none(),
            Motive::Rebalance => self.handicap_for_rebalance().is_none(),
        }
    }

    /// A rebalance has its own delay after a recovery: `leader.imbalance.check.interval.seconds`.
    pub fn handicap_for_rebalance(self) -> Option<Handicap> {
        self.handicap_besides(&[Handicap::JustRecovered])
    }

    /// Reports of broken links do not all arrive at the same time, so doubt counts in favor of the leader.
    fn serves_more_than(self, leader: Standing) -> bool {
        self.obstacles.at_worst() < leader.obstacles.confirmed()
    }

    /// A leader that should give way still takes writes, so its successor must be no worse in any other respect.
    fn relieves(self, leader: Standing) -> bool {
        let is_ready = !self.is_demoted && !self.is_in_maintenance && !self.has_just_recovered;
        (leader.is_demoted || leader.is_in_maintenance) && is_ready && self.obstacles <= leader.obstacles
    }

    /// Returns the reason that an operator should hear first.
    fn handicap_besides(self, tolerated: &[Handicap]) -> Option<Handicap> {
        let Obstacles { is_full, cut_off_followers, broken_links_to_leaders, unconfirmed_followers } = self.obstacles;
        let handicaps = [
            (Handicap::Maintenance, self.is_in_maintenance),
            (Handicap::Demoted, self.is_demoted),
            (Handicap::FullDisk, is_full),
            (Handicap::BrokenLink, cut_off_followers + broken_links_to_leaders > 0),
            (Handicap::UnconfirmedLink, unconfirmed_followers > 0),
            (Handicap::Stopping, self.is_stopping),
            (Handicap::JustRecovered, self.has_just_recovered),
        ];
        handicaps.into_iter().find(|(handicap, applies)| *applies && !tolerated.contains(handicap)).map(|(it, _)| it)
    }
}

impl Handicap {
    /// Completes a sentence about a broker.
    pub fn reason(self) -> &'static str {
        match self {
            Handicap::Maintenance => "it is in maintenance",
            Handicap::Demoted => "it is demoted",
            Handicap::FullDisk => "its disk is full",
            Handicap::BrokenLink | Handicap::UnconfirmedLink => {
                "its connections with other brokers are not known to work"
            }
            Handicap::Stopping => "it is stopping",
            Handicap::JustRecovered => "it has just recovered from a failure",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all_standings() -> impl Iterator<Item = Standing> + Clone {
        (0..1 << 10).map(|bits: usize| {
            let bit = |index: usize| bits >> index & 1;
            Standing {
                obstacles: Obstacles {
                    is_full: bit(0) == 1,
                    cut_off_followers: bit(1),
                    broken_links_to_leaders: bit(2),
                    unconfirmed_followers: bit(3),
                },
                is_stopping: bit(4) == 1,
                has_just_recovered: bit(5) == 1,
                is_demoted: bit(6) == 1,
                is_in_maintenance: bit(7) == 1,
                registration: (bit(5) == 1).then_some(BrokerEpoch(bit(8) as i64)),
                rack_rank: bit(9),
                leaderships: bit(9),
            }
        })
    }

    #[test]
    fn a_leadership_never_moves_back_and_forth() {
        for leader in all_standings() {
            for successor in all_standings().filter(|it| it.satisfies(Motive::Relief(leader))) {
                assert!(!leader.satisfies(Motive::Relief(successor)), "{leader:?}, {successor:?}");
                assert!(!leader.satisfies(Motive::Request), "{leader:?}, {successor:?}");
                assert!(successor.obstacles.confirmed() <= leader.obstacles.confirmed());
            }
            assert!(!leader.satisfies(Motive::Rebalance) || leader.satisfies(Motive::Request));
        }
    }

    #[test]
    fn each_reason_outweighs_all_later_ones() {
        let good = Standing::default();
        let with = |obstacles| Standing { obstacles, ..good };
        let worst_first = [
            with(Obstacles { is_full: true, ..good.obstacles }),
            with(Obstacles { cut_off_followers: 1, ..good.obstacles }),
            with(Obstacles { broken_links_to_leaders: 9, ..good.obstacles }),
            with(Obstacles { unconfirmed_followers: 9, ..good.obstacles }),
            Standing { is_stopping: true, ..good },
            Standing { has_just_recovered: true, is_in_maintenance: true, registration: Some(BrokerEpoch(1)), ..good },
            Standing { has_just_recovered: true, registration: Some(BrokerEpoch(2)), ..good },
            Standing { is_demoted: true, ..good },
            Standing { is_in_maintenance: true, ..good },
            Standing { rack_rank: 1, ..good },
            Standing { leaderships: 1000, ..good },
            good,
        ];
        assert!(worst_first.is_sorted_by(|worse, better| worse > better));
    }
}
