//! Tests of the requests that Kafka's tools and consoles send, other than those for topics and groups.

use raftsman_metadata::{MetadataRecord, PartitionChange};
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_acls::DescribeAclsRequest;
use raftsman_protocol::messages::describe_client_quotas::{ComponentData, DescribeClientQuotasRequest};
use raftsman_protocol::messages::describe_producers::{
    DescribeProducersRequest, DescribeProducersTopic, DescribedProducersPartition,
};
use raftsman_protocol::messages::describe_quorum::{
    DescribeQuorumPartition, DescribeQuorumRequest, DescribeQuorumTopic,
};
use raftsman_protocol::messages::describe_user_scram_credentials::{DescribeUserScramCredentialsRequest, UserName};
use raftsman_protocol::messages::list_config_resources::ListConfigResourcesRequest;
use raftsman_protocol::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsTopics,
};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{BrokerId, ErrorCode, LeaderEpoch, ProducerEpoch, ProducerId};

use super::sole::{SoleBroker, now_ms};
use super::{ORDERS, TestBroker, cluster};
use crate::config::BrokerConfig;

#[tokio::test]
async fn resources_with_settings_are_listed_by_type() {
    let broker = TestBroker::of_cluster();
    let list = async |types: &[i8], version| {
        let request = ListConfigResourcesRequest { resource_types: types.to_vec() };
        let response = broker.ask(&request, version).await.unwrap();
        let listed = response.config_resources.iter().map(|r| (r.resource_type, r.resource_name.to_string()));
        (response.error_code, listed.collect::<Vec<_>>())
    };
    let named = |code: i8, names: &[&str]| names.iter().map(|name| (code, (*name).to_owned())).collect::<Vec<_>>();
    let topics = named(2, &["__consumer_offsets", "orders"]);
    // Only brokers 1 and 2 are listed, because broker 3 is fenced and broker 4 lacks the client's listener.
    let (brokers, loggers) = (named(4, &["1", "2"]), named(8, &["1", "2"]));
    assert_eq!(list(&[], 1).await, (0, [&topics[..], &brokers, &loggers].concat()));
    assert_eq!(list(&[4, 2], 1).await, (0, [&topics[..], &brokers].concat()));
    assert_eq!(list(&[16, 32], 1).await, (0, vec![]));
    assert_eq!(list(&[], 0).await, (0, vec![]), "only client metrics");
    assert_eq!(list(&[2, 3], 1).await, (ErrorCode::UnsupportedVersion.code(), vec![]));
}

#[tokio::test]
async fn replicas_that_move_are_listed() {
    let mut image = cluster();
    for (partition, adding) in [(0, 3), (1, 4)] {
        let adding_replicas = Some(vec![BrokerId(adding)]);
        let directories = Some(vec![raftsman_types::DirectoryId::ZERO; 3]);
        let change =
            PartitionChange { topic_id: ORDERS, partition, adding_replicas, directories, ..Default::default() };
        image.replay_record(&MetadataRecord::ChangePartition(change));
    }
    let moving = TestBroker::new(image, BrokerConfig { node_id: BrokerId(1), ..BrokerConfig::default() });
    let still = TestBroker::of_cluster();
    let list = async |broker: &TestBroker, partitions: Option<&[i32]>| {
        let topic = |indexes: &[i32]| ListPartitionReassignmentsTopics {
            name: Str::from("orders"),
            partition_indexes: indexes.to_vec(),
        };
        let topics = partitions.map(|indexes| vec![topic(indexes)]);
        let response =
            broker.ask(&ListPartitionReassignmentsRequest { topics, ..Default::default() }, 0).await.unwrap();
        assert_eq!(response.error_code, 0);
        let partitions = response.topics.into_iter().flat_map(|topic| topic.partitions);
        partitions.map(|p| (p.partition_index, p.replicas, p.adding_replicas)).collect::<Vec<_>>()
    };
    let (first, second) = ((0, vec![1, 2, 3], vec![3]), (1, vec![1, 2, 3], vec![4]));
    assert_eq!(list(&moving, None).await, [first, second.clone()]);
    assert_eq!(list(&moving, Some(&[1, 2, 77])).await, [second]);
    assert_eq!(list(&still, None).await, []);
}

