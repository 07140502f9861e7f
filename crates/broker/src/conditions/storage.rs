//! The conditions of disks, replicas and object storage.

use std::sync::Arc;
use std::time::Duration;

use raftsman_conditions::Condition;

use crate::api::BrokerState;

pub(super) fn watch(state: &Arc<BrokerState>) {
    let conditions = &state.services.conditions;
    conditions.watch(state, |state| state.replicas.conditions());
    conditions.watch(state, |state| Vec::from_iter(state.deletion.bucket_outage()));
    conditions.watch_blocking("its replicas", state, |state| state.replicas.log_conditions());
}

impl BrokerState {
    /// The log directories whose disks do not respond. `awake_for` is how long this process has run without a pause.
    pub fn hung_disks(&self, awake_for: Duration) -> Vec<Condition> {
        // The published metadata may be outdated, because publishing can wait for the hung disk.
        let is_fenced = !self.metadata.received().is_active(self.config.node_id);
        self.replicas.hung_disks(awake_for, is_fenced)
    }
}
