//! Tests of CreateAcls, DeleteAcls and UnregisterController.

use raftsman_controller::decide::{ClusterSettings, KafkaRequest, KafkaResponse, Outcome, Reply};
use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;
use raftsman_metadata::{AclFilter, Authorizer, AuthorizerSettings};
use raftsman_protocol::Str;
use raftsman_protocol::messages::create_acls::{AclCreation, CreateAclsRequest};
use raftsman_protocol::messages::delete_acls::{DeleteAclsFilter, DeleteAclsRequest};
use raftsman_protocol::messages::unregister_controller::UnregisterControllerRequest;
use raftsman_types::BrokerId;

use crate::support::{World, text};

fn world() -> World {
    let mut world = World::new(ClusterSettings::default());
    world.authorizer =
        Authorizer::standard(AuthorizerSettings { super_users: ["alice".into()].into(), ..Default::default() });
    world
}

/// Builds an ACL that allows bob to read `topic`.
pub fn reading(topic: &str) -> AclCreation {
    AclCreation {
        resource_type: 2,
        resource_name: Str::copy_from(topic),
        resource_pattern_type: 3,
        principal: "User:bob".into(),
        host: "*".into(),
        operation: 3,
        permission_type: 3,
    }
}

pub fn of_topic(topic: Option<&str>) -> DeleteAclsFilter {
    DeleteAclsFilter {
        resource_type_filter: 2,
        resource_name_filter: topic.map(Str::copy_from),
        pattern_type_filter: AclFilter::ANY,
        principal_filter: None,
        host_filter: None,
        operation: AclFilter::ANY,
        permission_type: AclFilter::ANY,
    }
}

fn create(world: &mut World, creations: Vec<AclCreation>) -> Outcome {
    world.run(&world.forwarded(3, KafkaRequest::CreateAcls(CreateAclsRequest { creations })))
}

/// Sends DeleteAcls, and returns the error code and the number of matching ACLs for each filter.
fn delete(world: &mut World, filters: Vec<DeleteAclsFilter>) -> Vec<(i16, usize)> {
    let outcome = world.run(&world.forwarded(3, KafkaRequest::DeleteAcls(DeleteAclsRequest { filters })));
    let Reply::Forwarded(Ok(KafkaResponse::DeleteAcls(response))) = outcome.reply else { panic!("{outcome:?}") };
    response.filter_results.iter().map(|result| (result.error_code, result.matching_acls.len())).collect()
}

#[test]
fn invalid_acls_are_rejected_one_by_one_and_equal_ones_are_created_once() {
    let world = &mut world();
    let rows = [
        (reading("t"), "ok"),
        (reading("t"), "ok"),
        (AclCreation { host: "10.0.0.0/8".into(), ..reading("t") }, "ok"),
        (AclCreation { host: "10.0.0.0/33".into(), ..reading("t") }, "Invalid CIDR"),
        (AclCreation { resource_type: 4, ..reading("t") }, "kafka-cluster"),
        (AclCreation { resource_pattern_type: 2, ..reading("t") }, "Invalid patternType MATCH"),
        (AclCreation { operation: 1, ..reading("t") }, "Invalid operation ANY"),
        (AclCreation { principal: "bob".into(), ..reading("t") }, "no colon"),
        (reading(""), "empty resource name"),
        (reading(&"t".repeat(3000)), "2048 bytes"),
    ];
    let outcome = create(world, rows.iter().map(|(acl, _)| acl.clone()).collect());
    let lines = text::reply(&outcome.reply);
    assert!(lines.len() == rows.len() && lines.iter().zip(&rows).all(|(line, row)| line.contains(row.1)), "{lines:?}");
    assert_eq!((outcome.records().count(), world.image.acls.len()), (2, 2));
    let unknown = DeleteAclsFilter { operation: 0, ..of_topic(None) };
    let filters = vec![of_topic(Some("t")), of_topic(None), of_topic(Some("u")), unknown];
    assert_eq!(delete(world, filters), [(0, 2), (0, 2), (0, 0), (42, 0)]);
    assert!(world.image.acls.is_empty());
}

#[test]
fn a_large_request_is_written_whole_or_not_at_all() {
    let world = &mut world();
    let many = |count: usize| (0..count).map(|number| reading(&number.to_string())).collect();
    assert!(create(world, many(10_001)).entries.is_empty());
    assert_eq!(create(world, many(10_000)).entries.iter().map(Vec::len).collect::<Vec<_>>(), [10_000]);
    create(world, vec![reading("t")]);
    assert_eq!(delete(world, vec![of_topic(None), of_topic(Some("t"))]), [(42, 0), (0, 1)]);
    assert_eq!(world.image.acls.len(), 10_000);
}

#[test]
fn no_change_takes_cluster_action_from_nodes_that_do_not_authenticate() {
    let world = &mut world();
    let settings = world.authorizer.settings().unwrap().clone();
    world.authorizer =
        Authorizer::standard(AuthorizerSettings { has_anonymous_nodes: true, allows_if_no_acl: true, ..settings });
    let of_bob = AclCreation { resource_type: 4, operation: 7, ..reading("kafka-cluster") };
    let of_nodes = AclCreation { principal: "User:ANONYMOUS".into(), operation: 9, ..of_bob.clone() };
    let of_one_host = AclCreation { host: "10.0.0.1".into(), ..of_nodes.clone() };
    let denial = AclCreation { principal: "User:*".into(), permission_type: 2, ..of_one_host.clone() };
    for rejected in [vec![reading("t"), of_bob.clone()], vec![of_one_host], vec![of_nodes.clone(), denial]] {
        let lines = text::reply(&create(world, rejected).reply);
        assert!(lines[0].contains("--allow-principal User:ANONYMOUS") && world.image.acls.is_empty(), "{lines:?}");
    }
    create(world, vec![reading("t"), of_bob, of_nodes]);
    assert_eq!(world.image.acls.len(), 3);
    let all = DeleteAclsFilter { resource_type_filter: 4, ..of_topic(None) };
    assert_eq!(delete(world, vec![DeleteAclsFilter { operation: 9, ..all.clone() }]), [(44, 0)]);
    assert_eq!(delete(world, vec![all]), [(0, 2)]);
}

#[test]
fn acls_need_an_authorizer_and_their_level() {
    let world = &mut world();
    world.image.features.remove(RAFTSMAN_METADATA_VERSION);
    assert!(text::reply(&create(world, vec![reading("t")]).reply)[0].contains("kafka-features"));
    world.authorizer = Authorizer::NONE;
    assert!(text::reply(&create(world, vec![reading("t")]).reply)[0].contains("No Authorizer"));
    assert_eq!(delete(world, vec![of_topic(None)]), [(54, 0)]);
}

#[test]
fn only_a_registered_controller_that_is_not_active_is_unregistered() {
    let world = &mut world();
    world.image.controllers.extend([(BrokerId(1), Vec::new()), (BrokerId(2), Vec::new())]);
    for (controller_id, words) in [(1, "while it is active"), (2, "ok"), (2, "not currently registered")] {
        let request = KafkaRequest::UnregisterController(UnregisterControllerRequest { controller_id });
        let lines = text::reply(&world.run(&world.forwarded(0, request)).reply);
        assert!(lines[0].contains(words), "{lines:?}");
    }
}
