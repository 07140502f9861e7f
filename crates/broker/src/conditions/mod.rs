//! Connects the broker's components to the node's [conditions](raftsman_conditions).

pub(crate) mod integrity;
pub(crate) mod operations;
pub(crate) mod queues;
mod storage;
mod symptoms;

use std::sync::Arc;

use crate::api::BrokerState;

/// Registers each component whose state shows what is wrong with it.
pub(crate) fn watch(state: &Arc<BrokerState>) {
    let conditions = &state.services.conditions;
    conditions.watch(state, |state| Vec::from_iter(state.quotas.condition(state.config.node_id)));
    conditions.watch(state, symptoms::conditions);
    storage::watch(state);
    conditions.watch_blocking("its queues", state, queues::of_queues);
    conditions.watch_blocking("its cluster links", state, |state| state.links.conditions());
    conditions.watch(state, |state| raftsman_conditions::integrity::conditions(&integrity::describe(state, &|_| true)));
}
