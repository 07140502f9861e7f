//! Requests about the cluster and about settings, at brokers and at controllers.

use raftsman_conditions::Condition;
use raftsman_conditions::table::{NO_WORKERS, SETTING_IGNORED};
use raftsman_env::time::Instant;

use raftsman_net::{Dispatcher, Peer};

use super::*;
use crate::api::controllers::{ControllerApis, ControllerNode};

#[tokio::test]
pub(super) async fn cluster() {
    let sole = coordinator();
    let conditions = &sole.broker.state.services.conditions;
    conditions.raise("", Condition::new(&NO_WORKERS, "queue").naming_topic(TOPIC).naming_group(GROUP));
    conditions.raise("", Condition::new(&SETTING_IGNORED, "value"));
    table! { &sole.broker;
        describe_integrity::DescribeIntegrityRequest 0 { conditions_timeout_ms: 60_000 }
            [Describe T] => |r| r.conditions.iter().all(|it| it.message != "queue" && it.topics.is_empty());
            [Describe G] => |r| r.conditions.iter().all(|it| it.message != "queue" && it.groups.is_empty());
            [DescribeConfigs C] => |r| r.conditions.iter().all(|it| it.message != "value");
        alter_replica_log_dirs::AlterReplicaLogDirsRequest 2
            { dirs: [{ path: "/no/such/directory", topics: [{ name: TOPIC, partitions: vec![0] }] }] }
            [Alter C] => |r| r.results[0].partitions[0].error_code == 31;
        describe_acls::DescribeAclsRequest 3 {}
            [Describe C] => |r| r.error_code == 31;
        describe_client_quotas::DescribeClientQuotasRequest 1 {}
            [DescribeConfigs C] => |r| r.error_code == 31;
        describe_cluster::DescribeClusterRequest 2 { include_cluster_authorized_operations: true }
            [Describe C] => |r| (r.error_code, r.brokers.len(), r.cluster_authorized_operations) == (0, 1, 0);
            [Alter C] => |r| lacks_only(r.cluster_authorized_operations, Operation::Alter, C);
        describe_log_dirs::DescribeLogDirsRequest 4 {}
            [Describe C] => |r| r.error_code == 31 && r.results.is_empty();
        describe_quorum::DescribeQuorumRequest 2 {}
            [Describe C] => |r| r.error_code == 31;
        describe_user_scram_credentials::DescribeUserScramCredentialsRequest 0 {}
            [Describe C] => |r| r.error_code == 31;
        list_partition_reassignments::ListPartitionReassignmentsRequest 0 {}
            [Describe C] => |r| r.error_code == 31;
        metadata::MetadataRequest 10 { include_cluster_authorized_operations: true }
            [Describe C] => |r| r.cluster_authorized_operations == 0;
            [Alter C] => |r| lacks_only(r.cluster_authorized_operations, Operation::Alter, C);
    }
}

#[tokio::test]
pub(super) async fn settings() {
    let sole = coordinator();
    table! { &sole.broker;
        describe_configs::DescribeConfigsRequest 4 { resources: [{ resource_type: 2, resource_name: TOPIC }] }
            [DescribeConfigs T] => |r| r.results[0].error_code == 29 && r.results[0].configs.is_empty();
        describe_configs::DescribeConfigsRequest 4 { resources: [{ resource_type: 4, resource_name: "1" }] }
            [DescribeConfigs C] => |r| r.results[0].error_code == 31 && r.results[0].configs.is_empty();
        describe_configs::DescribeConfigsRequest 4 { resources: [{ resource_type: 8, resource_name: "1" }] }
            [DescribeConfigs C] => |r| r.results[0].error_code == 31;
        describe_configs::DescribeConfigsRequest 4 { resources: [{ resource_type: 16, resource_name: "metrics" }] }
            [DescribeConfigs C] => |r| r.results[0].error_code == 31;
        describe_configs::DescribeConfigsRequest 4 { resources: [{ resource_type: 32, resource_name: GROUP }] }
            [DescribeConfigs G] => |r| r.results[0].error_code == 30;
        incremental_alter_configs::IncrementalAlterConfigsRequest 1
            { resources: [{ resource_type: 8, resource_name: "1" }], validate_only: true }
            [AlterConfigs C] => |r| r.responses[0].error_code == 31;
        incremental_alter_configs::IncrementalAlterConfigsRequest 1 {
            resources: [{ resource_type: 4, resource_name: "1", configs: [{ name: "cordoned.log.dirs", value: "/no" }] }]
        }
            [AlterConfigs C] => |r| r.responses[0].error_code == 31;
        list_config_resources::ListConfigResourcesRequest 1 {}
            [DescribeConfigs C] => |r| r.error_code == 31 && r.config_resources.is_empty();
    }
}

