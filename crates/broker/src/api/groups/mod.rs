use raftsman_metadata::features;

use super::BrokerState;

pub(super) mod consumer_group_describe;
pub(super) mod consumer_group_heartbeat;
pub(super) mod delete_groups;
pub(super) mod describe_groups;
pub(super) mod find_coordinator;
pub(super) mod heartbeat;
pub(super) mod join_group;
pub(super) mod leave_group;
pub(super) mod list_groups;
pub(super) mod offset_commit;
pub(super) mod offset_delete;
pub(super) mod offset_fetch;
pub(super) mod streams_group_describe;
pub(super) mod streams_group_heartbeat;
pub(super) mod streams_group_topology_description_update;
pub(super) mod sync_group;
pub(super) mod txn_offset_commit;

/// Whether consumer groups are served: this broker's settings enable them, and all other brokers support them.
pub(super) fn serves_consumer_groups(state: &BrokerState) -> bool {
    state.config.groups.serves_consumer_groups && features::serves_consumer_groups(&state.metadata.load())
}

/// Whether streams groups are served: this broker's settings enable them, and all other brokers support them.
pub(super) fn serves_streams_groups(state: &BrokerState) -> bool {
    state.config.groups.serves_streams_groups && features::serves_streams_groups(&state.metadata.load())
}
