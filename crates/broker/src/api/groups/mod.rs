use raftsman_coordinator::groups::StoredGroup;
use std::collections::BTreeSet;

use raftsman_metadata::features;
use raftsman_protocol::Str;

use super::authorize::{Operation, Resource};
use super::{BrokerState, Context};

pub(super) mod consumer_group_describe;
pub(super) mod consumer_group_heartbeat;
pub(super) mod delete_groups;
pub(super) mod describe_group_history;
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

/// Returns the existing topics of a group's last subscription that the client may describe, and whether the group
/// subscribes to, or has offsets in, a topic that the client may not describe.
fn last_subscription(ctx: &Context, group_id: &str) -> (Vec<Str>, bool) {
    let topics = |group: &StoredGroup| {
        let committed = BTreeSet::from_iter(group.offsets().map(|(topic, ..)| topic.clone()));
        (group.subscribed_topics().unwrap_or_default(), committed)
    };
    let (subscribed, committed) = ctx.state.coordinator.inspect_group(group_id, topics).unwrap_or_default();
    let image = ctx.state.metadata.load();
    let existing = subscribed.union(&committed).filter(|topic| image.topic_by_name(topic).is_some());
    let (visible, hidden): (Vec<&Str>, Vec<&Str>) =
        existing.partition(|topic| ctx.permits(Operation::Describe, Resource::Topic(topic)));
    (visible.into_iter().filter(|topic| subscribed.contains(*topic)).cloned().collect(), !hidden.is_empty())
}
