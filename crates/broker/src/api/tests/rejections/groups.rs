//! Requests of classic, consumer and Streams groups, and their offsets.

use raftsman_metadata::MetadataDelta;
use raftsman_protocol::messages::streams_group_heartbeat::{StreamsGroupHeartbeatRequest, Subtopology, Topology};

use super::*;

/// Creates a broker on which `GROUP` has a committed offset for `orders` and no members.
pub(super) async fn with_offset() -> SoleBroker {
    let sole = coordinator();
    let commit = message!(offset_commit::OffsetCommitRequest {
        group_id: GROUP, topics: [{ name: TOPIC, partitions: [{}] }]
    });
    prepare(&sole.broker, commit, 9, |r| r.topics[0].partitions[0].error_code).await;
    sole
}

#[tokio::test]
pub(super) async fn classic_groups() {
    let sole = with_offset().await;
    table! { &sole.broker;
        find_coordinator::FindCoordinatorRequest 3 { key: GROUP }
            [Describe G] => |r| r.error_code == 30;
        find_coordinator::FindCoordinatorRequest 4 { coordinator_keys: GROUP }
            [Describe G] => |r| r.coordinators[0].error_code == 30;
        find_coordinator::FindCoordinatorRequest 6 { key_type: 2, coordinator_keys: GROUP }
            [ClusterAction C] => |r| r.coordinators[0].error_code == 31;
        join_group::JoinGroupRequest 9 { group_id: GROUP }
            [Read G] => |r| r.error_code == 30;
        sync_group::SyncGroupRequest 5 { group_id: GROUP }
            [Read G] => |r| r.error_code == 30;
        heartbeat::HeartbeatRequest 4 { group_id: GROUP }
            [Read G] => |r| r.error_code == 30;
        leave_group::LeaveGroupRequest 5 { group_id: GROUP }
            [Read G] => |r| r.error_code == 30;
        describe_groups::DescribeGroupsRequest 5 { groups: GROUP, include_authorized_operations: true }
            [Describe G] => |r| r.groups[0].error_code == 30;
            [Delete G] => |r| lacks_only(r.groups[0].authorized_operations, Operation::Delete, G);
        describe_group_history::DescribeGroupHistoryRequest 0 { group_id: GROUP }
            [Describe G] => |r| r.error_code == 30 && r.coordinator_since_ms == 0;
        list_groups::ListGroupsRequest 5 {}
            [Describe C, Describe G] => |r| r.error_code == 0 && r.groups.is_empty();
        delete_groups::DeleteGroupsRequest 2 { groups_names: GROUP }
            [Delete G] => |r| r.results[0].error_code == 30;
    }
}

#[tokio::test]
pub(super) async fn offsets() {
    let sole = with_offset().await;
    table! { &sole.broker;
        offset_commit::OffsetCommitRequest 9 { group_id: GROUP, topics: [{ name: TOPIC, partitions: [{}] }] }
            [Read G] => |r| r.topics[0].partitions[0].error_code == 30;
            [Read T] => |r| r.topics[0].partitions[0].error_code == 29;
        offset_commit::OffsetCommitRequest 9 { group_id: GROUP, topics: [{ name: MISSING, partitions: [{}] }] }
            [Read M] => |r| r.topics[0].partitions[0].error_code == 29;
        offset_commit::OffsetCommitRequest 10 { group_id: GROUP, topics: [{ topic_id: TOPIC_ID, partitions: [{}] }] }
            [Read T] => |r| r.topics[0].partitions[0].error_code == 29;
        offset_fetch::OffsetFetchRequest 1 { group_id: GROUP, topics: [{ name: TOPIC, partition_indexes: vec![0] }] }
            [Describe G] => |r| r.topics[0].partitions[0].error_code == 30;
        offset_fetch::OffsetFetchRequest 9
            { groups: [{ group_id: GROUP, topics: [{ name: TOPIC, partition_indexes: vec![0] }] }] }
            [Describe G] => |r| r.groups[0].error_code == 30;
            [Describe T] => |r| r.groups[0].topics[0].partitions[0].error_code == 29;
        offset_fetch::OffsetFetchRequest 9 { groups: [{ group_id: GROUP, topics: None }] }
            [Describe T] => |r| r.groups[0].error_code == 0 && r.groups[0].topics.is_empty();
        offset_delete::OffsetDeleteRequest 0 { group_id: GROUP, topics: [{ name: TOPIC, partitions: [{}] }] }
            [Read T] => |r| r.topics.iter().any(|topic| topic.partitions[0].error_code == 29);
            [Delete G] => |r| r.error_code == 30;
    }
}

#[tokio::test]
async fn offsets_that_outlive_their_topic() {
    let sole = with_offset().await;
    change_metadata(&sole.broker, |image| {
        image.topic_ids.remove(TOPIC);
        image.topics.remove(&AT.topic_id);
    });
    table! { &sole.broker;
        offset_fetch::OffsetFetchRequest 9 { groups: [{ group_id: GROUP, topics: None }] }
            [Describe T] => |r| r.groups[0].error_code == 0 && r.groups[0].topics.is_empty();
    }
}