#[tokio::test]
async fn only_the_address_of_the_registry_needs_no_permission() {
    const KEY: &str = "schema.registry.listener";
    let sole = coordinator();
    deny(&sole.broker, CLIENT, &[(Operation::DescribeConfigs, C)]);
    for (resource_type, keys, error_code) in [
        (4, &[KEY][..], 0),
        (4, &[KEY, "log.dirs"], 31),
        (4, &["log.dirs"], 31),
        (4, &[], 31),
        (8, &[KEY], 31),
        (16, &[KEY], 31),
    ] {
        let mut request = message!(describe_configs::DescribeConfigsRequest { resources: [{ resource_name: "1" }] });
        request.resources[0].resource_type = resource_type;
        request.resources[0].configuration_keys = Some(keys.iter().copied().map(Str::from).collect());
        let response = sole.broker.ask(&request, 4).await.unwrap();
        let names = Vec::from_iter(response.results[0].configs.iter().map(|entry| entry.name.as_str()));
        let expected = if error_code == 0 { vec![KEY] } else { Vec::new() };
        assert_eq!((response.results[0].error_code, names), (error_code, expected), "{resource_type} {keys:?}");
    }
}

#[tokio::test]
pub(super) async fn at_a_controller() {
    let broker = coordinator().broker;
    let node = ControllerNode::new(
        (*broker.state.config).clone(),
        broker.state.services.clone(),
        broker.state.metadata.clone(),
    );
    let address = "127.0.0.1:5000".parse().unwrap();
    let peer = Peer::new("CONTROLLER".into(), address, address.ip(), Instant::now());
    *broker.client.lock() = ControllerApis::new(Arc::new(node)).connected(&Arc::new(peer));
    table! { &broker;
        describe_cluster::DescribeClusterRequest 2 { endpoint_type: 2 }
            [Alter C] => |r| r.error_code == 31;
        incremental_alter_configs::IncrementalAlterConfigsRequest 1
            { resources: [{ resource_type: 8, resource_name: "1" }], validate_only: true }
            [ClusterAction C] => |r| r.responses[0].error_code == 31;
    }
}

#[tokio::test]
pub(super) async fn clients() {
    let sole = coordinator();
    deny(&sole.broker, CLIENT, &[(Operation::Write, T), (Operation::Write, X)]);
    let produce =
        message!(produce::ProduceRequest { acks: 1_i16, topic_data: [{ name: TOPIC, partition_data: [{}] }] });
    sole.broker.ask(&produce, 9).await.unwrap();
    sole.broker.ask(&message!(end_txn::EndTxnRequest { transactional_id: TRANSACTION }), 3).await.unwrap();
    sole.broker.ask(&message!(heartbeat::HeartbeatRequest { group_id: GROUP }), 4).await.unwrap();
    table! { &sole.broker;
        describe_clients::DescribeClientsRequest 0 {}
            [Describe T] => |r| !format!("{r:?}").contains(TOPIC);
            [Describe G] => |r| !format!("{r:?}").contains(GROUP);
            [Describe X] => |r| !format!("{r:?}").contains(TRANSACTION);
            [Describe C] => |r| r.error_code == 31;
    }
}

#[tokio::test]
pub(super) async fn links() {
    let mut sole = coordinator();
    sole.set_mirror(raftsman_metadata::LinkState::Promoted);
    table! { &sole.broker;
        alter_link::AlterLinkRequest 0 { name: "old", action: "pause" }
            [Alter C] => |r| r.error_code == 31;
        alter_link::AlterLinkRequest 0 { name: "old", action: "rewind", topics: TOPIC }
            [Describe T] => |r| r.error_code == 29;
        describe_quarantine::DescribeQuarantineRequest 0 { topic: TOPIC }
            [Describe C] => |r| r.error_code == 31;
            [Describe T] => |r| r.error_code == 29;
        read_quarantine::ReadQuarantineRequest 0 { topic: TOPIC }
            [Alter C] => |r| r.error_code == 31;
            [Read T] => |r| r.error_code == 29;
        commit_link_offsets::CommitLinkOffsetsRequest 0 {}
            [ClusterAction C] => |r| r.error_code == 31;
        resume_deletion::ResumeDeletionRequest 0 { validate_only: true }
            [Describe C] => |r| r.error_code == 31;
        skip_corrupt_records::SkipCorruptRecordsRequest 0 {}
            [Alter C] => |r| r.error_code == 31;
        resume_deletion::ResumeDeletionRequest 0 {}
            [Alter C] => |r| r.error_code == 31;
        describe_integrity::DescribeIntegrityRequest 0 { counts_hidden_topics: true }
            [Describe C] => |r| r.error_code == 31;
            [Describe T] => |r| r.hidden_topics > 0;
        verify_replicas::VerifyReplicasRequest 0 {}
            [Alter C] => |r| r.error_code == 31;
        describe_links::DescribeLinksRequest 0 { is_local: true }
            [ClusterAction C] => |r| r.error_code == 31;
        describe_links::DescribeLinksRequest 0 { includes_deleted: true }
            [Describe C] => |r| r.error_code == 31;
            [Describe T] => |r| r.links[0].topics.is_empty();
    }
}
