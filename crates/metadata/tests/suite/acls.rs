//! Compares the authorizer and its indexes with a reference model that scans all ACLs.

use std::net::IpAddr;
use std::sync::{Arc, Mutex};

use proptest::prelude::*;
use proptest::sample::{Index, select};
use raftsman_metadata::Operation::{self, All, Alter, AlterConfigs, ClusterAction, Delete, Describe, Read, Write};
use raftsman_metadata::{
    Acl, AclFilter, Authorizer, AuthorizerSettings, MetadataImage, MetadataRecord, PatternType, Permission, Resource,
    ResourceType,
};
use raftsman_types::{Caller, Principal, UserGroups, Uuid};

const ADDRESSES: [&str; 4] = ["10.0.0.1", "10.0.1.1", "::ffff:10.0.0.1", "::1"];
/// The ACL hosts to test, each with the indexes of the `ADDRESSES` that it matches.
const HOSTS: [(&str, &[usize]); 7] = [
    ("*", &[0, 1, 2, 3]),
    ("10.0.0.1", &[0, 2]),
    ("10.0.1.0/24", &[1]),
    ("10.0.0.9/8", &[0, 1, 2]),
    ("0:0:0:0:0:0:0:1", &[3]),
    ("::/64", &[3]),
    ("localhost", &[]),
];
const OPERATIONS: &[Operation] = &[Read, Write, Describe, AlterConfigs, Operation::DescribeConfigs, All];
const NAME: &str = "[aéè*]{1,3}";

fn any_acl() -> impl Strategy<Value = Acl> {
    let principal = select(&["User:ann", "User:an", "User:*", "Group:ann", "Group:an", "Group:*"][..]);
    let host = prop_oneof![Just("*"), select(HOSTS.map(|(host, _)| host).to_vec())];
    let kinds = (select(&ResourceType::VALUES[..2]), select(PatternType::VALUES), select(Permission::VALUES));
    (principal, NAME, host, select(OPERATIONS), kinds).prop_map(|(principal, name, host, operation, kinds)| {
        let (principal, name, host) = (principal.into(), name.into(), host.into());
        Acl { principal, resource_type: kinds.0, name, pattern_type: kinds.1, host, operation, permission: kinds.2 }
    })
}

fn any_groups() -> impl Strategy<Value = UserGroups> {
    // So many names fill the Bloom filter, which then lets other groups pass.
    let many = (0..20_000).map(|number| number.to_string()).chain(["an".to_owned()]);
    select(vec![
        UserGroups::NONE,
        UserGroups::UNKNOWN,
        UserGroups::UNREAD,
        UserGroups::new(vec!["an".to_owned(), "ann".to_owned()]),
        UserGroups::new(many.collect()),
    ])
}

fn formed() -> MetadataImage {
    MetadataImage { cluster_id: Some("c".into()), ..Default::default() }
}

/// Generates an image by creating and deleting random ACLs, together with the ACLs that the image should contain.
fn any_history() -> impl Strategy<Value = (MetadataImage, Vec<Acl>)> {
    prop::collection::vec((any_acl(), prop::option::weighted(0.3, any::<Index>())), 0..60).prop_map(|steps| {
        let (mut image, mut model) = (formed(), Vec::<(Uuid, Acl)>::new());
        for (number, (acl, deleted)) in (1..).zip(steps) {
            let id = Uuid([number; 16]);
            image.replay_record(&MetadataRecord::CreateAcl { id, acl: Arc::new(acl.clone()) });
            if model.iter().all(|(_, known)| *known != acl) {
                model.push((id, acl));
            }
            if let Some(index) = deleted {
                let (id, _) = model.remove(index.index(model.len()));
                image.replay_record(&MetadataRecord::DeleteAcl { id });
            }
        }
        (image, model.into_iter().map(|(_, acl)| acl).collect())
    })
}

fn covers(acl: &Acl, name: &str) -> bool {
    match acl.pattern_type {
        PatternType::Literal => ["*", name].contains(&&*acl.name),
        PatternType::Prefixed => name.starts_with(&*acl.name),
    }
}

