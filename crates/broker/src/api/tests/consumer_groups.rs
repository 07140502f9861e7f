//! Tests of consumer groups (KIP-848): when their APIs are offered, and per-group settings.

use raftsman_metadata::{ConfigResource, features};
use raftsman_protocol::messages::api_versions::ApiVersionsRequest;
use raftsman_protocol::messages::consumer_group_describe::ConsumerGroupDescribeRequest;
use raftsman_protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
};
use raftsman_protocol::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use raftsman_protocol::messages::describe_integrity::DescribeIntegrityRequest;
use raftsman_types::{ErrorCode, TopicId, Uuid};

use super::sole::{AT, SoleBroker};

const GROUP: &str = "readers";
const HEARTBEAT: i16 = 68;

fn coordinator() -> SoleBroker {
    let mut sole = SoleBroker::new(&[]);
    sole.support(features::SUPPORTED);
    sole.add_topic("__consumer_offsets", TopicId(Uuid([4; 16])));
    sole.finalize(features::GROUP_VERSION, 1);
    sole
}

/// Joins the group, retrying while its coordinator loads.
async fn join(sole: &SoleBroker) -> ConsumerGroupHeartbeatResponse {
    let request = ConsumerGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: "m".into(),
        rebalance_timeout_ms: 60_000,
        subscribed_topic_names: Some(vec!["orders".into()]),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    loop {
        let response = sole.broker.ask(&request, 1).await.unwrap();
        if ErrorCode::from_code(response.error_code) != ErrorCode::CoordinatorLoadInProgress {
            return response;
        }
        raftsman_env::task::yield_now().await;
    }
}

async fn offers_heartbeats(sole: &SoleBroker) -> bool {
    let request = ApiVersionsRequest {
        client_software_name: "test".into(),
        client_software_version: "1".into(),
        ..Default::default()
    };
    sole.broker.ask(&request, 4).await.unwrap().api_keys.iter().any(|api| api.api_key == HEARTBEAT)
}

#[tokio::test]
async fn consumer_groups_are_offered_once_finalized_and_known_to_every_broker() {
    let mut sole = coordinator();
    assert!(offers_heartbeats(&sole).await);
    let joined = join(&sole).await;
    assert_eq!((joined.error_code, joined.member_epoch), (0, 2), "{joined:?}");
    let given = joined.assignment.unwrap().topic_partitions.remove(0);
    assert_eq!((given.topic_id, given.partitions), (AT.topic_id.0, vec![0]));

    sole.support(&[("metadata.version", 30, 30)]);
    assert!(!offers_heartbeats(&sole).await);
    assert_eq!(join(&sole).await.error_code, ErrorCode::UnsupportedVersion.code());
    sole.support(features::SUPPORTED);
    sole.finalize(features::GROUP_VERSION, 0);
    assert!(!offers_heartbeats(&sole).await);
    let describe = ConsumerGroupDescribeRequest { group_ids: vec![GROUP.into()], ..Default::default() };
    let described = sole.broker.ask(&describe, 1).await.unwrap().groups.remove(0);
    assert_eq!(described.error_code, ErrorCode::UnsupportedVersion.code());
}

#[tokio::test]
async fn an_empty_group_has_its_last_subscription_only_for_clients_that_ask() {
    let sole = coordinator();
    assert_eq!(join(&sole).await.error_code, 0);
    let (group_id, member_id) = (GROUP.into(), "m".into());
    let leave = ConsumerGroupHeartbeatRequest { group_id, member_id, member_epoch: -1, ..Default::default() };
    assert_eq!(sole.broker.ask(&leave, 1).await.unwrap().error_code, 0);
    for (include_last_subscription, expected) in [(false, vec![]), (true, vec!["orders"])] {
        let group_ids = vec![GROUP.into()];
        let describe = ConsumerGroupDescribeRequest { group_ids, include_last_subscription, ..Default::default() };
        let described = sole.broker.ask(&describe, 1).await.unwrap().groups.remove(0);
        assert!(described.members.is_empty());
        assert_eq!(Vec::from_iter(described.last_subscription.iter().map(|topic| topic.as_str())), expected);
    }
}

#[tokio::test]
async fn a_group_has_settings_of_its_own() {
    let mut sole = coordinator();
    const KEY: &str = "consumer.heartbeat.interval.ms";
    sole.set_of(ConfigResource::group(GROUP), &[(KEY, "9000")]);
    let resource = DescribeConfigsResource { resource_type: 32, resource_name: GROUP.into(), configuration_keys: None };
    let request = DescribeConfigsRequest { resources: vec![resource], include_synonyms: true, ..Default::default() };
    let described = sole.broker.ask(&request, 4).await.unwrap().results.remove(0);
    let entry = described.configs.iter().find(|entry| entry.name == *KEY).unwrap();
    assert_eq!((entry.value.as_deref(), entry.config_source, entry.read_only), (Some("9000"), 8, false));
    assert_eq!(entry.synonyms.last().map(|synonym| &*synonym.name), Some("group.consumer.heartbeat.interval.ms"));
}

#[tokio::test]
async fn a_new_group_is_rejected_until_its_budget_is_raised() {
    const KEY: &str = "groups.max.bytes";
    let mut sole = coordinator();
    sole.set_of(ConfigResource::cluster(), &[(KEY, "0")]);
    let rejected = join(&sole).await;
    assert_eq!(rejected.error_code, ErrorCode::GroupMaxSizeReached.code());
    assert!(rejected.error_message.is_some_and(|message| message.contains(KEY)));
    assert!(sole.broker.state.services.budgets.status().iter().all(|budget| budget.client.is_none()));

    sole.set_of(ConfigResource::cluster(), &[(KEY, "100000")]);
    assert_eq!(join(&sole).await.error_code, 0);
    let described = sole.broker.ask(&DescribeIntegrityRequest::default(), 0).await.unwrap();
    let budget = described.budgets.iter().find(|budget| budget.setting == *KEY).unwrap();
    assert_eq!((budget.limit, budget.principal.as_str()), (100_000, "User:ANONYMOUS"));
    assert!(budget.used > 100);
}
