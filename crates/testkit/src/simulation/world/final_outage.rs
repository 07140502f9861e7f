//! The last phase of some runs. Once the cluster has settled, all controllers are paused for
//! several sessions. Leaders must go on serving, because all their followers still follow them.

use std::time::Duration;

use super::World;
use crate::simulation::client::Client;
use crate::simulation::environment::time::SimTime;
use crate::simulation::invariants::{Checked, Violation};

const LASTS: Duration = Duration::from_millis(3600);
/// Each producer must get an acknowledgement at least this often, even if its connections broke
/// before.
const MAX_RESPONSE_TIME: Duration = Duration::from_millis(1000);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum FinalOutage {
    #[default]
    ToCome,
    Runs {
        until: SimTime,
        /// The sum of all nodes' `life` at the start of the outage, to detect restarts.
        lives: u64,
    },
    Over,
}

impl World {
    /// Starts the outage, if the scenario has one and it has not run yet.
    pub(super) fn begin_final_outage(&mut self) -> bool {
        let begins = self.scenario.outlives_controllers && self.final_outage == FinalOutage::ToCome;
        if begins {
            let now = self.env.now();
            self.env.trace.say(now, || "the controllers stand still".to_owned());
            self.stop_controllers();
            self.final_outage = FinalOutage::Runs { until: now + LASTS, lives: self.lives() };
        }
        begins
    }

    /// Checks the producers, and returns whether the outage goes on.
    ///
    /// # Errors
    /// A producer gets no acknowledgement in time.
    pub(super) fn check_final_outage(&mut self) -> Result<bool, Violation> {
        let FinalOutage::Runs { until, lives } = self.final_outage else { return Ok(false) };
        let now = self.env.now();
        if now < until {
            if now + MAX_RESPONSE_TIME < until && self.env.one_in(3) {
                self.break_some_connections();
            }
            return Ok(true);
        }
        self.final_outage = FinalOutage::Over;
        // A late fault excuses the cluster: a restarted broker cannot register, and a failed disk
        // stalls its broker's partitions.
        let is_well = self.lives() == lives && self.failing_disks.iter().all(|(id, life)| self.life(*id) != *life);
        let checked = if is_well { self.all_have_responses(until) } else { Ok(()) };
        self.resume_controllers();
        checked.map(|()| true)
    }

    fn lives(&self) -> u64 {
        self.nodes.values().map(|node| node.life).sum()
    }

    fn all_have_responses(&self, until: SimTime) -> Checked {
        for (id, client) in &self.clients {
            let Client::Producer(producer) = client else { continue };
            let is_recent = |acked: SimTime| until - acked <= MAX_RESPONSE_TIME;
            if producer.can_write(&self.observer) && !producer.last_acked().is_some_and(is_recent) {
                let what = format!("producer {id} waits at {until:?}: {}", client.describe());
                return Err(Violation::new("without controllers records are taken", what));
            }
        }
        Ok(())
    }
}
