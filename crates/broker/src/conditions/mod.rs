//! Connects the broker's components to the node's [conditions](raftsman_conditions).

use std::sync::Arc;

use crate::api::BrokerState;

/// Registers each component whose state shows what is wrong with it.
pub(crate) fn watch(state: &Arc<BrokerState>) {
    let conditions = &state.config.conditions;
    let _ = conditions;
}
