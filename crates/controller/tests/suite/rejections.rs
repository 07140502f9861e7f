//! Tests the authorization of forwarded requests by denying each required permission in turn.
//!
//! Each `table!` row has the permissions to deny, the request, and the expected rejection. If a row has several
//! permissions, holding any one of them is enough to be authorized. The error codes are Kafka's authorization failures:
//! 29 for topics, 30 for groups, 31 for the cluster. Each request is also sent by a caller without any permission.

use std::cell::RefCell;

use bytes::Bytes;
use raftsman_controller::decide::{ClusterSettings, KafkaRequest, KafkaResponse, Reply, Request};
use raftsman_metadata::Operation::{self, Alter, AlterConfigs, Create, Delete, Describe, DescribeConfigs, Read};
use raftsman_metadata::{Authorizer, AuthorizerSettings, Resource, RestoredTopic, TopicSource, features};
use raftsman_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use raftsman_protocol::messages::create_acls::CreateAclsRequest;
use raftsman_protocol::messages::create_partitions::{CreatePartitionsRequest, CreatePartitionsTopic};
use raftsman_protocol::messages::create_topics::CreateTopicsRequest;
use raftsman_protocol::messages::delete_acls::DeleteAclsRequest;
use raftsman_protocol::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use raftsman_protocol::messages::elect_leaders::{ElectLeadersRequest, TopicPartitions};
use raftsman_protocol::messages::unregister_broker::UnregisterBrokerRequest;
use raftsman_protocol::messages::unregister_controller::UnregisterControllerRequest;
use raftsman_protocol::messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};
use raftsman_protocol::messages::{alter_configs, incremental_alter_configs};
use raftsman_protocol::{ApiKey, Writer};
use raftsman_types::{TopicId, Uuid};

use crate::acls::{of_topic, reading};
use crate::deleted_topics::{delete, with_source};
use crate::support::users::{alter_users, create_token, expire_token, renew_token, with_tokens};
use crate::support::{World, alter_quotas, new_topic};
use crate::users::issue;

/// The user as whom [`World::forwarded`] sends requests.
const CLIENT: &str = "alice";

const C: Resource<'static> = Resource::Cluster;
const T: Resource<'static> = Resource::Topic("orders");
/// A topic that does not exist.
const M: Resource<'static> = Resource::Topic("missing");
const G: Resource<'static> = Resource::Group("readers");

