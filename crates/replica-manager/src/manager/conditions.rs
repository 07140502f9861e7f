//! What is wrong with this broker's disks and replicas.

use std::time::Duration;

use raftsman_conditions::Condition;

use crate::ReplicaManager;
use crate::conditions::{disks, logs, retries, throttles};

impl ReplicaManager {
    /// Returns the conditions that are known without waiting for a disk or a replica's lock. Hung disks are reported by
    /// [`hung_disks`](Self::hung_disks) instead.
    pub fn conditions(&self) -> Vec<Condition> {
        let core = &self.inner.core;
        let mut conditions = disks::full_and_failed(&self.inner);
        let image = &core.image();
        conditions.extend(retries::describe(core, image));
        conditions.extend(core.events.conditions(core, image, core.now()));
        conditions
    }

    /// The conditions that need a look at each replica. Blocks like [`measure`](Self::measure).
    pub fn log_conditions(&self) -> Vec<Condition> {
        let core = &self.inner.core;
        let image = &core.image();
        let mut conditions = logs::check(&self.inner);
        conditions.extend(disks::missing(&self.inner, image));
        conditions.extend(throttles::forgotten(image, core.me()));
        conditions
    }

    /// Reports the disks that do not respond, and never blocks. `awake_for` is how long this process has been running
    /// without a pause. The caller supplies that value because stall detection relies on heartbeats to detect a pause,
    /// and a hung disk may stop the heartbeats.
    pub fn hung_disks(&self, awake_for: Duration, is_fenced: bool) -> Vec<Condition> {
        disks::hung(&self.inner, awake_for, is_fenced)
    }
}
