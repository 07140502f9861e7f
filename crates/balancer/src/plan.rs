use raftsman_types::BrokerId;

use crate::placement::Placement;
use crate::{Cluster, Move, drain, leaders, racks, spread};

/// The steps are repeated while a later one makes room for an earlier one, but not for ever.
const MOST_ROUNDS: usize = 16;

/// Which partitions get other replicas, the most urgent first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    pub moves: Vec<Move>,
    /// Partitions that have to stay on a leaving broker, because no other one can take them.
    pub stuck: Vec<(usize, BrokerId)>,
}

/// Plans all moves that are worth it.
pub fn plan(cluster: &Cluster) -> Plan {
    plan_step(cluster, usize::MAX)
}

/// Plans at most this many moves. That is much quicker for a large cluster. After them, plan again.
pub fn plan_step(cluster: &Cluster, most: usize) -> Plan {
    let mut placement = Placement::new(cluster, most);
    for round in 1..=MOST_ROUNDS {
        let before = placement.changes();
        drain::drain(&mut placement);
        racks::separate(&mut placement);
        spread::spread(&mut placement);
        if placement.is_full() || placement.changes() == before || round == MOST_ROUNDS {
            break;
        }
        spread::take_back(&mut placement);
    }
    placement.restore_order();
    // Replicas that still have to move bring leaderships with them.
    if most == usize::MAX || placement.moved().next().is_none() {
        leaders::even_out(&mut placement);
    }
    // Several leaderships may have changed hands at once.
    Plan { moves: placement.moved().take(most).collect(), stuck: drain::stuck(&placement) }
}