#[tokio::test]
async fn a_replica_tells_of_its_producers() {
    let sole = SoleBroker::new(&[]);
    for sequence in [0, 1] {
        let mut batch = BatchBuilder::new(Compression::None).producer(ProducerId(7), ProducerEpoch(3), sequence);
        batch.append(now_ms(), None, Some(b"a"), &[]);
        assert_eq!(sole.produce(batch.build(0, LeaderEpoch::NONE), 9).await.error_code, 0);
    }
    let describe = async |name: &str, partition_indexes: Vec<i32>| -> Vec<DescribedProducersPartition> {
        let topics = vec![DescribeProducersTopic { name: Str::copy_from(name), partition_indexes }; 2];
        let response = sole.broker.ask(&DescribeProducersRequest { topics }, 0).await.unwrap();
        response.topics.into_iter().flat_map(|topic| topic.partitions).collect()
    };
    let described = describe("orders", vec![0, 0]).await;
    assert_eq!((described.len(), described[0].error_code), (1, 0), "a duplicate partition is described once");
    let [producer] = &described[0].active_producers[..] else { panic!("{described:?}") };
    assert_eq!((producer.producer_id, producer.producer_epoch, producer.last_sequence), (7, 3, 1));
    assert_eq!((producer.coordinator_epoch, producer.current_txn_start_offset), (-1, -1));
    assert!((now_ms() - 60_000..=now_ms()).contains(&producer.last_timestamp));
    for (name, partition, code) in [
        ("orders", 1, ErrorCode::UnknownTopicOrPartition),
        ("gone", 0, ErrorCode::UnknownTopicOrPartition),
        ("no/name", 0, ErrorCode::InvalidTopicException),
    ] {
        assert_eq!(describe(name, vec![partition]).await[0].error_code, code.code(), "{name}-{partition}");
    }
}

#[tokio::test]
async fn without_an_authorizer_there_are_no_acls_and_without_credentials_no_users() {
    let broker = TestBroker::of_cluster();
    for version in 0..=3 {
        let response = broker.ask(&DescribeAclsRequest::default(), version).await.unwrap();
        assert_eq!(response.error_code, ErrorCode::SecurityDisabled.code());
    }
    let describe = async |names: Option<&[&str]>| {
        let user = |name: &&str| UserName { name: Str::copy_from(name) };
        let users = names.map(|names| names.iter().map(user).collect());
        let response = broker.ask(&DescribeUserScramCredentialsRequest { users }, 0).await.unwrap();
        assert_eq!(response.error_code, 0);
        response.results.iter().map(|user| (user.user.to_string(), user.error_code)).collect::<Vec<_>>()
    };
    assert_eq!(describe(None).await, []);
    assert_eq!(describe(Some(&[])).await, []);
    let (missing, twice) = (ErrorCode::ResourceNotFound.code(), ErrorCode::DuplicateResource.code());
    let expected = [("ann".to_owned(), twice), ("bob".to_owned(), missing)];
    assert_eq!(describe(Some(&["ann", "bob", "ann"])).await, expected);
}

#[tokio::test]
async fn a_filter_of_quotas_is_checked() {
    let broker = TestBroker::of_cluster();
    let component = |entity_type: &str, match_type, name: Option<&str>| ComponentData {
        entity_type: Str::copy_from(entity_type),
        match_type,
        r#match: name.map(Str::copy_from),
    };
    let (invalid, unsupported) = (ErrorCode::InvalidRequest.code(), ErrorCode::UnsupportedVersion.code());
    for (components, code) in [
        (vec![], 0),
        (vec![component("user", 0, Some("ann")), component("client-id", 1, None)], 0),
        (vec![component("ip", 2, None)], 0),
        (vec![component("", 2, None)], invalid),
        (vec![component("user", 2, None), component("user", 1, None)], invalid),
        (vec![component("user", 0, None)], invalid),
        (vec![component("user", 1, Some("ann"))], invalid),
        (vec![component("user", 3, None)], invalid),
        (vec![component("user", 2, None), component("ip", 2, None)], invalid),
        (vec![component("group", 2, None)], unsupported),
    ] {
        for version in 0..=1 {
            let request = DescribeClientQuotasRequest { components: components.clone(), strict: false };
            let response = broker.ask(&request, version).await.unwrap();
            assert_eq!(response.error_code, code, "{components:?}: {:?}", response.error_message);
            assert_eq!(response.entries, (code == 0).then(Vec::new));
        }
    }
}

#[tokio::test]
async fn only_the_metadata_has_a_quorum() {
    let broker = TestBroker::of_cluster();
    for (topic_name, partition_index) in [("orders", 0), ("__cluster_metadata", 1)] {
        let partitions = vec![DescribeQuorumPartition { partition_index }];
        let topics = vec![DescribeQuorumTopic { topic_name: Str::from(topic_name), partitions }];
        let response = broker.ask(&DescribeQuorumRequest { topics }, 2).await.unwrap();
        let partition = &response.topics[0].partitions[0];
        let expected = (partition_index, ErrorCode::UnknownTopicOrPartition.code());
        assert_eq!((partition.partition_index, partition.error_code), expected);
    }
}
