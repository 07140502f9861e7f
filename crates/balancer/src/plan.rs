use raftsman_types::BrokerId;

use crate::placement::Placement;
use crate::{Cluster, Move, drain, leaders, racks, spread};

/// The most rounds of planning. The steps are repeated because a later one can free space for an
/// earlier one.
const MAX_ROUNDS: usize = 16;

/// The partitions that get new replicas, the most urgent first.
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

/// Plans at most `most` moves, which is much quicker for a large cluster. Plan again when they are
/// done.
pub fn plan_step(cluster: &Cluster, most: usize) -> Plan {
    let mut placement = Placement::new(cluster, most);
    for round in 1..=MAX_ROUNDS {
        let before = placement.changes();
        drain::drain(&mut placement);
        racks::separate(&mut placement);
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
        leaders::even_out(&mut placement);
    }
    // One chain of handovers can change several partitions, so the plan may exceed `most`.
    Plan { moves: placement.moved().take(most).collect(), stuck: drain::stuck(&placement) }
}
