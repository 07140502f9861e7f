//! The requests of share groups, and the inter-broker requests that read and write share state.

use std::cell::Cell;

use super::*;

async fn heartbeat(broker: &TestBroker, epoch: i32) {
    let request = message!(share_group_heartbeat::ShareGroupHeartbeatRequest {
        group_id: GROUP,
        member_id: "m",
        member_epoch: epoch,
        subscribed_topic_names: TOPIC
    });
    prepare(broker, request, 1, |r| r.error_code).await;
}

#[tokio::test]
pub(super) async fn members() {
    let sole = coordinator();
    heartbeat(&sole.broker, 0).await;
    let epoch = Cell::new(1);
    let next_epoch = || epoch.replace(epoch.get() + 1);
    table! { &sole.broker;
        share_group_describe::ShareGroupDescribeRequest 1 { group_ids: GROUP, include_authorized_operations: true }
            [Describe G] => |r| r.groups[0].error_code == 30;
            [Describe T] => |r| r.groups[0].error_code == 29 && r.groups[0].members.is_empty();
            [Delete G] => |r| lacks_only(r.groups[0].authorized_operations, Operation::Delete, G);
        share_group_heartbeat::ShareGroupHeartbeatRequest 1 { group_id: GROUP, subscribed_topic_names: TOPIC }
            [Read G] => |r| r.error_code == 30;
            [Describe T] => |r| r.error_code == 29;
        share_fetch::ShareFetchRequest 2
            { group_id: GROUP, member_id: "m", topics: [{ topic_id: TOPIC_ID, partitions: [{}] }] }
            [Read G] => |r| r.error_code == 30;
            [Read T] => |r| r.responses[0].partitions[0].error_code == 29;
        share_acknowledge::ShareAcknowledgeRequest 2 {
            group_id: GROUP, member_id: "m", share_session_epoch: next_epoch(),
            topics: [{ topic_id: TOPIC_ID,
                       partitions: [{ acknowledgement_batches: [{ acknowledge_types: vec![1] }] }] }]
        }
            [Read T] => |r| r.responses[0].partitions[0].error_code == 29;
            [Read G] => |r| r.error_code == 30;
    }
}

#[tokio::test]
pub(super) async fn offsets() {
    let sole = coordinator();
    // Join (member epoch 0) and leave (-1), because offsets can be changed only once the last member has left.
    heartbeat(&sole.broker, 0).await;
    heartbeat(&sole.broker, -1).await;
    table! { &sole.broker;
        alter_share_group_offsets::AlterShareGroupOffsetsRequest 0
            { group_id: GROUP, topics: [{ topic_name: TOPIC, partitions: [{}] }] }
            [Read G] => |r| r.error_code == 30;
            [Read T] => |r| r.responses[0].partitions[0].error_code == 29;
        describe_share_group_offsets::DescribeShareGroupOffsetsRequest 1
            { groups: [{ group_id: GROUP, topics: [{ topic_name: TOPIC, partitions: vec![0] }] }] }
            [Describe G] => |r| r.groups[0].error_code == 30;
            [Describe T] => |r| r.groups[0].topics[0].partitions[0].error_code == 29;
        describe_share_group_offsets::DescribeShareGroupOffsetsRequest 1 { groups: [{ group_id: GROUP, topics: None }] }
            [Describe T] => |r| r.groups[0].error_code == 0 && r.groups[0].topics.is_empty();
        delete_share_group_offsets::DeleteShareGroupOffsetsRequest 0
            { group_id: GROUP, topics: [{ topic_name: TOPIC }] }
            [Delete G] => |r| r.error_code == 30;
            [Read T] => |r| r.responses[0].error_code == 29;
    }
}

#[tokio::test]
pub(super) async fn state() {
    let sole = coordinator();
    table! { &sole.broker;
        initialize_share_group_state::InitializeShareGroupStateRequest 0
            { group_id: GROUP, topics: [{ topic_id: TOPIC_ID, partitions: [{}] }] }
            [ClusterAction C] => |r| r.results[0].partitions[0].error_code == 31;
        read_share_group_state::ReadShareGroupStateRequest 0
            { group_id: GROUP, topics: [{ topic_id: TOPIC_ID, partitions: [{}] }] }
            [ClusterAction C] => |r| r.results[0].partitions[0].error_code == 31;
        write_share_group_state::WriteShareGroupStateRequest 1
            { group_id: GROUP, topics: [{ topic_id: TOPIC_ID, partitions: [{}] }] }
            [ClusterAction C] => |r| r.results[0].partitions[0].error_code == 31;
        read_share_group_state_summary::ReadShareGroupStateSummaryRequest 1
            { group_id: GROUP, topics: [{ topic_id: TOPIC_ID, partitions: [{}] }] }
            [ClusterAction C] => |r| r.results[0].partitions[0].error_code == 31;
        report_share_progress::ReportShareProgressRequest 0 {}
            [ClusterAction C] => |r| r.error_code == 31;
        delete_share_group_state::DeleteShareGroupStateRequest 0
            { group_id: GROUP, topics: [{ topic_id: TOPIC_ID, partitions: [{}] }] }
            [ClusterAction C] => |r| r.results[0].partitions[0].error_code == 31;
    }
}
