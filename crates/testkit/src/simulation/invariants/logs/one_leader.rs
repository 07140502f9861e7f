use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_types::{LeaderEpoch, TopicIdPartition};

use crate::simulation::environment::time::SimTime;
use crate::simulation::invariants::violation::{Checked, Violation};
use crate::simulation::scenario::SESSION_TIMEOUT;

pub(crate) const ONE_LEADER: &str = "a leader that was replaced answers nobody after a session";

/// How long an active controller that has lost its majority goes on responding to heartbeats.
const MAX_MINORITY: Duration = Duration::from_millis(800);

/// When each leader epoch was taken up, and by which broker.
#[derive(Debug, Default)]
pub(crate) struct OneLeader {
    taken_up: BTreeMap<TopicIdPartition, BTreeMap<LeaderEpoch, (i32, SimTime)>>,
}

impl OneLeader {
    /// Checks a broker that leads in an epoch. `responses` tells whether it would respond to clients now,
    /// which it must stop doing soon after another broker has taken up a later epoch.
    pub fn check(
        &mut self,
        (node, at): (i32, TopicIdPartition),
        epoch: LeaderEpoch,
        now: SimTime,
        responds: impl FnOnce() -> bool,
    ) -> Checked {
        let taken_up = self.taken_up.entry(at).or_default();
        taken_up.entry(epoch).or_insert((node, now));
        let later = taken_up.range(epoch.next()..).filter(|(_, (other, _))| *other != node);
        let Some((replaced, by)) = later.map(|(_, (other, since))| (*since, *other)).min() else { return Ok(()) };
        // Clocks may run 5 % slow.
        let allowed = (SESSION_TIMEOUT + MAX_MINORITY).mul_f32(1.06);
        if now - replaced > allowed && responds() {
            let what = format!(
                "{at}: broker {node} answers in epoch {epoch} at {now:?}, and broker {by} leads since {replaced:?}"
            );
            return Err(Violation::new(ONE_LEADER, what));
        }
        Ok(())
    }
}
