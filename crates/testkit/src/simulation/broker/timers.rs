use std::time::Duration;

use raftsman_broker::sim::SteppedCoordinator;
use raftsman_coordinator::runtime::Machine;
use raftsman_types::MonotonicTime;

use crate::simulation::environment::Environment;
use crate::simulation::environment::event::NodeTimer;

/// The timers that are set for one coordinator.
#[derive(Debug, Default)]
pub(super) struct CoordinatorTimers {
    pub load_is_due: bool,
    pub wakes_at: Option<MonotonicTime>,
}

impl CoordinatorTimers {
    /// The timers that the coordinator needs and that are not set yet: `load` for shards that are
    /// being loaded, `wake` for its next deadline.
    pub fn missing<M: Machine>(
        &mut self,
        coordinator: &SteppedCoordinator<M>,
        now: MonotonicTime,
        (load, wake): (NodeTimer, NodeTimer),
        env: &mut Environment,
    ) -> Vec<(Duration, NodeTimer)> {
        let mut timers = Vec::new();
        if coordinator.wants_load() && !std::mem::replace(&mut self.load_is_due, true) {
            let us = if env.one_in(10) { env.between(5_000, 100_000) } else { env.between(50, 5_000) };
            timers.push((Duration::from_micros(us), load));
        }
        if let Some(due) = coordinator.next_deadline()
            && self.wakes_at.is_none_or(|wakes| due < wakes)
        {
            self.wakes_at = Some(due);
            timers.push((due.since(now) + Duration::from_millis(1), wake));
        }
        timers
    }
}