type Right = (Operation, Resource<'static>);

/// Creates a cluster with two brokers and the topic `orders`, which has one replica.
fn world() -> World {
    let mut world = World::new(ClusterSettings::default());
    world.start(1).start(2);
    world.run(&world.create_topic(new_topic("orders", 1, 1, &[]), false));
    world
}

/// Runs a request against an authorizer that denies `user` the permissions in `denied`. Returns the response, and
/// whether the request produced records.
fn decide(world: &mut World, user: &'static str, denied: &[Right], request: &Request) -> (KafkaResponse, bool) {
    world.authorizer = Authorizer::standard(AuthorizerSettings::default());
    world.image.allow_all_but(user, denied);
    let outcome = world.decide(request);
    let Reply::Forwarded(Ok(response)) = outcome.reply else { panic!("{:?}", outcome.reply) };
    (response, !outcome.entries.is_empty())
}

/// Checks that the request is denied, and writes no records, if the client lacks all `permissions`. Also checks that
/// the request is allowed if the client keeps any one of them, or if they are denied only to another user.
fn check(world: &mut World, permissions: &[Right], request: &Request, is_rejection: fn(&KafkaResponse) -> bool) {
    let (response, has_records) = decide(world, CLIENT, permissions, request);
    assert!(is_rejection(&response) && !has_records, "without {permissions:?}: {response:?}, records: {has_records}");
    let (response, _) = decide(world, "bob", permissions, request);
    assert!(!is_rejection(&response), "{permissions:?} are denied to another user: {response:?}");
    for kept in permissions {
        let denied: Vec<Right> = permissions.iter().copied().filter(|right| right != kept).collect();
        let (response, _) = decide(world, CLIENT, &denied, request);
        assert!(!is_rejection(&response), "with {kept:?}: {response:?}");
    }
}

thread_local! {
    /// The APIs that `walk` has tested on this thread.
    static WALKED: RefCell<Vec<ApiKey>> = const { RefCell::new(Vec::new()) };
}

/// Sends a request as a caller without any permission, in every version that can encode it. Checks that no records are
/// written, and that the response does not reveal whether the topic `orders` exists.
fn walk<R: raftsman_protocol::Request>(world: &mut World, request: &R) {
    WALKED.with_borrow_mut(|walked| walked.push(R::KEY));
    world.authorizer = Authorizer::standard(AuthorizerSettings::default());
    world.image.acls = Default::default();
    for version in R::VERSIONS {
        let mut writer = Writer::new();
        if request.encode(&mut writer, version).is_err() {
            continue;
        }
        let body = writer.into_bytes();
        let [existing, missing] = [b"orders", b"ordeal"].map(|name| {
            let mut named = body.to_vec();
            for at in (0..body.len()).filter(|at| body[*at..].starts_with(b"orders")) {
                named[at..at + name.len()].copy_from_slice(name);
            }
            let request = KafkaRequest::decode(R::KEY.code(), version, named.into()).unwrap().unwrap();
            let request = world.forwarded(version, request);
            let outcome = world.decide(&request);
            assert!(outcome.entries.is_empty(), "{request:?}");
            format!("{:?}", outcome.reply)
        });
        assert_eq!(existing.replace("orders", "ordeal"), missing, "version {version}");
    }
}

#[test]
fn every_forwarded_api_is_walked() {
    topics();
    settings();
    cluster();
    users_and_tokens();
    let is_served = |key: &ApiKey| {
        (0..8).any(|version| !matches!(KafkaRequest::decode(key.code(), version, Bytes::new()), Ok(None)))
    };
    let walked = WALKED.take();
    let left_out: Vec<_> = ApiKey::ALL.iter().filter(|key| is_served(key) && !walked.contains(key)).collect();
    assert!(left_out.is_empty(), "{left_out:?}");
}

macro_rules! table {
    ($world:ident; $($permissions:expr, $api:ident $version:literal $request:expr => |$r:ident| $is_rejection:expr;)+) => {$(
        let request = $request;
        walk(&mut $world, &request);
        let request = $world.forwarded($version, KafkaRequest::$api(request));
        check(&mut $world, &$permissions, &request, |response| matches!(response, KafkaResponse::$api($r) if $is_rejection));
    )+};
}

#[test]
fn topics_that_do_not_begin_empty() {
    let mut world = world();
    let deleted = TopicSource::Deleted(world.at("orders", 0).topic_id);
    delete(&mut world, "orders");
    let restored = RestoredTopic { topic_id: TopicId(Uuid([1; 16])), next_producer_id: 0, partitions: Vec::new() };
    let create =
        |name, source| CreateTopicsRequest { topics: vec![with_source(name, 1, &[], source)], ..Default::default() };
    let restored = TopicSource::Backup(restored);
    table! { world;
        [(Create, C), (Create, T)], CreateTopics 7 create("orders", &deleted) => |r| r.topics[0].error_code == 29;
        [(Delete, C), (Delete, T)], CreateTopics 7 create("orders", &deleted) => |r| r.topics[0].error_code == 29;
        [(Read, T)], CreateTopics 7 create("missing", &deleted) => |r| r.topics[0].error_code == 29;
        [(Alter, C)], CreateTopics 7 create("missing", &restored) => |r| r.topics[0].error_code == 31;
    }
}

#[test]
fn topics() {
    let mut world = world();
    let create = CreateTopicsRequest { topics: vec![new_topic("missing", 1, 1, &[])], ..Default::default() };
    let grown = CreatePartitionsTopic { name: "orders".into(), count: 2, assignments: None };
    let grow = CreatePartitionsRequest { topics: vec![grown], ..Default::default() };
    let delete = |topic| DeleteTopicsRequest { topics: vec![topic], ..Default::default() };
    let by_name = |name: &'static str| delete(DeleteTopicState { name: Some(name.into()), topic_id: Uuid::ZERO });
    let topic_id = world.at("orders", 0).topic_id.0;
    let by_id = || delete(DeleteTopicState { name: None, topic_id });
    table! { world;
        [(Create, C), (Create, M)], CreateTopics 7 create => |r| r.topics[0].error_code == 29;
        [(Alter, T)], CreatePartitions 3 grow => |r| r.results[0].error_code == 29;
        [(Delete, C), (Delete, T)], DeleteTopics 6 by_name("orders")
            => |r| r.responses[0].error_code == 29 && r.responses[0].topic_id.is_zero();
        [(Delete, C), (Describe, T)], DeleteTopics 6 by_name("orders")
            => |r| r.responses[0].error_code == 29 && r.responses[0].topic_id.is_zero();
        [(Delete, C), (Describe, M)], DeleteTopics 6 by_name("missing") => |r| r.responses[0].error_code == 29;
        [(Delete, C), (Delete, T)], DeleteTopics 6 by_id()
            => |r| r.responses[0].error_code == 29 && r.responses[0].name.is_some();
        [(Delete, C), (Delete, T), (Describe, T)], DeleteTopics 6 by_id()
            => |r| r.responses[0].error_code == 29 && r.responses[0].name.is_none();
    }
    // Invalid requests, such as one that names a topic twice, must not reveal whether the topic exists either.
    for once in [by_name("orders"), by_id()] {
        walk(
            &mut world,
            &DeleteTopicsRequest { topics: [once.topics.clone(), once.topics].concat(), ..Default::default() },
        );
    }
    walk(&mut world, &DeleteTopicsRequest { topic_names: vec!["orders".into()], ..Default::default() });
    walk(&mut world, &CreateTopicsRequest { topics: vec![new_topic("orders", 1, 1, &[])], ..Default::default() });
}

#[test]
fn a_topic_is_created_without_showing_settings_that_may_not_be_described() {
    let mut world = world();
    let request = world.create_topic(new_topic("missing", 1, 1, &[]), false);
    for (user, code, shows_settings) in [(CLIENT, 29, false), ("bob", 0, true)] {
        let (response, has_records) = decide(&mut world, user, &[(DescribeConfigs, M)], &request);
        let KafkaResponse::CreateTopics(response) = response else { panic!("{response:?}") };
        let topic = &response.topics[0];
        assert_eq!((topic.error_code, has_records), (0, true));
        assert_eq!((topic.topic_config_error_code, topic.configs.is_some()), (code, shows_settings));
    }
}

#[test]
fn settings() {
    let mut world = world();
    let set = |resource_type, name: &'static str, key: &'static str| {
        use incremental_alter_configs::{AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest};
        let configs = vec![AlterableConfig { name: key.into(), config_operation: 0, value: Some("9000".into()) }];
        let resources = vec![AlterConfigsResource { resource_type, resource_name: name.into(), configs }];
        IncrementalAlterConfigsRequest { resources, validate_only: false }
    };
    let replace = |resource_type, name: &'static str, key: &'static str| {
        use alter_configs::{AlterConfigsRequest, AlterConfigsResource, AlterableConfig};
        let configs = vec![AlterableConfig { name: key.into(), value: Some("9000".into()) }];
        let resources = vec![AlterConfigsResource { resource_type, resource_name: name.into(), configs }];
        AlterConfigsRequest { resources, validate_only: false }
    };
    let dead_letters = "errors.deadletterqueue.topic.name";
    let write = (Operation::Write, Resource::Topic("9000"));
    table! { world;
        [(AlterConfigs, T)], AlterConfigs 2 replace(2, "orders", "retention.ms") => |r| r.responses[0].error_code == 29;
        [(AlterConfigs, C)], AlterConfigs 2 replace(4, "", "log.retention.ms") => |r| r.responses[0].error_code == 31;
        [(AlterConfigs, T)], IncrementalAlterConfigs 1 set(2, "orders", "retention.ms")
            => |r| r.responses[0].error_code == 29;
        [(AlterConfigs, C)], IncrementalAlterConfigs 1 set(4, "", "log.retention.ms")
            => |r| r.responses[0].error_code == 31;
        [(AlterConfigs, T)], IncrementalAlterConfigs 1 set(2, "orders", "no.such.setting")
            => |r| r.responses[0].error_code == 29;
        [(AlterConfigs, C)], IncrementalAlterConfigs 1 set(16, "metrics", "interval.ms")
            => |r| r.responses[0].error_code == 31;
        [(AlterConfigs, G)], IncrementalAlterConfigs 1 set(32, "readers", "consumer.heartbeat.interval.ms")
            => |r| r.responses[0].error_code == 30;
        [write], AlterConfigs 2 replace(32, "readers", dead_letters) => |r| r.responses[0].error_code == 29;
        [write], IncrementalAlterConfigs 1 set(32, "readers", dead_letters) => |r| r.responses[0].error_code == 29;
    }
    world.image.allow_all_but(CLIENT, &[]);
    world.run(&world.forwarded(1, KafkaRequest::IncrementalAlterConfigs(set(32, "readers", dead_letters))));
    for key in [dead_letters, "share.heartbeat.interval.ms"] {
        let request = world.forwarded(1, KafkaRequest::IncrementalAlterConfigs(set(32, "readers", key)));
        let (response, _) = decide(&mut world, CLIENT, &[write], &request);
        let is_allowed =
            matches!(&response, KafkaResponse::IncrementalAlterConfigs(r) if r.responses[0].error_code == 0);
        assert!(is_allowed, "an existing dead-letter topic needs no permission: {response:?}");
    }
}

#[test]
fn cluster() {
    let mut world = world();
    let partitions = vec![ReassignablePartition { partition_index: 0, replicas: Some(vec![1, 2]) }];
    let topics = vec![ReassignableTopic { name: "orders".into(), partitions }];
    let reassign = AlterPartitionReassignmentsRequest { topics, ..Default::default() };
    let topic_partitions = Some(vec![TopicPartitions { topic: "orders".into(), partitions: vec![0] }]);
    let elect = ElectLeadersRequest { topic_partitions, ..Default::default() };
    let downgrade = FeatureUpdateKey { feature: features::GROUP_VERSION.into(), upgrade_type: 2, ..Default::default() };
    let update = UpdateFeaturesRequest { feature_updates: vec![downgrade], ..Default::default() };
    table! { world;
        [(Alter, C)], AlterPartitionReassignments 1 reassign
            => |r| r.error_code == 31 && r.responses[0].partitions[0].error_code == 31;
        [(Alter, C)], ElectLeaders 2 elect
            => |r| r.error_code == 31 && r.replica_election_results[0].partition_result[0].error_code == 31;
        [(AlterConfigs, C)], AlterClientQuotas 1 alter_quotas(&[(&[("user", None)], &[("request_percentage", Some(1.0))])])
            => |r| r.entries[0].error_code == 31;
        [(Alter, C)], UpdateFeatures 2 update => |r| r.error_code == 31;
        [(Alter, C)], CreateAcls 3 CreateAclsRequest { creations: vec![reading("t")] } => |r| r.results[0].error_code == 31;
        [(Alter, C)], DeleteAcls 3 DeleteAclsRequest { filters: vec![of_topic(None)] }
            => |r| r.filter_results[0].error_code == 31 && r.filter_results[0].matching_acls.is_empty();
        [(Alter, C)], AlterLink 0 crate::links::request("create", &[]) => |r| r.error_code == 31;
        [(Operation::ClusterAction, C)], AlterLink 0 crate::links::request("sync", &[]) => |r| r.error_code == 31;
        [(Alter, C)], AlterMaintenance 0 crate::maintenance::request("start", 2) => |r| r.error_code == 31;
        [(Alter, C)], AlterMaintenance 0 crate::maintenance::request("stop", 2) => |r| r.error_code == 31;
        [(Alter, C)], UnregisterController 0 UnregisterControllerRequest { controller_id: 2 } => |r| r.error_code == 31;
        [(Alter, C)], UnregisterBroker 0 UnregisterBrokerRequest { broker_id: 2 } => |r| r.error_code == 31;
    }
}

#[test]
fn users_and_tokens() {
    let mut world = world();
    world.settings = with_tokens();
    let of_ann = issue(&mut world, create_token(None, &[], -1));
    let of_others = [
        create_token(Some("User:bob"), &[], -1),
        renew_token(&of_ann, 1),
        expire_token(&of_ann, -1),
        alter_users(&[("missing", 1)], &[("ann", 1, 4096)]),
    ];
    for request in of_others {
        match request {
            KafkaRequest::CreateDelegationToken(request) => walk(&mut world, &request),
            KafkaRequest::RenewDelegationToken(request) => walk(&mut world, &request),
            KafkaRequest::ExpireDelegationToken(request) => walk(&mut world, &request),
            KafkaRequest::AlterUserScramCredentials(request) => walk(&mut world, &request),
            other => panic!("{other:?}"),
        }
    }
    let for_bob = (Operation::CreateTokens, Resource::User("User:bob"));
    let request = world.forwarded(3, create_token(Some("User:bob"), &[], -1));
    check(
        &mut world,
        &[for_bob],
        &request,
        |r| matches!(r, KafkaResponse::CreateDelegationToken(r) if r.error_code == 65),
    );
    let request = world.forwarded(0, alter_users(&[("missing", 1)], &[("ann", 1, 4096)]));
    check(
        &mut world,
        &[(Alter, C)],
        &request,
        |response| matches!(response, KafkaResponse::AlterUserScramCredentials(r) if r.results.iter().all(|u| u.error_code == 31)),
    );
}
