use std::thread::sleep;

use super::figures::{CPU_IDLE, MEMORY};
use super::turn::Turn;
use crate::meter::{ThreadTimes, memory_mib};
use crate::report::{Result, median};

pub fn run(turn: &mut Turn) -> Result {
    for (nodes, case) in [(1, "one node"), (3, "three nodes")] {
        let cluster = turn.start(nodes);
        sleep(turn.warm_up(true));
        // An idle node uses only a few of a `Meter`'s steps in this time.
        let before = ThreadTimes::of_nodes(&cluster)?;
        sleep(turn.window());
        let share = ThreadTimes::of_nodes(&cluster)?.since(&before).div_duration_f64(turn.window());
        turn.record(case, &[(MEMORY, median(memory_mib(&cluster))), (CPU_IDLE, share * 100.0 / nodes as f64)]);
    }
    Ok(())
}