fn model_allows(
    acls: &[Acl],
    groups: &UserGroups,
    if_no_acl: bool,
    address: usize,
    operation: Operation,
    topic: &str,
) -> bool {
    let of_topic: Vec<&Acl> =
        acls.iter().filter(|it| it.resource_type == ResourceType::Topic && covers(it, topic)).collect();
    let applies = |acl: &Acl| match acl.principal.strip_prefix("Group:") {
        Some(_) if groups.is_unknown() => acl.permission == Permission::Deny,
        Some(group) => groups.names().iter().any(|name| name == group),
        None => ["User:ann", "User:*"].contains(&&*acl.principal),
    };
    let has = |permission, operations: &[Operation]| {
        of_topic.iter().any(|acl| {
            acl.permission == permission
                && applies(acl)
                && HOSTS.iter().any(|(host, addresses)| **host == *acl.host && addresses.contains(&address))
                && (acl.operation == All || acl.operation == operation || operations.contains(&acl.operation))
        })
    };
    let implying: &[Operation] = match operation {
        Describe => &[Read, Write, Delete, Alter],
        Operation::DescribeConfigs => &[AlterConfigs],
        _ => &[],
    };
    if of_topic.is_empty() { if_no_acl } else { !has(Permission::Deny, &[]) && has(Permission::Allow, implying) }
}

fn user(name: &str) -> Caller {
    Caller::of(Principal::User(name.into()))
}

proptest! {
    #[test]
    #[ignore = "slow"]
    fn decisions_are_those_of_the_model(
        (image, acls) in any_history(),
        allows_if_no_acl: bool,
        groups in any_groups(),
        address in 0..ADDRESSES.len(),
        topics in prop::collection::vec(NAME, 20),
    ) {
        let authorizer = Authorizer::standard(AuthorizerSettings { allows_if_no_acl, ..Default::default() });
        let caller = Caller { groups: groups.clone(), address: ADDRESSES[address].parse::<IpAddr>().ok(), ..user("ann") };
        let restored = MetadataImage::from_snapshot(image.version, image.to_records());
        prop_assert_eq!(&restored, &image);
        let has_denial = image.acls.iter().any(|(_, it)| it.permission == Permission::Deny && it.user_group().is_some());
        let effective = if groups == UserGroups::UNREAD && !has_denial { &UserGroups::NONE } else { &groups };
        prop_assert_eq!(&image.acls.effective_caller(&caller).groups, effective);
        for (topic, &operation) in topics.iter().zip(OPERATIONS[..5].iter().cycle()) {
            let expected = model_allows(&acls, &groups, allows_if_no_acl, address, operation, topic);
            for image in [&image, &restored] {
                prop_assert_eq!(authorizer.is_authorized(image, &caller, operation, Resource::Topic(topic)), expected);
            }
        }
        // No ACL name contains `z`, so a name that ends in `z` matches only prefixed and wildcard ACLs.
        let names = acls.iter().flat_map(|acl| [acl.name.to_string(), format!("{}z", acl.name)]);
        let mut names = names.filter(|name| name != "*").chain(["z".to_owned()]);
        let expected = names.any(|name| model_allows(&acls, &groups, allows_if_no_acl, address, Write, &name));
        prop_assert_eq!(authorizer.is_authorized_for_any(&image, &caller, Write, ResourceType::Topic), expected);
    }

    #[test]
    fn filters_find_what_a_search_of_all_acls_finds(
        (image, acls) in any_history(),
        name in prop::option::of(NAME),
        principal in prop::option::of(select(&["User:ann", "User:*", "Group:ann"][..])),
        (resource_type, pattern_type, permission) in (1..4i8, 1..5i8, 1..4i8),
    ) {
        let name = name.as_deref();
        let filter = AclFilter { resource_type, name, pattern_type, principal, host: None, operation: 1, permission };
        let has_pattern = |acl: &Acl| match pattern_type {
            AclFilter::MATCH => name.is_none_or(|name| covers(acl, name)),
            _ => [1, acl.pattern_type.code()].contains(&pattern_type) && name.is_none_or(|name| *name == *acl.name),
        };
        let is_selected = |acl: &&Acl| {
            has_pattern(acl)
                && [1, acl.resource_type.code()].contains(&resource_type)
                && [1, acl.permission.code()].contains(&permission)
                && principal.is_none_or(|principal| *principal == *acl.principal)
        };
        let mut expected: Vec<&Acl> = acls.iter().filter(is_selected).collect();
        let mut found: Vec<&Acl> = image.acls.matching(filter).map(|(_, acl)| &**acl).collect();
        expected.sort();
        found.sort();
        prop_assert_eq!(found, expected);
    }
}