#[tokio::test]
pub(super) async fn consumer_groups() {
    let sole = coordinator();
    let join = message!(consumer_group_heartbeat::ConsumerGroupHeartbeatRequest {
        group_id: GROUP,
        member_id: "m",
        rebalance_timeout_ms: 60_000,
        subscribed_topic_names: TOPIC,
        topic_partitions: Some(Vec::new())
    });
    prepare(&sole.broker, join, 1, |r| r.error_code).await;
    table! { &sole.broker;
        describe_groups::DescribeGroupsRequest 5 { groups: GROUP, include_last_subscription: true }
            [Describe T] => |r| r.groups[0].has_hidden_topics && r.groups[0].last_subscription.is_empty();
        consumer_group_describe::ConsumerGroupDescribeRequest 1
            { group_ids: GROUP, include_authorized_operations: true }
            [Describe G] => |r| r.groups[0].error_code == 30;
            [Describe T] => |r| r.groups[0].error_code == 29 && r.groups[0].members.is_empty();
            [Delete G] => |r| lacks_only(r.groups[0].authorized_operations, Operation::Delete, G);
        consumer_group_heartbeat::ConsumerGroupHeartbeatRequest 1 { group_id: GROUP, subscribed_topic_names: TOPIC }
            [Read G] => |r| r.error_code == 30;
            [Describe T] => |r| r.error_code == 29;
    }
}

/// A subscription pattern matches only topics on which the member has the Describe permission. The group coordinator
/// checks this itself, and caches the matches.
#[tokio::test]
async fn patterns_match_only_describable_topics() {
    for (user, assigned) in [(CLIENT, 0), (OTHER_USER, 1)] {
        let sole = coordinator();
        let state = &sole.broker.state;
        let before = state.metadata.load();
        deny(&sole.broker, user, &[(Operation::Describe, T)]);
        let after = state.metadata.load();
        state.coordinator.publish(&MetadataDelta::between(&before, &after), &after);
        let join = message!(consumer_group_heartbeat::ConsumerGroupHeartbeatRequest {
            group_id: GROUP,
            member_id: "m",
            rebalance_timeout_ms: 60_000,
            subscribed_topic_regex: "ord.*",
            topic_partitions: Some(Vec::new())
        });
        let joined = prepare(&sole.broker, join, 1, |r| r.error_code).await;
        assert_eq!(joined.assignment.unwrap().topic_partitions.len(), assigned, "denied to {user}");
    }
}

#[tokio::test]
async fn internal_topics_of_streams_need_the_right_to_create_them() {
    let sole = coordinator();
    let state = &sole.broker.state;
    let before = state.metadata.load();
    deny(&sole.broker, CLIENT, &[(Operation::Create, C), (Operation::Create, M)]);
    let after = state.metadata.load();
    state.coordinator.publish(&MetadataDelta::between(&before, &after), &after);
    let counts = message!(streams_group_heartbeat::Subtopology {
        subtopology_id: "0", source_topics: TOPIC, state_changelog_topics: [{ name: MISSING }]
    });
    let joined = prepare(&sole.broker, streams_join(topology(counts)), 0, |r| r.error_code).await;
    let expected = "Internal topics are missing: missing; Unauthorized to CREATE on topics missing.";
    assert!(joined.status.iter().flatten().any(|status| &*status.status_detail == expected), "{joined:?}");
}

fn streams_join(topology: Option<Topology>) -> StreamsGroupHeartbeatRequest {
    message!(streams_group_heartbeat::StreamsGroupHeartbeatRequest {
        group_id: GROUP,
        member_id: "m",
        process_id: "p",
        rebalance_timeout_ms: 60_000,
        topology: topology,
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new())
    })
}

fn topology(subtopology: Subtopology) -> Option<Topology> {
    Some(Topology { epoch: 0, subtopologies: vec![subtopology] })
}

#[tokio::test]
pub(super) async fn streams_groups() {
    let sole = coordinator();
    let reads =
        || topology(message!(streams_group_heartbeat::Subtopology { subtopology_id: "0", source_topics: TOPIC }));
    let writes = || topology(message!(streams_group_heartbeat::Subtopology { repartition_sink_topics: TOPIC }));
    prepare(&sole.broker, streams_join(reads()), 0, |r| r.error_code).await;
    table! { &sole.broker;
        streams_group_topology_description_update::StreamsGroupTopologyDescriptionUpdateRequest 0 { group_id: GROUP }
            [Read G] => |r| r.error_code == 30;
        streams_group_describe::StreamsGroupDescribeRequest 0 { group_ids: GROUP, include_authorized_operations: true }
            [Describe G] => |r| r.groups[0].error_code == 30;
            [Describe T] => |r| r.groups[0].error_code == 29 && r.groups[0].members.is_empty();
            [Delete G] => |r| lacks_only(r.groups[0].authorized_operations, Operation::Delete, G);
        streams_group_heartbeat::StreamsGroupHeartbeatRequest 0 { group_id: GROUP, topology: reads() }
            [Read G] => |r| r.error_code == 30;
            [Describe T] => |r| r.error_code == 29;
        streams_group_heartbeat::StreamsGroupHeartbeatRequest 0 { group_id: GROUP, topology: writes() }
            [Describe T] => |r| r.error_code == 29;
    }
}
