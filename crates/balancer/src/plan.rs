use raftsman_types::BrokerId;

use crate::placement::Placement;
use crate::{Cluster, Move, drain, hot_brokers, leaders, racks, relieve, spread};

/// The most rounds of planning. The steps are repeated because a later one can free space for an
/// earlier one.
const MAX_ROUNDS: usize = 16;

/// The partitions that get new replicas, the most urgent first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    pub moves: Vec<Move>,
    pub stuck: Vec<Stuck>,
}

/// A replica that has to stay on a leaving or lost broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stuck {
    /// The partition's index in [`Cluster::partitions`].
    pub partition: usize,
    pub broker: BrokerId,
    /// Whether the partition would span fewer racks on any broker that can take it. Otherwise, none can.
    pub would_lose_rack: bool,
}

/// Plans at most `most` moves that rebuild the replicas of lost brokers, and nothing else.
pub fn plan_repair(cluster: &Cluster, most: usize) -> Plan {
    let mut placement = Placement::new(cluster, most);
    drain::drain(&mut placement);
    Plan { moves: placement.moved().collect(), stuck: drain::stuck(&placement) }
}

/// Plans at most `most` moves off disks that are too full, and nothing else.
pub fn plan_relief(cluster: &Cluster, most: usize) -> Vec<Move> {
    let mut placement = Placement::new(cluster, most);
    relieve::relieve(&mut placement);
    placement.moved().collect()
}

/// Plans all moves that are worth it.
pub fn plan(cluster: &Cluster) -> Plan {
    plan_step(cluster, usize::MAX)
}

/// Plans at most `most` moves, which is much quicker for a large cluster. Plan again when they are
/// done.
pub fn plan_step(cluster: &Cluster, most: usize) -> Plan {
    let mut placement = Placement::new(cluster, most);
    for round in 1..=MAX_ROUNDS {
        let before = placement.changes();
        drain::drain(&mut placement);
        racks::separate(&mut placement);
        racks::supply_preferred(&mut placement);
        relieve::relieve(&mut placement);
        spread::spread(&mut placement);
        if placement.is_full() || placement.changes() == before || round == MAX_ROUNDS {
            break;
        }
        spread::take_back(&mut placement);
    }
    placement.restore_order();
    // A partial plan evens out leaders only if no replica has to move, because later moves would
    // change the leaders again.
    if most == usize::MAX || placement.moved().next().is_none() {
        choose_leaders(&mut placement, cluster);
    }
    // One chain of handovers can change several partitions, so the plan may exceed `most`.
    Plan { moves: placement.moved().take(most).collect(), stuck: drain::stuck(&placement) }
}

/// A change of the traffic can make further moves harmless, and a copy for traffic can make them necessary.
fn choose_leaders(placement: &mut Placement<'_>, cluster: &Cluster) {
    for _ in 0..MAX_ROUNDS {
        let before = placement.changes();
        hot_brokers::relieve(placement, &cluster.traffic);
        leaders::even_out(placement);
        if cluster.traffic.rates.is_empty() || placement.changes() == before {
            return;
        }
        spread::spread(placement);
    }
}