/// Guards against Kafka's CVE-2024-27309, in which removing one ACL of a resource made the authorizer ignore others.
#[test]
fn deleting_one_of_three_acls_keeps_the_deny_and_changes_no_earlier_image() {
    let topic = Resource::Topic("t");
    let acls = [Acl::allow("*", Read, topic), Acl::deny("ann", Read, topic), Acl::allow("bob", Write, topic)];
    let before = MetadataImage { acls: acls.into_iter().collect(), ..formed() };
    let mut after = before.clone();
    after.replay_record(&MetadataRecord::DeleteAcl { id: Uuid(3u128.to_be_bytes()) });
    let authorizer = Authorizer::standard(AuthorizerSettings::default());
    let may = |image, name, operation| authorizer.is_authorized(image, &user(name), operation, topic);
    assert_eq!([may(&after, "ann", Read), may(&after, "bob", Read), may(&after, "bob", Write)], [false, true, false]);
    assert!(may(&before, "bob", Write));
}

#[test]
fn no_acl_and_no_lack_of_metadata_locks_out_super_users_or_nodes() {
    let authorizer = Authorizer::standard(AuthorizerSettings {
        super_users: ["admin".into()].into(),
        own_users: ["node".into()].into(),
        allows_if_no_acl: true,
        ..Default::default()
    });
    let hostile = MetadataImage { acls: [Acl::deny("*", All, Resource::Cluster)].into_iter().collect(), ..formed() };
    for image in [MetadataImage::default(), hostile] {
        let may = |name, operation| authorizer.is_authorized(&image, &user(name), operation, Resource::Cluster);
        assert_eq!([may("admin", Alter), may("node", ClusterAction), may("node", Describe)], [true; 3]);
        assert_eq!([may("node", Alter), may("ann", Describe), may("ANONYMOUS", ClusterAction)], [false; 3]);
    }
}

#[test]
fn before_the_metadata_anonymous_nodes_have_only_cluster_action_and_then_what_the_acls_say() {
    let settings = AuthorizerSettings { has_anonymous_nodes: true, allows_if_no_acl: true, ..Default::default() };
    let authorizer = Authorizer::standard(settings);
    let may = |image: &MetadataImage| {
        [("ANONYMOUS", ClusterAction), ("ANONYMOUS", Alter), ("ann", ClusterAction)]
            .map(|(name, operation)| authorizer.is_authorized(image, &user(name), operation, Resource::Cluster))
    };
    assert_eq!(may(&MetadataImage::default()), [true, false, false]);
    assert_eq!(may(&formed()), [true; 3]);
    let closed = MetadataImage { acls: [Acl::allow("bob", All, Resource::Cluster)].into_iter().collect(), ..formed() };
    assert_eq!(may(&closed), [false; 3]);
}

#[test]
fn an_authorizer_that_only_logs_reports_what_was_asked_for_and_allows_it() {
    let lines = Arc::new(Mutex::new(Vec::new()));
    let (log, settings) = (lines.clone(), AuthorizerSettings { only_logs: true, ..Default::default() });
    let authorizer = Authorizer::reporting(settings, move |denial| log.lock().unwrap().push(denial.to_string()));
    let (image, ann) = (formed(), user("ann"));
    assert!(authorizer.permits(&image, &ann, Read, Resource::Topic("listed")));
    assert!(authorizer.is_authorized_by_either(
        &image,
        &ann,
        (Delete, Resource::Cluster),
        (Delete, Resource::Topic("t"))
    ));
    let lines = lines.lock().unwrap();
    assert!(matches!(&lines[..], [line] if line.starts_with("would refuse User:ann Delete on Topic t")), "{lines:?}");
    assert_eq!(authorizer.rejections(), 1);
}
